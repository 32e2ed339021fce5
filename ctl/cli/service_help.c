#include "ctl/cli/service_help.h"

#include <regex.h>

#include "common/assert.h"
#include "ctl/model/specs.h"

/* An option belongs to the first topic whose regular expression matches its whole name. */
static const struct {
    const char *title, *pattern;
} topics[] = {
    { "Common Options", "(name|image|args|replicas|mode|env|env-file|publish|network|mount|secret|"
                        "config|label|constraint|force|rollback|detach|dry-run)(-add|-rm)?" },
    { "Placement Options", "(affinity|soft-constraint|placement-|strategy|rebalance|replicas-).*" },
    { "Resource Options", "(limit-|reserve-|cpu|memory-|oom-|generic-resource|shm-|ulimit).*" },
    { "Volume Options", "(volume-.*|stop-after-disconnect)" },
    { "Network Options", "(dns|host|domainname|endpoint-|network-).*" },
    { "HTTPS Options", "https.*" },
    { "Health and Readiness Options", ".*(health|ready).*" },
    { "Start and Stop Options", "(depends-on|restart|stop-).*" },
    { "Update and Rollback Options", "(update|rollback)-.*" },
    { "Job and Schedule Options", "(schedule.*|time-zone|max-concurrent)" },
    { "Device and Privilege Options",
      "(cap-|cgroup|device|gpus|ipc|pid|privileged|runtime|security-|sysctl|userns|uts).*" },
    { "Registry Options", "(no-resolve-image|with-registry-auth)" },
    { "Output Options", "(detailed-exit-code|format|progress|quiet|wait-timeout)" },
    { "Other Container Options", ".*" },
};

static void print_topic(FILE *out, const struct flag *table, size_t topic, bool *printed,
                        size_t width)
{
    CLEANUP_FREE char *whole = xasprintf("^%s$", topics[topic].pattern);
    struct flag chosen[FLAGS_PER_TABLE_MAX] = { 0 };
    size_t count = 0;
    regex_t pattern;

    ASSERT(regcomp(&pattern, whole, REG_EXTENDED | REG_NOSUB) == 0);
    for (size_t i = 0; table[i].name != NULL; i++) {
        if (!printed[i] && regexec(&pattern, table[i].name, 0, NULL, 0) == 0) {
            printed[i] = true;
            chosen[count++] = table[i];
        }
    }
    regfree(&pattern);
    flags_print_options(out, topics[topic].title, chosen, width);
}

bool service_help_print(FILE *out, const struct flag *table, size_t width)
{
    bool printed[FLAGS_PER_TABLE_MAX] = { false };

    if (table != service_create_flags && table != service_update_flags)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(topics); i++)
        print_topic(out, table, i, printed, width);
    return true;
}
