/* Converts a container's Privileges to and from Engine API JSON. They are stored as fields of the
 * container, so the empty object that `docker stack deploy` always sends stores nothing. */
#include <string.h>

#include "ctl/parse/base64.h"
#include "ctl/json/fields.h"
#include "ctl/json/json.h"

static void write_profile(json_t *o, const char *key, const ProtobufCMessage *m)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *profile = ((const Skep__ContainerSpec *)m)->seccomp_profile;

    json_set_string(o, key, base64_encode(&a, profile, strlen(profile), BASE64_STANDARD));
}

static int read_profile(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    size_t size = 0;
    char *text = json_is_string(value) ? base64_decode(a, json_string_value(value), &size) : NULL;

    if (text == NULL)
        return err_set(e, ERR_INVALID, "is not base64");
    json_t *profile = json_loadb(text, size, 0, NULL);
    bool valid = size == 0 || json_is_object(profile);

    json_decref(profile);
    if (!valid)
        return err_set(e, ERR_INVALID, "is not a JSON object in base64");
    ((Skep__ContainerSpec *)m)->seccomp_profile = text;
    return 0;
}

static const struct word seccomp_modes[] = {
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_DEFAULT, "default" },
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_UNCONFINED, "unconfined" },
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_CUSTOM, "custom" },
    { 0 },
};
static const struct field seccomp_fields[] = {
    FIELD("Mode", "seccomp", .words = seccomp_modes),
    FIELD("Profile", NULL, .write = write_profile, .read = read_profile),
    { 0 },
};

static const struct word apparmor_modes[] = {
    { SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DEFAULT, "default" },
    { SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DISABLED, "disabled" },
    { 0 },
};
static const struct field apparmor_fields[] = {
    FIELD("Mode", "apparmor", .words = apparmor_modes),
    { 0 },
};

static const struct field selinux_fields[] = {
    FIELD("Disable", "selinux_disable"), FIELD("User", "selinux_user"),
    FIELD("Role", "selinux_role"),       FIELD("Type", "selinux_type"),
    FIELD("Level", "selinux_level"),     { 0 },
};

const struct field json_privileges_fields[] = {
    FIELD("SELinuxContext", NULL, .fields = selinux_fields),
    FIELD("Seccomp", NULL, .fields = seccomp_fields),
    FIELD("AppArmor", NULL, .fields = apparmor_fields),
    FIELD("NoNewPrivileges", "no_new_privileges"),
    { 0 },
};
