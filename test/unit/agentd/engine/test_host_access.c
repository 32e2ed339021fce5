/* A host's permissions and devices, and the tasks that fit them. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/engine/host_policy.h"
#include "common/model/host_access.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

#define INFO "{\"Runtimes\":{\"runc\":{},\"nvidia\":{}}}"

static struct arena arena;
static char *root;
static Skep__ContainerSpec spec;

/* A link to /dev/null is a device that needs no privilege to make. */
static void plug(const char *name)
{
    ck_assert_int_eq(symlink("/dev/null", arena_printf(&arena, "%s/dev/%s", root, name)), 0);
}

static void setup(void)
{
    root = tmpdir_new();
    ck_assert_int_eq(mkdir(arena_printf(&arena, "%s/dev", root), 0700), 0);
    ck_assert_int_eq(mkdir(arena_printf(&arena, "%s/dev/dri", root), 0700), 0);
    plug("dri/card0");
    plug("sda");
    plug("ttyUSB0");
    skep__container_spec__init(&spec);
}

static void teardown(void)
{
    tmpdir_empty(arena_printf(&arena, "%s/dev", root));
    tmpdir_remove(root);
    arena_deinit(&arena);
}

/* Returns why spec cannot run on a host with these lines, which may be NULL; "" if it can. */
static const char *verdict(const char *allow, const char *deny)
{
    const struct host_policy p = { .allow = { allow },
                                   .deny = { deny },
                                   .allow_count = allow != NULL,
                                   .deny_count = deny != NULL };
    const Skep__HostAccess *h = host_policy_describe(&p, INFO, strlen(INFO), root, &arena);
    CLEANUP_FREE char *denied = host_access_denied(&spec, h);
    CLEANUP_FREE char *missing = host_access_missing(&spec, h);

    if (denied == NULL && missing != NULL)
        return arena_printf(&arena, "missing %s", missing);
    return arena_strdup(&arena, denied != NULL ? denied : "");
}

static void use_device(const char *device)
{
    spec.devices = (char **)arena_alloc(&arena, sizeof(char *));
    spec.devices[0] = arena_strdup(&arena, device);
    spec.n_devices = 1;
}

#define ADD(line) "add the line \"allow " line "\" to /etc/skep/agentd.conf and restart agentd"
static const struct {
    const char *device, *allow, *deny, *verdict;
} devices[] = {
    { "/dev/dri:/dev/dri:rwm", NULL, NULL, "" },
    { "/dev/dri/card0", NULL, NULL, "" },
    { "/dev/dri/card1", NULL, NULL, "missing /dev/dri/card1" },
    { "/dev/drive", NULL, NULL, ADD("device=/dev/drive") },
    { "/dev/dri", NULL, "device=/dev/dri", ADD("device=/dev/dri") },
    { "/dev/dri", NULL, "device=/dev", ADD("device=/dev/dri") },
    { "/dev/dri/card0", NULL, "device=/dev/dri/card0", ADD("device=/dev/dri/card0") },
    { "/dev/dri", NULL, "device=/dev/dri/card*", ADD("device=/dev/dri") },
    { "/dev/nvidia1", NULL, "device=/dev/nvidia1", ADD("device=/dev/nvidia1") },
    { "/dev/dri/card0", "device=/dev/dri/card0", "device=/dev/dri/card1", "" },
    { "/dev/sda:/dev/dri:r", NULL, NULL, ADD("device=/dev/sda") },
    { "/dev/sda", "device=/dev/sda", NULL, "" },
    { "/dev/sda", "privileged", NULL, "" },
    { "/dev/sdb", "privileged", NULL, "missing /dev/sdb" },
    { "/dev", "device=/dev/sda", NULL, ADD("device=/dev") },
    { "/dev/ttyUSB0", "device=/dev/ttyUSB*", NULL, "" },
    { "/dev/ttyUSB1", "device=/dev/ttyUSB*", NULL, "missing /dev/ttyUSB1" },
    { "nvidia.com/gpu=0", NULL, NULL, "" },
    { "example.com/disk=a", NULL, NULL, ADD("device=example.com/disk=a") },
};

FIXTURE(setup, teardown);

TEST_LOOP(a_device_must_be_allowed_and_present, 0, ARRAY_LEN(devices))
{
    use_device(devices[_i].device);
    ck_assert_str_eq(verdict(devices[_i].allow, devices[_i].deny), devices[_i].verdict);
}

TEST(a_host_with_many_devices_stays_small)
{
    const struct host_policy p = { .allow = { "device=/dev/loop*" }, .allow_count = 1 };

    for (int i = 0; i < 2 * HOST_ACCESS_ENTRIES_MAX; i++)
        plug(arena_printf(&arena, "loop%d", i));
    ck_assert_uint_eq(host_policy_describe(&p, INFO, strlen(INFO), root, &arena)->n_devices, 2);
    use_device("/dev/loop99");
    ck_assert_str_eq(verdict("device=/dev/loop*", NULL), "");
    ck_assert_str_eq(verdict("privileged", NULL), "");
    use_device("/dev/kfd");
    ck_assert_str_eq(verdict("privileged", NULL), "missing /dev/kfd");
}

TEST(all_missing_lines_are_named_at_once)
{
    spec.pid_mode = spec.ipc_mode = spec.userns_mode = arena_strdup(&arena, "host");
    spec.runtime = arena_strdup(&arena, "kata");
    ck_assert_ptr_nonnull(strstr(verdict("host-ipc", NULL),
                                 "lines \"allow host-pid\", \"allow "
                                 "host-userns\", \"allow runtime=kata\""));
    ck_assert_str_eq(verdict("privileged", NULL), ADD("runtime=kata"));
    spec.runtime = arena_strdup(&arena, "nvidia");
    spec.privileged = true;
    ck_assert_str_eq(verdict(NULL, NULL), ADD("privileged"));
    ck_assert_str_eq(verdict("privileged", NULL), "");
}

TEST(gpus_are_counted)
{
    Skep__DeviceRequest request = SKEP__DEVICE_REQUEST__INIT, *requests[] = { &request };

    request.count = -1;
    spec.device_requests = requests;
    spec.n_device_requests = 1;
    plug("nvidiactl");
    ck_assert_str_eq(verdict(NULL, NULL), "missing a GPU");
    plug("nvidia0");
    ck_assert_str_eq(verdict(NULL, NULL), "");
    ck_assert_str_eq(verdict(NULL, "gpus"), ADD("gpus"));
    request.count = 2;
    ck_assert_str_eq(verdict(NULL, NULL), "missing 2 GPUs");
    spec.n_device_requests = 0;
    spec.device_requests = NULL;
}

TEST(mistyped_permissions_are_refused)
{
    static const char *const bad[] = {
        "priviliged", "device=", "device=/etc", "device=/dev/../etc", "runtime=", "/dev/sda", ""
    };
    struct err e = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        ck_assert_msg(host_access_check_permission(bad[i], &e) == -ERR_INVALID, "%s", bad[i]);
    ck_assert_int_eq(host_access_check_permission("device=/dev/tty*", &e), 0);
    ck_assert_int_eq(host_access_check_permission("host-pid", &e), 0);
}

static int check_lines(const char *allow, const char *deny)
{
    return host_policy_check(
        &(struct host_policy){
            .allow = { allow }, .deny = { deny }, .allow_count = 1, .deny_count = 1 },
        NULL);
}

TEST(a_denial_without_effect_is_refused)
{
    ck_assert_int_eq(check_lines("device=/dev", "device=/dev/sda"), -ERR_INVALID);
    ck_assert_int_eq(check_lines("privileged", "gpus"), -ERR_INVALID);
    ck_assert_int_eq(check_lines("privileged", "runtime=nvidia"), 0);
    ck_assert_int_eq(check_lines("device=/dev/dri/card0", "device=/dev/dri"), 0);
}
