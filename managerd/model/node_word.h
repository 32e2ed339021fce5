/* Names a node in a command that Skep advises. Pure. */
#ifndef SKEP_MANAGERD_MODEL_NODE_WORD_H
#define SKEP_MANAGERD_MODEL_NODE_WORD_H

#include "common/shell_quote.h"
#include "managerd/store/store.h"

/* Returns its name, unless that would not find it. */
static inline const char *node_word(struct arena *a, const struct store *s,
                                    const ProtobufCMessage *node)
{
    const char *name = object_name(node);
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(s, SKEP__KIND__KIND_NODE, name, &found, NULL);

    return rc == 0 && found == node ? shell_quote(a, name) : object_id(node);
}

#endif
