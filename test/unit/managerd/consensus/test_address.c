/* managerd/consensus/address and managerd's options: what people give as a manager's addresses. */
#include "managerd/consensus/address.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "managerd/host/local/state.h"
#include "managerd/host/options.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static const struct {
    const char *why, *given;
    const char *want, *error; /* one of them */
} cases[] = {
    { "an address", "10.0.0.1", "10.0.0.1:2377", NULL },
    { "with a port", "10.0.0.1:99", "10.0.0.1:99", NULL },
    { "an interface", "lo", "127.0.0.1:2377", NULL },
    { "an interface with a port", "lo:99", "127.0.0.1:99", NULL },
    { "IPv6 alone", "fd00::1", "[fd00::1]:2377", NULL },
    { "IPv6 in brackets", "[fd00::1]", NULL, "" },
    { "IPv6 with a port", "[fd00::1]:99", "[fd00::1]:99", NULL },
    { "five numbers", "1.2.3.4.5", NULL,
      "\"1.2.3.4.5\" is neither an IP address nor an interface" },
    { "an interface that is not there", "eth99", NULL, "\"eth99\" is neither" },
    { "a port that is a word", "10.0.0.1:foo", NULL, "\"10.0.0.1:foo\": the port" },
    { "no room for enrolment", "10.0.0.1:65535", NULL, "the port is not 1 to 65534" },
    { "a port alone", ":99", NULL, "\":99\" is not HOST:PORT" },
    { "nothing", "", NULL, "\"\" is neither" },
};

TEST_LOOP(completed, 0, ARRAY_LEN(cases))
{
    char got[MANAGER_ADDRESS_MAX] = "";
    struct err e = { 0 };
    int rc = address_complete(cases[_i].given, 2377, got, &e);

    if (cases[_i].error == NULL) {
        ck_assert_msg(rc == 0, "%s: %s", cases[_i].why, e.message);
        ck_assert_str_eq(got, cases[_i].want);
    } else {
        ck_assert_msg(rc == -ERR_INVALID && strstr(e.message, cases[_i].error) != NULL, "%s: %s",
                      cases[_i].why, e.message);
        ck_assert_str_eq(got, "");
    }
}

static const struct {
    const char *why, *listen, *advertise, *toward;
    const char *want_listen, *want_advertise;
} open_cases[] = {
    { "nothing", "", "", "127.0.0.1", "0.0.0.0:2377", "127.0.0.1:2377" },
    { "nothing, IPv6", "", "", "[::1]:2377", "[::]:2377", "[::1]:2377" },
    { "an address for others", "", "[fd00::1]:99", "127.0.0.1", "[::]:2377", "[fd00::1]:99" },
    { "a port", "0.0.0.0:99", "", "127.0.0.1", "0.0.0.0:99", "127.0.0.1:99" },
    { "one address of several", "127.0.0.9:99", "", "127.0.0.1", "127.0.0.9:99", "127.0.0.9:99" },
};

TEST_LOOP(settled, 0, ARRAY_LEN(open_cases))
{
    char listen_at[MANAGER_ADDRESS_MAX] = "", advertise[MANAGER_ADDRESS_MAX] = "";
    struct err e = { 0 };

    (void)snprintf(listen_at, sizeof(listen_at), "%s", open_cases[_i].listen);
    (void)snprintf(advertise, sizeof(advertise), "%s", open_cases[_i].advertise);
    ck_assert_msg(address_settle(listen_at, advertise, open_cases[_i].toward, &e) == 0, "%s: %s",
                  open_cases[_i].why, e.message);
    ck_assert_str_eq(listen_at, open_cases[_i].want_listen);
    ck_assert_str_eq(advertise, open_cases[_i].want_advertise);
}

static const struct {
    struct manager_options options;
    const char *error; /* NULL: fine */
} option_cases[] = {
    { { .listen = "", .advertise = "", .heartbeat_ms = 100, .election_ms = 1000 }, NULL },
    { { .listen = "foo", .advertise = "", .heartbeat_ms = 100, .election_ms = 1000 },
      "--listen: \"foo\" is not HOST:PORT" },
    { { .listen = "", .advertise = "a:0", .heartbeat_ms = 100, .election_ms = 1000 },
      "--advertise: \"a:0\": the port" },
    { { .listen = "", .advertise = "müller:2377", .heartbeat_ms = 100, .election_ms = 1000 },
      "--advertise: \"müller:2377\" is not HOST:PORT" },
    { { .listen = "", .advertise = "", .heartbeat_ms = 0, .election_ms = 1000 },
      "--raft-heartbeat must be" },
    { { .listen = "", .advertise = "", .heartbeat_ms = 100, .election_ms = 199 },
      "--raft-election must be at least twice --raft-heartbeat (100ms)" },
};

/* Raft asserts what it is given: these must not get there. */
TEST_LOOP(options_checked, 0, ARRAY_LEN(option_cases))
{
    struct err e = { 0 };
    const char *wrong = NULL;
    int rc = manager_options_check(&option_cases[_i].options, &wrong, &e);

    if (option_cases[_i].error == NULL)
        ck_assert_int_eq(rc, 0);
    else
        ck_assert_msg(rc == -ERR_INVALID && strstr(e.message, option_cases[_i].error) != NULL, "%s",
                      e.message);
}

/* Before a host joins: an address of another host, and a port that somebody has. */
TEST(listening_tried)
{
    struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(own);
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct err e = { 0 };
    char text[64];

    ck_assert_int_eq(address_check_listen("192.0.2.1:2377", &e), -ERR_INVALID);
    ck_assert_str_eq(e.message, "192.0.2.1 is not an address of this host");
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&own, size), 0);
    ck_assert_int_eq(listen(fd, 1), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&own, &size), 0);
    for (unsigned before = 0; before < 2; before++) { /* it is the second of the two ports */
        (void)snprintf(text, sizeof(text), "127.0.0.1:%u", ntohs(own.sin_port) - before);
        ck_assert_int_eq(address_check_listen(text, &e), -ERR_INVALID);
        ck_assert_ptr_nonnull(strstr(e.message, "is in use on this host"));
    }
    (void)close(TAKE_FD(fd));
    ck_assert_int_eq(address_check_listen(text, &e), 0);
}

/* What a host that left was in its former cluster is nothing to the next one. */
TEST(saved_until_it_leaves)
{
    char *dir = tmpdir_new();
    CLEANUP_FREE char *path = xasprintf("%s/managerd.addresses", dir);
    struct err e = { 0 };

    ck_assert_int_eq(state_save_addresses(dir, "0.0.0.0:99", "10.0.0.1:99", &e), 0);
    ck_assert_int_eq(access(path, F_OK), 0);
    ck_assert_int_eq(state_remove_addresses(dir, &e), 0);
    ck_assert_int_ne(access(path, F_OK), 0);
    ck_assert_int_eq(state_remove_addresses(dir, &e), 0);
    tmpdir_remove(dir);
}
