/* Checks names and orders certificates with the real uacme and pebble, in a network of its own. */
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/folder.h"
#include "common/spawn.h"
#include "common/text.h"
#include "managerd/acme/probe.h"
#include "managerd/acme/uacme.h"
#include "test/lib/unit.h"

#define UACME "/usr/bin/uacme"
#define SETS_RECORD                                                                                \
    "curl -fs -d '{\"host\": \"_acme-challenge.'$3'.\", \"value\": \"'$5'\"}' "                    \
    "http://127.0.0.1:8055/set-txt"

static char folder[] = "/tmp/skep-acme-XXXXXX";
static struct arena arena;
static struct child servers;
static const Skep__AcmeAccount *account;
static struct uacme_order order;

static void start_servers(void)
{
    char ready;

    if (access(UACME, X_OK) < 0 || access("/usr/bin/pebble", X_OK) < 0 ||
        unshare(CLONE_NEWNS | CLONE_NEWNET) < 0)
        return;
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_ptr_nonnull(mkdtemp(folder));
    account = uacme_create_account(&arena);
    const char *const argv[] = { "test/integration/managerd/acme/acme_servers.sh", folder,
                                 account->thumbprint, NULL };
    const struct spawn s = { .argv = argv,
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_SAME },
                             .own_group = true };

    ck_assert_int_eq(spawn_start(&s, &servers, NULL), 0);
    ck_assert_int_eq(read(servers.pipes[STDOUT_FILENO], &ready, 1), 1);
}

static void stop_servers(void)
{
    spawn_kill(&servers, SIGKILL);
    (void)spawn_wait(&servers);
    uacme_remove_folder(folder);
    arena_deinit(&arena);
}

FILE_FIXTURE(start_servers, stop_servers);

static void setup(void)
{
    SKIP_UNLESS(servers.pid != 0, "it needs root, uacme and pebble");
    order = (struct uacme_order){
        .job = { .directory = "https://127.0.0.1:14000/dir", .hook = "", .account = account },
        .hook_dir = folder,
        .work_dir = arena_printf(&arena, "%s/work", folder),
        .limit_s = ORDER_HTTP_S_MAX,
    };
}

FIXTURE(setup, NULL);

static const char *install_hook(const char *script)
{
    const char *path = arena_printf(&arena, "%s/hook", folder);

    ck_assert_int_eq(
        buf_replace_file(folder, "hook", arena_printf(&arena, "#!/bin/sh\n%s\n", script), NULL), 0);
    ck_assert_int_eq(chmod(path, 0700), 0);
    order.job.hook = "hook";
    return path;
}

static struct order_result expect_order(const char *name, enum order_outcome outcome,
                                        const char *words)
{
    order.job.name = name;
    const struct order_result r = uacme_order(&arena, &order);
    const char *error = r.error != NULL ? r.error : "";

    ck_assert_msg(r.outcome == outcome && strstr(error, words) != NULL, "%s has outcome %d: %s",
                  name, r.outcome, error);
    ck_assert(!folder_has_entries(order.work_dir));
    return r;
}

TEST(every_address_of_a_name_is_tried)
{
    static const enum check_answer answers[] = { ANSWER_RIGHT, ANSWER_OTHER, ANSWER_NONE,
                                                 ANSWER_RIGHT, ANSWER_NO_ROUTE };
    const struct check_result r = probe_name("mixed.test", account->thumbprint);

    ck_assert_uint_eq(r.address_count, ARRAY_LEN(answers));
    for (size_t i = 0; i < ARRAY_LEN(answers); i++)
        ck_assert_int_eq(r.addresses[i].answer, answers[i]);
    ck_assert_int_eq(probe_name("good.test", "of-another-cluster").addresses[0].answer,
                     ANSWER_OTHER);
    ck_assert_int_eq(probe_name("none.test", "").error.reason, REASON(DNS_WRONG));
}

TEST(a_certificate_is_issued_and_renewed_with_a_new_key)
{
    const struct order_result first = expect_order("good.test", ORDER_ISSUED, "");

    ck_assert_int_le(llabs((first.not_after_ns - first.not_before_ns) / TEXT_NS_PER_S - 9000), 1);
    ck_assert_str_ne(expect_order("good.test", ORDER_ISSUED, "").key_pem, first.key_pem);
}

TEST(a_refusal_has_the_words_of_the_ca)
{
    ck_assert_int_eq(expect_order("refused.test", ORDER_FAILED, "forbidden by policy").reason,
                     REASON(CA_REFUSED));
    ck_assert_int_eq(expect_order("other.test", ORDER_FAILED, "did not match").reason,
                     REASON(CA_REFUSED));
}

TEST(a_hook_gets_a_wildcard_while_no_file_holds_a_key)
{
    (void)expect_order("*.wild.test", ORDER_NOT_PLACED, "--acme-dns-hook");
    (void)install_hook("[ $2 = dns-01 ] && [ -e site.csr ] && ! grep -rq 'PRIVATE KEY' . && "
                       "[ ! -e /proc/self/fd/3 ] && " SETS_RECORD);
    (void)expect_order("*.wild.test", ORDER_ISSUED, "");
}

TEST(a_name_may_be_too_long_for_a_common_name)
{
    (void)install_hook(SETS_RECORD);
    (void)expect_order(arena_printf(&arena, "%063d.%063d.test", 1, 2), ORDER_ISSUED, "");
}

TEST(a_bad_hook_is_named)
{
    const char *path = install_hook("echo no such zone >&2; exit 1");

    (void)expect_order("bad.test", ORDER_FAILED, "the DNS hook has failed: no such zone");
    ck_assert_int_eq(chmod(path, 0777), 0);
    (void)expect_order("bad.test", ORDER_NOT_PLACED, "nobody else may write");
    order.job.hook = "absent";
    (void)expect_order("bad.test", ORDER_NOT_PLACED, "absent does not exist");
}

TEST(an_order_that_hangs_is_ended)
{
    (void)install_hook("sleep 100000");
    order.job.name = "slow.test";
    order.limit_s = 2;
    ck_assert_ptr_nonnull(strstr(uacme_order(&arena, &order).error, "did not finish within 2 s"));
}

TEST(an_absent_ca_costs_no_order)
{
    order.job.directory = "https://127.0.0.1:1/dir";
    (void)expect_order("good.test", ORDER_NOT_PLACED, "cannot reach the certificate authority");
}

TEST(a_missing_uacme_is_named)
{
    ck_assert_int_eq(mount("/dev/null", UACME, NULL, MS_BIND, NULL), 0);
    (void)expect_order("good.test", ORDER_NOT_PLACED, "apt install uacme");
    ck_assert_int_eq(umount(UACME), 0);
}
