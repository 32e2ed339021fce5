/* Lists what the cluster's settings require of a leader's host, and has it checked on this one.
 * Every manager does so, because any of them may lead when the work is due. */
#include <unistd.h>

#include "common/message.h"
#include "common/restic/launch.h"
#include "managerd/consensus/zone_file.h"
#include "managerd/entrance/floating_hook.h"
#include "managerd/health/delivery.h"
#include "managerd/health/part.h"
#include "managerd/host/options.h"
#include "managerd/https/acme/uacme.h"
#include "managerd/https/dns/rest.h"
#include "managerd/images/logins/helper.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/floating.h"
#include "managerd/model/receivers.h"
#include "managerd/model/routes.h"

#define CA_BUNDLE "/etc/ssl/certs/ca-certificates.crt"

enum { LIST_PAUSE_MS = 2000 };

/* ---- the checks ---- */

static int check_zone(const char *name, struct err *e)
{
    CLEANUP_FREE struct zone *zone = xmalloc(sizeof(*zone));

    return zone_file_load(name, zone, e);
}

static int check_bundle(const char *path, struct err *e)
{
    if (access(path, R_OK) == 0)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "%s is missing; install the package ca-certificates", path);
}

/* ---- the list ---- */

static void add_server(struct need_list *l, struct arena *a, const char *url, const char *purpose)
{
    const char *origin = delivery_origin(a, url);

    if (origin != NULL)
        need_add(l, delivery_check_server, origin, purpose);
}

static void add_backups(struct need_list *l, const struct store *s)
{
    const char *address = backup_written_address(s);

    if (address[0] == '\0')
        return;
    need_add(l, restic_check_host, address, "make backups");
    need_add(l, check_zone, backup_repository(s)->time_zone, "make backups on time");
}

static void add_certificates(struct need_list *l, struct arena *a, const struct store *s)
{
    static const char purpose[] = "renew the routes' certificates";
    const struct acme_settings settings = record_settings(a, s);
    struct routed_name *names;
    size_t count = settings.is_rehearsal ? 0 : routes_names(a, s, &names);

    while (count > 0 && names[count - 1].secret_name[0] != '\0')
        count--;
    if (count == 0)
        return;
    need_add(l, uacme_check_installed, UACME, purpose);
    need_add(l, check_bundle, CA_BUNDLE, purpose);
    if (settings.hook[0] != '\0')
        need_add(l, helper_check_program, arena_printf(a, "%s/%s", UACME_HOOK_DIR, settings.hook),
                 purpose);
}

static void add_dns(struct need_list *l, const struct store *s)
{
    if (dns_settings_of(s) == NULL || backup_is_rehearsal(s))
        return;
    if (rest_driver_of(dns_settings_of(s)->provider) != NULL)
        need_add(l, check_bundle, CA_BUNDLE, "keep DNS records");
    else
        need_add(l, provider_check_installed, dns_settings_of(s)->provider, "keep DNS records");
}

static void add_floating(struct need_list *l, struct arena *a, const char *hook)
{
    if (hook[0] == '\0')
        return;
    need_add(l, floating_hook_check, hook, "move the floating address");
    need_watch(l, arena_printf(a, FLOATING_HOOK_DIR "/%s", hook));
    need_watch(l, arena_printf(a, FLOATING_HOOK_DIR "/%s.token", hook));
}

/* A receiver that fails is a problem already, and a missing heartbeat is its monitor's alarm. */
static void add_receivers(struct need_list *l, struct arena *a, const struct store *s)
{
    for (const Skep__Receiver *r = NULL; (r = receiver_next(s, r)) != NULL;) {
        const char *purpose = arena_printf(a, "notify %s", r->name);

        if (r->error[0] != '\0' || receiver_type(r) == RECEIVER_HEARTBEAT || backup_is_rehearsal(s))
            continue;
        add_server(l, a, r->url, purpose);
        if (delivery_verifies_server(r))
            need_add(l, check_bundle, CA_BUNDLE, purpose);
    }
}

static void add_credentials(struct need_list *l, struct arena *a, const struct calls *calls)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(calls->replica));

    for (size_t i = 0; cluster != NULL && i < cluster->n_registry_logins; i++) {
        const Skep__RegistryLogin *login = cluster->registry_logins[i];

        if (login->helper[0] != '\0')
            need_add(l, helper_check_program,
                     helper_path(a, calls->options->credential_helper_dir, login->helper),
                     arena_printf(a, "renew the login to %s", login->registry));
    }
    for (size_t i = 0; cluster != NULL && i < cluster->spec->n_external_cas; i++) {
        const char *url = cluster->spec->external_cas[i]->url;

        add_server(l, a, url, arena_printf(a, "use the external CA %.80s", url));
    }
}

static void add_schedules(struct need_list *l, struct arena *a, const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Schedule *schedule = ((const Skep__Service *)o)->spec->schedule;

        if (schedule != NULL)
            need_add(l, check_zone, schedule->time_zone,
                     arena_printf(a, "run %s on its schedule", object_name(o)));
    }
}

Skep__HostLacks *leader_needs_lacks(struct calls *calls, struct arena *a)
{
    struct health_state *h = health_of(calls);
    const struct store *s = replica_store(calls->replica);

    /* Making the list visits every service. */
    if (loop_now_ms(calls->loop) >= h->needs_pause_ms) {
        struct need_list *l = ARENA_NEW(a, struct need_list);

        add_backups(l, s);
        add_certificates(l, a, s);
        add_dns(l, s);
        add_floating(l, a, floating_settings(s)->hook);
        add_credentials(l, a, calls);
        add_receivers(l, a, s);
        add_schedules(l, a, s);
        needs_check(&h->needs, calls->loop, l, loop_now_ms(calls->loop));
        h->needs_pause_ms = loop_now_ms(calls->loop) + LIST_PAUSE_MS;
    }
    Skep__HostLacks *lacks = MESSAGE_NEW(a, host_lacks);

    lacks->text = needs_lacks(&h->needs, loop_now_ms(calls->loop), a);
    return lacks->text != NULL ? lacks : NULL;
}
