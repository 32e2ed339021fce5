/* Says for how long hosts keep the logs of ended containers. */
#ifndef SKEP_COMMON_MODEL_KEPT_LOGS_H
#define SKEP_COMMON_MODEL_KEPT_LOGS_H

#include "common/text.h"

#define KEPT_AGE_NS_MAX (TEXT_NS_PER_S * 7 * 24 * 3600)
#define KEPT_NEVER_LABEL "io.skep.drill" /* marks the copy that a drill starts */

#endif
