/* The leader's list of problems, and its metrics. */
#include "managerd/health/core/problems/problems.h"

#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/message.h"
#include "common/model/level.h"
#include "common/tls/x509.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/health/core/timeline/timeline.h"
#include "managerd/health/object_metrics.h"
#include "managerd/https/core/record.h"
#include "managerd/https/core/traffic/traffic.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/dns_names.h"
#include "test/lib/fixture.h"
#include "test/lib/situations.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/unit/managerd/health/core/problems/faults.h"

static struct fixture f;
static struct problems p;
static struct traffic traffic;
static struct problem_facts facts;
static struct problem_manager managers[3];
static Skep__ClusterHealthResponse health;

static void setup(void)
{
    fixture_init(&f, 1);
    skep__cluster_health_response__init(&health);
    facts = (struct problem_facts){ .store = f.s, .health = &health, .managers = managers };
    facts.timeline = timeline_new();
}

static void teardown(void)
{
    problems_deinit(&p);
    timeline_free(facts.timeline);
    traffic_deinit(&traffic);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static void on_event(void *ctx, const struct store_event *ev)
{
    problems_on_event(ctx, ev);
}

static void *with(void *message, const char *assignments)
{
    if (assignments != NULL)
        spec_set_all(message, &f.arena, assignments);
    return message;
}

static void add(void *object, const char *assignments)
{
    store_tx_create(f.tx, with(object, assignments));
    ck_assert_msg(fixture_apply(&f, on_event, &p) == 0, "%s", f.e.message);
}

static void change(Skep__Kind kind, const char *id, const char *assignments)
{
    store_tx_update(f.tx, with(fixture_edit(&f, kind, id), assignments), 0, 0);
    ck_assert_msg(fixture_apply(&f, on_event, &p) == 0, "%s", f.e.message);
}

static void add_certificate(const char *assignments)
{
    const struct acme_settings settings = record_settings(&f.arena, f.s);
    Skep__Certificate c = record_under(NULL, &settings);

    add(with(&c, "id=cert name=web.test"), assignments);
}

static void add_own_certificate(const char *name, int64_t left_ns)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), pem = BUF_INIT(X509_PEM_BYTES_MAX);
    Skep__Secret secret = SKEP__SECRET__INIT;

    ck_assert_int_eq(x509_generate_key(&key, NULL), 0);
    ck_assert_int_eq(
        x509_create_root(buf_str(&key), NOW_NS + left_ns - X509_ROOT_LIFE_NS, &pem, NULL), 0);
    spec_set_all(&secret.base, &f.arena,
                 arena_printf(&f.arena, "id=%s spec.annotations.name=%s", name, name));
    secret.spec->data = (ProtobufCBinaryData){ pem.size, pem.data };
    add(&secret, NULL);
}

static void *anonymous_volume(const char *assignments)
{
    Skep__Volume *v =
        with(MESSAGE_NEW(&f.arena, volume), "spec.annotations.name=anon anonymous=true");

    v->id = fixture_str(&f, volume_new_id("anon", &f.prng).s);
    return with(v, assignments);
}

static void fail_requests(void)
{
    const struct traffic_counts counts = { .failures = { 20 } };
    Skep__RouteCounts *route =
        with(traffic_counts_pack(&f.arena, &counts), "service_id=s1 route=web.test");

    (void)traffic_take(&traffic, f.s, "n1",
                       &(Skep__TrafficReportRequest){ .routes = &route, .n_routes = 1 }, 60000);
    facts.now_ms = 80000;
    facts.traffic = &traffic;
    traffic_advance(&traffic, facts.now_ms);
}

static void add_mirror(const struct row *r)
{
    f.wall_ns = r->mirror_is_new ? NOW_NS : f.wall_ns;
    add(with(MESSAGE_NEW(&f.arena, mirror),
             SIDE(0, 1) SIDE(1, 2) "id=d spec.annotations.name=web active_node_id=n1 "
                                   "formatted=true size_bytes=1000 spec.size_bytes=1000"),
        r->mirror);
}

static void build(const struct row *r)
{
    Skep__Network network = SKEP__NETWORK__INIT;
    Skep__Volume volume = SKEP__VOLUME__INIT;

    f.wall_ns = HOUR_NS;
    add(fixture_cluster(&f, "c"), r->cluster);
    f.wall_ns = NOW_NS - 30 * MINUTE_NS;
    for (unsigned i = 0; i < ARRAY_LEN(managers); i++) {
        const char *id = arena_printf(&f.arena, "n%u", i + 1);
        Skep__Node *node = fixture_node(&f, id, arena_printf(&f.arena, "m%u", i + 1));

        add(with(node, "status.state=NODE_READY description.feature_level=5"),
            i == 1 ? r->node : NULL);
        with(&health,
             arena_printf(&f.arena, "nodes[%u].node_id=%s nodes[%u].tasks_checked=true", i, id, i));
        managers[i] = (struct problem_manager){ .node_id = id,
                                                .self = i == 0,
                                                .voter = true,
                                                .unreachable = (r->unreachable >> i & 1) != 0,
                                                .answered = (r->silent >> i & 1) == 0,
                                                .has_reserve = (r->reserve >> i & 1) != 0,
                                                .disk_full = (r->full >> i & 1) != 0 };
    }
    managers[1].error = r->manager_error;
    managers[1].lacks = r->manager_lacks;
    facts.manager_count = ARRAY_LEN(managers);
    facts.load = r->load;
    facts.commit_wait_ms = r->commit_wait_ms;
    ck_assert_int_eq(problem_peers_are_short(&facts), r->peers_short);
    facts.no_leader = r->no_leader;
    with(&health, r->health);
    add(with(&network, "id=net spec.annotations.name=back"), r->network);
    add(with(&volume, "id=v spec.annotations.name=data holder.node_id=n2 claims[0].service=web "
                      "claims[0].slot=1 seen_on=n2"),
        r->volume);
    add(fixture_service(&f, "s1", "web", 1), r->service);
    add(with(fixture_task(&f, "t1", "s1", 1), RUNS), r->task);
    if (r->left != NULL) {
        add(anonymous_volume("holder.node_id=n1 claims[0].service=web claims[0].slot=1"), NULL);
        add(anonymous_volume("holder.node_id=n2 holder.hostname=m2 released=true"), r->left);
    }
    if (r->certificate != NULL)
        add_certificate(r->certificate);
    if (r->dns_name != NULL)
        add(with(MESSAGE_NEW(&f.arena, dns_name),
                 arena_printf(&f.arena, "name=web.test id=%s", dns_name_id("web.test").s)),
            r->dns_name);
    if (r->receiver != NULL)
        add(with(MESSAGE_NEW(&f.arena, receiver), "id=r name=chat"), r->receiver);
    if (r->repository != NULL)
        add(with(MESSAGE_NEW(&f.arena, backup_repository), "id=b"), r->repository);
    if (r->run != NULL)
        add(with(MESSAGE_NEW(&f.arena, backup_run), "id=run"), r->run);
    if (r->mirror != NULL)
        add_mirror(r);
    if (r->requests_fail)
        fail_requests();
    if (r->own_left_ns != 0)
        add_own_certificate("own", r->own_left_ns);
}

/* Returns "CODE:NAME" for each problem, with "!" if it is critical. */
static const char *text_of(Skep__Problem **list, size_t count)
{
    const char *text = "";

    for (size_t i = 0; i < count; i++)
        text = arena_printf(&f.arena, "%s%s%s:%s%s", text, i > 0 ? " " : "", list[i]->code,
                            list[i]->name,
                            list[i]->severity == SKEP__PROBLEM__SEVERITY__CRITICAL ? "!" : "");
    return text;
}

static void check_at(int64_t now_ns)
{
    facts.now_ns = now_ns;
    problems_check(&p, &facts);
}

static void expect(int minute, const char *open, const char *recent)
{
    check_at(NOW_NS + minute * MINUTE_NS);
    const char *listed = text_of(p.list->open, p.list->n_open);

    if (p.list->n_upcoming > 0)
        listed =
            arena_printf(&f.arena, "%s; %s", listed, text_of(p.list->upcoming, p.list->n_upcoming));
    ck_assert_str_eq(listed, open);
    ck_assert_str_eq(text_of(p.list->recent, p.list->n_recent), recent);
}

TEST(a_dns_problem_counts_all_names_of_its_service)
{
    build(&(struct row){ .cluster = DNS "1",
                         .service = ROUTE "spec.https.routes[1]=a.web.test:80 "
                                          "spec.https.routes[2]=a.web.test/x:80 "
                                          "spec.https.routes[3]=b.web.test:80 "
                                          "spec.https.routes[4]=c.web.test:80" });
    expect(0, "dns-not-kept:web", "");
    ck_assert_str_eq(p.list->open[0]->summary, "has DNS records that are not kept for a.web.test, "
                                               "b.web.test, c.web.test and 1 more");
}

TEST(a_missing_certificate_does_not_hide_records_that_lead_nowhere)
{
    build(&(struct row){ .cluster = DNS "1",
                         .service = ROUTE,
                         .node = PUBLIC,
                         .certificate = "error=oops reason=140",
                         .dns_name = KEPT "192.0.2.9" });
    expect(0, "dns-wrong:web!", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->summary, "no valid certificate"));
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "still sent to 192.0.2.9"));
}

/* A shared name has the certificate of its first service, so one service's names can differ. */
TEST(a_warning_does_not_hide_a_later_name_that_is_critical)
{
    build(&(struct row){ .service = OWN " spec.https.routes[1]=www.test/x:80",
                         .own_left_ns = 13 * DAY_NS });
    expect(0, "own-certificate-expiring:web", "");
    add_own_certificate("old", -HOUR_NS);
    add(fixture_service(&f, "s0", "api", 0),
        "spec.https.routes[0]=www.test:80 spec.https.certificate=old");
    expect(0, "own-certificate-expiring:api! own-certificate-expiring:web!", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[1]->summary, "web.test, and needs"));
    ck_assert_ptr_nonnull(strstr(p.list->open[1]->detail, "old has expired"));
}

TEST_LOOP(each_fault_is_listed_once, 0, ARRAY_LEN(rows))
{
    const struct row *r = &rows[_i];

    build(r);
    expect(0, r->open, "");
    expect(0, r->open, "");
    ck_assert(p.list->frozen == r->frozen);
    ck_assert_uint_eq(p.list->n_unchecked, r->unchecked != NULL);
    if (r->unchecked != NULL)
        ck_assert_ptr_nonnull(strstr(p.list->unchecked[0], r->unchecked));
    if (r->cause != NULL)
        ck_assert_str_eq(p.list->open[0]->cause, r->cause);
}

TEST(a_hanging_disk_is_shown_although_the_managers_cannot_store_that)
{
    build(&(struct row){ .mirror = "" });
    facts.keeper = keeper_new();
    (void)keeper_report(
        facts.keeper, "n2",
        with(MESSAGE_NEW(&f.arena, mirror_report), "statuses[0].id=d statuses[0].progress=HANGS"));
    expect(0, "mirror-disk-hangs:web!", "");
    keeper_free(TAKE_PTR(facts.keeper));
}

TEST(a_path_that_fails_for_a_port_in_use_is_not_blamed_on_a_firewall)
{
    build(&(struct row){ .health = PATH(0, n2) PATH(1, n1),
                         .node = "description.network.closed_ports[0].reason=busy "
                                 "description.network.closed_ports[0].service_id=net" });
    expect(0, "path-failing:m1! node-impaired:m2", "");
    ck_assert_str_eq(p.list->open[0]->detail, "On m2, busy.");
}

#define BUSY                                                                                       \
    "description.network.closed_ports[0].reason=busy "                                             \
    "description.network.closed_ports[0].service_id=s1"

static const struct {
    struct row row;
    const char *text;
} wordings[] = {
    { { .node = DOWN "status.reason=73" /* ENGINE_DOWN */ }, "is not ready: " },
    { { .node = DOWN "status.reason=70" /* NODE_DOWN */ }, "skep-agentd  # on m2" },
    { { .node = BUSY }, "service web; free the port" },
    { { .service = "update_status.state=PAUSED" }, "has a paused update: " },
    { { .service = "update_status.state=PAUSED", .task = FAILS },
      "update, and no healthy replica" },
    { { .task = "status.unhealthy=true status.unready=true" }, "has 0 of 1 replica healthy" },
    { { .mirror = "sides[1].state=STALE unsynced_bytes=3MiB" }, "m2 is catching up, with 3MiB" },
    { { .mirror = "sides[0].went_back.count=1 sides[0].stamp.written_at=1h" },
      "T00:00:00Z instead of 1970-01-01T01:00:00Z" },
    { { .mirror = "went_back_host=m1,m2 went_back_at=999h" }, "on each of m1,m2 lacked" },
    { { .mirror = "sides[0].went_back.count=1 sides[0].stamp.written_at=1h "
                  "sides[1].went_back.count=1 sides[1].stamp.written_at=1h" },
      "so put the newer disk back" },
    { { .mirror = "sides[0].went_back.count=1 sides[1].state=STALE sides[1].whole=false" },
      "Every current copy has gone back" },
    { { .mirror = "sides[1].node_id=gone" }, "m2 was removed. It gets a second copy when" },
    { { .mirror = "used_bytes=1000" }, "is full: It has 0B free" },
    { { .mirror = LOST " in_doubt=true sides[0].whole=false" }, "delete its leftover disk" },
    { { .node = BUSY, .service = "spec.endpoint.ports[0].published_port=4782" },
      "service web; 4782/tcp is Skep's own" },
    { { .health = FAULT "PORT_CLOSED nodes[0].task_faults[0].protocol=PROTOCOL_UDP" },
      "refuses datagrams" },
    { { .service = MOUNT, .repository = DATA BAD }, "Oops. The data is on m2. The last" },
    { { .node = FLOAT "held=true description.floating.statuses[1].address=fd00::9",
        .cluster = FLOATS "spec.floating.hook=h floating[0].hook_error=oops floating[1].node_id=n2 "
                          "spec.floating.addresses[1]=fd00::9 floating[1].address=fd00::9 "
                          "floating[1].hook_error=oops" },
      "192.0.2.9 to m2, and cannot send fd00::9" },
    { { .node = FLOAT "held=true",
        .cluster = FLOATS "spec.floating.hook=h floating[0].hook_error=oops" },
      "The leader m1 keeps calling" },
};

TEST_LOOP(a_problem_says_where_and_what_to_do, 0, ARRAY_LEN(wordings))
{
    build(&wordings[_i].row);
    check_at(NOW_NS);
    ck_assert_uint_eq(p.list->n_open, 1);
    const char *text =
        arena_printf(&f.arena, "%s: %s", p.list->open[0]->summary, p.list->open[0]->detail);

    ck_assert_msg(strcasestr(text, wordings[_i].text) != NULL, "%s", text);
}

TEST(a_lost_mirror_with_a_former_side_advises_a_failover)
{
    build(&(struct row){
        .mirror = LOST " sides[0].hostname=gone former_sides[0].created=true "
                       "former_sides[0].node_id=n3 "
                       "former_sides[0].hostname=m3 former_sides[0].whole=true",
        .volume = arena_printf(&f.arena, "mirror_id=d id=%s", volume_new_id("data", &f.prng).s) });
    Skep__Node *node = (Skep__Node *)message_clone_arena(&f.arena, &store_node(f.s, "n3")->base);

    node->description->feature_level = LEVEL_NEWEST;
    node->description->mirrors = NULL;
    store_tx_update(f.tx, &node->base, 0, 0);
    store_tx_raise(f.tx, LEVEL_NEWEST);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    expect(0, "mirror-unavailable:web!", "");
    ck_assert_str_eq(p.list->open[0]->command, "ctl volume failover data --from m3");
}

TEST(hosts_that_refuse_a_floating_address_alike_share_a_sentence)
{
    build(&(struct row){ .cluster =
                             "spec.floating.addresses[0]=192.0.2.9 floating[0].address=192.0.2.9",
                         .node = FLOAT "error=used" });
    change(SKEP__KIND__KIND_NODE, "n3", FLOAT "error=used");
    expect(0, "floating-address-unserved:default!", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "; m2 and m3 cannot have it: used."));
}

TEST(a_node_that_cannot_make_backups_is_a_warning_only_if_it_has_data)
{
    build(&(struct row){
        .service = MOUNT, .repository = "", .health = LACKS " nodes[2].lacks.text=oops" });
    expect(0, "node-unprepared:m2 node-unprepared:m3", "");
    ck_assert_int_eq(p.list->open[1]->severity, SKEP__PROBLEM__SEVERITY__NOTICE);
    ck_assert_int_eq(p.list->open[0]->severity, SKEP__PROBLEM__SEVERITY__WARNING);
}

TEST(a_change_of_a_service_that_refuses_a_start_does_not_hide_its_restore)
{
    build(&(struct row){ .run = DAMAGED "ended_at=998h",
                         .service = MOUNT "run_state=RUN_STOPPED",
                         .volume = "missing=true" });
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.task.container.image=other");
    expect(0, "restore-unfinished:default", "");
}

static const struct {
    const char *problem;
    struct row cluster;
    bool unchecked;
} absences[] = {
    { "code=port-closed id=s1", { .health = "nodes[0].tasks_checked=false" }, true },
    { "code=port-closed id=s1", { .health = "nodes[1].tasks_checked=false" }, false },
    { "code=manager-disk-full kind=node id=n2", { .silent = 2 }, true },
    { "code=manager-disk-full kind=node id=n2", { .silent = 4 }, false },
    { "code=manager-unprepared kind=node id=n2", { 0 }, true },
    { "code=manager-unprepared kind=node id=n2", { .manager_lacks = "" }, false },
    { "code=node-unprepared kind=node id=n2", { 0 }, true },
    { "code=node-unprepared kind=node id=n2", { .health = "nodes[1].lacks.text=" }, false },
    { "code=node-unprepared kind=node id=n2", { .health = LACKS, .manager_lacks = "a" }, true },
    { "code=node-disk-full kind=node id=n2", { .node = DOWN }, true },
    { "code=node-down kind=node id=n2", { .node = DOWN DRAINED }, false },
    { "code=node-down kind=node id=removed", { 0 }, false },
    { "code=proxy-failed id=s1", { .health = "nodes[1].node_id=other" }, true },
    { "code=proxy-failed id=s1", { .node = DOWN }, false },
    { "code=standby-old id=v", { .node = DOWN }, true },
    { "code=cluster-backup-old", { 0 }, true },
    { "code=cluster-backup-old id=c", { .repository = "" }, false },
    { "code=volume-backup-old id=v", { .service = MOUNT, .repository = "" }, false },
    { "code=volume-backup-old id=v", { .service = MOUNT, .repository = "error=oops" }, true },
    { "code=volume-backup-old id=v", { .service = MOUNT, .repository = "", .node = DOWN }, true },
    { "code=backup-no-room kind=node id=n2", { .repository = "", .run = "" }, true },
};

TEST_LOOP(an_unchecked_problem_has_not_ended, 0, ARRAY_LEN(absences))
{
    Skep__Problem problem = SKEP__PROBLEM__INIT;

    build(&absences[_i].cluster);
    ck_assert(problem_is_unchecked(&facts, with(&problem, absences[_i].problem)) ==
              absences[_i].unchecked);
}

#define NAME(constant, name, kind, severity) name,
TEST(each_code_is_tested_and_documented)
{
    static const char *const names[] = { PROBLEM_CODES(NAME) };
    CLEANUP_BUF struct buf page = BUF_INIT(1 << 20);

    ck_assert_int_eq(buf_read_file(&page, "docs/reference/problems.md", NULL), 0);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        bool tested = false;

        for (size_t k = 0; k < ARRAY_LEN(rows); k++)
            tested |= strstr(rows[k].open, names[i]) != NULL;
        ck_assert_msg(tested && strstr(buf_str(&page), names[i]) != NULL, "%s", names[i]);
    }
}

TEST(a_lost_volume_is_listed_with_the_age_of_its_backup)
{
    build(&(struct row){ .node = DOWN DRAINED,
                         .service = MOUNT,
                         .repository =
                             DATA "records[0].item.type=VOLUME records[0].item.name=data "
                                  "records[0].item.hostname=m2 records[0].succeeded_at=997h",
                         .volume = "holder.hostname=m2" });
    expect(0, "volume-unavailable:data!", "");
    ck_assert_ptr_nonnull(
        strstr(p.list->open[0]->detail,
               "run 'ctl backup restore --volume data@m2' to use the backup from 3 hours ago"));
}

TEST(a_volume_with_other_data_is_listed_with_the_way_back)
{
    build(&(struct row){ .service = MOUNT,
                         .repository = DATA GOOD FORMER
                         "records[0].item.name=data records[0].item.hostname=m2" });
    expect(0, "volume-data-changed:data", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->summary, "has lost almost all"));
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "--volume data@m2 --at old'"));
}

TEST(the_way_back_names_all_that_it_takes_back)
{
    build(&(struct row){
        .service = MOUNT
        "spec.task.container.mounts[1].type=VOLUME spec.task.container.mounts[1].source=uploads",
        .repository = DATA GOOD FORMER
        "records[0].item.name=data records[0].item.hostname=m2 records[1].item.type=VOLUME "
        "records[1].item.name=uploads records[1].item.hostname=m2 records[2].item.type=VOLUME "
        "records[2].item.name=other records[2].item.hostname=m2" });
    expect(0, "volume-data-changed:data", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "old' (which also takes back uploads)"));
}

TEST(the_advice_for_a_gap_ends_its_problem)
{
    build(&(struct row){ .service = FOLDER, .repository = "" });
    expect(0, "not-backed-up:web", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "--backup-volume-add /d=off web"));
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.backup.volumes[0]=/d=off");
    check_at(NOW_NS + MINUTE_NS);
    ck_assert_ptr_null(strstr(text_of(p.list->open, p.list->n_open), "not-backed-up"));
}

TEST(a_failed_repository_does_not_end_the_problem_of_a_volume)
{
    build(&(struct row){ .service = MOUNT, .repository = DATA BAD });
    expect(0, "volume-backup-old:data", "");
    change(SKEP__KIND__KIND_BACKUP_REPOSITORY, "b", "error=oops");
    expect(1, "backup-failed:default", "");
}

TEST(a_repeated_restore_ends_the_problem)
{
    build(&(struct row){ .run = RESTORE "error=oops ended_at=999h30m",
                         .service = "run_state=RUN_STOPPED" });
    add(MESSAGE_NEW(&f.arena, backup_run), "type=RESTORE id=other started_at=1h ended_at=2h");
    expect(0, "restore-unfinished:default", "");
    add(MESSAGE_NEW(&f.arena, backup_run), RESTORE "id=again started_at=1h ended_at=2h");
    expect(1, "", "restore-unfinished:default");
}

TEST(a_problem_starts_ends_returns_and_expires)
{
    build(&(struct row){ .full = 2 });
    expect(0, "manager-disk-full:m2!", "");
    expect(1, "manager-disk-full:m2!", "");
    managers[1].disk_full = false;
    expect(2, "", "manager-disk-full:m2!");
    ck_assert_int_eq(p.list->recent[0]->started_at, NOW_NS);
    ck_assert_int_eq(p.list->recent[0]->ended_at, NOW_NS + 2 * MINUTE_NS);
    managers[1].disk_full = true;
    expect(3, "manager-disk-full:m2!", "");
    ck_assert_int_eq(p.list->open[0]->started_at, NOW_NS + 3 * MINUTE_NS);
    managers[1].disk_full = false;
    expect(4, "", "manager-disk-full:m2!");
    expect(63, "", "manager-disk-full:m2!");
    expect(65, "", "");
}

TEST_LOOP(only_the_first_copy_of_a_mirror_is_an_ordinary_wait, 0, 2)
{
    build(&(struct row){
        .mirror = _i == 0 ? "sides[1].state=STALE unsynced_bytes=1"
                          : "sides[1].state=STALE unsynced_bytes=1 compared.started_at=1h" });
    expect(0, "mirror-syncing:web", "");
    ck_assert_uint_eq(timeline_all(facts.timeline, f.s, &f.arena).count, _i);
}

TEST(a_kill_is_recent_after_the_recovery_and_under_the_next_leader)
{
    build(&(struct row){ .task = KILLED });
    expect(0, "out-of-memory:web!", "");
    add(fixture_task(&f, "t2", "s1", 1), RUNS " attempt=2");
    expect(1, "", "out-of-memory:web!");
    problems_deinit(&p);
    expect(2, "", "out-of-memory:web!");
    expect(3, "", "out-of-memory:web!");
    expect(62, "", "");
}

TEST_LOOP(a_service_that_is_well_is_judged_only_after_a_change, 0, 3)
{
    build(&rows[0]);
    expect(0, "", "");
    ck_assert_uint_eq(p.tasks_judged, 1);
    expect(1, "", "");
    ck_assert_uint_eq(p.tasks_judged, 0);
    if (_i == 0) {
        change(SKEP__KIND__KIND_NODE, "n1", DOWN);
        expect(2, "node-down:m1! replicas-missing:web!", "");
    } else if (_i == 1) {
        change(SKEP__KIND__KIND_SERVICE, "s1", "update_status.state=PAUSED");
        expect(2, "update-failed:web", "");
    } else {
        add(fixture_task(&f, "t2", "s1", 1), FAILS "attempt=2");
        expect(2, "", "task-failed:web");
    }
}

TEST(a_node_that_awaits_its_engine_is_connected_but_runs_no_replica)
{
    build(&rows[0]);
    expect(0, "", "");
    change(SKEP__KIND__KIND_NODE, "n1",
           arena_printf(&f.arena, "status.state=NODE_DISCONNECTED status.reason=%d",
                        (int)REASON(AWAITS_ENGINE)));
    expect(1, "replicas-missing:web! node-disconnected:m1", "");
    ck_assert_ptr_nonnull(strstr(p.list->open[0]->detail, "engine has not answered"));
    ck_assert_str_eq(p.list->open[1]->summary, "is not ready");
}

static bool blames_the_agent(int64_t now_ns)
{
    size_t count = 0;

    check_at(now_ns);
    for (size_t i = 0; i < p.list->n_open; i++)
        count += strstr(p.list->open[i]->detail, "its agent does not. Run 'systemctl") != NULL;
    ck_assert(count == 0 || count == 2); /* the node, and its volume */
    return count > 0;
}

/* The facts' own list of heartbeats has no checks. */
static const Skep__NodeHealth *whole_heartbeat(void *ctx, const char *node_id,
                                               uint64_t *ret_heard_ms)
{
    *ret_heard_ms = 0;
    return strcmp(node_id, "n1") == 0 ? ctx : NULL;
}

TEST(a_host_that_answers_without_its_agent_is_told_from_a_dead_one)
{
    static Skep__NodeHealth beat;
    static struct core_env env;

    skep__node_health__init(&beat);
    env = (struct core_env){ .store = f.s, .heartbeat = whole_heartbeat, .dispatcher_ctx = &beat };
    facts.env = &env;
    build(&(struct row){ .service = MOUNT,
                         .volume = "",
                         .node = arena_printf(&f.arena, DOWN "status.since=1000h status.reason=%d",
                                              (int)REASON(NODE_DOWN)) });
    ck_assert(blames_the_agent(NOW_NS));
    managers[1].unreachable = true;
    with(&beat, "checks[0].kind=PATH checks[0].node_id=n2");
    ck_assert(!blames_the_agent(NOW_NS));
    ck_assert(blames_the_agent(NOW_NS + MINUTE_NS));
    with(&beat, "checks[0].result=FAILS");
    ck_assert(!blames_the_agent(NOW_NS + MINUTE_NS));
}

TEST(only_a_later_heartbeat_shows_that_the_host_of_a_silent_manager_is_on)
{
    static Skep__NodeHealth beat = SKEP__NODE_HEALTH__INIT;
    static struct core_env env = { .heartbeat = whole_heartbeat, .dispatcher_ctx = &beat };

    build(&(struct row){ .unreachable = 1 });
    facts.env = &env;
    for (int i = 0; i < 3; i++) {
        facts.now_ms = i == 1 ? 6000 : 1000; /* the age of the heartbeat */
        check_at(NOW_NS + i * 5 * TEXT_NS_PER_S);
        ck_assert_int_eq(strstr(p.list->open[0]->detail, "still heard") != NULL, i == 2);
        ck_assert_int_eq(strstr(p.list->open[0]->detail, "Check that the host") != NULL, i < 2);
    }
}

TEST(replicas_without_their_agent_have_a_cause_of_their_own)
{
    build(
        &(struct row){ .task = "node_id=n2", .node = DOWN "status.since=1000h status.reason=70" });
    check_at(NOW_NS + 10 * MINUTE_NS);
    const Skep__Problem *last = p.list->open[p.list->n_open - 1];

    ck_assert_str_eq(last->code, "replicas-missing");
    ck_assert_str_eq(last->cause, CAUSE_AGENT_SILENT);
}

TEST(the_limit_keeps_the_worst_and_ends_nothing)
{
    build(&rows[0]);
    for (int i = 0; i < PROBLEMS_OPEN_MAX; i++)
        add(fixture_node(&f, arena_printf(&f.arena, "w%d", i), "w"),
            arena_printf(&f.arena, "status.state=NODE_DISCONNECTED status.message=%01200d", i));
    check_at(NOW_NS);
    managers[1].disk_full = true;
    check_at(NOW_NS);
    ck_assert_str_eq(p.list->open[0]->code, "manager-disk-full");
    ck_assert_uint_eq(strlen(p.list->open[1]->detail), PROBLEM_TEXT_BYTES_MAX);
    ck_assert_uint_eq(p.list->n_open, PROBLEMS_OPEN_MAX);
    ck_assert_uint_eq(p.list->open_omitted, 1);
    ck_assert_str_eq(text_of(p.list->recent, p.list->n_recent), "");
    for (int i = 0; i < PROBLEMS_OPEN_MAX; i++)
        change(SKEP__KIND__KIND_NODE, arena_printf(&f.arena, "w%d", i), "status.state=NODE_READY");
    check_at(NOW_NS);
    ck_assert_uint_eq(p.list->n_recent, PROBLEMS_RECENT_MAX);
}

static void add_tasks(const struct situation_objects *o, uint64_t spec_version)
{
    for (size_t i = 0; i < o->task_count; i++) {
        f.wall_ns = o->tasks[i]->status->applied_at - TEXT_NS_PER_S;
        if (o->tasks[i]->spec_version == spec_version)
            add(o->tasks[i], NULL);
    }
}

static void store_situation(const struct situation_objects *o)
{
    Skep__Service old = *o->service;

    for (size_t i = 0; i < ARRAY_LEN(o->nodes); i++)
        add(o->nodes[i], NULL);
    old.spec = o->revisions[0]->spec;
    f.index = SITUATION_OLD_SPEC - 1;
    add(&old, NULL);
    add_tasks(o, SITUATION_OLD_SPEC);
    f.index = SITUATION_SPEC - 1;
    ck_assert_msg(fixture_update(&f, o->service) == 0, "%s", f.e.message);
    add_tasks(o, SITUATION_SPEC);
}

TEST_LOOP(the_list_and_the_metrics_agree_with_the_verdict, 0, situation_count)
{
    const struct object_metrics_limits limits = { OBJECT_METRICS_ROWS, OBJECT_METRICS_TASKS };
    const struct situation *s = &situations[_i];
    enum verdict_state state = s->expected.state;
    CLEANUP_FREE char *text = NULL;
    size_t size, faults = 0, notices = 0;
    struct exposition x = { .out = open_memstream(&text, &size) };

    store_situation(situation_build(&f.arena, s));
    check_at(SITUATION_NOW_NS);
    object_metrics_write(&x, f.s, NULL, &limits, SITUATION_NOW_NS);
    object_metrics_write_problems(&x, p.list);
    ck_assert_int_eq(fclose(x.out), 0);
    const char *sample =
        arena_printf(&f.arena, "skep_service_state{service=\"web\",stack=\"\",state=\"%s\"} 1\n",
                     verdict_state_name(state));

    ck_assert_msg(strstr(text, sample) != NULL, "%s: no %s", s->name, sample);
    for (size_t i = 0; i < p.list->n_open; i++) {
        const Skep__Problem *found = p.list->open[i];

        ck_assert_ptr_nonnull(
            strstr(text, arena_printf(&f.arena, "skep_problem{code=\"%s\"", found->code)));
        if (found->severity == SKEP__PROBLEM__SEVERITY__NOTICE)
            notices++;
        else
            faults += strcmp(found->name, "web") == 0;
    }
    ck_assert_msg(
        faults == (verdict_health(state) == HEALTH_FAULTY || state == VERDICT_ROLLED_BACK) &&
            notices == (state == VERDICT_WAITING || state == VERDICT_CANARY),
        "%s: %s", s->name, text_of(p.list->open, p.list->n_open));
}

TEST(a_slow_leader_pauses_longer_between_checks)
{
    ck_assert_uint_eq(problems_pause_ms(300000, 300), 15000);
    ck_assert_uint_eq(problems_pause_ms(300000, 2000), 40000);
    ck_assert_uint_eq(problems_pause_ms(300000, 600000), 60000);
    ck_assert_uint_eq(problems_pause_ms(10, 600000), 0);
}

#define LOGS "ctl service logs --since 30s --tail 10 "

static const struct {
    const char *api, *node, *health, *text, *command;
} behind[] = {
    { .text = "not known.", .command = LOGS "web api db" },
    { .node = "description.engine_down=true",
      .text = "m2 is a host whose engine",
      .command = "systemctl status docker  # on m2" },
    { .health = "FROZEN", .text = "cause: db has a frozen task.", .command = "ctl why db" },
    { .health = "MEMORY_KILL", .text = "db had a process killed", .command = "ctl why db" },
    { "run_state=RUN_STOPPED", .text = "cause: api is stopped.", .command = "ctl why api" },
    { .node = "fitness.fault=PATH",
      .text = "m2 is a host",
      .command = "ctl node inspect --pretty m2" },
    { .node = "fitness.fault=PATH description.hostname=a;b",
      .text = "a;b is a host",
      .command = "ctl node inspect --pretty 'a;b'" },
    { .node = "fitness.fault=PATH description.hostname=m1",
      .text = "m1 is a host",
      .command = "ctl node inspect --pretty n2" },
    { .node = "fitness.fault=GATEWAY", .text = "not known", .command = LOGS "web api db" },
    { "spec.annotations.labels[0].key=com.docker.stack.namespace "
      "spec.annotations.labels[0].value=other",
      .text = "not known.", .command = LOGS "web" },
};

TEST_LOOP(failing_requests_name_what_is_behind_the_route, 0, ARRAY_LEN(behind))
{
    build(&(struct row){ .service = ROUTE "spec.task.networks[0].target=net",
                         .node = behind[_i].node,
                         .requests_fail = true });
    add(with(fixture_service(&f, "s2", "api", 1),
             "spec.task.networks[0].target=net spec.depends_on[0].service=db"),
        behind[_i].api);
    add(fixture_service(&f, "s3", "db", 1), NULL);
    add(fixture_service(&f, "s4", "apart", 0), NULL);
    add(fixture_task(&f, "t2", "s2", 1), RUNS " node_id=n2");
    add(fixture_task(&f, "t3", "s3", 1), RUNS);
    static struct core_env env = { .heartbeat = whole_heartbeat };

    if (behind[_i].health != NULL && strcmp(behind[_i].health, "MEMORY_KILL") == 0) {
        env.store = f.s;
        env.dispatcher_ctx = with(MESSAGE_NEW(&f.arena, node_health), "memory_kills[0].task_id=t3");
        facts.env = &env;
    } else if (behind[_i].health != NULL)
        with(&health, arena_printf(&f.arena, FAULT "%s nodes[0].task_faults[0].task_id=t3",
                                   behind[_i].health));
    check_at(NOW_NS);
    size_t at = 0;

    while (at + 1 < p.list->n_open && strcmp(p.list->open[at]->code, "requests-failing") != 0)
        at++;
    const Skep__Problem *found = p.list->open[at];

    ck_assert_str_eq(found->name, "web");
    ck_assert_str_eq(found->summary, "fails most requests to web.test");
    ck_assert_str_eq(found->command, behind[_i].command);
    ck_assert_msg(strstr(found->detail, behind[_i].text) != NULL, "%s", found->detail);
    if (p.list->n_suspects > 0)
        ck_assert(p.list->suspects[1]->likely == (behind[_i].health != NULL));
}

TEST(a_paused_update_does_not_hide_failing_requests)
{
    build(&(struct row){ .service = ROUTE "update_status.state=PAUSED", .requests_fail = true });
    check_at(NOW_NS);
    ck_assert_str_eq(p.list->open[0]->code, "requests-failing");
}
