/* Prints the steps of a backup, a check or a restore, and waits for its end. */
#include <string.h>

#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/drill.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/watch.h"

#define ACTION(name) SKEP__BACKUP_STEP__ACTION__##name
#define STATE(name) SKEP__BACKUP_STEP__STATE__##name
/* A later manager may send a value that the table lacks. */
#define NAME_IN(table, value) ((size_t)(value) < ARRAY_LEN(table) ? (table)[value] : "unknown")

enum { LOOK_MS = 200 };

struct follower {
    struct ctl *c;
    const char *run_id;
    struct objects nodes, services;
    struct strings lines; /* the last one that was printed for each step */
    struct strings notes; /* that were printed */
    int status;
};

const char *backup_type_name(const Skep__BackupItem *item)
{
    static const char *const names[] = { "state", "volume", "folder", "dump", "image" };

    return NAME_IN(names, item->type);
}

const char *backup_run_name(const Skep__BackupRun *run)
{
    static const char *const names[] = { "backup", "check", "restore", "recovery", "drill" };

    return NAME_IN(names, run->type);
}

static const char *object_text(const struct follower *f, struct arena *a,
                               const Skep__BackupStep *step)
{
    const Skep__BackupItem *item = step->snapshot != NULL ? step->snapshot->item : NULL;
    struct strings names = { 0 };

    if (step->action == ACTION(STOP) || step->action == ACTION(START)) {
        for (size_t i = 0; i < step->n_service_ids; i++) {
            const Skep__Service *s = objects_service(&f->services, step->service_ids[i]);

            if (s != NULL)
                strings_add(a, &names, service_name(s));
            else if (item != NULL)
                strings_add(a, &names, item->service);
        }
        return names.count > 0 ? strings_join(a, &names, ", ") : "the services";
    }
    if (step->action == ACTION(COMPLETE))
        return "the snapshots";
    if (item != NULL && step->action >= ACTION(AWAIT))
        return item->name;
    if (item == NULL || step->action == ACTION(CHECK) || step->action == ACTION(PREPARE))
        return "the repository";
    if (item->type == SKEP__BACKUP_ITEM__TYPE__STATE)
        return "the cluster's state";
    return arena_printf(a, "%s %s", backup_type_name(item), item->name);
}

/* Returns "Upload volume data on w1". */
static const char *step_text(const struct follower *f, struct arena *a,
                             const Skep__BackupStep *step)
{
    static const char *const verbs[] = {
        [ACTION(PREPARE)] = "Open",
        [ACTION(UPLOAD)] = "Upload",
        [ACTION(COMPLETE)] = "Complete",
        [ACTION(PRUNE)] = "Prune",
        [ACTION(CHECK)] = "Check",
        [ACTION(VERIFY)] = "Verify",
        [ACTION(FETCH)] = "Fetch",
        [ACTION(STOP)] = "Stop",
        [ACTION(ACTIVATE)] = "Activate",
        [ACTION(START)] = "Start",
        [ACTION(DISCARD)] = "Remove the temporary files of",
        [ACTION(AWAIT)] = "Start the copy of",
        [ACTION(TEST)] = "Run the check of",
        [ACTION(LOGS)] = "Read the log of",
        [ACTION(REMOVE)] = "Remove the copy of",
    };
    const Skep__Node *node = objects_node(&f->nodes, step->node_id);
    const char *text =
        arena_printf(a, "%s %s", NAME_IN(verbs, step->action), object_text(f, a, step));

    if (step->action == ACTION(FETCH) && step->snapshot != NULL && step->snapshot->taken_at > 0)
        text = arena_printf(a, "%s of %s", text, time_or_never(a, step->snapshot->taken_at));
    return node != NULL ? arena_printf(a, "%s on %s", text, node_name(node)) : text;
}

/* Returns NULL while there is nothing to say about the step. */
static const char *outcome_text(struct arena *a, const Skep__BackupStep *step)
{
    if (step->state == STATE(FAILED))
        return arena_printf(a, "failed: %s", step->error);
    if (step->state != STATE(DONE) && step->error[0] == '\0')
        return NULL;
    if (step->state != STATE(DONE))
        return arena_printf(a, "%s: %s", step->state == STATE(SKIPPED) ? "skipped" : "not yet done",
                            step->error);
    if (step->action == ACTION(UPLOAD) && step->snapshot != NULL)
        return arena_printf(a, "done (%s, %s added)", size_text(a, step->snapshot->size_bytes),
                            size_text(a, step->added_bytes));
    if (step->action == ACTION(ACTIVATE) && step->aside[0] != '\0')
        return arena_printf(a, "done; the former data is set aside as %s", step->aside);
    return step->action == ACTION(AWAIT) && step->error[0] != '\0' ? step->error : "done";
}

static void print_notes(struct follower *f, struct arena *a, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_notes; i++) {
        if (strings_has(&f->notes, run->notes[i]))
            continue;
        strings_add(&f->c->arena, &f->notes, run->notes[i]);
        (void)fprintf(f->c->out, "%s\n", terminal_line(a, run->notes[i]));
    }
}

static void print_changed_steps(struct follower *f, struct arena *a, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const char *outcome = outcome_text(a, run->steps[i]);

        if (i == f->lines.count)
            strings_add(&f->c->arena, &f->lines, "");
        if (outcome == NULL || strcmp(outcome, f->lines.items[i]) == 0)
            continue;
        f->lines.items[i] = arena_strdup(&f->c->arena, outcome);
        (void)fprintf(f->c->out, "%s: %s\n", terminal_line(a, step_text(f, a, run->steps[i])),
                      terminal_line(a, outcome));
    }
}

void backup_print_gaps(struct arena *a, FILE *to, Skep__BackupGap *const *gaps, size_t count,
                       const char *lead)
{
    for (size_t i = 0; i < count; i++) {
        const Skep__BackupItem *item = gaps[i]->item;

        if (item != NULL)
            (void)fprintf(to, "%s\n",
                          terminal_line(a, arena_printf(a, "%s %s %s of service %s: %s.", lead,
                                                        backup_type_name(item), item->name,
                                                        item->service, gaps[i]->reason)));
    }
}

static void print_gaps(struct ctl *c, const Skep__BackupRun *run)
{
    backup_print_gaps(&c->arena, c->out, run->gaps, run->n_gaps,
                      run->type == SKEP__BACKUP_RUN__TYPE__BACKUP ? "Not backed up:"
                                                                  : "Not restored:");
}

void backup_print_notes(struct ctl *c, FILE *to, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_notes; i++)
        (void)fprintf(to, "%s\n", terminal_line(&c->arena, run->notes[i]));
}

static int conclude(struct ctl *c, const Skep__BackupRun *run)
{
    const char *name = backup_run_name(run), *id = id_short(&c->arena, run->id);
    const char *error = run->error[0] != '\0' ? run->error : NULL;

    for (size_t i = 0; error == NULL && i < run->n_steps; i++) {
        if (run->steps[i]->state == STATE(FAILED))
            error = run->steps[i]->error;
    }
    print_gaps(c, run);
    for (size_t i = 0; run->drill != NULL && i < run->drill->n_log_lines; i++)
        (void)fprintf(c->out, "%s | %s\n", terminal_line(&c->arena, run->drill->service),
                      terminal_line(&c->arena, run->drill->log_lines[i]));
    if (run->drill != NULL && run->drill->outcome == SKEP__BACKUP_DRILL__OUTCOME__PASSED) {
        (void)fprintf(c->out, "The drill %s has passed: %s.\n", id,
                      terminal_line(&c->arena, drill_text(&c->arena, run->drill)));
        return 0;
    }
    if (run->drill != NULL && run->drill->outcome == SKEP__BACKUP_DRILL__OUTCOME__UNTRIED)
        return ctl_fail(c, "the drill says nothing about the backup: %s",
                        terminal_line(&c->arena, run->error));
    /* A cancel that has taken effect is the run's error. A restore may be completed despite one. */
    if (error != NULL)
        return ctl_fail(c, "the %s %s failed: %s", name, id, terminal_line(&c->arena, error));
    if (run->n_gaps > 0)
        (void)fprintf(c->out, "The %s %s has the other data; 'ctl status' says what to do.\n", name,
                      id);
    else
        (void)fprintf(c->out, "The %s %s is complete.\n", name, id);
    return 0;
}

static int look_at_run(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    Skep__Object *o = NULL;
    int rc = object_get(scratch, SKEP__KIND__KIND_BACKUP_RUN, f->run_id, &o, e);

    if (rc < 0)
        return rc;
    print_notes(f, scratch->arena, o->backup_run);
    print_changed_steps(f, scratch->arena, o->backup_run);
    for (size_t i = o->backup_run->n_steps; i-- > 0;) {
        if (o->backup_run->steps[i]->state == STATE(RUNNING))
            w->awaited = arena_printf(scratch->arena, "this step: %s",
                                      step_text(f, scratch->arena, o->backup_run->steps[i]));
    }
    w->done = o->backup_run->ended_at != 0;
    if (w->done)
        f->status = conclude(f->c, o->backup_run);
    return 0;
}

/* The names are only for display, so an election at this moment does not end the command. */
static void read_names(struct follower *f)
{
    struct err e = { 0 };

    if (object_list(ctl_context(f->c), SKEP__KIND__KIND_NODE, NULL, &f->nodes, &e) < 0)
        f->nodes = (struct objects){ 0 };
    if (object_list(ctl_context(f->c), SKEP__KIND__KIND_SERVICE, NULL, &f->services, &e) < 0)
        f->services = (struct objects){ 0 };
}

int backup_print_plan(struct ctl *c, const Skep__BackupRun *run)
{
    struct follower f = { .c = c };
    struct arena *a = &c->arena;

    read_names(&f);
    (void)fprintf(c->out, "This is a dry run; nothing is changed.\n");
    backup_print_notes(c, c->out, run);
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action != ACTION(DISCARD)) /* it only cleans up */
            (void)fprintf(c->out, "%s%s%s\n", terminal_line(a, step_text(&f, a, step)),
                          step->error[0] != '\0' ? ": " : "", terminal_line(a, step->error));
        if (step->state == STATE(FAILED))
            f.status = CMD_EXIT_FAILED;
    }
    print_gaps(c, run);
    return run->n_gaps > 0 ? CMD_EXIT_FAILED : f.status;
}

int backup_follow(struct ctl *c, const Skep__BackupRun *run)
{
    struct follower f = { .c = c, .run_id = run->id };
    struct watch w = {
        .look = look_at_run, .ctx = &f, .pause_ms = LOOK_MS, .catch_interrupt = true
    };
    struct err e = { 0 };

    (void)fprintf(c->out, "The %s %s has begun.\n", backup_run_name(run),
                  id_short(&c->arena, run->id));
    print_notes(&f, &c->arena, run);
    read_names(&f);
    int rc = watch_run(ctl_context(c), &w, &e, "the %s to end", backup_run_name(run));

    if (rc == -ERR_CANCELED)
        return ctl_fail(c, "the %s continues in the background; 'ctl backup run --cancel' ends it",
                        backup_run_name(run));
    return rc < 0 ? ctl_error(c, rc, &e) : f.status;
}
