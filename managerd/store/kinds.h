/* Describes each kind of object once. The store, list filters, redaction, events, metrics and
 * offline inspection all read the table in kinds.c. Pure.
 *
 * To add a kind (test_kinds and test_levels tell when something is missing):
 *  1. Add its messages and methods to proto/. An object begins with `id` and `meta`, and a spec
 *     begins with `annotations`.
 *  2. Add a row to kinds.c, and its feature level to levels.c.
 *  3. Write its calls in its subject's core/, and list them in proto/methods.h. Get, list and
 *     watch need no code. */
#ifndef SKEP_MANAGERD_STORE_KINDS_H
#define SKEP_MANAGERD_STORE_KINDS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "proto/objects.pb-c.h"

enum { KINDS_MAX = 24 }; /* size of arrays that are indexed by kind */

enum kind_trait {
    KIND_UNIQUE_NAMES = 1, /* the store indexes names, and refuses a name that is in use */
    KIND_LABEL_FILTER = 2, /* `--filter label` matches the labels in the spec */
    KIND_EVENTS = 4,       /* changes appear in `ctl events` */
};

struct kind_info {
    const char *text;
    const ProtobufCMessageDescriptor *descriptor;
    Skep__Object__ObjectCase object_case;
    uint32_t spec_offset; /* of the pointer to the spec; 0: the kind has no spec of its own */
    unsigned traits;      /* bits of enum kind_trait */
    /* Returns the object without confidential fields: itself, or a shallow copy in the arena. */
    const void *(*redact)(struct arena *a, const void *object);
};

/* Kinds are numbered from 1 to kind_count() - 1. */
int kind_count(void);
bool kind_valid(int kind);
/* The kind must be valid. */
const struct kind_info *kind_info(Skep__Kind kind);
bool kind_has(Skep__Kind kind, enum kind_trait trait);
/* Finds a kind by its name, such as "service". Returns KIND_NONE if there is none. */
Skep__Kind kind_find(const char *text);
Skep__Kind object_kind(const ProtobufCMessage *object);
/* "node", "service" …; "unknown" when there is no such kind. */
const char *object_kind_str(Skep__Kind kind);

#endif
