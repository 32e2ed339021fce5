#include "ctl/cli/service_help.h"

#include <fnmatch.h>

#include "ctl/model/specs.h"

/* An option belongs to the first topic whose shell pattern it matches. */
static const struct {
    const char *title, *pattern;
} topics[] = {
    { "Common Options", "@(name|image|args|replicas|mode|env|env-file|publish|network|mount|secret|"
                        "config|label|constraint|force|rollback|detach|dry-run)?(-add|-rm)" },
    { "Placement Options", "@(affinity|soft-constraint|placement-|strategy|rebalance|replicas-)*" },
    { "Resource Options", "@(limit-|reserve-|cpu|memory-|oom-|generic-resource|shm-|ulimit)*" },
    { "Volume Options", "@(volume-*|stop-after-disconnect)" },
    { "Network Options", "@(dns|host|domainname|endpoint-|network-)*" },
    { "HTTPS Options", "https*" },
    { "Health and Readiness Options", "*@(health|ready)*" },
    { "Start and Stop Options", "@(depends-on|restart|stop-)*" },
    { "Update and Rollback Options", "@(update|rollback)-*" },
    { "Job and Schedule Options", "@(schedule*|time-zone|max-concurrent)" },
    { "Device and Privilege Options",
      "@(cap-|cgroup|device|gpus|ipc|pid|privileged|runtime|security-|sysctl|userns|uts)*" },
    { "Registry Options", "@(no-resolve-image|with-registry-auth)" },
    { "Output Options", "@(detailed-exit-code|format|progress|quiet|wait-timeout)" },
    { "Other Container Options", "*" },
};

static size_t topic_of(const struct flag *f)
{
    size_t i = 0;

    while (i + 1 < ARRAY_LEN(topics) && fnmatch(topics[i].pattern, f->name, FNM_EXTMATCH) != 0)
        i++;
    return i;
}

static void print_topic(FILE *out, const struct flag *table, size_t topic, size_t width)
{
    struct flag chosen[FLAGS_PER_TABLE_MAX] = { 0 };
    size_t count = 0;

    for (const struct flag *f = table; f->name != NULL; f++) {
        if (topic_of(f) == topic)
            chosen[count++] = *f;
    }
    flags_print_options(out, topics[topic].title, chosen, width);
}

bool service_help_print(FILE *out, const struct flag *table, size_t width)
{
    const char *example;

    if (table == service_create_flags)
        example = "ctl service create --name web --replicas 3 --publish 8080:80 nginx";
    else if (table == service_update_flags)
        example = "ctl service update --image nginx:1.27 --env-add COLOR=blue web";
    else
        return false;
    (void)fprintf(out, "\nExample:\n  %s\n", example);
    for (size_t i = 0; i < ARRAY_LEN(topics); i++)
        print_topic(out, table, i, width);
    return true;
}
