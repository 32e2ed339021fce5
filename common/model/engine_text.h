/* Turns a message of the Docker engine into a reason code. The engine's API has no codes for these
 * cases, and docker itself searches the same words. Call it where the message enters. Pure. */
#ifndef SKEP_COMMON_MODEL_ENGINE_TEXT_H
#define SKEP_COMMON_MODEL_ENGINE_TEXT_H

#include "common/err.h"

/* Returns REASON(NONE) for a message that no decision depends on. */
Skep__Reason engine_text_reason(const char *message);

#endif
