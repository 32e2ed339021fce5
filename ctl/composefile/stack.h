/* Defines a stack: the services, networks, secrets and configs of one compose file under one name.
 * Managers know nothing of stacks: every object has the label STACK_LABEL and the stack's name
 * before its own.
 *
 * Conversion asks no manager, so that a file's errors are found before anything is changed. */
#ifndef SKEP_CTL_COMPOSEFILE_STACK_H
#define SKEP_CTL_COMPOSEFILE_STACK_H

#include "common/model/compose_rules.h"
#include "ctl/ops/file_object.h"
#include "ctl/client/objects.h"
#include "ctl/composefile/value.h"
#include "ctl/cli/cli.h"

struct origin;

struct stack {
    struct ctl *ctl;
    const char *name;
    const struct value *file; /* normal form; see reader.h */
    bool with_registry_auth;
};

/* An empty name would stand for every stack. */
int stack_check_name(const char *name, struct err *e) MUST_CHECK;

/* An object that the file defines at its top level, or that every stack has. */
struct defined {
    const struct member *from; /* NULL for the default network, when the file says nothing of it */
    const char *name;          /* in the cluster */
    bool external;             /* exists already */
};

/* section: "networks". False when the file does not define key there. */
bool stack_find(const struct stack *s, const char *section, const char *key, struct defined *ret);
/* Whether a service names it. */
bool stack_uses(const struct stack *s, const char *section, const char *key);

/* stack_plan.c: the objects that the files define, except external ones. */
struct stack_plan {
    struct stack stack; /* set by the caller, except `file`, which stack_plan() reads */
    bool dry;           /* missing secret or config data gives a warning, not an error */
    struct {
        size_t count;
        Skep__NetworkSpec **items;
    } networks; /* only networks that services use */
    struct {
        size_t count;
        struct file_object **items;
    } files; /* secrets, then configs */
    struct {
        size_t count;
        Skep__ServiceSpec **items;
    } services;
};
int stack_plan(struct stack_plan *p, struct err *e) MUST_CHECK;
/* Adds the network with this key to the plan, unless it is external. */
int stack_plan_network(struct stack_plan *p, const char *key, struct err *e) MUST_CHECK;
/* Moves services with fixed addresses to the front, so that no other is given one of those first.
 */
void stack_put_fixed_first(struct stack_plan *p);

/* stack_files.c: the files that --compose-file names, merged. What has no effect is told on stderr.
 */
int stack_read(struct ctl *c, bool verbatim, const struct value **ret, struct err *e) MUST_CHECK;

/* What a project adds to the keys of a service; for a stack it is all zero. */
struct stack_additions {
    const char *name;        /* in the cluster; NULL: STACK_KEY */
    bool no_network;         /* the service does not join the default network */
    struct strings disabled; /* services that the project has, and the file leaves out */
    size_t count;
    struct origin **options;
};
/* spec_service.c, spec_network.c */
int stack_service_spec(const struct stack *s, const struct member *from,
                       const struct stack_additions *more, Skep__ServiceSpec **ret,
                       struct err *e) MUST_CHECK;
int stack_network_spec(const struct stack *s, const struct defined *network,
                       Skep__NetworkSpec **ret, struct err *e) MUST_CHECK;
/* Lists the settings in which the existing network differs from the file ("internal, subnet"); ""
 * when the network satisfies the file. */
const char *stack_network_differs(struct arena *a, const Skep__Network *there,
                                  const Skep__NetworkSpec *spec);
/* spec_secret.c: kind is KIND_SECRET or KIND_CONFIG. The data is `content`, or is read from `file`.
 */
int stack_file_object(const struct stack *s, Skep__Kind kind, const struct defined *d,
                      struct file_object *ret, struct err *e) MUST_CHECK;
/* spec_mirror.c: `service` is the spec's record in the file, whose own `mirror` has precedence. */
int stack_mirror_wish(const struct stack *s, const struct value *service, Skep__ServiceSpec *spec,
                      struct err *e) MUST_CHECK;
/* spec_mount.c: the value of --mount for a volume of a service. */
int stack_mount_text(const struct stack *s, const struct value *volume, const char **ret,
                     struct err *e) MUST_CHECK;

#endif
