/* The faults that test_problems.c gives a cluster, and the problems that each one causes. */
#ifndef SKEP_TEST_UNIT_MANAGERD_HEALTH_CORE_PROBLEMS_FAULTS_H
#define SKEP_TEST_UNIT_MANAGERD_HEALTH_CORE_PROBLEMS_FAULTS_H

#include "managerd/health/core/problems/scan.h"

#define NOW_NS (1000 * HOUR_NS)
#define RUNS "node_id=n1 desired_state=TASK_RUNNING status.state=TASK_RUNNING"
#define FAILS                                                                                      \
    "desired_state=TASK_SHUTDOWN status.state=TASK_FAILED status.applied_at=999h30m "              \
    "status.error=oops "
#define KILLED FAILS "status.reason=11"
#define DOWN "status.state=NODE_DOWN "
#define DRAINED "spec.availability=AVAILABILITY_DRAIN "
#define FAULT "nodes[0].task_faults[0].task_id=t1 nodes[0].task_faults[0].kind="
#define PATH(from, to)                                                                             \
    "nodes[" #from "].silent_paths[0].network_id=net nodes[" #from                                 \
    "].silent_paths[0].node_id=" #to " "
#define USER "users[0].name=ci users[0].created_at=1h users[0].expires_at="
#define RUN "spec.schedule.expression=@daily schedule_status.runs[0].state="
#define MOVE "last_move.error=oops last_move.ended_at="
#define MOUNT "spec.task.container.mounts[0].type=VOLUME spec.task.container.mounts[0].source=data "
#define SHOP                                                                                       \
    "spec.annotations.labels[0].key=com.docker.stack.namespace "                                   \
    "spec.annotations.labels[0].value=shop "
#define STANDBY MOUNT "spec.volume_standby=1m"
#define COPY "copies[0].role=STANDBY copies[0].host.hostname=m3 copies[0].taken_at="
#define ROLLED_BACK "update_status.state=ROLLBACK_COMPLETED update_status.completed_at="
#define ROUTE "spec.https.routes[0]=web.test:80 "
#define DRILLED                                                                                    \
    "spec.annotations.labels[0].key=com.docker.stack.namespace "                                   \
    "spec.annotations.labels[0].value=shop spec.backup.drill=@daily"
#define DRILL(i, outcome, at)                                                                      \
    "drills[" #i "].stack=shop drills[" #i "].outcome=" outcome " drills[" #i "].ended_at=" at " "
#define RECORD(path) "records[0].item.path=/skep/" path " records[0].first_seen_at=900h "
#define DATA RECORD("volumes/data")
#define GOOD "records[0].succeeded_at=999h "
#define BAD GOOD "records[0].error=oops "
#define FORMER "records[0].former.run_id=old records[0].former.size_bytes=9 "
#define FOLDER                                                                                     \
    "spec.task.container.mounts[0].source=/srv/pg spec.task.container.mounts[0].target=/d"
#define DISK "nodes[1].disk.size_bytes=1000 nodes[1].disk.free_bytes=149"
#define FILLS "nodes[0].forecasts[0].filling=true nodes[0].forecasts[0]."
#define DIGEST "sha256:0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a"
#define TAGGED "spec.task.container.image=app:1@" DIGEST
#define MOVED                                                                                      \
    "tag_checks[0].tag=docker.io/library/app:1 tag_checks[0].architectures[0]=amd64 "              \
    "tag_checks[0].changes[0].digest=" DIGEST " tag_checks[0].changes[0].architectures[0]="
#define NOTICE_ON " spec.image_notice=IMAGE_NOTICE_ON"
#define RESTORE "type=RESTORE steps[0].service_ids[0]=s1 "
#define RECOVERY                                                                                   \
    "type=RECOVERY error=oops ended_at=999h30m steps[0].action=FETCH steps[0].state=FAILED "       \
    "steps[0].service_ids[0]=s1 steps[0].snapshot.item.type=VOLUME steps[1].action=START "         \
    "steps[1].state=FAILED steps[1].service_ids[0]=s1 "
#define DAMAGED RECOVERY "steps[0].snapshot.id=damaged "
#define ANONYMOUS "waits_by_default=true volumes[0].slot=1 volumes[0].name=anon "
#define LEFT "left_volume.name=anon left_volume.hostname=m2"
#define LACKS "nodes[1].lacks.text=oops"
#define UDP "spec.endpoint.ports[0].protocol=PROTOCOL_UDP spec.endpoint.ports[0].published_port="
#define SIDE(n, node)                                                                              \
    "sides[" #n "].node_id=n" #node " sides[" #n "].hostname=m" #node " sides[" #n                 \
    "].state=CURRENT sides[" #n "].whole=true "
#define LOST "active_node_id=gone sides[0].node_id=gone sides[1].state=STALE sides[1].whole=false"
#define MIRRORED MOUNT "spec.mirror.size_bytes=1000"
#define FLOATS                                                                                     \
    "spec.floating.addresses[0]=192.0.2.9 floating[0].address=192.0.2.9 floating[0].node_id=n2 "
#define FLOAT                                                                                      \
    "description.network.mtu=1500 description.floating.statuses[0].address=192.0.2.9 "             \
    "description.floating.statuses[0]."
#define DNS "dns.zones[0]=web.test dns.generation=1 generation="
#define PUBLIC "status.address=192.0.2.1 description.network.mtu=1"
#define KEPT "state=KEPT published[0]="
#define OWN ROUTE "spec.https.certificate=own"

/* Each row changes a healthy cluster. The task is on m1, and the volume on m2, which is `node`. */
static const struct row {
    const char *open;
    const char *cluster, *node, *network, *volume, *service, *task, *health, *certificate;
    const char *mirror;   /* changes a mirror that m1 and m2 hold */
    const char *dns_name; /* the stored object of web.test */
    const char *left;     /* a released volume on m2, whose successor is on m1 */
    int64_t
        own_left_ns; /* not 0: the secret "own" has a certificate that expires after this time */
    const char *no_leader, *manager_error, *manager_lacks, *unchecked, *receiver, *repository, *run;
    const char *cause; /* of the first problem, if not NULL */
    struct dispatcher_load load;
    uint64_t commit_wait_ms;
    unsigned full, reserve, unreachable, silent; /* a bit per manager */
    bool frozen, peers_short, requests_fail, mirror_is_new;
} rows[] = {
    { .open = "" },
    { "no-leader:default!", .no_leader = "1 of 3", .node = DOWN, .frozen = true,
      .unchecked = "without a leader" },
    { "manager-disk-full:m1!", .full = 1, .frozen = true },
    { "manager-disk-full:m2!", .full = 2 },
    { "many-nodes-silent:default!", .load = { .silent_nodes = 3 } },
    { "", .commit_wait_ms = 14000 },
    { "changes-stalled:default!", .commit_wait_ms = 15000, .frozen = true },
    { "node-unfit:m2",
      .node = "fitness.verdict=NO_TASKS fitness.fault=ENGINE fitness.reason=oops" },
    { "node-unfit:m2!", .node = "fitness.fault=ENGINE fitness.reason=oops fitness.restraint=off" },
    { "node-unfit:m2", .cause = "check-1-3",
      .node = "fitness.verdict=NO_TASKS fitness.fault=DISK fitness.symptom.cause=DISK_FULL "
              "fitness.reason=oops" },
    { "node-unfit:m2", .cause = "check-3-8", /* as stored below level 8 */
      .node = "fitness.verdict=NO_TASKS fitness.fault=PATH fitness.reason=oops" },
    { "", .node = "fitness.verdict=NO_TASKS fitness.fault=ENGINE "
                  "fitness.reason=oops fitness.recovering=true" },
    { "leader-overloaded:default", .load = { .overloaded = true } },
    { "manager-disk-full:m2! manager-unreachable:m3!", .full = 2, .unreachable = 4, .frozen = true,
      .peers_short = true },
    { "manager-disk-full:m1!", .full = 1, .reserve = 1 },
    { "manager-disk-full:m2! manager-disk-full:m3!", .full = 6, .reserve = 2, .peers_short = true },
    { "manager-impaired:m2!", .manager_error = "other data" },
    { "manager-unprepared:m2", .manager_lacks = "oops" },
    { "manager-unprepared:m2", .manager_lacks = "oops", .repository = "", .health = LACKS },
    { "node-unprepared:m2", .manager_lacks = "", .repository = "", .health = LACKS },
    { "", .health = LACKS },
    { "", .silent = 6, .unchecked = "m2 and m3." },
    { "", .health = "nodes[1].tasks_checked=false", .unchecked = "0.4.0: m2." },
    { "", .health = "nodes[1].task_faults_omitted=1", .unchecked = "report: m2." },
    { "", .health = "nodes[1].node_id=other", .unchecked = "heartbeat from them: m2." },
    { "root-ca-expiring:default!", .health = "root_ca_expires_at=1719h" },
    { "", .health = "root_ca_expires_at=1721h backup.taken_at=953h" },
    { "cluster-backup-old:default", .health = "backup.taken_at=951h" },
    { "floating-address-unserved:default!", .cluster = FLOATS, .node = FLOAT "error=oops",
      .cause = "other" },
    { "floating-address-unserved:default!", .cluster = FLOATS, .service = ROUTE,
      .cause = "no-proxy", .node = FLOAT "held=true description.proxy_fails=true" },
    { "floating-address-unserved:default", .cluster = FLOATS, .node = FLOAT "held=true " DRAINED },
    { "floating-address-unserved:default", .cluster = FLOATS,
      .node = FLOAT "held=true " DRAINED "description.proxy_fails=true" },
    { "floating-address-unserved:default!", .cluster = FLOATS, .service = ROUTE,
      .node = FLOAT "held=true " DRAINED "description.proxy_fails=true" },
    { "floating-address-unserved:default", .node = FLOAT "held=true " DRAINED,
      .cluster = FLOATS "spec.floating.hook=h floating[0].former_node_id=n2" },
    { "floating-address-unserved:default!", .node = FLOAT "held=true " DRAINED,
      .cluster = FLOATS "spec.floating.hook=h floating[0].former_node_id=n3" },
    { "floating-address-at-risk:default", .cluster = FLOATS, .node = FLOAT "held=true" },
    { "", .cluster = FLOATS "spec.floating.hook=h", .node = FLOAT "held=true" },
    { "floating-address-unserved:default!", .node = FLOAT "held=true",
      .cluster = FLOATS "spec.floating.hook=h floating[0].former_node_id=n3" },
    { "floating-address-unserved:default!", .node = FLOAT "held=true",
      .cluster = FLOATS "spec.floating.hook=h floating[0].former_node_id=removed" },
    { "", .node = FLOAT "held=true",
      .cluster = FLOATS "spec.floating.hook=h floating[0].former_node_id=n2" },
    { "floating-hook-failed:default!", .node = FLOAT "held=true",
      .cluster = FLOATS "spec.floating.hook=h floating[0].hook_error=oops" },
    { "user-expiring:ci", .cluster = USER "1010h" },
    { "receiver-failing:chat", .receiver = "error=oops" },
    { "", .receiver = "type=json" },
    { "", .cluster = USER "1010h users[0].refused_until=2h" },
    { "", .cluster = USER "1200h" },
    { "user-expiring:ci", .cluster = USER "990h" },
    { "", .cluster = USER "800h" },
    { "login-not-renewed:hub",
      .cluster = "registry_logins[0].registry=hub registry_logins[0].error=oops" },
    { "node-down:m2!", .node = DOWN, .unreachable = 2, .health = PATH(0, n2) },
    { "", .node = DOWN DRAINED },
    { "volume-unavailable:data!", .node = DOWN DRAINED, .service = MOUNT },
    { "node-down:m2!", .node = DOWN, .volume = "released=true" },
    { "node-down:m2!", .node = DOWN, .volume = "anonymous=true size_bytes=1" },
    { "node-disconnected:m2", .node = "status.state=NODE_DISCONNECTED" },
    { "node-disk-full:m2", .node = "description.disk_full=full description.degraded=full" },
    { "node-disk-full:m2 node-impaired:m2",
      .node = "description.disk_full=full description.degraded=pool-full" },
    { "node-impaired:m2", .node = "description.degraded=slow" },
    { "node-impaired:m2", .node = "description.network.error=oops" },
    { "", .node = "certificate_issued_at=916h certificate_expires_at=1016h" },
    { "certificate-expiring:m2",
      .node = "certificate_issued_at=914h certificate_expires_at=1014h" },
    { "certificate-expiring:m2!", .node = "certificate_expires_at=999h" },
    { "path-failing:m1!", .health = PATH(0, n2) PATH(1, n1) },
    { "path-failing:m3!", .health = PATH(0, n3) PATH(1, n3) },
    { "port-conflict:web", .network = "encryption_port=51820", .service = UDP "51822" },
    { "", .network = "encryption_port=51820", .service = UDP "51823" },
    { "network-failed:back! network-impaired:back network-filling:back",
      .network = "error=a warning=b fullness_percent=75" },
    { "", .mirror = "used_bytes=900 free_bytes=100", .service = MIRRORED, .volume = "mirror_id=d" },
    { "node-disconnected:m2 mirror-one-copy:web", .mirror = "",
      .node = "status.state=NODE_DISCONNECTED" },
    { "node-down:m2! mirror-unavailable:web!", .mirror = "active_node_id=n2", .node = DOWN,
      .service = MIRRORED, .volume = "mirror_id=d" },
    { "mirror-former:web", .mirror = LOST },
    { "mirror-former:web.d", .mirror = LOST " spec.annotations.name=web.d",
      .volume = "mirror_id=d" },
    { "mirror-unavailable:web!", .mirror = LOST, .service = MIRRORED, .volume = "mirror_id=d" },
    { "mirror-no-failover:web", .mirror = "obstacle=room" },
    { "mirror-pulling:web", .mirror = "obstacle=image pulling=true" },
    { "mirror-syncing:web", .mirror = "sides[1].state=STALE" },
    { "mirror-unavailable:web!", .mirror = "formatted=false" },
    { "mirror-creating:web", .mirror = "formatted=false", .mirror_is_new = true },
    { "mirror-filling:web", .mirror = "used_bytes=9100 free_bytes=900" },
    { "mirror-filling:web!", .mirror = "used_bytes=1000" },
    { "", .mirror = "used_inodes=9000 free_inodes=1000" },
    { "mirror-filling:web", .mirror = "used_inodes=9100 free_inodes=900" },
    { "mirror-filling:web!", .mirror = "used_inodes=9900 free_inodes=100" },
    { "mirror-hides-data:web!", .mirror = "spec.annotations.labels[0].key=skep.shadows" },
    { "mirror-disk-hangs:web! mirror-one-copy:web", .mirror = "sides[1].hangs=true" },
    { "mirror-disk-hangs:web! mirror-one-copy:web",
      .mirror = "sides[1].hangs=true sides[1].state=STALE" },
    { "mirror-unavailable:web!", .mirror = "sides[0].went_back.count=1" },
    { "mirror-one-copy:web", .mirror = "sides[1].went_back.count=1" },
    { "mirror-went-back:web", .mirror = "went_back_host=m2 went_back_at=999h" },
    { "", .mirror = "went_back_host=m2 went_back_at=900h" },
    { "mirror-error:web!", .mirror = "sides[0].error=damaged" },
    { "mirror-error:web", .mirror = "sides[1].error=full" },
    { "mirror-differed:web", .mirror = "difference.findings.used_bytes=4096" },
    { "mirror-not-compared:web", .mirror = "comparing.advanced_at=1h" },
    { "mirror-not-compared:web",
      .mirror = "comparing.advanced_at=999h comparing.findings.error=x" },
    { "", .mirror = "comparing.advanced_at=999h comparing.findings.free_bytes=4096" },
    { "node-reboot-unsafe:m2", .mirror = "", .node = "description.mirrors.boot_lack=oops" },
    { "", .node = "description.mirrors.boot_lack=oops" },
    { "mirror-not-grown:web", .mirror = "spec.size_bytes=2000 error=oops" },
    { "", .mirror = "removing=true sides[1].state=STALE" },
    { "volume-not-moved:data", .mirror = "", .volume = "mirror_id=d mirror_error=oops" },
    { "volume-not-mirrored:data", .mirror = "", .service = MIRRORED },
    { "volume-missing:data!", .volume = "missing=true seen_on=n2" },
    { "", .volume = "missing=true stack=shop anonymous=true", .service = SHOP },
    { "volume-missing:data!", .volume = "missing=true stack=shop", .service = SHOP },
    { "", .volume = "missing=true seen_on=n2 released=true copies[0].removing=true" },
    { "", .volume = "missing=true seen_on=n2 released=true copies[0].id=c" },
    { "mirror-syncing:web", .mirror = "sides[1].state=STALE spec.annotations.name=web.d" },
    { "volume-not-moved:data", .volume = "drain_error=oops" },
    { "volume-not-moved:data", .volume = MOVE "999h30m" },
    { "", .volume = MOVE "999h30m last_move.cancelled=true" },
    { "", .volume = MOVE "998h" },
    { "volume-crowded:data", .service = MOUNT,
      .volume = "displaced=true operation.type=MOVE operation.automatic=true "
                "operation.target.hostname=m3" },
    { "volume-left:anon", .left = "mark.filled=true", .service = ANONYMOUS, .task = LEFT },
    { "", .left = "mark.filled=true backed_up_at=1000h", .service = ANONYMOUS, .task = LEFT },
    { "", .left = "mark.filled=false", .service = ANONYMOUS, .task = LEFT },
    { "", .left = "mark.filled=true", .service = ANONYMOUS },
    { "", .left = "mark.filled=true", .service = ANONYMOUS "spec.volume_policy=VOLUME_POLICY_FRESH",
      .task = LEFT },
    { "standby-old:data", .service = STANDBY },
    { "standby-old:data", .service = STANDBY, .volume = COPY "999h56m" },
    { "", .service = STANDBY, .volume = COPY "999h58m" },
    { "volume-backup-old:data", .service = MOUNT, .volume = "backed_up_at=951h" },
    { "", .volume = "backed_up_at=951h" },
    { "", .service = MOUNT, .repository = DATA GOOD, .health = "backup.taken_at=1h" },
    { "volume-backup-old:data", .service = MOUNT, .repository = DATA },
    { "volume-backup-old:data", .service = MOUNT, .repository = DATA BAD },
    { "", .service = MOUNT, .repository = DATA "schedule=@yearly", .volume = "backed_up_at=900h" },
    { "", .service = MOUNT "spec.backup.schedule=off", .repository = DATA BAD },
    { "node-down:m2! volume-unavailable:data!", .node = DOWN, .service = MOUNT,
      .repository = DATA BAD },
    { "backup-failed:default", .service = MOUNT, .repository = DATA BAD "error=a check_error=b" },
    { "backup-check-failed:default", .repository = "check_error=oops" },
    { "backup-drill-failed:web", .service = DRILLED, .repository = DRILL(0, "FAILED", "999h") },
    { "", .repository = DRILL(0, "FAILED", "999h") },
    { "backup-drill-old:web", .service = DRILLED,
      .repository = DRILL(0, "PASSED", "940h") DRILL(1, "UNTRIED", "999h") },
    { "", .service = DRILLED,
      .repository = DRILL(0, "PASSED", "970h") DRILL(1, "UNTRIED", "999h") },
    { "cluster-backup-old:default", .repository = RECORD("state") },
    { "service-backup-old:web", .service = "spec.backup.dump=x",
      .repository = RECORD("dumps/web") BAD },
    { "not-backed-up:web", .service = FOLDER, .repository = "" },
    { "volume-data-changed:data", .service = MOUNT, .repository = DATA GOOD FORMER },
    { "volume-data-changed:data", .service = MOUNT, .volume = "mark.identity=b",
      .repository = DATA GOOD FORMER "records[0].former.source=a" },
    { "", .service = MOUNT, .volume = "mark.identity=a",
      .repository = DATA GOOD FORMER "records[0].former.source=a" },
    { "service-data-changed:web", .service = "spec.backup.dump=x",
      .repository = RECORD("dumps/web") GOOD FORMER },
    { "rehearsal:default", .service = MOUNT, .repository = DATA "rehearsal=true" },
    { "backup-no-room:m2", .service = MOUNT, .repository = "", .volume = "size_bytes=100",
      .health = DISK },
    { "", .service = MOUNT, .repository = "", .volume = "size_bytes=99", .health = DISK },
    { "", .service = MOUNT, .repository = "", .volume = "size_bytes=100", .health = DISK,
      .run = "" },
    { "restore-running:default", .run = RESTORE },
    { "restore-unfinished:default", .run = RESTORE "error=oops ended_at=999h30m" },
    { "", .run = RESTORE "error=oops ended_at=998h" },
    { "restore-unfinished:default", .run = RESTORE "error=oops ended_at=998h",
      .service = "run_state=RUN_STOPPED" },
    { "restore-unfinished:default", .run = RECOVERY, .service = "run_state=RUN_STOPPED" },
    { "", .run = RECOVERY },
    { "restore-unfinished:default", .run = DAMAGED },
    { "restore-unfinished:default", .run = DAMAGED, .service = MOUNT "run_state=RUN_STOPPED",
      .volume = "missing=true" },
    { "task-failed:web!", .task = FAILS },
    { "out-of-memory:web!", .task = KILLED },
    { "node-down:m2! path-failing:m1! replicas-missing:web!", .task = "node_id=n2",
      .node = DOWN "status.reason=70" /* NODE_DOWN */, .health = PATH(0, n2) },
    { "replicas-missing:web!", .task = "node_id=gone" },
    { "service-waiting:web", .task = "status.state=TASK_PREPARING" },
    { "task-frozen:web", .health = FAULT "FROZEN" },
    { "port-closed:web", .health = FAULT "PORT_ON_LOCALHOST nodes[0].task_faults[1].task_id=t1" },
    { "", .health = FAULT "FROZEN", .task = "node_id=n2" },
    { "update-failed:web", .service = "update_status.state=PAUSED" },
    { "update-blocked:web",
      .service = "update_status.state=UPDATING update_status.message=a update_status.reason=53" },
    { "update-waiting:web",
      .service = "update_status.state=UPDATING update_status.message=a update_status.reason=50" },
    { "update-rolled-back:web", .service = ROLLED_BACK "999h30m" },
    { "", .service = ROLLED_BACK "998h" },
    { "schedule-failed:web!", .service = RUN "TIMED_OUT" },
    { "schedule-hung:web", .service = RUN "RUNNING schedule_status.runs[1].state=SKIPPED" },
    { "schedule-skipped:web", .service = RUN "MISSED" },
    { "", .service = ROUTE },
    { "", .certificate = "error=oops reason=140" },
    { "dns-wrong:web!", .service = ROUTE, .certificate = "error=oops reason=140" },
    { "", .cluster = DNS "1", .service = ROUTE, .node = PUBLIC, .dns_name = KEPT "192.0.2.1" },
    { "dns-wrong:web!", .cluster = DNS "1", .service = ROUTE, .node = PUBLIC,
      .dns_name = KEPT "192.0.2.9" },
    { "dns-not-kept:web", .cluster = DNS "1", .service = ROUTE, .node = PUBLIC },
    { "dns-not-kept:web", .cluster = DNS "1", .service = ROUTE, .dns_name = "state=FOREIGN" },
    { "dns-not-kept:web", .cluster = DNS "1", .service = ROUTE, .dns_name = "state=FAILED" },
    { "; dns-zone-full:default", .cluster = DNS "1", .service = ROUTE, .node = PUBLIC,
      .dns_name = KEPT "192.0.2.1 detail=quota" },
    { "dns-left:default", .cluster = DNS "1",
      .dns_name = "state=FAILED detail=oops addresses[0]=192.0.2.1" },
    { "", .cluster = DNS "1", .dns_name = "state=FAILED addresses[0]=192.0.2.1" },
    { "dns-outside:web", .cluster = DNS "1 dns.zones[0]=eb.test", .service = ROUTE },
    { "dns-paused:default", .cluster = DNS "2", .service = ROUTE, .dns_name = "state=FAILED" },
    { "public-address-wrong:m2", .cluster = DNS "1",
      .node = "spec.annotations.labels[0].key=public-address "
              "spec.annotations.labels[0].value=192.0.2.1," },
    { "http-port-closed:web!", .service = ROUTE, .certificate = "error=oops reason=141" },
    { "ca-refused:web!", .service = ROUTE, .certificate = "error=oops reason=142 not_after=999h" },
    { "order-failed:web!", .service = ROUTE, .certificate = "failures=3" },
    { "renewal-failing:web", .service = ROUTE, .certificate = "error=oops not_after=1001h" },
    { "proxy-failed:web!", .service = ROUTE, .health = "nodes[1].proxy.error=oops" },
    { "requests-failing:web!", .service = ROUTE, .requests_fail = true },
    { "proxy-failed:web!", .service = ROUTE, .health = "nodes[1].proxy.error=oops",
      .requests_fail = true },
    { "task-frozen:web", .service = ROUTE, .health = FAULT "FROZEN", .requests_fail = true },
    { "proxy-failed:web!", .service = ROUTE, .health = "nodes[1].proxy.refused[0].service_id=s1" },
    { "", .service = ROUTE, .health = "nodes[1].proxy.refused[0].service_id=other" },
    { "", .service = OWN, .own_left_ns = 15 * DAY_NS },
    { "own-certificate-expiring:web", .service = OWN, .own_left_ns = 13 * DAY_NS },
    { "own-certificate-expiring:web!", .service = OWN, .own_left_ns = -HOUR_NS },
    { "; node-reboot-pending:m2", .node = "description.reboot_needed_since=900h" },
    { "node-down:m2!", .node = DOWN "description.reboot_needed_since=900h" },
    { "; image-outdated:web", .service = TAGGED, .cluster = MOVED "amd64" NOTICE_ON },
    { "; image-outdated:web", .service = TAGGED,
      .cluster = MOVED "amd64 tag_checks[0].error=down" NOTICE_ON },
    { "", .service = TAGGED, .cluster = MOVED "arm64" NOTICE_ON },
    { "", .service = TAGGED, .cluster = MOVED "amd64" },
    { "; node-memory-short:m1", .health = "nodes[0].usage.memory_short=true" },
    { "; node-disk-filling:m1", .health = FILLS "folder=/var" },
    { "", .health = "nodes[0].forecasts[0].bytes_per_day=1" },
    { "; mirror-full-soon:web", .mirror = "", .health = FILLS "mirror_id=d" },
    { "", .health = FILLS "mirror_id=removed" },
    { "mirror-filling:web; mirror-full-soon:web", .mirror = "used_bytes=9100 free_bytes=900",
      .health = FILLS "mirror_id=d" },
};

#endif
