/* Reads a request to change the cluster, and writes the ctl command that does the same. Pure. */
#ifndef SKEP_CTL_UI_ACTION_H
#define SKEP_CTL_UI_ACTION_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"

enum ui_action_type {
    UI_SCALE,
    UI_RESTART,
    UI_ROLLBACK,
    UI_PROMOTE,
    UI_ROLLBACK_STACK,
    UI_DRAIN,
    UI_ACTIVATE,
    UI_FAILOVER,
};

struct ui_action {
    enum ui_action_type type;
    const char *target;   /* the ID of a service, node or volume, or the name of a stack */
    uint64_t replicas;    /* of UI_SCALE */
    const char *revision; /* of a rollback, in digits; "": the usual one */
    bool keeps_replicas;  /* of a rollback; the server decides it */
    const char *version;  /* of the target, as its plan has told it; "" in a request for a plan */
    const char *copy;     /* of UI_FAILOVER: the ID of the copy that the user has seen */
};

/* Reads {action, target, replicas?, revision?, version?, copy?}, and copies the texts. */
int ui_action_parse(struct arena *a, const json_t *body, struct ui_action *ret,
                    struct err *e) MUST_CHECK;
/* Returns a line for a shell, in which `name` stands for the target. */
const char *ui_action_command(struct arena *a, const struct ui_action *action, const char *name);

#endif
