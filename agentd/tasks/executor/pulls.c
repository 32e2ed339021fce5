/* Runs one pull per image at a time, however many tasks want it; the result also serves tasks that
 * come a little later. As in Swarm an image named by tag is pulled for every task, and a failed
 * pull is forgiven when the image is here already.
 *
 * DEVIATION: a registry that does not answer is forgiven likewise. It may have gone down with the
 * host whose tasks start here now.
 *
 * Before an absent image is pulled by its digest, its layers are fetched from a node that has them.
 * That copy stands in for the image only while the registry is down. */
#include "agentd/tasks/executor/internal.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/image.h"
#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/model/image_name.h"
#include "common/log.h"
#include "common/utf8.h"

struct pull {
    struct pull *next;
    struct executor *ex;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    char *auth;
    char *fallback_auth; /* tried once when the registry refuses auth; "": none */
    bool fell_back;
    struct image_ref ref;
    struct sharing_wait *fetch; /* comes before the call */
    struct image_pull *call;
    bool shared;    /* other nodes may wait for it */
    bool has_copy;  /* another node's copy is here */
    bool copy_used; /* by a task */
    struct job *waiting;
    struct loop_timer timer; /* for the registry's silence, then for the end of the result's use */
    unsigned silent_ms;      /* the registry has not answered; rc and why hold the timeout */
    struct images_pull facts;
    uint64_t ended_ms;
    int rc;
    struct err why;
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

/* Returns whether the pull has failed without the registry refusing the image or the login. */
static bool is_outage(const struct pull *p)
{
    static const char *const signs[] = {
        "dial tcp",
        "timeout",
        "deadline exceeded",
        "connection reset",
        "connection refused",
        ": EOF",
        "unexpected EOF",
        "HTTP status: 5",
        "502 Bad Gateway",
        "503 Service Unavailable",
        "500 Internal Server",
        "toomanyrequests",
        "429 Too Many",
    };

    for (size_t i = 0; p->rc < 0 && i < ARRAY_LEN(signs); i++) {
        if (strcasestr(p->why.message, signs[i]) != NULL)
            return true;
    }
    return false;
}

static bool is_login_refused(const struct pull *p)
{
    static const char *const signs[] = { "unauthorized", "denied", "forbidden", "authentication" };

    for (size_t i = 0; p->rc < 0 && p->auth[0] != '\0' && i < ARRAY_LEN(signs); i++) {
        if (strcasestr(p->why.message, signs[i]) != NULL)
            return true;
    }
    return false;
}

static bool needs_no_registry(const struct job *j, const struct pull *p)
{
    bool is_down = has_ended(p) ? is_outage(p) : p->silent_ms >= EXECUTOR_PULL_COPY_MS;

    return is_present(j) || (p->has_copy && is_down);
}

/* Returns a hint for the error when a registry wants a login and the pull had no credentials. */
static const char *login_hint(const struct pull *p)
{
    bool wanted = strstr(p->why.message, "no basic auth credentials") != NULL ||
                  strcasestr(p->why.message, "unauthorized") != NULL;

    return wanted && p->auth[0] == '\0'
               ? "; run ctl registry login, or deploy with --with-registry-auth"
               : "";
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

    j->entry->login_refused = is_login_refused(p);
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

/* Repeats a refused pull with the cluster's login, because the service's own may have expired. */
static bool fall_back(struct pull *p)
{
    struct err e = { 0 };

    if (p->rc == 0 || p->rc == -ERR_UNAVAILABLE || p->rc == -ERR_TIMEOUT || is_outage(p) ||
        p->fell_back || p->fallback_auth[0] == '\0')
        return false;
    p->fell_back = true;
    p->silent_ms = 0;
    return start_call(p, &e);
}

/* Forgets a result that is too old to serve another task, and with it the credentials. */
static void on_expired(void *ctx, uint64_t now_ms)
{
    (void)now_ms; /* the timer was set for this moment */
    pull_free(ctx);
}

static void pull_ended(void *ctx, int rc, const struct err *why)
{
    struct pull *p = ctx;

    loop_timer_cancel(p->ex->o.loop, &p->timer);
    p->facts.downloaded = p->call != NULL && image_pull_downloaded(p->call);
    p->call = NULL;
    p->rc = rc;
    p->why = *why;
    if (fall_back(p))
        return;
    p->ended_ms = loop_now_ms(p->ex->o.loop);
    loop_timer_set(p->ex->o.loop, &p->timer, p->ended_ms + EXECUTOR_PULL_KEEP_MS + 1, on_expired,
                   p);
    if (rc == 0) {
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
    p->call = image_pull_start(p->ex->o.engine, &p->ref, p->fell_back ? p->fallback_auth : p->auth,
                               pull_ended, p, e);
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
        p->auth = xstrdup(auth_of(j));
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
            p->fetch = sharing_fetch(j->ex->o.sharing, full, on_copy, p);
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
    if (present && (ref.by_digest || j->ex->o.pull_only_missing)) {
        job_end(j, TASK_RESULT_OK, "");
        return;
    }
    if (!present)
        plain_format(j->error, sizeof(j->error), "No such image: %.*s", shown_size(full), full);
    if (ref.is_id)
        job_end(j, TASK_RESULT_FATAL, j->error);
    else
        job_join_pull(j, &ref, full);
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
    plain_format(text, sizeof(text), "No such image: %.*s: %s", MIN(shown_size(image), 80), image,
                 why->message);
    job_end(j, TASK_RESULT_FATAL, text);
}

void job_pull(struct job *j)
{
    const Skep__TaskAssignment *a = j->entry->assignment;
    struct image_ref ref;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    struct err e = { 0 };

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
