/* Decides for each kind of object what comes back, and imports those that have no data on hosts. */
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/grants.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/dns_call.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/restores.h"
#include "managerd/model/encryption.h"
#include "managerd/model/floating.h"
#include "managerd/model/receivers.h"
#include "managerd/model/registry_logins.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/routes.h"
#include "managerd/store/levels.h"
#include "managerd/store/secret_versions.h"

/* ---- the cluster ---- */

/* The CA, the addresses, the encryption, the lock and the feature level belong to the new hosts,
 * and so do HTTPS settings that an operator has made there. */
static void take_settings(Skep__ClusterSpec *spec, const Skep__ClusterSpec *former, uint32_t level)
{
    const Skep__ClusterSpec own = *spec;

    *spec = *former;
    spec->n_address_pools = own.n_address_pools;
    spec->address_pools = own.address_pools;
    spec->subnet_size = own.subnet_size;
    spec->data_path_port = own.data_path_port;
    spec->encrypt_networks = own.encrypt_networks;
    spec->encryption_port = own.encryption_port;
    spec->floating = own.floating; /* the former cluster may still hold its own */
    spec->autolock = own.autolock;
    spec->feature_level_max = own.feature_level_max;
    spec->force_rotate = own.force_rotate;
    spec->n_external_cas = own.n_external_cas;
    spec->external_cas = own.external_cas;
    if (former->log_limit == 0 || level < LEVEL_7)
        spec->log_limit = own.log_limit;
    if (own.https != NULL && message_measure(&own.https->base).packed > 0)
        spec->https = own.https;
}

static const char *bound_directory(const Skep__AcmeAccount *account)
{
    return account != NULL && account->binding != NULL ? account->binding->directory : NULL;
}

/* Some CAs accept a binding only once, so it stays with the key that may have used it. */
static bool takes_former_account(const Skep__Cluster *cluster, const Skep__Cluster *former)
{
    const char *own = bound_directory(cluster->acme_account);
    const char *other = bound_directory(former->acme_account);

    return own == NULL ? former->acme_account != NULL : other != NULL && strcmp(own, other) == 0;
}

static bool has_user(const Skep__Cluster *cluster, const char *name)
{
    for (size_t i = 0; i < cluster->n_users; i++) {
        if (strcmp(cluster->users[i]->name, name) == 0)
            return true;
    }
    return false;
}

/* Users come back expired, because their credentials are from another CA. A renewal then keeps
 * their rights, and nobody creates an admin under a viewer's name by mistake. */
static void take_users(struct import *im, Skep__Cluster *cluster, const Skep__Cluster *former)
{
    Skep__User **users =
        arena_array(im->arena, cluster->n_users + former->n_users + 1, sizeof(Skep__User *));

    for (size_t i = 0; i < cluster->n_users; i++)
        users[i] = cluster->users[i];
    cluster->users = users;
    for (size_t i = 0; i < former->n_users; i++) {
        Skep__User *u = arena_dup(im->arena, former->users[i], sizeof(*u));

        if (u->created_at <= u->refused_until)
            continue;
        if (has_user(cluster, u->name)) {
            import_note(im, "user %s exists or was removed here, and stays as it is", u->name);
        } else if (cluster->n_users >= CLUSTER_USERS_MAX) {
            import_note(im, "user %s does not come back, because the list is full", u->name);
        } else {
            u->expires_at = MIN(u->expires_at, im->env->wall_ns);
            users[cluster->n_users++] = u;
            import_note(im,
                        "user %s needs a new certificate, because this cluster has another CA; "
                        "'ctl user renew %s' makes one with the former rights",
                        u->name, u->name);
        }
    }
}

/* No generation has this number, so the records stay where they are until an admin takes them. */
static void take_dns(struct import *im, Skep__Cluster *cluster, const Skep__Cluster *former)
{
    if (former->dns == NULL || cluster->dns != NULL || level_of_cluster(im->trial) < LEVEL_6)
        return;
    cluster->dns = import_copy(im, former->dns);
    cluster->dns->generation = UINT64_MAX;
    if (!im->source->request->rehearsal)
        import_note(im, "the DNS records still point at the former hosts; give each host with a "
                        "private address the label " PUBLIC_ADDRESS_LABEL ", which does not come "
                        "back, and run 'ctl dns configure --take-over'");
}

static void import_cluster(struct import *im, const void *object)
{
    const Skep__Cluster *former = object;
    Skep__Cluster *cluster = import_copy(im, store_cluster(im->trial));
    Skep__RegistryLogin **logins =
        arena_array(im->arena, cluster->n_registry_logins + former->n_registry_logins + 1,
                    sizeof(Skep__RegistryLogin *));

    take_settings(cluster->spec, former->spec, level_of_cluster(im->trial));
    if (takes_former_account(cluster, former))
        cluster->acme_account = former->acme_account;
    for (size_t i = 0; i < cluster->n_registry_logins; i++)
        logins[i] = cluster->registry_logins[i];
    cluster->registry_logins = logins;
    for (size_t i = 0; i < former->n_registry_logins; i++) {
        if (registry_login_find(cluster, former->registry_logins[i]->registry) == NULL)
            logins[cluster->n_registry_logins++] = former->registry_logins[i];
    }
    import_note(im, "earlier revisions of services, logs, join tokens and the hosts' files in "
                    "/etc/skep do not come back");
    take_users(im, cluster, former);
    take_dns(im, cluster, former);
    import_put(im, cluster);

    if (former->spec->autolock && !cluster->spec->autolock)
        import_note(
            im, "the former cluster was locked; lock this one with 'ctl swarm update --autolock'");
    if (former->spec->encrypt_networks && !cluster->spec->encrypt_networks)
        import_note(im, "the former cluster encrypted all networks, but this one does not; see "
                        "--encrypt-networks of 'ctl cluster update'");
    if (former->n_floating > 0 && cluster->spec->floating == NULL)
        import_note(im,
                    "the former cluster had the floating address %s; when that cluster is gone, "
                    "see --floating-address of 'ctl cluster update'",
                    former->floating[0]->address);
    if (former->n_route_pauses > 0)
        import_note(im,
                    "pauses of routes do not come back, such as that of %s; see 'ctl route pause'",
                    former->route_pauses[0]->name);
    if (former->spec->n_external_cas > cluster->spec->n_external_cas)
        import_note(im, "this cluster does not use the former external CAs");
    if (former->spec->https != NULL &&
        !message_equal(&former->spec->https->base, &cluster->spec->https->base))
        import_note(im,
                    "this cluster keeps its own HTTPS settings, which differ from the former ones");
}

/* Tells whether the last backup in a record, which may be NULL, is gone. Its time only names it,
 * because a wrong clock gives no order. The times of 0.4.0's snapshots are whole seconds. */
static bool has_expired(struct restore_range range, const Skep__BackupRecord *record)
{
    if (record == NULL || record->succeeded_at == 0)
        return false;
    for (size_t i = 0; i < range.count; i++) {
        const Skep__BackupSnapshot *s = range.snapshots[i];

        if (strcmp(s->item->path, record->item->path) == 0 &&
            s->taken_at / TEXT_NS_PER_S == record->succeeded_at / TEXT_NS_PER_S)
            return false;
    }
    return true;
}

/* Returns the snapshot before the newest one at a path, if the newest has put new data in its
 * place. A restore does that on purpose, but a dump may have been made before anybody loaded it. */
static const Skep__BackupSnapshot *find_replaced(struct arena *a, struct restore_range range,
                                                 const Skep__BackupSnapshot *newest,
                                                 const Skep__BackupRecord *record)
{
    const Skep__BackupSnapshot *before = NULL;

    /* The earlier snapshots of the same data may all have expired. */
    if (!backup_begins_identity(a, newest))
        return NULL;
    for (size_t i = 0; i < range.count; i++) {
        const Skep__BackupSnapshot *s = range.snapshots[i];

        if (s != newest && before == NULL && strcmp(s->item->path, newest->item->path) == 0)
            before = s;
    }
    if (before == NULL || before->size_bytes == 0 || newest->item->disposable ||
        (strcmp(before->restore_id, newest->restore_id) != 0 &&
         newest->item->type != SKEP__BACKUP_ITEM__TYPE__DUMP))
        return NULL;
    /* A cluster that takes its repository back may give the same data a new identity. */
    if (strcmp(before->source, newest->source) == 0 &&
        !backup_has_shrunk(before, newest->size_bytes, newest->files))
        return NULL;
    /* If the state knows of a backup in between, which has expired, it knows of the change too. */
    return has_expired(range, record) ? NULL : before;
}

Skep__BackupSnapshot *import_former_data(struct import *im, const char *path)
{
    const struct backup_item *it = backup_items_get(&im->items, path);
    const Skep__BackupSnapshot *recorded =
        it != NULL && it->record != NULL ? it->record->former : NULL;
    const Skep__BackupSnapshot *newest = restore_newest(im->range, path), *found = NULL;

    if (newest == NULL)
        return NULL;
    /* A copy of the repository has other ids than the record. */
    if (recorded != NULL)
        found = restore_newest_of(im->range, recorded->identity);
    /* A state is stored before the end of its backup, so it lacks what that has found. */
    if (found == NULL && strcmp(newest->run_id, im->source->state->run_id) == 0)
        found = find_replaced(im->arena, im->range, newest, it != NULL ? it->record : NULL);
    if (found == NULL || strcmp(found->identity, newest->identity) == 0)
        return NULL;
    return backup_former_of(im->arena, found);
}

static void import_record(struct import *im, Skep__BackupRecord *record)
{
    const struct catalog *c = im->source->catalog;
    const Skep__BackupSnapshot *newest = restore_newest(
        (struct restore_range){ c->snapshots, c->snapshot_count }, record->item->path);
    const Skep__Node *node = import_node_for(im, record->item->hostname);

    record->first_seen_at = im->env->wall_ns;
    record->tried_at = im->env->wall_ns;
    record->error = (char *)"";
    record->snapshot_id = (char *)""; /* its files are no longer those on the disk */
    /* The state was stored before the end of its own backup. */
    record->succeeded_at = newest != NULL ? newest->taken_at : 0;
    record->former = import_former_data(im, record->item->path);
    record->size_bytes = newest != NULL ? newest->size_bytes : 0;
    if (node != NULL)
        record->item->hostname = (char *)object_name(&node->base);
    if (node != NULL && record->node_id[0] != '\0')
        record->node_id = node->id;
}

void import_repository(struct import *im)
{
    const Skep__BackupRestoreRequest *request = im->source->request;

    if (store_count(im->trial, KIND(BACKUP_REPOSITORY)) > 0)
        return;
    Skep__BackupRepository *repository =
        import_copy(im, store_first(im->former, KIND(BACKUP_REPOSITORY)));
    Skep__BackupAccess *access = import_copy(im, request->access);

    access->repository_id = repository->access->repository_id;
    repository->claim =
        catalog_inherit(im->arena, im->source->catalog, backup_claim_of(im->arena, im->trial));
    if (!request->rehearsal && backup_has_manifests(im->trial))
        import_note(im, "this cluster takes the repository over; if the former cluster still runs, "
                        "its backups fail from now on, which --rehearsal would avoid");
    repository->id = store_cluster(im->trial)->id;
    repository->access = access;
    repository->rehearsal = request->rehearsal;
    repository->error = (char *)"";
    /* The times that have passed since the backup are not made up for. */
    repository->checked_at = 0;
    repository->n_drills = 0;
    repository->configured_at = im->env->wall_ns;
    for (size_t i = 0; i < repository->n_records; i++)
        import_record(im, repository->records[i]);
    import_put(im, repository);
}

static void import_certificate(struct import *im, const void *object)
{
    const Skep__Certificate *former = object;

    if (former->chain_pem.len > 0 && import_counterpart(im, former) == NULL)
        import_put(im, former); /* its id follows from its name */
}

static void claim_address(struct import *im, Skep__DnsName *n, const struct ip *ip)
{
    char text[IP_CHARS + 1];

    if (n->n_addresses < PROVIDER_VALUES_MAX &&
        !text_list_has(n->addresses, n->n_addresses, ip_format(ip, text)))
        LIST_ADD(im->arena, n->n_addresses, n->addresses, arena_strdup(im->arena, text));
}

/* The former cluster may have made records for any of its addresses after the backup. The keeper
 * gives up those that have none. */
static void claim_former_addresses(struct import *im, Skep__DnsName *n)
{
    const Skep__FloatingSettings *floating = floating_settings(im->former);
    struct ip ips[PUBLIC_ADDRESSES_MAX];

    for (size_t i = 0; i < floating->n_addresses; i++) {
        if (ip_parse(floating->addresses[i], ips, NULL) == 0)
            claim_address(im, n, ips);
    }
    EACH_OBJECT (Skep__Node, node, im->former, KIND(NODE)) {
        for (int i = dns_node_addresses(node, ips); i > 0; i--)
            claim_address(im, n, &ips[i - 1]);
    }
}

/* A cluster that is not paused would remove the records before their routes are back. */
static void import_dns_name(struct import *im, const void *former)
{
    if (!dns_settings_paused(im->trial) || import_counterpart(im, former) != NULL)
        return;
    Skep__DnsName *n = import_copy(im, former);
    bool is_covered = n->n_addresses == 0 && n->n_published > 0; /* by a wildcard */

    if (n->state != DNS_NAME_STATE(FOREIGN) && !is_covered && !dns_name_is_remnant(n))
        claim_former_addresses(im, n);
    import_put(im, n);
}

static void import_receiver(struct import *im, const void *object)
{
    Skep__Receiver receiver = *(const Skep__Receiver *)object;

    if (im->source->request->rehearsal || receiver_find(im->trial, receiver.name, NULL) != NULL)
        return;
    receiver.n_notices = 0;
    receiver.dropped = 0;
    receiver.error = (char *)"";
    import_put(im, &receiver);
}

/* ---- what services refer to ---- */

static bool is_in_scope(const struct import *im, const ProtobufCMessage *object)
{
    return import_is_whole(im) || file_stack_has(im->stack, object_annotations(object));
}

static bool network_is_needed(const struct import *im, const Skep__Network *network)
{
    for (size_t i = 0; i < im->service_count; i++) {
        const Skep__TaskSpec *task = im->services[i].spec->task;

        for (size_t k = 0; k < task->n_networks; k++) {
            const Skep__Network *used = (const Skep__Network *)store_get(im->former, KIND(NETWORK),
                                                                         task->networks[k]->target);

            if (used == network ||
                (used != NULL && strcmp(used->spec->config_from, object_name(&network->base)) == 0))
                return true;
        }
    }
    return is_in_scope(im, &network->base);
}

/* Subnets are allocated anew, because the new hosts may have other routes. The former one is
 * preferred, so that replicas keep their addresses. */
static void import_network(struct import *im, const void *object)
{
    const Skep__Network *former = object;
    const Skep__Network *present = import_counterpart(im, former);
    Skep__Network network = SKEP__NETWORK__INIT;
    struct id id = id_from_prng(im->env->prng); /* an agent may still have the former network */

    if (!network_is_needed(im, former))
        return;
    network.spec = encryption_apply(im->arena, store_cluster(im->trial), former->spec);
    EACH_OBJECT (Skep__Network, other, im->trial, KIND(NETWORK)) {
        if (former->spec->ingress && other->spec->ingress)
            present = other;
    }
    if (present != NULL) {
        if (!message_equal(&present->spec->base, &network.spec->base))
            import_note(im, "network %s stays as it is, although it differs from the backup",
                        object_name(&present->base));
        return;
    }
    network.id = import_is_whole(im) ? former->id : id.s;
    if (former->n_ipam > 0 && level_of_cluster(im->trial) >= LEVEL_6)
        network.wished_subnet = former->ipam[0]->subnet;
    import_put(im, &network);
}

static bool spec_names_file(const Skep__ServiceSpec *spec, Skep__Kind kind, const char *name)
{
    for (size_t i = 0; i < file_use_count(spec); i++) {
        const struct file_use use = file_use_at(spec, i);

        if (use.kind == kind && file_names_match(*use.name, name))
            return true;
    }
    return route_claims_uses(spec, kind, name);
}

static bool file_is_needed(const struct import *im, const ProtobufCMessage *file)
{
    for (size_t i = 0; i < im->service_count; i++) {
        const Skep__ServiceSpec *spec = im->services[i].spec;

        if (file_is_used(spec, object_id(file)) ||
            (file_is_current(file) && spec_names_file(spec, object_kind(file), object_name(file))))
            return true;
    }
    return file_is_current(file) && is_in_scope(im, file);
}

static void import_file(struct import *im, const void *former)
{
    const ProtobufCMessage *present = import_counterpart(im, former);
    Skep__FileVersion version = SKEP__FILE_VERSION__INIT;

    if (!file_is_needed(im, former))
        return;
    version.number = file_version(former)->number;
    version.last_number = file_version(former)->last_number;
    if (present == NULL)
        import_put(im, file_copy(im->arena, former, object_name(former), &version));
    else if (strcmp(object_id(present), object_id(former)) != 0)
        import_note(im, "%s %s exists, and is used in place of the one in the backup",
                    object_kind_str(object_kind(former)), object_name(former));
}

/* What was withdrawn since the backup is unknown, because the services are gone. */
static void note_former_guards(struct import *im)
{
    for (size_t i = 0; !im->only_data && i < im->service_count; i++) {
        if (!routes_in_spec(im->services[i].spec))
            continue;
        import_note(im, "restored HTTPS routes have the passwords and allowed addresses of the "
                        "backup; if you have set or changed any since, do that again");
        return;
    }
}

/* The histories begin anew, so the former release means nothing here. */
static void import_project(struct import *im, const void *former)
{
    Skep__Project *p = import_copy(im, former);

    if ((!import_is_whole(im) && strcmp(p->name, im->stack) != 0) ||
        import_counterpart(im, former) != NULL)
        return;
    p->release = NULL;
    p->seen_number = p->seen_changed = 0;
    if (level_of_cluster(im->trial) >= LEVEL_7)
        import_put(im, p);
    else
        import_note(im, "project %s is not protected, because that needs feature level 7", p->name);
}

/* ---- the table ---- */

/* Every kind has a row, in the order of the import. Volumes come before their services, so that a
 * service that an operator starts early waits for its data. */
static const struct {
    Skep__Kind kind;
    bool of_stacks; /* it also comes back with a single stack */
    import_fn *import;
} kinds[] = {
    { KIND(CLUSTER), false, import_cluster },
    { KIND(CERTIFICATE), false, import_certificate },
    { KIND(DNS_NAME), false, import_dns_name },
    { KIND(NETWORK), true, import_network },
    { KIND(SECRET), true, import_file },
    { KIND(CONFIG), true, import_file },
    { KIND(IMAGE), true, import_image },
    { KIND(VOLUME), true, import_volume },
    { KIND(SERVICE), true, import_service },
    { KIND(TASK), true, import_task },
    { KIND(PROJECT), true, import_project },
    { KIND(RECEIVER), false, import_receiver },
    { KIND(NODE), false, NULL },              /* import_node_labels() */
    { KIND(BACKUP_REPOSITORY), false, NULL }, /* import_repository() */
    { KIND(BACKUP_RUN), false, NULL },        /* the repository lists the backups */
    { KIND(AUDIT_PAGE), false, NULL },        /* it records what was done to the former cluster */
    { KIND(TIMELINE_ENTRY), false, NULL },    /* likewise */
    { KIND(MIRROR), false, NULL },            /* the leader derives it from the services */
    { KIND(REVISION), false, NULL },          /* the store derives it from a service */
    { KIND(HISTORY), false, NULL },           /* likewise */
};

void import_objects(struct import *im)
{
    ASSERT((int)ARRAY_LEN(kinds) == kind_count() - 1);
    note_former_guards(im);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (kinds[i].import == NULL || !(kinds[i].of_stacks || import_is_whole(im)))
            continue;
        EACH_OBJECT (ProtobufCMessage, object, im->former, kinds[i].kind) {
            if (im->rc == 0 && !drill_owns(im->former, object_name(object)))
                kinds[i].import(im, object);
        }
    }
}
