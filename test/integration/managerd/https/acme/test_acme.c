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
#include "managerd/https/acme/probe.h"
#include "managerd/https/acme/steps.h"
#include "managerd/https/acme/uacme.h"
#include "test/lib/unit.h"

FILE_NEEDS("root uacme pebble curl");

#define NEWER_CA "https://127.0.0.1:14001/dir"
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
    const char *const argv[] = { "test/integration/managerd/https/acme/acme_servers.sh", folder,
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

static unsigned orders_placed(void)
{
    CLEANUP_BUF struct buf log = BUF_INIT(1 << 24);
    unsigned count = 0;

    ck_assert_int_eq(buf_read_file(&log, arena_printf(&arena, "%s/servers.log", folder), NULL), 0);
    for (const char *at = buf_str(&log); (at = strstr(at, " Added order ")) != NULL; at++)
        count++;
    return count;
}

TEST(a_challenge_without_a_token_costs_no_further_order)
{
    unsigned before = orders_placed();

    order.job.directory = NEWER_CA;
    (void)expect_order("good.test", ORDER_ISSUED, "");
    ck_assert_uint_eq(orders_placed(), before + 1);
    ck_assert_int_eq(expect_order("other.test", ORDER_FAILED, "did not match").reason,
                     REASON(CA_REFUSED));
    (void)install_hook("echo $1 $2 $3 >>$HOME/calls && " SETS_RECORD);
    (void)expect_order("*.newer.test", ORDER_ISSUED, "");
    CLEANUP_BUF struct buf calls = BUF_INIT(1024);

    ck_assert_int_eq(buf_read_file(&calls, arena_printf(&arena, "%s/calls", folder), NULL), 0);
    ck_assert_str_eq(buf_str(&calls), "begin dns-01 newer.test\ndone dns-01 newer.test\n");
    (void)install_hook("echo no such zone >&2; exit 1");
    (void)expect_order("bad.test", ORDER_FAILED, "the DNS hook has failed: no such zone");
}

TEST(a_binding_is_needed_once)
{
    uint8_t key[] = "0123456789abcdef0123456789abcdef";
    Skep__AcmeBinding binding = SKEP__ACME_BINDING__INIT;

    order.job.directory = "https://127.0.0.1:14002/dir";
    (void)expect_order("good.test", ORDER_NOT_PLACED, "--acme-eab-file FILE");
    binding.key_id = (char *)"customer";
    binding.key = (ProtobufCBinaryData){ sizeof(key) - 2, key };
    order.job.binding = &binding;
    (void)expect_order("good.test", ORDER_NOT_PLACED, "check the binding");
    binding.key.len++;
    (void)expect_order("good.test", ORDER_ISSUED, "");
    binding.key_id = (char *)"spent";
    (void)expect_order("good.test", ORDER_ISSUED, "");
}

/* The example of RFC 9773, whose serial number begins with a zero. */
static const char rfc_certificate[] =
    "-----BEGIN CERTIFICATE-----\n"
    "MIIBQzCB66ADAgECAgUAh2VDITAKBggqhkjOPQQDAjAVMRMwEQYDVQQDEwpFeGFt\n"
    "cGxlIENBMCIYDzAwMDEwMTAxMDAwMDAwWhgPMDAwMTAxMDEwMDAwMDBaMBYxFDAS\n"
    "BgNVBAMTC2V4YW1wbGUuY29tMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEeBZu\n"
    "7cbpAYNXZLbbh8rNIzuOoqOOtmxA1v7cRm//AwyMwWxyHz4zfwmBhcSrf47NUAFf\n"
    "qzLQ2PPQxdTXREYEnKMjMCEwHwYDVR0jBBgwFoAUaYhba4dGQEHhs3uEe6CuLN4B\n"
    "yNQwCgYIKoZIzj0EAwIDRwAwRAIge09+S5TZAlw5tgtiVvuERV6cT4mfutXIlwTb\n"
    "+FYN/8oCIClDsqBklhB9KAelFiYt9+6FDj3z4KGVelYM5MdsO3pK\n"
    "-----END CERTIFICATE-----\n";

#define WINDOW                                                                                     \
    "{\"suggestedWindow\": {\"start\": \"1970-01-01T01:00:10+01:00\", "                            \
    "\"end\": \"1970-01-01T00:00:20.5Z\"}}"

static struct advice ask(const char *answer)
{
    struct acme_client c = { .arena = &arena,
                             .directory = order.job.directory,
                             .deadline_ms = UINT64_MAX,
                             .cancel_fd = order.cancel_fd };

    ck_assert_int_eq(buf_replace_file(folder, "advice", answer, NULL), 0);
    const struct advice advice = acme_ask_advice(&c, rfc_certificate);

    acme_client_deinit(&c);
    return advice;
}

TEST(renewal_information_is_read)
{
    CLEANUP_BUF struct buf asked = BUF_INIT(1024);

    order.job.directory = NEWER_CA;
    const struct advice advice = ask("200 1234\n" WINDOW);

    ck_assert_int_eq(advice.start_ns, 10 * TEXT_NS_PER_S);
    ck_assert_int_eq(advice.end_ns, 20500 * TEXT_NS_PER_MS);
    ck_assert_int_eq(advice.retry_after_s, 1234);
    ck_assert_int_eq(buf_read_file(&asked, arena_printf(&arena, "%s/asked", folder), NULL), 0);
    ck_assert_ptr_nonnull(strstr(buf_str(&asked), "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE\n"));
}

TEST(other_answers_give_no_window)
{
    const char *const answers[] = {
        ("404 1\n" WINDOW),
        "200 soon\n<html>",
        "200 -5\n[]",
        "200 1\n{\"suggestedWindow\": {\"start\": 1, \"end\": \"9999-01-01T00:00:00Z\"}}",
        arena_printf(&arena, "200 1\n" WINDOW "%*s", 1 << 20, ""),
    };
    struct advice advice = ask("200 1\n" WINDOW);

    ck_assert_msg(advice.end_ns == 0 && !advice.unreachable, "pebble knows no such certificate");
    order.job.directory = NEWER_CA;
    for (size_t i = 0; i < ARRAY_LEN(answers); i++) {
        advice = ask(answers[i]);
        ck_assert_msg(advice.end_ns == 0 && !advice.unreachable, "answer %zu", i);
    }
    ck_assert(ask("503 1\n").unreachable);
    order.job.directory = "https://127.0.0.1:1/dir";
    ck_assert(ask("").unreachable);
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
