/* Declares the rows of every spec (fields.h). test_spec_rows fails for a field without a row. */
#ifndef SKEP_CTL_MODEL_SPECS_H
#define SKEP_CTL_MODEL_SPECS_H

#include "ctl/model/fields.h"

/* The help of two options that all waiting commands have. */
#define EXIT_CODE_HELP                                                                             \
    "Wait, and exit with 2 if rolled back, 3 if paused, 4 if timed out, 5 if canaries await "      \
    "promotion"
#define PROGRESS_HELP "Format of the progress: \"auto\", or \"json\" for one object per line"

/* service_fields.c */
extern const struct field backup_fields[], mirror_fields[], container_fields[], https_fields[];
extern const struct field service_spec_fields[], task_spec_fields[], endpoint_spec_fields[],
    port_fields[], reservation_fields[], restart_fields[], mode_fields[], update_fields[];
/* Returns the row with this Compose key, or NULL. */
const struct field *service_field_of_key(const char *path);
/* spec_fields.c */
extern const struct field annotation_fields[], driver_fields[], external_ca_fields[],
    network_spec_fields[], secret_spec_fields[], config_spec_fields[], node_spec_fields[],
    placement_fields[], cluster_spec_fields[], volume_spec_fields[], mirror_spec_fields[];
/* The name and labels, which are the first row of a spec. */
#define ANNOTATIONS                                                                                \
    FIELD("Annotations", "annotations", .fields = annotation_fields, .flags = FIELD_INLINE)

/* options.c: the options of `service create` and `service update`, sorted by name. They are derived
 * from the rows before main() runs. */
extern struct flag service_create_flags[], service_update_flags[];

#endif
