#include "agentd/exchange/core/execs.h"

#include "common/json_member.h"
#include "common/mem.h"
#include "common/text_list.h"

#define EXEC_PATH "/exec/"

static void forget(struct known_exec *k)
{
    free(k->path);
    free(k->stack);
}

void execs_deinit(struct execs *x)
{
    for (size_t i = 0; i < EXECS_MAX; i++)
        forget(&x->items[i]);
}

void execs_add(struct execs *x, const char *stack, const char *answer)
{
    json_t *o = json_loads(answer, 0, NULL);
    const char *id = json_member_text(o, "Id");

    if (id[0] != '\0') {
        struct known_exec *k = &x->items[x->count++ % EXECS_MAX];

        forget(k);
        k->path = xasprintf(EXEC_PATH "%s/", id);
        k->stack = xstrdup(stack);
    }
    json_decref(o);
}

int execs_check(const struct execs *x, const Skep__ExchangeRequest *r, struct err *e)
{
    /* The manager allows no other spelling of this path. */
    if (r->n_stacks == 0 || strncmp(r->path, EXEC_PATH, strlen(EXEC_PATH)) != 0)
        return 0;
    for (size_t i = 0; i < MIN(x->count, (size_t)EXECS_MAX); i++) {
        const struct known_exec *k = &x->items[i];

        if (strncmp(r->path, k->path, strlen(k->path)) == 0 &&
            text_list_has(r->stacks, r->n_stacks, k->stack))
            return 0;
    }
    return err_set(e, ERR_NOT_FOUND, "No such exec instance in your stacks");
}
