#include "ctl/show/plan.h"

#include <string.h>

#include "common/json_member.h"
#include "ctl/client/objects.h"
#include "ctl/ops/spec_diff.h"

enum {
    DETAILED_SERVICES_MAX = 12, /* with more, each service gets one line */
    LINES_MAX = 30,             /* of objects, of services, and of one service's fields */
    TASK_LINES_MAX = 8,
    SLOTS_MAX = 5,
};

struct printer {
    FILE *out;
    struct arena arena;
    bool cut;
};

static long long count_at(const json_t *service, const char *key)
{
    return json_integer_value(json_object_get(json_object_get(service, "TaskCounts"), key));
}

static const char *plural(long long count)
{
    return count == 1 ? "" : "s";
}

static void print_more(struct printer *p, const char *indent, long long count, const char *noun)
{
    if (count <= 0)
        return;
    (void)fprintf(p->out, "%s... and %lld more %s%s\n", indent, count, noun, plural(count));
    p->cut = true;
}

static void print_changes(struct printer *p, const json_t *changes)
{
    long long count = 0;

    for (int all = 0; all <= 1 && count == 0; all++) {
        for (size_t i = 0; i < json_array_size(changes); i++) {
            const json_t *o = json_array_get(changes, i);
            const struct spec_change c = { json_member_text(o, "Field"),
                                           json_member_text(o, "Item"),
                                           json_string_value(json_object_get(o, "Old")),
                                           json_string_value(json_object_get(o, "New")) };

            if ((all || !spec_change_is_bookkeeping(&c)) && ++count <= LINES_MAX)
                (void)fprintf(p->out, "  %s\n", spec_change_line(&p->arena, &c));
        }
    }
    print_more(p, "  ", count - LINES_MAX, "field");
}

/* ---- tasks ---- */

/* Returns the end of the sentence "start 2 tasks". Tasks with the same end share a line. */
static const char *fate_of(struct arena *a, const json_t *task)
{
    const char *from = json_member_text(task, "OldNode"), *to = json_member_text(task, "Node");
    const char *node = from[0] != '\0' ? from : to, *waits = json_member_text(task, "Waits");
    const char *where = node[0] != '\0' ? arena_printf(a, " on %s", node) : "";

    if (from[0] != '\0' && to[0] != '\0' && strcmp(from, to) != 0)
        where = arena_printf(a, ", moving from %s to %s", from, to);
    if (waits[0] == '\0')
        return where;
    if (strcmp(json_member_text(task, "Action"), "replace") != 0)
        return arena_printf(a, "%s, which would wait: %s", where, waits);
    return arena_printf(
        a, "%s; the old would %s and the new would wait: %s", where,
        json_is_true(json_object_get(task, "OldKeepsRunning")) ? "keep running" : "stop", waits);
}

static void print_group(struct printer *p, const char *name, const json_t *tasks)
{
    const json_t *first = json_array_get(tasks, 0);
    size_t count = json_array_size(tasks);
    bool named = count <= SLOTS_MAX && json_integer_value(json_object_get(first, "Slot")) != 0;

    (void)fprintf(p->out, "  %s ", json_member_text(first, "Action"));
    for (size_t i = 0; named && i < count; i++)
        (void)fprintf(p->out, "%s%s.%lld", i > 0 ? ", " : "", name,
                      json_integer_value(json_object_get(json_array_get(tasks, i), "Slot")));
    if (!named)
        (void)fprintf(p->out, "%zu task%s", count, plural((long long)count));
    (void)fprintf(p->out, "%s\n", fate_of(&p->arena, first));
}

/* Groups the tasks by their fate. Those that wait come first, so that they are never left out. */
static json_t *group_tasks(struct arena *a, const json_t *tasks)
{
    json_t *groups = json_object();

    for (int waiting = 1; waiting >= 0; waiting--) {
        for (size_t i = 0; i < json_array_size(tasks); i++) {
            json_t *task = json_array_get(tasks, i);

            if ((json_member_text(task, "Waits")[0] != '\0') != waiting)
                continue;
            const char *key =
                arena_printf(a, "%s%s", json_member_text(task, "Action"), fate_of(a, task));

            if (json_object_get(groups, key) == NULL)
                (void)json_object_set_new(groups, key, json_array());
            (void)json_array_append(json_object_get(groups, key), task);
        }
    }
    return groups;
}

static void print_tasks(struct printer *p, const json_t *service)
{
    json_t *groups = group_tasks(&p->arena, json_object_get(service, "Tasks"));
    long long left =
        count_at(service, "Start") + count_at(service, "Replace") + count_at(service, "Stop");
    long long outdated = count_at(service, "Outdated");
    void *at = json_object_iter(groups);

    if (left == 0 && outdated == 0 && strcmp(json_member_text(service, "Action"), "update") == 0)
        (void)fprintf(p->out, "  no task is replaced\n");
    for (int i = 0; at != NULL && i < TASK_LINES_MAX; i++, at = json_object_iter_next(groups, at)) {
        print_group(p, json_member_text(service, "Name"), json_object_iter_value(at));
        left -= (long long)json_array_size(json_object_iter_value(at));
    }
    print_more(p, "  ", left, "task");
    if (json_is_true(json_object_get(service, "StopsFirst")))
        (void)fprintf(p->out, "  the old task stops before the new one starts\n");
    if (outdated > 0)
        (void)fprintf(p->out, "  %lld task%s would keep the old settings\n", outdated,
                      plural(outdated));
    json_decref(groups);
}

/* ---- services ---- */

static bool is_changed(const json_t *service)
{
    return strcmp(json_member_text(service, "Action"), "none") != 0;
}

/* Returns why the service would wait, or "". */
static const char *obstacle_of(const json_t *service)
{
    const json_t *tasks = json_object_get(service, "Tasks");

    for (size_t i = 0; i < json_array_size(tasks); i++) {
        if (json_member_text(json_array_get(tasks, i), "Waits")[0] != '\0')
            return json_member_text(json_array_get(tasks, i), "Waits");
    }
    return json_member_text(service, "Note");
}

static void print_service(struct printer *p, const json_t *s, bool detailed)
{
    const char *summary = detailed ? "" : json_member_text(s, "Summary");
    const char *note = detailed ? json_member_text(s, "Note") : obstacle_of(s);

    (void)fprintf(p->out, "%s service %s%s%s\n",
                  is_changed(s) ? text_title(&p->arena, json_member_text(s, "Action")) : "Keep",
                  json_member_text(s, "Name"), summary[0] != '\0' ? ": " : "", summary);
    if (detailed) {
        print_changes(p, json_object_get(s, "Changes"));
        print_tasks(p, s);
    }
    if (note[0] != '\0')
        (void)fprintf(p->out, "  %s: %s\n", detailed ? "note" : "would wait", note);
}

static bool is_listed(const json_t *service)
{
    return is_changed(service) || json_member_text(service, "Note")[0] != '\0';
}

/* Among many services, those that wait or are removed come first. */
static bool is_urgent(const json_t *service)
{
    return obstacle_of(service)[0] != '\0' ||
           strcmp(json_member_text(service, "Action"), "remove") == 0;
}

static void print_services(struct printer *p, const json_t *services)
{
    long long count = 0, printed = 0;

    for (size_t i = 0; i < json_array_size(services); i++)
        count += is_listed(json_array_get(services, i));
    bool detailed = count <= DETAILED_SERVICES_MAX;

    for (int first = 1; first >= 0; first--) {
        for (size_t i = 0; i < json_array_size(services) && printed < LINES_MAX; i++) {
            const json_t *s = json_array_get(services, i);

            if (!is_listed(s) || (detailed || is_urgent(s)) != first)
                continue;
            print_service(p, s, detailed);
            printed++;
        }
    }
    p->cut |= !detailed;
    print_more(p, "", count - printed, "service");
}

/* ---- the whole plan ---- */

/* Returns whether the plan builds an image. */
static bool print_objects(struct printer *p, const json_t *objects)
{
    bool builds = false;

    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *o = json_array_get(objects, i);

        builds |= strcmp(json_member_text(o, "Action"), "build") == 0;
        if (i >= LINES_MAX)
            continue;
        (void)fprintf(p->out, "%s %s %s\n", text_title(&p->arena, json_member_text(o, "Action")),
                      json_member_text(o, "Kind"), json_member_text(o, "Name"));
        print_changes(p, json_object_get(o, "Changes"));
    }
    print_more(p, "", (long long)json_array_size(objects) - LINES_MAX, "object");
    return builds;
}

static void print_moves(struct printer *p, const json_t *moves)
{
    for (size_t i = 0; i < MIN(json_array_size(moves), (size_t)LINES_MAX); i++) {
        const json_t *move = json_array_get(moves, i);

        (void)fprintf(p->out, "Move volume %s from %s to %s\n", json_member_text(move, "Name"),
                      json_member_text(move, "OldNode"), json_member_text(move, "Node"));
    }
    print_more(p, "", (long long)json_array_size(moves) - LINES_MAX, "volume");
}

static void print_totals(struct printer *p, const json_t *services)
{
    long long changed = 0, start = 0, replace = 0, stop = 0, wait = 0;

    for (size_t i = 0; i < json_array_size(services); i++) {
        const json_t *s = json_array_get(services, i);

        changed += is_changed(s);
        start += count_at(s, "Start");
        replace += count_at(s, "Replace");
        stop += count_at(s, "Stop");
        wait += count_at(s, "Wait");
    }
    if (changed == 0) {
        (void)fprintf(p->out, "No service or task would change.\n");
        return;
    }
    (void)fprintf(p->out, "Services: %lld affected, %lld unchanged. ", changed,
                  (long long)json_array_size(services) - changed);
    (void)fprintf(p->out, "Tasks: %lld to start, %lld to replace, %lld to stop", start, replace,
                  stop);
    if (wait > 0)
        (void)fprintf(p->out, "; %lld would wait", wait);
    (void)fprintf(p->out, ".\n");
}

void plan_print(FILE *out, const json_t *report)
{
    const json_t *warnings = json_object_get(report, "Warnings");
    struct printer p = { .out = out };
    bool builds = print_objects(&p, json_object_get(report, "Objects"));

    print_moves(&p, json_object_get(report, "VolumeMoves"));
    print_services(&p, json_object_get(report, "Services"));
    for (size_t i = 0; i < MIN(json_array_size(warnings), (size_t)TASK_LINES_MAX); i++)
        (void)fprintf(out, "%s\n", json_string_value(json_array_get(warnings, i)));
    print_more(&p, "", (long long)json_array_size(warnings) - TASK_LINES_MAX, "warning");
    print_totals(&p, json_object_get(report, "Services"));
    if (builds)
        (void)fprintf(out, "The plan assumes that each build gives a new image.\n");
    if (json_member_text(report, "Incomplete")[0] != '\0')
        (void)fprintf(out, "The plan is incomplete: %s\n", json_member_text(report, "Incomplete"));
    (void)fprintf(out, "Dry run: nothing was changed.%s\n",
                  p.cut ? " Add --format json for the details." : "");
    arena_deinit(&p.arena);
}
