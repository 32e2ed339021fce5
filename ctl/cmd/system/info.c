/* Implements `info` and `version`, which show the local manager's view even without a leader. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <sys/utsname.h>

#include "common/model/encryption.h"
#include "common/model/level.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/ops/floating.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/cluster.h"
#include "ctl/ops/problems.h"

/* ---- json ---- */

/* ---- text ---- */

static void print_https(FILE *out, const Skep__HttpsSettings *s, const Skep__Cluster *cluster)
{
    const Skep__AcmeAccount *account = cluster != NULL ? cluster->acme_account : NULL;

    (void)fprintf(out, "  HTTPS:\n");
    if (s->acme_directory[0] != '\0')
        (void)fprintf(out, "   ACME Directory: %s\n", s->acme_directory);
    if (account != NULL && account->binding != NULL)
        (void)fprintf(out, "   ACME Account Binding: stored for %s\n", account->binding->directory);
    if (s->acme_dns_hook[0] != '\0')
        (void)fprintf(out, "   ACME DNS Hook: %s\n", s->acme_dns_hook);
    for (size_t i = 0; i < s->n_trusted_proxies; i++)
        (void)fprintf(out, "   Trusted Proxy: %s\n", s->trusted_proxies[i]);
    if (s->proxy_protocol)
        (void)fprintf(out, "   PROXY Protocol: true\n");
}

static void print_floating(FILE *out, const Skep__FloatingSettings *s, const Skep__Cluster *cluster)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; cluster != NULL && i < cluster->n_floating; i++)
        (void)fprintf(out, "  Floating Address: %s\n", floating_text(&a, cluster->floating[i]));
    if (s->hook[0] != '\0')
        (void)fprintf(out, "  Floating Hook: %s\n", s->hook);
}

static const char *member_status(struct ctl *c, const Skep__InfoResponse *info,
                                 const Skep__ManagerInfo *m)
{
    char age[TEXT_SHORT_MAX];
    const char *kind = m->leader ? "leader" : m->voter ? "voter" : "learner";

    if (strcmp(m->node_id, info->node_id) == 0)
        return arena_printf(&c->arena, "%s, this manager", kind);
    if (m->reachability == SKEP__REACHABILITY__REACHABILITY_UNKNOWN)
        return kind;
    if (m->last_contact_ms < 0)
        return arena_printf(&c->arena, "%s, %s, not seen since this manager started", kind,
                            text_reachability(m->reachability));
    const char *lacks = m->entries_behind == 0
                            ? ""
                            : arena_printf(&c->arena, ", lacks %" PRIu64 " of the log's entries",
                                           m->entries_behind);
    return arena_printf(&c->arena, "%s, %s, last seen %s%s", kind,
                        text_reachability(m->reachability),
                        text_format_ago(age, m->last_contact_ms * TEXT_NS_PER_MS), lacks);
}

static void print_settings(FILE *out, const Skep__ClusterSpec *s, const Skep__Cluster *cluster)
{
    char text[TEXT_SHORT_MAX];

    (void)fprintf(out, "  Default Address Pool:");
    for (size_t i = 0; i < s->n_address_pools; i++)
        (void)fprintf(out, " %s", s->address_pools[i]);
    (void)fprintf(out, "\n  SubnetSize: %" PRIu32 "\n  Data Path Port: %" PRIu32 "\n",
                  s->subnet_size, s->data_path_port);
    (void)fprintf(out, "  Orchestration:\n   Task History Retention Limit: %" PRId64 "\n",
                  s->task_history_limit);
    if (s->strategy != SKEP__STRATEGY__STRATEGY_UNSET)
        (void)fprintf(out, "   Strategy: %s\n", text_strategy(s->strategy));
    if (s->encrypt_networks)
        (void)fprintf(out, "  Encrypt Networks: true\n");
    (void)fprintf(out, "  Encryption Port: %" PRIu32 "\n",
                  encryption_first_port(s->encryption_port));
    (void)fprintf(out, "  Raft:\n   Snapshot Interval: %" PRIu64 "\n", s->snapshot_interval);
    (void)fprintf(out, "  Dispatcher:\n   Heartbeat Period: %s\n",
                  text_format_duration(text, s->heartbeat_period));
    if (s->healing == SKEP__CLUSTER_SPEC__HEALING__HEALING_OFF)
        (void)fprintf(out, "   Heal Hosts: false\n");
    if (s->no_fast_failover)
        (void)fprintf(out, "   Fast Failover: false\n");
    (void)fprintf(out, "  CA Configuration:\n   Expiry Duration: %s\n",
                  text_format_duration(text, s->certificate_expiry));
    if (s->log_limit > 0)
        (void)fprintf(out, "  Log Limit: %s\n", text_format_bytes(text, s->log_limit));
    if (s->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
        (void)fprintf(out, "  Volume Policy: %s\n", text_volume_policy(s->volume_policy));
    if (s->https != NULL)
        print_https(out, s->https, cluster);
    if (s->floating != NULL)
        print_floating(out, s->floating, cluster);
    (void)fprintf(out, "  Autolock Managers: %s\n", s->autolock ? "true" : "false");
}

static void print_rotation(FILE *out, const Skep__RootRotation *r)
{
    (void)fprintf(out, "  Root Rotation In Progress: %s\n", r != NULL ? "true" : "false");
    if (r == NULL)
        return;
    (void)fprintf(out, "   New Certificates: %" PRIu32 "/%" PRIu32 " nodes\n", r->certificates,
                  r->nodes);
    for (size_t i = 0; i < r->n_waiting; i++)
        (void)fprintf(out, "%s%s%s", i == 0 ? "   Waiting For: " : ", ", r->waiting[i],
                      i + 1 == r->n_waiting ? "\n" : "");
}

static void print_network(FILE *out, const Skep__NodeNetwork *n)
{
    (void)fprintf(out, "  Network:\n   Balancer: %s\n   Encryption: %s\n   MTU: %" PRIu32 "\n",
                  n->balancer[0] != '\0' ? n->balancer : "none",
                  n->encryption[0] != '\0' ? n->encryption : "none", n->mtu);
    if (n->error[0] != '\0')
        (void)fprintf(out, "   Error: %s\n", n->error);
}

static void print_info(struct ctl *c, const Skep__InfoResponse *info)
{
    FILE *out = c->out;

    info = (const Skep__InfoResponse *)terminal_lines(&c->arena, &info->base);
    (void)fprintf(out, "Client:\n Version:    %s\n\nServer:\n Server Version: %s\n", SKEP_VERSION,
                  info->version);
    (void)fprintf(out, " Swarm: %s\n", info_state_text(info));
    if (info->node_id[0] != '\0')
        (void)fprintf(out, "  NodeID: %s\n", info->node_id);
    if (info->error[0] != '\0')
        (void)fprintf(out, "  Error: %s\n", info->error);
    if (info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE ||
        info->state == SKEP__INFO_RESPONSE__STATE__LOCKED)
        return;
    (void)fprintf(out, "  Is Manager: %s\n", info->is_manager ? "true" : "false");
    if (info->is_manager) {
        (void)fprintf(out, "  ClusterID: %s\n  Managers: %" PRIu32 "\n  Nodes: %" PRIu32 "\n",
                      info->cluster_id, info->managers, info->nodes);
        (void)fprintf(out, "  Quorum: %s\n  Raft Term: %" PRIu64 "\n  Raft Index: %" PRIu64 "\n",
                      info->quorum ? "yes" : "no", info->raft_term, info->raft_index);
        if (info->cluster != NULL)
            print_settings(out, info->cluster, info->swarm);
        print_rotation(out, info->root_rotation);
        (void)fprintf(out, "  Feature Level: %" PRIu32 "\n", info_cluster_level(info));
        if (info->feature_level_waits[0] != '\0')
            (void)fprintf(out, "   Waits: %s\n", info->feature_level_waits);
    }
    if (info->network != NULL)
        print_network(out, info->network);
    if (info->address[0] != '\0')
        (void)fprintf(out, "  Node Address: %s\n", info_node_address(&c->arena, info));
    if (info->n_members > 0)
        (void)fprintf(out, "  Manager Addresses:\n");
    for (size_t i = 0; i < info->n_members; i++)
        (void)fprintf(out, "   %s (%s: %s)\n", info->members[i]->address,
                      info->members[i]->hostname[0] != '\0' ? info->members[i]->hostname
                                                            : info->members[i]->node_id,
                      member_status(c, info, info->members[i]));
    for (size_t i = 0; info->n_members == 0 && i < info->n_manager_addresses; i++)
        (void)fprintf(out, "%s   %s\n", i == 0 ? "  Manager Addresses:\n" : "",
                      info->manager_addresses[i]);
}

static void print_host(FILE *out, const Skep__InfoResponse *info)
{
    const Skep__HostDescription *host = info->host;
    char memory[TEXT_SHORT_MAX];

    if (host == NULL) /* older managers do not send it */
        return;
    (void)fprintf(out,
                  " Kernel Version: %s\n Operating System: %s\n OSType: %s\n Architecture: %s\n"
                  " CPUs: %" PRIu32 "\n Total Memory: %s\n Name: %s\n",
                  host->kernel_version, host->operating_system, host->os, host->architecture,
                  host->cpus, text_format_bytes(memory, host->memory_bytes), info->hostname);
}

static void warn_of_fresh(struct ctl *c, const Skep__InfoResponse *info)
{
    const struct strings names = { .items = info->fresh_services, .count = info->n_fresh_services };

    if (info->n_fresh_services == 0 || info->feature_level < LEVEL_4)
        return;
    (void)fprintf(c->err,
                  "\nWARNING: These services start on an empty volume if their node fails: %s",
                  strings_join(&c->arena, &names, ", "));
    if (info->fresh_service_count > info->n_fresh_services)
        (void)fprintf(c->err, " and %zu more", info->fresh_service_count - info->n_fresh_services);
    (void)fprintf(c->err,
                  "\nThey are older than volume policies. To make one wait for its data, run\n"
                  "'ctl service update --volume-policy wait NAME'; 'fresh' keeps it as it is.\n");
}

static void warn_of_frozen(struct ctl *c)
{
    const Skep__ProblemListResponse *list = NULL;
    struct err e = { 0 };

    if (problems_get(ctl_context(c), &list, &e) == 0 && list->frozen)
        (void)fprintf(c->err, "\nWARNING: " PROBLEMS_FROZEN_TEXT "\n'ctl status' says why.\n");
}

static int system_info(struct ctl *c)
{
    Skep__InfoResponse *info = NULL;
    struct err e = { 0 };
    int rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = manager_info(ctl_context(c), &info, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (flags_given(c->flags, "format"))
        return output_object(c, system_info_json(ctl_context(c), info));
    print_info(c, info);
    print_host(c->out, info);
    warn_of_fresh(c, info);
    if (info->is_manager && info->quorum)
        warn_of_frozen(c);
    if (info->is_manager && !info->quorum && info->state != SKEP__INFO_RESPONSE__STATE__INACTIVE) {
        (void)fprintf(c->err, "\nWARNING: The swarm does not have a leader.\n%s",
                      client_explain(&c->arena, info));
    }
    return 0;
}

/* Builds a component's version JSON; host may be NULL. */
static json_t *version_json(const char *version, const Skep__HostDescription *host)
{
    json_t *o = json_pack("{ss}", "Version", version);

    if (host == NULL)
        return o;
    json_set_string(o, "Os", host->os);
    json_set_string(o, "Arch", system_architecture(host->architecture));
    json_set_string(o, "KernelVersion", host->kernel_version);
    return o;
}

static int system_version(struct ctl *c)
{
    Skep__HostDescription client = SKEP__HOST_DESCRIPTION__INIT;
    struct utsname kernel;
    bool formatted = flags_given(c->flags, "format");
    int status = 0;
    Skep__InfoResponse *info = NULL;
    struct err e = { 0 };
    int rc;

    if (uname(&kernel) == 0) {
        client.os = kernel.sysname;
        client.os[0] = (char)tolower((unsigned char)client.os[0]);
        client.architecture = arena_strdup(&c->arena, kernel.machine);
    }
    if (!formatted)
        (void)fprintf(c->out, "Client: Skep\n Version:           %s\n", SKEP_VERSION);
    if (ctl_client(c) != NULL) {
        rc = manager_info(ctl_context(c), &info, &e);
        if (rc < 0)
            (void)ctl_error(c, rc, &e);
    }
    if (formatted)
        status = output_object(c, json_pack("{soso}", "Client", version_json(SKEP_VERSION, &client),
                                            "Server",
                                            version_json(info != NULL ? info->version : "",
                                                         info != NULL ? info->host : NULL)));
    else if (info != NULL)
        (void)fprintf(c->out, "\nServer: managerd\n Version:          %s\n", info->version);
    return info != NULL ? status : CMD_EXIT_FAILED;
}

/* clang-format off */
const struct cmd command_info = {
    .name = "info", .run = system_info,
    .summary = "Display cluster-wide information",
    .details = "Answered by the manager of this host even when the cluster has no leader.",
    OPTIONS(FLAG_INSPECT_FORMAT),
};

const struct cmd command_version = {
    .name = "version", .run = system_version,
    .summary = "Show the version information",
    OPTIONS(FLAG_INSPECT_FORMAT),
};
/* clang-format on */
