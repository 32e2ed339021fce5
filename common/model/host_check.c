#include "common/model/host_check.h"

#include <string.h>

#include "common/assert.h"
#include "common/model/legacy_text.h"
#include "common/model/node.h"

static const struct check_kind kinds[CHECK_KINDS] = {
    [HOST_CHECK(NONE)] = { "", FITNESS(FIT), false, "$1" },
    [HOST_CHECK(DISK)] = { "disk", FITNESS(NO_TASKS), false, "$1" },
    [HOST_CHECK(ENGINE)] = { "engine", FITNESS(NO_TASKS), false, "$1" },
    [HOST_CHECK(PATH)] = { "path", FITNESS(NO_TASKS), true, "between it and $2, $1" },
    [HOST_CHECK(PROXY)] = { "proxy", FITNESS(NO_VISITORS), false, "$1" },
    [HOST_CHECK(ENTRANCE)] = { "entrance", FITNESS(NO_VISITORS), true, "other hosts find that $1" },
    [HOST_CHECK(GATEWAY)] = { "gateway", FITNESS(NO_VISITORS), false, "$1" },
};

#define FIX_DISK                                                                                   \
    "Look at 'df', 'df -i' and 'dmesg' on that host, then free space or repair the disk"
#define FIX_ENGINE "Run 'systemctl restart containerd docker' on that host, or reboot it"
#define FIX_PORTS "Check its link, and open the ports that 'ctl network check' names"
#define FIX_ROUTE "Check its link, and its default route with 'ip $2route'"

/* Managers of 0.6.0 still decide by the details; test_host_check.c says what they need. */
static const struct {
    const char *detail, *advice;
} words[] = {
    [SYMPTOM(DISK_READ_ONLY)] = { "the data disk is read-only", FIX_DISK },
    [SYMPTOM(DISK_FULL)] = { "the data disk has no space or no inodes left", FIX_DISK },
    [SYMPTOM(DISK_ERRORS)] = { "the data disk reports I/O errors", FIX_DISK },
    [SYMPTOM(DISK_HANGS)] = { "the data disk completes no write", FIX_DISK },
    [SYMPTOM(DOCKER_SILENT)] = { "the Docker engine does not answer", FIX_ENGINE },
    [SYMPTOM(CONTAINERD_SILENT)] = { "containerd does not answer", FIX_ENGINE },
    [SYMPTOM(OVERLAY_SILENT)] = { "the overlay on $1/udp does not answer", FIX_PORTS },
    [SYMPTOM(OVERLAY_LOSES_SOME)] = { "many overlay packets are lost",
                                      "Check its link for errors and overload with 'ip -s link'" },
    [SYMPTOM(OVERLAY_LOSES_LARGE)] = { "overlay packets of $1 bytes are lost",
                                       "Raise the MTU of its link, or lower that of the networks" },
    [SYMPTOM(OVERLAY_LOSES_TCP)] = { "TCP is lost in the overlay, although other packets pass",
                                     "Check its firewall, and try 'ethtool -K DEVICE "
                                     "tx-checksum-ip-generic off' on its network card" },
    [SYMPTOM(PROXY_SILENT)] = { "the proxy does not answer",
                                "Read 'journalctl -u skep-proxy' on that host, and run 'systemctl "
                                "restart skep-proxy'" },
    [SYMPTOM(PROXY_FULL)] = { "the proxy accepts no new connections, as at its limit",
                              "'ss -t' on that host lists its clients; block those that abuse it, "
                              "or spread the visitors over more hosts" },
    [SYMPTOM(PORT_SILENT)] = { "$1/tcp does not answer",
                               "Let its firewall $2 $1/tcp, also from the other hosts" },
    [SYMPTOM(FLOATING_PORT_SILENT)] = { "$1/tcp does not answer at the floating address",
                                        "Check that the provider routes that address to this host "
                                        "and to no other server, and check its firewall" },
    [SYMPTOM(FLOATING_SILENT)] = { "the floating address $1 does not answer",
                                   "Let $2 pass its firewall and its switch" },
    [SYMPTOM(NO_DEFAULT_ROUTE)] = { "there is no default route$1", FIX_ROUTE },
    [SYMPTOM(GATEWAY_SILENT)] = { "the gateway $1 does not answer", FIX_ROUTE },
};

const struct check_kind *check_kind(Skep__HostCheck__Kind kind)
{
    return &kinds[(unsigned)kind < CHECK_KINDS ? kind : HOST_CHECK(NONE)];
}

bool check_stops_tasks(Skep__HostCheck__Kind kind)
{
    return check_kind(kind)->verdict == FITNESS(NO_TASKS);
}

static char *fill(struct arena *a, const char *text, const char *first, const char *second)
{
    const char *done = "";

    for (const char *at; (at = strchr(text, '$')) != NULL; text = at + 2)
        done = arena_printf(a, "%s%.*s%s", done, (int)(at - text), text,
                            at[1] == '1' ? first : second);
    return arena_printf(a, "%s%s", done, text);
}

void check_describe(struct arena *a, Skep__HostCheck *check, Skep__Symptom__Cause cause,
                    const char *what, const char *how)
{
    ASSERT((size_t)cause < ARRAY_LEN(words) && words[cause].detail != NULL);
    check->symptom = MESSAGE_NEW(a, symptom);
    check->symptom->cause = cause;
    check->detail = fill(a, words[cause].detail, what, how);
    check->advice = fill(a, words[cause].advice, what, how);
    check->by_load = cause == SYMPTOM(PROXY_FULL);
}

char *check_reason(struct arena *a, const Skep__HostCheck *check, const char *peer_name)
{
    return fill(a, check_kind(check->kind)->reason, check->detail, peer_name);
}

bool symptom_equal(Skep__Symptom a, Skep__Symptom b)
{
    return a.cause == b.cause && a.port == b.port && !a.ipv6 == !b.ipv6;
}

Skep__Symptom check_symptom(const Skep__HostCheck *failed)
{
    Skep__Symptom s =
        failed->symptom != NULL ? *failed->symptom : legacy_symptom(failed->kind, failed->detail);

    s.cause = failed->by_load ? SYMPTOM(PROXY_FULL) : s.cause;
    return s;
}

Skep__Symptom fitness_symptom(const Skep__Fitness *fitness)
{
    return fitness->symptom != NULL ? *fitness->symptom
                                    : legacy_symptom(fitness->fault, fitness->reason);
}

bool check_excuses(const Skep__HostCheck *passed, Skep__Symptom symptom)
{
    for (size_t i = 0; i < passed->n_excused; i++) {
        if (symptom_equal(*passed->excused[i], symptom))
            return true;
    }
    return passed->n_excused == 0 && legacy_excuses(passed->detail, symptom);
}
