/* Prints the options of `service create` and `service update` by topic, because they are too many
 * for one list. */
#ifndef SKEP_CTL_CLI_SERVICE_HELP_H
#define SKEP_CTL_CLI_SERVICE_HELP_H

#include "common/flags.h"

/* Returns false, and prints nothing, if the table belongs to another command. */
bool service_help_print(FILE *out, const struct flag *table, size_t width);

#endif
