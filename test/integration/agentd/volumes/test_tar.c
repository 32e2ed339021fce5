/* The backups of volumes: what survives them, and which archives are refused.
 * With SKEP_TAR=/PATH/skep-tar, that program packs and unpacks. It may have another libarchive. */
#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/volumes/tar/tar.h"
#include "common/mem.h"
#include "common/spawn.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static char *top;
static char old_archive[PATH_MAX];
static int archive_fd;
static struct err e;

/* Runs a script in the test's directory. */
static void sh(const char *script)
{
    const char *const args[] = { "bash", "-ec", script, NULL };
    int status = -1;
    pid_t pid;

    ck_assert_int_eq(chdir(top), 0);
    ck_assert_int_eq(posix_spawnp(&pid, "bash", NULL, NULL, (char *const *)args, environ), 0);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_msg(status == 0, "failed: %s", script);
}

static void setup(void)
{
    CLEANUP_FREE char *path = tmpdir_new();

    top = realpath(path, NULL);
    archive_fd = memfd_create("archive", MFD_CLOEXEC);
    sh("mkdir from to outside; echo kept >outside/file");
}

static void teardown(void)
{
    sh("[ \"$(ls outside)\" = file ]; [ \"$(cat outside/file)\" = kept ]; "
       "[ \"$(stat -c %h outside/file)\" = 1 ]; rm -rf from to outside");
    (void)close(archive_fd);
    tmpdir_remove(top);
}

/* Runs $SKEP_TAR with the archive as one of its streams, and leaves its report in e. */
static int run_program(int stream, const char *command, const char *path, const char *description)
{
    const char *const argv[] = { getenv("SKEP_TAR"), command, path, description, NULL };
    struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_PIPE } };
    CLEANUP_BUF struct buf report = BUF_INIT(4096);
    struct child tar;

    s.streams[stream] = archive_fd;
    ck_assert_int_eq(chdir(top), 0);
    ck_assert_int_eq(spawn_run(&s, &(struct spawn_watch){ .errors = &report }, &tar, &e), 0);
    return tar.status == 0 ? 0 : err_set(&e, ERR_IO, "%s", buf_str(&report));
}

static off_t pack(void)
{
    if (getenv("SKEP_TAR") != NULL) {
        ck_assert_msg(run_program(STDOUT_FILENO, "pack", "from", "{}") == 0, "%s", e.message);
        return lseek(archive_fd, 0, SEEK_END);
    }
    json_t *labels = json_pack("{ss}", "team", "shop");

    ck_assert_int_eq(chdir(top), 0);
    ck_assert_msg(tar_pack("from", labels, archive_fd, &e) == 0, "%s", e.message);
    json_decref(labels);
    return lseek(archive_fd, 0, SEEK_END);
}

static int unpack(const char *directory)
{
    struct tar_summary s;

    ck_assert_int_eq(chdir(top), 0);
    ck_assert_int_eq(lseek(archive_fd, 0, SEEK_SET), 0);
    if (getenv("SKEP_TAR") != NULL)
        return run_program(STDIN_FILENO, directory != NULL ? "unpack" : "check", directory, NULL);
    int rc = tar_unpack(directory, archive_fd, &s, &e);

    if (rc == 0) {
        ck_assert_str_eq(json_string_value(json_object_get(s.labels, "team")), "shop");
        json_decref(s.labels);
    }
    return rc;
}

static void expect_refusal(const char *directory, const char *text)
{
    ck_assert_int_lt(unpack(directory), 0);
    ck_assert_msg(strstr(e.message, text) != NULL, "\"%s\" lacks \"%s\"", e.message, text);
}

/* The tests change the working folder. */
static void find_old_archive(void)
{
    EXPECT(realpath("test/data/v3/odd-names.tar.gz", old_archive) != NULL, "no old archive");
}

FILE_FIXTURE(find_old_archive, NULL);
FIXTURE(setup, teardown);

TEST(everything_about_a_file_survives)
{
    NEEDS("root setfacl setfattr");
    sh("cd from; mkdir -p dir/deep shut; echo one >dir/file; ln dir/file hard; : >empty; "
       "ln -s /nowhere/else absolute; ln -s dir/file relative; mkfifo fifo; mknod null c 1 3; "
       "echo x >$'caf\\xc3\\xa9'; echo y >$'cafe\\xcc\\x81'; echo z >$'\\xff\\xfe'; echo >..dots; "
       "ln -s $'\\xff\\xfe' odd; echo >dir/deep/$(printf %0250d 0); echo >shut/in; "
       "truncate -s 1G sparse holes; echo middle | dd of=sparse bs=1M seek=500 conv=notrunc "
       "status=none; echo >setuid; chown -h 3000000:70 . dir/file setuid relative shut; "
       "chmod 6755 setuid; chmod 2750 .; chmod 0 shut; chmod 1777 dir/deep; "
       "setfattr -n user.note -v 0x00ff00 dir/file dir .; setfattr -n trusted.x -v y empty; "
       "setfacl -m u:1234:rw,g::-,m::r dir/file; setfacl -m g:55:rx,d:u:1234:rwx dir .; "
       "touch -h -d '2001-02-03 04:05:06.123456789' . dir dir/file relative sparse");
    ck_assert_int_lt(pack(), 1 << 20);
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    sh("show() { cd $1; find . -print0 | sort -z >../names; "
       "xargs -0 stat -c '%N %F %a %u:%g %h %y %t:%T' <../names; "
       "find . ! -type l -print0 | sort -z | xargs -0 getfacl -n; "
       "xargs -0 getfattr -hd -m - <../names; find . -type f -printf '%p %s\\n' | sort; "
       "find . -type f -size -2048k -print0 | sort -z | xargs -0 cksum; "
       "dd if=sparse bs=1M skip=500 count=1 status=none | cksum; }; "
       "(show from) >a; (show to) >b; diff -a a b >&2; [ $(du -sk to | cut -f1) -lt 2048 ]");
}

/* The headers of so many entries cross the borders between two reads. */
TEST(an_entry_with_an_acl_keeps_its_mode)
{
    NEEDS("root setfacl");
    sh("cd from; mkdir shared sticky default-{1..900}; echo >setuid; "
       "truncate -s 1M sparse; echo end >>sparse; echo >linked; ln linked link; "
       "chmod 2775 shared default-*; chmod 1777 sticky; chmod 6755 setuid sparse linked; "
       "setfacl -m u:1234:rwx,g::r,m::rwx shared sticky setuid sparse linked; "
       "setfacl -m d:u:1234:rx default-*");
    (void)pack();
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    sh("show() { cd $1; stat -c '%n %a' *; getfacl -n *; }; "
       "(show from) >a; (show to) >b; cmp a b || { diff a b | head >&2; false; }");
}

/* The letter x is also the type of an extended header. */
TEST(the_longest_description_is_not_taken_for_a_header)
{
    const size_t frame = strlen("{'Format':1,'Labels':{'team':'shop','long':''}}");
    static char text[TAR_DESCRIPTION_BYTES_MAX];

    memset(text, 'x', sizeof(text) - frame);
    json_t *labels = json_pack("{ss,ss}", "team", "shop", "long", text);

    sh("chmod 751 from");
    ck_assert_msg(tar_pack("from", labels, archive_fd, &e) == 0, "%s", e.message);
    json_decref(labels);
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    sh("[ $(stat -c %a to) = 751 ]");
}

/* test/data/v3/odd-names.tar.gz is what skep-tar 0.3.0 made of these files. The headers of many
 * files cross the borders between two reads. */
#define ODD_NAMES                                                                                  \
    "cd from; long=$(printf '\\303\\251%.0s' {1..90}); plain=$(printf %0200d 0); "                 \
    "mkdir $long $plain; truncate -s 1M $long/holes; "                                             \
    "for f in $long-{1..200} $long/x $plain/$plain; do truncate -s 64K $f; echo $f >>$f; done; "   \
    "ln $long/x $long/link; touch notes big; setfattr -n 'user.my note' -v $(printf %03000d 1) "   \
    "big; "                                                                                        \
    "for n in 'a b' a%20b c%20d e=f $'\\303\\251' plain; do setfattr -n \"user.$n\" -v x notes; "  \
    "done"

static void expect_same_files(void)
{
    sh("diff -r from to >&2; [ $(du -sk to | cut -f1) -lt 2048 ]; "
       "show() { cd $1; find . | sort | xargs getfattr -d -m - -e hex; }; "
       "diff -a <(show from) <(show to) >&2");
}

TEST(odd_names_of_sparse_files_and_attributes_survive)
{
    NEEDS("root setfacl setfattr");
    CLEANUP_FREE char *gnu_tar = xasprintf(
        "rm -r to; tar -xf /proc/$PPID/fd/%d --warning=none data; mv data to; diff -r from to >&2",
        archive_fd);

    sh(ODD_NAMES);
    ck_assert_int_lt(pack(), 1 << 20);
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    expect_same_files();
    sh(gnu_tar);
}

TEST(odd_names_in_an_archive_of_0_3_0_are_restored)
{
    NEEDS("root setfacl setfattr");
    CLEANUP_FREE char *load = xasprintf("zcat '%s' >/proc/$PPID/fd/%d", old_archive, archive_fd);

    sh(ODD_NAMES);
    sh(load);
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    expect_same_files();
}

static bool is_mac;

int uname(struct utsname *name)
{
    int rc = (int)syscall(SYS_uname, name);

    if (is_mac)
        (void)snprintf(name->sysname, sizeof(name->sysname), "Darwin");
    return rc;
}

TEST(another_system_keeps_its_attributes_and_acls)
{
    NEEDS("root setfacl setfattr");
    json_t *labels = json_pack("{ss}", "team", "shop");

    sh("cd from; echo x >file; setfattr -n user.note -v x file; setfacl -m u:1234:r file");
    is_mac = true;
    int rc = tar_pack("from", labels, archive_fd, &e);

    is_mac = false;
    json_decref(labels);
    ck_assert_msg(rc == 0 && unpack("to") == 0, "%s", e.message);
    sh("diff -r from to; [ -z \"$(getfattr -m 'note|acl' to/file)\" ]");
}

TEST(large_ids_in_acls_survive)
{
    NEEDS("root setfacl setfattr");
    sh("cd from; touch file; mkdir dir; setfacl -m d:u:4000000000:rx dir; "
       "setfacl -m u:0:x,u:3000000000:r,u:3000000001:rw,g:4294967294:r file dir");
    (void)pack();
    ck_assert_msg(unpack("to") == 0, "%s", e.message);
    expect_same_files();
}

TEST(an_archive_is_refused_wherever_it_is_cut)
{
    sh("cd from; mkdir dir; seq 1000 >dir/a; echo b >b");
    for (off_t size = pack() - 256; size >= 512; size -= 256) {
        ck_assert_int_eq(ftruncate(archive_fd, size), 0);
        expect_refusal(NULL, size > 1024 ? "truncated" : "the archive");
    }
    ck_assert_int_eq(ftruncate(archive_fd, 0), 0);
    expect_refusal("to", "empty");
}

TEST(damage_is_found)
{
    sh("seq 200000 >from/a");
    off_t size = pack();

    ck_assert_int_eq(unpack(NULL), 0);
    ck_assert_int_eq(pwrite(archive_fd, "x", 1, size), 1);
    expect_refusal(NULL, "more data follows");
    ck_assert_int_eq(ftruncate(archive_fd, size), 0);
    ck_assert_int_eq(pwrite(archive_fd, "x", 1, size / 2), 1);
    expect_refusal("to", "checksum");
}

TEST(a_full_disk_is_named)
{
    NEEDS("root");
    sh("seq 200000 >from/a");
    (void)pack();
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    sh("mount --make-rprivate /; mount -t tmpfs -o size=64k none to");
    expect_refusal("to", "the disk is full");
    sh("umount to");
}

TEST(a_restore_leaves_space_for_the_tasks_of_its_host)
{
    NEEDS("root");
    sh("head -c 4M /dev/urandom >from/a");
    (void)pack();
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    sh("mount --make-rprivate /; mount -t tmpfs -o size=4200k none to");
    expect_refusal("to", "apart from a reserve");
    sh("head -c 190k /dev/zero >to/other; umount to");
}

struct made {
    const char *name, *symlink, *hardlink, *text;
};
#define FIRST                                                                                      \
    {                                                                                              \
        TAR_FIRST_ENTRY, .text = "{\"Format\":1}"                                                  \
    }

static const struct {
    struct made entries[4];
    const char *error;
} hostile[] = {
    { { { "data/file", .text = "x" } }, "not made by" },
    { { { TAR_FIRST_ENTRY, .text = "[" } }, "not made by" },
    { { { TAR_FIRST_ENTRY, .text = "{\"Format\":2}" } }, "newer version" },
    { { FIRST, { "../outside/new", .text = "x" } }, "leads out" },
    { { FIRST, { "data/../outside/new", .text = "x" } }, "leads out" },
    { { FIRST, { "database", .text = "x" } }, "leads out" },
    { { FIRST, { "data/x", .hardlink = "data/../outside/file" } }, "leads out" },
    { { FIRST, { "data/l", .symlink = "../outside" }, { "data/l/new", .text = "x" } }, "symlink" },
    { { FIRST, { "data/l", .symlink = "../outside" }, { "data/x", .hardlink = "data/l/file" } },
      "symlink" },
    { { FIRST, { "data/l", .symlink = "../outside/file" }, { "data/l", .text = "x" } }, "twice" },
    { { FIRST, { "data", .symlink = "../outside" } }, "twice" },
};

TEST_LOOP(foreign_archives_and_ways_out_are_refused, 0, ARRAY_LEN(hostile))
{
    NEEDS("root");
    struct archive *out = archive_write_new();

    ck_assert_int_eq(archive_write_set_format_pax(out), ARCHIVE_OK);
    ck_assert_int_eq(archive_write_open_fd(out, archive_fd), ARCHIVE_OK);
    for (const struct made *m = hostile[_i].entries; m->name != NULL; m++) {
        struct archive_entry *entry = archive_entry_new();
        size_t size = m->text != NULL ? strlen(m->text) : 0;

        archive_entry_set_pathname(entry, m->name);
        archive_entry_set_mode(entry, (m->symlink != NULL ? AE_IFLNK : AE_IFREG) | 0644);
        if (m->symlink != NULL)
            archive_entry_set_symlink(entry, m->symlink);
        if (m->hardlink != NULL)
            archive_entry_set_hardlink(entry, m->hardlink);
        archive_entry_set_size(entry, (la_int64_t)size);
        ck_assert_int_eq(archive_write_header(out, entry), ARCHIVE_OK);
        if (size > 0)
            ck_assert_int_eq(archive_write_data(out, m->text, size), (la_ssize_t)size);
        archive_entry_free(entry);
    }
    ck_assert_int_eq(archive_write_free(out), ARCHIVE_OK);
    expect_refusal("to", hostile[_i].error);
}
