#include "ctl/show/what_if.h"

#include <string.h>

#include "common/arena.h"
#include "common/json_member.h"
#include "common/text.h"

enum { LINES_MAX = 30, NAMES_MAX = 5 };

/* In the order of the output. */
enum fate { FATE_WAITS, FATE_STOPS, FATE_MOVES, FATE_COUNT };

struct printer {
    FILE *out;
    struct arena arena;
    bool cut;
};

static long long number_at(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

static void print_more(struct printer *p, long long count)
{
    if (count <= 0)
        return;
    (void)fprintf(p->out, "  ... and %lld more\n", count);
    p->cut = true;
}

static const char *joined(struct printer *p, const json_t *names)
{
    const char *text = "";

    for (size_t i = 0; i < MIN(json_array_size(names), (size_t)NAMES_MAX); i++)
        text = arena_printf(&p->arena, "%s%s%s", text, i > 0 ? ", " : "",
                            json_string_value(json_array_get(names, i)));
    return json_array_size(names) <= NAMES_MAX ? text
                                               : arena_printf(&p->arena, "%s and %zu more", text,
                                                              json_array_size(names) - NAMES_MAX);
}

static bool keeps_majority(const json_t *report)
{
    return json_is_true(json_object_get(json_object_get(report, "Managers"), "KeepMajority"));
}

static void print_managers(struct printer *p, const json_t *m)
{
    bool keep = json_is_true(json_object_get(m, "KeepMajority"));

    (void)fprintf(
        p->out,
        "The managers would %s their majority: %lld of %lld would remain, and it takes %lld.\n",
        keep ? "keep" : "LOSE", number_at(m, "Remaining"), number_at(m, "Total"),
        number_at(m, "Needed"));
    if (!keep)
        (void)fprintf(p->out, "Tasks on other nodes would keep running, but nothing would move or "
                              "fail over until there is a majority again.\n"
                              "The rest of this report shows what would happen then.\n");
    else if (json_is_true(json_object_get(m, "LeaderLost")))
        (void)fprintf(p->out, "They would elect a new leader.\n");
}

/* ---- tasks ---- */

static enum fate fate_of(const json_t *task)
{
    if (strcmp(json_member_text(task, "Action"), "stop") == 0)
        return FATE_STOPS;
    return json_member_text(task, "Waits")[0] != '\0' ? FATE_WAITS : FATE_MOVES;
}

static long long count_of(const json_t *service, enum fate fate)
{
    const json_t *counts = json_object_get(service, "TaskCounts");

    if (fate == FATE_MOVES)
        return number_at(counts, "Start") + number_at(counts, "Replace") -
               number_at(counts, "Wait");
    return number_at(counts, fate == FATE_WAITS ? "Wait" : "Stop");
}

/* Returns what follows a task's name. Tasks of a service with the same text share a line. */
static const char *whereabouts(struct arena *a, const json_t *task)
{
    const char *from = json_member_text(task, "OldNode"), *to = json_member_text(task, "Node");
    const char *on = from[0] != '\0' ? arena_printf(a, " on %s", from) : "";
    const char *why = json_member_text(task, "Waits");

    if (fate_of(task) != FATE_MOVES)
        return fate_of(task) == FATE_STOPS ? on : arena_printf(a, "%s: %s", on, why);
    if (from[0] == '\0' || strcmp(from, to) == 0)
        return arena_printf(a, " starts on %s", to);
    return arena_printf(a, " from %s to %s", from, to);
}

/* Returns the names of a service's tasks with this fate, by their whereabouts. */
static json_t *group_tasks(struct arena *a, const json_t *service, enum fate fate)
{
    const json_t *tasks = json_object_get(service, "Tasks");
    const char *name = json_member_text(service, "Name");
    json_t *groups = json_object();

    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const json_t *task = json_array_get(tasks, i);
        long long slot = number_at(task, "Slot");

        if (fate_of(task) != fate)
            continue;
        const char *key = whereabouts(a, task);

        if (json_object_get(groups, key) == NULL)
            (void)json_object_set_new(groups, key, json_array());
        (void)json_array_append_new(
            json_object_get(groups, key),
            json_string(slot != 0 ? arena_printf(a, "%s.%lld", name, slot) : name));
    }
    return groups;
}

/* Returns the number of tasks with this fate. */
static long long print_tasks(struct printer *p, const json_t *services, enum fate fate)
{
    static const char *const headings[] = { "wait", "stop without a replacement", "move" };
    long long total = 0, shown = 0, lines = 0;

    for (size_t i = 0; i < json_array_size(services); i++)
        total += count_of(json_array_get(services, i), fate);
    if (total > 0)
        (void)fprintf(p->out, "\n%lld task%s would %s:\n", total, total == 1 ? "" : "s",
                      headings[fate]);
    for (size_t i = 0; i < json_array_size(services) && lines < LINES_MAX; i++) {
        json_t *groups = group_tasks(&p->arena, json_array_get(services, i), fate);

        for (void *at = json_object_iter(groups); at != NULL && lines < LINES_MAX;
             at = json_object_iter_next(groups, at), lines++) {
            (void)fprintf(p->out, "  %s%s\n", joined(p, json_object_iter_value(at)),
                          json_object_iter_key(at));
            shown += (long long)json_array_size(json_object_iter_value(at));
        }
        json_decref(groups);
    }
    print_more(p, total - shown);
    return total;
}

/* ---- data ---- */

static const char *ago(struct printer *p, const json_t *moment)
{
    char text[TEXT_SHORT_MAX];

    return arena_strdup(&p->arena,
                        text_format_ago(text, number_at(moment, "AgeSeconds") * 1000000000));
}

static const char *used_by(struct printer *p, const json_t *o)
{
    const json_t *services = json_object_get(o, "Services");

    return json_array_size(services) > 0
               ? arena_printf(&p->arena, "used by %s", joined(p, services))
               : "not used by a service";
}

static const char *standby_text(struct printer *p, const json_t *volume)
{
    const json_t *copy = json_object_get(volume, "Standby");
    const char *node = json_member_text(copy, "Node");

    if (json_member_text(volume, "Mirror")[0] != '\0')
        return arena_printf(&p->arena, "it would wait with its mirror %s",
                            json_member_text(volume, "Mirror"));
    if (!json_is_object(copy))
        return "it has no standby copy";
    if (!json_is_true(json_object_get(copy, "Reachable")))
        return arena_printf(&p->arena, "its standby copy on %s would be out of reach too", node);
    if (strcmp(json_member_text(volume, "Outcome"), "failover") == 0)
        return arena_printf(
            &p->arena,
            "it would fail over to its standby copy on %s, taken %s; later writes would be lost",
            node, ago(p, copy));
    /* Only the leader knows what a failover needs first. It says that for the tasks that wait. */
    return arena_printf(&p->arena, "its standby copy on %s was taken %s", node, ago(p, copy));
}

static void print_volume(struct printer *p, const json_t *v)
{
    const json_t *backup = json_object_get(v, "Backup");
    char size[TEXT_SHORT_MAX];

    (void)fprintf(p->out, "  %s on %s, ", json_member_text(v, "Name"), json_member_text(v, "Node"));
    if (number_at(v, "Size") > 0)
        (void)fprintf(p->out, "%s, ", text_format_bytes(size, number_at(v, "Size")));
    (void)fprintf(p->out, "%s: %s", used_by(p, v), standby_text(p, v));
    if (strcmp(json_member_text(v, "Outcome"), "fresh") == 0)
        (void)fprintf(p->out, "; its tasks would go on without this data");
    if (json_is_object(backup))
        (void)fprintf(p->out, "; it was backed up %s", ago(p, backup));
    (void)fputc('\n', p->out);
}

static void print_image(struct printer *p, const json_t *image)
{
    (void)fprintf(p->out, "  %s, %s: no other node has a copy\n", json_member_text(image, "Name"),
                  used_by(p, image));
}

static void print_folder(struct printer *p, const json_t *folder)
{
    (void)fprintf(p->out, "  %s, written by %s\n", json_member_text(folder, "Paths"),
                  json_member_text(folder, "Service"));
}

static void print_aside(struct printer *p, const json_t *copy)
{
    (void)fprintf(p->out, "  %s on %s, copy %.12s: it may have writes that exist nowhere else\n",
                  json_member_text(copy, "Name"), json_member_text(copy, "Node"),
                  json_member_text(copy, "ID"));
}

static void print_data(struct printer *p, const json_t *list, long long count, const char *noun,
                       void (*print)(struct printer *p, const json_t *item))
{
    size_t shown = MIN(json_array_size(list), (size_t)LINES_MAX);

    if (count > 0)
        (void)fprintf(p->out, "\n%lld %s%s would be out of reach:\n", count, noun,
                      count == 1 ? "" : "s");
    for (size_t i = 0; i < shown; i++)
        print(p, json_array_get(list, i));
    print_more(p, count - (long long)shown);
}

static void print_containers(struct printer *p, const json_t *list)
{
    size_t count = json_array_size(list), shown = MIN(count, (size_t)LINES_MAX);
    char size[TEXT_SHORT_MAX];

    if (count > 0)
        (void)fprintf(p->out, "\n%zu container%s would start elsewhere without %s own files:\n",
                      count, count == 1 ? "" : "s", count == 1 ? "its" : "their");
    for (size_t i = 0; i < shown; i++) {
        const json_t *k = json_array_get(list, i);

        (void)fprintf(p->out, "  %s on %s has written %s outside its volumes\n",
                      json_member_text(k, "Name"), json_member_text(k, "Node"),
                      number_at(k, "Size") > 0 ? text_format_bytes(size, number_at(k, "Size"))
                                               : "an unknown amount");
    }
    print_more(p, (long long)(count - shown));
}

static void print_mirror(struct printer *p, const json_t *m, bool has_leader)
{
    const char *outcome = json_member_text(m, "Outcome"), *node = json_member_text(m, "Node");

    (void)fprintf(p->out, "  %s ", json_member_text(m, "Name"));
    if (node[0] == '\0')
        (void)fprintf(p->out, "would wait, because no remaining host has all its writes\n");
    else if (strcmp(outcome, "wait") == 0 && has_leader &&
             json_member_text(m, "Obstacle")[0] != '\0')
        (void)fprintf(p->out, "would go to %s, where not all of its services could run\n", node);
    else if (strcmp(outcome, "wait") == 0)
        (void)fprintf(p->out, "would wait, although %s has all its flushed writes\n", node);
    else
        (void)fprintf(p->out, "would %s%s %s with all its flushed writes and only one copy\n",
                      has_leader ? "" : "take no writes until there is a majority, and then ",
                      strcmp(outcome, "stay") == 0 ? "stay on" : "fail over to", node);
    if (json_member_text(m, "Obstacle")[0] != '\0')
        (void)fprintf(p->out, "    %s\n", json_member_text(m, "Obstacle"));
}

static void print_mirrors(struct printer *p, const json_t *report)
{
    const json_t *list = json_object_get(report, "Mirrors");
    size_t count = json_array_size(list), shown = MIN(count, (size_t)LINES_MAX);

    if (count > 0)
        (void)fprintf(p->out, "\n%zu mirror%s would lose a host:\n", count, count == 1 ? "" : "s");
    for (size_t i = 0; i < shown; i++)
        print_mirror(p, json_array_get(list, i), keeps_majority(report));
    print_more(p, (long long)(count - shown));
}

/* ---- visitors ---- */

static const char *entrance_text(struct arena *a, const json_t *entrance, bool has_leader)
{
    const char *outcome = json_member_text(entrance, "Outcome");
    const char *address = json_member_text(entrance, "Address");
    const char *node = json_member_text(entrance, "Node");
    const char *next = json_member_text(entrance, "NextNode");
    bool by_hook = json_is_true(json_object_get(entrance, "ByHook"));
    const char *doubt =
        json_is_true(json_object_get(entrance, "NextUnreachable"))
            ? arena_printf(a, ". But %s is unreachable now, so its visitors may FAIL", next)
            : "";

    if (strcmp(outcome, "stay") == 0)
        return arena_printf(a, "The floating address %s would stay on %s%s", address, next, doubt);
    if (strcmp(outcome, "move") == 0 && !has_leader)
        return arena_printf(a,
                            "Visitors of the floating address %s would FAIL, because it cannot "
                            "move to %s until there is a majority",
                            address, next);
    if (strcmp(outcome, "move") == 0)
        return arena_printf(
            a, "The floating address %s would move to %s%s, and its open connections would end%s",
            address, next, by_hook ? " if the hook succeeds" : "", doubt);
    if (strcmp(outcome, "strand") == 0)
        return arena_printf(a, "%s the floating address %s, so its visitors would FAIL",
                            by_hook ? "The hook fails to move" : "No host could take", address);
    const char *own = arena_printf(a, "Visitors who use the address of %s itself would fail", node);

    if (strcmp(outcome, "dns") != 0)
        return own;
    if (!has_leader)
        return arena_printf(a, "%s, and the DNS records would lead there until there is a majority",
                            own);
    return arena_printf(
        a,
        "%s; those of routes would find other hosts after the DNS records' TTL of %lld s, "
        "which begins when the provider has changed them",
        own, number_at(entrance, "TTLSeconds"));
}

static void print_entrances(struct printer *p, const json_t *report)
{
    const json_t *list = json_object_get(report, "Entrances");
    size_t count = json_array_size(list), shown = MIN(count, (size_t)LINES_MAX);

    for (size_t i = 0; i < shown; i++)
        (void)fprintf(p->out, "%s%s.\n", i == 0 ? "\n" : "",
                      entrance_text(&p->arena, json_array_get(list, i), keeps_majority(report)));
    print_more(p, (long long)(count - shown));
}

void what_if_print(FILE *out, const json_t *report)
{
    const json_t *nodes = json_object_get(report, "Nodes");
    const json_t *folders = json_object_get(report, "Folders");
    const json_t *aside = json_object_get(report, "SetAside");
    const json_t *doubts = json_object_get(report, "ImageWarnings");
    long long volumes = number_at(report, "VolumeCount"), images = number_at(report, "ImageCount");
    struct printer p = { .out = out };
    long long tasks = 0, moves = 0;
    const char *no_task = "No task would be affected.\n";

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (!json_is_true(json_object_get(json_array_get(nodes, i), "AlreadyDown")))
            continue;
        (void)fprintf(out, "Node %s is down already.\n",
                      json_member_text(json_array_get(nodes, i), "Hostname"));
        no_task = "No task would be affected, besides those that 'ctl status' already misses.\n";
    }
    print_managers(&p, json_object_get(report, "Managers"));
    for (int fate = 0; fate < FATE_COUNT; fate++) {
        long long count = print_tasks(&p, json_object_get(report, "Services"), (enum fate)fate);

        tasks += count;
        moves += fate == FATE_MOVES ? count : 0;
    }
    print_containers(&p, json_object_get(report, "Containers"));
    print_mirrors(&p, report);
    print_data(&p, json_object_get(report, "Volumes"), volumes, "volume", print_volume);
    print_data(&p, aside, (long long)json_array_size(aside), "set-aside volume", print_aside);
    volumes += (long long)json_array_size(aside);
    print_data(&p, folders, (long long)json_array_size(folders), "folder", print_folder);
    print_data(&p, json_object_get(report, "Images"), images, "image", print_image);
    for (size_t i = 0; i < json_array_size(doubts); i++, images++)
        (void)fprintf(out, "%sWarning: %s.\n", i == 0 ? "\n" : "",
                      json_string_value(json_array_get(doubts, i)));
    if (tasks == 0 || volumes + images == 0)
        (void)fprintf(out, "\n%s%s", tasks == 0 ? no_task : "",
                      volumes + images == 0 ? "No volume or image would be out of reach.\n" : "");
    if (moves > 0)
        (void)fprintf(out,
                      "The report assumes that the registries still supply the %simages that no "
                      "remaining node has.\n",
                      json_array_size(doubts) > 0 ? "other " : "");
    print_entrances(&p, report);
    if (json_member_text(report, "Incomplete")[0] != '\0')
        (void)fprintf(out, "The report is incomplete: %s\n",
                      json_member_text(report, "Incomplete"));
    if (p.cut)
        (void)fprintf(out, "Add --format json for the details.\n");
    arena_deinit(&p.arena);
}
