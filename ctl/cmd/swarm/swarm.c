/* Implements swarm init, join, join-token, leave, renew and update, and cluster update. */
#include "ctl/cmd/swarm/swarm.h"

#include <string.h>
#include <unistd.h>

#include "common/model/encryption.h"
#include "common/model/level.h"
#include "common/model/limited_token.h"
#include "common/base64.h"
#include "common/buf.h"
#include "common/saved_file.h"
#include "common/text.h"
#include "common/text_match.h"
#include "ctl/client/objects.h"
#include "ctl/parse/parse.h"
#include "ctl/show/rules_wait.h"
#include "proto/ca.pb-c.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/secret_line.h"
#include "ctl/ops/cluster.h"
#include "ctl/ops/dns.h"
#include "ctl/ops/service.h"

enum { CONFLICT_RETRIES = 5, WAIT_JOIN_MS = 20000, TOKEN_FILE_BYTES_MAX = 4096 };

/* Parses the node's --availability for init and join. */
static int parse_node(struct ctl *c, Skep__NodeAvailability *ret, struct err *e)
{
    const char *text = flags_string(c->flags, "availability");

    if (availability_parse(text, ret))
        return 0;
    return err_set(e, ERR_INVALID,
                   "invalid availability \"%.40s\", only \"active\", \"pause\" and \"drain\" are "
                   "supported",
                   text);
}

static int parse_feature_level(const char *text, uint32_t *ret, struct err *e)
{
    uint64_t level = 0;

    if (strcmp(text, "auto") != 0 &&
        (text_parse_u64(text, &level, NULL) < 0 || level == 0 || level > UINT32_MAX))
        return err_set(e, ERR_INVALID,
                       "invalid feature level \"%.40s\": use a number from 1 on, or auto", text);
    *ret = (uint32_t)level;
    return 0;
}

#define NOTICE(name) SKEP__CLUSTER_SPEC__IMAGE_NOTICE__IMAGE_NOTICE_##name
/* The settings that init and update share; what was not given stays as it is in s. */
static int apply_cluster_flags(struct ctl *c, Skep__ClusterSpec *s, struct err *e)
{
    static const int64_t hour_ns = INT64_C(3600) * TEXT_NS_PER_S;

    if (flags_given(c->flags, "cert-expiry"))
        s->certificate_expiry = flags_duration(c->flags, "cert-expiry");
    if (flags_given(c->flags, "cert-expiry") && s->certificate_expiry < hour_ns)
        return err_set(e, ERR_INVALID, "minimum certificate expiry time is 1h0m0s");
    if (flags_given(c->flags, "dispatcher-heartbeat"))
        s->heartbeat_period = flags_duration(c->flags, "dispatcher-heartbeat");
    if (s->heartbeat_period < 0)
        return err_set(e, ERR_INVALID, "--dispatcher-heartbeat must not be negative");
    if (flags_given(c->flags, "encrypt-networks"))
        s->encrypt_networks = flags_bool(c->flags, "encrypt-networks");
    if (flags_given(c->flags, "encryption-port"))
        s->encryption_port = encryption_first_port(
            (uint32_t)MIN(flags_u64(c->flags, "encryption-port"), UINT32_MAX));
    if (flags_given(c->flags, "heal-hosts"))
        s->healing = flags_bool(c->flags, "heal-hosts") ? SKEP__CLUSTER_SPEC__HEALING__HEALING_ON
                                                        : SKEP__CLUSTER_SPEC__HEALING__HEALING_OFF;
    if (flags_exists(c->flags, "image-notice") && flags_given(c->flags, "image-notice")) {
        if (cluster_need_level(ctl_context(c), LEVEL_8, "--image-notice", e) < 0)
            return -e->code;
        s->image_notice = flags_bool(c->flags, "image-notice") ? NOTICE(ON) : NOTICE(OFF);
    }
    if (flags_given(c->flags, "fast-failover"))
        s->no_fast_failover = !flags_bool(c->flags, "fast-failover");
    if (flags_given(c->flags, "volume-policy") &&
        !volume_policy_parse(flags_string(c->flags, "volume-policy"), &s->volume_policy))
        return err_set(e, ERR_INVALID, "--volume-policy must be wait, fresh or default");
    if (flags_given(c->flags, "strategy") &&
        !strategy_parse(flags_string(c->flags, "strategy"), &s->strategy))
        return err_set(e, ERR_INVALID, "--strategy must be spread, binpack or random");
    if (s->strategy == SKEP__STRATEGY__STRATEGY_SPREAD) /* needs no feature level this way */
        s->strategy = SKEP__STRATEGY__STRATEGY_UNSET;
    if (flags_given(c->flags, "snapshot-interval"))
        s->snapshot_interval = flags_u64(c->flags, "snapshot-interval");
    if (flags_given(c->flags, "max-snapshots"))
        s->old_snapshots = (uint32_t)MIN(flags_u64(c->flags, "max-snapshots"), UINT32_MAX);
    if (flags_given(c->flags, "task-history-limit"))
        s->task_history_limit = flags_i64(c->flags, "task-history-limit");
    if (flags_given(c->flags, "autolock"))
        s->autolock = flags_bool(c->flags, "autolock");
    int rc = swarm_apply_external_cas(c, s, e);

    if (rc == 0 && flags_given(c->flags, "feature-level"))
        return parse_feature_level(flags_string(c->flags, "feature-level"), &s->feature_level_max,
                                   e);
    return rc;
}

/* "" when the option was not given: then managerd's own options decide. */
static char *given_string(struct ctl *c, const char *flag)
{
    return arena_strdup(&c->arena, flags_given(c->flags, flag) ? flags_string(c->flags, flag) : "");
}

static bool any_given(struct ctl *c, const char *const names[], size_t count)
{
    bool any = false;

    for (size_t i = 0; i < count; i++)
        any |= flags_given(c->flags, names[i]);
    return any;
}

/* *ret stays NULL, the manager's own defaults, when no setting was given. */
static int init_spec(struct ctl *c, Skep__ClusterSpec **ret, struct err *e)
{
    static const char *const settings[] = {
        "cert-expiry",       "dispatcher-heartbeat",
        "snapshot-interval", "task-history-limit",
        "data-path-port",    "default-addr-pool-mask-length",
        "default-addr-pool", "autolock",
        "feature-level",     "max-snapshots",
        "fast-failover",     "volume-policy",
        "strategy",          "external-ca",
        "encrypt-networks",  "encryption-port",
        "heal-hosts",
    };
    Skep__ClusterSpec *s = cluster_spec_default(ctl_context(c));
    uint64_t port = flags_u64(c->flags, "data-path-port");
    uint64_t mask = flags_u64(c->flags, "default-addr-pool-mask-length");
    int rc = apply_cluster_flags(c, s, e);

    if (rc < 0)
        return rc;
    if (port != 0 && (port < 1024 || port > 49151))
        return err_set(e, ERR_INVALID, "--data-path-port must be between 1024 and 49151");
    if (mask != 0 && (mask < 8 || mask > 29))
        return err_set(e, ERR_INVALID, "--default-addr-pool-mask-length must be between 8 and 29");
    for (size_t i = 0; i < flags_list_count(c->flags, "default-addr-pool"); i++)
        LIST_ADD(&c->arena, s->n_address_pools, s->address_pools,
                 arena_strdup(&c->arena, flags_list_at(c->flags, "default-addr-pool", i)));
    s->data_path_port = (uint32_t)port;
    s->subnet_size = (uint32_t)mask;
    if (any_given(c, settings, ARRAY_LEN(settings)))
        *ret = s;
    return 0;
}

static int swarm_init(struct ctl *c)
{
    Skep__SwarmInitRequest body = SKEP__SWARM_INIT_REQUEST__INIT;
    struct client_request r = { .method = METHOD(SWARM_INIT),
                                .body = &body.base,
                                .wait_ms = WAIT_JOIN_MS };
    const Skep__SwarmInitResponse *answer;
    ProtobufCMessage *m = NULL;
    struct err e = { 0 };
    int rc = parse_node(c, &body.availability, &e);

    if (rc == 0)
        rc = init_spec(c, &body.spec, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    body.advertise_addr = arena_strdup(&c->arena, flags_string(c->flags, "advertise-addr"));
    body.listen_addr = given_string(c, "listen-addr");
    body.data_path_addr = given_string(c, "data-path-addr");
    body.force_new_cluster = flags_bool(c->flags, "force-new-cluster");
    if (body.force_new_cluster && flags_given(c->flags, "encrypt-networks"))
        return ctl_fail(c, "--force-new-cluster keeps the networks as they are; use "
                           "'ctl cluster update --encrypt-networks' afterwards");
    if (body.force_new_cluster && flags_given(c->flags, "encryption-port"))
        return ctl_fail(c, "--force-new-cluster keeps the networks as they are; use "
                           "'ctl cluster update --encryption-port' afterwards");
    if (body.force_new_cluster && flags_given(c->flags, "external-ca"))
        return ctl_fail(c, "--force-new-cluster keeps the external CAs; change them afterwards "
                           "with 'ctl swarm update'");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = context_call(ctl_context(c), &r, &m, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    answer = (const Skep__SwarmInitResponse *)m;
    (void)fprintf(c->out,
                  "Swarm initialized: current node (%s) is now a manager.\n\n"
                  "To add a worker to this swarm, run the following command:\n\n"
                  "    ctl swarm join --token %s %s\n\n"
                  "To add a manager to this swarm, run 'ctl swarm join-token manager' and follow "
                  "the instructions.\n\n",
                  answer->node_id, answer->worker_token, answer->address);
    return flags_bool(c->flags, "autolock") ? swarm_print_unlock_key(c) : 0;
}

/* Reads the join token from --token, or from the file or standard input that --token-file names. */
static int take_token(struct ctl *c, char **ret, struct err *e)
{
    const char *path = flags_string(c->flags, "token-file");
    CLEANUP_BUF struct buf file = BUF_INIT(TOKEN_FILE_BYTES_MAX);
    char line[TOKEN_FILE_BYTES_MAX] = "";
    const char *text = flags_string(c->flags, "token");

    if (path[0] != '\0' && text[0] != '\0')
        return err_set(e, ERR_INVALID, "give --token or --token-file, not both");
    if (strcmp(path, "-") == 0) {
        text = read_secret_line(c, "Enter join token: ", line, sizeof(line)) ? line : "";
    } else if (path[0] != '\0') {
        int rc = saved_file_append(&file, path, e);

        if (rc < 0)
            return rc;
        text = buf_str(&file);
    }
    *ret = arena_printf(&c->arena, "%.*s", (int)strcspn(text, " \t\r\n"), text);
    if ((*ret)[0] != '\0')
        return 0;
    if (path[0] != '\0')
        return err_set(e, ERR_INVALID, "--token-file: there is no token in %s",
                       strcmp(path, "-") == 0 ? "standard input" : path);
    return err_set(e, ERR_INVALID,
                   "--token is missing; 'ctl swarm join-token worker' on a manager of the swarm "
                   "prints it");
}

static int swarm_join(struct ctl *c)
{
    Skep__SwarmJoinRequest body = SKEP__SWARM_JOIN_REQUEST__INIT;
    struct client_request r = { .method = METHOD(SWARM_JOIN),
                                .body = &body.base,
                                .wait_ms = WAIT_JOIN_MS };
    ProtobufCMessage *m = NULL;
    struct err e = { 0 };
    int rc = parse_node(c, &body.availability, &e);

    if (rc == 0)
        rc = take_token(c, &body.token, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (int i = 0; i < flags_arg_count(c->flags); i++)
        LIST_ADD(&c->arena, body.n_remotes, body.remotes,
                 arena_strdup(&c->arena, flags_arg(c->flags, i)));
    body.advertise_addr = arena_strdup(&c->arena, flags_string(c->flags, "advertise-addr"));
    body.listen_addr = given_string(c, "listen-addr");
    body.data_path_addr = given_string(c, "data-path-addr");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = context_call(ctl_context(c), &r, &m, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__SwarmJoinResponse *answer = (const Skep__SwarmJoinResponse *)m;

    (void)fprintf(c->out, "This node joined a swarm as a %s.\n",
                  answer->manager ? "manager" : "worker");
    if (answer->warning[0] != '\0')
        (void)fprintf(c->err, "warning: %s\n", answer->warning);
    return 0;
}

/* ---- settings ---- */

static int rotate_token(struct ctl *c, bool manager, Skep__Cluster **cluster, struct err *e)
{
    for (int attempt = 0;; attempt++) {
        Skep__ClusterUpdateRequest body = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
        int rc;

        body.spec_version = (*cluster)->meta != NULL ? (*cluster)->meta->spec_version : 0;
        body.rotate_manager_token = manager;
        body.rotate_worker_token = !manager;
        rc = cluster_update(ctl_context(c), &body, cluster, e);
        if (rc != -ERR_CONFLICT || attempt == CONFLICT_RETRIES)
            return rc;
        rc = cluster_get(ctl_context(c), cluster, e);
        if (rc < 0)
            return rc;
    }
}

const char *swarm_join_address(struct ctl *c)
{
    Skep__InfoResponse *info = NULL;

    if (manager_info(ctl_context(c), &info, NULL) < 0 || info->address[0] == '\0')
        return "HOST:2377";
    return strchr(info->address, ':') != NULL
               ? info->address
               : arena_printf(&c->arena, "%s:%d", info->address, CLIENT_PORT);
}

static void warn_of_limited_tokens(struct ctl *c, const Skep__Cluster *cluster)
{
    for (size_t i = 0; i < cluster->n_limited_tokens; i++) {
        if (limited_token_state(cluster->limited_tokens[i], c->now_ns) == LIMITED_ACTIVE) {
            (void)fprintf(c->err, "The active tokens in 'ctl token ls' remain valid; 'ctl token "
                                  "revoke' revokes them.\n");
            return;
        }
    }
}

static int swarm_join_token(struct ctl *c)
{
    const char *role = flags_arg(c->flags, 0);
    bool manager = strcmp(role, "manager") == 0;
    bool quiet = flags_bool(c->flags, "quiet");
    Skep__Cluster *cluster = NULL;
    const char *token;
    struct err e = { 0 };
    int rc;

    if (!manager && strcmp(role, "worker") != 0)
        return ctl_fail(c, "unknown role %s: use worker or manager", role);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = cluster_get(ctl_context(c), &cluster, &e);
    if (rc == 0 && flags_bool(c->flags, "rotate"))
        rc = rotate_token(c, manager, &cluster, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (flags_bool(c->flags, "rotate"))
        warn_of_limited_tokens(c, cluster);
    token = manager ? cluster->join_token_manager : cluster->join_token_worker;
    if (token[0] == '\0')
        return ctl_fail(c, "only admins see the join tokens");
    if (quiet) {
        (void)fprintf(c->out, "%s\n", token);
        return 0;
    }
    if (flags_bool(c->flags, "rotate"))
        (void)fprintf(c->out, "Successfully rotated %s join token.\n\n", role);
    (void)fprintf(c->out,
                  "To add a %s to this swarm, run the following command:\n\n"
                  "    ctl swarm join --token %s %s\n\n",
                  role, token, swarm_join_address(c));
    return 0;
}

static int swarm_leave(struct ctl *c)
{
    Skep__SwarmLeaveRequest body = SKEP__SWARM_LEAVE_REQUEST__INIT;
    struct client_request r = { .method = METHOD(SWARM_LEAVE),
                                .body = &body.base,
                                .wait_ms = WAIT_JOIN_MS };
    struct err e = { 0 };
    int rc;

    body.force = flags_bool(c->flags, "force");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = context_call(ctl_context(c), &r, NULL, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "Node left the swarm.\n");
    return 0;
}

static int swarm_renew(struct ctl *c)
{
    Skep__SwarmRenewRequest body = SKEP__SWARM_RENEW_REQUEST__INIT;
    struct client_request r = { .method = METHOD(SWARM_RENEW),
                                .body = &body.base,
                                .wait_ms = WAIT_JOIN_MS };
    char text[TEXT_SHORT_MAX];
    struct err e = { 0 };

    body.duration = flags_duration(c->flags, "duration");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = context_call(ctl_context(c), &r, NULL, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (body.duration == 0)
        (void)fprintf(c->out, "This manager no longer renews expired certificates.\n");
    else
        (void)fprintf(
            c->out,
            "This manager renews expired certificates of nodes for the next %s.\n"
            "Start the other hosts; 'ctl node ls' answers once a majority of managers is back.\n",
            text_format_duration(text, body.duration));
    return 0;
}

static int apply_log_driver(struct ctl *c, Skep__ClusterSpec *s, struct err *e)
{
    if (!flags_given(c->flags, "log-driver") && !flags_given(c->flags, "log-opt"))
        return 0;
    if (s->log_driver == NULL || flags_given(c->flags, "log-driver")) {
        s->log_driver = MESSAGE_NEW(&c->arena, driver);
        s->log_driver->name = arena_strdup(&c->arena, flags_string(c->flags, "log-driver"));
    }
    for (size_t i = 0; i < flags_list_count(c->flags, "log-opt"); i++) {
        const char *option = flags_list_at(c->flags, "log-opt", i);

        if (option[0] == '\0') {
            s->log_driver->n_options = 0;
            continue;
        }
        int rc =
            parse_label(&c->arena, option, &s->log_driver->n_options, &s->log_driver->options, e);

        if (rc < 0)
            return rc;
    }
    if (s->log_driver->name[0] == '\0' && s->log_driver->n_options == 0)
        s->log_driver = NULL; /* --log-driver "" takes the default away */
    return 0;
}

static int apply_https_settings(struct ctl *c, Skep__ClusterSpec *s, struct err *e)
{
    Skep__HttpsSettings *https =
        s->https != NULL ? s->https : MESSAGE_NEW(&c->arena, https_settings);

    if (flags_given(c->flags, "acme-directory"))
        https->acme_directory = given_string(c, "acme-directory");
    if (flags_given(c->flags, "acme-dns-hook"))
        https->acme_dns_hook = given_string(c, "acme-dns-hook");
    if (flags_given(c->flags, "https-proxy-protocol"))
        https->proxy_protocol = flags_bool(c->flags, "https-proxy-protocol");
    if (flags_given(c->flags, "https-trusted-proxy")) {
        struct strings proxies = { 0 };

        for (size_t i = 0; i < flags_list_count(c->flags, "https-trusted-proxy"); i++) {
            const char *address = flags_list_at(c->flags, "https-trusted-proxy", i);

            if (address[0] != '\0')
                strings_add(&c->arena, &proxies, address);
        }
        https->n_trusted_proxies = proxies.count;
        https->trusted_proxies = proxies.items;
    }
    s->https = protobuf_c_message_get_packed_size(&https->base) > 0 ? https : NULL;
    if (s->https == NULL)
        return 0;
    return cluster_need_level(ctl_context(c), LEVEL_5, "a setting of HTTPS", e);
}

static bool has_allowed_addresses(const Skep__Service *s, const void *arg)
{
    (void)arg;
    return s->spec->https->n_allow > 0;
}

static int await_trusted_proxies(struct ctl *c)
{
    if (!flags_given(c->flags, "https-trusted-proxy") &&
        !flags_given(c->flags, "https-proxy-protocol"))
        return 0;
    return rules_wait_among_all(c, has_allowed_addresses, NULL);
}

/* Leaves *ret alone unless the option is given. */
static int read_binding(struct ctl *c, Skep__AcmeBinding **ret, struct err *e)
{
    const char *path = flags_string(c->flags, "acme-eab-file");
    char *line = NULL;

    if (!flags_given(c->flags, "acme-eab-file"))
        return 0;
    int rc = cluster_need_level(ctl_context(c), LEVEL_6, "--acme-eab-file", e);

    if (rc < 0)
        return rc;
    *ret = MESSAGE_NEW(&c->arena, acme_binding);
    if (path[0] == '\0')
        return 0;
    /* The value may be the binding itself, which the error must not repeat. */
    if (strchr(path, ':') != NULL && access(path, F_OK) < 0)
        return err_set(
            e, ERR_INVALID,
            "--acme-eab-file takes a file that holds KEYID:KEY, or \"-\" for standard input");
    rc = secret_line_read(c, path, "binding (KEYID:KEY)", &line, e);
    if (rc < 0)
        return err_wrap(e, rc, "--acme-eab-file");
    const char *colon = strrchr(line, ':');

    if (colon != NULL) {
        const char *key = parse_trimmed(&c->arena, colon + 1, strlen(colon + 1));

        (*ret)->key_id = parse_trimmed(&c->arena, line, (size_t)(colon - line));
        (*ret)->key.data = (uint8_t *)base64_decode(&c->arena, key, &(*ret)->key.len);
    }
    if ((*ret)->key.data == NULL || (*ret)->key_id[0] == '\0')
        return err_set(e, ERR_INVALID,
                       "--acme-eab-file: the line must be KEYID:KEY, with the key in Base64 as the "
                       "certificate authority shows it");
    return 0;
}

static void print_encryption_range(struct ctl *c, const Skep__ClusterSpec *s)
{
    const uint32_t first = encryption_first_port(s->encryption_port);
    const uint32_t last = first + ENCRYPTION_RANGE_PORTS - 1;
    bool moves = flags_bool(c->flags, "move-networks");

    if (!moves && !flags_given(c->flags, "encryption-port"))
        return;
    (void)fprintf(c->out, "%s %u-%u/udp; open this range between the hosts.\n",
                  moves ? "Encrypted networks move to" : "New encrypted networks get ports in",
                  first, last);
    if (s->data_path_port >= first && s->data_path_port <= last)
        (void)fprintf(c->out, "They leave out %u/udp, which is the data path port.\n",
                      s->data_path_port);
    (void)fprintf(c->out, "'ctl network inspect' shows the ports of each.\n");
}

static int apply_log_limit(struct ctl *c, Skep__Cluster *cluster, struct err *e)
{
    const char *text = flags_string(c->flags, "log-limit");
    Skep__ClusterSpec *s = cluster->spec;

    if (cluster->feature_level < LEVEL_7) /* an older leader would store it without effect */
        return err_set(e, ERR_UNSUPPORTED, "--log-limit needs feature level 7; see 'ctl info'");

    if (strcmp(text, "none") == 0)
        s->log_limit = -1;
    else if (text_parse_bytes(text, &s->log_limit, NULL) < 0 || s->log_limit <= 0)
        return err_set(e, ERR_INVALID, "--log-limit must be a size such as 250MB, or none");
    return 0;
}

static int swarm_update(struct ctl *c)
{
    Skep__AcmeBinding *binding = NULL;
    struct err e = { 0 };
    bool any = false;

    for (const struct flag *f = c->cmd->flags; f->name != NULL; f++)
        any |= flags_given(c->flags, f->name);
    if (!any) {
        cmd_print_help(c, c->out, c->cmd);
        return 0;
    }
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int read_rc = read_binding(c, &binding, &e);

    if (read_rc < 0)
        return ctl_error(c, read_rc, &e);
    for (int attempt = 0;; attempt++) {
        Skep__ClusterUpdateRequest body = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
        Skep__Cluster *cluster = NULL;
        int rc = cluster_get(ctl_context(c), &cluster, &e);
        bool was_locked = rc == 0 && cluster->spec->autolock;

        if (rc == 0)
            rc = apply_cluster_flags(c, cluster->spec, &e);
        if (rc == 0)
            rc = apply_log_driver(c, cluster->spec, &e);
        if (rc == 0 && flags_given(c->flags, "log-limit"))
            rc = apply_log_limit(c, cluster, &e);
        if (rc == 0)
            rc = apply_https_settings(c, cluster->spec, &e);
        if (rc == 0)
            rc = swarm_apply_floating(c, cluster->spec, &e);
        if (rc == 0)
            rc = swarm_check_external_cas(cluster->spec, cluster, &e);
        if (rc < 0)
            return ctl_error(c, rc, &e);
        body.spec_version = cluster->meta != NULL ? cluster->meta->spec_version : 0;
        body.spec = cluster->spec;
        body.acme_binding = binding;
        body.move_networks = flags_bool(c->flags, "move-networks");
        const char *warning = dns_floating_warning(&c->arena, cluster, cluster->spec->floating);

        rc = cluster_update(ctl_context(c), &body, &cluster, &e);
        if (rc == -ERR_CONFLICT && attempt < CONFLICT_RETRIES)
            continue;
        if (rc < 0)
            return ctl_error(c, rc, &e);
        if (warning != NULL)
            (void)fprintf(c->err, "Warning: %s\n", warning);
        (void)fprintf(c->out, "%s updated.\n",
                      strcmp(c->cmd->name, "cluster update") == 0 ? "Cluster" : "Swarm");
        print_encryption_range(c, cluster->spec);
        if (flags_given(c->flags, "log-limit"))
            (void)fputs("Running containers get this setting when they are next replaced.\n",
                        c->err);
        int status = 0;

        if (!was_locked && cluster->spec->autolock) {
            (void)fprintf(c->out, "\n");
            status = swarm_print_unlock_key(c);
        }
        swarm_show_floating(c, cluster->spec->floating);
        return status != 0 ? status : await_trusted_proxies(c);
    }
}

/* clang-format off */
#define FLAG_AUTOLOCK                                                                              \
    BOOL("autolock", 0, "Managers' disks are sealed: one that restarts waits for the unlock key")
#define FLAGS_CLUSTER                                                                              \
    OPT("snapshot-interval", FLAG_U64, NULL,                                                       \
        "Number of log entries between Raft snapshots (default 10000)"),                           \
    STR("strategy", 0, "strategy", NULL,                                                           \
        "Placement strategy of all services that set none (default \"spread\")",                   \
        "spread|binpack|random"),                                                                  \
    OPT("task-history-limit", FLAG_I64, NULL, "Task history retention limit (default 5)")
#define FLAG_MAX_SNAPSHOTS                                                                         \
    OPT("max-snapshots", FLAG_U64, NULL,                                                           \
        "Number of Raft snapshots kept beside the newest, at most 100 (default 1)")
#define FLAG_FEATURE_LEVEL                                                                         \
    STR("feature-level", 0, "N|auto", NULL,                                                        \
        "Highest feature level that the managers may go to by themselves (default auto)", "auto")
#define FLAG_ENCRYPT_NETWORKS BOOL("encrypt-networks", 0, "Encrypt every overlay network, including ingress")
#define FLAG_ENCRYPTION_PORT OPT("encryption-port", FLAG_U64, NULL, "First of the 180 UDP ports for new encrypted networks; 0 means the default (default 51820)")
#define FLAG_HEAL_HOSTS BOOL("heal-hosts", 0, "Move visitors and tasks off a host that half works; false only reports it (default true)")
#define FLAG_FAST_FAILOVER                                                                         \
    BOOL("fast-failover", 0, "Give up a host that is silent altogether after one heartbeat period, not three (default true)")
#define FLAG_VOLUME_POLICY                                                                         \
    STR("volume-policy", 0, "policy", NULL,                                                        \
        "Volume policy of all services that set none (\"wait\", \"fresh\"); with \"default\" it depends on the service", "wait|fresh|default")
#define FLAG_HEARTBEAT                                                                             \
    OPT("dispatcher-heartbeat", FLAG_DURATION, NULL, "Dispatcher heartbeat period " NS_UNITS " (default 5s)")

const struct cmd command_swarm_init = {
    .name = "swarm init", .run = swarm_init,
    .summary = "Initialize a swarm",
    .details = "Makes the managerd of this host the first manager of a new cluster and prints the command by which "
               "workers join. Only through the local socket.",
    OPTIONS(STR("advertise-addr", 0, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")", NULL),
            FLAG_AUTOLOCK,
            STR("availability", 0, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
            FLAG_CERT_EXPIRY,
            STR("data-path-addr", 0, NULL, NULL, "Address or interface to use for data path traffic (format: \"<ip|interface>\")", NULL),
            OPT("data-path-port", FLAG_U64, NULL, "Port number to use for data path traffic (1024 - 49151; default 4789)"),
            LIST("default-addr-pool", 0, NULL, "Default address pool in CIDR format", NULL),
            OPT("default-addr-pool-mask-length", FLAG_U64, NULL, "Default address pool subnet mask length (default 20)"),
            FLAG_HEARTBEAT,
            FLAG_ENCRYPT_NETWORKS,
            FLAG_ENCRYPTION_PORT,
            FLAG_EXTERNAL_CA,
            FLAG_FAST_FAILOVER,
            FLAG_FEATURE_LEVEL,
            BOOL("force-new-cluster", 0, "Force create a new cluster from current state"),
            FLAG_HEAL_HOSTS,
            STR("listen-addr", 0, "node-addr", NULL, "Listen address (format: \"<ip|interface>[:port]\"; default: managerd's, 0.0.0.0:2377)", NULL),
            FLAG_MAX_SNAPSHOTS,
            FLAGS_CLUSTER,
            FLAG_VOLUME_POLICY),
};

const struct cmd command_swarm_join = {
    .name = "swarm join", .run = swarm_join, ARGS(1, CMD_ARGS_ANY, "HOST:PORT [HOST:PORT...]"),
    .summary = "Join a swarm as a node and/or manager",
    .details = "The token decides whether the node becomes a worker or a manager. Only through the local socket of a "
               "managerd; a host with nothing but agentd joins with agentd --join.",
    OPTIONS(STR("advertise-addr", 0, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")", NULL),
            STR("availability", 0, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
            STR("data-path-addr", 0, NULL, NULL, "Address or interface to use for data path traffic (format: \"<ip|interface>\")", NULL),
            STR("listen-addr", 0, "node-addr", NULL, "Listen address (format: \"<ip|interface>[:port]\"; default: managerd's, 0.0.0.0:2377)", NULL),
            STR("token", 0, NULL, NULL, "Token for entry into the swarm; other users of this host may see it", NULL),
            STR("token-file", 0, "FILE", NULL, "File with the token, or - for standard input", "@file")),
};

const struct cmd command_swarm_join_token = {
    .name = "swarm join-token", .run = swarm_join_token, ARGS(1, 1, "(worker|manager)"), .complete = "role",
    .summary = "Manage join tokens",
    OPTIONS(BOOL("quiet", 'q', "Only display token"),
            BOOL("rotate", 0, "Rotate join token")),
};

const struct cmd command_swarm_leave = {
    .name = "swarm leave", .run = swarm_leave,
    .summary = "Leave the swarm",
    OPTIONS(BOOL("force", 'f', "Force this node to leave the swarm, ignoring warnings")),
};

const struct cmd command_swarm_renew = {
    .name = "swarm renew", .run = swarm_renew,
    .summary = "Bring back nodes whose certificates have expired",
    .details = "For a cluster or a node that was off for longer than certificates last. Run it on one manager, "
               "through the local socket. That manager renews its own certificate and, for a limited time, those of "
               "all nodes that ask; they ask by themselves and keep their IDs. Removed nodes and users' certificates "
               "are not renewed.",
    OPTIONS(OPT("duration", FLAG_DURATION, "1h", "How long expired certificates are accepted; 0s ends it")),
};

static const struct flag update_flags[] = {
    STR("acme-directory", 0, "url", NULL, "Directory of the CA that issues the routes' certificates (\"\" for Let's Encrypt)", NULL),
    STR("acme-dns-hook", 0, "name", NULL, "Program on the managers that answers DNS challenges (\"\" for HTTP challenges)", NULL),
    STR("acme-eab-file", 0, "file", NULL, "File with the CA's external account binding as KEYID:KEY, or \"-\" for standard input (\"\" for none)", "@file"),
    FLAG_AUTOLOCK,
    FLAG_CERT_EXPIRY,
    FLAG_HEARTBEAT,
    FLAG_ENCRYPT_NETWORKS,
    FLAG_ENCRYPTION_PORT,
    FLAG_EXTERNAL_CA,
    FLAG_FAST_FAILOVER,
    FLAG_FEATURE_LEVEL,
    LIST("floating-address", 0, "address", "Address that one healthy host holds for visitors; replaces that of its IP version (\"\" removes both)", NULL),
    STR("floating-hook", 0, "name", NULL, "What moves the floating address at a provider: hetzner, digitalocean, or your program on the managers (\"\" for none)", NULL),
    FLAG_HEAL_HOSTS,
    BOOL("https-proxy-protocol", 0, "Expect the PROXY protocol from the trusted proxies, instead of headers"),
    LIST("https-trusted-proxy", 0, "subnet", "Outer proxies that may state a client's address; replaces the list (\"\" for none)", NULL),
    BOOL("image-notice", 0, "Check the services' tags weekly, and report newer images as a notice"),
    STR("log-driver", 0, NULL, NULL, "Default logging driver for tasks of services that name none (\"\" for none)", NULL),
    STR("log-limit", 0, "SIZE|none", NULL, "Size of a new container's log, unless its service or engine has a setting (250MB in new clusters)", "none"),
    LIST("log-opt", 0, NULL, "Options of the default logging driver (\"\" for none)", NULL),
    FLAG_MAX_SNAPSHOTS,
    BOOL("move-networks", 0, "Move encrypted networks to free ports in the range of --encryption-port; their traffic pauses for some seconds"),
    FLAGS_CLUSTER,
    FLAG_VOLUME_POLICY,
    END,
};
static struct flag swarm_update_flags[ARRAY_LEN(update_flags)], cluster_update_flags[ARRAY_LEN(update_flags)];

const struct cmd command_swarm_update = {
    .name = "swarm update", .run = swarm_update, .flags = swarm_update_flags,
    .summary = "Update the swarm; 'ctl cluster update' has Skep's own settings",
    .details = "Changes the settings that Docker Swarm has too. 'ctl cluster update' changes Skep's own settings.",
};

const struct cmd command_cluster_update = {
    .name = "cluster update", .run = swarm_update, .flags = cluster_update_flags,
    .summary = "Change Skep's own settings; 'ctl swarm update' has Docker's",
    .details = "The feature level says what the managers may store. It rises by itself once all managers run a "
               "version that knows the next one ('ctl info' shows it, and what it waits for), and never falls. Until "
               "then every manager can go back to the version before. So to try an upgrade, set --feature-level to "
               "the present one first, and auto in the end.",
};
/* clang-format on */

/* Both commands accept every setting, because scripts give Skep's own to `swarm update`. Each lists
 * only its share. */
__attribute__((constructor)) static void list_update_flags(void)
{
    static const char *const dockers[] = {
        "autolock",      "cert-expiry",       "dispatcher-heartbeat", "external-ca",
        "max-snapshots", "snapshot-interval", "task-history-limit",
    };

    for (size_t i = 0; update_flags[i].name != NULL; i++) {
        bool is_dockers = TEXT_IS_IN(update_flags[i].name, dockers);

        swarm_update_flags[i] = cluster_update_flags[i] = update_flags[i];
        swarm_update_flags[i].hidden = !is_dockers;
        cluster_update_flags[i].hidden = is_dockers;
    }
}
