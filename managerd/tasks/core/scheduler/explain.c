/* Explains why no node fits a task: names the filters that refused, in SwarmKit's words. */
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/utf8.h"
#include "managerd/tasks/core/scheduler/internal.h"

enum { TEXT_BYTES_MAX = 1024 };

/* SwarmKit's words: <before>N node(s)<after>. */
static const struct {
    const char *before, *after;
} words[SCHEDULER_FILTER_COUNT] = {
    [SCHEDULER_PASS] = { "", "" },
    [SCHEDULER_READY] = { "", " not available for new tasks" },
    [SCHEDULER_FULL] = { "limit of 10000 tasks reached on ", "" },
    [SCHEDULER_RESOURCE] = { "insufficient resources on ", "" },
    [SCHEDULER_PLUGIN] = { "missing plugin on ", "" },
    [SCHEDULER_CONSTRAINT] = { "scheduling constraints not satisfied on ", "" },
    [SCHEDULER_PLATFORM] = { "unsupported platform on ", "" },
    [SCHEDULER_AGENT] = { "agent too old on ", "" },
    [SCHEDULER_ENGINE] = { "Docker Engine too old on ", "" },
    [SCHEDULER_DENIED] = { "not allowed on ", "" },
    [SCHEDULER_DEVICE] = { "missing device on ", "" },
    [SCHEDULER_NETWORK] = { "no overlay networks on ", "" },
    [SCHEDULER_DISK] = { "disk full on ", "" },
    [SCHEDULER_AFFINITY] = { "affinity not satisfied on ", "" },
    [SCHEDULER_HOST_PORT] = { "host-mode port already in use on ", "" },
    [SCHEDULER_MAX_REPLICAS] = { "max replicas per node limit exceed", "" },
    [SCHEDULER_MAX_TASKS] = { "limit of tasks (--max-tasks) reached on ", "" },
};
static_assert(SCHEDULER_NODE_TASKS_MAX == 10000, "the text above says so");

/* A text that is too long ends between characters, because clients need valid UTF-8. */
static void append(char *text, const char *piece)
{
    size_t used = strlen(text);

    (void)snprintf(text + used, TEXT_BYTES_MAX - used, "%s", piece);
    utf8_trim(text);
}

static void append_filter(char *text, enum scheduler_filter filter, size_t count,
                          const struct needs *needs, const char *detail)
{
    const struct task_features *f = &needs->features;
    char nodes[32], reason[128] = "";

    (void)snprintf(nodes, sizeof(nodes), "%zu %s", count, count == 1 ? "node" : "nodes");
    append(text, words[filter].before);
    if (filter != SCHEDULER_MAX_REPLICAS)
        append(text, nodes);
    append(text, words[filter].after);
    if (filter == SCHEDULER_AGENT)
        (void)snprintf(reason, sizeof(reason), ": %s needs an agent of feature level %u",
                       f->agent_reason, f->agent_level);
    if (filter == SCHEDULER_ENGINE)
        (void)snprintf(reason, sizeof(reason), ": %s needs version %u or newer", f->engine_reason,
                       f->engine_release);
    append(text, reason);
    if (detail != NULL) {
        append(text, ": ");
        append(text, detail);
    }
}

char *explain_many(enum scheduler_filter filter, size_t count, const struct needs *needs,
                   const Skep__Node *node)
{
    CLEANUP_FREE char *detail = filter_detail(needs, filter, node);
    char *text = xcalloc(1, TEXT_BYTES_MAX);

    ASSERT(filter > SCHEDULER_PASS && filter < SCHEDULER_FILTER_COUNT);
    append_filter(text, filter, count, needs, detail);
    return text;
}

char *explain_one(enum scheduler_filter filter, const struct needs *needs, const Skep__Node *node)
{
    return explain_many(filter, 1, needs, node);
}

/* Parts in order of decreasing count; equal counts in the order of the filters. */
char *explain_text(const size_t nodes[SCHEDULER_FILTER_COUNT], const struct needs *needs,
                   char *const details[SCHEDULER_FILTER_COUNT], const char *unmet)
{
    char *text = xcalloc(1, TEXT_BYTES_MAX);
    size_t left[SCHEDULER_FILTER_COUNT], parts = 0;

    memcpy(left, nodes, sizeof(left));
    append(text, "no suitable node");
    for (;;) {
        int most = SCHEDULER_PASS;

        for (int filter = SCHEDULER_READY; filter < SCHEDULER_FILTER_COUNT; filter++) {
            if (left[filter] > (most == SCHEDULER_PASS ? 0 : left[most]))
                most = filter;
        }
        if (most == SCHEDULER_PASS)
            break;
        append(text, parts++ == 0 ? " (" : "; ");
        append_filter(text, (enum scheduler_filter)most, left[most], needs, details[most]);
        left[most] = 0;
    }
    if (parts > 0)
        append(text, ")");
    if (unmet != NULL) {
        append(text, ": no node has ");
        append(text, unmet);
    }
    return text;
}
