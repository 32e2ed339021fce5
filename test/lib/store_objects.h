/* Lists the objects of a store as ctl gets them. */
#ifndef SKEP_TEST_LIB_STORE_OBJECTS_H
#define SKEP_TEST_LIB_STORE_OBJECTS_H

#include "common/message.h"
#include "ctl/client/objects.h"
#include "managerd/store/store.h"

static inline struct objects store_objects(struct arena *a, const struct store *s, Skep__Kind kind)
{
    struct objects all = { 0 };

    for (const ProtobufCMessage *o = store_first(s, kind); o != NULL; o = store_next(s, o)) {
        Skep__Object *wrapped = ARENA_NEW(a, Skep__Object);

        object_wrap(message_clone_arena(a, o), kind, wrapped);
        LIST_ADD(a, all.count, all.items, wrapped);
    }
    return all;
}

#endif
