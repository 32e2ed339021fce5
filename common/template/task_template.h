/* Expands {{…}} in environment, hostname and mounts of tasks, and in secrets and configs that are
 * templates. Uses common/template/template.h with
 *
 *   fields      .Service.{ID,Name,Labels}  .Task.{ID,Name,Slot}
 *               .Node.{ID,Hostname,Platform.Architecture,Platform.OS}
 *   functions   join SEP A B …, and where the context has a lookup: env NAME, secret TARGET,
 *               config TARGET
 *
 * A label that the service does not have is an error; index .Service.Labels "key" gives "". Pure.
 */
#ifndef SKEP_COMMON_TEMPLATE_TASK_TEMPLATE_H
#define SKEP_COMMON_TEMPLATE_TASK_TEMPLATE_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"
#include "proto/types.pb-c.h"

enum {
    TASK_TEMPLATE_BYTES_MAX = 128 << 10,       /* of a value in a spec: MAX_ARG_STRLEN */
    TASK_TEMPLATE_FILE_BYTES_MAX = 1000 << 10, /* of a secret or config that was filled in */
};

enum template_source { TEMPLATE_ENV, TEMPLATE_SECRET, TEMPLATE_CONFIG };

/* Appends to ret what the task has under that name. An error says why there is nothing, and may be
 * -ERR_TOO_BIG beyond ret's maximum. */
typedef int template_lookup_fn(void *ctx, enum template_source from, const char *name,
                               struct buf *ret, struct err *e);

struct template_context {
    const char *service_id, *service_name;
    Skep__KeyValue **service_labels;
    size_t service_label_count;
    const char *node_id, *node_hostname, *node_architecture, *node_os;
    const char *task_id, *task_name, *task_slot;
    template_lookup_fn *lookup; /* NULL: there is no env, secret and config */
    void *lookup_ctx;
    bool secret; /* the template is: errors name the line, but quote nothing */
};

/* Replaces *ret's content. -ERR_INVALID naming the part that is not understood, -ERR_TOO_BIG beyond
 * ret's maximum, all of which is reserved at once. */
int template_expand(const char *text, size_t size, const struct template_context *t,
                    struct buf *ret, struct err *e) MUST_CHECK;
/* -ERR_INVALID when no task could fill it in, whatever its values and lookups are. */
int template_check(const char *text, size_t size, struct err *e) MUST_CHECK;

#endif
