#include "test/lib/data_situations.h"

#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "common/text.h"
#include "managerd/model/validation/defaults.h"
#include "managerd/model/validation/validate.h"
#include "managerd/store/volume_index.h"
#include "test/lib/spec_text.h"

/* clang-format off */
#define AN_HOUR_AGO "1767362645s"
#define MINUTES_AGO "1767365945s" /* five of them */

#define DOWN "status.state=NODE_DOWN"
#define LITTLE_MEMORY "description.resources.memory_bytes=512MiB"
#define DRAINED "spec.availability=AVAILABILITY_DRAIN"

#define LABEL(n, name, text) " annotations.labels[" #n "].key=" name " annotations.labels[" #n "].value=" text " "
#define POLICY(name) " volume_policy=VOLUME_POLICY_" #name
#define WANTS_STANDBY "volume_standby=600s"
#define WANTS_MIRROR "mirror.name=shop mirror.size_bytes=1GiB"
#define BINDS(path) "task.container.mounts[0].type=BIND task.container.mounts[0].source=" path
#define PINNED " task.placement.constraints[0].key=node.id task.placement.constraints[0].value=n1"
#define TIED LABEL(3, BINDS_LABEL_NODE, "n1") LABEL(4, BINDS_LABEL_HOSTNAME, "n1") LABEL(5, BINDS_LABEL_DIR, "/srv/shop") PINNED

#define HOST(field, name) " " field ".node_id=" name " " field ".hostname=" name " "
#define COPY "copies[0].id=copy copies[0].role=STANDBY copies[0].taken_at=" MINUTES_AGO HOST("copies[0].host", "n2")
#define UNDER_WAY(kind) COPY "operation.id=op operation.copy_id=copy operation.started_at=" MINUTES_AGO " operation.type=" #kind \
    HOST("operation.source", "n1") HOST("operation.target", "n2")
#define SIDE(at, name) HOST(at, name) at ".disk_id=disk" name " " at ".state=CURRENT " at ".created=true " at ".whole=true " at ".since=" AN_HOUR_AGO

#define COPY_SHOWN "n2, 5 minutes ago"
#define TWO_COPIES "two copies (n1, n2)"

const struct data_situation data_situations[] = {
    { .name = "the only copy is awaited",
      .state = DATA_CLAIMED,
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },
    { .name = "the only copy is a cache", .spec = POLICY(FRESH),
      .state = DATA_CLAIMED,
      .fate = IF_LOST_STARTS_EMPTY, .up = "go on without that data", .what_if = "would go on without this data" },
    { .name = "its host is down", .n1 = DOWN,
      .state = DATA_NODE_DOWN, .problems = "volume-unavailable",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },
    { .name = "its host was removed", .n1 = DATA_ABSENT,
      .state = DATA_NODE_REMOVED, .problems = "volume-unavailable" },
    { .name = "its host has lost it", .volume = "missing=true",
      .state = DATA_MISSING, .problems = "volume-missing",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "No volume or image" },
    { .name = "only its former host has lost it", .volume = "missing=true seen_on=n3",
      .state = DATA_CLAIMED,
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },
    { .name = "its service was removed", .spec = DATA_ABSENT,
      .state = DATA_UNUSED,
      .fate = IF_LOST_UNUSED, .what_if = "not used by a service" },
    { .name = "it was released", .spec = DATA_ABSENT, .volume = "released=true",
      .state = DATA_RELEASED,
      .fate = IF_LOST_UNUSED, .what_if = "not used by a service" },
    { .name = "it was released, but its task runs", .volume = "released=true",
      .state = DATA_RELEASED,
      .fate = IF_LOST_STARTS_EMPTY, .up = "go on without that data", .what_if = "used by shop_db" },
    { .name = "it is being removed", .spec = DATA_ABSENT, .volume = COPY "copies[0].removing=true released=true missing=true",
      .state = DATA_REMOVING,
      .fate = IF_LOST_UNUSED, .what_if = "No volume or image" },
    { .name = "its deleted data is kept", .spec = DATA_ABSENT,
      .volume = COPY "copies[0].role=SUPERSEDED copies[0].kept_until=4102444800000000000 copies[0].deletion.stack=shop",
      .state = DATA_UNUSED,
      .fate = IF_LOST_UNUSED, .what_if = "not used by a service", .removal = "n2: This host keeps the deleted volume shop_data until 2100" },
    { .name = "it is moving", .volume = UNDER_WAY(MOVE) "copies[0].role=INCOMING",
      .state = DATA_MOVING,
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },

    { .name = "a standby copy waits for an operator", .spec = WANTS_STANDBY, .volume = COPY,
      .state = DATA_CLAIMED, .protection = PROTECTION_STANDBY, .standby_column = COPY_SHOWN,
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "its standby copy on n2 was taken" },
    { .name = "a standby copy would take over", .spec = WANTS_STANDBY POLICY(FAILOVER), .volume = COPY,
      .state = DATA_CLAIMED, .protection = PROTECTION_STANDBY, .standby_column = COPY_SHOWN,
      .fate = IF_LOST_LOSES_WRITES, .up = "will lose the writes", .what_if = "later writes would be lost" },
    { .name = "the standby copy is being refreshed", .spec = WANTS_STANDBY, .volume = UNDER_WAY(REFRESH),
      .state = DATA_CLAIMED, .protection = PROTECTION_STANDBY, .standby_column = COPY_SHOWN,
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "its standby copy on n2 was taken" },
    { .name = "only the standby copy is left", .n1 = DOWN, .spec = WANTS_STANDBY, .volume = COPY,
      .state = DATA_NODE_DOWN, .protection = PROTECTION_STANDBY, .standby_column = COPY_SHOWN, .problems = "volume-unavailable",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "its standby copy on n2 was taken", .removal = "n2: The volume shop_data is lost on n1" },
    { .name = "the standby copy is taking over", .n1 = DOWN, .spec = WANTS_STANDBY POLICY(FAILOVER),
      .volume = UNDER_WAY(FAILOVER) "operation.phase=STOPPING operation.holds_tasks=true",
      .state = DATA_FAILING_OVER, .protection = PROTECTION_STANDBY, .standby_column = COPY_SHOWN, .problems = "volume-unavailable",
      .fate = IF_LOST_LOSES_WRITES, .up = "will lose the writes", .what_if = "later writes would be lost", .removal = "n2: The volume shop_data is lost on n1" },
    { .name = "the standby copy is being deleted", .spec = WANTS_STANDBY POLICY(FAILOVER), .volume = COPY "copies[0].removing=true",
      .state = DATA_CLAIMED, .problems = "standby-old",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },
    { .name = "the standby copy has vanished", .spec = WANTS_STANDBY POLICY(FAILOVER), .volume = COPY "copies[0].absent=true",
      .state = DATA_CLAIMED, .problems = "standby-old",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "it has no standby copy" },
    { .name = "the standby copy's host is down", .n2 = DOWN, .spec = WANTS_STANDBY POLICY(FAILOVER), .volume = COPY,
      .state = DATA_CLAIMED, .standby_column = COPY_SHOWN " (node down)",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "would be out of reach too" },
    { .name = "the standby copy's host was removed", .n2 = DATA_ABSENT, .spec = WANTS_STANDBY POLICY(FAILOVER), .volume = COPY,
      .state = DATA_CLAIMED, .standby_column = COPY_SHOWN " (node removed)",
      .fate = IF_LOST_WAITS, .up = "volume shop_data will be out of reach", .what_if = "would be out of reach too" },

    { .name = "the mirror is safe", .spec = WANTS_MIRROR, .mirror = "",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR, .mirror_column = TWO_COPIES,
      .fate = IF_LOST_FOLLOWS, .up = "survives", .what_if = "shop would fail over to n2 with all its flushed writes" },
    { .name = "no third host could hold the mirror", .n3 = "description.mirrors.lack=drbd", .spec = WANTS_MIRROR, .mirror = "",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR, .mirror_column = TWO_COPIES,
      .fate = IF_LOST_FOLLOWS, .up = "survives", .what_if = "shop would fail over to n2 with all", .removal = "n2: the mirror shop will have no second copy" },
    { .name = "the mirror's second host lacks the memory", .spec = WANTS_MIRROR " task.resources.reservations.memory_bytes=1GiB", .mirror = "obstacle=memory",
      .n1 = "description.resources.memory_bytes=2GiB", .n2 = LITTLE_MEMORY, .n3 = LITTLE_MEMORY,
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "no failover", .problems = "mirror-no-failover",
      .fate = IF_LOST_WAITS, .up = "may not fail over", .what_if = "1 task would wait", .removal = "will have no second copy" },
    { .name = "the mirror's second host cannot get the image", .spec = WANTS_MIRROR, .mirror = "obstacle=no-image",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "no failover", .problems = "mirror-no-failover",
      .fate = IF_LOST_WAITS, .up = "fails, volume shop_data may not fail over", .what_if = "shop would go to n2, where not all" },
    { .name = "the mirror's second host is getting the image", .spec = WANTS_MIRROR, .mirror = "obstacle=no-image pulling=true",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "pulling", .problems = "mirror-pulling",
      .fate = IF_LOST_FOLLOWS, .up = "may not fail over", .what_if = "    no-image" },
    { .name = "the mirror outlasts its service", .spec = DATA_ABSENT, .mirror = "",
      .state = DATA_UNUSED, .protection = PROTECTION_MIRROR, .mirror_column = TWO_COPIES,
      .fate = IF_LOST_FOLLOWS, .what_if = "shop would fail over to n2 with all" },
    { .name = "the volume has yet to reach the mirror", .spec = WANTS_MIRROR, .volume = "mirror_id=", .mirror = "",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_COMING, .mirror_column = "not yet", .problems = "volume-not-mirrored",
      .fate = IF_LOST_WAITS, .up = "will be out of reach", .what_if = "it has no standby copy" },
    { .name = "the volume is about to leave the mirror", .mirror = "",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_LEAVING, .mirror_column = TWO_COPIES ", leaving",
      .fate = IF_LOST_FOLLOWS, .up = "may not fail over", .what_if = "shop would fail over to n2 with all" },
    { .name = "the mirror is syncing", .spec = WANTS_MIRROR, .mirror = "sides[1].state=STALE sides[1].whole=false",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "syncing", .problems = "mirror-syncing",
      .fate = IF_LOST_WAITS, .up = "may not fail over", .what_if = "no remaining host has all its writes" },
    { .name = "the mirror is in doubt", .spec = WANTS_MIRROR, .mirror = "in_doubt=true",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "unavailable", .problems = "mirror-unavailable",
      .fate = IF_LOST_WAITS, .up = "may not fail over", .what_if = "would wait, although n2", .removal = "n2: The mirror shop is unavailable" },
    { .name = "the mirror's second host is drained", .n2 = DRAINED, .spec = WANTS_MIRROR, .mirror = "",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "one copy", .problems = "mirror-one-copy",
      .fate = IF_LOST_FOLLOWS, .up = "may not fail over", .what_if = "shop would fail over to n2 with all" },
    { .name = "the mirror's second host is down", .n2 = DOWN, .spec = WANTS_MIRROR, .mirror = "sides[1].state=STALE",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "one copy", .problems = "mirror-one-copy",
      .fate = IF_LOST_WAITS, .up = "may not fail over", .what_if = "would wait with its mirror shop" },
    { .name = "the mirror's second host cannot use its copy", .spec = WANTS_MIRROR, .mirror = "sides[1].whole=false",
      .state = DATA_CLAIMED, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "one copy", .problems = "mirror-one-copy",
      .fate = IF_LOST_WAITS, .up = "may not fail over", .what_if = "no remaining host has all its writes" },
    { .name = "the mirror's active host is down", .n1 = DOWN, .spec = WANTS_MIRROR, .mirror = "",
      .state = DATA_NODE_DOWN, .protection = PROTECTION_MIRROR_UNSAFE, .mirror_column = "unavailable", .problems = "mirror-unavailable",
      .fate = IF_LOST_FOLLOWS, .up = "may not fail over", .what_if = "shop would fail over to n2 with all", .removal = "n2: The mirror shop is unavailable" },

    { .name = "a folder ties it to its host", .spec = BINDS("/srv/shop/data") TIED, .volume = DATA_ABSENT,
      .fate = IF_LOST_WAITS, .up = "/srv/shop/data will be out of reach", .what_if = "/srv/shop/data, written by shop_db", .removal = "n1: shop_db is bound to this host by /srv/shop/data" },
    { .name = "it writes to a folder without a tie", .spec = BINDS("/srv/data"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STARTS_EMPTY, .up = "/srv/data will stay behind", .what_if = "1 folder would be", .removal = "n1: shop_db writes to /srv/data" },
    { .name = "it writes into the engine's volumes", .spec = BINDS("/var/lib/docker/volumes/x"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STARTS_EMPTY, .up = "will stay behind", .what_if = "1 folder would be", .removal = "n1: shop_db writes to" },
    { .name = "it writes to a folder that no backup takes", .spec = BINDS("/var/lib"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STARTS_EMPTY, .up = "will stay behind", .what_if = "1 folder would be", .removal = "n1: shop_db writes to" },
    { .name = "it keeps its data beside its program", .spec = BINDS("/usr/lib/app/data"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STARTS_EMPTY, .up = "will stay behind", .what_if = "1 folder would be", .removal = "n1: shop_db writes to" },
    { .name = "it uses a socket", .spec = BINDS("/tmp/db.sock"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STAYS, .up = "survives", .what_if = "1 task would move" },
    { .name = "it may write to a file of the system", .spec = BINDS("/etc/localtime"), .volume = DATA_ABSENT,
      .fate = IF_LOST_STAYS, .up = "survives", .what_if = "1 task would move" },
};

static const char usual_node[] = "description.engine.version=28.0.0 description.mirrors.room_bytes=100GiB status.since=" AN_HOUR_AGO;
static const char usual_spec[] = "task.container.mounts[0].type=VOLUME task.container.mounts[0].source=shop_data task.container.mounts[0].target=/data"
    LABEL(0, PROJECT_LABEL, "shop") LABEL(1, PROJECT_LABEL_SERVICE, "db") LABEL(2, STACK_LABEL, "shop");
static const char usual_volume[] = "spec.annotations.name=shop_data stack=shop size_bytes=1MiB seen_on=n1 claims[0].service=shop_db claims[0].slot=1"
    HOST("holder", "n1");
static const char usual_mirror[] = "id=mirror spec.annotations.name=shop stack=shop spec.size_bytes=1GiB size_bytes=1GiB epoch=3 port=7800 "
    "formatted=true active_node_id=n1" SIDE("sides[0]", "n1") SIDE("sides[1]", "n2");
/* clang-format on */
const size_t data_situation_count = ARRAY_LEN(data_situations);

/* Tells whether the object exists. */
static bool describe(struct fixture *f, void *message, const char *usual, const char *changes)
{
    if (changes != NULL && strcmp(changes, DATA_ABSENT) == 0)
        return false;
    spec_set_all(message, &f->arena, usual);
    spec_set_all(message, &f->arena, changes != NULL ? changes : "");
    return true;
}

static void must(const struct fixture *f, int rc)
{
    if (rc < 0)
        (void)fprintf(stderr, "%s\n", f->e.message);
    ASSERT(rc == 0);
}

static void add_node(struct fixture *f, int number, const char *changes)
{
    const char *name = arena_printf(&f->arena, "n%d", number);
    Skep__Node *n = fixture_node(f, name, name);

    n->description->feature_level = LEVEL_NEWEST;
    n->description->network = MESSAGE_NEW(&f->arena, node_network);
    n->status->address = arena_printf(&f->arena, "192.0.2.%d", number);
    if (describe(f, n, usual_node, changes))
        must(f, fixture_add(f, n));
}

static void add_service(struct fixture *f, const char *changes)
{
    Skep__Service *db = fixture_service(f, "db", "shop_db", 1);

    if (!describe(f, db->spec, usual_spec, changes))
        return;
    db->waits_by_default = true;
    defaults_fill_service(db->spec, &f->arena);
    must(f, fixture_add(f, db));
    Skep__Task *t = fixture_task(f, "task", "db", 1);

    t->attempt = 1;
    if (store_node(f->s, "n1") != NULL)
        spec_set_all(&t->base, &f->arena,
                     "node_id=n1 status.state=TASK_RUNNING running_at=" AN_HOUR_AGO);
    must(f, fixture_add(f, t));
}

static void add_data(struct fixture *f, const struct data_situation *s)
{
    Skep__Mirror *m = MESSAGE_NEW(&f->arena, mirror);
    Skep__Volume *v = MESSAGE_NEW(&f->arena, volume);

    m->link_key = (ProtobufCBinaryData){ 32, arena_alloc(&f->arena, 32) };
    if (s->mirror != NULL && describe(f, m, usual_mirror, s->mirror))
        must(f, fixture_add(f, m));
    v->id = fixture_str(f, volume_new_id("shop_data", &f->prng).s);
    v->mirror_id = m->id;
    if (!describe(f, v, usual_volume, s->volume))
        return;
    if (v->released)
        v->n_claims = 0;
    must(f, fixture_add(f, v));
}

void data_situation_store(struct fixture *f, const struct data_situation *s)
{
    Skep__Cluster *cluster = fixture_cluster(f, "cluster");

    f->wall_ns = FAKE_NOW_NS - 7200 * TEXT_NS_PER_S;
    cluster->spec = control_cluster_defaults(&f->arena);
    must(f, fixture_add(f, cluster));
    store_tx_raise(f->tx, LEVEL_NEWEST);
    must(f, fixture_apply(f, NULL, NULL));
    add_node(f, 1, s->n1);
    add_node(f, 2, s->n2);
    add_node(f, 3, s->n3);
    add_service(f, s->spec);
    add_data(f, s);
    f->wall_ns = FAKE_NOW_NS;
}

void data_situation_serve(const struct fixture *f, struct fake *k)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_CLUSTER, SKEP__KIND__KIND_NODE,
                                        SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_REVISION,
                                        SKEP__KIND__KIND_TASK,    SKEP__KIND__KIND_MIRROR,
                                        SKEP__KIND__KIND_VOLUME };

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        for (const ProtobufCMessage *o = store_first(f->s, kinds[i]); o != NULL;
             o = store_next(f->s, o)) {
            Skep__Object *wrapped = MESSAGE_NEW(&k->arena, object);

            object_wrap(message_clone_arena(&k->arena, o), kinds[i], wrapped);
            k->objects[k->object_count++] = wrapped;
        }
    }
}
