/* Runs one pull per image at a time, however many tasks want it; the result also serves tasks that
 * come a little later. As in Swarm an image named by tag is pulled for every task, and a failed
 * pull is forgiven when the image is here already.
 *
 * DEVIATION: a registry that does not answer is forgiven likewise. It may have gone down with the
 * host whose tasks start here now.
 *
 * Before an absent image is pulled by its digest, its layers are fetched from a node that has them.
 * That copy stands in for the image unless the registry has clearly refused every attempt: with the
 * service's login, with the cluster's, and without one. A service that has run the copy here keeps
 * it without asking again, as it would keep a pulled image. Another service has to ask. */
#include "agentd/tasks/executor/internal.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/image.h"
#include "agentd/images/core/pull_error.h"
#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/model/image_name.h"
#include "common/log.h"
#include "common/utf8.h"

#define LOGIN_ADVICE "; run ctl registry login, or deploy with --with-registry-auth"

struct pull {
    struct pull *next;
    struct executor *ex;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    char *auth;
    char *fallback_auth; /* the cluster's login, if auth is the service's; "": none */
    const char *tried;   /* the login of the last attempt; "": none */
    struct image_ref ref;
    struct sharing_wait *fetch; /* comes before the call, unless the copy was put off */
    struct image_pull *call;
    bool shared;        /* other nodes may wait for it */
    bool has_copy;      /* another node's copy is here */
    bool copy_put_off;  /* there is one, but it is taken only if the registry fails */
    bool copy_used;     /* by a task */
    bool unrefused;     /* an attempt has failed without a clear refusal */
    bool login_refused; /* the last login that was tried */
    bool wants_login;   /* `why` is the refusal of a login, or of its absence */
    struct job *waiting;
    struct loop_timer timer; /* for the registry's silence, then for the end of the result's use */
    unsigned silent_ms;      /* the registry has not answered; rc and why hold the timeout */
    struct images_pull facts;
    uint64_t ended_ms;
    int rc;
    struct err why;
    struct err result; /* the most telling error of the attempts that have ended */
};

static const char *auth_of(const struct job *j)
{
    return j->entry->assignment->registry_auth;
}

static bool has_ended(const struct pull *p)
{
    return p->fetch == NULL && p->call == NULL;
}

static void pull_free(struct pull *p)
{
    struct pull **at = &p->ex->pulls;

    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    loop_timer_cancel(p->ex->o.loop, &p->timer);
    sharing_cancel(p->fetch);
    image_pull_cancel(p->call);
    xfree_secret(p->auth, strlen(p->auth));
    xfree_secret(p->fallback_auth, strlen(p->fallback_auth));
    free(p);
}

/* Returns how many bytes of an image's name an error shows. A name with a tag loses its digest: the
 * error has limited room, and the reason comes at its end. */
static int shown_size(const char *image)
{
    const char *at = strchr(image, '@');
    const char *name = strrchr(image, '/');
    const char *tag = strchr(name != NULL ? name : image, ':');

    return (int)(at != NULL && tag != NULL && tag < at ? (size_t)(at - image) : strlen(image));
}

static const char *without_url(const char *message)
{
    bool has = strncmp(message, "Get \"", 5) == 0 || strncmp(message, "Head \"", 6) == 0;
    const char *end = has ? strstr(message, "\": ") : NULL;

    return end != NULL ? end + 3 : message;
}

static bool is_present(const struct job *j)
{
    return j->error[0] == '\0';
}

static bool is_engine_lost(int rc)
{
    return rc == -ERR_UNAVAILABLE;
}

/* Returns whether a pull that has ended has failed without the registry refusing it. */
static bool is_outage(const struct pull *p)
{
    return p->rc < 0 && p->unrefused;
}

static bool needs_no_registry(const struct job *j, const struct pull *p)
{
    bool is_down = has_ended(p) ? is_outage(p) && !is_engine_lost(p->rc)
                                : p->silent_ms >= EXECUTOR_PULL_COPY_MS;

    return is_present(j) || (p->has_copy && is_down);
}

/* Returns the remedy for an error that is about a login. */
static const char *login_hint(const struct pull *p)
{
    if (p->wants_login && p->auth[0] != '\0')
        return "; the stored login was refused" LOGIN_ADVICE;
    /* The engine's "pull access denied" has advice of its own, and mostly follows a typing error.
     * The containerd store also puts those words before a registry's demand for a login. */
    bool has_own_advice = strstr(p->why.message, "pull access denied") != NULL &&
                          strstr(p->why.message, "no basic auth credentials") == NULL &&
                          strcasestr(p->why.message, "unauthorized") == NULL;

    return p->wants_login && !has_own_advice ? LOGIN_ADVICE : "";
}

/* Writes the error of a task whose pull has failed. The hint and the end of the reason always fit:
 * the reason's beginning gives way first, then the end of the image's name. */
static void describe_failure(const struct job *j, const struct pull *p,
                             char ret[TASK_ERROR_BYTES_MAX])
{
    enum { REASON_BYTES_MIN = 60 };
    const char *reason = without_url(p->why.message), *hint = login_hint(p);
    const size_t room = TASK_ERROR_BYTES_MAX - sizeof(": …") - strlen(hint);
    const size_t size = strlen(reason);
    const size_t name_size = MIN(strlen(j->error), room - MIN(size, (size_t)REASON_BYTES_MIN));
    const char *shown = utf8_tail(reason, room - name_size);

    plain_format(ret, TASK_ERROR_BYTES_MAX, "%.*s: %s%s%s", (int)name_size, j->error,
                 shown == reason ? "" : "…", shown, hint);
}

/* Ends a job with the result of its pull. */
static void job_end_pulled(struct job *j, struct pull *p)
{
    char text[TASK_ERROR_BYTES_MAX], quotable[PLAIN_QUOTABLE_MAX];

    j->entry->login_refused = p->login_refused;
    if (p->rc < 0 && needs_no_registry(j, p)) {
        j->entry->image_is_copy = p->copy_used = !is_present(j);
        log_info("image.kept", "task=%s image=%s reason=\"%s\"", j->entry->id, p->full,
                 plain_quotable(quotable, p->why.message));
    } else if (p->rc == -ERR_UNAVAILABLE || p->rc == -ERR_TIMEOUT) {
        job_end(j, TASK_RESULT_RETRY, p->why.message);
        return;
    } else if (p->rc < 0) {
        describe_failure(j, p, text);
        job_end(j, TASK_RESULT_FATAL, text);
        return;
    }
    job_end(j, TASK_RESULT_OK, "");
}

static void end_sharing(struct pull *p)
{
    struct sharing *s = p->ex->o.sharing;

    sharing_report(s, p->full,
                   p->rc == 0 || (p->has_copy && is_outage(p))
                       ? SKEP__IMAGE_SOURCE_REQUEST__STATE__PRESENT
                       : SKEP__IMAGE_SOURCE_REQUEST__STATE__FAILED);
    if (is_outage(p))
        sharing_note_outage(s);
    else if (p->has_copy && !p->copy_used)
        sharing_drop_copy(s, p->full, p->rc == 0);
}

static bool start_call(struct pull *p, struct err *e);

/* Notes the result of an attempt. Returns whether one with the next login may do better. */
static bool note_attempt(struct pull *p, int rc, const struct err *why)
{
    bool had_login = p->tried[0] != '\0', is_retry = p->tried != p->auth;
    enum pull_error kind = PULL_UNCLEAR;

    if (rc == -ERR_TIMEOUT || is_engine_lost(rc))
        kind = PULL_OUTAGE;
    else if (rc == -ERR_INVALID && had_login) /* it does not fit into a request */
        kind = PULL_DENIED;
    else if (rc < 0)
        kind = pull_error_of(why->message, p->full, had_login);
    p->rc = rc;
    p->unrefused |= kind == PULL_UNCLEAR || kind == PULL_OUTAGE;
    if (had_login)
        p->login_refused = kind == PULL_DENIED;
    /* That a private image needs a login says less than the answer to that login. */
    if (had_login || !is_retry || kind != PULL_DENIED) {
        p->result = *why;
        p->wants_login = kind == PULL_DENIED;
    }
    p->why = p->result;
    return rc < 0 && had_login && kind != PULL_OUTAGE;
}

/* Repeats a pull with the cluster's login, and then without one. The service's own may have
 * expired, and some registries then refuse even a public image. */
static bool try_next_login(struct pull *p)
{
    p->tried = p->tried == p->auth ? p->fallback_auth : "";
    return start_call(p, NULL);
}

/* Forgets a result that is too old to serve another task, and with it the credentials. */
static void on_expired(void *ctx, uint64_t now_ms)
{
    (void)now_ms; /* the timer was set for this moment */
    pull_free(ctx);
}

static void pull_finish(struct pull *p)
{
    p->ended_ms = loop_now_ms(p->ex->o.loop);
    loop_timer_set(p->ex->o.loop, &p->timer, p->ended_ms + EXECUTOR_PULL_KEEP_MS + 1, on_expired,
                   p);
    if (p->rc == 0) {
        log_info("image.pulled", "image=%s", p->full);
        images_note_pull(p->ex->o.images, &p->facts);
    }
    if (p->shared)
        end_sharing(p);
    while (p->waiting != NULL) {
        struct job *j = p->waiting;

        p->waiting = j->next;
        j->pull = NULL;
        job_end_pulled(j, p);
    }
}

static void on_late_copy(void *ctx, int rc, const struct err *why)
{
    struct pull *p = ctx;

    (void)why;
    p->fetch = NULL;
    p->has_copy = rc == 0;
    if (p->call == NULL) /* otherwise on_silence() ends the jobs */
        pull_finish(p);
}

static void fetch_late_copy(struct pull *p)
{
    if (p->copy_put_off)
        p->fetch = sharing_fetch(p->ex->o.sharing, p->full, on_late_copy, p);
    p->copy_put_off = false;
}

static void pull_ended(void *ctx, int rc, const struct err *why)
{
    struct pull *p = ctx;

    loop_timer_cancel(p->ex->o.loop, &p->timer);
    p->facts.downloaded = p->call != NULL && image_pull_downloaded(p->call);
    p->call = NULL;
    p->silent_ms = 0;
    if (note_attempt(p, rc, why) && try_next_login(p))
        return;
    if (is_outage(p) && !is_engine_lost(rc))
        fetch_late_copy(p);
    else
        sharing_cancel(TAKE_PTR(p->fetch));
    if (p->fetch == NULL)
        pull_finish(p);
}

static void stop_waiting(struct job *j)
{
    struct job **at = &j->pull->waiting;

    while (*at != j) {
        ASSERT(*at != NULL);
        at = &(*at)->next;
    }
    *at = j->next;
    j->pull = NULL;
}

/* Ends the jobs whose image is here already when the registry stays silent. The pull goes on: the
 * next task may have its result. */
static void on_silence(void *ctx, uint64_t now_ms)
{
    struct pull *p = ctx;

    if (p->shared)
        loop_timer_set(p->ex->o.loop, &p->timer, now_ms + EXECUTOR_PULL_SILENT_MS, on_silence, p);
    if (p->shared && image_pull_answered(p->call))
        sharing_report(p->ex->o.sharing, p->full, SKEP__IMAGE_SOURCE_REQUEST__STATE__PULLING);
    if (image_pull_answered(p->call))
        return;
    p->silent_ms += EXECUTOR_PULL_SILENT_MS;
    p->rc = err_set(&p->why, ERR_TIMEOUT, "the registry has not answered for %u s",
                    p->silent_ms / 1000);
    if (p->silent_ms >= EXECUTOR_PULL_COPY_MS)
        fetch_late_copy(p);
    struct job *j = p->waiting;
    while (j != NULL) {
        if (!needs_no_registry(j, p)) {
            j = j->next;
            continue;
        }
        stop_waiting(j);
        job_end_pulled(j, p);
        j = p->waiting; /* ending a job may have changed the list */
    }
}

void pull_leave(struct job *j)
{
    struct pull *p = j->pull;

    sharing_cancel(TAKE_PTR(j->fetch));
    sharing_sync_cancel(TAKE_PTR(j->sync));
    if (p == NULL)
        return;
    stop_waiting(j);
    if (p->waiting == NULL && !has_ended(p))
        pull_free(p);
}

void pulls_free(struct executor *ex)
{
    while (ex->pulls != NULL)
        pull_free(ex->pulls);
}

/* Finds the pull of this image that is under way or has just ended; forgets older results. */
static struct pull *pull_find(struct job *j, const char *full)
{
    uint64_t now_ms = loop_now_ms(j->ex->o.loop);
    struct pull *p = j->ex->pulls, *next, *found = NULL;

    for (; p != NULL; p = next) {
        next = p->next;
        if (has_ended(p) &&
            now_ms > p->ended_ms + (p->rc < 0 ? EXECUTOR_PULL_FAILED_MS : EXECUTOR_PULL_KEEP_MS))
            pull_free(p);
        else if (strcmp(p->full, full) == 0 && strcmp(p->auth, auth_of(j)) == 0 &&
                 strcmp(p->fallback_auth, j->entry->assignment->fallback_registry_auth) == 0)
            found = p;
    }
    return found;
}

static bool start_call(struct pull *p, struct err *e)
{
    p->call = image_pull_start(p->ex->o.engine, &p->ref, p->tried, pull_ended, p, e);
    if (p->call != NULL)
        loop_timer_set(p->ex->o.loop, &p->timer,
                       loop_now_ms(p->ex->o.loop) + EXECUTOR_PULL_SILENT_MS, on_silence, p);
    return p->call != NULL;
}

/* Pulls whatever has become of the fetch: only the registry's errors concern the user. */
static void on_copy(void *ctx, int rc, const struct err *why)
{
    struct pull *p = ctx;
    struct err e = { 0 };

    (void)why;
    p->fetch = NULL;
    p->has_copy = rc == 0;
    p->copy_put_off = rc == -ERR_UNSUPPORTED;
    if (!start_call(p, &e))
        pull_ended(p, e.code == ERR_INVALID ? -ERR_INVALID : -ERR_UNAVAILABLE, &e);
}

static void job_join_pull(struct job *j, const struct image_ref *ref, const char *full)
{
    struct pull *p = pull_find(j, full);
    struct err e = { 0 };

    if (p != NULL && (has_ended(p) || (p->silent_ms > 0 && needs_no_registry(j, p)))) {
        job_end_pulled(j, p);
        return;
    }
    if (p == NULL) {
        p = xcalloc(1, sizeof(*p));
        p->ex = j->ex;
        p->tried = p->auth = xstrdup(auth_of(j));
        p->fallback_auth = xstrdup(j->entry->assignment->fallback_registry_auth);
        plain_format(p->full, sizeof(p->full), "%s", full);
        p->facts = (struct images_pull){ .reference = p->full,
                                         .by_digest = ref->by_digest,
                                         .was_present = is_present(j) };
        p->next = j->ex->pulls;
        j->ex->pulls = p;
        p->ref = *ref;
        p->shared = sharing_covers(j->ex->o.sharing, full);
        if (p->shared) {
            p->fetch = sharing_fetch_for_pull(j->ex->o.sharing, full, on_copy, p);
        } else if (!start_call(p, &e)) {
            pull_free(p);
            job_end(j, e.code == ERR_INVALID ? TASK_RESULT_FATAL : TASK_RESULT_RETRY, e.message);
            return;
        }
    }
    j->pull = p;
    j->next = p->waiting;
    p->waiting = j;
}

static void copy_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const char *image = j->entry->assignment->spec->task->container->image;
    struct image_ref ref;

    if (!job_answered(j, r))
        return;
    if (image_ref_parse(image, &ref, NULL) < 0)
        UNREACHABLE(); /* job_pull() has parsed it */
    j->entry->image_is_copy = r->status == 200;
    if (r->status == 404)
        job_join_pull(j, &ref, image); /* a name with a digest is complete */
    else if (r->status == 200)
        job_end(j, TASK_RESULT_OK, "");
    else
        job_end(j, TASK_RESULT_RETRY, r->err.message);
}

static void inspect_copy(struct job *j, const char *full)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    struct err e = { 0 };

    image_name_local(full, tag);
    job_sent(j, image_inspect(j->ex->o.engine, tag, job_reply(j, copy_inspected), &e), &e);
}

static void on_fetched(void *ctx, int rc, const struct err *why)
{
    struct job *j = ctx;
    const char *image = j->entry->assignment->spec->task->container->image;
    char text[TASK_ERROR_BYTES_MAX];

    j->fetch = NULL;
    if (rc == 0 || rc == -ERR_UNAVAILABLE) {
        job_end(j, rc == 0 ? TASK_RESULT_OK : TASK_RESULT_RETRY, rc == 0 ? "" : why->message);
        return;
    }
    if (rc == -ERR_CORRUPT) { /* the remedy needs all the room */
        job_end(j, TASK_RESULT_FATAL, why->message);
        return;
    }
    plain_format(text, sizeof(text), "No such image: %.*s: %s", MIN(shown_size(image), 80), image,
                 why->message);
    job_end(j, TASK_RESULT_FATAL, text);
}

static void on_copy_fetched(void *ctx, int rc, const struct err *why)
{
    struct job *j = ctx;

    sharing_report(j->ex->o.sharing, j->entry->assignment->spec->task->container->image,
                   rc == 0 ? SKEP__IMAGE_SOURCE_REQUEST__STATE__PRESENT
                           : SKEP__IMAGE_SOURCE_REQUEST__STATE__FAILED);
    j->entry->image_is_copy = rc == 0;
    j->fetch = NULL;
    if (rc == -ERR_NOT_FOUND)
        job_end(j, TASK_RESULT_FATAL, j->error);
    else
        on_fetched(j, rc, why);
}

/* Takes another node's copy, as if the registry were down. */
static void fetch_copy(struct job *j, const char *full)
{
    sharing_note_outage(j->ex->o.sharing);
    j->fetch = sharing_fetch(j->ex->o.sharing, full, on_copy_fetched, j);
}

/* Decides whether the image has to be pulled. Sets j->error to the message for a failed pull; ""
 * when the image is present. */
static void image_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const char *image = j->entry->assignment->spec->task->container->image;
    struct image_ref ref;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    bool present = r->status == 200;

    if (!job_answered(j, r))
        return;
    if (image_ref_parse(image, &ref, NULL) < 0)
        UNREACHABLE(); /* job_pull() has parsed it */
    image_ref_full(image, &ref, full, sizeof(full));
    if (r->status != 200 && r->status != 404) {
        job_end(j, TASK_RESULT_RETRY, r->err.message);
        return;
    }
    bool forbidden = j->entry->assignment->spec->never_pulls;

    if (present && (ref.by_digest || forbidden || j->ex->o.pull_only_missing)) {
        job_end(j, TASK_RESULT_OK, "");
        return;
    }
    if (!present)
        plain_format(j->error, sizeof(j->error), "No such image: %.*s%s", shown_size(full), full,
                     forbidden ? "; its pull policy is \"never\", so bring it with 'ctl image push'"
                               : "");
    if (forbidden && sharing_covers(j->ex->o.sharing, full))
        fetch_copy(j, full);
    else if (ref.is_id || forbidden)
        job_end(j, TASK_RESULT_FATAL, j->error);
    else if (ref.by_digest && image_name_hex(full) != NULL &&
             task_table_has_run_image(j->ex->o.table, j->entry))
        inspect_copy(j, full);
    else
        job_join_pull(j, &ref, full);
}

static void on_checked(void *ctx, int rc, const struct err *why)
{
    (void)rc, (void)why; /* the check is over in any case */
    job_pull(ctx);
}

void job_pull(struct job *j)
{
    const Skep__TaskAssignment *a = j->entry->assignment;
    struct image_ref ref;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    struct err e = { 0 };

    j->sync = sharing_await_check(j->ex->o.sharing, on_checked, j);
    if (j->sync != NULL)
        return;
    if (a->spec == NULL || a->spec->task == NULL || a->spec->task->container == NULL) {
        job_end(j, TASK_RESULT_FATAL, "assignment without a container specification");
        return;
    }
    if (image_ref_parse(a->spec->task->container->image, &ref, &e) < 0) {
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    if (image_policy_check(&j->ex->o.image_policy, a->spec->task->container->image, &e) < 0) {
        (void)err_wrap(&e, -ERR_PERMISSION, "this host does not accept the image");
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    image_ref_full(a->spec->task->container->image, &ref, full, sizeof(full));
    images_note_task(j->ex->o.images);
    j->entry->image_is_copy = false;
    if (image_name_is_cluster(full) && sharing_covers(j->ex->o.sharing, full))
        j->fetch = sharing_fetch(j->ex->o.sharing, full, on_fetched, j);
    else
        job_sent(j, image_inspect(j->ex->o.engine, full, job_reply(j, image_inspected), &e), &e);
}
