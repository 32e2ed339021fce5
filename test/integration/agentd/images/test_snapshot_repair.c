/* Repairs the store of a real containerd, which is filled as an engine fills it. */
#include "agentd/images/sharing/internal.h"

#include <signal.h>

#include "common/message.h"
#include "common/spawn.h"
#include "common/text.h"
#include "common/tls/crypto.h"
#include "proto/containerd.pb-c.h"
#include "test/lib/unit.h"

FILE_NEEDS("root containerd ctr");

#define ID "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define REF "containerd.io/gc.ref."

static char folder[] = "/tmp/skep-containerd-XXXXXX";
static struct arena a;
static struct child server;
static struct host host = { .engine_socket = "/nonexistent", .containerd.snapshotter = "native" };
static struct buf synced = BUF_INIT(1 << 16);

static int shell(const char *command)
{
    const char *const argv[] = {
        "sh", "-ec",
        arena_printf(&a,
                     "cd %s; export CONTAINERD_ADDRESS=%s CONTAINERD_NAMESPACE=%s "
                     "CONTAINERD_SNAPSHOTTER=native; %s",
                     folder, host.containerd.socket, host.containerd.space, command),
        NULL
    };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_SAME } };
    struct child child;

    ck_assert_int_eq(spawn_start(&s, &child, NULL), 0);
    return spawn_wait(&child);
}

#define RUN(...) ck_assert_int_eq(shell(arena_printf(&a, __VA_ARGS__)), 0)

static void start_server(void)
{
    ck_assert_ptr_nonnull(mkdtemp(folder));
    (void)snprintf(host.containerd.socket, sizeof(host.containerd.socket), "%s/socket", folder);
    RUN("printf 'version = 2\nroot = \"%%s/root\"\nstate = \"%%s/state\"\n' $PWD $PWD >config.toml;"
        "echo 'disabled_plugins = [\"io.containerd.grpc.v1.cri\", "
        "\"io.containerd.internal.v1.opt\"]' >>config.toml");
    const char *const argv[] = {
        "containerd",           "-c", arena_printf(&a, "%s/config.toml", folder), "-a",
        host.containerd.socket, NULL
    };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_NULL } };

    ck_assert_int_eq(spawn_start(&s, &server, NULL), 0);
    RUN("ctr -n default --connect-timeout 60s version || { sleep 5; ctr -n default version; }");
}

static void stop_server(void)
{
    spawn_kill(&server, SIGKILL);
    (void)spawn_wait(&server);
    RUN("rm -r %s", folder);
    buf_deinit(&synced);
    arena_deinit(&a);
}

FILE_FIXTURE(start_server, stop_server);

static void use_new_namespace(void)
{
    static int count;

    (void)snprintf(host.containerd.space, sizeof(host.containerd.space), "test%d", count++);
    buf_clear(&synced);
}

FIXTURE(use_new_namespace, NULL);

/* The lease comes first, so that the garbage collector never finds the snapshot unused. */
static void lease(const char *id, const char *type, const char *name)
{
    Containerd__Resource r = CONTAINERD__RESOURCE__INIT;
    Containerd__Release request = CONTAINERD__RELEASE__INIT;

    r.id = (char *)name;
    r.type = (char *)type;
    request.lease = (char *)id;
    request.resource = &r;
    RUN("ctr leases ls -q | grep -qxF '%s' || ctr leases create --expires 0 --id '%s'", id, id);
    ck_assert_int_eq(
        host_containerd(&host, "leases.v1.Leases/AddResource", &request.base, NULL, NULL), 0);
}

static void unpack(const char *name, const char *parent)
{
    lease("pull", "snapshots/native", "extract");
    lease("pull", "snapshots/native", name);
    RUN("ctr snapshots prepare extract %s; ctr snapshots commit %s extract", parent, name);
    RUN("ctr snapshots label %s containerd.io/gc.root=", name);
}

static const char *digest_of(const char *text)
{
    uint8_t digest[SHA256_BYTES];
    char hex[2 * SHA256_BYTES + 1];

    sha256_of(text, strlen(text), digest);
    text_format_hex(hex, digest, SHA256_BYTES);
    return arena_printf(&a, "sha256:%s", hex);
}

static void add_blob(const char *text, const char *labels)
{
    lease("pull", "content", digest_of(text));
    RUN("printf %s >blob; ctr content ingest --expected-digest %s %s <blob", text, digest_of(text),
        text);
    if (labels[0] != '\0')
        RUN("ctr content label %s %s", digest_of(text), labels);
}

/* Returns the text of the damage that stays, or "". */
static const char *repair(bool after_boot, json_t **damage)
{
    struct sync_record record = { .former = arena_strdup(&a, buf_str(&synced)),
                                  .now = BUF_INIT(1 << 16) };
    struct err e = { 0 };

    ck_assert_msg(repair_snapshots(&host, &record, after_boot, damage, &e) == 0, "%s", e.message);
    buf_deinit(&synced);
    synced = record.now;
    return arena_strdup(&a, docker_json_str(*damage, "text"));
}

static bool has_snapshot(const char *name)
{
    return shell(arena_printf(&a, "ctr snapshots info '%s' 2>/dev/null", name)) == 0;
}

/* These are the names of Engine 28.0, of later ones up to 29.1, and from 29.2. */
TEST_LOOP(a_container_keeps_the_image_that_it_mounts, 0, 4)
{
    static const char *const names[] = { ID "-tools", ID "-tools-init", ID "2c7372633d", ID };
    json_t *damage = NULL;

    unpack("sha256:top", "");
    lease(names[_i], "snapshots/native", names[_i]);
    RUN("ctr snapshots prepare %s sha256:top", names[_i]);
    RUN("ctr snapshots label %s containerd.io/gc.root=", names[_i]);
    const char *text = repair(true, &damage);

    ck_assert(has_snapshot(names[_i]));
    ck_assert_msg(strstr(text, "containers that run or mount the image") != NULL, "%s", text);
    RUN("ctr leases rm --sync %s", names[_i]);
    ck_assert_str_eq(repair(false, &damage), "");
    ck_assert(!has_snapshot("sha256:top"));
}

/* ctr makes an image only from a whole archive, and the agent has no message for this request. */
static void name_image(const char *manifest)
{
    Containerd__Id request = CONTAINERD__ID__INIT;

    /* Field 1 is the name, and 3 the target with its type, digest and size. */
    request.id =
        arena_printf(&a, "\n\005own:1\032\116\n\001x\022\107%s\030\001", digest_of(manifest));
    ck_assert_int_eq(host_containerd(&host, "images.v1.Images/Create", &request.base, NULL, NULL),
                     0);
}

/* The pull has left out the lower layer's blob. That matters only if its snapshot has to go. */
TEST_LOOP(an_image_that_cannot_be_unpacked_again_is_reported, 0, 2)
{
    json_t *damage = NULL;

    unpack("sha256:low", "");
    if (_i == 1)
        ck_assert_str_eq(repair(false, &damage), "");
    unpack("sha256:top", "sha256:low");
    add_blob("upper", "");
    add_blob("config", REF "snapshot.native=sha256:top");
    add_blob("manifest",
             arena_printf(&a, REF "content.config=%s " REF "content.l.0=%s " REF "content.l.1=%s",
                          digest_of("config"), digest_of("lower"), digest_of("upper")));
    name_image("manifest");
    const char *text = repair(true, &damage);

    ck_assert(!has_snapshot("sha256:top"));
    ck_assert_int_eq(has_snapshot("sha256:low"), _i == 1);
    ck_assert_str_eq(text, _i == 1 ? "" : arena_printf(&a, DAMAGED_IMAGE_FORMAT, "own:1"));
    ck_assert_str_eq(repair(false, &damage), text);
    add_blob("lower", "");
    ck_assert_str_eq(repair(false, &damage), "");
}
