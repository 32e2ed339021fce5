/* Describes the methods of a manager that ctl calls: what each answers, and how it is sent. Pure.
 */
#ifndef SKEP_CTL_CLIENT_METHODS_H
#define SKEP_CTL_CLIENT_METHODS_H

#include "proto/methods.h"

#define METHOD(name) SKEP__METHOD__METHOD_##name

struct client_method {
    Skep__Method method;
    unsigned flags;
    const ProtobufCMessageDescriptor *answer; /* NULL: ctl does not read it */
};

/* Returns a row without flags and without an answer for a method that proto/methods.h lacks. */
const struct client_method *client_method(Skep__Method method);

#endif
