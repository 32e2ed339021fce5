/* Converts the keys of a project's service that only an engine has: devices, namespaces, limits. */
#include "ctl/composefile/project_internal.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"

void convert_namespace(struct conversion *c, const struct member *m)
{
    if (strchr(m->value->text, ':') == NULL)
        conversion_option(c, m, m->key, m->value->text);
    else
        loader_error(c->loader, m, conversion_where(c, m->key),
                     "tasks cannot share this namespace with each other; write host in both "
                     "services and place them on one node, or run both programs in one container");
}

void convert_devices(struct conversion *c, const struct member *m)
{
    for (size_t i = 0; i < m->value->count; i++) {
        const struct value *device = m->value->members[i].value;
        const char *text = value_get_text(device, "source");
        bool is_path = text[0] == '/'; /* else it is a CDI name */

        if (is_path && !value_is(device, "target", ""))
            text = arena_printf(c->arena, "%s:%s", text, value_get_text(device, "target"));
        if (is_path && !value_is(device, "permissions", ""))
            text = arena_printf(c->arena, "%s:%s", text, value_get_text(device, "permissions"));
        conversion_option(c, m, "device", text);
    }
}

/* Adds key=A,B for a list or mapping that is not empty. */
static const char *with_list(struct arena *a, const char *text, const char *key,
                             const struct value *list)
{
    struct strings items = { 0 };

    for (size_t i = 0; i < list->count; i++) {
        const struct member *m = &list->members[i];

        strings_add(a, &items,
                    m->key != NULL ? options_field(a, NULL, m->key, m->value->text)
                                   : m->value->text);
    }
    return items.count > 0 ? options_field(a, text, key, strings_join(a, &items, ",")) : text;
}

void convert_gpus(struct conversion *c, const struct member *m)
{
    for (size_t i = 0; i < m->value->count; i++) {
        const struct value *request = m->value->members[i].value;
        const struct value *ids = value_at(request, "device_ids");
        const char *text = with_list(c->arena, NULL, "device", ids);

        if (value_is(request, "driver", "cdi")) {
            for (size_t k = 0; k < ids->count; k++)
                conversion_option(c, m, "device", ids->members[k].value->text);
            continue;
        }
        if (!value_is(request, "count", ""))
            text = options_field(c->arena, text, "count", value_get_text(request, "count"));
        if (text == NULL) /* count: 0 */
            continue;
        if (!value_is(request, "driver", ""))
            text = options_field(c->arena, text, "driver", value_get_text(request, "driver"));
        text = with_list(c->arena, text, "capabilities", value_at(request, "capabilities"));
        conversion_option(c, m, "gpus",
                          with_list(c->arena, text, "options", value_at(request, "options")));
    }
}

/* The path of a seccomp profile starts at the project's folder. */
void convert_security(struct conversion *c, const struct member *m)
{
    for (size_t i = 0; i < m->value->count; i++) {
        const char *text = m->value->members[i].value->text;
        const char *rest = text_after(text, "seccomp");

        if (rest != NULL && strlen(rest) > 1 && strcmp(rest + 1, "unconfined") != 0 &&
            strcmp(rest + 1, "builtin") != 0)
            text = arena_printf(c->arena, "seccomp=%s", compose_path(&c->loader->reader, rest + 1));
        conversion_option(c, m, "security-opt", text);
    }
}

static int64_t number_at(const struct value *record, const char *key, int64_t otherwise)
{
    int64_t number;

    return text_parse_i64(value_get_text(record, key), &number, NULL) == 0 ? number : otherwise;
}

static const struct value *deploy_limits(const struct conversion *c)
{
    return value_at(value_at(value_at(c->from, "deploy"), "resources"), "limits");
}

/* memswap_limit counts the memory too, and --memory-swap does not. */
void convert_swap(struct conversion *c, const struct member *m)
{
    int64_t memory = number_at(c->from, "mem_limit", number_at(deploy_limits(c), "memory", 0));
    int64_t total = number_at(c->from, m->key, 0);

    if (strcmp(m->key, "mem_swappiness") == 0)
        conversion_option(c, m, "memory-swappiness", m->value->text);
    else if (total == -1 && memory > 0)
        conversion_option(c, m, "memory-swap", "-1");
    else if (memory > 0 && total >= memory)
        conversion_option(c, m, "memory-swap", arena_printf(c->arena, "%" PRId64, total - memory));
    else if (total != -1) /* without a memory limit, swap is unlimited anyway */
        loader_error(c->loader, m, conversion_where(c, m->key),
                     "counts memory and swap together; set a mem_limit that is not greater");
}

/* A quota in a period is a number of CPUs. */
void convert_quota(struct conversion *c, const struct member *m)
{
    enum { PERIOD_DEFAULT_US = 100000, MICRO = 1000000 };
    int64_t quota = number_at(c->from, m->key, 0);
    int64_t period = number_at(c->from, "cpu_period", PERIOD_DEFAULT_US);
    char mem[TEXT_SHORT_MAX];

    if (quota == -1)
        return;
    if (value_get(c->from, "cpus") != NULL || value_get(deploy_limits(c), "cpus") != NULL)
        loader_error(c->loader, m, conversion_where(c, m->key),
                     "cpus is set too; remove one of them");
    else if (quota <= 0 || quota > INT32_MAX || period <= 0)
        loader_error(c->loader, m, conversion_where(c, m->key),
                     "cpu_quota and cpu_period must be positive numbers of microseconds");
    else
        conversion_option(c, m, "limit-cpu", text_format_nano(mem, quota * MICRO / period * 1000));
}

/* Places the service on nodes of its platform: OS[/ARCHITECTURE[/VARIANT]], or an architecture. */
void convert_platform(struct conversion *c, const struct member *m)
{
    char *rest = arena_strdup(c->arena, m->value->text);
    const char *first = strsep(&rest, "/"), *architecture = strsep(&rest, "/");

    if (strcmp(first, "wasi") == 0 && value_get(c->from, "runtime") != NULL)
        return; /* the runtime decides which nodes can run WebAssembly */
    if (architecture == NULL && strcmp(first, "linux") != 0 && strcmp(first, "windows") != 0)
        architecture = first;
    else if (strcmp(first, "linux") != 0)
        loader_error(c->loader, m, conversion_where(c, m->key),
                     "nodes run only Linux containers; use an image for linux");
    if (architecture != NULL)
        conversion_option(c, m, "constraint",
                          arena_printf(c->arena, "node.platform.arch==%s", architecture));
}
