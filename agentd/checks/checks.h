/* Declares what the checks offer to agentd's command line. */
#ifndef SKEP_AGENTD_CHECKS_CHECKS_H
#define SKEP_AGENTD_CHECKS_CHECKS_H

#include <stdio.h>

/* Prints {Needed, Reason, LosesMirrors} as JSON, for the playbook of `ctl cluster patch`. */
void checks_print_reboot(FILE *out);

#endif
