/* Resolves references to versions of secrets and configs, for the calls that take one. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_SECRET_VERSIONS_H
#define SKEP_MANAGERD_REQUESTS_CORE_SECRET_VERSIONS_H

#include "managerd/model/control.h"

/* Works like store_resolve(), and also takes NAME@NUMBER. */
int control_file_resolve(const struct store *s, Skep__Kind kind, const char *ref,
                         const ProtobufCMessage **ret_file, struct err *e) MUST_CHECK;
/* Returns the file as a list shows it, or NULL: an older version appears only if the filter names
 * it as NAME@NUMBER. Docker's client finds a service's files with such a filter. */
const ProtobufCMessage *control_file_listed(struct arena *a, const Skep__ObjectFilter *filter,
                                            const ProtobufCMessage *file);

#endif
