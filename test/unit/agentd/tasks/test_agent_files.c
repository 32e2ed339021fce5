/* Secret and config files on disk, and the text that goes to managers. */
#include "agentd/tasks/files/files.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/buf.h"
#include "common/model/file_tree.h"
#include "common/utf8.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

#define TASK "abcdefghijklmnopqrstuvwxy"
#define OTHER "bbcdefghijklmnopqrstuvwxy"

static char *run_dir, *dir;

static void setup(void)
{
    struct err e;

    run_dir = tmpdir_new_in_memory();
    ck_assert_int_eq(files_open(run_dir, "/nonexistent", &dir, &e), 0);
}

static void teardown(void)
{
    ck_assert_int_eq(rmdir(dir), 0); /* nothing was left behind */
    free(dir);
    tmpdir_remove(run_dir);
}

static bool exists(const char *task, const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s/%s", dir, task, name);
    struct stat st;

    return stat(path, &st) == 0;
}

static void write_two(const char *task, const char *first)
{
    struct container_file files[] = { { .name = "s0", .mode = 0400 },
                                      { .name = "c1", .mode = 0444 } };
    struct container_plan plan = { .files = files, .file_count = 2 };
    struct payload contents[] = { { .data = first, .size = strlen(first) },
                                  { .data = "two", .size = 3 } };
    struct err e;

    ck_assert_msg(files_write(dir, task, &plan, contents, &e) == 0, "%s", e.message);
}

FIXTURE(setup, teardown);

TEST(written_replaced_wiped)
{
    NEEDS("root");
    CLEANUP_FREE char *path = xasprintf("%s/" TASK "/s0", dir);
    CLEANUP_BUF struct buf content = BUF_INIT(100);
    struct stat st;
    struct err e;

    write_two(TASK, "one");
    write_two(TASK, "again"); /* an earlier attempt's files are replaced */
    ck_assert_int_eq(buf_read_file(&content, path, &e), 0);
    ck_assert_str_eq(buf_str(&content), "again");
    ck_assert_int_eq(stat(path, &st), 0);
    ck_assert_uint_eq(st.st_mode & 07777, 0400);
    ck_assert_int_eq(stat(dir, &st), 0);
    ck_assert_uint_eq(st.st_mode & 07777, 0700);
    files_wipe(dir, TASK);
    ck_assert(!exists(TASK, ""));
    files_wipe(dir, TASK); /* nothing there is success */
}

static bool keep_other(void *ctx, const char *task_id)
{
    (*(unsigned *)ctx)++;
    return strcmp(task_id, OTHER) == 0;
}

/* What an earlier run left for tasks that are gone is removed, the rest is kept. */
TEST(sweep_keeps_what_is_known)
{
    NEEDS("root");
    unsigned asked = 0;

    write_two(TASK, "one");
    write_two(OTHER, "one");
    files_sweep(dir, keep_other, &asked);
    ck_assert_uint_eq(asked, 2);
    ck_assert(!exists(TASK, ""));
    ck_assert(exists(OTHER, "c1"));
    files_wipe(dir, OTHER);
}

TEST(no_files_make_no_directory)
{
    struct container_plan plan = { .file_count = 0 };
    struct err e;

    ck_assert_int_eq(files_write(dir, TASK, &plan, NULL, &e), 0);
    ck_assert(!exists(TASK, ""));
}

/* Any user of a container can use the pipes, nobody else can see them; a note survives what a
 * restart of the agent does, and everything goes with the task. */
TEST(gates_are_pipes)
{
    NEEDS("root");
    CLEANUP_FREE char *gate = xasprintf("%s/" TASK "/gate/gate", dir);
    struct container_plan plan = { .gate = true };
    struct stat st;
    struct err e;
    int fd, reader;

    ck_assert_int_eq(files_gate_open(dir, TASK, &fd, &e), -ERR_NOT_FOUND);
    ck_assert_int_eq(files_write(dir, TASK, &plan, NULL, &e), 0);
    ck_assert_int_eq(files_write(dir, TASK, &plan, NULL, &e), 0); /* again */
    ck_assert_int_eq(stat(gate, &st), 0);
    ck_assert(S_ISFIFO(st.st_mode));
    ck_assert_uint_eq(st.st_mode & 07777, 0666);
    *strrchr(gate, '/') = '\0';
    ck_assert_int_eq(stat(gate, &st), 0);
    ck_assert_uint_eq(st.st_mode & 07777, 0755);
    ck_assert_int_eq(files_gate_open(dir, TASK, &fd, &e), -ERR_UNAVAILABLE);
    gate[strlen(gate)] = '/';
    reader = open(gate, O_RDWR | O_CLOEXEC);
    ck_assert_int_ge(reader, 0);
    ck_assert_int_eq(files_gate_open(dir, TASK, &fd, &e), 0);
    (void)close(fd);
    (void)close(reader);
    ck_assert(!files_gate_marked(dir, TASK, 7));
    ck_assert_int_eq(files_gate_mark(dir, TASK, 7, &e), 0);
    ck_assert_int_eq(files_gate_mark(dir, TASK, 7, &e), 0);
    ck_assert(files_gate_marked(dir, TASK, 7));
    ck_assert(!files_gate_marked(dir, TASK, 8)); /* another start */
    files_wipe(dir, TASK);
    ck_assert(!exists(TASK, ""));
}

struct entry {
    uint32_t depth;
    const char *name;
    Skep__FileTreeEntry__Type type;
    uint32_t mode;
    const char *text; /* the data or the link's target */
};
#define A_FILE SKEP__FILE_TREE_ENTRY__TYPE__FILE
#define A_FOLDER SKEP__FILE_TREE_ENTRY__TYPE__FOLDER
#define A_LINK SKEP__FILE_TREE_ENTRY__TYPE__SYMLINK

/* Writes entries, which end with a NULL name, as the task's file "s0". */
static int write_tree(const struct entry *entries, struct err *e)
{
    Skep__FileTreeEntry all[8], *list[8];
    Skep__FileTree tree = SKEP__FILE_TREE__INIT;
    char name[] = "site";
    struct container_file file = { .name = "s0", .object_name = name };
    struct container_plan plan = { .files = &file, .file_count = 1 };
    uint8_t packed[512];

    tree.entries = list;
    for (const struct entry *from = entries; from->name != NULL; from++) {
        Skep__FileTreeEntry *x = &all[tree.n_entries];

        skep__file_tree_entry__init(x);
        x->depth = from->depth;
        x->name = (char *)from->name;
        x->type = from->type;
        x->mode = from->mode;
        x->uid = getuid();
        x->gid = getgid();
        x->target = (char *)from->text;
        x->data = (ProtobufCBinaryData){ strlen(from->text), (uint8_t *)from->text };
        list[tree.n_entries++] = x;
    }
    const struct payload content = { .data = packed,
                                     .size = skep__file_tree__pack(&tree, packed),
                                     .is_tree = true };

    return files_write(dir, TASK, &plan, &content, e);
}

static mode_t mode_of(const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/" TASK "/%s", dir, name);
    struct stat st;

    ck_assert_msg(lstat(path, &st) == 0, "%s is missing", name);
    return st.st_mode;
}

TEST(a_folder_keeps_its_layout_and_modes)
{
    static const struct entry entries[] = {
        { 0, "", A_FOLDER, 0755, "" },           { 1, "bin", A_FOLDER, 0750, "" },
        { 2, "run", A_FILE, 0755, "exit 0" },    { 1, "empty", A_FILE, 0600, "" },
        { 1, "start", A_LINK, 0777, "bin/run" }, { 0 },
    };
    CLEANUP_FREE char *link = xasprintf("%s/" TASK "/s0/start", dir);
    CLEANUP_BUF struct buf content = BUF_INIT(100);
    struct err e;

    ck_assert_msg(write_tree(entries, &e) == 0, "%s", e.message);
    ck_assert_msg(write_tree(entries, &e) == 0, "%s", e.message); /* replaces the first */
    ck_assert_uint_eq(mode_of("s0"), S_IFDIR | 0755);
    ck_assert_uint_eq(mode_of("s0/bin"), S_IFDIR | 0750);
    ck_assert_uint_eq(mode_of("s0/bin/run"), S_IFREG | 0755);
    ck_assert_uint_eq(mode_of("s0/empty"), S_IFREG | 0600);
    ck_assert(S_ISLNK(mode_of("s0/start")));
    ck_assert_int_eq(buf_read_file(&content, link, &e), 0);
    ck_assert_str_eq(buf_str(&content), "exit 0");
    files_wipe(dir, TASK);
    ck_assert(!exists(TASK, ""));
}

static const struct entry bad_trees[][4] = {
    { { 0 } },
    { { 0, "", A_LINK, 0777, "elsewhere" } },
    { { 1, "x", A_FILE, 0644, "" } },
    { { 0, "", A_FOLDER, 0755, "" }, { 0, "", A_FOLDER, 0755, "" } },
    { { 0, "", A_FOLDER, 0755, "" }, { 1, "../x", A_FILE, 0644, "" } },
    { { 0, "", A_FOLDER, 0755, "" }, { 2, "x", A_FILE, 0644, "" } },
    { { 0, "", A_FOLDER, 0755, "" },
      { 1, "up", A_LINK, 0777, ".." },
      { 2, "x", A_FILE, 0644, "" } },
};

TEST_LOOP(a_malformed_folder_is_refused, 0, ARRAY_LEN(bad_trees))
{
    struct err e;

    ck_assert_int_eq(write_tree(bad_trees[_i], &e), -ERR_INVALID);
    ck_assert(!exists(TASK, "s0") && !exists(TASK, "x"));
    files_wipe(dir, TASK);
}

/* A task's directory that is a symbolic link is not followed. */
TEST(links_are_not_followed)
{
    CLEANUP_FREE char *path = xasprintf("%s/" TASK, dir);
    CLEANUP_FREE char *target = xasprintf("%s/target", run_dir);
    CLEANUP_FREE char *inside = xasprintf("%s/target/x", run_dir);
    struct stat st;

    ck_assert_int_eq(mkdir(target, 0700), 0);
    ck_assert_int_eq(mkdir(inside, 0700), 0);
    ck_assert_int_eq(symlink(target, path), 0);
    files_wipe(dir, TASK);
    ck_assert_int_eq(stat(inside, &st), 0);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(rmdir(inside), 0);
    ck_assert_int_eq(rmdir(target), 0);
}

static const struct text_case {
    const char *why, *text;
    size_t size; /* of the buffer that it is formatted into */
    const char *want;
} texts[] = {
    { "fits", "abc", 4, "abc" },
    { "cut", "abcd", 4, "abc" },
    { "cut within two bytes", "ab\xc3\xa9", 4, "ab" },
    { "cut within three bytes", "a\xe2\x82\xac", 4, "a" },
    { "cut within four bytes", "\xf0\x9f\x98\x80", 4, "" },
    { "a whole character at the end", "a\xc3\xa9", 4, "a\xc3\xa9" },
    { "control characters", "a\nb\tc\x7f", 10, "a b c " },
    { "a lone byte",
      "a\xff"
      "b",
      10, "a?b" },
    { "an overlong form", "\xc0\xaf", 10, "??" },
    { "an overlong form of three", "\xe0\x80\xaf", 10, "???" },
    { "a surrogate", "\xed\xa0\x80", 10, "???" },
    { "beyond Unicode", "\xf4\x90\x80\x80", 10, "????" },
    { "the last character", "\xf4\x8f\xbf\xbf", 10, "\xf4\x8f\xbf\xbf" },
};

FIXTURE(NULL, NULL);

TEST_LOOP(text_stays_utf8, 0, ARRAY_LEN(texts))
{
    const struct text_case *c = &texts[_i];
    char text[16];

    plain_format(text, c->size, "%s", c->text);
    utf8_clean(text);
    ck_assert_msg(strcmp(text, c->want) == 0, "%s: '%s'", c->why, text);
}

TEST(quotes_stay_within_quotes)
{
    char ret[PLAIN_QUOTABLE_MAX];

    ck_assert_str_eq(plain_quotable(ret, "type \"bind\""), "type 'bind'");
}
