#include "managerd/streams/core/proxied/proxied.h"

#include <string.h>
#include <utlist.h>

#include "common/message.h"
#include "managerd/streams/core/proxied/internal.h"

enum { SCAN_MS = 100 };

struct exchanges *exchanges_new(bool (*gone)(void *call))
{
    struct exchanges *x = xcalloc(1, sizeof(*x));

    x->gone = gone;
    return x;
}

void exchanges_stats(const struct exchanges *x, struct exchange_stats *ret)
{
    *ret = x->stats;
}

void exchange_mark(struct exchanges *x, struct exchange *ex)
{
    if (ex->due)
        return;
    ex->due = true;
    DL_APPEND(x->due, ex);
}

void exchanges_return(struct exchanges *x, void *call, const struct err *why)
{
    if (call == NULL)
        return;
    x->returned = xrealloc_array(x->returned, x->returned_count + 1, sizeof(*x->returned));
    x->returned[x->returned_count++] = (struct returned){ .call = call, .why = *why };
}

void exchange_remove(struct exchanges *x, struct exchange *ex, const struct err *why)
{
    for (int i = 0; i < WAYS; i++) {
        struct way *w = &ex->ways[i];

        exchanges_return(x, w->reader, why);
        exchanges_return(x, w->writer, why);
        x->stats.bytes -= w->bytes.size - w->start;
        buf_deinit(&w->bytes);
    }
    if (ex->due)
        DL_DELETE(x->due, ex);
    HASH_DEL(x->all, ex);
    ex->client->exchange_count--;
    ex->agent->exchange_count--;
    x->stats.count--;
    free(ex->request);
    free(ex->answer);
    free(ex);
}

void exchange_finish(struct exchanges *x, struct exchange *ex, const struct err *why)
{
    if (ex->over)
        return;
    ex->over = true;
    if (why != NULL)
        ex->why = *why;
    ex->ways[TO_CLIENT].ended = true;
    exchange_mark(x, ex);
}

/* ---- parties ---- */

static const char *user_of(const struct exchange_call *c)
{
    return c->user != NULL ? c->user : "";
}

static bool is_party_of(const struct party *p, const struct exchange_call *c)
{
    return strcmp(p->user, user_of(c)) == 0;
}

static struct party *party_get(struct exchanges *x, char kind, const char *id,
                               const struct exchange_call *c)
{
    char key[1 + ID_CHARS + 1] = { kind };
    struct party *p;

    (void)snprintf(key + 1, sizeof(key) - 1, "%s", id);
    HASH_FIND_STR(x->parties, key, p);
    if (p != NULL)
        return p;
    p = xcalloc(1, sizeof(*p));
    memcpy(p->key, key, sizeof(key));
    p->user = xstrdup(kind == 'c' ? user_of(c) : "");
    p->heard_ms = c->env->now_ms;
    HASH_ADD_STR(x->parties, key, p);
    return p;
}

static void party_free(struct exchanges *x, struct party *p)
{
    HASH_DEL(x->parties, p);
    free(p->user);
    free(p);
}

static void drop_deserted(struct exchanges *x, struct exchange *ex)
{
    struct err why = { 0 };

    (void)err_set(&why, ERR_CANCELED, "the operator's end is gone");
    x->stats.deserted++;
    exchange_remove(x, ex, &why);
}

/* Ends the exchanges of a party that has fallen silent or whose connection was cut. */
static void party_lost(struct exchanges *x, struct party *p)
{
    struct exchange *ex, *next;
    struct err why = { 0 };

    HASH_ITER(hh, x->all, ex, next)
    {
        if (ex->client == p) {
            drop_deserted(x, ex);
        } else if (ex->agent == p && ex->taken && !ex->over) {
            (void)err_set(&why, ERR_UNAVAILABLE,
                          "node %s is gone: its agent, or the connection to it, ended during the "
                          "call",
                          ex->node_name);
            x->stats.deserted++;
            exchange_finish(x, ex, &why);
        }
    }
}

static void cut(struct exchanges *x, struct party *p)
{
    struct err why = { 0 };

    (void)err_set(&why, ERR_CANCELED, "nobody waits");
    exchanges_return(x, TAKE_PTR(p->parked), &why);
    party_lost(x, p);
}

int exchanges_attend(struct exchanges *x, const struct exchange_call *c,
                     const Skep__ExchangeAttendRequest *req, struct err *e)
{
    bool agent = req->client_id[0] == '\0';
    const char *id = agent ? c->node_id : req->client_id;
    struct err why = { 0 };

    if (!agent && !c->operator)
        return err_set(e, ERR_PERMISSION, "only managers and their operators use engines");
    if (!id_valid(id))
        return err_set(e, ERR_INVALID, "client_id: not an id");
    struct party *p = party_get(x, agent ? 'a' : 'c', id, c);

    if (!is_party_of(p, c))
        return err_set(e, ERR_PERMISSION, "client_id: belongs to another user");
    if (p->parked != NULL && x->gone(p->parked))
        cut(x, p); /* the party has restarted: this caller is a new process */
    (void)err_set(&why, ERR_STALE, "replaced by a newer call");
    exchanges_return(x, p->parked, &why);
    p->parked = c->call;
    p->until_ms = c->env->now_ms + MIN(req->wait_ms, (uint32_t)EXCHANGE_WAIT_MS_MAX);
    p->heard_ms = c->env->now_ms;
    p->due = x->parties_due = true;
    return 0;
}

static size_t offers_of(struct exchanges *x, const struct party *p, const struct core_env *env,
                        struct arena *a, Skep__ExchangeOffer ***ret)
{
    struct exchange *ex, *next;
    size_t count = 0;

    *ret = NULL;
    HASH_ITER(hh, x->all, ex, next)
    {
        if (ex->agent != p || ex->taken || ex->over ||
            (ex->offered_ms != 0 && env->now_ms < ex->offered_ms + EXCHANGE_OFFER_MS))
            continue;
        if (*ret == NULL)
            *ret = arena_array(a, p->exchange_count, sizeof(**ret));
        Skep__ExchangeOffer *o = MESSAGE_NEW(a, exchange_offer);

        o->exchange_id = ex->id.s;
        o->request = ex->request;
        ex->offered_ms = env->now_ms;
        (*ret)[count++] = o;
    }
    return count;
}

static bool next_attend(struct exchanges *x, const struct core_env *env, struct arena *a,
                        struct exchange_due *ret)
{
    struct party *p, *next;

    if (!x->parties_due)
        return false;
    HASH_ITER(hh, x->parties, p, next)
    {
        if (p->parked == NULL || !p->due)
            continue;
        Skep__ExchangeAttendResponse *answer = MESSAGE_NEW(a, exchange_attend_response);

        p->due = false;
        if (p->key[0] == 'a')
            answer->n_offers = offers_of(x, p, env, a, &answer->offers);
        if (answer->n_offers == 0 && env->now_ms < p->until_ms)
            continue;
        p->heard_ms = env->now_ms;
        *ret = (struct exchange_due){ .call = TAKE_PTR(p->parked), .answer = &answer->base };
        return true;
    }
    x->parties_due = false;
    return false;
}

/* ---- opening and closing ---- */

static size_t head_size(const Skep__ExchangeRequest *r)
{
    return protobuf_c_message_get_packed_size(&r->base);
}

/* Replaces "{container}" in path with the container's id. */
static char *fill_path(struct arena *a, const char *path, const char *container_id)
{
    static const char mark[] = "{container}";
    const char *at = strstr(path, mark);

    if (at == NULL || container_id[0] == '\0')
        return (char *)(uintptr_t)path; /* the caller only copies it */
    return arena_printf(a, "%.*s%s%s", (int)(at - path), path, container_id, at + sizeof(mark) - 1);
}

static size_t count_of_user(const struct exchanges *x, const struct exchange_call *c)
{
    size_t count = 0;

    for (const struct exchange *ex = x->all; ex != NULL; ex = ex->hh.next)
        count += is_party_of(ex->client, c);
    return count;
}

static int check_open(struct exchanges *x, const struct exchange_call *c,
                      const Skep__ExchangeOpenRequest *req, struct err *e)
{
    if (!c->operator)
        return err_set(e, ERR_PERMISSION, "only managers and their operators use engines");
    if (!id_valid(req->client_id))
        return err_set(e, ERR_INVALID, "client_id: not an id");
    if (req->request == NULL || req->request->method[0] == '\0' || req->request->path[0] != '/')
        return err_set(e, ERR_INVALID, "request: needs a method and a path");
    if (head_size(req->request) > EXCHANGE_HEAD_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "path and headers have more than %d bytes",
                       EXCHANGE_HEAD_BYTES_MAX);
    if (c->user != NULL && count_of_user(x, c) >= EXCHANGES_PER_USER_MAX) {
        x->stats.refused++;
        return err_set(e, ERR_BUSY, "user %.64s has %d calls to engines open, the limit; end some",
                       c->user, EXCHANGES_PER_USER_MAX);
    }
    if (x->stats.count < EXCHANGES_MAX)
        return 0;
    x->stats.refused++;
    return err_set(e, ERR_BUSY,
                   "this manager carries %d calls to engines already, its limit; end some, or ask "
                   "another manager",
                   EXCHANGES_MAX);
}

int exchanges_open(struct exchanges *x, const struct exchange_call *c,
                   const Skep__ExchangeOpenRequest *req, const struct exchange_target *to,
                   struct id *ret_id, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    int rc = check_open(x, c, req, e);

    if (rc < 0)
        return rc;
    struct party *agent = party_get(x, 'a', to->node->id, c);
    struct party *client = party_get(x, 'c', req->client_id, c);

    if (!is_party_of(client, c))
        return err_set(e, ERR_PERMISSION, "client_id: belongs to another user");
    if (agent->exchange_count >= EXCHANGES_PER_NODE_MAX) {
        x->stats.refused++;
        return err_set(e, ERR_BUSY, "node %s: %d calls to its engine are open already, its limit",
                       object_name(&to->node->base), EXCHANGES_PER_NODE_MAX);
    }
    struct exchange *ex = xcalloc(1, sizeof(*ex));
    Skep__ExchangeRequest request = *req->request;

    request.path = fill_path(&a, request.path, to->container_id);
    ex->request = (Skep__ExchangeRequest *)message_clone(&request.base);
    ex->id = id_from_prng(c->env->prng);
    ex->agent = agent;
    ex->client = client;
    (void)snprintf(ex->node_name, sizeof(ex->node_name), "%s", object_name(&to->node->base));
    ex->opened_ms = c->env->now_ms;
    ex->ways[TO_AGENT].ended = !request.has_body && !request.upgrade;
    for (int i = 0; i < WAYS; i++)
        buf_init(&ex->ways[i].bytes, EXCHANGE_WINDOW_BYTES_MAX + EXCHANGE_WRITE_BYTES_MAX);
    agent->exchange_count++;
    client->exchange_count++;
    client->heard_ms = c->env->now_ms;
    HASH_ADD_KEYPTR(hh, x->all, ex->id.s, ID_CHARS, ex);
    x->stats.count++;
    x->stats.opened++;
    agent->due = x->parties_due = true;
    *ret_id = ex->id;
    return 0;
}

struct exchange *exchange_get(struct exchanges *x, const struct exchange_call *c, const char *id,
                              bool agent, struct err *e)
{
    struct exchange *ex;

    HASH_FIND_STR(x->all, id, ex);
    if (ex == NULL || (agent ? strcmp(ex->agent->key + 1, c->node_id) != 0 : !c->operator) ||
        !is_party_of(agent ? ex->agent : ex->client, c)) {
        (void)err_set(e, ERR_CANCELED, "this exchange is over");
        return NULL;
    }
    ex->taken = ex->taken || agent;
    ex->claimed = ex->claimed || !agent;
    return ex;
}

void exchanges_close(struct exchanges *x, const struct exchange_call *c,
                     const Skep__ExchangeCloseRequest *req)
{
    struct exchange *ex = exchange_get(x, c, req->exchange_id, req->agent, NULL);
    struct err why = { 0 };

    if (ex == NULL)
        return;
    if (!req->agent) {
        (void)err_set(&why, ERR_CANCELED, "the operator has ended this exchange");
        exchange_remove(x, ex, &why);
        return;
    }
    /* Maps BUSY to UNAVAILABLE: BUSY would make the operator's end read again
     * (common/rpc/exchange_end.c). */
    if (req->code != 0)
        (void)err_set(&why, req->code == ERR_BUSY ? ERR_UNAVAILABLE : (enum err_code)req->code,
                      "node %s: %s", ex->node_name, req->reason);
    exchange_finish(x, ex, req->code != 0 ? &why : NULL);
}

/* ---- time ---- */

static void scan_exchange(struct exchanges *x, struct exchange *ex, uint64_t now_ms)
{
    struct err why = { 0 };

    /* A client that has given its OPEN up does not know the id, and so can never close it. */
    if (!ex->claimed && now_ms >= ex->opened_ms + EXCHANGE_CLAIM_MS_MAX) {
        drop_deserted(x, ex);
        return;
    }
    if (!ex->taken && !ex->over && now_ms >= ex->opened_ms + EXCHANGE_ACCEPT_MS_MAX) {
        (void)err_set(&why, ERR_UNAVAILABLE,
                      "node %s: its agent did not come for the call within %d s; is it running, "
                      "and of this version?",
                      ex->node_name, EXCHANGE_ACCEPT_MS_MAX / 1000);
        exchange_finish(x, ex, &why);
    }
    exchange_mark(x, ex);
}

static void scan(struct exchanges *x, uint64_t now_ms)
{
    struct party *p, *next_party;
    struct exchange *ex, *next;

    HASH_ITER(hh, x->parties, p, next_party)
    {
        uint64_t silence_ms = p->key[0] == 'a' ? EXCHANGE_AGENT_MS_MAX : EXCHANGE_CLIENT_MS_MAX;

        p->due = true;
        if (p->parked != NULL ? x->gone(p->parked) : now_ms >= p->heard_ms + silence_ms)
            cut(x, p);
        if (p->parked == NULL && p->exchange_count == 0 && now_ms >= p->heard_ms + silence_ms)
            party_free(x, p);
    }
    x->parties_due = true;
    HASH_ITER(hh, x->all, ex, next)
    scan_exchange(x, ex, now_ms);
}

bool exchanges_next_call(struct exchanges *x, const struct core_env *env, struct arena *a,
                         struct exchange_due *ret)
{
    x->now_ms = env->now_ms;
    if (env->now_ms >= x->scan_ms) {
        x->scan_ms = env->now_ms + SCAN_MS;
        scan(x, env->now_ms);
    }
    if (x->returned_count > 0) {
        struct returned *r = &x->returned[--x->returned_count];

        *ret = (struct exchange_due){ .call = r->call, .rc = -r->why.code, .why = r->why };
        return true;
    }
    while (x->due != NULL) {
        struct exchange *ex = x->due;

        if (exchange_next_answer(x, ex, a, ret)) {
            /* Frees the exchange without waiting for the client to close it: the client may exit at
             * once, and if it has no ATTEND call then, it counts as alive for a minute. */
            if (ex->why_told)
                exchange_remove(x, ex, &ret->why);
            return true;
        }
        ex->due = false;
        DL_DELETE(x->due, ex);
    }
    return next_attend(x, env, a, ret);
}

bool exchanges_next_invite(struct exchanges *x, const struct core_env *env, struct id *ret_node_id)
{
    struct exchange *ex, *next;

    HASH_ITER(hh, x->all, ex, next)
    {
        struct party *p = ex->agent;

        if (ex->taken || ex->over || p->parked != NULL ||
            (p->invited_ms != 0 && env->now_ms < p->invited_ms + EXCHANGE_INVITE_MS))
            continue;
        p->invited_ms = env->now_ms;
        *ret_node_id = id_from_str(p->key + 1);
        return true;
    }
    return false;
}

void exchanges_refuse(struct exchanges *x, const char *node_id, const struct err *why)
{
    struct exchange *ex, *next;

    HASH_ITER(hh, x->all, ex, next)
    {
        struct err named = *why;

        if (ex->taken || strcmp(ex->agent->key + 1, node_id) != 0)
            continue;
        (void)err_wrap(&named, -named.code, "node %s", ex->node_name);
        exchange_finish(x, ex, &named);
    }
}

void *exchanges_take_call(struct exchanges *x)
{
    struct err why = { 0 };
    struct party *p, *next;

    (void)err_set(&why, ERR_UNAVAILABLE, "this manager leaves");
    while (x->all != NULL)
        exchange_remove(x, x->all, &why);
    HASH_ITER(hh, x->parties, p, next)
    {
        exchanges_return(x, p->parked, &why);
        party_free(x, p);
    }
    return x->returned_count > 0 ? x->returned[--x->returned_count].call : NULL;
}

void exchanges_free(struct exchanges *x)
{
    if (x == NULL)
        return;
    while (exchanges_take_call(x) != NULL)
        ; /* the calls belong to the caller */
    free(x->returned);
    free(x);
}
