/* How the leader keeps DNS records at a provider whose changes take time, or that has a quota. */
#include "test/unit/managerd/entrance/core/dns_rig.h"

FIXTURE(setup, teardown);

/* ---- changes that take time ---- */

static void add_names(unsigned first, unsigned end)
{
    for (unsigned i = first; i < end; i++)
        route(arena_printf(&f.arena, "s%u", i), arena_printf(&f.arena, "s%u.example.com", i));
}

static void give_ipv6(unsigned host_count)
{
    for (unsigned n = 1; n <= host_count; n++)
        node(arena_printf(&f.arena, "n%u", n),
             arena_printf(&f.arena, LABEL "203.0.113.%u,2001:db8::%u", n, n));
}

static void lose_a_host_of_ten_names(void)
{
    give_ipv6(3);
    add_names(1, 10);
    pass_s(1800);
    ck_assert_uint_eq(zone.count, 60);
    zone.has_actions = true;
    zone.calls = 0;
    node("n1", DOWN);
}

TEST(the_changes_of_all_names_and_families_run_together)
{
    lose_a_host_of_ten_names();
    expect(300, WEB, "2001:db8::2 2001:db8::3 " H2 " " H3, "kept");
    ck_assert_uint_eq(zone.count, 40);
    ck_assert_uint_eq(zone.running_max, 20);
    ck_assert_uint_eq(zone.action_count, 20);
    ck_assert_uint_eq(zone.refused, 0);
    ck_assert_uint_le(zone.calls, (DNS_BURST_MS + 20000) / DNS_CALL_MS);
}

TEST(changes_take_turns_if_each_locks_the_zone)
{
    zone.locks_all = true;
    zone.cost_ms = 2500;
    lose_a_host_of_ten_names();
    for (int i = 0; i < 300; i++) {
        pass_s(1);
        ck_assert_int_ne(judge(WEB).status, DNS_STATUS_FAILED);
    }
    ck_assert_uint_eq(zone.count, 40);
    ck_assert_uint_lt(zone.refused, 20);
    /* Each begins with the first question after the former's end. */
    for (size_t i = 1; i < zone.action_count; i++)
        ck_assert_uint_le(zone.actions[i].start_ms, zone.actions[i - 1].end_ms + PROVIDER_POLL_MS);
}

TEST_LOOP(a_locked_name_holds_no_other_back, 0, 10)
{
    zone.locked = _i == 0 ? WEB : arena_printf(&f.arena, "s%d.example.com", _i);
    zone.cost_ms = 1250;
    lose_a_host_of_ten_names();
    pass_s(100);
    ck_assert_uint_eq(zone.count, 42);
    ck_assert_uint_ge(zone.running_max, 14);
    ck_assert_int_eq(judge(zone.locked).status, DNS_STATUS_FAILED);
    zone.locked = NULL;
    pass_s(300);
    ck_assert_uint_eq(zone.count, 40);
}

/* serve() checks that no name loses its last record, and that each record is claimed. */
TEST_LOOP(hosts_may_change_while_actions_run, 0, 30)
{
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    node("n1", LABEL "2001:db8::1");
    node("n2", LABEL H2 ",2001:db8::2");
    zone.has_actions = true;
    for (int i = 0; i < 150; i++) {
        node(arena_printf(&f.arena, "n%u", (unsigned)prng_below(&prng, 3) + 1),
             prng_below(&prng, 2) ? DOWN : READY);
        pass_s((unsigned)prng_below(&prng, 9));
    }
    node("n1", DOWN);
    node("n2", READY);
    node("n3", DOWN);
    expect(3600, WEB, "2001:db8::2 " H2, "kept");
}

TEST(a_record_that_is_being_made_goes_with_its_route)
{
    zone.has_actions = true;
    pass_s(1);
    ck_assert_uint_eq(zone.running, 1);
    zone.actions[0].end_ms += 70 * UINT64_C(1000);
    remove_web();
    pass_s(300);
    ck_assert_uint_eq(zone.running + zone.count, 0);
    ck_assert_ptr_null(dns_name_find(f.s, WEB));
}

/* ---- a zone with a quota ---- */

static void add_text_records(size_t count)
{
    for (size_t i = 0; i < count; i++)
        by_hand("mail.example.com", "TXT", "x");
}

static void expect_each(unsigned name_count, size_t record_count)
{
    pass_s(7200);
    for (unsigned i = 1; i < name_count; i++) {
        const char *name = arena_printf(&f.arena, "s%u.example.com", i);

        ck_assert_uint_eq(list(name, NULL).count, record_count);
        ck_assert_int_eq(judge(name).status, DNS_STATUS_KEPT);
    }
    ck_assert_uint_eq(list(WEB, NULL).count, record_count);
}

static void have_eight_hosts_and_25_names(void)
{
    for (unsigned n = 4; n <= 8; n++)
        add_node(n);
    add_names(1, 25);
}

TEST(names_share_what_a_zone_can_spare)
{
    zone.quota = 200;
    have_eight_hosts_and_25_names();
    expect_each(25, 6);
    ck_assert_str_eq(dns_name_find(f.s, WEB)->detail,
                     "the provider allows 200 records in the zone");
    for (unsigned n = 1; n <= 8; n++) {
        size_t count = 0;

        for (size_t i = 0; i < zone.count; i++)
            count += strcmp(zone.records[i].value, arena_printf(&f.arena, "203.0.113.%u", n)) == 0;
        ck_assert_uint_gt(count, 0);
    }
    node("n1", DOWN);
    expect_each(25, 6);
    add_names(25, 50);
    expect_each(50, 3);
    ck_assert_uint_eq(zone.refused, 0);
    zone.quota = 3500;
    expect_each(50, 7);
    ck_assert_str_eq(dns_name_find(f.s, WEB)->detail, "");
}

TEST(a_full_zone_gets_room_again_and_a_challenge_changes_nothing)
{
    have_eight_hosts_and_25_names();
    expect_each(25, 8);
    zone.quota = 200;
    change_leader();
    expect_each(25, 7);
    add_text_records(4);
    expect_each(25, 7);
    add_text_records(20);
    expect_each(25, 6);
}

TEST(a_name_keeps_two_hosts_however_full_the_zone_is)
{
    give_ipv6(3);
    pass_s(1);
    zone.quota = 200;
    add_text_records(194);
    expect_each(1, 4);
    add_text_records(2);
    for (unsigned n = 1; n <= 2; n++) {
        node(arena_printf(&f.arena, "n%u", n), DOWN);
        expect_each(1, 2);
    }
    expect(0, WEB, "2001:db8::3 " H3, "kept");
}

TEST_LOOP(the_only_record_of_a_family_goes_after_its_successor_unless_the_zone_is_full, 0, 2)
{
    node("n2", LABEL "2001:db8::2");
    node("n3", DOWN);
    expect(60, WEB, "2001:db8::2 " H1, "kept");
    zone.quota = _i == 1 ? 2 : 0;
    zone.has_actions = _i == 0;
    node("n1", DOWN);
    node("n3", READY);
    zone.call_ms = 100;
    change_leader(); /* it trusts n3 at once */
    for (int i = 0; i < 60; i++) {
        pass_s(1);
        ck_assert(_i == 1 || list(WEB, "A").count > 0);
    }
    expect(0, WEB, "2001:db8::2 " H3, "kept");
}

TEST(a_take_over_costs_no_record_that_fits)
{
    zone.quota = 200;
    add_names(1, 50);
    for (unsigned i = 1; i < 50; i++) {
        for (unsigned n = 1; n <= 3; n++)
            by_hand(arena_printf(&f.arena, "s%u.example.com", i), "A",
                    arena_printf(&f.arena, "203.0.113.%u", n));
    }
    ck_assert_int_eq(configure("take_over=true settings.provider=cloudflare "
                               "settings.env[0].key=LEXICON_CLOUDFLARE_AUTH_TOKEN"),
                     0);
    zone.has_actions = true;
    expect_each(50, 3);
    ck_assert_uint_eq(zone.action_count, 3);
}
