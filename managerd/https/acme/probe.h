/* Fetches a challenge at every address of a name, as a CA would. The call blocks. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_ACME_PROBE_H
#define SKEP_MANAGERD_HTTPS_ACME_PROBE_H

#include "managerd/https/core/check.h"

struct check_result probe_name(const char *name, const char *thumbprint);

#endif
