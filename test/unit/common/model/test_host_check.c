/* The words of checks, and what this version and 0.6.0 make of each other's. */
#include "common/model/host_check.h"

#include "common/model/node.h"
#include "test/lib/unit.h"

/* Managers of 0.6.0 search these details, and compare them with those of their own agents. */
static const struct {
    Skep__HostCheck__Kind kind;
    Skep__Symptom__Cause cause;
    uint32_t port;
    bool ipv6;
    const char *what, *detail;
} released[] = {
    { HOST_CHECK(DISK), SYMPTOM(DISK_FULL), 0, false, "",
      "the data disk has no space or no inodes left" },
    { HOST_CHECK(PATH), SYMPTOM(OVERLAY_SILENT), 0, false, "4789",
      "the overlay on 4789/udp does not answer" },
    { HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_SOME), 0, false, "",
      "many overlay packets are lost" },
    { HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_LARGE), 0, false, "1450",
      "overlay packets of 1450 bytes are lost" },
    { HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_TCP), 0, false, "",
      "TCP is lost in the overlay, although other packets pass" },
    { HOST_CHECK(PROXY), SYMPTOM(PROXY_FULL), 0, false, "",
      "the proxy accepts no new connections, as at its limit" },
    { HOST_CHECK(ENTRANCE), SYMPTOM(PORT_SILENT), 443, false, "443", "443/tcp does not answer" },
    { HOST_CHECK(ENTRANCE), SYMPTOM(PORT_SILENT), 8443, false, "8443", "8443/tcp does not answer" },
    { HOST_CHECK(ENTRANCE), SYMPTOM(FLOATING_PORT_SILENT), 443, false, "443",
      "443/tcp does not answer at the floating address" },
    { HOST_CHECK(ENTRANCE), SYMPTOM(FLOATING_SILENT), 0, false, "10.0.0.5",
      "the floating address 10.0.0.5 does not answer" },
    { HOST_CHECK(ENTRANCE), SYMPTOM(FLOATING_SILENT), 0, true, "fd00::5",
      "the floating address fd00::5 does not answer" },
    { HOST_CHECK(GATEWAY), SYMPTOM(NO_DEFAULT_ROUTE), 0, false, "", "there is no default route" },
    { HOST_CHECK(GATEWAY), SYMPTOM(NO_DEFAULT_ROUTE), 0, true, " for IPv6",
      "there is no default route for IPv6" },
    { HOST_CHECK(GATEWAY), SYMPTOM(GATEWAY_SILENT), 0, false, "10.0.0.1",
      "the gateway 10.0.0.1 does not answer" },
    { HOST_CHECK(GATEWAY), SYMPTOM(GATEWAY_SILENT), 0, true, "fe80::1",
      "the gateway fe80::1 does not answer" },
};

static Skep__Symptom symptom_at(size_t i)
{
    Skep__Symptom s = SKEP__SYMPTOM__INIT;

    s.cause = released[i].cause;
    s.port = released[i].port;
    s.ipv6 = released[i].ipv6;
    return s;
}

TEST_LOOP(both_versions_understand_a_check_and_its_verdict, 0, ARRAY_LEN(released))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__HostCheck c = SKEP__HOST_CHECK__INIT;
    Skep__Fitness f = SKEP__FITNESS__INIT;

    f.fault = c.kind = released[_i].kind;
    check_describe(&a, &c, released[_i].cause, released[_i].what, "");
    ck_assert_str_eq(c.detail, released[_i].detail);
    ck_assert_int_eq(c.by_load, c.kind == HOST_CHECK(PROXY));
    c.symptom = NULL;
    f.reason = check_reason(&a, &c, "m2");
    for (size_t i = 0; i < ARRAY_LEN(released); i++) {
        ck_assert_int_eq(symptom_equal(check_symptom(&c), symptom_at(i)), i == (size_t)_i);
        ck_assert_int_eq(symptom_equal(fitness_symptom(&f), symptom_at(i)), i == (size_t)_i);
    }
}

TEST(codes_count_before_words)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__HostCheck c = SKEP__HOST_CHECK__INIT;
    Skep__Symptom https = SKEP__SYMPTOM__INIT, other = https;

    https.cause = other.cause = SYMPTOM(PORT_SILENT);
    https.port = 443;
    other.port = 8443;
    c.kind = HOST_CHECK(ENTRANCE);
    c.detail = (char *)"; 80/tcp does not answer; 8443/tcp does not answer";
    ck_assert(check_excuses(&c, other) && !check_excuses(&c, https));
    LIST_ADD(&a, c.n_excused, c.excused, &https);
    ck_assert(!check_excuses(&c, other) && check_excuses(&c, https));
    c.symptom = &https;
    ck_assert(symptom_equal(check_symptom(&c), https));
}

TEST(every_code_has_its_row)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__HostCheck c = SKEP__HOST_CHECK__INIT;

    ck_assert_uint_eq(skep__host_check__kind__descriptor.n_values, CHECK_KINDS);
    for (unsigned kind = 1; kind < CHECK_KINDS; kind++)
        ck_assert_int_ne(check_kind(kind)->verdict, FITNESS(FIT));
    ck_assert_int_eq(check_kind((Skep__HostCheck__Kind)CHECK_KINDS)->verdict, FITNESS(FIT));
    for (unsigned i = SYMPTOM(NONE) + 1; i < skep__symptom__cause__descriptor.n_values; i++)
        check_describe(&a, &c, i, "", "");
}

TEST(a_value_is_not_filled_in_again)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__HostCheck c = SKEP__HOST_CHECK__INIT;

    c.kind = HOST_CHECK(PATH);
    c.detail = (char *)"$2 %s $";
    ck_assert_str_eq(check_reason(&a, &c, "$1"), "between it and $1, $2 %s $");
}
