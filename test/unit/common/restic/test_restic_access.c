/* Tests which addresses and variables restic may get. */
#include "common/restic/access.h"
#include "common/restic/failure.h"
#include "test/lib/unit.h"

#define PASSWORD "open-sesame"

static struct arena arena;
static struct err e;
static Skep__BackupAccess *own;

static char *str(const char *text)
{
    return arena_strdup(&arena, text);
}

static void set_variable(const char *name, const char *value)
{
    Skep__KeyValue *v = MESSAGE_NEW(&arena, key_value);

    v->key = str(name);
    v->value = str(value);
    own->env[own->n_env++] = v;
}

static void setup(void)
{
    own = MESSAGE_NEW(&arena, backup_access);
    own->repository = str("/r");
    own->password = str(PASSWORD);
    own->env = arena_array(&arena, 8, sizeof(Skep__KeyValue *));
}

static void teardown(void)
{
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

TEST_LOOP(a_remote_has_any_name_that_rclone_allows, 0, 4)
{
    static const char *const addresses[] = { "rclone:my-drive:shop", "rclone:me+b@example.com:a/b",
                                             "rclone:My Drive:shop", "rclone:b\xc3\xbcro:shop" };

    own->repository = str(addresses[_i]);
    ck_assert_int_eq(restic_check_access(own, NULL), 0);
}

TEST(an_access_names_no_program_and_errors_name_no_secret)
{
    static const char *const addresses[] = { "",
                                             "relative",
                                             "sftp:-v:/r",
                                             "sftp:a b:/r",
                                             "sftp:a'@h:/r",
                                             "rclone::sftp:r",
                                             "rclone:box,ssh=x:r",
                                             "rclone:--config=x:r",
                                             "rclone:-v:r",
                                             "rclone: box:r",
                                             "rclone:box :r",
                                             "rclone:a/b:r",
                                             "rclone:box",
                                             "rclone:box:",
                                             "rest:http://me:hush@h/",
                                             "s3:h/no-keys" };
    static const char *const names[] = { "PATH", "LD_PRELOAD", "RESTIC_PASSWORD_COMMAND",
                                         "OS_=NAME" };

    set_variable("SSH_PRIVATE_KEY", "hu/sh");
    set_variable("SSH_KNOWN_HOSTS", "none");
    ck_assert_int_eq(restic_check_access(own, NULL), 0);
    for (size_t i = 0; i < ARRAY_LEN(names); i++, own->n_env--) {
        set_variable(names[i], "x");
        ck_assert_msg(restic_check_access(own, NULL) < 0, "%s", names[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(addresses); i++) {
        own->repository = str(addresses[i]);
        ck_assert_msg(restic_check_access(own, NULL) < 0, "%s", addresses[i]);
    }
    ck_assert_str_eq(restic_ssh_target(&arena, "sftp://me@[::1]:23//r"), "-l me -p 23 ::1");
    restic_explain("Fatal: hu/sh hu%2Fsh\033" PASSWORD, own, &e);
    ck_assert_str_eq(e.message, "restic has failed (***** ******* ***********)");
}

TEST(a_remote_that_rclone_lacks_is_named_with_its_file)
{
    restic_explain("rclone: 2026/01/02 15:04:05 Failed to create file system for \"nas:skep\": "
                   "didn't find section in config file\n"
                   "Fatal: unable to open repository at rclone:nas:skep: error talking HTTP to "
                   "rclone: context canceled\n",
                   own, &e);
    ck_assert_ptr_nonnull(strstr(e.message, "/etc/skep/rclone.conf"));
    ck_assert_ptr_nonnull(strstr(e.message, "\"nas:skep\": didn't find"));
}
