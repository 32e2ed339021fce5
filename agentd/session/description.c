#include "agentd/session/description.h"

#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/model/level.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/message.h"

struct description {
    void (*on_change)(void *ctx);
    void *ctx;
    char fault[FAULT_COUNT][FAULT_BYTES_MAX]; /* the reason for each; "" while it works */
    char no_proxy[FAULT_BYTES_MAX], reboot_reason[FAULT_BYTES_MAX];
    char mirrors_lack[FAULT_BYTES_MAX], boot_lack[FAULT_BYTES_MAX];
    Skep__MirrorSupport mirrors;
    struct arena arena;
    Skep__NodeDescription *message;
    uint64_t seq;
};

const Skep__NodeDescription *description_get(const struct description *ds)
{
    return ds->message;
}

uint64_t description_seq(const struct description *ds)
{
    return ds->seq;
}

const char *description_degraded(const struct description *ds)
{
    for (size_t i = 0; i < FAULT_COUNT; i++)
        if (ds->fault[i][0] != '\0')
            return ds->fault[i];
    return "";
}

static void changed(struct description *ds)
{
    ds->seq++;
    ds->on_change(ds->ctx);
}

void description_set_fault(struct description *ds, enum fault which, const char *why)
{
    char before[sizeof(ds->fault[0])];

    if (strcmp(ds->fault[which], why) == 0)
        return;
    plain_format(before, sizeof(before), "%s", description_degraded(ds));
    plain_format(ds->fault[which], sizeof(ds->fault[which]), "%s", why);
    if (strcmp(before, description_degraded(ds)) == 0)
        return;
    ds->message->degraded = (char *)description_degraded(ds);
    if (description_degraded(ds)[0] == '\0')
        log_info("engine.ok", "was=\"%s\"", before);
    else
        log_warn("engine.degraded", "reason=\"%s\"", description_degraded(ds));
    changed(ds);
}

void description_set_network(struct description *ds, Skep__NodeNetwork *network)
{
    ds->message->network = network;
    changed(ds);
}

/* Describes the node as far as that is possible without an engine. */
static void describe_host(struct description *ds)
{
    struct arena *a = &ds->arena;
    Skep__NodeDescription *d = ARENA_NEW(a, Skep__NodeDescription);
    struct utsname host = { .machine = "" };
    struct sysinfo memory = { .totalram = 0 };

    (void)uname(&host); /* cannot fail with a valid pointer */
    (void)sysinfo(&memory);
    skep__node_description__init(d);
    d->hostname = arena_strdup(a, host.nodename);
    d->agent_version = arena_strdup(a, SKEP_VERSION);
    d->feature_level = LEVEL_NEWEST;
    d->disk_unknown = true;
    d->platform = ARENA_NEW(a, Skep__Platform);
    skep__platform__init(d->platform);
    d->platform->architecture = arena_strdup(a, host.machine);
    d->platform->os = arena_strdup(a, "linux");
    d->resources = ARENA_NEW(a, Skep__Resources);
    skep__resources__init(d->resources);
    d->resources->nano_cpus = sysconf(_SC_NPROCESSORS_ONLN) * 1000000000;
    d->resources->memory_bytes = (int64_t)memory.totalram * memory.mem_unit;
    ds->message = d;
}

void description_set_engine(struct description *ds, struct arena *a, Skep__NodeDescription *d)
{
    if (d->hostname[0] == '\0')
        d->hostname = ds->message->hostname;
    d->degraded = ds->message->degraded;
    d->disk_full = ds->message->disk_full;
    d->disk_unknown = ds->message->disk_unknown;
    d->network = ds->message->network;
    d->mirrors = ds->message->mirrors;
    d->no_proxy = ds->message->no_proxy;
    d->proxy_fails = ds->message->proxy_fails;
    d->reboot_needed_since = ds->message->reboot_needed_since;
    d->reboot_reason = ds->message->reboot_reason;
    d->floating = ds->message->floating;
    d->engine_down = ds->message->engine_down;
    d->shutting_down = ds->message->shutting_down;
    if (message_equal(&d->base, &ds->message->base)) {
        arena_deinit(a);
        return;
    }
    if (d->hostname == ds->message->hostname)
        d->hostname = arena_strdup(a, d->hostname);
    arena_deinit(&ds->arena);
    ds->arena = *a;
    ds->message = d;
    log_info("node.description", "hostname=%s cpus=%lld memory_mib=%lld engine=%s", d->hostname,
             (long long)(d->resources->nano_cpus / 1000000000),
             (long long)(d->resources->memory_bytes >> 20), d->engine->version);
    changed(ds);
}

void description_set_disk(struct description *ds, const char *why)
{
    ds->message->disk_unknown = false;
    ds->message->disk_full = ds->fault[FAULT_DISK];
    /* older managers then at least choose this node last */
    description_set_fault(ds, FAULT_DISK, why);
    changed(ds);
}

void description_set_no_proxy(struct description *ds, const char *why)
{
    char text[sizeof(ds->no_proxy)];

    plain_format(text, sizeof(text), "%s", why);
    if (strcmp(ds->no_proxy, text) == 0)
        return;
    plain_format(ds->no_proxy, sizeof(ds->no_proxy), "%s", text);
    ds->message->no_proxy = ds->no_proxy;
    changed(ds);
}

void description_set_mirrors(struct description *ds, const Skep__MirrorSupport *support)
{
    if (support == NULL ||
        (ds->message->mirrors != NULL && message_equal(&support->base, &ds->mirrors.base)))
        return;
    plain_format(ds->mirrors_lack, sizeof(ds->mirrors_lack), "%s", support->lack);
    plain_format(ds->boot_lack, sizeof(ds->boot_lack), "%s", support->boot_lack);
    ds->mirrors = *support;
    ds->mirrors.boot_lack = ds->boot_lack;
    ds->mirrors.lack = ds->mirrors_lack;
    ds->message->mirrors = &ds->mirrors;
    changed(ds);
}

void description_set_proxy_fails(struct description *ds, bool fails)
{
    if (ds->message->proxy_fails == fails)
        return;
    ds->message->proxy_fails = fails;
    changed(ds);
}

void description_set_reboot(struct description *ds, int64_t since_ns, const char *reason)
{
    if (ds->message->reboot_needed_since == since_ns && strcmp(ds->reboot_reason, reason) == 0)
        return;
    plain_format(ds->reboot_reason, sizeof(ds->reboot_reason), "%s", reason);
    ds->message->reboot_reason = ds->reboot_reason;
    ds->message->reboot_needed_since = since_ns;
    changed(ds);
}

void description_set_floating(struct description *ds, const Skep__FloatingReport *report)
{
    if (message_equal((const ProtobufCMessage *)ds->message->floating, &report->base))
        return;
    free(ds->message->floating);
    ds->message->floating = (Skep__FloatingReport *)message_clone(&report->base);
    changed(ds);
}

void description_set_engine_down(struct description *ds, bool down)
{
    if (ds->message->engine_down == down)
        return;
    ds->message->engine_down = down;
    if (down)
        log_error("engine.down", "next=\"the managers run its tasks elsewhere\"");
    changed(ds);
}

void description_set_shutting_down(struct description *ds)
{
    ds->message->shutting_down = true;
    changed(ds);
}

struct description *description_new(void (*on_change)(void *ctx), void *ctx)
{
    struct description *ds = xcalloc(1, sizeof(*ds));

    ds->on_change = on_change;
    ds->ctx = ctx;
    describe_host(ds);
    plain_format(ds->fault[FAULT_PING], sizeof(ds->fault[0]), "engine not reached yet");
    ds->message->degraded = ds->fault[FAULT_PING];
    ds->seq = 1;
    return ds;
}

void description_free(struct description *ds)
{
    if (ds == NULL)
        return;
    free(ds->message->floating);
    arena_deinit(&ds->arena);
    free(ds);
}
