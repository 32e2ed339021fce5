/* Checks which roles may call a method, by its row in proto/methods.h. */
#include "managerd/access/core/access.h"
#include "managerd/access/core/changes.h"
#include "managerd/access/core/reads.h"
#include "proto/methods.h"

enum {
    ROLES_NO_USER = 0,
    ROLES_ADMIN = ACCESS_ADMIN,
    ROLES_VIEWER = ACCESS_ADMIN | ACCESS_VIEWER,
    ROLES_DEPLOYER = ACCESS_ADMIN | ACCESS_DEPLOYER,
    ROLES_ALL = ACCESS_ADMIN | ACCESS_VIEWER | ACCESS_DEPLOYER,
};

/* The change's transaction is checked too, once it is built. */
static int check_change(const struct access_call *call, struct err *e)
{
    return access_check_request(call->store, call->who->grants, call->request, e);
}

#define LIMIT_ROLE NULL
#define LIMIT_SEES(x) access_check_##x
#define LIMIT_OWNS(kind, field) check_change
#define LIMIT_MAY(x) check_change
#define ROW(name, request, answer, flags, who, where, roles, limit, action, handler)               \
    { SKEP__METHOD__METHOD_##name, ROLES_##roles, LIMIT_##limit, action,                           \
      ((flags)&CALL_AUDITED) != 0 },
static const struct access_row rows[] = { ALL_METHODS(ROW) };

const struct access_row *access_row_find(Skep__Method method)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].method == method)
            return &rows[i];
    }
    return NULL;
}

int access_check_action(const struct access *who, Skep__Method method, const char *action,
                        struct err *e)
{
    const struct access_row *row = access_row_find(method);
    bool is_user = who->name[0] != '\0';

    if (row == NULL)
        return err_set(e, ERR_PERMISSION, "no role allows method %d", (int)method);
    /* The row's `who` says what nodes and the local socket may call. */
    if ((row->roles & who->role) != 0 || (!is_user && who->role == ACCESS_ADMIN))
        return 0;
    if (action == NULL)
        action = row->action;
    /* The role is checked before the request, which would tell these two apart. */
    const char *also = method == SKEP__METHOD__METHOD_PLAN ? " or 'node what-if'" : "";

    if (!is_user)
        return err_set(e, ERR_PERMISSION, "read-only access does not allow '%s'%s", action, also);
    return err_set(e, ERR_PERMISSION, "user %.64s has the role %s, which does not allow '%s'%s; %s",
                   who->name, access_role_name(who->role), action, also,
                   row->roles == ROLES_NO_USER ? "only nodes call it" : "ask an admin");
}

int access_check_role(const struct access *who, Skep__Method method, struct err *e)
{
    return access_check_action(who, method, NULL, e);
}

int access_check(const struct access_call *call, struct err *e)
{
    int rc = access_check_role(call->who, call->method, e);

    if (rc < 0 || call->who->role == ACCESS_ADMIN)
        return rc;
    access_check_fn *check = access_row_find(call->method)->check;

    return check != NULL ? check(call, e) : 0;
}
