/* Describes each field of a spec once, in a row with its JSON name, protobuf field, option and
 * Compose key, and converts between messages and the Engine API's JSON along such rows. What a row
 * omits comes from the message's descriptor: types, lists, maps (repeated KeyValue). Pure. */
#ifndef SKEP_CTL_MODEL_FIELDS_H
#define SKEP_CTL_MODEL_FIELDS_H

#include <jansson.h>
#include <protobuf-c/protobuf-c.h>

#include "common/arena.h"
#include "common/err.h"
#include "common/flags.h"
#include "ctl/model/words.h"

/* Limits that refuse a body before it is converted. The managers have lower ones for each member.
 */
enum {
    FIELD_LIST_ENTRIES_MAX = 1 << 15,
    FIELD_MAP_ENTRIES_MAX = 1 << 13,
    FIELD_EMPTY_ENTRIES_MAX = 128, /* a manager does not decode a message that is mostly empty */
};

enum field_flags {
    FIELD_ALWAYS = 1 << 0,    /* written to JSON even when empty */
    FIELD_NOT_ZERO = 1 << 1,  /* for enums: the zero value is omitted from JSON */
    FIELD_INLINE = 1 << 2,    /* the message's members are in the enclosing JSON object */
    FIELD_EXTENSION = 1 << 3, /* Docker lacks it: --format omits it when it prints the struct */
    FIELD_CREATE_ONLY = 1 << 4,
    FIELD_UPDATE_ONLY = 1 << 5,
    FIELD_ANY_CASE = 1 << 6, /* the option takes an enum's text in upper case too */
};

struct edit;
struct field;

/* In each of these, m is the message that has the field. */
typedef void field_write_fn(json_t *o, const struct field *f, const ProtobufCMessage *m);
typedef int field_read_fn(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e);
typedef int field_apply_fn(struct edit *c, const struct field *f, ProtobufCMessage *m,
                           struct err *e);
/* Checks one value of a list option, and returns it as it is stored. */
typedef int field_parse_fn(struct arena *a, const char *text, const char **ret, struct err *e);

struct field {
    const char *key;            /* the JSON name; "": the field is not in the JSON */
    const char *name;           /* protobuf field; NULL: `fields` belong to the same message */
    const struct field *fields; /* the rows below this one */
    const struct word *words;   /* the texts of an enum field */
    unsigned flags;
    const char *refused;  /* why Skep does not support this member of Docker's API */
    const char *internal; /* why the field has no JSON member of its own */

    /* JSON. The functions convert a field whose JSON differs from its stored form. */
    field_write_fn *write;
    field_read_fn *read;
    int shown_for_zero; /* the number that is written when the field is 0 */
    const char *type;   /* for --format, where the descriptor does not tell (ctl/show/typed.c) */

    /* The option of create and update. */
    struct flag flag;
    const char *add, *remove; /* the two options that update has for a list */
    const char *update_help;  /* NULL: the same as for create */
    const char *remove_help, *remove_value;
    field_parse_fn *parse; /* for a list of strings; NULL: any text */
    char until;            /* two strings are the same entry when equal up to this character */
    /* Applies the options of this row and of the rows below it, if one of them or `also` is given.
     * NULL: edit_plain(). */
    field_apply_fn *apply;
    const char *also;

    const char *compose; /* the key's path in a Compose service: "deploy.replicas" */
    const char *x_skep;  /* the key under a service's `x-skep` that sets the option */
    const char *pretty;  /* for `inspect --pretty`: the label of a plain field, if it is set */
};

/* clang-format off */
/* Builds a row from a JSON name, a protobuf field or NULL, and further initializers. */
#define FIELD(key_, name_, ...) { .key = (key_), .name = (name_) __VA_OPT__(, ) __VA_ARGS__ }
/* A member of Docker's API that is refused when it is set. */
#define REFUSED_FIELD(key_, type_, why) { .key = (key_), .type = (type_), .refused = (why) }
/* A protobuf field without a JSON member of its own. */
#define INTERNAL_FIELD(name_, why) { .key = "", .name = (name_), .internal = (why) }
/* An option without a field of its own. */
#define NO_FIELD(...) { .key = "", __VA_ARGS__ }

/* Initializers for an option that has the same name in create and update. */
#define OPTION(name_, kind_, help_) .flag.name = (name_), .flag.kind = (kind_), .flag.help = (help_)
/* Initializers for a list: --NAME in create, --NAME-add and --NAME-rm in update. */
#define LIST_OPTION(name_, help_, add_help_, remove_help_)                                         \
    OPTION(name_, FLAG_LIST, help_), .add = name_ "-add", .update_help = (add_help_),              \
    .remove = name_ "-rm", .remove_help = (remove_help_)
/* clang-format on */

/* Returns the descriptor of f's field in a message of this type; NULL when f has no field. */
const ProtobufCFieldDescriptor *field_descriptor(const struct field *f,
                                                 const ProtobufCMessageDescriptor *type);
/* Returns the address of a member of m, by an offset of its descriptor. */
void *field_member(const ProtobufCMessage *m, unsigned offset);
/* Tells whether f is an enum that is unset, false or true. Its words are the latter two, in order.
 */
bool field_is_switch(const struct field *f);
/* Tells whether d is a repeated KeyValue. */
bool field_is_map(const ProtobufCFieldDescriptor *d);
/* Returns an initialized message of this type. */
ProtobufCMessage *fields_new_message(struct arena *a, const ProtobufCMessageDescriptor *type);

/* Adds m's members to o, in the order of the rows, which end with a NULL key. */
void fields_write(json_t *o, const struct field *fields, const ProtobufCMessage *m);
/* Returns m as a new JSON object, which is empty when m is NULL. */
json_t *fields_json(const struct field *fields, const ProtobufCMessage *m);
/* Fills the initialized message m from o; fields that o lacks keep their values. Strings are copied
 * to a. -ERR_INVALID names the bad member. DEVIATION: a member that is set and has no row is
 * refused; dockerd ignores it. */
int fields_read(struct arena *a, const json_t *o, const struct field *fields, ProtobufCMessage *m,
                struct err *e) MUST_CHECK;
/* Works like fields_read(), but does not check o for members without a row. */
int fields_read_part(struct arena *a, const json_t *o, const struct field *fields,
                     ProtobufCMessage *m, struct err *e) MUST_CHECK;
/* Refuses the members of o that are set and are refused, or are neither in a row nor among `more`,
 * keys that are separated by spaces. o may be NULL or null. */
int fields_check(const json_t *o, const struct field *fields, const char *more,
                 struct err *e) MUST_CHECK;
/* Copies from old to m the fields that Docker lacks and o does not name. m borrows their values.
 * It does not descend into submessages. */
void fields_keep_extensions(const json_t *o, const struct field *fields,
                            const ProtobufCMessage *old, ProtobufCMessage *m);
/* Reads a member that is checked elsewhere, or has no meaning on Linux. */
field_read_fn fields_skip;

#endif
