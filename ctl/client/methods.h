/* Describes the methods of a manager that ctl calls: what each answers, and how it is sent. Pure.
 */
#ifndef SKEP_CTL_CLIENT_METHODS_H
#define SKEP_CTL_CLIENT_METHODS_H

#include "proto/rpc.pb-c.h"

#define METHOD(name) SKEP__METHOD__METHOD_##name

enum {
    CALL_CHANGES = 1 << 0, /* it is a mutation, which carries a request id and its author */
    /* context_call() repeats it, because it can lose against a change by the leader, such as a
     * volume's measured size or a node's status. A spec version that it names is checked again. */
    CALL_REPEATS = 1 << 1,
    CALL_IS_NEW = 1 << 2,     /* 0.1.0 does not know it */
    CALL_IN_DRY_RUN = 1 << 3, /* it only reads, and a dry run needs it */
    CALL_ONE_HOST = 1 << 4,   /* it changes the host that receives it */
};

struct client_method {
    Skep__Method method;
    unsigned flags;
    const ProtobufCMessageDescriptor *answer; /* NULL: ctl does not read it */
};

/* Returns a row without flags and without an answer for a method that ctl does not call. */
const struct client_method *client_method(Skep__Method method);

#endif
