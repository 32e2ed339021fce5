/* Loops over the stored objects of one kind, with their type. */
#ifndef SKEP_MANAGERD_STORE_EACH_H
#define SKEP_MANAGERD_STORE_EACH_H

#include "managerd/store/store.h"

#define EACH_OBJECT(Type, o, s, kind)                                                              \
    for (const Type *(o) = (const Type *)store_first((s), (kind)); (o) != NULL;                    \
         (o) = (const Type *)store_next((s), (const ProtobufCMessage *)(o)))

#endif
