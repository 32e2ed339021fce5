#include "agentd/networks/overlay/ipv6.h"

#include <string.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/bridges.h"
#include "agentd/networks/overlay/names.h"
#include "common/arena.h"

#define FOR_TASKS "2"

static bool has(int ns, const char *device, const char *name, const char *value)
{
    CLEANUP_FREE char *path = xasprintf("ipv6/conf/%s/%s", device, name);
    const struct netns_setting s = { .path = path, .value = value };
    size_t differs = 0;

    return netns_settings(ns, &s, 1, false, &differs, NULL) == 0 && differs == 0;
}

int ipv6_forwarding(int ns, struct err *e)
{
    /* The first setting that the host has decides. A kernel without IPv6 matches the first. */
    static const struct {
        struct netns_setting setting;
        enum ipv6_forwarding means;
    } signs[] = {
        { { "ipv6/conf/all/forwarding", "0", true }, IPV6_FORWARDS_NOT },
        /* An operator who has written Skep's value has also changed the default. */
        { { "ipv6/conf/default/forwarding", FOR_TASKS, false }, IPV6_FORWARDS_FOR_OTHERS },
        { { "ipv6/conf/all/forwarding", FOR_TASKS, false }, IPV6_FORWARDS_FOR_TASKS },
    };

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        size_t differs = 0;
        int rc = netns_settings(ns, &signs[i].setting, 1, false, &differs, e);

        if (rc < 0 || differs == 0)
            return rc < 0 ? rc : (int)signs[i].means;
    }
    return IPV6_FORWARDS_FOR_OTHERS;
}

bool ipv6_is_on_link(int ns, uint32_t index)
{
    return has(ns, names_link(index).host_device, "disable_ipv6", "0");
}

/* The steps of a switch, in order. Each writes to the devices that had the value `was` before the
 * first step. Any write that enables forwarding deletes advertised routes unless accept_ra is 2. */
static const struct step {
    const char *name, *was, *value;
} steps[] = {
    { "accept_ra", "1", "2" },
    /* A step without a name is the switch itself. */
    { NULL },
    { "forwarding", "0", "0" },
    { "forwarding", "1", "1" },
    { "force_forwarding", "1", "1" },
    { "accept_ra", "1", "1" },
};

int ipv6_switch_forwarding(int ns, struct nl *nl, bool on, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct links devices = { 0 };
    int rc = links_load(&devices, nl, e);
    struct netns_setting *all =
        arena_array(&a, ARRAY_LEN(steps) * (devices.count + 1), sizeof(*all));
    size_t count = 0;

    for (const struct step *s = steps; s < steps + ARRAY_LEN(steps); s++) {
        if (s->name == NULL)
            all[count++] =
                (struct netns_setting){ "ipv6/conf/all/forwarding", on ? FOR_TASKS : "0", false };
        for (size_t i = 0; s->name != NULL && i <= devices.count; i++) {
            const char *device = i == 0 ? "default" : devices.items[i - 1].name;
            const char *path = arena_printf(&a, "ipv6/conf/%s/%s", device, s->name);

            if (has(ns, device, s->name, s->was))
                all[count++] = (struct netns_setting){ path, s->value, .optional = true };
        }
    }
    links_deinit(&devices);
    return rc < 0 ? rc : netns_settings(ns, all, count, true, NULL, e);
}

int ipv6_write_guard(int ns, const struct links *devices, struct buf *text)
{
    int rc = buf_append_str(
        text, "chain guard { type filter hook forward priority filter; policy accept;\n"
              "iifname \"" NAMES_HOST_LINK "*\" accept\n"
              "oifname \"" NAMES_HOST_LINK "*\" accept\n");

    for (size_t i = 0; rc == 0 && i < devices->count; i++) {
        const struct link *l = &devices->items[i];
        CLEANUP_FREE char *in = bridges_match("iif", l);
        CLEANUP_FREE char *out = bridges_match("oif", l);

        if (has(ns, l->name, "force_forwarding", "1"))
            rc = buf_printf(text, "%s accept\n", in);
        else if (strcmp(l->kind, "bridge") == 0) /* br_netfilter shows bridged packets here */
            rc = buf_printf(text, "%s %s accept\n", in, out);
    }
    return rc < 0 ? rc : buf_append_str(text, "drop\n}\n");
}
