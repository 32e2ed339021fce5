/* Refuses the members of a spec that Skep would otherwise drop: a task must not run without a
 * setting that its owner asked for. Names match without case, as in Go. */
#include <string.h>
#include <strings.h>

#include "ctl/json/json.h"

enum { KEY_BYTES_MAX = 64 };

/* The recursion is bounded by the JSON parser's depth limit. */
bool json_is_set(const json_t *value)
{
    json_t *container = (json_t *)(uintptr_t)value;

    for (size_t i = 0; i < json_array_size(value); i++) {
        if (json_is_set(json_array_get(value, i)))
            return true;
    }
    for (void *at = json_object_iter(container); at != NULL;
         at = json_object_iter_next(container, at)) {
        if (json_is_set(json_object_iter_value(at)))
            return true;
    }
    return json_is_true(value) || json_string_length(value) > 0 || json_number_value(value) < 0 ||
           json_number_value(value) > 0;
}

int json_check_member(const json_t *o, const char *name, const char *key, struct err *e)
{
    const json_t *value = json_object_get(o, name);

    if (key != NULL && strcmp(key, name) == 0)
        return 0;
    if (!json_is_set(value))
        return 0;
    if (key == NULL)
        return err_set(e, ERR_INVALID, "%.64s is not supported; leave it out", name);
    if (!json_equal(json_member(o, key), value))
        return err_set(e, ERR_INVALID, "%s is given twice, also as %.64s", key, name);
    return 0;
}

/* Copies the word of keys that matches name into ret_key. Returns NULL when there is none. */
static const char *find_key(const char *keys, const char *name, char ret_key[KEY_BYTES_MAX])
{
    size_t wanted = strlen(name);

    for (size_t size; *keys != '\0'; keys += size + strspn(keys + size, " ")) {
        size = strcspn(keys, " ");
        if (size == wanted && size < KEY_BYTES_MAX && strncasecmp(keys, name, size) == 0) {
            memcpy(ret_key, keys, size);
            ret_key[size] = '\0';
            return ret_key;
        }
    }
    return NULL;
}

int json_check_members(const json_t *o, const char *keys, struct err *e)
{
    char key[KEY_BYTES_MAX];
    const char *name;
    json_t *value;

    if (!json_is_object(o) && json_is_set(o))
        return err_set(e, ERR_INVALID, "is not an object");
    json_object_foreach((json_t *)(uintptr_t)o, name, value)
    {
        int rc = json_check_member(o, name, find_key(keys, name, key), e);

        if (rc < 0)
            return rc;
    }
    return 0;
}

int json_check_part(const json_t *o, const char *part, const char *keys, struct err *e)
{
    int rc = json_check_members(json_member(o, part), keys, e);

    return rc < 0 ? err_wrap(e, rc, "%s", part) : 0;
}

/* ---- whole specs ---- */

void json_move_networks(json_t *spec)
{
    json_t *task = json_member(spec, "TaskTemplate"), *networks = json_member(spec, "Networks");

    if (json_is_set(networks) && !json_is_set(json_member(task, "Networks")))
        (void)json_object_set(task, "Networks", networks);
}

int json_check_network_spec(const json_t *o, struct err *e)
{
    const json_t *driver = json_member(json_member(o, "IPAM"), "Driver");
    int rc = json_check_members(o,
                                JSON_SPEC_KEYS
                                "Driver Options Scope EnableIPv4 EnableIPv6 IPAM Internal "
                                "Attachable Ingress ConfigFrom ConfigOnly CheckDuplicate",
                                e);

    if (rc == 0)
        rc = json_check_part(o, "IPAM", "Driver Config", e);
    if (rc == 0)
        rc = json_check_part(o, "ConfigFrom", "Network", e);
    if (rc == 0 && json_is_set(driver) &&
        (!json_is_string(driver) || strcmp(json_string_value(driver), "default") != 0))
        rc = err_set(e, ERR_INVALID, "IPAM: Driver: only the default driver is supported");
    if (rc == 0 && json_is_false(json_member(o, "EnableIPv4")))
        rc = err_set(e, ERR_INVALID, "EnableIPv4: a network without IPv4 is not supported");
    return rc;
}

int json_check_file_spec(const json_t *o, struct err *e)
{
    int rc = json_check_members(o, JSON_SPEC_KEYS "Data Templating", e);

    return rc < 0 ? rc : json_check_part(o, "Templating", "Name", e);
}

int json_check_node_spec(const json_t *o, struct err *e)
{
    return json_check_members(o, JSON_SPEC_KEYS "Role Availability", e);
}

/* Refuses a Raft setting that is fixed in Skep, unless it has the value that the API shows. */
static int check_fixed(const json_t *spec, const char *key, struct err *e)
{
    Skep__ClusterSpec defaults = SKEP__CLUSTER_SPEC__INIT;
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;

    cluster.spec = &defaults;
    json_t *shown = json_cluster(&cluster);
    json_int_t fixed =
        json_integer_value(json_member(json_member(json_member(shown, "Spec"), "Raft"), key));
    const json_t *value = json_member(json_member(spec, "Raft"), key);

    json_decref(shown);
    if (!json_is_set(value) || json_integer_value(value) == fixed)
        return 0;
    return err_set(e, ERR_INVALID, "Raft: %s cannot be changed from %lld; leave it out", key,
                   fixed);
}

int json_check_cluster_spec(const json_t *o, struct err *e)
{
    static const char *const parts[][2] = {
        { "Orchestration", "TaskHistoryRetentionLimit" },
        { "Raft", "SnapshotInterval KeepOldSnapshots LogEntriesForSlowFollowers ElectionTick "
                  "HeartbeatTick" },
        { "Dispatcher", "HeartbeatPeriod" },
        { "CAConfig", "NodeCertExpiry SigningCACert SigningCAKey ForceRotate" },
        { "TaskDefaults", "LogDriver" },
        { "EncryptionConfig", "AutoLockManagers" },
    };
    static const char *const fixed[] = { "ElectionTick", "HeartbeatTick" };
    int rc = json_check_members(
        o, JSON_SPEC_KEYS "Orchestration Raft Dispatcher CAConfig TaskDefaults EncryptionConfig",
        e);

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(parts); i++)
        rc = json_check_part(o, parts[i][0], parts[i][1], e);
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(fixed); i++)
        rc = check_fixed(o, fixed[i], e);
    return rc;
}
