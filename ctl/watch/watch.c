#include "ctl/watch/watch.h"

#include <stdarg.h>

#include "common/backoff.h"
#include "common/text.h"
#include "ctl/client/silence.h"

enum {
    RETRY_MS = 500, /* between looks during an outage */
    RETRY_MS_MAX = 2000,
    GATHER_MS = 20, /* changes come in bursts, and a look may list all tasks */
    CHANGE_WAIT_MS = 250,
};

uint64_t watch_deadline(uint64_t start_ms, int64_t timeout_ns)
{
    return timeout_ns > 0 ? start_ms + (uint64_t)(timeout_ns / TEXT_NS_PER_MS) : 0;
}

uint32_t watch_limit_ms(const struct watch *w, const struct context *c, uint32_t wait_ms)
{
    uint64_t now_ms = client_now_ms(c->client);

    if (w->deadline_ms == 0)
        return wait_ms;
    return (uint32_t)MIN(wait_ms, w->deadline_ms > now_ms ? w->deadline_ms - now_ms : 1);
}

int watch_query(struct context *c, const char *service_id, uint64_t since, uint32_t wait_ms,
                const Skep__WatchResponse **ret, struct err *e)
{
    Skep__Kind kinds[] = { SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_TASK, SKEP__KIND__KIND_NODE };
    Skep__WatchRequest body = SKEP__WATCH_REQUEST__INIT;
    const struct client_request r = { .method = METHOD(WATCH),
                                      .body = &body.base,
                                      .wait_ms = since > 0 ? wait_ms : 0 };
    ProtobufCMessage *m = NULL;

    body.since = since;
    body.kinds = kinds;
    body.n_kinds = ARRAY_LEN(kinds);
    body.service_id = (char *)service_id;
    body.wait_ms = r.wait_ms;
    int rc = client_call(c->client, &r, c->arena, &m, e);

    *ret = (const Skep__WatchResponse *)m;
    return rc;
}

int watch_for_change(struct watch *w, struct context *c, struct err *e)
{
    const Skep__WatchResponse *answer = NULL;
    int rc = w->version > 0 ? client_sleep(c->client, GATHER_MS, e) : 0;

    if (rc == 0)
        rc = watch_query(c, "", w->version, CHANGE_WAIT_MS, &answer, e);
    if (rc == 0)
        w->version = answer->version;
    return rc;
}

struct quiet {
    uint64_t since_ms; /* UINT64_MAX: the caller's own output says what goes on */
    unsigned writes;   /* silence.writes at that time */
};

/* Says what is awaited after SILENCE_MS without output. A progress display cannot say that the
 * managers are gone, and neither can a stream. */
static void end_silence(struct quiet *q, const struct watch *w, uint64_t now_ms)
{
    bool drawn = silence.displayed == silence.writes &&
                 (q->writes != silence.writes || q->since_ms == UINT64_MAX);

    if (w->outage == 0 && (w->awaited == NULL || drawn))
        *q = (struct quiet){ UINT64_MAX, silence.writes };
    else if (q->since_ms == UINT64_MAX || q->writes != silence.writes)
        *q = (struct quiet){ now_ms, silence.writes };
    else if (now_ms - q->since_ms >= SILENCE_MS)
        silence_break(w->outage != 0 ? SILENCE_MANAGERS : w->awaited, "");
}

int watch_run(const struct context *c, struct watch *w, struct err *e, const char *awaited, ...)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct context scratch = *c;
    struct quiet quiet = { client_now_ms(c->client), silence.writes };
    uint64_t outage_since_ms = 0;
    char text[SILENCE_TEXT_BYTES];
    va_list args;

    va_start(args, awaited);
    (void)vsnprintf(text, sizeof(text), awaited, args);
    va_end(args);
    scratch.arena = &arena;
    if (w->catch_interrupt)
        client_catch_interrupt(c->client, false);
    for (;;) {
        arena_reset(&arena);
        *e = (struct err){ 0 };
        w->overdue = w->deadline_ms != 0 && client_now_ms(c->client) >= w->deadline_ms;
        w->awaited = text;
        int rc = w->look(w, &scratch, e);

        if (w->done || (rc < 0 && !client_is_outage(rc)))
            return rc;
        if (w->outage == 0)
            outage_since_ms = client_now_ms(c->client);
        w->outage = rc;
        uint64_t outage_ms = client_now_ms(c->client) - outage_since_ms;
        uint32_t pause_ms = w->pause_ms;

        if (rc < 0 && outage_ms >= CLIENT_OUTAGE_MS)
            return rc;
        if (w->overdue)
            return WATCH_TIMED_OUT;
        end_silence(&quiet, w, client_now_ms(c->client));
        if (rc < 0) {
            w->version = 0;
            pause_ms = MIN(backoff_elapsed_ms(outage_ms, RETRY_MS, RETRY_MS_MAX),
                           (uint32_t)(CLIENT_OUTAGE_MS - outage_ms));
        }
        rc = client_sleep(c->client, watch_limit_ms(w, c, pause_ms), e);
        if (rc < 0)
            return rc;
    }
}
