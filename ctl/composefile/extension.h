/* Maps the keys of a service's `x-skep` to the options of `ctl service create`. */
#ifndef SKEP_CTL_COMPOSEFILE_EXTENSION_H
#define SKEP_CTL_COMPOSEFILE_EXTENSION_H

#include "ctl/composefile/options.h"

/* Returns the option for a key, or NULL. */
const char *extension_flag(const char *key);
/* Tells whether the setting is a list, and its option is given once for each item. */
bool extension_is_list(const struct member *setting);
/* Returns what the value of a known key must be if it is not that, or else NULL. */
const char *extension_misshapen(const struct member *setting);
/* Returns the error message for a key that has no option. */
const char *extension_unknown(struct arena *a, const char *key);
/* Adds the options for the `x-skep` of a service, if it has one. where is the service's path. */
int extension_put(struct options *o, const struct value *service, const char *where,
                  struct err *e) MUST_CHECK;

#endif
