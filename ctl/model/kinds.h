/* Describes each kind of object once, for ctl and the API server. test_ctl_kinds fails for a kind
 * of proto/ without a row. Pure. */
#ifndef SKEP_CTL_MODEL_KINDS_H
#define SKEP_CTL_MODEL_KINDS_H

#include "ctl/model/fields.h"
#include "ctl/parse/parse.h"
#include "proto/objects.pb-c.h"

struct column {
    const char *field;
    const char *header;
};

struct listing {
    const struct column *columns; /* every field; ends with a NULL field */
    const char *table;            /* template of a default row, cells between \t */
    const char *raw;              /* template of --format raw */
};

enum kind_row_flags {
    ROW_INSPECT = 1 << 0, /* `ctl inspect` searches it, in the order of the rows */
    ROW_EVENTS = 1 << 1,  /* its name is a filter of events */
    ROW_NAMED = 1 << 2,   /* completion offers the names that `ctl NAME ls` prints */
    ROW_INDEXED = 1 << 3, /* lists of it are indexed by id */
    ROW_PLAIN = 1 << 4,   /* its JSON and --format type are ID, Meta and Spec, and nothing else */
};

struct kind_row {
    Skep__Kind kind;
    const char *name;              /* in commands, messages and events */
    const char *url;               /* the first segment of its paths in the API, or NULL */
    const struct field *fields;    /* the rows of its spec; NULL when it has none of its own */
    const struct listing *listing; /* NULL when no command lists it */
    unsigned flags;
    /* The other kinds that a manager reads to return one object, or a list, as sets of
     * 1 << Skep__Kind. A cached answer is outdated when one of them changes. */
    uint32_t get_reads, list_reads;
};

/* Ends with a row whose name is NULL. */
extern const struct kind_row kind_rows[];

/* Each of these returns NULL when there is no such row. */
const struct kind_row *kind_row(Skep__Kind kind);
const struct kind_row *kind_row_named(const char *name);
const struct kind_row *kind_row_at_url(const char *segment);

/* Returns the type of the kind's spec, which k->fields describes, or NULL. */
const ProtobufCMessageDescriptor *kind_row_spec_type(const struct kind_row *k);
/* Returns the filter keys of the cluster's events, sorted. items[count] is NULL. */
struct strings kind_rows_event_filters(struct arena *a);

/* The parts that objects of every kind have in common. All but row and id may be NULL. */
struct object_parts {
    const struct kind_row *row;
    const char *id;
    const Skep__Meta *meta;
    const ProtobufCMessage *spec;
    const Skep__Annotations *annotations;
};
/* Returns false when o is empty. */
bool object_parts(const Skep__Object *o, struct object_parts *ret);
/* Returns NULL when o is empty. */
char *object_parts_id(const Skep__Object *o);

#endif
