/* Says in plain words why a request did not get its task's answer. Pure. */
#ifndef SKEP_COMMON_MODEL_PROXY_REASON_H
#define SKEP_COMMON_MODEL_PROXY_REASON_H

#include "proto/requests.pb-c.h"

#define PROXY_REASON(name) SKEP__PROXY_REASON__PROXY_REASON_##name

/* Returns a clause such as "the task refused the connection", or "" for NONE. Any value is
 * allowed. */
const char *proxy_reason_text(Skep__ProxyReason reason);
/* Returns a word for programs, such as "connection-refused", or "" for NONE. */
const char *proxy_reason_code(Skep__ProxyReason reason);

#endif
