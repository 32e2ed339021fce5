#include "ctl/client/client.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/message.h"
#include "common/random.h"
#include "common/text.h"
#include "ctl/client/role.h"
#include "ctl/client/silence.h"
#include "proto/exchange.pb-c.h"

struct client {
    struct client_transport t;
    uint32_t timeout_ms;
    size_t host_index;
    struct arena arena; /* for the advice */
    const char *advice;
    client_write_fn *on_write; /* NULL outside a dry run */
    void *on_write_ctx;
    const Skep__Caller *user;
    struct role role;
};

static void choose_manager(struct client *c);

struct client *client_new(const struct client_transport *t, uint32_t timeout_ms)
{
    struct client *c = xcalloc(1, sizeof(*c));

    c->t = *t;
    c->timeout_ms = timeout_ms;
    c->advice = "";
    choose_manager(c);
    return c;
}

void client_close(struct client *c)
{
    if (c == NULL)
        return;
    if (c->t.free != NULL)
        c->t.free(c->t.ctx);
    arena_deinit(&c->arena);
    free(c->role.missing);
    free(c);
}

struct role *client_role(struct client *c)
{
    return &c->role;
}

const char *client_advice(const struct client *c)
{
    return c->advice;
}

void client_catch_interrupt(struct client *c, bool all)
{
    if (c->t.catch_interrupt != NULL)
        c->t.catch_interrupt(c->t.ctx, all);
}

uint64_t client_now_ms(const struct client *c)
{
    return c->t.now_ms(c->t.ctx);
}

struct client_options client_options_of(const struct client *c)
{
    return (struct client_options){ .host = c->t.socket != NULL ? c->t.socket : c->t.name,
                                    .identity_dir = c->t.identity_dir,
                                    .timeout_ns = (int64_t)c->timeout_ms * 1000000 };
}

const char *client_name(const struct client *c)
{
    return c->t.name;
}

struct rpc_client *client_connect(const struct client *c, struct rpc *rpc, struct err *e)
{
    if (c->t.connect != NULL)
        return c->t.connect(c->t.ctx, rpc, e);
    (void)err_set(e, ERR_UNSUPPORTED, "no more connections");
    return NULL;
}

int client_sleep(struct client *c, uint32_t ms, struct err *e)
{
    uint64_t until = client_now_ms(c) + ms;

    for (uint64_t now = client_now_ms(c); now < until; now = client_now_ms(c)) {
        int rc = c->t.wait(c->t.ctx, (uint32_t)(until - now), e);

        if (rc < 0)
            return rc;
    }
    return 0;
}

/* ---- messages in the arena ---- */

/* Decodes into a with the checks of rpc_decode left to the transport. NULL when it is malformed. */
static ProtobufCMessage *client_unpack(struct arena *a, const ProtobufCMessageDescriptor *type,
                                       const uint8_t *body, size_t size)
{
    ProtobufCAllocator allocator = message_arena_allocator(a);

    return protobuf_c_message_unpack(type, &allocator, size, body);
}

/* ---- what is wrong with the cluster ---- */

static void explain_member(FILE *b, const Skep__ManagerInfo *m, const char *self)
{
    char age[TEXT_SHORT_MAX];
    const char *name = m->hostname[0] != '\0' ? m->hostname : m->node_id;

    if (strcmp(m->node_id, self) == 0)
        (void)fprintf(b, "  %-16s %-22s this manager\n", name, m->address);
    else if (m->last_contact_ms < 0)
        (void)fprintf(b, "  %-16s %-22s not seen since this manager started\n", name, m->address);
    else
        (void)fprintf(b, "  %-16s %-22s last seen %s\n", name, m->address,
                      text_format_ago(age, m->last_contact_ms * TEXT_NS_PER_MS));
}

static void explain_quorum(FILE *b, const Skep__InfoResponse *info)
{
    uint32_t voters = 0;

    for (size_t i = 0; i < info->n_members; i++)
        voters += info->members[i]->voter ? 1 : 0;
    (void)fprintf(b, "Managers:\n");
    for (size_t i = 0; i < info->n_members; i++)
        explain_member(b, info->members[i], info->node_id);
    if (voters > 0)
        (void)fprintf(b, "%" PRIu32 " of %" PRIu32 " managers must reach each other.\n",
                      voters / 2 + 1, voters);
    (void)fprintf(
        b,
        "Start managerd where it is down and check port %d/tcp between the managers. If a\n"
        "majority is lost for good, run 'ctl swarm init --force-new-cluster' on one survivor.\n"
        "Until then, ls, ps and inspect show with --stale what this manager last knew.\n",
        CLIENT_PORT);
}

const char *client_explain(struct arena *a, const Skep__InfoResponse *info)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *b = open_memstream(&text, &size);

    ASSERT(b != NULL);
    /* Member by member, below. */
    bool explained = !info->quorum && info->n_members > 0 && !info->refused;

    if (info->error[0] != '\0' && !explained)
        (void)fprintf(b, "%s\n", info->error);
    if (info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE)
        (void)fprintf(b, "This node is not part of a swarm. Use \"ctl swarm init\" or \"ctl "
                         "swarm join\" first.\n");
    else if (explained)
        explain_quorum(b, info);
    (void)fclose(b);
    return arena_strdup(a, text);
}

/* ---- calls ---- */

static void flight_drop(struct client_flight *f)
{
    if (f == NULL)
        return;
    if (!f->done) {
        f->abandoned = true;
        return;
    }
    free(f->body);
    free(f);
}

static int flight_start(struct client *c, const struct client_wire *w, struct client_flight **ret,
                        struct err *e)
{
    struct client_flight *f = xcalloc(1, sizeof(*f));
    int rc = c->t.start(c->t.ctx, w, f, e);

    if (rc < 0) {
        free(f);
        return rc;
    }
    *ret = f;
    return 0;
}

/* Waits until f is done or the clock says until. */
static int flight_wait(struct client *c, const struct client_flight *f, uint64_t until_ms,
                       struct err *e)
{
    while (!f->done) {
        uint64_t now = client_now_ms(c);
        int rc;

        if (now >= until_ms)
            return 0;
        rc = c->t.wait(c->t.ctx, (uint32_t)MIN(until_ms - now, 60000), e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

/* Asks the manager what it knows, without a quorum. NULL when it does not answer either. */
static const Skep__InfoResponse *ask_info(struct client *c)
{
    Skep__InfoRequest body = SKEP__INFO_REQUEST__INIT;
    struct client_wire w = { .method = METHOD(INFO),
                             .body = &body.base,
                             .deadline_ms = CLIENT_INFO_MS };
    struct client_flight *f = NULL;
    const Skep__InfoResponse *info = NULL;

    if (flight_start(c, &w, &f, NULL) < 0)
        return NULL;
    if (flight_wait(c, f, client_now_ms(c) + CLIENT_INFO_MS, NULL) == 0 && f->done && f->rc == 0)
        info = (const Skep__InfoResponse *)client_unpack(
            &c->arena, &skep__info_response__descriptor, f->body, f->body_size);
    flight_drop(f);
    return info;
}

enum client_fitness client_fitness(struct client *c)
{
    struct client probe = { .t = c->t }; /* its arena is freed, and c keeps its advice */
    const Skep__InfoResponse *info = ask_info(&probe);
    enum client_fitness fitness = info != NULL ? CLIENT_NO_MANAGER : CLIENT_SILENT;

    if (info != NULL && info->is_manager)
        fitness = info->quorum ? CLIENT_FIT : CLIENT_NO_QUORUM;
    arena_deinit(&probe.arena);
    return fitness;
}

static void move_to(struct client *c, size_t index)
{
    if (index != c->host_index)
        c->t.name = c->t.move(c->t.ctx, index);
    c->host_index = index;
}

/* Moves to the fittest of several managers, and prefers the present one. */
static void choose_manager(struct client *c)
{
    enum client_fitness best = CLIENT_SILENT;
    size_t first = c->host_index, chosen = first;

    if (c->t.host_count < 2)
        return;
    for (size_t i = 0; i < c->t.host_count && best != CLIENT_FIT; i++) {
        move_to(c, (first + i) % c->t.host_count);
        enum client_fitness fitness = client_fitness(c);

        if (fitness > best) {
            best = fitness;
            chosen = c->host_index;
        }
    }
    move_to(c, chosen);
}

int client_refuse_any_manager(struct err *e)
{
    return err_set(e, ERR_INVALID,
                   "this changes one host, but a context or a list of hosts stands for any "
                   "manager; name the host with --host ssh://USER@HOST");
}

static int no_answer(struct client *c, struct err *e)
{
    const char *why = c->t.diagnose != NULL ? c->t.diagnose(c->t.ctx) : "";

    c->advice = "Name another manager with --host HOST:PORT, or look at managerd's log there.\n";
    return err_set(e, ERR_UNAVAILABLE, "No answer from managerd at %.120s%s%.90s", c->t.name,
                   why[0] != '\0' ? ": " : "", why);
}

static int no_leader(struct client *c, const Skep__InfoResponse *info, struct err *e)
{
    c->advice = client_explain(&c->arena, info);
    return err_relay(
        e, ERR_UNAVAILABLE, REASON(NONE),
        "The swarm does not have a leader. It's possible "
        "that too few managers are online. Make sure more than half of the managers are "
        "online.");
}

/* There is a leader, and yet a change is not done: a majority speaks, but does not write. */
static const char *explain_timeout(struct client *c, const Skep__InfoResponse *info)
{
    const char *known = client_explain(&c->arena, info);

    return known[0] != '\0' || !info->is_manager
               ? known
               : "'ctl info' on the leader shows which managers lack entries: is a disk full?\n";
}

static bool is_leaderless(const struct client_flight *f)
{
    return f->rc == -ERR_NOT_LEADER || f->rc == -ERR_UNAVAILABLE || f->rc == -ERR_STALE;
}

/* Makes one attempt at a call. *ret_flight is done on success (its rc may still be an error of the
 * manager's). */
static int attempt(struct client *c, const struct client_request *r, const uint8_t *request_id,
                   uint64_t patience_until_ms, struct client_flight **ret_flight, struct err *e)
{
    struct client_wire w = {
        .method = r->method,
        .body = r->body,
        .deadline_ms = r->wait_ms > 0 ? r->wait_ms + CLIENT_PATIENCE_MS : c->timeout_ms,
        .request_id = request_id,
        .origin = r->origin,
        .user = c->user,
    };
    uint64_t start_ms = client_now_ms(c);
    uint64_t deadline_ms = start_ms + (r->grace_ms > 0 ? r->wait_ms + r->grace_ms : w.deadline_ms);
    const Skep__InfoResponse *info;
    int rc = flight_start(c, &w, ret_flight, e);

    if (rc < 0)
        return rc;
    rc = flight_wait(c, *ret_flight, r->wait_ms > 0 ? deadline_ms : patience_until_ms, e);
    if (rc < 0 || (*ret_flight)->done)
        return rc;
    if (r->grace_ms > 0)
        return err_set(e, ERR_TIMEOUT, "nothing new");
    info = ask_info(c);
    if ((*ret_flight)->done)
        return 0;
    if (info == NULL)
        return no_answer(c, e);
    if (info->is_manager && !info->quorum)
        return no_leader(c, info, e);
    rc = flight_wait(c, *ret_flight, MIN(deadline_ms, start_ms + SILENCE_MS), e);
    if (rc == 0 && !(*ret_flight)->done && client_now_ms(c) < deadline_ms) {
        silence_break("an answer from managerd at ", c->t.name);
        rc = flight_wait(c, *ret_flight, deadline_ms, e);
    }
    if (rc < 0 || (*ret_flight)->done)
        return rc;
    c->advice = explain_timeout(c, info);
    return err_set(e, ERR_TIMEOUT, "No answer from managerd at %.120s within %" PRIu32 " ms",
                   c->t.name, w.deadline_ms);
}

static bool has_flag(const struct client_request *r, unsigned flag)
{
    return (client_method(r->method)->flags & flag) != 0;
}

/* Detects a manager that is too old for the method. Version 0.1.0 closes the connection on an
 * unknown method, so a manager that answers INFO afterwards is taken to be healthy but old. */
static bool is_too_old(struct client *c, const struct client_request *r,
                       const struct client_flight *f, struct err *e)
{
    const Skep__InfoResponse *info = NULL;

    if (!has_flag(r, CALL_IS_NEW) || f->answered || f->rc != -ERR_UNAVAILABLE)
        return false;
    if (client_sleep(c, CLIENT_PATIENCE_MS, e) == 0) /* reconnects back off after failures */
        info = ask_info(c);
    if (info == NULL || strcmp(info->version, SKEP_VERSION) == 0)
        return false;
    (void)err_set(e, ERR_UNSUPPORTED,
                  "managerd at %.120s is of version %.20s, which does not know this request yet: "
                  "upgrade that host",
                  c->t.name, info->version);
    return true;
}

/* The manager said no: its words, and what it knows when the cluster has no leader. */
static int refused(struct client *c, const struct client_flight *f, struct err *e)
{
    const Skep__InfoResponse *info;

    if (!f->answered && f->rc != -ERR_UNAVAILABLE && f->rc != -ERR_TIMEOUT) {
        *e = f->e;
        return f->rc;
    }
    if (is_leaderless(f) || f->rc == -ERR_TIMEOUT) {
        info = ask_info(c);
        if (info == NULL && !f->answered)
            return no_answer(c, e);
        if (info != NULL && info->is_manager && !info->quorum)
            return no_leader(c, info, e);
        if (info != NULL && info->state != SKEP__INFO_RESPONSE__STATE__INACTIVE)
            c->advice =
                f->rc == -ERR_TIMEOUT ? explain_timeout(c, info) : client_explain(&c->arena, info);
    }
    return err_relay(e, (enum err_code) - f->rc, f->e.reason, err_message(&f->e, f->rc));
}

static int decode(const struct client_request *r, const struct client_flight *f, struct arena *a,
                  ProtobufCMessage **ret, struct err *e)
{
    const ProtobufCMessageDescriptor *answer = client_method(r->method)->answer;
    ProtobufCMessage *m;

    if (ret == NULL)
        return 0;
    ASSERT(answer != NULL);
    m = client_unpack(a, answer, f->body, f->body_size);
    if (m == NULL)
        return err_set(e, ERR_PROTO,
                       "managerd's answer does not decode as %s; are ctl and managerd "
                       "of the same version?",
                       answer->short_name);
    *ret = m;
    return 0;
}

static uint32_t retry_pause_ms(struct client *c, uint64_t start_ms)
{
    enum { RETRY_MS_MAX = 1000 };

    return backoff_elapsed_ms(client_now_ms(c) - start_ms, CLIENT_RETRY_MS, RETRY_MS_MAX);
}

/* Without a leader it is worth asking again for as long as patience lasts, and beyond that while
 * the managers can still elect one. */
static bool worth_retrying(struct client *c, const struct client_request *r,
                           const struct client_flight *f, uint64_t start_ms,
                           uint64_t *patience_until_ms)
{
    uint64_t next_ms = client_now_ms(c) + retry_pause_ms(c, start_ms);
    const Skep__InfoResponse *info;

    if (!is_leaderless(f) || r->wait_ms > 0)
        return false;
    if (next_ms < *patience_until_ms)
        return true;
    if (!f->answered || next_ms >= start_ms + c->timeout_ms)
        return false;
    info = ask_info(c);
    if (info == NULL || info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE || !info->quorum)
        return false;
    *patience_until_ms = client_now_ms(c) + CLIENT_PATIENCE_MS;
    return true;
}

void client_act_for(struct client *c, const Skep__Caller *user)
{
    c->user = user;
}

bool client_is_outage(int rc)
{
    return rc == -ERR_UNAVAILABLE || rc == -ERR_NOT_LEADER || rc == -ERR_TIMEOUT ||
           rc == -ERR_STALE || rc == -ERR_BUSY || rc == -ERR_RATE;
}

void *client_divert_writes(struct client *c, client_write_fn *fn, void *ctx)
{
    void *former = c->on_write_ctx;

    c->on_write = fn;
    c->on_write_ctx = ctx;
    return former;
}

bool client_is_dry(const struct client *c)
{
    return c->on_write != NULL;
}

static bool only_reads(const struct client_request *r)
{
    if (r->method == METHOD(EXCHANGE_OPEN)) {
        const Skep__ExchangeRequest *q = ((const Skep__ExchangeOpenRequest *)r->body)->request;

        return strcmp(q->method, "GET") == 0 && !q->upgrade &&
               (q->archive == NULL ||
                (!q->archive->restore && (q->archive->digest || q->archive->host_path[0] != '\0')));
    }
    return has_flag(r, CALL_IN_DRY_RUN);
}

int client_call(struct client *c, const struct client_request *r, struct arena *a,
                ProtobufCMessage **ret, struct err *e)
{
    uint64_t start_ms = client_now_ms(c), patience_until_ms = start_ms + CLIENT_PATIENCE_MS;
    bool mutation = has_flag(r, CALL_CHANGES);
    uint8_t request_id[CLIENT_REQUEST_ID_BYTES];
    struct err own = { 0 };
    int rc;

    if (e == NULL)
        e = &own;
    if (c->t.any_manager && has_flag(r, CALL_ONE_HOST))
        return client_refuse_any_manager(e);
    if (client_is_dry(c) && !only_reads(r))
        return mutation ? c->on_write(c->on_write_ctx, r, ret, e)
                        : err_set(e, ERR_PRECONDITION, "this step is not possible in a dry run");
    if (mutation)
        random_bytes(request_id, sizeof(request_id));
    c->advice = "";
    for (;;) {
        struct client_flight *f = NULL;

        rc = attempt(c, r, mutation ? request_id : NULL, patience_until_ms, &f, e);
        if (rc == 0 && f->rc < 0) {
            if (worth_retrying(c, r, f, start_ms, &patience_until_ms)) {
                flight_drop(f);
                if (client_now_ms(c) - start_ms >= SILENCE_MS)
                    silence_break(SILENCE_MANAGERS, "");
                rc = client_sleep(c, retry_pause_ms(c, start_ms), e);
                if (rc < 0)
                    return rc;
                continue;
            }
            rc = is_too_old(c, r, f, e) ? -ERR_UNSUPPORTED : refused(c, f, e);
            if (r->method == SKEP__METHOD__METHOD_PLAN && f->answered && rc == -ERR_TIMEOUT)
                c->advice = ""; /* a slow plan says nothing about the cluster's health */
        } else if (rc == 0) {
            rc = decode(r, f, a, ret, e);
        }
        flight_drop(f);
        role_note_result(c, r, rc);
        if (client_is_outage(rc)) /* a command that waits calls again */
            choose_manager(c);
        return rc;
    }
}

/* ---- addresses ---- */

static bool is_ipv6(const char *host)
{
    const char *first = strchr(host, ':');

    return host[0] != '[' && first != NULL && strchr(first + 1, ':') != NULL;
}

int client_url(struct arena *a, const char *host, char **ret_url, struct err *e)
{
    const char *name = host;
    const char *colon;
    uint64_t port = CLIENT_PORT;

    if (strncmp(host, "unix://", 7) == 0) {
        if (host[7] != '/')
            return err_set(e, ERR_INVALID,
                           "invalid --host \"%.100s\": a socket needs an absolute path, as in "
                           "unix:///run/skep/control.sock",
                           host);
        *ret_url = arena_printf(a, "ipc://%s", host + 7);
        return 0;
    }
    if (host[0] == '/') {
        *ret_url = arena_printf(a, "ipc://%s", host);
        return 0;
    }
    if (strncmp(name, "tcp://", 6) == 0)
        name += 6;
    if (strstr(name, "://") != NULL)
        return err_set(e, ERR_INVALID,
                       "invalid --host \"%.60s\": use unix:///PATH, ssh://USER@HOST or HOST[:PORT]",
                       host);
    if (is_ipv6(name)) {
        *ret_url = arena_printf(a, "tls+tcp://[%s]:%d", name, CLIENT_PORT);
        return 0;
    }
    colon = name[0] == '[' ? strchr(name, ']') : name;
    colon = colon != NULL ? strchr(colon, ':') : NULL;
    if (name[0] == '\0' || colon == name || strpbrk(name, "/ \t@") != NULL ||
        (name[0] == '[' && strchr(name, ']') == NULL))
        return err_set(
            e, ERR_INVALID,
            "invalid --host \"%.100s\": use unix:///PATH, ssh://USER@HOST or HOST[:PORT]", host);
    if (colon != NULL && (text_parse_u64(colon + 1, &port, NULL) < 0 || port == 0 || port > 65535))
        return err_set(e, ERR_INVALID, "invalid --host \"%.100s\": the port is not 1 to 65535",
                       host);
    *ret_url = arena_printf(a, "tls+tcp://%.*s:%d",
                            (int)(colon != NULL ? colon - name : (ptrdiff_t)strlen(name)), name,
                            (int)port);
    return 0;
}
