/* Implements `managerd restore`: makes a new cluster of one manager from a backup. Applies one
 * transaction to the backup's state, as a forced new cluster does: it raises the generation, makes
 * the former managers workers, and adds this host's node. Writes the identity last, so that
 * managerd never starts on half a restore. */
#include "managerd/cluster/offline/offline.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/flags.h"
#include "common/folder.h"
#include "common/identity/identity.h"
#include "common/message.h"
#include "common/prng.h"
#include "common/random.h"
#include "common/state_file/backup_file.h"
#include "managerd/consensus/address.h"
#include "managerd/consensus/core/roles.h"
#include "managerd/consensus/disk/raft_node.h"
#include "managerd/host/local/bootstrap.h"
#include "managerd/host/local/state.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/floating.h"
#include "managerd/store/each.h"

/* clang-format off */
static const struct flag table[] = {
    { "advertise", 0, FLAG_STRING, "HOST:PORT", NULL, "Address at which other nodes reach this manager; use a former manager's so that workers find it", NULL, false },
    { "help", 'h', FLAG_BOOL, NULL, NULL, "Print usage", NULL, false },
    { "listen", 0, FLAG_STRING, "HOST:PORT", NULL, "Address to listen on (default: 0.0.0.0 and the advertised port)", NULL, false },
    { "state-dir", 0, FLAG_STRING, "DIR", "/var/lib/skep", "Directory for the new identity and the Raft data", "@dir", false },
    { 0 },
};
/* clang-format on */

struct restore {
    const char *file, *state_dir, *advertise;
    char listen[RAFT_ADDRESS_BYTES_MAX];
    char *directory;
    struct backup_header header;
    struct store *store;
    struct id node;
    int64_t now_ns;
    uint64_t generation;
};

/* ---- what is asked for ---- */

static int check_address(const char *name, const char *text, unsigned *ret_port, struct err *e)
{
    char host[MANAGER_ADDRESS_MAX];
    int rc = address_split(text, host, ret_port, e);

    return rc < 0 ? err_wrap(e, rc, "--%s", name) : 0;
}

static int take_options(struct restore *r, const struct flags *f, struct err *e)
{
    const char *listen = flags_string(f, "listen");
    unsigned port = 0;

    r->state_dir = flags_string(f, "state-dir");
    r->advertise = flags_string(f, "advertise");
    if (flags_arg_count(f) != 1)
        return err_set(e, ERR_INVALID, "restore takes one argument: the backup's file");
    r->file = flags_arg(f, 0);
    if (r->advertise[0] == '\0')
        return err_set(
            e, ERR_INVALID,
            "--advertise HOST:PORT is needed: where the workers shall find this manager");
    int rc = check_address("advertise", r->advertise, &port, e);
    if (rc == 0 && address_is_any(r->advertise))
        rc = err_set(e, ERR_INVALID, "--advertise: %s cannot be reached by others", r->advertise);
    if (rc == 0 && listen[0] != '\0')
        rc = check_address("listen", listen, &port, e);
    if (rc < 0)
        return rc;
    if (listen[0] != '\0')
        (void)snprintf(r->listen, sizeof(r->listen), "%s", listen);
    else
        (void)snprintf(r->listen, sizeof(r->listen), "%s:%u",
                       address_is_v6(r->advertise) ? "[::]" : "0.0.0.0", port);
    return 0;
}

/* Refuses to overwrite an identity or Raft data, which may be newer than the backup. */
static int check_empty(const struct restore *r, struct err *e)
{
    if (identity_stamp(r->state_dir) != 0)
        return err_set(e, ERR_EXISTS,
                       "this host belongs to a cluster already (%s/identity); ctl swarm leave "
                       "--force, or move %s away first",
                       r->state_dir, r->state_dir);
    if (raft_node_exists(r->directory))
        return err_set(
            e, ERR_EXISTS,
            "%s holds Raft data already, perhaps of a restore that was interrupted; move "
            "it away first",
            r->directory);
    return 0;
}

/* ---- the state ---- */

static int feed(void *ctx, const uint8_t *mem, size_t size, struct err *e)
{
    return store_loader_feed(ctx, mem, size, e);
}

static int load(struct restore *r, struct err *e)
{
    struct store_loader *loader = store_loader_new();
    int rc = backup_file_read(r->file, &r->header, feed, loader, e);

    if (rc == 0)
        rc = store_loader_finish(loader, r->header.version, r->store, e);
    store_loader_free(loader);
    if (rc < 0)
        return rc;
    const Skep__Cluster *c = store_cluster(r->store);
    if (c == NULL || c->root_ca == NULL || c->spec == NULL)
        return err_set(e, ERR_CORRUPT, "%s holds no cluster", r->file);
    if (strcmp(c->id, r->header.cluster_id.s) != 0)
        return err_set(e, ERR_CORRUPT, "%s names another cluster than it holds", r->file);
    if (c->root_ca->key_pem.len == 0 && c->next_root_ca == NULL && c->spec->n_external_cas == 0)
        return err_set(e, ERR_PRECONDITION,
                       "%s does not hold the CA's key, and a manager needs a certificate of it",
                       r->file);
    return 0;
}

/* Nothing is known of the time since the backup. An entry says so, and no problem spans it. */
static void interrupt_timeline(const struct restore *r, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__TimelineEntry *e = MESSAGE_NEW(&a, timeline_entry);

    e->id = (char *)r->node.s;
    e->type = SKEP__TIMELINE_ENTRY__TYPE__LEADER;
    e->count = 1;
    e->what = MESSAGE_NEW(&a, problem);
    e->what->code = (char *)"state-restored";
    e->what->kind = (char *)"cluster";
    e->what->summary = (char *)"was restored from a state file";
    e->what->started_at = e->what->ended_at = r->now_ns;
    e->latest_at = MIN(r->header.created_ns, r->now_ns); /* where the gap begins */
    store_tx_create(tx, &e->base);
    EACH_OBJECT (Skep__TimelineEntry, old, r->store, SKEP__KIND__KIND_TIMELINE_ENTRY) {
        if (old->count == 0 || old->what->ended_at != 0 || store_tx_full(tx))
            continue;
        e = (Skep__TimelineEntry *)message_clone_arena(&a, &old->base);
        e->what->ended_at = MAX(r->header.created_ns, e->latest_at);
        e->lasted += e->what->ended_at - e->latest_at;
        store_tx_update(tx, &e->base, 0, 0);
    }
}

/* Applies the transaction to the backup's state, at the next index. */
static int add_changes(struct restore *r, struct err *e)
{
    const Skep__Cluster *c = store_cluster(r->store);
    struct tls_identity id = { .node = r->node,
                               .issued_ns = r->now_ns,
                               .not_after_ns = r->now_ns + c->spec->certificate_expiry };
    struct store_tx *tx = store_tx_new();
    uint8_t *data;
    size_t size;

    r->generation = raft_node_next_generation(MAX(c->generation, (uint64_t)1));
    roles_new_generation(r->store, r->generation, r->node.s, tx);
    bootstrap_add_node(&id, SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE, false, tx);
    if (store_count(r->store, SKEP__KIND__KIND_TIMELINE_ENTRY) > 0)
        interrupt_timeline(r, tx);
    store_tx_pack(tx, r->now_ns, NULL, &data, &size);
    store_tx_free(tx);
    const ProtobufCBinaryData packed = { .len = size, .data = data };
    int rc = store_apply_packed(r->store, r->header.version + 1, packed, NULL, e);
    free(data);
    return rc;
}

/* ---- the files ---- */

static size_t next_bytes(void *ctx, uint8_t *mem, size_t max)
{
    return store_snapshot_next(ctx, mem, max);
}

static int write_raft(const struct restore *r, struct err *e)
{
    const struct raft_node_options o = { .directory = r->directory,
                                         .raft_id = (random_u64() >> 1) | 1,
                                         .cluster_id = r->header.cluster_id,
                                         .node_id = r->node,
                                         .address = r->advertise };
    struct store_snapshot *snapshot = store_snapshot_take(r->store);
    const struct raft_node_seed s = { .index = store_version(r->store),
                                      .generation = r->generation,
                                      .next = next_bytes,
                                      .ctx = snapshot };
    int rc = raft_node_restore(&o, &s, e);

    store_snapshot_free(snapshot);
    return rc;
}

static int write_identity(const struct restore *r, struct err *e)
{
    const Skep__Cluster *c = store_cluster(r->store);
    struct ca_issuer ca;

    ca_issuer_init(&ca, c->root_ca, c->next_root_ca);
    const struct bootstrap o = { .state_dir = r->state_dir,
                                 .advertise = r->advertise,
                                 .ca = &ca,
                                 .spec = c->spec,
                                 .now_ns = r->now_ns,
                                 .life_ns = c->spec->certificate_expiry,
                                 .node = r->node,
                                 .cluster = r->header.cluster_id };
    int rc = bootstrap_save_identity(&o, e);

    ca_issuer_deinit(&ca);
    return rc;
}

static int write_all(struct restore *r, struct err *e)
{
    struct err undo = { 0 };
    int rc = folder_make(r->state_dir, 0700, e);

    if (rc == 0)
        rc = folder_make(r->directory, 0700, e);
    if (rc < 0)
        return rc;
    rc = write_raft(r, e);
    if (rc == 0)
        rc = state_save_addresses(r->state_dir, r->listen, r->advertise, e);
    if (rc == 0)
        rc = write_identity(r, e);
    if (rc < 0 && ((raft_node_exists(r->directory) && raft_node_wipe(r->directory, &undo) < 0) ||
                   identity_remove(r->state_dir, &undo) < 0))
        (void)fprintf(stderr, "managerd: undo: %s; remove %s and %s/identity\n", undo.message,
                      r->directory, r->state_dir);
    return rc;
}

/* The address is kept, because the workers may be serving visitors through it. */
static void warn_of_entrance(const struct store *s)
{
    if (floating_settings(s)->n_addresses > 0)
        printf("This cluster claims the floating address %s. If the former one still runs,\n"
               "run 'ctl cluster update --floating-address \"\"' here before you start agentd.\n",
               floating_settings(s)->addresses[0]);
    if (dns_settings_paused(s))
        printf("It changes no DNS records until you run 'ctl dns configure --take-over'.\n");
}

static int restore(struct restore *r, struct err *e)
{
    struct prng prng;
    int rc = check_empty(r, e);

    prng_init(&prng, random_u64());
    r->node = id_from_prng(&prng);
    r->now_ns = clock_wall_ns();
    if (rc == 0)
        rc = load(r, e);
    if (rc == 0)
        rc = add_changes(r, e);
    if (rc == 0)
        rc = write_all(r, e);
    if (rc < 0)
        return rc;
    printf(
        "Cluster %s restored at version %" PRIu64 ", generation %" PRIu64 ".\n"
        "This host is its only manager, node %s at %s.\n"
        "Start managerd now. Former managers come back as workers. What this host ran as another\n"
        "node is stopped, and runs again where there is room.\n"
        "Users and join tokens are as in the backup. Check 'ctl user ls', and revoke again what "
        "was\n"
        "revoked since; newer credentials do not work.\n",
        r->header.cluster_id.s, r->header.version, r->generation, r->node.s, r->advertise);
    warn_of_entrance(r->store);
    return 0;
}

static int run(struct restore *r)
{
    struct err e = { 0 };

    r->directory = xasprintf("%s/raft", r->state_dir);
    r->store = store_new();
    int rc = restore(r, &e);
    if (rc < 0)
        (void)fprintf(stderr, "managerd: %s\n", err_message(&e, rc));
    store_free(r->store);
    free(r->directory);
    return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

int restore_main(int argc, char **argv)
{
    struct flags *f = flags_new(table, NULL);
    struct restore r = { 0 };
    struct err e = { 0 };
    int rc = flags_parse(f, argc - 1, argv + 1, FLAGS_MIXED, &e);
    int status = EXIT_SUCCESS;

    if (rc == 0 && !flags_bool(f, "help"))
        rc = take_options(&r, f, &e);
    if (rc < 0) {
        (void)fprintf(stderr, "managerd: %s\nSee 'managerd restore --help'.\n",
                      err_message(&e, rc));
        status = FLAGS_EXIT_USAGE;
    } else if (flags_bool(f, "help")) {
        printf(
            "Usage:  managerd restore FILE --advertise HOST:PORT [OPTIONS]\n\n"
            "Makes this host the only manager of the cluster that \"ctl backup export-state FILE\" "
            "saved.\n"
            "Workers go on with their containers and find it at a former manager's address.\n");
        flags_print_options(stdout, "Options", table, 100);
    } else {
        status = run(&r);
    }
    flags_free(f);
    return status;
}
