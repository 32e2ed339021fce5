#include "agentd/tasks/core/resources.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "common/buf.h"
#include "common/assert.h"

enum { LIST_BYTES_MAX = 64 << 10 };

/* Returns the value of the next "kind=value" pair of this kind at *at, and its size; NULL at the
 * end of the list. */
static const char *next_of(const char **at, const char *kind, size_t *ret_size)
{
    size_t size = strlen(kind);

    while (**at != '\0') {
        const char *pair = *at;
        size_t end = strcspn(pair, ",");

        *at = pair + end + (pair[end] == ',');
        if (end > size && pair[size] == '=' && strncmp(pair, kind, size) == 0) {
            *ret_size = end - size - 1;
            return pair + size + 1;
        }
    }
    return NULL;
}

bool resources_include(const char *list, const char *kind, const char *name)
{
    const char *found;
    size_t size;

    while ((found = next_of(&list, kind, &size)) != NULL) {
        if (size == strlen(name) && strncmp(found, name, size) == 0)
            return true;
    }
    return false;
}

static const Skep__NamedCount *find_kind(const Skep__Resources *r, const char *kind)
{
    for (size_t i = 0; r != NULL && i < r->n_generic; i++) {
        if (strcmp(r->generic[i]->kind, kind) == 0)
            return r->generic[i];
    }
    return NULL;
}

static int choose_kind(const Skep__NamedCount *wanted, const Skep__NamedCount *have,
                       resources_taken_fn *taken, void *ctx, struct buf *list, struct err *e)
{
    int64_t count = 0;

    for (size_t i = 0; i < have->n_names && count < wanted->value; i++) {
        if (taken(ctx, have->kind, have->names[i]))
            continue;
        int rc = buf_printf(list, "%s%s=%s", list->size > 0 ? "," : "", have->kind, have->names[i]);
        if (rc < 0)
            return err_set(e, ERR_TOO_BIG, "too many generic resources for one task");
        count++;
    }
    if (count == wanted->value)
        return 0;
    return err_set(e, ERR_UNAVAILABLE,
                   "generic resource %.64s: %" PRId64 " wanted, %" PRId64 " of %zu free",
                   wanted->kind, wanted->value, count, have->n_names);
}

int resources_choose(const Skep__Resources *wanted, const Skep__Resources *have,
                     resources_taken_fn *taken, void *ctx, char **ret_list, struct err *e)
{
    CLEANUP_BUF struct buf list = BUF_INIT(LIST_BYTES_MAX);
    int rc = 0;

    for (size_t i = 0; wanted != NULL && i < wanted->n_generic && rc == 0; i++) {
        const Skep__NamedCount *of = find_kind(have, wanted->generic[i]->kind);

        if (of != NULL && of->n_names > 0)
            rc = choose_kind(wanted->generic[i], of, taken, ctx, &list, e);
    }
    if (rc == 0)
        *ret_list = xstrdup(buf_str(&list));
    return rc;
}

char *resources_variable(const Skep__NamedCount *wanted, const char *list)
{
    char *text = xasprintf("DOCKER_RESOURCE_%s=", wanted->kind);
    CLEANUP_BUF struct buf value = BUF_INIT(LIST_BYTES_MAX);
    const char *name;
    size_t size;
    int rc = 0;

    for (char *c = text; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    while (rc == 0 && (name = next_of(&list, wanted->kind, &size)) != NULL)
        rc = buf_printf(&value, "%s%.*s", value.size > 0 ? "," : "", (int)size, name);
    if (value.size == 0)
        rc = buf_printf(&value, "%" PRId64, wanted->value);
    ASSERT(rc == 0); /* the value is shorter than the list */
    char *whole = xasprintf("%s%s", text, buf_str(&value));
    free(text);
    return whole;
}
