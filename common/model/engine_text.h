/* Turns a message of the Docker engine into a reason code. The engine's API has no codes for these
 * cases, and docker itself searches the same words. Call it where the message enters. Pure. */
#ifndef SKEP_COMMON_MODEL_ENGINE_TEXT_H
#define SKEP_COMMON_MODEL_ENGINE_TEXT_H

#include <stdbool.h>

#include "common/err.h"

/* The engine makes its firewall chains only when it starts. */
#define ENGINE_TEXT_RESTART_ADVICE                                                                 \
    "run 'systemctl restart docker' on the node, which stops its containers unless live-restore "  \
    "is on"

/* Returns REASON(NONE) for a message that no decision depends on. */
Skep__Reason engine_text_reason(const char *message);
/* Returns why a task's container did not start. Unlike docker's exit status, it blames the program
 * only if the message is about the program, and not about a device or a mount. */
Skep__Reason engine_text_start_reason(const char *message);
/* Tells whether a container did not start because the engine's chains in iptables are gone. */
bool engine_text_lacks_chains(const char *message);

#endif
