/* Turns a message of the Docker engine into a reason code. The engine's API has no codes for these
 * cases, and docker itself searches the same words. Call it where the message enters. Pure. */
#ifndef SKEP_COMMON_MODEL_ENGINE_TEXT_H
#define SKEP_COMMON_MODEL_ENGINE_TEXT_H

#include "common/err.h"

/* Returns REASON(NONE) for a message that no decision depends on. */
Skep__Reason engine_text_reason(const char *message);
/* Returns why a task's container did not start. Unlike docker's exit status, it blames the program
 * only if the message is about the program, and not about a device or a mount. */
Skep__Reason engine_text_start_reason(const char *message);

#endif
