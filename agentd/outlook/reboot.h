/* Finds out whether an installed update waits for a reboot. It may block. Any thread. */
#ifndef SKEP_AGENTD_OUTLOOK_REBOOT_H
#define SKEP_AGENTD_OUTLOOK_REBOOT_H

#include <stdint.h>
#include <stdio.h>

struct boot {
    const char *root;
    const char *release; /* of the running kernel; NULL in a container, which boots none */
    int64_t booted_ns, now_ns;
};
struct reboot_need {
    int64_t since_ns; /* 0: none */
    char reason[256];
};
struct reboot_need reboot_find_need(const struct boot *b);
struct reboot_need reboot_find_own_need(void);
/* Prints {Needed, Reason, LosesMirrors} as JSON, for the playbook of `ctl cluster patch`. */
void reboot_print(FILE *out);

#endif
