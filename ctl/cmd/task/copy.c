/* Implements `ctl cp`: copies files between a task's container and this host as a tar archive that
 * the engine creates or extracts. The local tar may be GNU's, BSD's or busybox's. They share no way
 * to rename, so that happens in a temporary folder. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/spawn.h"
#include "common/text.h"
#include "ctl/cli/cli.h"
#include "ctl/client/client.h"
#include "ctl/client/engine.h"
#include "ctl/client/workstation.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/task/copy_plan.h"
#include "ctl/cmd/task/task.h"
#include "ctl/ops/program.h"

enum { PIECE_BYTES = 1 << 20, LINKS_MAX = 32, PROGRESS_MS = 500 };

/* Bits of Go's os.FileMode. The first does not fit in an enum's int. */
#define GO_MODE_DIR (1U << 31)
#define GO_MODE_SYMLINK (1U << 27)

struct copy {
    struct ctl *c;
    const char *task, *path; /* in the container */
    bool is_folder;
    mode_t mode;     /* of that path */
    const char *tar; /* its version */
    uint64_t bytes;  /* size of the archive */
    FILE *terminal;  /* for the progress; NULL: none is shown */
    uint64_t shown_ms;
};

static void count_bytes(struct copy *p, size_t count)
{
    char size[TEXT_SHORT_MAX];

    p->bytes += count;
    if (p->terminal == NULL || clock_now_ms() - p->shown_ms < PROGRESS_MS)
        return;
    p->shown_ms = clock_now_ms();
    (void)fprintf(p->terminal, "\033[KCopied %s\r", text_format_bytes(size, (int64_t)p->bytes));
    (void)fflush(p->terminal);
}

/* ---- tar ---- */

/* Starts tar with a pipe for the archive at its standard input or output. */
static int tar_start(struct copy *p, const char *const args[], int stream, struct child *ret,
                     struct err *e)
{
    struct arena *a = &p->c->arena;
    bool packs = stream == STDOUT_FILENO;
    const char *command = strstr(p->tar, "GNU") != NULL ? "tar --no-unquote" : "tar", **argv = NULL;
    size_t count = 0;

    /* Only BSD's tar converts names, and copies attributes and AppleDouble files unasked. */
    if (strstr(p->tar, "bsdtar") != NULL)
        command =
            arena_printf(a, "env %s tar --no-xattrs --no-acls --no-fflags --no-mac-metadata %s",
                         workstation_utf8(), packs ? "--format=gnutar" : "--options=!mac-ext");
    for (char *rest = arena_strdup(a, command); rest != NULL;)
        LIST_ADD(a, count, argv, strsep(&rest, " "));
    do
        LIST_ADD(a, count, argv, *args);
    while (*args++ != NULL);
    struct spawn s = { .argv = argv, .streams = { SPAWN_SAME, SPAWN_SAME, SPAWN_SAME } };

    s.streams[stream] = SPAWN_PIPE;
    int rc = spawn_start(&s, ret, e);

    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "%s; %s", arena_strdup(a, e->message),
                       workstation_advice(TOOL_TAR));
    return rc;
}

int task_copy_start_tar(struct ctl *c, const char *const args[], struct child *ret, struct err *e)
{
    return tar_start(&(struct copy){ .c = c, .tar = program_version(&c->arena, "tar") }, args,
                     STDIN_FILENO, ret, e);
}

/* Waits for tar to exit. On failure tar has already printed the reason. */
static int tar_end(struct child *t, struct err *e)
{
    return spawn_wait(t) == 0 ? 0 : err_set(e, ERR_IO, "tar could not copy everything");
}

static int put_all(int fd, const char *data, size_t size, struct err *e)
{
    return fd_write_all(fd, data, size) ? 0 : err_errno(e, errno, "write the archive");
}

/* ---- the container's end ---- */

static char *archive_path(struct arena *a, const char *path, const char *more)
{
    return arena_printf(a, "/containers/{container}/archive?path=%s%s", engine_quote(a, path),
                        more);
}

/* Decodes the engine's X-Docker-Container-Path-Stat header. */
static int read_stat(struct arena *a, const struct exchange_answer *answer, json_t **ret)
{
    for (size_t i = 0; i < answer->header_count; i++) {
        const char *text;

        if (strcasecmp(answer->headers[i].name, "X-Docker-Container-Path-Stat") != 0)
            continue;
        text = base64_decode(a, answer->headers[i].value, NULL);
        *ret = text != NULL ? json_loads(text, 0, NULL) : NULL;
        return *ret != NULL ? 0 : -ERR_PROTO;
    }
    return -ERR_PROTO;
}

static int stat_once(struct copy *p, const char *path, json_t **ret, struct err *e)
{
    struct exchange_request r = { .container = p->task,
                                  .method = "HEAD",
                                  .path = archive_path(&p->c->arena, path, "") };
    const struct exchange_answer *answer = NULL;
    struct exchange *x = NULL;
    int rc = exchange_open(p->c->client, &r, &x, e);

    if (rc == 0)
        rc = exchange_answer(x, &answer, e);
    if (rc == 0 && answer->status == 404)
        rc = err_relay(e, ERR_NOT_FOUND, REASON(PATH_NOT_FOUND),
                       arena_printf(&p->c->arena,
                                    "Could not find the file %.100s in container %.60s", path,
                                    p->task));
    else if (rc == 0 && answer->status >= 400)
        rc = err_set(e, ERR_INTERNAL, "%.100s: the engine refuses to look at it", path);
    if (rc == 0 && read_stat(&p->c->arena, answer, ret) < 0)
        rc = err_set(e, ERR_PROTO, "%.100s: the engine does not say what it is", path);
    exchange_free(x);
    return rc;
}

/* Stats a path in the container. follow: resolves symbolic links. */
static int stat_container(struct copy *p, bool follow, struct copy_end *ret, struct err *e)
{
    struct arena *a = &p->c->arena;

    for (int i = 0; i < LINKS_MAX; i++) {
        json_t *s = NULL;
        const char *directory, *name, *target;
        int rc = stat_once(p, ret->path, &s, e);

        if (rc < 0)
            return rc;
        json_int_t mode = json_integer_value(json_object_get(s, "mode"));

        target = json_string_value(json_object_get(s, "linkTarget"));
        target = target != NULL ? arena_strdup(a, target) : "";
        json_decref(s);
        p->mode = (mode_t)(mode & 0777);
        p->is_folder = (mode & GO_MODE_DIR) != 0;
        ret->exists = true;
        ret->is_dir = (mode & GO_MODE_DIR) != 0;
        if (!follow || (mode & GO_MODE_SYMLINK) == 0 || target[0] == '\0')
            return 0;
        copy_split(a, ret->path, &directory, &name);
        ret->path = target[0] == '/' ? target : arena_printf(a, "%s/%s", directory, target);
    }
    return err_set(e, ERR_INVALID, "%.100s: too many symbolic links", ret->path);
}

/* ---- this host's end ---- */

static void stat_here(const char *path, bool follow, struct copy_end *ret)
{
    struct stat s;

    ret->path = path;
    ret->exists = (follow ? stat(path, &s) : lstat(path, &s)) == 0;
    ret->is_dir = ret->exists && S_ISDIR(s.st_mode);
}

static int warn_of_part(const struct copy *p, int rc)
{
    if (rc < 0)
        (void)fputs("A file at the destination may now be incomplete.\n", p->c->err);
    return rc;
}

/* ---- out of the container ---- */

static int receive(struct copy *p, struct exchange *x, int fd, struct err *e)
{
    CLEANUP_FREE char *data = xmalloc(PIECE_BYTES);
    ssize_t n;
    int rc = 0;

    while (rc == 0 && (n = exchange_read(x, data, PIECE_BYTES, e)) != 0) {
        rc = n < 0 ? (int)n : put_all(fd, data, (size_t)n, e);
        count_bytes(p, n > 0 ? (size_t)n : 0);
    }
    return rc;
}

static int extract_in(struct copy *p, struct exchange *x, const char *folder, struct err *e)
{
    const char *argv[] = { "-xpof-", "-C", folder, NULL };
    struct child t;
    struct err why = { 0 };
    int rc = tar_start(p, argv, STDIN_FILENO, &t, e);

    if (rc < 0)
        return rc;
    rc = receive(p, x, t.pipes[STDIN_FILENO], e);
    int end = tar_end(&t, &why);

    if (end < 0 && (rc == 0 || e->code == ERR_IO))
        *e = why;
    return rc < 0 ? rc : end;
}

/* Merges two folders, and replaces anything else, as GNU tar does. It follows no link. What may be
 * only a part replaces nothing. */
static int move_over(const char *from, const char *to, bool is_whole, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct stat s;
    int rc = 0;

    if (!is_whole && lstat(to, &s) == 0 && !S_ISDIR(s.st_mode))
        return 0;
    if (lstat(from, &s) < 0 || !S_ISDIR(s.st_mode)) {
        if (is_whole)
            (void)rmdir(to); /* a file replaces an empty folder */
        return rename(from, to) == 0 ? 0
                                     : err_errno(e, errno, "write %.100s", strrchr(to, '/') + 1);
    }
    (void)chmod(from, s.st_mode | S_IRWXU); /* a read-only folder cannot be moved */
    if (rename(from, to) < 0 && (errno != ENOTDIR || unlink(to) < 0 || rename(from, to) < 0)) {
        CLEANUP_DIR DIR *dir = errno == ENOTEMPTY || errno == EEXIST ? opendir(from) : NULL;

        rc = dir != NULL ? 0 : err_errno(e, errno, "write %.100s", strrchr(to, '/') + 1);
        for (const struct dirent *d; rc == 0 && (d = folder_next(dir)) != NULL;)
            rc = move_over(arena_printf(&a, "%s/%s", from, d->d_name),
                           arena_printf(&a, "%s/%s", to, d->d_name), is_whole, e);
    }
    CLEANUP_CLOSE int moved = open(to, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (rc == 0 && moved >= 0)
        (void)fchmod(moved, s.st_mode); /* another user's folder keeps its mode */
    return rc;
}

static int extract(struct copy *p, struct exchange *x, const struct copy_plan *plan, struct err *e)
{
    struct arena *a = &p->c->arena;
    char *folder = arena_printf(a, "%s/skep-cp-XXXXXX", plan->directory);
    bool is_full_tar = strstr(p->tar, "GNU") != NULL || strstr(p->tar, "bsdtar") != NULL;

    /* busybox's tar would write through a link that an earlier copy has left. */
    if (plan->to == NULL && is_full_tar && p->is_folder)
        return warn_of_part(p, extract_in(p, x, plan->directory, e));
    if (mkdtemp(folder) == NULL)
        return err_errno(e, errno, "write in %.150s", plan->directory);
    bool has_no_top = plan->to != NULL && strcmp(plan->from, ".") == 0;
    const char *top = has_no_top ? arena_printf(a, "%s/%s", folder, plan->to) : folder;
    mode_t mask = umask(0); /* busybox's tar ignores -p, except for root */

    (void)mkdir(top, p->mode | S_IRWXU); /* tar reports a missing folder */
    if (is_full_tar)
        (void)umask(mask);
    int rc = extract_in(p, x, top, e), moved = 0;

    (void)umask(mask);
    /* A folder's files are kept after a failure too, which may concern only a device file. */
    CLEANUP_DIR DIR *dir = rc == 0 || p->is_folder ? opendir(folder) : NULL;

    if (rc < 0 && p->is_folder)
        (void)fputs("Existing files were kept, and a new one may be incomplete.\n", p->c->err);
    for (const struct dirent *d; moved == 0 && (d = folder_next(dir)) != NULL;) {
        const char *name =
            plan->to != NULL && strcmp(d->d_name, plan->from) == 0 ? plan->to : d->d_name;

        moved = move_over(arena_printf(a, "%s/%s", folder, d->d_name),
                          arena_printf(a, "%s/%s", plan->directory, name), rc == 0, e);
    }
    (void)workstation_remove_folder(folder);
    return moved < 0 ? err_wrap(e, moved, "%.150s", plan->directory) : rc;
}

/* /dev/stdout is a link, which leads to a pipe or a file as well as to a terminal. */
static bool is_device(struct arena *a, const char *path)
{
    const char *folder, *name;
    struct stat s;

    if (stat(path, &s) < 0 || S_ISDIR(s.st_mode))
        return false;
    copy_split(a, path, &folder, &name);
    CLEANUP_FREE char *real = realpath(folder, NULL);

    return S_ISCHR(s.st_mode) || S_ISBLK(s.st_mode) ||
           (real != NULL && strcmp(real, "/dev") == 0 && lstat(path, &s) == 0 &&
            S_ISLNK(s.st_mode));
}

static int copy_out(struct copy *p, const char *to, struct err *e)
{
    bool stream = strcmp(to, "-") == 0;
    struct copy_end source = { .path = p->path }, destination = { .path = to };
    struct copy_plan plan = { .directory = "." };
    struct exchange *x = NULL;
    int rc = stat_container(p, flags_bool(p->c->flags, "follow-link"), &source, e);

    if (rc == 0 && !stream && is_device(&p->c->arena, to))
        return err_set(e, ERR_INVALID,
                       "%.150s is a device, which the copy would replace; name a file, or '-' for "
                       "a tar archive on standard output",
                       to);
    if (!stream)
        stat_here(to, true, &destination);
    if (rc == 0 && !stream)
        rc = copy_plan(&p->c->arena, &source, &destination, &plan, e);
    if (rc < 0)
        return rc;
    struct engine_request r = { .container = p->task,
                                .method = "GET",
                                .path = archive_path(&p->c->arena, source.path, "") };

    rc = engine_open(p->c->client, &r, false, &x, e);
    if (rc == 0)
        rc = stream ? receive(p, x, STDOUT_FILENO, e) : extract(p, x, &plan, e);
    exchange_free(x);
    return rc;
}

/* ---- into the container ---- */

static int send_all(struct copy *p, int fd, struct exchange *x, struct err *e)
{
    CLEANUP_FREE char *data = xmalloc(PIECE_BYTES);
    int rc = 0;

    for (;;) {
        ssize_t n = fd_read(fd, data, PIECE_BYTES);

        if (n < 0)
            return err_errno(e, errno, "read the archive");
        if (n > 0)
            rc = exchange_write(x, data, (size_t)n, e);
        if (n == 0 || rc < 0)
            break;
        count_bytes(p, (size_t)n);
    }
    if (rc == 0)
        rc = exchange_end(x, e);
    return rc == 0 ? engine_check(x, e) : rc;
}

static int put_archive(struct copy *p, int fd, const char *directory, struct err *e)
{
    static const struct exchange_header headers[] = { { "Content-Type", "application/x-tar" } };
    const char *more = flags_bool(p->c->flags, "archive")
                           ? "&noOverwriteDirNonDir=true&copyUIDGID=true"
                           : "&noOverwriteDirNonDir=true";
    struct exchange_request r = { .container = p->task,
                                  .method = "PUT",
                                  .path = archive_path(&p->c->arena, directory, more),
                                  .headers = headers,
                                  .header_count = ARRAY_LEN(headers),
                                  .has_body = true };
    struct exchange *x = NULL;
    int rc = exchange_open(p->c->client, &r, &x, e);

    if (rc == 0)
        rc = send_all(p, fd, x, e);
    if (x != NULL && (rc == -ERR_UNAVAILABLE || rc == -ERR_TIMEOUT))
        (void)warn_of_part(p, rc);
    exchange_free(x);
    return rc;
}

static int pack(struct copy *p, const char *const argv[], const char *to, struct err *e)
{
    struct child t;
    struct err why = { 0 };
    int rc = tar_start(p, argv, STDOUT_FILENO, &t, e);

    if (rc < 0)
        return rc;
    rc = put_archive(p, t.pipes[STDOUT_FILENO], to, e);
    int end = tar_end(&t, &why);

    if (rc == 0 && end < 0)
        *e = why;
    return rc < 0 ? rc : end;
}

/* The flag S leaves the targets of symbolic links unchanged: they are not archive names. */
static const char *rename_option(struct arena *a, const char *name)
{
    char *escaped = arena_alloc(a, 2 * strlen(name) + 1), *to = escaped;

    for (; *name != '\0'; name++) {
        if (strchr("\\&,", *name) != NULL)
            *to++ = '\\';
        *to++ = *name;
    }
    return arena_printf(a, "--transform=flags=rhS;s,^[.]/[^/]*,%s,", escaped);
}

static bool lies_in(const char *path, const char *real_folder)
{
    CLEANUP_FREE char *real = realpath(path, NULL);
    size_t size = strlen(real_folder);

    return real != NULL && strncmp(real, real_folder, size) == 0 &&
           (size == 1 || real[size] == '/');
}

/* GNU's tar renames without a writable folder. Others get the new name as a link to the source; if
 * that is a link, it is duplicated instead. */
static int pack_as_planned(struct copy *p, const struct copy_end *source,
                           const struct copy_plan *plan, struct err *e)
{
    struct arena *a = &p->c->arena;
    bool follow = flags_bool(p->c->flags, "follow-link");
    bool by_link = plan->to != NULL && strstr(p->tar, "GNU") == NULL;
    const char *folder, *name, *option = "--";
    char target[PATH_MAX] = "";
    int rc = 0;

    copy_split(a, source->path, &folder, &name);
    if (by_link) {
        bool is_link = !follow && readlink(source->path, target, sizeof(target) - 1) > 0;

        folder = workstation_make_folder(a, "cp", e);
        if (folder == NULL)
            return -ERR_IO;
        if ((!is_link && realpath(source->path, target) == NULL) ||
            symlink(target, arena_printf(a, "%s/%s", folder, plan->to)) < 0)
            rc = err_errno(e, errno, "%.150s", source->path);
        name = source->is_dir ? arena_printf(a, "%s/.", plan->to) : plan->to;
        follow = follow || (!is_link && !source->is_dir);
        if (rc == 0 && source->is_dir && lies_in(folder, target))
            rc = err_set(e, ERR_INVALID,
                         "%.150s contains the temporary folder that this tar needs; set TMPDIR to "
                         "a short path outside it",
                         source->path);
    } else if (plan->to != NULL) {
        option = rename_option(a, plan->to);
    }
    /* A leading '-' or '@' would have a meaning. */
    const char *argv[] = { follow ? "-chf-" : "-cf-",
                           "--numeric-owner",
                           "-C",
                           folder,
                           option,
                           arena_printf(a, "./%s", name),
                           NULL };

    if (rc == 0)
        rc = pack(p, argv, plan->directory, e);
    if (by_link)
        (void)workstation_remove_folder(folder);
    return rc;
}

static int copy_in(struct copy *p, const char *from, struct err *e)
{
    bool stream = strcmp(from, "-") == 0;
    struct copy_end source = { 0 }, destination = { .path = p->path };
    struct copy_plan plan;
    int rc = stat_container(p, true, &destination, e);

    if (rc == -ERR_NOT_FOUND && e->reason == REASON(PATH_NOT_FOUND))
        rc = 0; /* the copy creates the destination */
    if (rc == 0 && stream && !destination.is_dir)
        rc = err_set(e, ERR_INVALID, "destination \"%.60s:%.100s\" must be a directory", p->task,
                     p->path);
    if (rc < 0)
        return rc;
    if (stream)
        return put_archive(p, STDIN_FILENO, destination.path, e);
    stat_here(from, flags_bool(p->c->flags, "follow-link"), &source);
    if (!source.exists)
        return err_errno(e, errno, "%.150s", from);
    rc = copy_plan(&p->c->arena, &source, &destination, &plan, e);
    return rc < 0 ? rc : pack_as_planned(p, &source, &plan, e);
}

/* ---- the command ---- */

static int task_copy(struct ctl *c)
{
    return task_copy_between(c, flags_arg(c->flags, 0), flags_arg(c->flags, 1));
}

int task_copy_between(struct ctl *c, const char *from, const char *to)
{
    struct copy p = { .c = c, .tar = program_version(&c->arena, "tar") };
    const char *task, *path;
    struct err e = { 0 };
    char size[TEXT_SHORT_MAX];

    bool out = copy_parse(&c->arena, from, &p.task, &p.path);
    bool in = copy_parse(&c->arena, to, &task, &path);

    if (out && in)
        return ctl_fail(c, "copying between containers is not supported");
    if (!out && !in)
        return ctl_fail(c, "must specify at least one container source");
    if (in) {
        p.task = task;
        p.path = path;
    }
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    (void)signal(SIGPIPE, SIG_IGN); /* tar may exit early, and prints its own error */
    p.terminal = !flags_bool(c->flags, "quiet") && strcmp(to, "-") != 0 ? c->err_terminal : NULL;
    const uint64_t began_ms = p.shown_ms = clock_now_ms();
    int rc = out ? copy_out(&p, to, &e) : copy_in(&p, from, &e);

    if (p.terminal != NULL && p.shown_ms != began_ms)
        (void)fputs("\033[K", p.terminal);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (p.terminal != NULL)
        (void)fprintf(c->err, "Successfully copied %s to %s\n",
                      text_format_bytes(size, (int64_t)p.bytes), to);
    return 0;
}

/* clang-format off */
const struct cmd command_cp = {
    .name = "cp", .run = task_copy, ARGS(2, 2, "[TASK:]SRC_PATH|- [TASK:]DEST_PATH|-"), .complete = "task",
    .summary = "Copy files/folders between a task's container and the local filesystem",
    .details = "Use '-' as the source to read a tar archive from stdin and extract it to a directory in the "
               "container, and as the destination to stream a tar archive to stdout. " TASKS,
    OPTIONS(BOOL("archive", 'a', "Archive mode (copy all uid/gid information)"),
            BOOL("follow-link", 'L', "Always follow symbol link in SRC_PATH"),
            BOOL("quiet", 'q', "Suppress progress output during copy. Progress output is automatically suppressed if no "
                               "terminal is attached")),
};
/* clang-format on */
