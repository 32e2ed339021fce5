/* Marks a name's certificate for replacement. The leader's issuer then places the order. */
#include <string.h>

#include "common/text.h"
#include "managerd/https/core/record.h"
#include "managerd/model/control.h"
#include "managerd/model/routes.h"

static const Skep__Certificate *find_record(const struct store *s, const char *name)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_CERTIFICATE); o != NULL;
         o = store_next(s, o)) {
        if (strcmp(((const Skep__Certificate *)o)->name, name) == 0)
            return (const Skep__Certificate *)o;
    }
    return NULL;
}

static int refuse_for_limit(int64_t spare_ns, struct err *e)
{
    char time[TEXT_TIME_MAX];
    int64_t at_ns = (spare_ns / TEXT_NS_PER_S + 1) * TEXT_NS_PER_S;

    return err_set(e, ERR_PRECONDITION,
                   "the name has had %d certificates lately. Let's Encrypt allows %d, and the last "
                   "is kept for a regular renewal; try again after %s",
                   RECORD_CERTIFICATES_MAX - 1, RECORD_CERTIFICATES_MAX,
                   text_format_time(time, at_ns));
}

int control_route_renew(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const char *name = ((const Skep__RouteRenewRequest *)request)->name;
    const struct store *s = env->core->store;
    const struct acme_settings settings = record_settings(env->arena, s);
    const Skep__Certificate *stored = find_record(s, name);
    struct routed_name *names;
    size_t count = routes_names(env->arena, s, &names);
    const struct routed_name *routed = routes_find_name(names, count, name);
    int64_t now_ns = env->core->wall_ns;

    (void)subject;
    if (routed != NULL && routed->secret_name[0] != '\0')
        return err_set(e, ERR_PRECONDITION,
                       "the name has an own certificate; get a new one from its issuer, and store "
                       "it with its key by 'ctl secret update %.64s FILE'",
                       routed->secret_name);
    if (routed == NULL && stored == NULL)
        return err_set(e, ERR_NOT_FOUND, "no route has this name; 'ctl route ls' lists them");
    if (settings.is_rehearsal)
        return err_set(e, ERR_PRECONDITION,
                       "this cluster rehearses a recovery, so it orders no certificates");
    if (stored == NULL) /* its first order is about to begin */
        return 0;
    Skep__Certificate c = record_under(stored, &settings);
    int64_t spare_ns = record_spare_ns(&c, now_ns);

    /* An order that is planned or under way needs no further certificate. */
    if (c.failures == 0 && record_due_ns(&c, &settings, now_ns) > now_ns && spare_ns > now_ns)
        return refuse_for_limit(spare_ns, e);
    if (record_request(&c, now_ns))
        store_tx_update(tx, &c.base, stored->meta->version, 0);
    return 0;
}
