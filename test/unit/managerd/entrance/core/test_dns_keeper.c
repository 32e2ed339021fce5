/* Which DNS records the leader makes and removes, at a provider that behaves like a name server. */
#include "test/unit/managerd/entrance/core/dns_rig.h"

FIXTURE(setup, teardown);

/* ---- hosts ---- */

TEST_LOOP(records_follow_the_hosts_under_any_leader, 0, 2)
{
    zone.loses_leader = _i == 1;
    ck_assert(dns_name_is_pending(f.s, WEB));
    expect(1, WEB, ALL, "kept");
    node("n1", DOWN);
    node("n2", "spec.availability=AVAILABILITY_DRAIN");
    expect(1, WEB, H3, "kept");
    node("n1", READY);
    expect(11, WEB, H1 " " H3, "kept");
    ck_assert_uint_eq(dns_name_find(f.s, WEB)->n_addresses, 2);
}

TEST(the_last_record_stays_until_another_is_made)
{
    node("n2", DOWN);
    node("n3", DOWN);
    expect(1, WEB, H1, "kept");
    ck_assert(!dns_names_follow(f.s, store_node(f.s, "n1")));
    node("n1", DOWN);
    expect(1, WEB, H1, "failed");
    node("n2", READY);
    expect(1, WEB, H2, "kept");
}

TEST(an_election_removes_no_record)
{
    expect(1, WEB, ALL, "kept");
    node("n1", "status.state=NODE_UNKNOWN");
    change_leader();
    expect(60, WEB, ALL, "kept");
}

TEST(a_flapping_host_waits_ever_longer)
{
    expect(1, WEB, ALL, "kept");
    for (unsigned wait_s = 10; wait_s <= 40; wait_s *= 2) {
        node("n1", DOWN);
        pass_s(1);
        node("n1", READY);
        expect(wait_s - 1, WEB, H2 " " H3, "kept");
        expect(2, WEB, ALL, "kept");
    }
}

TEST(labels_name_public_addresses)
{
    node("n1", "status.address=10.0.0.1");
    node("n2", LABEL "198.51.100.1,2001:DB8:0::1");
    node("n3", LABEL "198.51.100.1");
    expect(1, WEB, "198.51.100.1 2001:db8::1", "kept");
    node("n2", DOWN);
    expect(1, WEB, "198.51.100.1", "kept");
}

TEST(a_floating_address_replaces_the_hosts_when_it_has_arrived)
{
    expect(1, WEB, ALL, "kept");
    edit(SKEP__KIND__KIND_CLUSTER, "c", "floating[0].address=203.0.113.9");
    expect(1, WEB, ALL, "pending");
    edit(SKEP__KIND__KIND_CLUSTER, "c", "spec.floating.hook=cloud");
    expect(1, WEB, ALL, "pending");
    edit(SKEP__KIND__KIND_CLUSTER, "c", "floating[0].arrived=true");
    expect(1, WEB, "203.0.113.9", "kept");
    edit(SKEP__KIND__KIND_CLUSTER, "c", "floating[0].arrived=false");
    expect(1, WEB, "203.0.113.9", "kept");
}

TEST(a_router_stands_for_a_private_floating_address)
{
    edit(SKEP__KIND__KIND_CLUSTER, "c",
         "floating[0].address=10.0.0.9 floating[0].arrived=true "
         "floating[1].address=2001:db8::9 floating[1].arrived=true");
    for (unsigned n = 1; n <= 3; n++)
        node(arena_printf(&f.arena, "n%u", n), LABEL "198.51.100.1,2001:db8::1");
    expect(1, WEB, "198.51.100.1 2001:db8::9", "kept");
}

TEST(a_wrong_label_is_refused_unless_it_is_there)
{
    Skep__Node *n = fixture_edit(&f, SKEP__KIND__KIND_NODE, "n1");

    spec_set_all(&n->base, &f.arena, LABEL "foo");
    ck_assert_int_eq(dns_node_check(f.s, n, &f.e), -ERR_INVALID);
    node("n1", LABEL "foo");
    ck_assert_int_eq(dns_node_check(f.s, n, &f.e), 0);
}

TEST(the_verdict_does_not_wait_for_the_provider)
{
    expect(1, WEB, ALL, "kept");
    node("n1", "spec.availability=AVAILABILITY_DRAIN");
    ck_assert_str_eq(dns_status_word(judge(WEB).status), "pending");
    ck_assert_int_eq(judge(WEB).kind, VERDICT_FAULT);
    node("n1", DOWN);
    ck_assert_int_eq(judge(WEB).kind, VERDICT_DEAD);
    node("n2", DOWN);
    node("n3", DOWN);
    expect(1, WEB, ALL, "failed");
    ck_assert_int_eq(judge(WEB).kind, VERDICT_DEAD);
    node("n3", READY);
    ck_assert_str_eq(dns_status_word(judge(WEB).status), "pending");
    expect(1, WEB, H3, "kept");
}

TEST(kept_is_true_at_every_moment_of_a_slow_provider)
{
    expect(1, WEB, ALL, "kept");
    zone.call_ms = 9000;
    node("n1", LABEL "198.51.100.1");
    for (int i = 0; i < 100; i++) {
        if (judge(WEB).kind == VERDICT_FINE)
            ck_assert_str_eq(judge(WEB).detail, "198.51.100.1, " H2 ", " H3);
        pass_s(1);
    }
    expect(0, WEB, "198.51.100.1 " H2 " " H3, "kept");
}

TEST(routed_names_are_repaired_before_former_ones_are_removed)
{
    route("a", "a.example.com");
    route("b", "b.example.com");
    pass_s(600);
    remove_web();
    pass_s(59);
    zone.call_ms = 9000;
    edit(SKEP__KIND__KIND_CLUSTER, "c", "floating[0].address=203.0.113.9 floating[0].arrived=true");
    for (int i = 0; i < 100 && strcmp(records(WEB), ALL) == 0; i++)
        pass_s(1);
    ck_assert_str_eq(records("a.example.com"), "203.0.113.9");
    ck_assert_str_eq(records("b.example.com"), "203.0.113.9");
    pass_s(300);
    ck_assert_str_eq(records(WEB), "");
}

TEST(a_name_gets_only_some_of_many_hosts)
{
    for (unsigned n = 4; n < 20; n++)
        add_node(n);
    pass_s(1);
    ck_assert_uint_eq(zone.count, NAME_RECORDS_MAX);
    node("n1", DOWN);
    pass_s(1);
    ck_assert_uint_eq(zone.count, NAME_RECORDS_MAX);
}

/* ---- other people's records ---- */

TEST(foreign_records_are_left_alone)
{
    by_hand(WEB, "A", H1);
    by_hand("alias.example.com", "CNAME", "elsewhere.test");
    route("alias", "alias.example.com");
    route("other", "notexample.com");
    node("n1", DOWN);
    expect(1, WEB, H1, "foreign");
    expect(0, "alias.example.com", "elsewhere.test", "foreign");
    expect(0, "notexample.com", "", "outside");
    ck_assert(!dns_names_follow(f.s, store_node(f.s, "n2")));
    zone.count = 0;
    expect(61, WEB, H2 " " H3, "kept");
}

TEST(only_present_names_and_own_hosts_are_taken_over)
{
    by_hand(WEB, "A", H1);
    by_hand("mixed.example.com", "A", H1);
    by_hand("mixed.example.com", "A", "192.0.2.1");
    by_hand("late.example.com", "A", H1);
    route("mixed", "mixed.example.com");
    ck_assert_int_eq(configure("take_over=true"), 0);
    route("late", "late.example.com");
    node("n1", DOWN);
    expect(1, WEB, H2 " " H3, "kept");
    expect(0, "mixed.example.com", "192.0.2.1 " H1, "foreign");
    expect(0, "late.example.com", H1, "foreign");
}

TEST(a_mixed_name_is_not_taken_over_in_part)
{
    by_hand(WEB, "A", H1);
    by_hand(WEB, "A", "192.0.2.1");
    ck_assert_int_eq(configure("take_over=true"), 0);
    ck_assert_ptr_nonnull(strstr(judge(WEB).detail, H1 ", " H2 ", " H3));
    expect(1, WEB, "192.0.2.1 " H1, "foreign");
    ck_assert_ptr_null(strstr(judge(WEB).detail, "--take-over"));
    remove_web();
    pass_s(300);
    ck_assert_str_eq(records(WEB), "192.0.2.1 " H1);
}

TEST(a_foreign_name_keeps_even_the_clusters_records)
{
    expect(1, WEB, ALL, "kept");
    by_hand(WEB, "A", "192.0.2.1");
    expect(1000, WEB, "192.0.2.1 " ALL, "foreign");
    node("n1", DOWN);
    expect(1, WEB, "192.0.2.1 " ALL, "foreign");
    ck_assert_int_eq(judge(WEB).kind, VERDICT_DEAD);
    remove_web();
    pass_s(300);
    ck_assert_str_eq(records(WEB), "192.0.2.1 " ALL);
    zone.count--;
    pass_s(61);
    ck_assert_str_eq(records(WEB), "");
}

static const struct record strangers[] = {
    { WEB, "A", "192.0.2.1" },
    { WEB, "AAAA", "2001:db8::99" },
    { WEB, "CNAME", "elsewhere.test" },
};

TEST_LOOP(a_name_that_has_just_become_foreign_gets_no_record, 0, 3)
{
    expect(1, WEB, ALL, "kept");
    zone.records[0] = strangers[_i];
    zone.count = 1;
    add_node(4);
    expect(15, WEB, strangers[_i].value, "foreign");
}

TEST_LOOP(a_name_that_has_just_become_foreign_loses_no_record, 0, 2)
{
    expect(1, WEB, ALL, "kept");
    zone.records[zone.count++] = strangers[_i];
    node("n1", DOWN);
    expect(1, WEB, arena_printf(&f.arena, "%s " ALL, strangers[_i].value), "foreign");
}

TEST(a_lost_host_takes_four_calls)
{
    expect(1, WEB, ALL, "kept");
    zone.calls = 0;
    node("n1", DOWN);
    expect(600, WEB, H2 " " H3, "kept");
    ck_assert_uint_eq(zone.calls, 4);
}

TEST(an_alias_shares_the_verdict_of_its_name)
{
    by_hand("alias.example.com", "CNAME", "Web.example.com.");
    route("alias", "alias.example.com");
    expect(1, "alias.example.com", "Web.example.com.", "kept");
    ck_assert(dns_names_follow(f.s, store_node(f.s, "n2")));
    node("n1", DOWN);
    ck_assert_int_eq(judge("alias.example.com").kind, VERDICT_DEAD);
    by_hand("loop.example.com", "CNAME", "loop.example.com.");
    route("loop", "loop.example.com");
    expect(1, "loop.example.com", "loop.example.com.", "foreign");
}

TEST(a_name_is_taken_from_under_a_foreign_wildcard)
{
    by_hand("*.example.com", "A", H1);
    by_hand("*.example.com", "A", H2);
    by_hand("*.example.com", "A", H3);
    expect(1, WEB, "", "foreign");
    ck_assert_int_eq(configure("take_over=true"), 0);
    expect(1, WEB, ALL, "kept");
}

TEST(the_clusters_wildcard_covers_a_name)
{
    route("any", "*.example.com");
    expect(1, "*.example.com", ALL, "kept");
    route("late", "late.example.com");
    node("n1", DOWN);
    expect(1, "late.example.com", "", "kept");
    ck_assert_str_eq(judge("late.example.com").detail, H2 ", " H3);
    ck_assert(dns_names_follow(f.s, store_node(f.s, "n2")));
    ck_assert_int_eq(configure("remove=true"), -ERR_PRECONDITION);
}

TEST(only_own_records_go_with_their_route)
{
    expect(1, WEB, ALL, "kept");
    by_hand(WEB, "A", "192.0.2.1");
    remove_web();
    pass_s(59);
    ck_assert_uint_eq(zone.count, 4);
    pass_s(2);
    ck_assert_str_eq(records(WEB), "192.0.2.1");
    ck_assert_ptr_null(dns_name_find(f.s, WEB));
}

TEST_LOOP(a_record_that_is_gone_is_not_removed_again, 0, 2)
{
    expect(1, WEB, ALL, "kept");
    zone.loses_leader = _i == 1;
    zone.records[0].value = H1 "0";
    remove_web();
    pass_s(300);
    ck_assert_str_eq(records(WEB), H1 "0");
    ck_assert_ptr_null(dns_name_find(f.s, WEB));
}

TEST(an_old_list_of_the_other_family_justifies_no_removal)
{
    node("n1", LABEL "2001:db8::1");
    expect(120, WEB, "2001:db8::1 " H2 " " H3, "kept");
    zone.records[0] = zone.records[--zone.count];
    node("n1", DOWN);
    expect(1, WEB, H2 " " H3, "kept");
}

/* ---- the provider ---- */

TEST(a_failing_name_is_retried_slowly_and_blocks_no_other)
{
    zone.broken = WEB;
    route("shop", "shop.example.com");
    expect(3600, WEB, "", "failed");
    expect(0, "shop.example.com", ALL, "kept");
    ck_assert_uint_lt(zone.calls, 50);
    zone.broken = NULL;
    expect(300, WEB, ALL, "kept");
}

TEST(a_change_without_effect_is_a_failure)
{
    zone.ignores = true;
    expect(10, WEB, "", "failed");
}

TEST(calls_are_bounded_and_a_lost_host_comes_first)
{
    for (unsigned i = 0; i < 30; i++)
        route(arena_printf(&f.arena, "s%u", i), arena_printf(&f.arena, "s%u.example.com", i));
    pass_s(30);
    ck_assert_uint_le(zone.calls, (DNS_BURST_MS + 30000) / DNS_CALL_MS);
    pass_s(3000);
    change_leader();
    node("n1", DOWN);
    pass_s(30);
    ck_assert_uint_eq(zone.count, 31 * (size_t)2);
}

TEST(the_pace_counts_what_the_requests_cost)
{
    zone.cost_ms = DNS_BURST_MS / 4;
    pass_s(1);
    ck_assert_uint_eq(zone.calls, 4);
}

TEST(a_rate_limit_stops_the_calls_of_all_names)
{
    zone.broken = WEB;
    zone.pause_ms = 100 * 1000;
    expect(1, WEB, "", "failed");
    zone.broken = NULL;
    route("other", "other.example.com");
    node("n1", DOWN);
    pass_s(98);
    ck_assert_uint_eq(zone.calls, 1);
    expect(2, WEB, H2 " " H3, "kept");
}

TEST_LOOP(a_proxy_is_remembered_without_route_records_or_leader, 0, 2)
{
    zone.traits = MESSAGE_NEW(&f.arena, dns_traits);
    zone.traits->proxied = _i == 1;
    zone.traits->ttl_seconds = 300;
    expect(1, WEB, ALL, "kept");
    ck_assert_ptr_null(dns_name_find(f.s, WEB)->traits);
    store_tx_raise(f.tx, LEVEL_7);
    apply();
    pass_s(1);
    ck_assert_uint_eq(dns_names_ttl_s(f.s), _i == 1 ? 60 : 300);
    zone.traits = NULL;
    remove_web();
    pass_s(100);
    ck_assert_uint_eq(zone.count, 0);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_DNS_NAME), _i);
    route("www", "www.example.com");
    by_hand("www.example.com", "CNAME", WEB);
    expect(1, "www.example.com", WEB, "foreign");
    change_leader();
    route("web", WEB);
    expect(1, WEB, ALL, "kept");
    ck_assert_int_eq(zone.exposed == 0, _i);
}

/* ---- the settings ---- */

TEST(a_restored_cluster_changes_nothing_unasked)
{
    expect(1, WEB, ALL, "kept");
    edit(SKEP__KIND__KIND_CLUSTER, "c", "generation=2");
    node("n1", DOWN);
    ck_assert_int_eq(configure(SETTINGS), 0);
    expect(3600, WEB, ALL, "paused");
    ck_assert(!dns_names_follow(f.s, store_node(f.s, "n2")));
    ck_assert_int_eq(configure("take_over=true"), 0);
    expect(1, WEB, H2 " " H3, "kept");
    add(MESSAGE_NEW(&f.arena, backup_repository), "id=b rehearsal=true");
    ck_assert_int_eq(configure("take_over=true"), -ERR_PRECONDITION);
    node("n2", DOWN);
    expect(1, WEB, H2 " " H3, "paused");
}

TEST(the_records_outlast_the_settings)
{
    expect(1, WEB, ALL, "kept");
    ck_assert_int_eq(configure("remove=true"), 0);
    expect(3600, WEB, ALL, "");
    ck_assert_ptr_null(dns_name_find(f.s, WEB));
}

TEST(reads_lack_the_credentials)
{
    const Skep__Cluster *shown =
        kind_info(SKEP__KIND__KIND_CLUSTER)->redact(&f.arena, store_cluster(f.s));

    ck_assert_str_eq(shown->dns->provider, "ddns");
    ck_assert_uint_eq(shown->dns->n_env, 0);
}

static const char *const wrong_settings[] = {
    "settings.provider=--help",
    "settings.provider=gandi",
    "settings.provider=rfc2136 settings.env[0].key=LEXICON_RFC2136_AUTH_TOKEN",
    "settings.zones[0]=*.example.com",
    "settings.zones[0]=-x.example.com",
    "settings.zones[0]=.",
    "settings.env[0].key=PYTHONPATH settings.env[0].value=hush",
    "settings.env[0].key=LEXICON_DDNS_hush=",
    "settings.env[0].key=LEXICON_TTL settings.env[0].value=hush",
};

TEST_LOOP(wrong_settings_are_refused, 0, (int)ARRAY_LEN(wrong_settings))
{
    ck_assert_int_eq(configure(wrong_settings[_i]), -ERR_INVALID);
    ck_assert_ptr_null(strstr(f.e.message, "hush"));
}

TEST(another_provider_needs_its_own_env_file)
{
    ck_assert_int_eq(configure("settings.provider=hetzner"), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(f.e.message, "those of hetzner with --env-file"));
}

TEST(the_hosts_keep_the_records_of_a_family_whose_address_has_not_arrived)
{
    expect(1, WEB, ALL, "kept");
    edit(
        SKEP__KIND__KIND_CLUSTER, "c",
        "floating[0].address=203.0.113.9 floating[1].address=2001:db8::9 floating[1].arrived=true");
    expect(1, WEB, "2001:db8::9 " ALL, "pending");
}
