/* Delivers one message by HTTP or SMTP. Each delivery has a thread of its own, so that a slow
 * receiver delays no other. The functions run on the loop thread. */
#ifndef SKEP_MANAGERD_LOCAL_DELIVERY_H
#define SKEP_MANAGERD_LOCAL_DELIVERY_H

#include "proto/notify.pb-c.h"

struct delivery;
/* Copies its arguments. A mail gets its Date and Message-ID here. */
struct delivery *delivery_start(const Skep__Receiver *to, const char *body);
/* Returns NULL while it runs, "" after a success, or an error that quotes neither the URL nor the
 * answer. */
const char *delivery_result(struct delivery *d);
/* Cancels a delivery that still runs, but does not wait for it. d may be NULL. */
void delivery_free(struct delivery *d);
/* Must precede exit(), which frees the TLS library's state under any thread that still uses it. The
 * wait has a limit because the lookup of a name cannot be cancelled. */
void delivery_await_cancelled(unsigned seconds);

#endif
