/* Decides what a caller may do and see. Pure. proto/methods.h has a row for each method, and a
 * method without a row is refused. Rights are read from the store for every decision, so a change
 * of a user applies to calls that are already waiting. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_ACCESS_H
#define SKEP_MANAGERD_ACCESS_CORE_ACCESS_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/rpc.pb-c.h"

/* The roles are bits, because neither a viewer nor a deployer has all the rights of the other. */
enum access_role { ACCESS_ADMIN = 1, ACCESS_VIEWER = 2, ACCESS_DEPLOYER = 4 };

/* What a caller has proved. Without a name, it is a node or an account on a manager. */
struct access_claim {
    const char *name;
    int64_t issued_ns; /* of the certificate */
    bool read_only, deployer;
};

/* A caller's rights. They point into the store, and are valid until it changes. */
struct access {
    enum access_role role;
    const char *name;           /* "" unless the caller is a user */
    const Skep__Grants *grants; /* NULL unless the role is ACCESS_DEPLOYER */
};

/* Finds the rights of a claim. -ERR_UNAUTHENTICATED: the user was removed or has expired.
 * -ERR_NOT_FOUND: the store has no record of the certificate, or none yet. */
int access_resolve(const struct store *s, const struct access_claim *claim, int64_t now_ns,
                   struct access *ret, struct err *e) MUST_CHECK;
/* Finds a user by name; NULL if no certificate of that name is on record. */
const Skep__User *access_user_find(const struct store *s, const char *name);
const char *access_role_name(enum access_role role);

/* In the next three functions, who may be NULL, which stands for an admin. */
bool access_is_deployer(const struct access *who);
/* Returns false only for a deployer that was not granted the stack. Nobody is granted "". */
bool access_has_stack(const struct access *who, const char *stack);
/* Tells whether a stored object exists for the caller. */
bool access_sees(const struct access *who, const struct store *s, const ProtobufCMessage *object);
/* Return the stack that owns a stored object, or that labels name; "" if there is none. A task and
 * a revision belong to the stack of their service. */
const char *access_stack_of(const struct store *s, const ProtobufCMessage *object);
const char *access_stack_label(const Skep__Annotations *annotations);

struct access_call {
    const struct store *store;
    const struct access *who;
    Skep__Method method;
    const ProtobufCMessage *request;
    struct arena *arena;
};

/* Returns 0, -ERR_PERMISSION, or -ERR_NOT_FOUND for an object that the caller does not see. */
typedef int access_check_fn(const struct access_call *call, struct err *e);

struct access_row {
    Skep__Method method;
    unsigned roles;         /* that may call it; 0: no user may */
    access_check_fn *check; /* of viewers' and deployers' requests; NULL: the role is enough */
    const char *action;     /* its name in refusals and in the audit log */
    bool audited;           /* the audit log records it even when it is allowed */
};

/* Returns NULL for a method without a row. */
const struct access_row *access_row_find(Skep__Method method);
/* Checks the role alone, which needs no current state. */
int access_check_role(const struct access *who, Skep__Method method, struct err *e) MUST_CHECK;
/* The same for one of the commands that share a method. action: its name; NULL: the method's. */
int access_check_action(const struct access *who, Skep__Method method, const char *action,
                        struct err *e) MUST_CHECK;
/* Checks the role and the request. The manager that answers a call does so before the handler
 * runs, and for a change of managerd/model/control.h just before the transaction is built. */
int access_check(const struct access_call *call, struct err *e) MUST_CHECK;

#endif
