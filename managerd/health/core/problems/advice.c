/* Gives a problem its one command. A command that changes something is tried first, so the advice
 * cannot contradict the code that decides. */
#include "managerd/health/core/problems/scan.h"

#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "managerd/health/core/timeline/sources.h"
#include "managerd/model/node_word.h"
#include "managerd/requests/core/harm.h"
#include "managerd/store/levels.h"

#define ROW(name, request, answer, flags, who, where, roles, limit, action, handler)               \
    { SKEP__METHOD__METHOD_##name, request, CONTROL_OF_##handler },
static const struct control_method methods[] = { ALL_METHODS(ROW) };

void scan_detail(struct scan *s, Skep__Problem *p, const char *format, ...)
{
    char text[PROBLEM_TEXT_BYTES_MAX];

    SCAN_FORMAT(text, format);
    if (text[0] != '\0' && strlen(p->detail) + strlen(text) + 2 < PROBLEM_TEXT_BYTES_MAX)
        p->detail = arena_printf(s->arena, "%s%s%s", p->detail, p->detail[0] != '\0' ? " " : "",
                                 problem_sentence(s->arena, text));
}

void scan_explain(struct scan *s, Skep__Problem *p, const char *format, ...)
{
    char text[PROBLEM_TEXT_BYTES_MAX];

    SCAN_FORMAT(text, format);
    p->explanation = arena_printf(s->arena, "%s %s.", p->explanation, text);
    scan_detail(s, p, "%s", text);
}

const char *scan_node_word(const struct scan *s, const ProtobufCMessage *node)
{
    return node_word(s->arena, s->store, node);
}

void scan_refer(struct scan *s, Skep__Problem *p, const char *format, ...)
{
    char command[PROBLEM_TEXT_BYTES_MAX];

    if (p->command[0] != '\0')
        return;
    SCAN_FORMAT(command, format);
    p->command = arena_strdup(s->arena, command);
    scan_detail(s, p, "Run '%s'", command);
}

struct core_env scan_env(const struct scan *s)
{
    struct core_env env = s->facts->env != NULL ? *s->facts->env : (struct core_env){ 0 };

    env.store = s->store;
    env.wall_ns = s->now_ns;
    return env;
}

/* What needs a yes is a decision, and no routine cure. */
static bool would_change(struct scan *s, control_change_fn *change, const ProtobufCMessage *request)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct core_env core = scan_env(s);
    const struct control_env env = { .core = &core, .arena = &a };
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };

    core.prng = ARENA_NEW(&a, struct prng); /* a check must not change the leader's next ids */
    prng_init(core.prng, (uint64_t)s->now_ns);
    bool changes = change(&env, message_clone_arena(&a, request), tx,
                          &(struct control_subject){ 0 }, &e) == 0 &&
                   harm_check(s->store, request, tx, &e) == 0 &&
                   store_tx_fit(tx, level_of_cluster(s->store), &e) == 0 &&
                   store_tx_action_count(tx) > 0;

    s->offer_cost += 1 + store_tx_action_count(tx);
    store_tx_free(tx);
    return changes;
}

bool scan_offer(struct scan *s, Skep__Problem *p, const ProtobufCMessage *request,
                const char *command_format, ...)
{
    const struct control_method *m = methods;
    char command[PROBLEM_TEXT_BYTES_MAX];

    while (m->change == NULL || m->request != request->descriptor) {
        m++;
        ASSERT(m < methods + ARRAY_LEN(methods));
    }
    if (p->remedy != NULL || s->offer_cost >= OFFER_COST_MAX ||
        !would_change(s, m->change, request))
        return false;
    p->remedy = MESSAGE_NEW(s->arena, remedy);
    p->remedy->method = m->method;
    p->remedy->body.data = arena_alloc(s->arena, protobuf_c_message_get_packed_size(request));
    p->remedy->body.len = protobuf_c_message_pack(request, p->remedy->body.data);
    SCAN_FORMAT(command, command_format);
    p->command = arena_strdup(s->arena, command);
    scan_detail(s, p, "Run '%s'", command);
    return true;
}
