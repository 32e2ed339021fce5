/* Implements `backup ls`. */
#include <string.h>

#include "common/text.h"
#include "ctl/cmd/backup.h"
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
    char size[TEXT_SHORT_MAX];
    json_t *row = json_object();

    set_text(a, row, "ID", id_short(a, s->run_id));
    set_text(a, row, "Time", backup_time_text(a, s->taken_at));
    set_text(a, row, "Size", text_format_bytes(size, (int64_t)size_bytes));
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

/* Adds the run of snapshots[0], and sets all its snapshots to NULL. They have the same time. */
static void add_run(struct arena *a, json_t *rows, Skep__BackupSnapshot **snapshots, size_t count)
{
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
                 strings_join(a, &contents, ", "));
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
        body.name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    int rc = backup_read_full_access(c, &body.access, &e);

    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(BACKUP_LIST), &body.base, &answer, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    Skep__BackupListResponse *list = (Skep__BackupListResponse *)answer;
    json_t *rows = json_array();

    for (size_t i = 0; i < list->n_snapshots; i++) {
        if (list->snapshots[i] == NULL || list->snapshots[i]->item == NULL)
            continue;
        if (named)
            add_snapshot(&c->arena, rows, list->snapshots[i]);
        else
            add_run(&c->arena, rows, list->snapshots + i, list->n_snapshots - i);
    }
    if (list->truncated)
        (void)fprintf(c->err, "Only the newest snapshots are listed. Name a volume to see more.\n");
    return output_rows(c, named ? &snapshot_listing : &run_listing, rows);
}

/* clang-format off */
const struct cmd command_backup_ls = {
    .name = "backup ls", .alias = "backup list", .run = backup_ls, ARGS(0, 1, "[VOLUME|STACK]"), .complete = "stack",
    .summary = "List the backups, or the snapshots of a volume or stack",
    .details = "Only complete snapshots are listed, the newest first. 'ctl backup restore --at' takes the ID or the time, "
               "and restic takes the snapshot.",
    OPTIONS(FLAG_BACKUP_ENV,
            FLAG_FORMAT(""),
            FLAG_BACKUP_PASSWORD,
            BOOL("quiet", 'q', "Only display IDs"),
            FLAG_BACKUP_REPOSITORY("List this repository instead of the cluster's")),
};
/* clang-format on */
