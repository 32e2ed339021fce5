/* Closes the routes whose stricter rules HAProxy could not load, and opens them again. It blocks.
 */
#ifndef SKEP_AGENTD_HTTPS_PROXY_CLOSING_H
#define SKEP_AGENTD_HTTPS_PROXY_CLOSING_H

#include "agentd/https/core/access.h"
#include "agentd/https/proxy/haproxy.h"

/* Makes the worker, and the files from which HAProxy would start, admit no more than the table.
 * Returns whether the worker has confirmed that. The closure is that of the worker's routes. */
bool proxy_close_stale(struct haproxy *h, struct arena *a, const struct proxy_table *t,
                       struct proxy_closure *ret_closure);

#endif
