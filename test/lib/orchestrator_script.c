#include "test/lib/orchestrator_script.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/legacy_text.h"
#include "common/model/level.h"
#include "common/model/reason.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "test/lib/history_script.h"
#include "test/lib/secret_script.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_plan.h"
#include "test/sim/cluster_world.h"

struct script {
    struct world world;
    struct arena arena;
    struct buf *out;
    struct buf happened; /* in the block of commands that is being run */
    uint64_t start_ms;
    bool quiet;
    /* Services that were there at some time: tasks outlive them. */
    struct seen {
        const char *id, *name;
        bool per_node;
    } seen[64];
    size_t seen_count;
    size_t line, unknown; /* counted from 1; the first that is no command */
};

/* ---- names ---- */

static void print(struct script *s, const char *format, ...) PRINTF(2, 3);

static void print(struct script *s, const char *format, ...)
{
    char line[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    int rc = buf_append_str(&s->happened, line);
    ASSERT(rc == 0);
}

static void see(struct script *s, const Skep__Service *service)
{
    ASSERT(s->seen_count < ARRAY_LEN(s->seen));
    s->seen[s->seen_count++] = (struct seen){
        .id = arena_strdup(&s->arena, service->id),
        .name = arena_strdup(&s->arena, service->spec->annotations->name),
        .per_node = service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
                    service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB,
    };
}

static const struct seen *service_of(const struct script *s, const Skep__Task *t)
{
    for (size_t i = 0; i < s->seen_count; i++) {
        if (strcmp(s->seen[i].id, t->service_id) == 0)
            return &s->seen[i];
    }
    UNREACHABLE();
}

static const char *task_name(struct script *s, const Skep__Task *t)
{
    const struct seen *service = service_of(s, t);

    if (service->per_node)
        return arena_printf(&s->arena, "%s.%s#%" PRIu64, service->name, t->node_id, t->attempt);
    return arena_printf(&s->arena, "%s.%" PRIu64 "#%" PRIu64, service->name, t->slot, t->attempt);
}

static const char *enum_text(struct script *s, const ProtobufCEnumDescriptor *type, int value,
                             const char *prefix)
{
    const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(type, value);
    const char *name = v != NULL ? v->name : "?";

    if (strncmp(name, prefix, strlen(prefix)) == 0)
        name += strlen(prefix);
    char *text = arena_strdup(&s->arena, name);
    for (char *c = text; *c != '\0'; c++)
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c - 'A' + 'a' : *c);
    return text;
}

static const char *state_text(struct script *s, Skep__TaskState state)
{
    return enum_text(s, &skep__task_state__descriptor, (int)state, "TASK_");
}

static const char *image_of(struct script *s, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(s->world.store, t);

    return r != NULL ? r->spec->task->container->image : "?";
}

/* Ids in messages become names. */
static const char *named(struct script *s, const char *message)
{
    const char *at = strstr(message, "task ");
    const char *id = at != NULL ? arena_printf(&s->arena, "%.*s", ID_CHARS, at + 5) : "";
    const Skep__Task *t = store_task(s->world.store, id);

    if (t == NULL)
        return message;
    return arena_printf(&s->arena, "%.*s%s%s", (int)(at + 5 - message), message, task_name(s, t),
                        at + 5 + strlen(id));
}

/* ---- what happens ---- */

static void print_time(struct script *s)
{
    uint64_t ms = s->world.now_ms - s->start_ms;

    print(s, "%3" PRIu64 ".%" PRIu64 "  ", ms / 1000, ms % 1000 / 100);
}

/* Shows a stored reason code only where the text, as older programs read it, gives another one. */
static const char *code_note(struct script *s, uint32_t stored, Skep__Reason of_text)
{
    if (stored == of_text || level_of_cluster(s->world.store) < LEVEL_5)
        return "";
    return arena_printf(&s->arena, " [%s]", reason_name(stored));
}

static void task_changed(struct script *s, const Skep__Task *from, const Skep__Task *to)
{
    Skep__TaskState was = from->status->state, is = to->status->state;

    if (from->desired_state != to->desired_state) {
        print_time(s);
        print(s, "%s wanted %s\n", task_name(s, to), state_text(s, to->desired_state));
    }
    if (reason_is_dependency(task_reason(to)) &&
        (strcmp(from->status->error, to->status->error) != 0 ||
         task_reason(from) != task_reason(to))) {
        print_time(s);
        print(s, "%s %s%s\n", task_name(s, to), named(s, to->status->error),
              code_note(s, to->status->reason, legacy_task_reason(to->status)));
    }
    if (was == is && from->status->unready != to->status->unready) {
        print_time(s);
        print(s, "%s %s\n", task_name(s, to), to->status->unready ? "unready" : "ready");
    }
    if (was != is && is >= SKEP__TASK_STATE__TASK_RUNNING) {
        print_time(s);
        print(s, "%s %s", task_name(s, to), state_text(s, is));
        print(s, is == SKEP__TASK_STATE__TASK_RUNNING ? " on %s\n" : "\n", to->node_id);
    }
}

static const char *time_of_day(struct script *s, int64_t ns)
{
    char text[TEXT_TIME_MAX];

    return arena_printf(&s->arena, "%.19s", text_format_time_utc(text, ns));
}

static bool has_run(const Skep__ScheduleStatus *status, const Skep__ScheduleRun *run)
{
    for (size_t i = 0; status != NULL && i < status->n_runs; i++) {
        if (message_equal(&status->runs[i]->base, &run->base))
            return true;
    }
    return false;
}

static void runs_changed(struct script *s, const Skep__Service *from, const Skep__Service *to)
{
    const char *before = from->schedule_status != NULL ? from->schedule_status->error : "";
    const char *error = to->schedule_status != NULL ? to->schedule_status->error : "";

    if (strcmp(before, error) != 0) {
        print_time(s);
        print(s, "%s schedule %s%s\n", to->spec->annotations->name,
              error[0] != '\0' ? "paused: " : "resumed", error);
    }
    for (size_t i = 0; to->schedule_status != NULL && i < to->schedule_status->n_runs; i++) {
        const Skep__ScheduleRun *r = to->schedule_status->runs[i];

        if (has_run(from->schedule_status, r))
            continue;
        print_time(s);
        print(s, "%s run %" PRIu64 " %s, for %s", to->spec->annotations->name, r->number,
              enum_text(s, &skep__schedule_run__state__descriptor, (int)r->state, ""),
              r->scheduled_at != 0 ? time_of_day(s, r->scheduled_at) : "an operator");
        if (r->scheduled_until > r->scheduled_at)
            print(s, " to %s", time_of_day(s, r->scheduled_until));
        print(s, "%s%s\n", r->error[0] != '\0' ? ": " : "", r->error);
    }
}

static void rebalance_changed(struct script *s, const Skep__Service *from, const Skep__Service *to)
{
    const Skep__RebalanceStatus *was = from->rebalance, *is = to->rebalance;

    if (is == NULL || is->message[0] == '\0' ||
        (was != NULL && strcmp(was->message, is->message) == 0))
        return;
    print_time(s);
    print(s, "%s rebalancing %s, %" PRIu32 " moved: %s\n", to->spec->annotations->name,
          enum_text(s, &skep__rebalance_status__state__descriptor, (int)is->state, ""),
          is->moved_count, is->message);
}

static void service_changed(struct script *s, const Skep__Service *from, const Skep__Service *to)
{
    const Skep__UpdateStatus *status = to->update_status;

    runs_changed(s, from, to);
    rebalance_changed(s, from, to);
    if (status == NULL || message_equal((const ProtobufCMessage *)from->update_status,
                                        (const ProtobufCMessage *)status))
        return;
    if (status->reason == REASON(TASK_FAILED) && status->completed_at == 0)
        ASSERT(status->failed_task_id[0] != '\0' &&
               legacy_update_blames(status->message, status->failed_task_id));
    print_time(s);
    print(s, "%s %s: %s%s\n", to->spec->annotations->name,
          enum_text(s, &skep__update_status__state__descriptor, (int)status->state, ""),
          named(s, status->message),
          status->completed_at == 0 && !status->awaits_promotion
              ? code_note(s, status->reason, legacy_update_reason(status->message))
              : "");
}

static void task_created(struct script *s, const Skep__Task *t)
{
    print_time(s);
    print(s, "%s %s %s%s\n", task_name(s, t),
          enum_text(s, &skep__task_cause__descriptor, (int)t->cause, "CAUSE_"), image_of(s, t),
          t->desired_state == SKEP__TASK_STATE__TASK_READY ? ", held back"
          : task_is_placeholder(t)                         ? ", placeholder"
                                                           : "");
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct script *s = ctx;

    if (ev->kind == SKEP__KIND__KIND_SERVICE && ev->action == STORE_CREATE)
        see(s, (const Skep__Service *)ev->after);
    if (s->quiet)
        return;
    if (ev->kind == SKEP__KIND__KIND_SERVICE && ev->action == STORE_UPDATE) {
        service_changed(s, (const Skep__Service *)ev->before, (const Skep__Service *)ev->after);
    } else if (ev->kind != SKEP__KIND__KIND_TASK) {
        return;
    } else if (ev->action == STORE_CREATE) {
        task_created(s, (const Skep__Task *)ev->after);
    } else if (ev->action == STORE_UPDATE) {
        task_changed(s, (const Skep__Task *)ev->before, (const Skep__Task *)ev->after);
    } else {
        print_time(s);
        print(s, "%s deleted\n", task_name(s, (const Skep__Task *)ev->before));
    }
}

/* ---- commands ---- */

static const char script_defaults[] =
    "task.restart.delay=5s fixed_restart_delay=true update.parallelism=1 rollback.parallelism=1";

/* A script writes the spaces of a schedule as underscores. */
static void restore_spaces(const Skep__ServiceSpec *spec)
{
    char *text = spec->schedule != NULL ? spec->schedule->expression : NULL;

    while (text != NULL && (text = strchr(text, '_')) != NULL)
        *text = ' ';
}

static int service_command(struct script *s, const char *verb, char *rest)
{
    char *name = strsep(&rest, " ");
    const Skep__Service *service = world_service(&s->world, name);

    if (strcmp(verb, "create") == 0) {
        bool job = rest != NULL && strstr(rest, "_job") != NULL;
        Skep__ServiceSpec *spec =
            spec_service(&s->arena, name,
                         job ? "task.restart.delay=5s fixed_restart_delay=true" : script_defaults);

        spec_set_all(&spec->base, &s->arena, rest != NULL ? rest : "");
        restore_spaces(spec);
        return world_service_create(&s->world, spec);
    }
    if (strcmp(verb, "stop") == 0 || strcmp(verb, "start") == 0)
        return world_service_run(&s->world, name, strcmp(verb, "stop") == 0);
    if (strcmp(verb, "promote") == 0)
        return world_service_promote(&s->world, name, rest != NULL);
    if (strcmp(verb, "trigger") == 0)
        return world_service_trigger(&s->world, name);
    if (strcmp(verb, "rebalance") == 0)
        return world_service_rebalance(&s->world, name, rest != NULL ? rest : "");
    if (strcmp(verb, "rm") == 0)
        return world_service_remove(&s->world, name);
    if (strcmp(verb, "rollback") == 0 || service == NULL)
        return world_service_update(&s->world, name, NULL);
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&s->arena, &service->spec->base);
    spec_set_all(&spec->base, &s->arena, rest != NULL ? rest : "");
    restore_spaces(spec);
    return strcmp(verb, "deploy") == 0 ? world_service_deploy(&s->world, spec)
                                       : world_service_update(&s->world, name, spec);
}

static void judge_node(struct world *w, const char *id, const char *verdict)
{
    Skep__Node node = *store_node(w->store, id);
    Skep__Fitness fitness = SKEP__FITNESS__INIT;

    fitness.verdict = FITNESS(NO_TASKS);
    fitness.fault = strcmp(verdict, "hung") == 0 ? HOST_CHECK(ENGINE) : HOST_CHECK(PATH);
    fitness.since = w->wall_ns;
    fitness.recovering = strcmp(verdict, "recovering") == 0;
    node.fitness = strcmp(verdict, "fit") != 0 ? &fitness : NULL;
    store_tx_update(w->tx, &node.base, 0, 0);
    int rc = world_apply(w, w->tx);

    ASSERT(rc == 0);
}

static bool node_command(struct world *w, const char *verb, char *rest)
{
    const char *id = strsep(&rest, " ");
    int64_t within_ns = 0;

    if (strcmp(verb, "down") == 0 || strcmp(verb, "up") == 0)
        world_node_connect(w, id, strcmp(verb, "up") == 0);
    else if (strcmp(verb, "verdict") == 0 && rest != NULL)
        judge_node(w, id, rest);
    else if (strcmp(verb, "silent") == 0)
        world_node_silence(w, id);
    else if (strcmp(verb, "disconnected") == 0)
        world_node_disconnect(w, id);
    else if (strcmp(verb, "drain") == 0 && rest != NULL &&
             text_parse_duration(rest, &within_ns, NULL) == 0)
        world_node_drain_within(w, id, within_ns);
    else if (strcmp(verb, "drain") == 0)
        world_node_availability(w, id, SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    else if (strcmp(verb, "pause") == 0)
        world_node_availability(w, id, SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE);
    else if (strcmp(verb, "activate") == 0)
        world_node_availability(w, id, SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    else if (strcmp(verb, "forget") == 0)
        world_node_remove(w, id);
    else if (strcmp(verb, "label") == 0) {
        const char *key = strsep(&rest, "=");

        world_node_label(w, id, key, rest);
    } else if (strcmp(verb, "max-tasks") == 0 && rest != NULL) {
        world_node_max_tasks(w, id, (uint32_t)strtoul(rest, NULL, 10));
    } else if (strcmp(verb, "memory") == 0) {
        int64_t bytes = 0;

        if (text_parse_bytes(rest, &bytes, NULL) < 0)
            return false;
        world_node_memory(w, id, bytes);
    } else {
        return false;
    }
    return true;
}

static const Skep__Task *find_task(struct script *s, const char *name)
{
    for (const ProtobufCMessage *m = store_first(s->world.store, SKEP__KIND__KIND_TASK); m != NULL;
         m = store_next(s->world.store, m)) {
        if (strcmp(task_name(s, (const Skep__Task *)m), name) == 0)
            return (const Skep__Task *)m;
    }
    return NULL;
}

static void end_task(struct script *s, char *rest)
{
    const Skep__Task *t = find_task(s, strsep(&rest, " "));
    const ProtobufCEnumValue *state =
        protobuf_c_enum_descriptor_get_value_by_name(&skep__task_state__descriptor, rest);

    if (t == NULL || state == NULL ||
        !world_task_end(&s->world, t->id, (Skep__TaskState)state->value))
        print(s, "no such task runs\n");
}

static void evict_task(struct script *s, const char *name)
{
    const Skep__Task *t = find_task(s, name);

    if (t == NULL || !world_task_evict(&s->world, t->id))
        print(s, "no such task runs\n");
}

static void network_command(struct script *s, char *rest)
{
    const char *name = strsep(&rest, " ");

    if (world_network_create(&s->world, name, rest) < 0)
        print(s, "refused: %s\n", s->world.e.message);
}

static void history_command(struct world *w, const char *limit)
{
    Skep__Cluster cluster = *store_cluster(w->store);
    Skep__ClusterSpec spec = *cluster.spec;

    spec.task_history_limit = strtol(limit, NULL, 10);
    cluster.spec = &spec;
    store_tx_update(w->tx, &cluster.base, 0, 0);
    int rc = world_apply(w, w->tx);
    ASSERT(rc == 0);
}

static int by_name(const void *a, const void *b, void *ctx)
{
    const Skep__Task *x = *(const Skep__Task *const *)a, *y = *(const Skep__Task *const *)b;
    bool per_node = service_of(ctx, x)->per_node;
    int order =
        per_node ? strcmp(x->node_id, y->node_id) : (x->slot > y->slot) - (x->slot < y->slot);

    return order != 0 ? order : (x->attempt > y->attempt) - (x->attempt < y->attempt);
}

static void show(struct script *s, const char *name)
{
    const Skep__Service *service = world_service(&s->world, name);
    size_t total = store_count(s->world.store, SKEP__KIND__KIND_TASK), count = 0;
    const Skep__Task **tasks = arena_array(&s->arena, total + 1, sizeof(*tasks));

    if (service != NULL)
        print(s, "%s: %s%s%s\n", name, service->spec->task->container->image,
              service->update_status != NULL ? ", " : "",
              service->update_status != NULL ? named(s, service->update_status->message) : "");
    for (const ProtobufCMessage *m = store_first(s->world.store, SKEP__KIND__KIND_TASK); m != NULL;
         m = store_next(s->world.store, m)) {
        const Skep__Task *t = (const Skep__Task *)m;

        if (strcmp(service_of(s, t)->name, name) == 0)
            tasks[count++] = t;
    }
    if (count > 1)
        qsort_r(tasks, count, sizeof(*tasks), by_name, s);
    for (size_t i = 0; i < count; i++)
        print(s, "  %s %s %s%s%s, wanted %s\n", task_name(s, tasks[i]), image_of(s, tasks[i]),
              state_text(s, tasks[i]->status->state), tasks[i]->node_id[0] != '\0' ? " on " : "",
              tasks[i]->node_id, state_text(s, tasks[i]->desired_state));
    if (count == 0)
        print(s, "  no tasks\n");
}

static void nodes_command(struct script *s, char *rest)
{
    for (const char *id = strsep(&rest, " "); id != NULL; id = strsep(&rest, " "))
        world_node_add(&s->world, id);
}

static void command(struct script *s, char *line);

static void plan_command(struct script *s, char *rest)
{
    struct world_plan plan = { .count = 0 };

    s->world.plan = &plan;
    for (char *one = strsep(&rest, ";"); one != NULL; one = strsep(&rest, ";")) {
        one += strspn(one, " ");
        if (strncmp(one, "drain ", 6) == 0 || strncmp(one, "activate ", 9) == 0)
            world_plan_drain(&s->world, strchr(one, ' ') + 1, one[0] == 'd');
        else if (strncmp(one, "lose ", 5) == 0 && plan.lost_count < ARRAY_LEN(plan.lost_nodes))
            plan.lost_nodes[plan.lost_count++] = one + 5;
        else
            command(s, one);
    }
    s->world.plan = NULL;
    if (world_plan_run(&s->world, &plan, 1, &s->world.e) < 0)
        print(s, "failed: %s\n", s->world.e.message);
    else
        world_plan_print(&plan, &s->happened);
    world_plan_deinit(&plan);
}

static void command(struct script *s, char *line)
{
    char *rest = line;
    const char *verb = strsep(&rest, " ");
    static const char *const service_verbs[] = { "create",   "promote",  "update", "deploy",
                                                 "rollback", "rm",       "stop",   "start",
                                                 "trigger",  "rebalance" };

    if (store_cluster(s->world.store)->feature_level == 0) {
        bool given = strcmp(verb, "level") == 0;

        world_raise_level(&s->world, given ? (uint32_t)strtoul(rest, NULL, 10) : LEVEL_NEWEST);
        if (given)
            return;
    }
    for (size_t i = 0; i < ARRAY_LEN(service_verbs); i++) {
        if (strcmp(verb, service_verbs[i]) == 0) {
            if (service_command(s, verb, rest) < 0)
                print(s, "refused: %s\n", named(s, s->world.e.message));
            return;
        }
    }
    if (history_script_command(&s->world, verb, rest, &s->happened))
        return;
    if (strcmp(verb, "nodes") == 0)
        nodes_command(s, rest);
    else if (strcmp(verb, "run") == 0)
        world_run_ms(&s->world, (uint64_t)(strtod(rest, NULL) * 1000 + 0.5));
    else if (strcmp(verb, "leader") == 0)
        world_change_leader(&s->world);
    else if (strcmp(verb, "tzdata") == 0)
        s->world.lacks_zones = strcmp(rest, "off") == 0;
    else if (strcmp(verb, "scheduler") == 0)
        world_use_scheduler(&s->world);
    else if (strcmp(verb, "history") == 0)
        history_command(&s->world, rest);
    else if (strcmp(verb, "clock") == 0)
        s->world.wall_ns += (int64_t)(strtod(rest, NULL) * 1e9);
    else if (strcmp(verb, "plan") == 0)
        plan_command(s, rest);
    else if (strcmp(verb, "show") == 0)
        show(s, rest);
    else if (strcmp(verb, "quiet") == 0)
        s->quiet = strcmp(rest, "on") == 0;
    else if (strcmp(verb, "end") == 0)
        end_task(s, rest);
    else if (strcmp(verb, "evict") == 0)
        evict_task(s, rest);
    else if (strcmp(verb, "restart") == 0 && find_task(s, rest) != NULL)
        world_task_restart(&s->world, find_task(s, rest)->id);
    else if ((strcmp(verb, "ready") == 0 || strcmp(verb, "unready") == 0) &&
             find_task(s, rest) != NULL)
        world_task_ready(&s->world, find_task(s, rest)->id, verb[0] == 'r');
    else if (strcmp(verb, "secret") == 0)
        print(s, "%s", secret_script_run(&s->world, &s->arena, rest));
    else if (strcmp(verb, "allocator") == 0)
        world_use_allocator(&s->world);
    else if (strcmp(verb, "network") == 0)
        network_command(s, rest);
    else if (!node_command(&s->world, verb, rest) && s->unknown == 0)
        s->unknown = s->line;
}

/* ---- the file ---- */

static void copy(struct script *s, const char *line)
{
    int rc = buf_append_str(s->out, line);

    ASSERT(rc == 0 && buf_append_str(s->out, "\n") == 0);
}

/* The end of a block of commands. */
static void tell_what_happened(struct script *s)
{
    copy(s, "----");
    int rc = buf_append(s->out, s->happened.data, s->happened.size);
    ASSERT(rc == 0);
    buf_clear(&s->happened);
}

static void run_lines(struct script *s, char *text)
{
    bool expected = false; /* between "----" and the empty line */

    for (char *line = strsep(&text, "\n"); line != NULL; line = strsep(&text, "\n")) {
        s->line++;
        if (expected && line[0] != '\0')
            continue; /* what was expected; what happened is there already */
        expected = strcmp(line, "----") == 0;
        if (expected || (line[0] == '\0' && s->happened.size > 0))
            tell_what_happened(s);
        if (text == NULL && line[0] == '\0')
            return; /* after the last newline */
        if (expected)
            continue;
        copy(s, line);
        if (line[0] != '\0' && line[0] != '#')
            command(s, line);
    }
}

int orchestrator_script_run(const char *path, struct buf *file, struct buf *out, struct err *e)
{
    struct script *s = xcalloc(1, sizeof(*s));
    int rc = buf_read_file(file, path, e);

    if (rc < 0) {
        free(s);
        return rc;
    }
    world_init(&s->world, 1);
    s->world.watch = on_event;
    s->world.watch_ctx = s;
    s->out = out;
    s->happened.size_max = out->size_max;
    run_lines(s, arena_strdup(&s->arena, buf_str(file)));
    if (s->unknown != 0)
        rc = err_set(e, ERR_INVALID, "%s:%zu: no such command", path, s->unknown);
    world_deinit(&s->world);
    arena_deinit(&s->arena);
    buf_deinit(&s->happened);
    free(s);
    return rc;
}
