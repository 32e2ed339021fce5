#include "managerd/streams/core/logs/broker.h"

#include <string.h>
#include <uthash.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/model/node.h"
#include "common/model/share.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/streams/core/logs/line.h"
#include "managerd/streams/core/logs/roll.h"

struct subscription {
    struct id id;
    Skep__LogsOpenRequest *request; /* owned copy */
    char *reader;                   /* a user's name, or NULL */
    bool has_share;
    uint64_t scope;
    size_t node_streams; /* that it keeps open on the node whose answer is being built */
    struct log_roll roll;
    struct waiting_line *first, **last;
    size_t bytes;
    uint64_t dropped, delivered;
    bool slowed;       /* agents had to wait for the reader */
    uint64_t read_ms;  /* last time somebody read or renewed */
    uint64_t taken_ms; /* last time somebody read */
    void *parked;
    uint64_t parked_until_ms;
    UT_hash_handle hh;
};

/* An agent's waiting question. */
struct listener {
    char node_id[ID_CHARS + 1];
    void *parked;
    uint64_t parked_until_ms;
    uint64_t seen;                   /* token it knows */
    char *invites[LOGS_INVITES_MAX]; /* addresses of managers that its next answer names */
    size_t invite_count;
    ProtobufCMessage **grants; /* of images, for its next answer */
    size_t grant_count;
    UT_hash_handle hh;
};

struct log_broker {
    struct subscription *subscriptions;
    struct listener *listeners, *next; /* next: where the scan resumes; NULL: at the start */
    struct listener *taken;            /* the listener whose call was taken last, or NULL */
    uint64_t token;                    /* rises whenever some agent's list may differ */
    uint64_t looked_token;             /* token at the last scan of listeners */
    uint64_t look_ms;                  /* with that token, no answer is due before this time */
    void **returned;
    size_t returned_count;
    struct log_broker_limits limits;
};

void log_broker_limits(const struct log_broker *b, struct log_broker_limits *ret)
{
    *ret = b->limits;
}

struct log_broker *log_broker_new(void)
{
    struct log_broker *b = xcalloc(1, sizeof(*b));

    b->token = 1;
    return b;
}

static void subscription_free(struct log_broker *b, struct subscription *s)
{
    HASH_DEL(b->subscriptions, s);
    b->token++;
    while (s->first != NULL) {
        struct waiting_line *next = s->first->next;

        free(s->first);
        s->first = next;
    }
    log_roll_deinit(&s->roll);
    free(s->reader);
    free(s->request);
    free(s);
}

void log_broker_clear(struct log_broker *b)
{
    struct subscription *s, *s_next;
    struct listener *l, *l_next;

    HASH_ITER(hh, b->subscriptions, s, s_next)
    subscription_free(b, s);
    b->next = b->taken = NULL;
    HASH_ITER(hh, b->listeners, l, l_next)
    {
        HASH_DEL(b->listeners, l);
        while (l->invite_count > 0)
            free(l->invites[--l->invite_count]);
        while (l->grant_count > 0)
            message_free(l->grants[--l->grant_count]);
        free(l->grants);
        free(l);
    }
    free(b->returned);
    b->returned = NULL;
    b->returned_count = 0;
}

void log_broker_free(struct log_broker *b)
{
    if (b == NULL)
        return;
    log_broker_clear(b);
    free(b);
}

static struct subscription *find(const struct log_broker *b, const char *id)
{
    struct subscription *s;

    HASH_FIND_STR(b->subscriptions, id, s);
    return s;
}

static void give_back(struct log_broker *b, void *call)
{
    if (call == NULL)
        return;
    b->returned = xrealloc_array(b->returned, b->returned_count + 1, sizeof(*b->returned));
    b->returned[b->returned_count++] = call;
}

/* ---- readers ---- */

int log_broker_open(struct log_broker *b, const struct core_env *env,
                    const Skep__LogsOpenRequest *req, struct id *ret_id, struct err *e)
{
    int rc = log_selection_check(req, e);

    if (rc < 0)
        return rc;
    if (HASH_COUNT(b->subscriptions) >= LOGS_SUBSCRIPTIONS_MAX) {
        b->limits.readers++;
        return err_set(e, ERR_BUSY, "%d logs are being read already; try again later",
                       LOGS_SUBSCRIPTIONS_MAX);
    }
    struct subscription *s = xcalloc(1, sizeof(*s));

    s->request = (Skep__LogsOpenRequest *)message_clone(&req->base);
    s->id = id_from_prng(env->prng);
    s->last = &s->first;
    s->read_ms = s->taken_ms = env->now_ms;
    log_roll_init(&s->roll, s->request, env);
    HASH_ADD_KEYPTR(hh, b->subscriptions, s->id.s, ID_CHARS, s);
    b->token++;
    *ret_id = s->id;
    return 0;
}

static bool is_read_by(const struct subscription *s, const char *user)
{
    return s->reader != NULL && strcmp(s->reader, user) == 0;
}

int log_broker_check_share(struct log_broker *b, const char *user, struct err *e)
{
    size_t own = 0;

    for (const struct subscription *s = b->subscriptions; s != NULL; s = s->hh.next)
        own += is_read_by(s, user);
    if (own == 0 || share_has_room(own, HASH_COUNT(b->subscriptions), LOGS_SUBSCRIPTIONS_MAX))
        return 0;
    b->limits.readers++;
    return err_set(e, ERR_BUSY,
                   "user %.64s reads %zu logs, and the rest is kept for others; end some, and try "
                   "again in a minute",
                   user, own);
}

void log_broker_set_reader(struct log_broker *b, const char *id, const char *user, bool has_share)
{
    struct subscription *s = find(b, id);

    ASSERT(s != NULL && s->reader == NULL);
    s->reader = xstrdup(user);
    s->has_share = has_share;
}

bool log_broker_has_reader(const struct log_broker *b, const char *id, const char *user)
{
    const struct subscription *s = find(b, id);

    return s != NULL && is_read_by(s, user);
}

void log_broker_set_scope(struct log_broker *b, const char *id, uint64_t scope)
{
    struct subscription *s = find(b, id);

    if (s == NULL || !s->request->follow)
        return;
    if (s->scope == 0 || s->scope == scope) {
        s->scope = scope;
        return;
    }
    give_back(b, s->parked);
    subscription_free(b, s);
}

bool log_broker_has_scope(const struct log_broker *b, const char *id)
{
    const struct subscription *s = find(b, id);

    return s != NULL && s->scope != 0;
}

static bool finished(const struct subscription *s)
{
    return !s->request->follow && s->roll.awaited == NULL;
}

static bool has_answer(const struct subscription *s)
{
    return s->first != NULL || s->roll.told < s->roll.said.n_warnings || finished(s);
}

static void read_answer(struct log_broker *b, struct subscription *s, const struct core_env *env,
                        struct arena *a, Skep__LogsReadResponse *ret)
{
    size_t count = 0, bytes = 0;

    skep__logs_read_response__init(ret);
    for (struct waiting_line *m = s->first; m != NULL; m = m->next) {
        bytes += waiting_line_bytes(m);
        if (count > 0 && bytes > LOGS_ANSWER_BYTES_MAX)
            break;
        count++;
    }
    ret->messages = arena_array(a, count, sizeof(*ret->messages));
    while (ret->n_messages < count) {
        struct waiting_line *m = s->first;

        ret->messages[ret->n_messages++] = waiting_line_message(m, a);
        s->bytes -= waiting_line_bytes(m);
        s->first = m->next;
        free(m);
    }
    if (s->first == NULL)
        s->last = &s->first;
    s->read_ms = s->taken_ms = env->now_ms;
    s->delivered += count;
    ret->delivered = s->delivered;
    ret->dropped = s->dropped;
    s->dropped = 0;
    ret->done = finished(s) && s->first == NULL;
    log_roll_tell(&s->roll, a, ret);
    if (ret->done)
        subscription_free(b, s);
}

int log_broker_renew(struct log_broker *b, const struct core_env *env, const char *id,
                     struct err *e)
{
    struct subscription *s = find(b, id);

    if (s == NULL)
        return err_set(
            e, ERR_STALE,
            "log subscription is over: the leader or your access changed, or nobody read for %d s",
            LOGS_IDLE_MS_MAX / 1000);
    s->read_ms = env->now_ms;
    return 0;
}

int log_broker_read(struct log_broker *b, const struct log_call *c, const char *id,
                    Skep__LogsReadResponse *ret, struct err *e)
{
    struct subscription *s = find(b, id);
    int rc = log_broker_renew(b, c->env, id, e);

    if (rc < 0)
        return rc;
    give_back(b, TAKE_PTR(s->parked));
    if (has_answer(s) || c->until_ms <= c->env->now_ms) {
        read_answer(b, s, c->env, c->arena, ret);
        return 0;
    }
    s->parked = c->call;
    s->parked_until_ms = c->until_ms;
    return LOGS_PARKED;
}

/* ---- agents ---- */

static size_t tasks_on_node(struct subscription *s, const struct core_env *env, const char *node_id,
                            struct arena *a, char ***ret)
{
    struct store_iter it;
    const Skep__Task *t;
    size_t count = 0, capacity = 0;

    *ret = NULL;
    s->node_streams = 0;
    for (t = store_node_tasks(env->store, node_id, &it); t != NULL; t = store_iter_next(&it)) {
        if (!log_selects_task(s->request, t))
            continue;
        if (count == capacity) {
            char **grown = arena_array(a, capacity = capacity * 2 + 8, sizeof(char *));

            if (count > 0)
                memcpy(grown, *ret, count * sizeof(char *));
            *ret = grown;
        }
        (*ret)[count++] = t->id;
        /* The log of an ended task closes by itself, unless its reader stalls. */
        s->node_streams +=
            t->status->state <= SKEP__TASK_STATE__TASK_RUNNING || s->bytes > LOGS_QUEUE_BYTES_MAX;
    }
    return count;
}

/* Tells whether the reader's older subscriptions take its whole share of the node's streams. */
static bool exceeds_node_share(const struct log_broker *b, const struct subscription *s)
{
    size_t streams = 0;

    if (!s->has_share)
        return false;
    for (const struct subscription *old = b->subscriptions; old != s; old = old->hh.next) {
        if (is_read_by(old, s->reader))
            streams += old->node_streams;
    }
    return streams >= LOGS_NODE_SHARE_MAX;
}

static void listen_answer(struct log_broker *b, const struct core_env *env, struct listener *l,
                          struct arena *a, Skep__LogSubscriptionsResponse *ret)
{
    const char *node_id = l->node_id;
    const Skep__Node *node = store_node(env->store, node_id);
    struct subscription *s, *next;

    skep__log_subscriptions_response__init(ret);
    ret->token = b->token;
    ret->exchange_managers = arena_array(a, l->invite_count, sizeof(char *));
    while (l->invite_count > 0) {
        CLEANUP_FREE char *address = l->invites[--l->invite_count];

        ret->exchange_managers[ret->n_exchange_managers++] = arena_strdup(a, address);
    }
    ret->image_grants = arena_array(a, l->grant_count, sizeof(Skep__ImageGrant *));
    while (l->grant_count > 0) {
        ProtobufCMessage *grant = l->grants[--l->grant_count];

        ret->image_grants[ret->n_image_grants++] = (void *)message_clone_arena(a, grant);
        message_free(grant);
    }
    ret->subscriptions = arena_array(a, HASH_COUNT(b->subscriptions), sizeof(*ret->subscriptions));
    HASH_ITER(hh, b->subscriptions, s, next)
    {
        Skep__LogSubscription *out = MESSAGE_NEW(a, log_subscription);

        out->n_task_ids = tasks_on_node(s, env, node_id, a, &out->task_ids);
        if (log_requests_blocker(node) == NULL)
            out->requests = s->request->requests;
        if (s->request->kept != NULL && !log_roll_awaits(&s->roll, node_id))
            continue; /* after a new session it would send or erase its logs again */
        if (log_node_keeps(node))
            out->kept = s->request->kept;
        if (out->n_task_ids == 0 && out->requests == NULL && out->kept == NULL) {
            log_roll_end(&s->roll, node_id); /* its tasks were removed: it will say nothing */
            continue;
        }
        if (exceeds_node_share(b, s)) {
            log_roll_warn(&s->roll, node_id, node,
                          "sends this user too many logs already; end some");
            log_roll_end(&s->roll, node_id);
            continue;
        }
        out->id = s->id.s;
        out->follow = s->request->follow;
        out->until = s->request->until;
        out->contains = s->request->contains;
        /* An older agent ignores these two, so its tail would have the wrong lines. */
        bool filters = !out->follow && (out->until != 0 || out->contains[0] != '\0');

        out->tail = filters && !log_node_keeps(node) ? -1 : s->request->tail;
        out->since = s->request->since;
        out->no_stdout = s->request->no_stdout;
        out->no_stderr = s->request->no_stderr;
        out->details = s->request->details;
        ret->subscriptions[ret->n_subscriptions++] = out;
    }
}

int log_broker_listen(struct log_broker *b, const struct log_call *c, uint64_t since,
                      Skep__LogSubscriptionsResponse *ret, struct err *e)
{
    struct listener *l;

    HASH_FIND_STR(b->listeners, c->node_id, l);
    if (l == NULL) {
        if (HASH_COUNT(b->listeners) >= LOGS_LISTENERS_MAX)
            return err_set(e, ERR_BUSY, "more than %d agents listen", LOGS_LISTENERS_MAX);
        l = xcalloc(1, sizeof(*l));
        memcpy(l->node_id, c->node_id, strlen(c->node_id) + 1);
        HASH_ADD_STR(b->listeners, node_id, l);
    }
    give_back(b, TAKE_PTR(l->parked));
    l->parked_until_ms = c->until_ms;
    /* An agent that searches a long log sends nothing. Its next call shows that it lives. */
    for (struct subscription *s = b->subscriptions; s != NULL; s = s->hh.next) {
        if (log_roll_hear(&s->roll, c->node_id, c->env->now_ms, false))
            l->parked_until_ms = MIN(c->until_ms, c->env->now_ms + LOGS_ROLL_CALL_MS);
    }
    if (since != b->token || l->invite_count > 0 || l->grant_count > 0 ||
        c->until_ms <= c->env->now_ms) {
        listen_answer(b, c->env, l, c->arena, ret);
        return 0;
    }
    l->parked = c->call;
    l->seen = since;
    b->look_ms = MIN(b->look_ms, l->parked_until_ms);
    return LOGS_PARKED;
}

int log_broker_invite(struct log_broker *b, const char *node_id, const char *address, struct err *e)
{
    struct listener *l;

    HASH_FIND_STR(b->listeners, node_id, l);
    if (l == NULL)
        return err_set(e, ERR_NOT_FOUND, "its agent has no session with the leader");
    if (text_list_has(l->invites, l->invite_count, address))
        return 0;
    if (l->invite_count == LOGS_INVITES_MAX || strlen(address) >= LOGS_ADDRESS_BYTES_MAX)
        return err_set(e, ERR_BUSY, "its agent has too many invitations already");
    l->invites[l->invite_count++] = xstrdup(address);
    b->look_ms = 0;
    return 0;
}

bool log_broker_grant(struct log_broker *b, const Skep__ImageGrant *grant)
{
    struct listener *l;

    HASH_FIND_STR(b->listeners, grant->grant->source_node_id, l);
    if (l == NULL || l->grant_count == LOGS_GRANTS_MAX)
        return false;
    l->grants = xrealloc_array(l->grants, l->grant_count + 1, sizeof(ProtobufCMessage *));
    l->grants[l->grant_count++] = message_clone(&grant->base);
    b->look_ms = 0;
    return true;
}

static void take_line(struct log_broker *b, struct subscription *s, struct waiting_line *m)
{
    if (m->size + m->details_size > LOGS_ENTRY_BYTES_MAX ||
        s->bytes + waiting_line_bytes(m) > LOGS_QUEUE_BYTES_HARD_MAX) {
        s->dropped++;
        b->limits.lines++;
        free(m);
        return;
    }
    *s->last = m;
    s->last = &m->next;
    s->bytes += waiting_line_bytes(m);
}

/* An empty queue takes any batch: one that is too big even then would be sent for ever. */
static bool has_room(const struct subscription *s, const Skep__LogPublishRequest *req)
{
    size_t bytes =
        s->bytes + (s->request->kept != NULL ? req->n_entries * LOGS_ORIGIN_BYTES_MAX : 0);

    for (size_t i = 0; i < req->n_entries; i++)
        bytes += sizeof(struct waiting_line) + req->entries[i]->data.len +
                 strlen(req->entries[i]->details);
    return s->first == NULL || bytes <= LOGS_QUEUE_BYTES_HARD_MAX;
}

static void warn_of_removal(struct subscription *s, const char *node_id)
{
    log_roll_warn(&s->roll, node_id, NULL, "had a task that was removed while its log was read");
}

static bool is_origin_of(const void *origin, const void *task_id)
{
    return strcmp(((const Skep__LogOrigin *)origin)->task_id, task_id) == 0;
}

/* A node speaks for its own tasks only, and only for those that were asked for. `origins` has those
 * of the call's earlier entries. */
static void take_entry(struct log_broker *b, struct subscription *s, const struct log_call *c,
                       struct map *origins, const Skep__LogPublishEntry *entry)
{
    const Skep__Task *t = store_task(c->env->store, entry->task_id);
    uint64_t hash = hash_str(entry->task_id, 0);
    const Skep__LogOrigin *origin = map_find(origins, hash, is_origin_of, entry->task_id);

    if (t != NULL && strcmp(t->node_id, c->node_id) != 0)
        return;
    if (origin == NULL && log_selects_kept(s->request->kept, entry)) {
        origin = entry->origin;
        map_add(origins, hash, entry->origin);
    }
    if (origin != NULL)
        take_line(b, s,
                  waiting_line_new(entry, origin->service_id, origin->task_id, c->node_id, origin));
    else if (t != NULL && log_selects_task(s->request, t))
        take_line(b, s, waiting_line_new(entry, t->service_id, t->id, c->node_id, NULL));
    else if (t == NULL && !s->request->follow && log_roll_awaits(&s->roll, c->node_id))
        warn_of_removal(s, c->node_id);
}

/* Truncates the reason, which the node supplies, so that it fits into the reader's next answer. */
static void take_error(struct log_broker *b, struct subscription *s, const struct log_call *c,
                       const char *reason)
{
    size_t size = utf8_head(reason, LOGS_REASON_BYTES_MAX);

    if (reason[size] != '\0') {
        reason = arena_printf(c->arena, "%.*s\xe2\x80\xa6", (int)size, reason);
        b->limits.reasons++;
    }
    log_roll_warn(&s->roll, c->node_id, store_node(c->env->store, c->node_id), reason);
}

int log_broker_publish(struct log_broker *b, const struct log_call *c,
                       const Skep__LogPublishRequest *req, Skep__LogPublishResponse *ret,
                       struct err *e)
{
    struct subscription *s = find(b, req->subscription_id);
    struct map origins = { 0 };

    skep__log_publish_response__init(ret);
    if (s == NULL || (s->request->kept != NULL && !log_roll_awaits(&s->roll, c->node_id))) {
        ret->stop = true;
        return 0;
    }
    (void)log_roll_hear(&s->roll, c->node_id, c->env->now_ms, true);
    if (!has_room(s, req))
        return err_set(e, ERR_BUSY, "the reader of these logs is slow; send them again");
    for (size_t i = 0; i < req->n_entries; i++) {
        const Skep__LogPublishEntry *entry = req->entries[i];

        if (s->request->requests == NULL)
            take_entry(b, s, c, &origins, entry);
        else if (log_selects_request(s->request->requests, entry))
            take_line(b, s, waiting_line_new(entry, entry->service_id, "", c->node_id, NULL));
    }
    map_deinit(&origins);
    for (size_t i = 0; i < req->n_kept; i++)
        log_roll_take_note(&s->roll, c->node_id, req->kept[i]);
    if (req->error[0] != '\0')
        take_error(b, s, c, req->error);
    if (req->done)
        log_roll_end(&s->roll, c->node_id);
    if (s->bytes > LOGS_QUEUE_BYTES_MAX) {
        uint64_t pause_ms = (c->env->now_ms - s->taken_ms) / 8;
        uint64_t least_ms = s->request->follow ? LOGS_PAUSE_MS : LOGS_PAST_PAUSE_MS;

        ret->pause_ms = (uint32_t)MIN(MAX(pause_ms, least_ms), (uint64_t)LOGS_PAUSE_MS_MAX);
        s->slowed = true;
    }
    return 0;
}

/* ---- waiting calls ---- */

static void on_task(struct log_broker *b, const Skep__Task *before, const Skep__Task *after)
{
    struct subscription *s, *next;

    ASSERT(before != NULL || after != NULL);
    if (before != NULL && after != NULL && strcmp(before->node_id, after->node_id) == 0)
        return;
    HASH_ITER(hh, b->subscriptions, s, next)
    {
        if (s->request->follow != (after != NULL) ||
            !log_selects_task(s->request, after != NULL ? after : before))
            continue;
        b->token++;
        if (after == NULL && s->slowed && log_roll_awaits(&s->roll, before->node_id))
            warn_of_removal(s, before->node_id);
    }
}

/* A node that fails never says that it is done. */
static void on_node(struct log_broker *b, const Skep__Node *before, const Skep__Node *after)
{
    struct subscription *s, *next;

    if (before == NULL || node_is_ready(after))
        return;
    HASH_ITER(hh, b->subscriptions, s, next)
    {
        bool followed = s->request->requests != NULL && s->request->follow && node_is_ready(before);

        if (log_roll_awaits(&s->roll, before->id) || followed)
            log_roll_warn(&s->roll, before->id, before, "is not available");
        log_roll_end(&s->roll, before->id);
    }
}

void log_broker_on_event(struct log_broker *b, const struct store_event *ev)
{
    if (ev->kind == SKEP__KIND__KIND_TASK)
        on_task(b, (const Skep__Task *)ev->before, (const Skep__Task *)ev->after);
    else if (ev->kind == SKEP__KIND__KIND_NODE)
        on_node(b, (const Skep__Node *)ev->before, (const Skep__Node *)ev->after);
}

static bool next_read(struct log_broker *b, const struct core_env *env, struct arena *a,
                      struct log_due *ret)
{
    struct subscription *s, *next;

    HASH_ITER(hh, b->subscriptions, s, next)
    {
        log_roll_expire(&s->roll, env);
        if (s->parked != NULL && (has_answer(s) || env->now_ms >= s->parked_until_ms)) {
            ret->call = TAKE_PTR(s->parked);
            ret->is_read = true;
            read_answer(b, s, env, a, &ret->read);
            return true;
        }
        if (s->parked == NULL && env->now_ms - s->read_ms > LOGS_IDLE_MS_MAX)
            subscription_free(b, s);
    }
    return false;
}

/* Tells whether the listeners need a scan: there may be thousands, and mostly none has news. */
static bool listeners_due(struct log_broker *b, const struct core_env *env)
{
    if (b->next != NULL)
        return true;
    if (b->token == b->looked_token && env->now_ms < b->look_ms)
        return false;
    b->looked_token = b->token;
    b->look_ms = UINT64_MAX;
    return true;
}

bool log_broker_next_call(struct log_broker *b, const struct core_env *env, struct arena *a,
                          struct log_due *ret)
{
    memset(ret, 0, sizeof(*ret));
    if (next_read(b, env, a, ret))
        return true;
    if (!listeners_due(b, env))
        return false;
    /* Resumes the scan after the listener that was answered last. */
    for (struct listener *l = b->next != NULL ? b->next : b->listeners; l != NULL; l = l->hh.next) {
        if (l->parked == NULL)
            continue;
        if (l->seen == b->token && l->invite_count == 0 && l->grant_count == 0 &&
            env->now_ms < l->parked_until_ms) {
            b->look_ms = MIN(b->look_ms, MAX(l->parked_until_ms, env->now_ms + LOGS_TIMEOUTS_MS));
            continue;
        }
        ret->call = TAKE_PTR(l->parked);
        listen_answer(b, env, l, a, &ret->subscriptions);
        b->next = l->hh.next;
        return true;
    }
    b->next = NULL;
    return false;
}

void *log_broker_take_call(struct log_broker *b)
{
    struct subscription *s, *s_next;

    if (b->returned_count > 0)
        return b->returned[--b->returned_count];
    HASH_ITER(hh, b->subscriptions, s, s_next)
    {
        if (s->parked != NULL)
            return TAKE_PTR(s->parked);
    }
    for (struct listener *l = b->taken != NULL ? b->taken : b->listeners; l != NULL;
         l = l->hh.next) {
        b->taken = l;
        if (l->parked != NULL)
            return TAKE_PTR(l->parked);
    }
    b->taken = NULL;
    return NULL;
}

bool log_broker_take_returned(struct log_broker *b, void **ret_call)
{
    if (b->returned_count == 0)
        return false;
    *ret_call = b->returned[--b->returned_count];
    return true;
}
