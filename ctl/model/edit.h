/* Applies the options of a create or update command to a spec, along its rows. Only options that
 * were given change anything, and removals come before additions, as in docker. Pure: files, the
 * environment and the managers are behind the callbacks. */
#ifndef SKEP_CTL_MODEL_EDIT_H
#define SKEP_CTL_MODEL_EDIT_H

#include "common/text.h"
#include "ctl/model/fields.h"
#include "ctl/parse/parse.h"

/* Default values of fields that cannot be unset. */
#define SPEC_STOP_GRACE_NS (10 * TEXT_NS_PER_S)
#define SPEC_RESTART_DELAY_NS (5 * TEXT_NS_PER_S)
#define SPEC_MONITOR_NS (5 * TEXT_NS_PER_S)

struct edit {
    struct arena *arena;
    const struct flags *flags;
    bool update;                      /* false: the command creates the object */
    const char *bad_flag, *bad_value; /* set when an error is about an option's value */

    /* For services only: */
    Skep__ServiceSpec *spec;
    const char *cwd;
    parse_env_fn *getenv;
    void *ctx;
    /* Adds the variables of --env-file and --env to env. */
    int (*read_env)(void *ctx, struct strings *env, struct err *e);
    /* Finds a network's id; leaves *ret_id unchanged on failure. */
    int (*find_network)(void *ctx, const char *ref, const char **ret_id, struct err *e);
    int (*read_registry_auth)(void *ctx, const char *image, const char **ret, struct err *e);
    /* Returns the JSON in a file as compact text. */
    int (*read_json_file)(void *ctx, const char *path, const char **ret, struct err *e);
    void (*warn)(void *ctx, const char *text);
};

/* options.c: fills ret with the options of create or update, sorted by name. ret has room for max
 * entries, including the one that ends the table. */
void fields_list_flags(const struct field *fields, bool update, struct flag *ret, size_t max);
/* Applies the options of these rows, and of the rows below them, to m. */
int edit_fields(struct edit *c, const struct field *fields, ProtobufCMessage *m,
                struct err *e) MUST_CHECK;

/* ---- for the functions that rows name ---- */

/* Stores an option by its field's type: a single value, an enum's text, a list of strings or a map.
 * For a row with rows below it, creates the message if necessary and applies those. */
field_apply_fn edit_plain;
/* Stores an enum's text. Unlike edit_plain(), it refuses an empty one. */
field_apply_fn edit_word;
/* Tells whether an option of one of these rows, or of a row below them, is given. */
bool edit_any_given(const struct edit *c, const struct field *fields);
/* Returns the name of the option that adds to f's list in this command. */
const char *edit_add_flag(const struct edit *c, const struct field *f);
/* Return the values that this command adds to f's list, and removes from it. */
struct strings edit_additions(const struct edit *c, const struct field *f);
struct strings edit_removals(const struct edit *c, const struct field *f);
/* Notes which option's value the error is about. Returns -ERR_INVALID. */
int edit_bad_value(struct edit *c, const char *flag, const char *value);

/* Removes the items of a repeated field for which `condition`, an expression of `item`, holds. */
#define REMOVE_IF(count, list, condition)                                                          \
    do {                                                                                           \
        size_t kept_ = 0;                                                                          \
        for (size_t i_ = 0; i_ < (count); i_++) {                                                  \
            typeof(*(list)) item = (list)[i_];                                                     \
            if (!(condition))                                                                      \
                (list)[kept_++] = item;                                                            \
        }                                                                                          \
        (count) = kept_;                                                                           \
    } while (0)

/* edit_values.c */
field_apply_fn apply_force, apply_grace, apply_health, apply_health_command, apply_image,
    apply_isolation, apply_limits, apply_fixed_delay, apply_log_driver, apply_mode, apply_name,
    apply_nothing, apply_pids, apply_registry_auth, apply_restart, apply_swap, apply_swappiness,
    apply_update_config, apply_words;
/* edit_lists.c */
field_apply_fn apply_capabilities, apply_configs, apply_env, apply_generic, apply_hosts,
    apply_mounts, apply_networks, apply_ports, apply_port_source, apply_preferences, apply_secrets;
field_parse_fn parse_dns;
/* edit_constraints.c */
field_apply_fn apply_constraints;
/* edit_placement.c */
field_apply_fn apply_affinities;
/* edit_privileges.c */
field_apply_fn apply_gpus, apply_security_options;
field_parse_fn parse_device;
/* edit_ready.c */
field_apply_fn apply_ready;
/* edit_schedule.c */
field_apply_fn apply_schedule;
/* edit_backup.c */
field_apply_fn apply_backup;
field_parse_fn parse_backup_volume;
/* edit_mirror.c */
field_apply_fn apply_mirror;
field_read_fn read_mirror;
/* Reads a size, or "false" as 0. */
int parse_mirror_size(const char *text, uint64_t *ret_bytes, struct err *e) MUST_CHECK;
/* edit_order.c */
field_apply_fn apply_dependencies, apply_restart_mode;

/* Compares two constraints. Blanks, quotes and the weight make no difference. */
bool same_constraint(const Skep__Constraint *a, const Skep__Constraint *b);

#endif
