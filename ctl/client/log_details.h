/* Formats what `service logs --details` puts before a line. Pure. */
#ifndef SKEP_CTL_CLIENT_LOG_DETAILS_H
#define SKEP_CTL_CLIENT_LOG_DETAILS_H

#include "common/arena.h"
#include "proto/control.pb-c.h"

/* Returns "key=value,…", sorted by key: the log driver's attributes and the ids of node, service
 * and task. The ids replace attributes of the same name, because clients label lines by them. */
const char *log_details(struct arena *a, const Skep__LogMessage *m);

#endif
