/* Applies --device, --gpus and --security-opt, which have the syntax of `docker run`. */
#include <string.h>

#include "ctl/model/edit.h"

/* Completes HOST[:CONTAINER][:PERMISSIONS], so that equal devices are equal text. */
int parse_device(struct arena *a, const char *text, const char **ret, struct err *e)
{
    char *rest = arena_strdup(a, text);
    const char *source = strsep(&rest, ":"), *target = source;

    *ret = text;
    if (text[0] != '/')
        return strchr(text, '=') != NULL
                   ? 0
                   : err_set(e, ERR_INVALID, "a device is an absolute path or a CDI name");
    if (rest != NULL && rest[0] == '/')
        target = strsep(&rest, ":");
    if (rest != NULL && (rest[0] == '\0' || rest[strspn(rest, "rwm")] != '\0'))
        return err_set(e, ERR_INVALID, "use HOST_PATH[:CONTAINER_PATH][:rwm]");
    *ret = arena_printf(a, "%s:%s:%s", source, target, rest != NULL ? rest : "rwm");
    return 0;
}

/* ---- GPUs ---- */

static int parse_gpu_count(const char *text, int64_t *ret, struct err *e)
{
    if (strcmp(text, "all") == 0) {
        *ret = -1;
        return 0;
    }
    if (text_parse_i64(text, ret, NULL) < 0 || *ret == 0 || *ret < -1)
        return err_set(e, ERR_INVALID, "the count must be \"all\" or a number from 1");
    return 0;
}

static int set_gpu_member(struct arena *a, char *member, Skep__DeviceRequest *r, struct err *e)
{
    char *value = member;
    const char *key = strsep(&value, "=");
    struct strings list = { 0 };

    if (value == NULL || strcmp(key, "count") == 0)
        return parse_gpu_count(value != NULL ? value : key, &r->count, e);
    int rc = parse_csv(a, value, &list, e);

    if (strcmp(key, "driver") == 0) {
        r->driver = value;
    } else if (strcmp(key, "device") == 0) {
        r->n_device_ids = list.count;
        r->device_ids = list.items;
    } else if (strcmp(key, "capabilities") == 0) {
        r->n_capabilities = list.count;
        r->capabilities = list.items;
    } else if (strcmp(key, "options") == 0) {
        for (size_t i = 0; rc == 0 && i < list.count; i++)
            rc = parse_label(a, list.items[i], &r->n_options, &r->options, e);
    } else {
        return err_set(e, ERR_INVALID,
                       "unknown key \"%.40s\": use count, device, driver, capabilities or options",
                       key);
    }
    return rc;
}

static int parse_gpus(struct arena *a, const char *text, Skep__DeviceRequest *r, struct err *e)
{
    struct strings members = { 0 }, capabilities = { 0 };
    int rc = parse_csv(a, text, &members, e);

    for (size_t i = 0; rc == 0 && i < members.count; i++)
        rc = set_gpu_member(a, members.items[i], r, e);
    if (r->count == 0 && r->n_device_ids == 0)
        r->count = 1;
    for (size_t i = 0; i < r->n_capabilities; i++)
        strings_add(a, &capabilities, r->capabilities[i]);
    strings_add_once(a, &capabilities, "gpu");
    r->n_capabilities = capabilities.count;
    r->capabilities = capabilities.items;
    return rc;
}

/* The values replace all former requests; "none" leaves none. */
int apply_gpus(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ContainerSpec *k = (Skep__ContainerSpec *)m;
    struct strings values = edit_additions(c, f);

    k->n_device_requests = 0;
    for (size_t i = 0; i < values.count; i++) {
        Skep__DeviceRequest *r = MESSAGE_NEW(c->arena, device_request);

        if (strcmp(values.items[i], "none") == 0)
            continue;
        if (parse_gpus(c->arena, values.items[i], r, e) < 0)
            return edit_bad_value(c, f->flag.name, values.items[i]);
        LIST_ADD(c->arena, k->n_device_requests, k->device_requests, r);
    }
    return 0;
}

/* ---- security options ---- */

static int set_seccomp(struct edit *c, Skep__ContainerSpec *k, const char *value, struct err *e)
{
    const char *profile = "";
    int rc = 0;

    if (strcmp(value, "unconfined") == 0) {
        k->seccomp = SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_UNCONFINED;
    } else if (value[0] == '\0' || strcmp(value, "builtin") == 0) {
        k->seccomp = SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_UNSET;
    } else {
        k->seccomp = SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_CUSTOM;
        rc = c->read_json_file(c->ctx, value, &profile, e);
    }
    k->seccomp_profile = arena_strdup(c->arena, profile);
    return rc;
}

static int set_selinux(Skep__ContainerSpec *k, char *value, struct err *e)
{
    static const char *const keys[] = { "user", "role", "type", "level" };
    char **members[] = { &k->selinux_user, &k->selinux_role, &k->selinux_type, &k->selinux_level };
    bool clear = value[0] == '\0';

    if (clear || strcmp(value, "disable") == 0) {
        k->selinux_disable = !clear;
        for (size_t i = 0; clear && i < ARRAY_LEN(keys); i++)
            *members[i] = value;
        return 0;
    }
    const char *key = strsep(&value, ":");

    for (size_t i = 0; value != NULL && i < ARRAY_LEN(keys); i++) {
        if (strcmp(key, keys[i]) == 0) {
            *members[i] = value;
            return 0;
        }
    }
    return err_set(e, ERR_INVALID, "use label=disable, or label=user|role|type|level:VALUE");
}

/* An empty value restores the default of an option. Docker also accepts ':' for '='. */
static int set_security_option(struct edit *c, Skep__ContainerSpec *k, const char *text,
                               struct err *e)
{
    char *value = arena_strdup(c->arena, text);
    const char *key = strsep(&value, "=:");
    bool unconfined = value != NULL && strcmp(value, "unconfined") == 0;

    if (strcmp(key, "no-new-privileges") == 0) {
        k->no_new_privileges = value == NULL || strcmp(value, "true") == 0;
        if (k->no_new_privileges || strcmp(value, "false") == 0 || value[0] == '\0')
            return 0;
    } else if (value != NULL && strcmp(key, "seccomp") == 0) {
        return set_seccomp(c, k, value, e);
    } else if (value != NULL && strcmp(key, "label") == 0) {
        return set_selinux(k, value, e);
    } else if (value != NULL && strcmp(key, "apparmor") == 0) {
        k->apparmor = unconfined ? SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DISABLED
                                 : SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_UNSET;
        k->apparmor_profile = arena_strdup(c->arena, unconfined ? "" : value);
        return 0;
    } else if (value != NULL && strcmp(key, "systempaths") == 0 &&
               (unconfined || value[0] == '\0')) {
        k->unmask_system_paths = unconfined;
        return 0;
    }
    return err_set(e, ERR_INVALID,
                   "use no-new-privileges[=true|false], seccomp=unconfined|FILE, "
                   "apparmor=PROFILE, label=VALUE or systempaths=unconfined");
}

int apply_security_options(struct edit *c, const struct field *f, ProtobufCMessage *m,
                           struct err *e)
{
    struct strings values = edit_additions(c, f);

    for (size_t i = 0; i < values.count; i++) {
        if (set_security_option(c, (Skep__ContainerSpec *)m, values.items[i], e) < 0)
            return edit_bad_value(c, f->flag.name, values.items[i]);
    }
    return 0;
}
