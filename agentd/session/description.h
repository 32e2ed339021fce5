/* Holds the description that this node gives the managers, and the faults that make it degraded.
 * Other parts each write their share; the link sends the result. Loop thread. */
#ifndef SKEP_AGENTD_SESSION_DESCRIPTION_H
#define SKEP_AGENTD_SESSION_DESCRIPTION_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "proto/types.pb-c.h"

enum { FAULT_BYTES_MAX = 256 };

/* The duties that can fail. The description names the first one that has failed. */
enum fault {
    FAULT_PING,
    FAULT_LIST,
    FAULT_INFO,
    FAULT_DISK,
    FAULT_OPERATION,
    FAULT_NETWORK,
    FAULT_IMAGES,
    FAULT_COUNT
};

struct description;
/* Describes the host as far as that is possible without an engine. on_change runs inside the
 * setters. */
struct description *description_new(void (*on_change)(void *ctx), void *ctx);
/* NULL is allowed. */
void description_free(struct description *ds);

/* The result is never NULL, and is valid until the next change. */
const Skep__NodeDescription *description_get(const struct description *ds);
/* Returns a number that starts at 1 and grows with every change. */
uint64_t description_seq(const struct description *ds);
/* Returns why this node cannot do all its work; "" when it can. */
const char *description_degraded(const struct description *ds);

/* why is "" when the duty works again. */
void description_set_fault(struct description *ds, enum fault which, const char *why);
/* Sets what the engine says of the node. Takes over the arena a, in which d lives. */
void description_set_engine(struct description *ds, struct arena *a, Skep__NodeDescription *d);
void description_set_engine_down(struct description *ds, bool down);
void description_set_shutting_down(struct description *ds);
/* why says why the disk is full, or is "". */
void description_set_disk(struct description *ds, const char *why);
/* why says why this host cannot serve HTTPS, or is "". */
void description_set_no_proxy(struct description *ds, const char *why);
/* support is copied. NULL changes nothing. */
void description_set_mirrors(struct description *ds, const Skep__MirrorSupport *support);
void description_set_proxy_fails(struct description *ds, bool fails);
/* since_ns is 0 if no reboot is needed. reason comes from plain_format(). */
void description_set_reboot(struct description *ds, int64_t since_ns, const char *reason);
/* Copies the report. */
void description_set_floating(struct description *ds, const Skep__FloatingReport *report);
/* network is borrowed until the next call, and may be NULL. */
void description_set_network(struct description *ds, Skep__NodeNetwork *network);

#endif
