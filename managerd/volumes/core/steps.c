#include "managerd/volumes/core/steps.h"

#include <stdio.h>
#include <string.h>
#include <uthash.h>

#include "common/backoff.h"
#include "common/message.h"
#include "common/utf8.h"

enum { KEY_BYTES_MAX = 96, NODE_STEPS_MAX = 1024 };

struct step {
    char key[KEY_BYTES_MAX];
    struct id node;
    Skep__VolumeStep *listed; /* one block; its id is "<key>-<attempt>" */
    uint32_t attempt;
    bool wanted;
    bool ended;        /* this attempt */
    bool succeeded;    /* the last attempt that has ended */
    uint64_t retry_ms; /* 0: not planned */
    struct step_result result;
    UT_hash_handle hh;
};

struct steps {
    struct step *table;
    struct id *changed;
    size_t changed_count;
    uint64_t now_ms;
};

struct steps *steps_new(void)
{
    return xcalloc(1, sizeof(struct steps));
}

static void step_free(struct step *step)
{
    free(step->listed);
    free(step);
}

void steps_free(struct steps *s)
{
    if (s == NULL)
        return;
    struct step *step = s->table;

    HASH_CLEAR(hh, s->table);
    while (step != NULL) {
        struct step *next = step->hh.next;

        step_free(step);
        step = next;
    }
    free(s->changed);
    free(s);
}

static struct step *find(const struct steps *s, const char *key, size_t size)
{
    struct step *step = NULL;

    HASH_FIND(hh, s->table, key, size, step);
    return step;
}

static void note_change(struct steps *s, const struct id *node)
{
    for (size_t i = 0; i < s->changed_count; i++) {
        if (id_equal(&s->changed[i], node))
            return;
    }
    s->changed = xrealloc_array(s->changed, s->changed_count + 1, sizeof(*s->changed));
    s->changed[s->changed_count++] = *node;
}

bool steps_next_changed(struct steps *s, struct id *ret_node)
{
    if (s->changed_count == 0)
        return false;
    *ret_node = s->changed[--s->changed_count];
    return true;
}

/* ---- deriving ---- */

void steps_begin(struct steps *s, uint64_t now_ms)
{
    s->now_ms = now_ms;
    for (struct step *step = s->table; step != NULL; step = step->hh.next)
        step->wanted = false;
}

static void start_attempt(struct steps *s, struct step *step, const char *node_id,
                          const Skep__VolumeStep *like)
{
    CLEANUP_FREE char *id = xasprintf("%s-%u", step->key, ++step->attempt);
    Skep__VolumeStep listed = *like;

    listed.id = id;
    if (step->listed != NULL)
        note_change(s, &step->node);
    free(step->listed);
    step->listed = (Skep__VolumeStep *)message_clone(&listed.base);
    step->ended = step->result.done = step->result.failed = step->result.refused = false;
    step->retry_ms = 0;
    (void)snprintf(step->node.s, sizeof(step->node.s), "%s", node_id);
    note_change(s, &step->node);
}

/* Returns when a step that has ended runs again, or 0. */
static uint64_t next_attempt_ms(const struct steps *s, const struct step *step)
{
    bool pull = step->listed->action == SKEP__VOLUME_STEP__ACTION__PULL;

    if (step->result.done)
        return pull ? s->now_ms + STEP_PULL_AGAIN_MS : 0;
    return s->now_ms + backoff_ms(step->attempt - 1, STEP_RETRY_MS,
                                  pull ? STEP_PULL_RETRY_MS_MAX : STEP_RETRY_MS_MAX);
}

void steps_want(struct steps *s, const char *node_id, const Skep__VolumeStep *like)
{
    struct step *step = find(s, like->id, strlen(like->id));

    if (step == NULL) {
        step = xcalloc(1, sizeof(*step));
        (void)snprintf(step->key, sizeof(step->key), "%s", like->id);
        HASH_ADD_STR(s->table, key, step);
    }
    step->wanted = true;
    if (step->ended && step->retry_ms == 0)
        step->retry_ms = next_attempt_ms(s, step);
    /* A host that has left and joined again has another node id. */
    if (strcmp(step->node.s, node_id) != 0 || (step->retry_ms != 0 && step->retry_ms <= s->now_ms))
        start_attempt(s, step, node_id, like);
}

bool steps_is_due(const struct steps *s, const char *key)
{
    const struct step *step = find(s, key, strlen(key));

    return step == NULL || (step->retry_ms != 0 && step->retry_ms <= s->now_ms);
}

void steps_hold(struct steps *s, const char *key)
{
    struct step *step = find(s, key, strlen(key));

    if (step != NULL && steps_is_due(s, key))
        step->wanted = true;
}

uint64_t steps_end(struct steps *s)
{
    uint64_t wake_ms = UINT64_MAX;
    struct step *step, *next;

    HASH_ITER(hh, s->table, step, next)
    {
        if (!step->wanted) {
            note_change(s, &step->node);
            HASH_DEL(s->table, step);
            step_free(step);
        } else if (step->retry_ms > s->now_ms) {
            wake_ms = MIN(wake_ms, step->retry_ms);
        }
    }
    return wake_ms;
}

const struct step_result *steps_result(const struct steps *s, const char *key)
{
    static const struct step_result nothing;
    const struct step *step = find(s, key, strlen(key));

    return step != NULL ? &step->result : &nothing;
}

const char *steps_image_lack(const struct steps *s, const char *node_id, const char *image)
{
    for (const struct step *step = s->table; step != NULL; step = step->hh.next) {
        if (!step->succeeded && strcmp(step->node.s, node_id) == 0 &&
            step->listed->action == SKEP__VOLUME_STEP__ACTION__PULL &&
            (image == NULL || strcmp(step->listed->image, image) == 0))
            return step->result.error;
    }
    return NULL;
}

/* ---- agents ---- */

/* Keeps an agent's text fit for the store, the log and terminals. */
static void keep_error(struct step_result *r, const char *text)
{
    (void)snprintf(r->error, sizeof(r->error), "%s",
                   text[0] != '\0' ? text : "the agent gave no reason");
    utf8_trim(r->error);
    utf8_clean(r->error);
    for (char *quote = r->error; (quote = strchr(quote, '"')) != NULL;)
        *quote = '\'';
}

bool steps_report(struct steps *s, const char *node_id, const Skep__VolumeStepStatus *status)
{
    const char *dash = strrchr(status->id, '-');
    struct step *step = dash != NULL ? find(s, status->id, (size_t)(dash - status->id)) : NULL;

    if (step == NULL || step->ended || strcmp(step->node.s, node_id) != 0 ||
        strcmp(step->listed->id, status->id) != 0)
        return false;
    struct step_result *r = &step->result;

    r->bytes_done = MIN(status->bytes_done, (uint64_t)INT64_MAX >> 8);
    r->bytes_total = MIN(status->bytes_total, (uint64_t)INT64_MAX >> 8);
    r->taken_at = status->taken_at;
    bool marked = status->mark != NULL && id_valid(status->mark->identity);
    r->identity = id_from_str(marked ? status->mark->identity : "");
    r->generation = marked ? status->mark->generation : 0;
    r->done = status->state == SKEP__VOLUME_STEP_STATUS__STATE__DONE;
    step->ended = r->done || status->state == SKEP__VOLUME_STEP_STATUS__STATE__FAILED;
    step->succeeded = step->ended ? r->done : step->succeeded;
    if (step->ended && !r->done) {
        r->failed = !status->retry || step->attempt >= STEP_ATTEMPTS;
        r->refused = !status->retry && step->attempt >= STEP_ATTEMPTS;
        keep_error(r, status->error);
    }
    return step->ended;
}

size_t steps_of_node(const struct steps *s, const char *node_id, struct arena *a,
                     Skep__VolumeStep ***ret)
{
    Skep__VolumeStep **list = NULL;
    size_t count = 0;

    for (const struct step *step = s->table; step != NULL && count < NODE_STEPS_MAX;
         step = step->hh.next) {
        if (strcmp(step->node.s, node_id) != 0)
            continue;
        if (list == NULL)
            list = arena_array(a, HASH_COUNT(s->table), sizeof(Skep__VolumeStep *));
        list[count++] = step->listed;
    }
    *ret = list;
    return count;
}
