/* Lists the subjects of managerd. */
#ifndef SKEP_MANAGERD_PARTS_H
#define SKEP_MANAGERD_PARTS_H

#include "managerd/consensus/part.h"

extern const struct part *const manager_parts[]; /* ends with NULL */

#endif
