#include "managerd/streams/core/logs/broker.h"

#include <string.h>
#include <uthash.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/node.h"
#include "common/model/share.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/streams/core/logs/line.h"

enum { WARNINGS_MAX = 16 };

/* A node that a finite subscription still waits for. */
struct awaited {
    char node_id[ID_CHARS + 1];
    struct awaited *next;
};

struct subscription {
    struct id id;
    Skep__LogsOpenRequest *request; /* owned copy */
    char *reader;                   /* a user's name, or NULL */
    bool has_share;
    uint64_t scope;
    size_t node_streams; /* that it keeps open on the node whose answer is being built */
    struct awaited *awaited;
    struct waiting_line *first, **last;
    size_t bytes;
    uint64_t dropped, delivered;
    bool slowed;                      /* agents had to wait for the reader */
    char *warnings[WARNINGS_MAX + 1]; /* the last one stands for all further ones */
    size_t warning_count, told;       /* the reader has the first ones */
    uint64_t read_ms;                 /* last time somebody read or renewed */
    uint64_t taken_ms;                /* last time somebody read */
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
    while (s->awaited != NULL) {
        struct awaited *next = s->awaited->next;

        free(s->awaited);
        s->awaited = next;
    }
    for (size_t i = 0; i < s->warning_count; i++)
        free(s->warnings[i]);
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

/* ---- what is selected ---- */

static void warn(struct subscription *s, const char *what, const char *id, const char *why)
{
    CLEANUP_FREE char *text = xasprintf("%s %s %s", what, id, why);

    for (size_t i = 0; i < s->warning_count; i++) {
        if (strcmp(s->warnings[i], text) == 0)
            return; /* of another task there */
    }
    if (s->warning_count < WARNINGS_MAX)
        s->warnings[s->warning_count++] = TAKE_PTR(text);
    else if (s->warning_count == WARNINGS_MAX && s->request->requests != NULL)
        s->warnings[s->warning_count++] = xstrdup("more nodes have faults; see `ctl node ls`");
}

/* Adds a node's warning to a subscription. Truncates the reason, which the node supplies, so that
 * it fits into the reader's next answer. */
static void warn_of_node(struct log_broker *b, struct subscription *s, const char *node_id,
                         const char *reason)
{
    size_t size = utf8_head(reason, LOGS_REASON_BYTES_MAX);

    if (reason[size] == '\0') {
        warn(s, "node", node_id, reason);
        return;
    }
    CLEANUP_FREE char *cut = xasprintf("%.*s\xe2\x80\xa6", (int)size, reason);

    b->limits.reasons++;
    warn(s, "node", node_id, cut);
}

static bool is_awaited(const struct subscription *s, const char *node_id)
{
    for (const struct awaited *a = s->awaited; a != NULL; a = a->next) {
        if (strcmp(a->node_id, node_id) == 0)
            return true;
    }
    return false;
}

static void await(struct subscription *s, const char *node_id)
{
    if (is_awaited(s, node_id))
        return;
    struct awaited *a = xcalloc(1, sizeof(*a));

    memcpy(a->node_id, node_id, strlen(node_id) + 1);
    a->next = s->awaited;
    s->awaited = a;
}

/* False: it was not waited for. */
static bool node_is_done(struct subscription *s, const char *node_id)
{
    for (struct awaited **at = &s->awaited; *at != NULL; at = &(*at)->next) {
        struct awaited *a = *at;

        if (strcmp(a->node_id, node_id) == 0) {
            *at = a->next;
            free(a);
            return true;
        }
    }
    return false;
}

static void expect_task(struct subscription *s, const struct core_env *env, const Skep__Task *t)
{
    const Skep__Node *n = store_node(env->store, t->node_id);

    if (t->node_id[0] == '\0') {
        if (t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING && !s->request->follow &&
            s->warning_count < WARNINGS_MAX / 2) /* leaves room for missing nodes */
            warn(s, "task", t->id, "has not been scheduled");
    } else if (node_is_ready(n)) {
        await(s, t->node_id);
    } else if (n != NULL || (s->request->n_task_ids == 1 && s->request->n_service_ids == 0)) {
        /* No retry brings back the logs of a removed node, so they are missed only by a reader who
         * names that one task. */
        warn(s, "node", t->node_id, "is not available");
    }
}

/* Every host with an agent has a proxy. */
static void expect_proxies(struct subscription *s, const struct core_env *env)
{
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(env->store, o)) {
        const Skep__Node *n = (const Skep__Node *)o;
        const char *obstacle = node_is_ready(n) ? log_requests_blocker(n) : "is not available";

        if (obstacle == NULL)
            await(s, n->id);
        else if (n->description != NULL)
            warn(s, "node", n->id, obstacle);
    }
}

static void expect_all(struct subscription *s, const struct core_env *env)
{
    const Skep__LogsOpenRequest *r = s->request;
    struct store_iter it;
    const Skep__Task *t;

    if (r->requests != NULL)
        expect_proxies(s, env);
    for (size_t i = 0; i < r->n_service_ids; i++) {
        for (t = store_service_tasks(env->store, r->service_ids[i], &it); t != NULL;
             t = store_iter_next(&it))
            expect_task(s, env, t);
    }
    for (size_t i = 0; i < r->n_node_ids; i++) {
        for (t = store_node_tasks(env->store, r->node_ids[i], &it); t != NULL;
             t = store_iter_next(&it))
            expect_task(s, env, t);
    }
    for (size_t i = 0; i < r->n_task_ids; i++) {
        t = store_task(env->store, r->task_ids[i]);
        if (t != NULL)
            expect_task(s, env, t);
    }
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
    expect_all(s, env);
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
    return !s->request->follow && s->awaited == NULL;
}

static bool has_answer(const struct subscription *s)
{
    return s->first != NULL || s->told < s->warning_count || finished(s);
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
    ret->warnings = arena_array(a, s->warning_count, sizeof(char *));
    while (s->told < s->warning_count)
        ret->warnings[ret->n_warnings++] = arena_strdup(a, s->warnings[s->told++]);
    ret->done = finished(s) && s->first == NULL;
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
        if (log_requests_blocker(store_node(env->store, node_id)) == NULL)
            out->requests = s->request->requests;
        if (out->n_task_ids == 0 && out->requests == NULL) {
            (void)node_is_done(s, node_id); /* its tasks were removed: it will say nothing */
            continue;
        }
        if (exceeds_node_share(b, s)) {
            warn(s, "node", node_id, "sends this user too many logs already; end some");
            (void)node_is_done(s, node_id);
            continue;
        }
        out->id = s->id.s;
        out->follow = s->request->follow;
        out->tail = s->request->tail;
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
    if (since != b->token || l->invite_count > 0 || l->grant_count > 0 ||
        c->until_ms <= c->env->now_ms) {
        listen_answer(b, c->env, l, c->arena, ret);
        return 0;
    }
    l->parked = c->call;
    l->parked_until_ms = c->until_ms;
    l->seen = since;
    b->look_ms = MIN(b->look_ms, c->until_ms);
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

/* A request has no task. */
static void take_entry(struct log_broker *b, struct subscription *s, const char *node_id,
                       const Skep__Task *t, const Skep__LogPublishEntry *entry)
{
    size_t size = entry->data.len, details_size = strlen(entry->details);

    if (size + details_size > LOGS_ENTRY_BYTES_MAX ||
        s->bytes + sizeof(struct waiting_line) + size + details_size > LOGS_QUEUE_BYTES_HARD_MAX) {
        s->dropped++;
        b->limits.lines++;
        return;
    }
    struct waiting_line *m = t != NULL ? waiting_line_new(entry, t->service_id, t->id, node_id)
                                       : waiting_line_new(entry, entry->service_id, "", node_id);

    *s->last = m;
    s->last = &m->next;
    s->bytes += waiting_line_bytes(m);
}

/* An empty queue takes any batch: one that is too big even then would be sent for ever. */
static bool has_room(const struct subscription *s, const Skep__LogPublishRequest *req)
{
    size_t bytes = s->bytes;

    for (size_t i = 0; i < req->n_entries; i++)
        bytes += sizeof(struct waiting_line) + req->entries[i]->data.len +
                 strlen(req->entries[i]->details);
    return s->first == NULL || bytes <= LOGS_QUEUE_BYTES_HARD_MAX;
}

static void warn_of_removal(struct subscription *s, const char *node_id)
{
    warn(s, "node", node_id, "had a task that was removed while its log was read");
}

int log_broker_publish(struct log_broker *b, const struct log_call *c,
                       const Skep__LogPublishRequest *req, Skep__LogPublishResponse *ret,
                       struct err *e)
{
    struct subscription *s = find(b, req->subscription_id);

    skep__log_publish_response__init(ret);
    if (s == NULL) {
        ret->stop = true;
        return 0;
    }
    if (!has_room(s, req))
        return err_set(e, ERR_BUSY, "the reader of these logs is slow; send them again");
    for (size_t i = 0; i < req->n_entries; i++) {
        const Skep__Task *t = store_task(c->env->store, req->entries[i]->task_id);

        if (s->request->requests != NULL) {
            if (log_selects_request(s->request->requests, req->entries[i]))
                take_entry(b, s, c->node_id, NULL, req->entries[i]);
            continue;
        }
        if (t == NULL && !s->request->follow && is_awaited(s, c->node_id))
            warn_of_removal(s, c->node_id);
        /* A node speaks for its own tasks only, and only for those that were asked for. */
        if (t == NULL || strcmp(t->node_id, c->node_id) != 0 || !log_selects_task(s->request, t))
            continue;
        take_entry(b, s, c->node_id, t, req->entries[i]);
    }
    if (req->error[0] != '\0')
        warn_of_node(b, s, c->node_id, req->error);
    if (req->done)
        (void)node_is_done(s, c->node_id);
    if (s->bytes > LOGS_QUEUE_BYTES_MAX) {
        uint64_t pause_ms = (c->env->now_ms - s->taken_ms) / 8;

        ret->pause_ms =
            (uint32_t)MIN(MAX(pause_ms, (uint64_t)LOGS_PAUSE_MS), (uint64_t)LOGS_PAUSE_MS_MAX);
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
        if (after == NULL && s->slowed && is_awaited(s, before->node_id))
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

        if (node_is_done(s, before->id) || followed)
            warn(s, "node", before->id, "is not available");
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
