/* Maps protobuf messages to the Engine API's JSON and back, with one table per message. Whatever a
 * table omits comes from the message's descriptor: types, lists, maps (repeated KeyValue). Pure. */
#ifndef SKEP_CTL_JSON_FIELDS_H
#define SKEP_CTL_JSON_FIELDS_H

#include <jansson.h>
#include <protobuf-c/protobuf-c.h>

#include "common/arena.h"
#include "common/err.h"

/* The JSON text of an enum value; a list ends with a NULL text. */
struct word {
    int value;
    const char *text;
};

/* texts.c */
extern const struct word words_mount_types[], words_restart_conditions[], words_failure_actions[],
    words_orders[], words_protocols[], words_publish_modes[], words_sources[],
    words_endpoint_modes[];

/* Limits that refuse a body before it is converted. The managers have lower ones for each member.
 */
enum {
    FIELD_LIST_ENTRIES_MAX = 1 << 15,
    FIELD_MAP_ENTRIES_MAX = 1 << 13,
    FIELD_EMPTY_ENTRIES_MAX = 128, /* a manager does not decode a message that is mostly empty */
};

enum field_flags {
    FIELD_ALWAYS = 1 << 0,   /* written even when empty */
    FIELD_NOT_ZERO = 1 << 1, /* for enums: the zero value is omitted */
};

struct field {
    const char *key;            /* the JSON key */
    const char *name;           /* protobuf field; NULL: `fields` belong to the same message */
    const struct field *fields; /* the table of the nested object */
    const struct word *words;   /* the texts of an enum field */
    unsigned flags;
    /* Convert a field whose JSON differs from its stored form, and override the members above. When
     * only one is set, the other direction skips the field. */
    void (*write)(json_t *o, const char *key, const ProtobufCMessage *m);
    int (*read)(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e);
};

/* Builds a table entry from a key, a name or NULL, and further initializers (.fields = …). */
#define FIELD(key_, name_, ...)                                                                    \
    {                                                                                              \
        .key = (key_), .name = (name_), ##__VA_ARGS__                                              \
    }

/* Adds m's members to o, in the order of the table, which ends with a NULL key. */
void fields_write(json_t *o, const struct field *fields, const ProtobufCMessage *m);
/* Fills the initialized message m from o; fields that o lacks keep their values. Strings are copied
 * to a. -ERR_INVALID names the bad member. DEVIATION: a member that is set and not in the table is
 * refused; dockerd ignores it. */
int fields_read(struct arena *a, const json_t *o, const struct field *fields, ProtobufCMessage *m,
                struct err *e) MUST_CHECK;
/* Works like fields_read() for an object that several tables share: the caller checks the members
 * of o itself with json_check_members(). */
int fields_read_part(struct arena *a, const json_t *o, const struct field *fields,
                     ProtobufCMessage *m, struct err *e) MUST_CHECK;
/* A `read` function for a member that is checked elsewhere, or has no meaning on Linux. */
int fields_skip(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e);

/* The table for TaskSpec. json_task_spec.c */
extern const struct field json_task_fields[];
/* The table for a container's Privileges. json_privileges.c */
extern const struct field json_privileges_fields[];

#endif
