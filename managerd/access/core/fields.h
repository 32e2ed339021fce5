/* Lists the fields that a deployer may set. A new field is refused until it is listed. Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_FIELDS_H
#define SKEP_MANAGERD_ACCESS_CORE_FIELDS_H

#include <protobuf-c/protobuf-c.h>

#include "common/err.h"
#include "common/mem.h"

/* Checks the spec of a service, network, secret or config. The error has the field's path. */
int access_check_fields(const ProtobufCMessage *spec, struct err *e) MUST_CHECK;

#endif
