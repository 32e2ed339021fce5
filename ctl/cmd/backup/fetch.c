/* Implements `backup files` and `backup fetch`, for which an agent runs restic's ls and dump. */
#include <errno.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/image/tar.h"
#include "common/json_member.h"
#include "common/model/folder_volume.h"
#include "common/model/level.h"
#include "common/model/node.h"
#include "common/text_match.h"
#include "ctl/client/workstation.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/cmd/task/task.h"
#include "ctl/cmd/whole_file.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_archive.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"

#define IS(item, TYPE) ((item)->type == SKEP__BACKUP_ITEM__TYPE__##TYPE)

enum { LINE_BYTES_MAX = 1 << 20 };

struct reader {
    struct ctl *c;
    Skep__BackupSnapshot **items; /* one snapshot of each */
    size_t count;
    Skep__ExchangeSnapshot part;
    const char *what;
    size_t top_size; /* of the part's path in the listing; 0: it has not been listed */
    bool is_folder;
    uint64_t due, arrived; /* a file's bytes, or a folder's entries */
    uint64_t skip_bytes;   /* up to the archive's next header */
    uint64_t pax_bytes;    /* the next file's size, if its header has no room for that */
    struct whole_file to;
};

/* Returns the name of a volume or service as its Compose file has it. */
static const char *key_of(const Skep__BackupItem *item, const char *name)
{
    const char *rest = text_after(name, item->stack);

    return rest != NULL && rest != name && rest[0] == '_' ? rest + 1 : name;
}

/* The backup does not know the folder of a project that binds ./data on its host. */
static bool holds(struct arena *a, const Skep__BackupItem *item, const char *path)
{
    size_t size = strlen(item->name), tail = strlen(path) - 1;

    if (strcmp(path, ".") != 0 && !text_begins(path, "./"))
        return false;
    if (IS(item, FOLDER))
        return tail > 1 && size >= tail && strcmp(item->name + size - tail, path + 1) == 0;
    return strcmp(folder_volume_name(a, item->stack, path, false), item->name) == 0 ||
           strcmp(folder_volume_name(a, item->stack, path, true), item->name) == 0;
}

/* A stored folder's volume has its path between two dots, unless that has special characters. */
static const char *name_of(struct arena *a, const Skep__BackupItem *item)
{
    const char *dot = text_find(item->name, '.'), *end = strrchr(dot, '.');
    const char *path =
        end != NULL && end > dot ? arena_printf(a, "./%.*s", (int)(end - dot - 1), dot + 1) : "";
    const char *suffix = IS(item, DUMP) ? ".dump" : IS(item, VOLUME) ? "/" : "";

    return holds(a, item, path) ? path : arena_printf(a, "%s%s", key_of(item, item->name), suffix);
}

static const char *mount_of(struct arena *a, const Skep__BackupItem *item)
{
    const char *service = key_of(item, item->service);

    return item->target[0] == '/' ? arena_printf(a, "%s:%s", service, item->target) : "";
}

/* A mount is no name, because a backup knows neither its subpath nor the mounts inside it. */
static bool is_called(struct arena *a, const Skep__BackupItem *item, char *name)
{
    const char *full = arena_printf(a, "%s%s", item->name, IS(item, DUMP) ? ".dump" : "");
    const char *names[] = { item->name, full, key_of(item, item->name), name_of(a, item) };
    char *at = strrchr(name, '@');

    if (at != NULL && at != name && strcmp(at + 1, item->hostname) == 0)
        *at = '\0';
    return TEXT_IS_IN(name, names) || holds(a, item, name);
}

/* After `up --store`, backups have the folder on the host too. While the volume is in use, that
 * goes by its whole path. */
static bool is_stored(const struct reader *r, struct arena *a, const char *path, int64_t at)
{
    bool found = false;

    for (size_t i = 0; i < r->count; i++)
        found |= IS(r->items[i]->item, VOLUME) && holds(a, r->items[i]->item, path) &&
                 r->items[i]->item->target[0] != '\0' && r->items[i]->taken_at >= at;
    return found;
}

/* The longest beginning counts, because one folder may lie in another. */
static int find_part(struct reader *r, struct arena *a, struct err *e)
{
    struct strings all = { 0 }, found = { 0 };

    for (size_t size = strlen(r->what); size > 0 && found.count == 0; size--) {
        for (size_t i = 0; strchr("/", r->what[size]) != NULL && i < r->count; i++) {
            const Skep__BackupItem *item = r->items[i]->item;
            char *name = arena_printf(a, "%.*s", (int)size, r->what);
            const char *path = r->what + size + strspn(r->what + size, "/");
            bool is_file =
                text_begins(item->name, arena_printf(a, "%s" FOLDER_VOLUME_OF_FILE, item->stack));

            if (r->what[size] == '\0')
                strings_add(a, &all, name_of(a, item));
            if ((IS(item, DUMP) && r->what[size] != '\0') ||
                (IS(item, FOLDER) && is_stored(r, a, name, r->items[i]->taken_at)) ||
                !is_called(a, item, name))
                continue;
            strings_add(a, &found,
                        IS(item, DUMP) ? name_of(a, item)
                                       : arena_printf(a, "%s@%s/", item->name, item->hostname));
            r->part.snapshot = r->items[i];
            r->part.path = backup_name(r->c, is_file && !*path ? FOLDER_VOLUME_FILE : path);
        }
    }
    if (found.count == 1)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "%.60s is %s %s", r->what,
                   found.count > 0 ? "ambiguous:" : "unknown; the backup has",
                   strings_join(a, found.count > 0 ? &found : &all, ", "));
}

/* Takes the newest snapshot of each item that --at allows, as a restore does. */
static int choose(struct reader *r, struct err *e)
{
    Skep__BackupListRequest body = SKEP__BACKUP_LIST_REQUEST__INIT;
    Skep__BackupRestoreRequest at = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    ProtobufCMessage *list = NULL;

    body.name = backup_name(r->c, flags_arg(r->c->flags, 0));
    if (backup_read_at(r->c, &at, e) < 0 ||
        context_send(ctl_context(r->c), METHOD(BACKUP_LIST), &body.base, &list, e) < 0)
        return -(int)e->code;
    r->items = ((Skep__BackupListResponse *)list)->snapshots;
    for (size_t i = 0, k; i < ((Skep__BackupListResponse *)list)->n_snapshots; i++) {
        Skep__BackupSnapshot *s = r->items[i];

        if (s->item == NULL || IS(s->item, STATE) || IS(s->item, IMAGE) ||
            !text_begins(s->run_id, at.run_id) || (at.at != 0 && s->taken_at > at.at))
            continue;
        if (r->count > 0 && at.run_id[0] != '\0' && strcmp(s->run_id, r->items[0]->run_id) != 0)
            return err_set(e, ERR_INVALID, "several backups begin so; give --at more of the ID");
        for (k = 0; k < r->count && strcmp(r->items[k]->item->path, s->item->path) != 0;)
            k++;
        if (k == r->count || (at.at != 0 && s->taken_at > r->items[k]->taken_at))
            r->items[k] = s;
        r->count += k == r->count;
    }
    return r->count > 0 ? 0 : err_set(e, ERR_NOT_FOUND, "no such backup; see 'ctl backup ls'");
}

/* Prints an entry of the listing, or notes what a fetch must expect of it. */
static int take_line(struct reader *r, const char *line, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_auto_t *node = json_loads(line, 0, NULL);
    const char *path = json_member_text(node, "path"), *type = json_member_text(node, "type");
    const char *name = terminal_line(
        &a, r->top_size > 0 && strlen(path) > r->top_size ? path + r->top_size + 1 : r->what);
    unsigned long long size = (unsigned long long)json_integer_value(json_object_get(node, "size"));
    bool is_top = r->top_size == 0, is_folder = strcmp(type, "dir") == 0;

    if (path[0] == '\0') /* the snapshot itself */
        return node != NULL ? 0 : err_set(e, ERR_PROTO, "restic's listing is not JSON");
    if (is_top) {
        r->top_size = strlen(path);
        r->is_folder = is_folder;
    }
    if (is_top && is_folder)
        return 0;
    if (!cmd_lists(r->c->cmd, "output"))
        (void)fprintf(r->c->out, "%-11s %12llu  %.19sZ  %s\n",
                      json_member_text(node, "permissions"), size, json_member_text(node, "mtime"),
                      name);
    else if (is_folder || strcmp(type, "file") == 0 || (!is_top && strcmp(type, "symlink") == 0))
        r->due += is_top ? size : 1;
    else if (is_top)
        return err_set(e, ERR_INVALID, "%.100s is a %.20s; fetch a file or a folder", name, type);
    else {
        r->due += strrchr(path, '/') == path + r->top_size; /* restic omits the deeper ones */
        (void)fprintf(r->c->err, "%s is a %s, and arrives empty or not at all.\n", name, type);
    }
    return 0;
}

/* Counts entries, because restic ends an archive in good order if it cannot read a folder. Returns
 * the start of an incomplete header. A zero must follow the bytes. */
static char *count_entries(struct reader *r, char *at, const char *end)
{
    for (struct tar_header h;; at += TAR_BLOCK) {
        uint64_t skipped = MIN(r->skip_bytes, (uint64_t)(end - at));

        r->skip_bytes -= skipped;
        at += skipped;
        if (end - at < TAR_BLOCK || !tar_parse(at, &h) ||
            (h.type == 'x' && h.size > (uint64_t)(end - at - TAR_BLOCK)))
            return at;
        r->arrived += strchr("xLK", h.type) == NULL; /* these describe the next entry */
        r->skip_bytes = MAX(h.size, r->pax_bytes) + tar_padding(MAX(h.size, r->pax_bytes));
        r->pax_bytes = 0;
        for (uint64_t i = 0, size; h.type == 'x' && i < h.size; i += MIN(MAX(size, 1), h.size)) {
            char *key; /* a record is "SIZE KEY=VALUE" */

            size = strtoull(at + TAR_BLOCK + i, &key, 10);
            if (text_begins(key, " size="))
                r->pax_bytes = strtoull(key + strlen(" size="), NULL, 10);
        }
    }
}

/* Every node can read the repository, but the one that had the data is known to reach it. */
static int open_part(struct reader *r, struct exchange **ret, struct err *e)
{
    Skep__ExchangeArchive archive = SKEP__EXCHANGE_ARCHIVE__INIT;
    struct objects nodes = { 0 };
    const char *id = NULL;

    archive.snapshot = &r->part;
    if (cluster_need_level(ctl_context(r->c), LEVEL_8, "reading a backup's files", e) < 0 ||
        object_list(ctl_context(r->c), SKEP__KIND__KIND_NODE, NULL, &nodes, e) < 0)
        return -(int)e->code;
    for (size_t i = 0; i < nodes.count; i++) {
        const Skep__NodeDescription *d = nodes.items[i]->node->description;

        if (node_is_ready(nodes.items[i]->node) && d != NULL && d->feature_level >= LEVEL_8 &&
            (id == NULL || strcmp(d->hostname, r->part.snapshot->item->hostname) == 0))
            id = nodes.items[i]->node->id;
    }
    return id != NULL ? volume_archive_open(ctl_context(r->c), id, &archive, ret, e)
                      : err_set(e, ERR_UNAVAILABLE, "no ready node has an agent of 0.7.0 or later");
}

static int read_part(struct reader *r, struct err *e)
{
    CLEANUP_FREE char *data = xcalloc(1, LINE_BYTES_MAX + 1);
    struct exchange *x = NULL;
    size_t size = 0; /* of an incomplete line or header */
    int rc = open_part(r, &x, e);

    for (ssize_t n;
         rc == 0 && (n = exchange_read(x, data + size, LINE_BYTES_MAX - size, e)) != 0;) {
        char *at = data, *end = data + size + MAX(n, 0);

        rc = n < 0          ? (int)n
             : r->part.list ? 0
                            : whole_file_write(&r->to, data + size, (size_t)n, e);
        for (char *next;
             r->part.list && rc == 0 && (next = memchr(at, '\n', (size_t)(end - at))) != NULL;
             at = next + 1) {
            *next = '\0';
            rc = take_line(r, at, e);
        }
        if (!r->part.list) {
            r->arrived += r->is_folder ? 0 : (uint64_t)(end - at);
            at = r->is_folder ? count_entries(r, at, end) : end;
        }
        size = (size_t)(end - at);
        memmove(data, at, size);
        if (size == LINE_BYTES_MAX)
            rc = err_set(e, ERR_PROTO, "restic has sent too long a line or header");
    }
    exchange_free(x);
    if (rc == 0 && !r->part.list && (r->arrived != r->due || r->skip_bytes > 0))
        return err_set(e, ERR_CORRUPT, "restic has not sent what it lists; try again");
    return rc < 0 || r->top_size > 0 ? rc : err_set(e, ERR_NOT_FOUND, "%s: no such file", r->what);
}

static int print_items(const struct reader *r, struct arena *a)
{
    struct strings lines = { 0 };

    strings_add(a, &lines, "NAME\tMOUNT\tSIZE\tBACKUP\tTIME");
    for (size_t i = 0; i < r->count; i++) {
        const Skep__BackupSnapshot *s = (void *)terminal_lines(a, &r->items[i]->base);

        strings_add(a, &lines,
                    arena_printf(a, "%s\t%s\t%s\t%.12s\t%s", name_of(a, s->item),
                                 mount_of(a, s->item), size_text(a, s->size_bytes), s->run_id,
                                 time_or_never(a, s->taken_at)));
    }
    output_table(r->c->out, (const char *const *)lines.items, lines.count);
    return 0;
}

/* Unpacks into a new folder, where no link waits, and gives that its name when it is complete. */
static int fetch_folder(struct reader *r, struct arena *a, const char *path, struct err *e)
{
    char *partial = arena_printf(a, "%s.partial-XXXXXX", path);
    const char *at = arena_printf(a, "%s%s", r->part.snapshot->item->path, r->part.path);
    unsigned depth = r->part.path[0] != '\0';
    struct child tar;

    while (*at != '\0')
        depth += *at++ == '/';
    if (mkdtemp(partial) == NULL)
        return err_errno(e, errno, "cannot write to %.150s", path);
    const char *args[] = {
        "-xpof-", "-C", partial, "--strip-components", arena_printf(a, "%u", depth), NULL
    };
    int rc = task_copy_start_tar(r->c, args, &tar, e);

    (void)signal(SIGPIPE, SIG_IGN); /* tar may exit early, and prints its own error */
    if (rc == 0) {
        r->to = (struct whole_file){ .fd = tar.pipes[STDIN_FILENO], .path = "tar" };
        rc = read_part(r, e);
        if (spawn_wait(&tar) != 0 && rc == 0)
            rc = err_set(e, ERR_IO, "tar could not unpack everything; '-o -' gives the archive");
    }
    if (rc == 0 && rename(partial, path) < 0)
        rc = err_errno(e, errno, "cannot write to %.150s", path);
    if (rc < 0)
        (void)workstation_remove_folder(partial);
    return rc;
}

static int fetch(struct reader *r, struct arena *a, struct err *e)
{
    const Skep__BackupItem *item = r->part.snapshot->item;
    const char *path = backup_name(r->c, flags_string(r->c->flags, "output"));
    const char *name = backup_name(r->c, IS(item, DUMP) ? name_of(a, item) : r->what);
    struct stat st;

    r->part.list = false;
    if (strcmp(path, "-") != 0 && stat(path, &st) == 0 && S_ISDIR(st.st_mode))
        path = arena_printf(a, "%s%s", path, strrchr(arena_printf(a, "/%s", name), '/'));
    if (strcmp(path, "-") != 0 && lstat(path, &st) == 0)
        return err_set(e, ERR_PRECONDITION, "%.150s exists; name another place with -o", path);
    if (strcmp(path, "-") != 0 && r->is_folder)
        return fetch_folder(r, a, path, e);
    int rc = whole_file_open(a, path, &r->to, e);

    r->to.must_be_new = true;
    return rc < 0 ? rc : whole_file_close(&r->to, read_part(r, e), e);
}

static int backup_read(struct ctl *c)
{
    struct reader r = { .c = c, .part = SKEP__EXCHANGE_SNAPSHOT__INIT };
    bool fetches = cmd_lists(c->cmd, "output");
    struct err e = { 0 };

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    int rc = choose(&r, &e);

    if (rc < 0 || flags_arg_count(c->flags) < 2)
        return rc < 0 ? ctl_error(c, rc, &e) : print_items(&r, &c->arena);
    r.what = flags_arg(c->flags, 1);
    r.part.list = true;
    r.part.recursive = fetches || flags_bool(c->flags, "recursive");
    rc = find_part(&r, &c->arena, &e);
    /* A script hears it too if the item is older than others, or only its path's end has matched.
     */
    if (rc == 0 &&
        (c->err_terminal != NULL || strcmp(r.part.snapshot->run_id, r.items[0]->run_id) != 0 ||
         (IS(r.part.snapshot->item, FOLDER) && r.what[0] == '.')))
        (void)fprintf(c->err, "Reading %s in backup %.12s of %s.\n",
                      terminal_line(&c->arena, r.part.snapshot->item->name),
                      r.part.snapshot->run_id, time_or_never(&c->arena, r.part.snapshot->taken_at));
    if (rc == 0 && (rc = read_part(&r, &e)) == 0 && fetches)
        rc = fetch(&r, &c->arena, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* clang-format off */
#define WHAT "WHAT is a volume or a folder such as ./uploads, with an optional path in it, or a service for its dump."

const struct cmd command_backup_files = {
    .name = "backup files", .run = backup_read, ARGS(1, 2, "PROJECT [WHAT]"), .complete = "stack",
    .summary = "List what a backup has of a project, or the files in it", .details = WHAT,
    OPTIONS(FLAG_BACKUP_AT, BOOL("recursive", 'r', "Also list what the folders contain")),
};

const struct cmd command_backup_fetch = {
    .name = "backup fetch", .run = backup_read, ARGS(2, 2, "PROJECT WHAT"), .complete = "stack",
    .summary = "Copy a file, a folder or a dump from a backup to this machine", .details = WHAT,
    OPTIONS(FLAG_BACKUP_AT, STR("output", 'o', "path", ".", "Write to this new path, or into this folder; \"-\" is standard output, where a folder is a tar archive", "@file")),
};
/* clang-format on */
