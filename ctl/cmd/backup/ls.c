/* Implements `backup ls`. */
#include <string.h>

#include "common/text_list.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/drill.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"

enum { TYPE_COUNT = SKEP__BACKUP_ITEM__TYPE__IMAGE + 1 };

/* clang-format off */
static const struct column run_columns[] = {
    { "ID", "ID" }, { "Time", "TIME" }, { "Size", "SIZE" }, { "Contents", "CONTENTS" }, { 0 },
};
static const struct column snapshot_columns[] = {
    { "ID", "ID" }, { "Time", "TIME" }, { "Size", "SIZE" }, { "Type", "TYPE" }, { "Name", "NAME" },
    { "Stack", "STACK" }, { "Node", "NODE" }, { "Snapshot", "SNAPSHOT" }, { "Path", "PATH" }, { 0 },
};
/* clang-format on */
static const struct listing run_listing = {
    .columns = run_columns,
    .table = "{{.ID}}\t{{.Time}}\t{{.Size}}\t{{.Contents}}",
    .raw = "id: {{.ID}}\ntime: {{.Time}}\nsize: {{.Size}}\ncontents: {{.Contents}}\n",
};
static const struct listing snapshot_listing = {
    .columns = snapshot_columns,
    .table = "{{.ID}}\t{{.Time}}\t{{.Size}}\t{{.Type}}\t{{.Name}}\t{{.Node}}\t{{.Snapshot}}",
    .raw = "id: {{.ID}}\ntime: {{.Time}}\nsize: {{.Size}}\ntype: {{.Type}}\nname: {{.Name}}\n"
           "stack: {{.Stack}}\nnode: {{.Node}}\nsnapshot: {{.Snapshot}}\npath: {{.Path}}\n",
};

static void set_text(struct arena *a, json_t *row, const char *key, const char *text)
{
    (void)json_object_set_new(row, key, json_string(terminal_line(a, text)));
}

static json_t *add_row(struct arena *a, json_t *rows, const Skep__BackupSnapshot *s,
                       uint64_t size_bytes)
{
    json_t *row = json_object();

    set_text(a, row, "ID", id_short(a, s->run_id));
    set_text(a, row, "Time", time_or_never(a, s->taken_at));
    set_text(a, row, "Size", size_text(a, size_bytes));
    (void)json_array_append_new(rows, row);
    return row;
}

static void add_snapshot(struct arena *a, json_t *rows, const Skep__BackupSnapshot *s)
{
    json_t *row = add_row(a, rows, s, s->size_bytes);

    set_text(a, row, "Type", backup_type_name(s->item));
    set_text(a, row, "Name", s->item->name);
    set_text(a, row, "Stack", s->item->stack);
    set_text(a, row, "Node", s->item->hostname);
    set_text(a, row, "Snapshot", id_short(a, s->id));
    set_text(a, row, "Path", s->item->path);
}

/* Returns what follows a backup's contents, or "". */
static const char *remarks(struct arena *a, const Skep__BackupListResponse *list,
                           const char *run_id)
{
    enum { NAMES_MAX = 3 };
    struct strings lacks = { 0 };
    const char *text = "";

    for (size_t i = 0; i < list->n_backups; i++) {
        const Skep__BackupManifest *m = list->backups[i];

        for (size_t k = 0; strcmp(m->run_id, run_id) == 0 && k < m->n_gaps; k++) {
            if (k == NAMES_MAX)
                strings_add(a, &lacks, arena_printf(a, "%zu more", m->n_gaps - k));
            else if (k < NAMES_MAX && m->gaps[k]->item != NULL)
                strings_add(a, &lacks, m->gaps[k]->item->name);
        }
    }
    if (lacks.count > 0)
        text = arena_printf(a, "; lacks %s", strings_join(a, &lacks, ", "));
    if (text_list_has(list->foreign_ids, list->n_foreign_ids, run_id))
        text = arena_printf(a, "%s; of another cluster than the owner", text);
    return text;
}

/* Adds the run of the snapshot at an index, and sets all its snapshots to NULL. They have the same
 * time. */
static void add_run(struct arena *a, json_t *rows, Skep__BackupListResponse *list, size_t index)
{
    Skep__BackupSnapshot **snapshots = list->snapshots + index;
    size_t count = list->n_snapshots - index;
    const Skep__BackupSnapshot *first = snapshots[0];
    struct strings contents = { 0 };
    size_t counts[TYPE_COUNT] = { 0 };
    uint64_t size_bytes = 0;

    for (size_t i = 0; i < count; i++) {
        const Skep__BackupSnapshot *s = snapshots[i];

        if (s != NULL && s->taken_at != first->taken_at)
            break;
        if (s == NULL || strcmp(s->run_id, first->run_id) != 0)
            continue;
        if (s->item != NULL && (size_t)s->item->type < TYPE_COUNT)
            counts[s->item->type]++;
        size_bytes += s->size_bytes;
        snapshots[i] = NULL;
    }
    for (Skep__BackupItem item = SKEP__BACKUP_ITEM__INIT; (size_t)item.type < TYPE_COUNT;
         item.type++) {
        const char *text = backup_type_name(&item);
        size_t n = counts[item.type];

        if (item.type != SKEP__BACKUP_ITEM__TYPE__STATE)
            text = arena_printf(a, "%zu %s%s", n, text, n == 1 ? "" : "s");
        if (n > 0)
            strings_add(a, &contents, text);
    }
    /* An image is stored once, so its snapshot outlasts the backup that uploaded it. */
    if (contents.count > 1 || counts[SKEP__BACKUP_ITEM__TYPE__IMAGE] == 0)
        set_text(a, add_row(a, rows, first, size_bytes), "Contents",
                 arena_printf(a, "%s%s", strings_join(a, &contents, ", "),
                              remarks(a, list, first->run_id)));
}

int backup_print_snapshots(struct ctl *c, const Skep__BackupListResponse *list)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < list->n_snapshots; i++) {
        if (list->snapshots[i]->item != NULL)
            add_snapshot(&c->arena, rows, list->snapshots[i]);
    }
    return output_rows(c, &snapshot_listing, rows);
}

static void print_former(struct ctl *c, const Skep__BackupSnapshot *s)
{
    struct arena *a = &c->arena;

    (void)fprintf(c->err, "%s\n",
                  terminal_line(a, arena_printf(a,
                                                "Backup %s has the last snapshot of the former %s "
                                                "%s, which stays until 'ctl backup rm'.",
                                                id_short(a, s->run_id), backup_type_name(s->item),
                                                s->item->name)));
}

static void print_drills(struct ctl *c)
{
    struct objects found = { 0 };
    struct err e = { 0 };

    if (object_list(ctl_context(c), SKEP__KIND__KIND_BACKUP_REPOSITORY, NULL, &found, &e) < 0)
        (void)fprintf(c->err, "The results of drills are not known: %s\n", e.message);
    const Skep__BackupRepository *r = found.count > 0 ? found.items[0]->backup_repository : NULL;

    for (size_t i = 0; r != NULL && i < r->n_drills; i++) {
        const Skep__BackupDrill *d = r->drills[i];

        if (flags_arg_count(c->flags) == 0 || strcmp(flags_arg(c->flags, 0), d->stack) == 0)
            (void)fprintf(c->err, "%s: %s.\n", terminal_line(&c->arena, d->stack),
                          terminal_line(&c->arena, drill_text(&c->arena, d)));
    }
}

/* These go to the standard error, so that a script reads only the table. */
static void print_footnotes(struct ctl *c, const Skep__BackupListResponse *list, bool is_own)
{
    if (flags_bool(c->flags, "quiet") || flags_given(c->flags, "format"))
        return;
    backup_print_gaps(&c->arena, c->err, list->gaps, list->n_gaps, "Not backed up:");
    if (is_own)
        print_drills(c);
    for (size_t i = 0; i < list->n_snapshots; i++) {
        const Skep__BackupSnapshot *s = list->snapshots[i];

        if (s->item != NULL && text_list_has(list->former_ids, list->n_former_ids, s->id))
            print_former(c, s);
    }
    for (size_t i = 0; i < list->n_misdated_ids; i++)
        (void)fprintf(c->err,
                      "The time of backup %s lies ahead, so a clock was wrong or still is.\n",
                      terminal_line(&c->arena, id_short(&c->arena, list->misdated_ids[i])));
    if (is_own && list->n_foreign_ids > 0)
        (void)fprintf(c->err,
                      "Other clusters have backups there too (%zu); --repository lists them.\n",
                      list->n_foreign_ids);
}

static int print_runs(struct ctl *c, Skep__BackupListResponse list)
{
    json_t *rows = json_array();

    if (list.n_snapshots > 0)
        list.snapshots =
            arena_dup(&c->arena, list.snapshots, list.n_snapshots * sizeof(Skep__BackupSnapshot *));
    for (size_t i = 0; i < list.n_snapshots; i++) {
        if (list.snapshots[i] != NULL && list.snapshots[i]->item != NULL)
            add_run(&c->arena, rows, &list, i);
    }
    return output_rows(c, &run_listing, rows);
}

static int backup_ls(struct ctl *c)
{
    Skep__BackupListRequest body = SKEP__BACKUP_LIST_REQUEST__INIT;
    bool named = flags_arg_count(c->flags) > 0;
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    if (named)
        body.name = backup_name(c, flags_arg(c->flags, 0));
    int rc = backup_read_full_access(c, &body.access, &e);

    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(BACKUP_LIST), &body.base, &answer, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__BackupListResponse *list = (const Skep__BackupListResponse *)answer;

    if (list->truncated)
        (void)fprintf(c->err, "Only the newest snapshots are listed. Name a volume to see more.\n");
    int status = named ? backup_print_snapshots(c, list) : print_runs(c, *list);

    print_footnotes(c, list, body.access == NULL);
    return status;
}

/* clang-format off */
const struct cmd command_backup_ls = {
    .name = "backup ls", .alias = "backup list", .run = backup_ls, ARGS(0, 1, "[VOLUME|STACK]"), .complete = "stack",
    .summary = "List the backups, or the snapshots of a volume or stack",
    .details = "The newest backup comes first, and what no backup has follows the table. 'ctl backup restore --at' takes the ID or the time, "
               "and restic takes the snapshot.",
    OPTIONS(FLAG_BACKUP_ENV,
            FLAG_FORMAT(""),
            FLAG_BACKUP_PASSWORD,
            BOOL("quiet", 'q', "Only display IDs"),
            FLAG_BACKUP_REPOSITORY("List this repository instead of the cluster's")),
};
/* clang-format on */
