/* Takes the checks of roles and the audit log out of a managerd, as the baseline of bench_roles.sh.
 * The linker puts these functions in the place of the real ones (module.mk). */
#include "managerd/access/audit_calls.h"
#include "managerd/access/rights.h"

typeof(audit_begin) skip_audit __asm__("__wrap_audit_begin");
typeof(calls_check_rights) skip_rights __asm__("__wrap_calls_check_rights");
typeof(access_check_role) skip_role __asm__("__wrap_access_check_role");

void skip_audit(struct incoming *in, const char *action)
{
    (void)in;
    (void)action;
}

int skip_rights(struct incoming *in, struct access *ret, struct err *e)
{
    (void)in;
    (void)e;
    *ret = (struct access){ .role = ACCESS_ADMIN, .name = "" };
    return 0;
}

int skip_role(const struct access *who, Skep__Method method, struct err *e)
{
    (void)who;
    (void)method;
    (void)e;
    return 0;
}
