#include "managerd/entrance/core/dns_configure.h"

#include <ctype.h>
#include <string.h>

#include "common/text_list.h"
#include "common/text_match.h"
#include "managerd/entrance/core/dns.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/routes.h"
#include "managerd/requests/core/https.h"

#define PROVIDERS "cloudflare, hetzner, digitalocean, or a name that 'lexicon --help' lists"

enum { PROVIDER_CHARS_MAX = 32, SETTINGS_BYTES_MAX = 32 << 10 };

/* Other programs have these names for what lexicon calls ddns. */
static bool is_name_server(const char *provider)
{
    static char *const names[] = { (char *)"rfc2136", (char *)"nsupdate", (char *)"bind",
                                   (char *)"knot" };

    return text_list_has(names, ARRAY_LEN(names), provider);
}

/* Any other variable could change what lexicon does, or which code Python runs. */
static int check_variables(struct arena *a, const Skep__DnsSettings *d, struct err *e)
{
    char *prefix = arena_printf(a, "LEXICON_%s_", d->provider);

    for (char *c = prefix; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    for (size_t i = 0; i < d->n_env; i++) {
        const char *key = d->env[i]->key;

        if (strcmp(key, DNS_TTL_VARIABLE) != 0 &&
            (strncmp(key, prefix, strlen(prefix)) != 0 ||
             !text_consists_of(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")))
            return err_set(e, ERR_INVALID,
                           "the env file may only set " DNS_TTL_VARIABLE
                           " and variables that begin "
                           "with %s; correct it, or --provider, which takes " PROVIDERS,
                           prefix);
    }
    if (dns_settings_ttl_s(d) == 0)
        return err_set(e, ERR_INVALID, DNS_TTL_VARIABLE " must be from 1 to 86400 seconds");
    return 0;
}

static int take_zones(struct arena *a, const Skep__DnsSettings *given, Skep__DnsSettings *d,
                      struct err *e)
{
    if (given->n_zones > DNS_ZONES_MAX)
        return err_set(e, ERR_INVALID, "give at most %d zones", DNS_ZONES_MAX);
    d->n_zones = 0;
    d->zones = NULL;
    for (size_t i = 0; i < given->n_zones; i++) {
        char *zone = arena_strdup(a, given->zones[i]);
        size_t size = strlen(zone);

        if (size > 0 && zone[size - 1] == '.')
            zone[size - 1] = '\0';
        int rc = zone[0] != '*' ? route_normalize_name(zone, e)
                                : err_set(e, ERR_INVALID, "leave out the wildcard");

        if (rc < 0)
            return err_wrap(e, rc, "--zone number %zu", i + 1);
        if (!text_list_has(d->zones, d->n_zones, zone))
            LIST_ADD(a, d->n_zones, d->zones, zone);
    }
    return 0;
}

static int take_settings(struct arena *a, const Skep__DnsSettings *given, Skep__DnsSettings *d,
                         struct err *e)
{
    int rc = given->n_zones > 0 ? take_zones(a, given, d, e) : 0;

    if (rc < 0)
        return rc;
    if (given->provider[0] != '\0')
        d->provider = given->provider;
    if (given->n_env > 0) {
        d->env = given->env;
        d->n_env = given->n_env;
    }
    if (d->provider[0] == '\0' || d->n_env == 0 || d->n_zones == 0)
        return err_set(
            e, ERR_INVALID,
            "the cluster has no DNS provider yet; give --provider, --env-file and --zone");
    if (strlen(d->provider) > PROVIDER_CHARS_MAX ||
        !text_consists_of(d->provider, "abcdefghijklmnopqrstuvwxyz0123456789_"))
        return err_set(e, ERR_INVALID, "--provider takes " PROVIDERS);
    if (is_name_server(d->provider))
        return err_set(
            e, ERR_INVALID,
            "lexicon has no provider %s; RFC 2136, as in BIND and Knot, is --provider ddns",
            d->provider);
    if (protobuf_c_message_get_packed_size(&d->base) > SETTINGS_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "the env file may have at most %d KiB",
                       SETTINGS_BYTES_MAX >> 10);
    rc = check_variables(a, d, e);
    if (rc < 0 && given->n_env == 0)
        return err_set(
            e, ERR_INVALID,
            "the stored credentials are another provider's; give those of %s with --env-file",
            d->provider);
    return rc;
}

/* Only the present names are handed over, so that a later route cannot take records. */
static int hand_over(const struct control_env *env, const Skep__DnsSettings *d, struct store_tx *tx,
                     struct err *e)
{
    struct routed_name *routed;
    size_t count = routes_names(env->arena, env->core->store, &routed);

    for (size_t i = 0; i < count; i++) {
        const Skep__DnsName *stored = dns_name_find(env->core->store, routed[i].name);
        Skep__DnsName n = stored != NULL ? *stored : (Skep__DnsName)SKEP__DNS_NAME__INIT;
        struct id id = dns_name_id(routed[i].name);

        if (dns_settings_zone(d, routed[i].name) == NULL)
            continue;
        if (store_tx_full(tx))
            return err_set(
                e, ERR_TOO_BIG,
                "the zones have too many routed names for --take-over; add the zones one "
                "by one");
        n.id = id.s;
        n.name = (char *)routed[i].name;
        n.take_over = true;
        if (n.state == DNS_NAME_STATE(FAILED)) { /* the provider has just passed the trial */
            n.state = DNS_NAME_STATE(PENDING);
            n.detail = (char *)"";
        }
        if (stored != NULL)
            store_tx_update(tx, &n.base, stored->meta->version, 0);
        else
            store_tx_create(tx, &n.base);
    }
    return 0;
}

int dns_configure(const struct control_env *env, const Skep__DnsConfigureRequest *request,
                  struct store_tx *tx, const Skep__DnsSettings **ret_settings, struct err *e)
{
    static const Skep__DnsSettings none = SKEP__DNS_SETTINGS__INIT;
    const Skep__Cluster *stored = store_cluster(env->core->store);
    Skep__Cluster cluster = *stored;
    int rc = 0;

    cluster.dns = NULL;
    if (!request->remove) {
        if (backup_is_rehearsal(env->core->store))
            return err_set(
                e, ERR_PRECONDITION,
                "this cluster is a rehearsal, and changes no DNS records; recover onto a "
                "new cluster without --rehearsal");
        cluster.dns =
            arena_dup(env->arena, stored->dns != NULL ? stored->dns : &none, sizeof(none));
        cluster.dns->configured_at = MAX(env->core->wall_ns, cluster.dns->configured_at + 1);
        if (stored->dns == NULL || request->take_over)
            cluster.dns->generation = cluster.generation;
        rc = take_settings(env->arena, request->settings != NULL ? request->settings : &none,
                           cluster.dns, e);
    }
    if (rc == 0)
        rc = https_check_cluster(env, &cluster, e);
    if (rc < 0)
        return rc;
    store_tx_update(tx, &cluster.base, stored->meta->version, 0);
    if (request->take_over && (rc = hand_over(env, cluster.dns, tx, e)) < 0)
        return rc;
    *ret_settings = cluster.dns;
    return 0;
}
