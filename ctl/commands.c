/* Lists all commands and their options in one table (CONTRIBUTING.md). Options are sorted by name,
 * as docker prints them; a unit test checks that. */
#include "ctl/commands.h"

#include "ctl/cmd/cmd.h"
#include "ctl/compose_commands.h"
#include "ctl/flag_tables.h"
#include "ctl/secret_flags.h"
#include "ctl/model/specs.h"

/* clang-format off */
static const struct flag global_flags[] = {
    { "help", 'h', FLAG_BOOL, NULL, NULL, "Print usage", NULL, true },
    STR("host", 'H', NULL, "unix:///run/skep/control.sock",
        "Manager to talk to: unix:///PATH or HOST[:PORT], with mutual TLS (SKEP_HOST)", NULL),
    STR("identity", 0, "dir", "/var/lib/skep/identity",
        "Certificate and key for a remote manager (SKEP_IDENTITY)", "@dir"),
    STR("log-level", 'l', NULL, "warn", "Set the logging level (\"debug\", \"info\", \"warn\", \"error\")",
        "debug|info|warn|error"),
    OPT("timeout", FLAG_DURATION, "20s", "Longest wait for an answer of a manager"),
    BOOL("version", 'v', "Print version information and quit"),
    END,
};

static const struct flag no_flags[] = { END };

static const struct flag cluster_backup_flags[] = {
    BOOL("stale", 0, "Save what this manager has, without asking a majority (when there is none)"),
    END,
};

static const struct flag cluster_upgrade_flags[] = {
    FLAG_FORMAT(""),
    BOOL("plan", 0, "Show the order in which hosts get the new package, and what stands in the way"),
    END,
};

/* ---- service ---- */

static const struct flag progress_flags[] = { FLAG_DETACH, FLAG_EXIT_CODE, FLAG_DRY_RUN, FLAG_DRY_RUN_FORMAT, FLAG_PROGRESS, FLAG_WAIT, END };
static const struct flag promote_flags[] = {
    FLAG_DETACH, FLAG_EXIT_CODE,
    BOOL("force", 'f', "Promote even if the canaries are not running, or are still being monitored"),
    FLAG_PROGRESS, FLAG_QUIET, FLAG_WAIT, END,
};
static const struct flag run_now_flags[] = {
    BOOL("detach", 'd', "Exit immediately instead of waiting for the run to end"),
    FLAG_EXIT_CODE, FLAG_PROGRESS,
    { .name = "wait-timeout", .kind = FLAG_DURATION, .help = "Exit with 1 if the run has not ended after this time" },
    END,
};
static const struct flag service_start_flags[] = { FLAG_DETACH, FLAG_EXIT_CODE, FLAG_PROGRESS, FLAG_QUIET, FLAG_WAIT, END };
static const struct flag service_stop_flags[] = { FLAG_DETACH, FLAG_WAIT, END };

static const struct flag ls_flags[] = {
    LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL),
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display IDs"),
    FLAG_STALE,
    END,
};

static const struct flag ps_flags[] = {
    LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL),
    FLAG_FORMAT(""),
    BOOL("no-resolve", 0, "Do not map IDs to Names"),
    BOOL("no-trunc", 0, "Do not truncate output"),
    BOOL("quiet", 'q', "Only display task IDs"),
    FLAG_STALE,
    END,
};

static const struct flag inspect_flags[] = {
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    BOOL("pretty", 0, "Print the information in a human friendly format"),
    FLAG_STALE,
    END,
};

static const struct flag task_inspect_flags[] = {
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    FLAG_STALE,
    END,
};

static const struct flag any_inspect_flags[] = {
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    FLAG_STALE,
    STR("type", 0, NULL, NULL, "Only objects of this type", "task|network|service|node|secret|config"),
    END,
};

static const struct flag logs_flags[] = {
    BOOL("details", 0, "Show extra details provided to logs"),
    BOOL("follow", 'f', "Follow log output"),
    BOOL("no-resolve", 0, "Do not map IDs to Names in output"),
    BOOL("no-task-ids", 0, "Do not include task IDs in output"),
    BOOL("no-trunc", 0, "Do not truncate output"),
    BOOL("raw", 0, "Do not neatly format logs"),
    STR("since", 0, NULL, NULL,
        "Show logs since timestamp (e.g. \"2026-01-02T13:23:37Z\") or relative (e.g. \"42m\" for 42 minutes)", NULL),
    STR("tail", 'n', NULL, "all", "Number of lines to show from the end of the logs", "all"),
    BOOL("timestamps", 't', "Show timestamps"),
    END,
};

/* ---- stack ---- */

#define FLAG_COMPOSE                                                                               \
    LIST("compose-file", 'c', NULL, "Path to a Compose file, or \"-\" to read from stdin", "@file")
#define FLAG_STACK_DETACH(what) { "detach", 'd', FLAG_BOOL, NULL, "true", what, NULL, false }

static const struct flag stack_config_flags[] = {
    FLAG_COMPOSE,
    BOOL("skip-interpolation", 0, "Leave variables as they are written"),
    END,
};

static const struct flag stack_deploy_flags[] = {
    FLAG_COMPOSE,
    FLAG_STACK_DETACH("Exit immediately instead of waiting for the stack services to converge "
                      "(default true)"),
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    FLAG_PROGRESS,
    BOOL("prune", 0, "Prune services that are no longer referenced"),
    FLAG_QUIET,
    STR("resolve-image", 0, NULL, "always",
        "Ask the registry which image a tag stands for (\"always\", \"changed\", \"never\")",
        "always|changed|never"),
    FLAG_WAIT,
    BOOL("with-registry-auth", 0, "Send registry authentication details to swarm agents"),
    END,
};

static const struct flag stack_ls_flags[] = { FLAG_FORMAT(""), FLAG_STALE, END };

static const struct flag stack_rm_flags[] = {
    FLAG_STACK_DETACH("Do not wait for the stack's tasks to end (default true)"),
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    END,
};

/* ---- node, swarm, the rest ---- */

static const struct flag force_flags[] = {
    BOOL("force", 'f', "Force remove a node from the swarm"),
    END,
};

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
#define FLAG_FAST_FAILOVER                                                                         \
    BOOL("fast-failover", 0, "Give up a host that is silent altogether after one heartbeat period, not three (default true)")
#define FLAG_VOLUME_POLICY                                                                         \
    STR("volume-policy", 0, "policy", NULL,                                                        \
        "Volume policy of all services that set none (\"wait\", \"fresh\"); with \"default\" it depends on the service", "wait|fresh|default")
#define FLAG_CERT_EXPIRY                                                                           \
    OPT("cert-expiry", FLAG_DURATION, NULL,                                                        \
        "Validity period for node certificates " NS_UNITS " (default 2160h0m0s)")
#define FLAG_EXTERNAL_CA                                                                           \
    LIST("external-ca", 0, "external-ca", "Server that signs certificates (format: \"protocol=cfssl,url=URL[,cacert=FILE][,profile=NAME]\")", NULL)
#define FLAG_HEARTBEAT                                                                             \
    OPT("dispatcher-heartbeat", FLAG_DURATION, NULL, "Dispatcher heartbeat period " NS_UNITS " (default 5s)")

static const struct flag swarm_init_flags[] = {
    STR("advertise-addr", 0, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")", NULL),
    FLAG_AUTOLOCK,
    STR("availability", 0, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
    FLAG_CERT_EXPIRY,
    STR("data-path-addr", 0, NULL, NULL, "Address or interface to use for data path traffic (format: \"<ip|interface>\")", NULL),
    OPT("data-path-port", FLAG_U64, NULL, "Port number to use for data path traffic (1024 - 49151; default 4789)"),
    LIST("default-addr-pool", 0, NULL, "Default address pool in CIDR format", NULL),
    OPT("default-addr-pool-mask-length", FLAG_U64, NULL, "Default address pool subnet mask length (default 20)"),
    FLAG_HEARTBEAT,
    FLAG_EXTERNAL_CA,
    FLAG_FAST_FAILOVER,
    FLAG_FEATURE_LEVEL,
    BOOL("force-new-cluster", 0, "Force create a new cluster from current state"),
    STR("listen-addr", 0, "node-addr", NULL, "Listen address (format: \"<ip|interface>[:port]\"; default: managerd's, 0.0.0.0:2377)", NULL),
    FLAG_MAX_SNAPSHOTS,
    FLAGS_CLUSTER,
    FLAG_VOLUME_POLICY,
    END,
};

static const struct flag swarm_join_flags[] = {
    STR("advertise-addr", 0, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")", NULL),
    STR("availability", 0, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
    STR("data-path-addr", 0, NULL, NULL, "Address or interface to use for data path traffic (format: \"<ip|interface>\")", NULL),
    STR("listen-addr", 0, "node-addr", NULL, "Listen address (format: \"<ip|interface>[:port]\"; default: managerd's, 0.0.0.0:2377)", NULL),
    STR("token", 0, NULL, NULL, "Token for entry into the swarm; other users of this host may see it", NULL),
    STR("token-file", 0, "FILE", NULL, "File with the token, or - for standard input", "@file"),
    END,
};

static const struct flag join_token_flags[] = {
    BOOL("quiet", 'q', "Only display token"),
    BOOL("rotate", 0, "Rotate join token"),
    END,
};

static const struct flag swarm_leave_flags[] = {
    BOOL("force", 'f', "Force this node to leave the swarm, ignoring warnings"),
    END,
};

static const struct flag swarm_renew_flags[] = {
    OPT("duration", FLAG_DURATION, "1h", "How long expired certificates are accepted; 0s ends it"),
    END,
};

static const struct flag swarm_ca_flags[] = {
    STR("ca-cert", 0, "pem-file", NULL, "Root CA certificate to go on with, instead of a new one", "@file"),
    STR("ca-key", 0, "pem-file", NULL, "Its private key; not needed with --external-ca", "@file"),
    FLAG_CERT_EXPIRY,
    BOOL("detach", 'd', "Exit immediately instead of waiting for the root rotation to converge"),
    FLAG_EXTERNAL_CA,
    BOOL("quiet", 'q', "Suppress progress output"),
    BOOL("rotate", 0, "Replace the root CA, and with it every node's certificate and the join tokens"),
    END,
};

static const struct flag unlock_key_flags[] = {
    BOOL("quiet", 'q', "Only display the key"),
    BOOL("rotate", 0, "Rotate the unlock key, and the managers' data keys with it"),
    END,
};

static const struct flag swarm_update_flags[] = {
    FLAG_AUTOLOCK,
    FLAG_CERT_EXPIRY,
    FLAG_HEARTBEAT,
    FLAG_EXTERNAL_CA,
    FLAG_FAST_FAILOVER,
    FLAG_FEATURE_LEVEL,
    STR("log-driver", 0, NULL, NULL, "Default logging driver for tasks of services that name none", NULL),
    LIST("log-opt", 0, NULL, "Options of the default logging driver", NULL),
    FLAG_MAX_SNAPSHOTS,
    FLAGS_CLUSTER,
    FLAG_VOLUME_POLICY,
    END,
};

static const struct flag events_flags[] = {
    LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL),
    STR("format", 0, NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    STR("since", 0, NULL, NULL, "Show all events created since timestamp", NULL),
    STR("until", 0, NULL, NULL, "Stream events until this timestamp", NULL),
    END,
};

static const struct flag import_flags[] = {
    BOOL("dry-run", 0, "Only tell what would be created, and what is missing"),
    END,
};

static const struct flag format_flags[] = {
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    END,
};

static const struct flag user_create_flags[] = {
    STR("output", 'o', "dir", NULL, "The folder to make (default: NAME, here)", "@dir"),
    BOOL("read-only", 0, "Allow only requests that change nothing"),
    END,
};

static const struct flag image_ls_flags[] = {
    FLAG_FORMAT(""),
    BOOL("no-trunc", 0, "Do not truncate the output"),
    BOOL("quiet", 'q', "Only display the references that services use"),
    END,
};

static const struct flag image_prune_flags[] = {
    BOOL("all", 'a', "Remove all unused images, not just earlier versions"),
    BOOL("force", 'f', "Do not prompt for confirmation"),
    END,
};

static const struct flag user_ls_flags[] = {
    STR("format", 0, NULL, NULL, "Format output using a custom template: 'table', 'table TEMPLATE', 'json' or a Go template", "json"),
    BOOL("quiet", 'q', "Only display names"),
    END,
};

static const struct flag api_flags[] = {
    STR("agent", 0, "path", "/run/skep/agentd.sock", "On a worker: the socket of its agent, which answers for its containers", "@file"),
    { .name = "engine", .kind = FLAG_STRING, .help = "Not used any more: the agent knows its engine", .hidden = true },
    LIST("listen", 0, "address", "Where to listen: unix:///PATH, or tcp://ADDRESS:PORT for clients with a certificate "
                                 "(default: the sockets that systemd passes)", NULL),
    LIST("listen-read-only", 0, "address", "Like --listen, but allow only requests that change nothing", NULL),
    LIST("tls-name", 0, "name", "Another name or address of this host that clients use", NULL),
    END,
};

static const struct flag ui_flags[] = {
    STR("listen", 0, "address", NULL, "Where to listen, as ADDRESS:PORT; an address other than loopback needs TLS "
                                      "(default: 127.0.0.1, and the first free port from 8377 on)", NULL),
    STR("tls-cert", 0, "path", NULL, "Serve HTTPS with this certificate and its chain (PEM)", "@file"),
    STR("tls-key", 0, "path", NULL, "The key of that certificate (PEM)", "@file"),
    LIST("tls-name", 0, "name", "A host name that browsers use for this server; other names are refused", NULL),
    BOOL("write", 0, "Allow the page to scale, restart, roll back, promote and drain"),
    END,
};

static const struct flag metrics_flags[] = {
    BOOL("http", 0, "Answer one HTTP request on standard input, for skep-metrics.socket"),
    END,
};

#define OBJECTS "Objects are named by ID, by name or by the beginning of an ID that no other has."
#define TASKS                                                                                      \
    "A task is named as 'service ps' names it (web.1 is the newest task there), by its ID or by "  \
    "the name of its container."
#define WAITS                                                                                      \
    "Unless --detach is given, the command shows the progress and ends when the service has "      \
    "converged and stayed so for its monitor period, or when its tasks have ended and the "        \
    "restart policy allows no more. It exits with 1 when a task failed for good, the update is "   \
    "paused or --wait-timeout has passed. Ctrl-C leaves the operation running in the background. " \
    "An update with --update-canary pauses after its canaries, and the command then exits with 0."

#define HISTORY                                                                                    \
    "Lists the last ten revisions, oldest first; the last one is in effect. The outcome is applied " \
    "(no rolling update was needed), in progress, completed, paused, rolled back or superseded. "  \
    "--format also knows Time, Message and Current."

#define DIFF                                                                                       \
    "Without a revision, shows what the latest change did. With one, compares it with the current " \
    "revision. With two, shows the changes from the first to the second."

#define LONG_SYNTAX                                                                                \
    "Instead of 8080:80/tcp, --publish takes published=8080,target=80 and also protocol=tcp|udp|sctp, "\
    "mode=ingress|host, host_ip=ADDRESS, name=NAME, and source=snat|preserve|local: whether tasks see "\
    "the node's address, the client's, or the client's because only the node's own tasks answer.\n\n"\
    "--mount takes type=bind|volume|tmpfs, source, target, readonly, bind-propagation, bind-recursive, "\
    "bind-create-src, volume-nocopy, volume-label, volume-driver, volume-opt, volume-policy, volume-standby, tmpfs-size and "     \
    "tmpfs-mode.\n\n"                                                                              \
    "--secret and --config take source, target, uid, gid and mode; a source NAME@NUMBER pins that version. " \
    "--network takes name, alias, ip and " \
    "driver-opt."

#define STACKS                                                                                     \
    "Makes what Compose files (version 3) say, or changes only what differs from them. Of several "\
    "files, each is merged over those before it. Variables come from the environment. An error in a "\
    "file is found before anything is changed; existing networks stay as they are, and a changed file "\
    "becomes the next version of its secret or config. A port with an address is "\
    "published on that address only. Values under `environment` count as they are written: Docker makes "\
    "1.1 of 1.10, 18 of 022, and of an empty one the client's."

static const struct cmd cmds[] = {
    { "swarm init", NULL, 0, 0, CMD_MIXED, swarm_init, swarm_init_flags, "",
      "Initialize a swarm",
      "Makes the managerd of this host the first manager of a new cluster and prints the command by "
      "which workers join. Only through the local socket.", NULL, false },
    { "swarm join", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, swarm_join, swarm_join_flags,
      "HOST:PORT [HOST:PORT...]", "Join a swarm as a node and/or manager",
      "The token decides whether the node becomes a worker or a manager. Only through the local "
      "socket of a managerd; a host with nothing but agentd joins with agentd --join.", NULL, false },
    { "swarm join-token", NULL, 1, 1, CMD_MIXED, swarm_join_token, join_token_flags,
      "(worker|manager)", "Manage join tokens", NULL, "role", false },
    { "swarm leave", NULL, 0, 0, CMD_MIXED, swarm_leave, swarm_leave_flags, "",
      "Leave the swarm", NULL, NULL, false },
    { "swarm renew", NULL, 0, 0, CMD_MIXED, swarm_renew, swarm_renew_flags, "",
      "Bring back nodes whose certificates have expired",
      "For a cluster or a node that was off for longer than certificates last. Run it on one manager, "
      "through the local socket. That manager renews its own certificate and, for a limited time, those "
      "of all nodes that ask; they ask by themselves and keep their IDs. Removed nodes and users' "
      "certificates are not renewed.", NULL, false },
    { "swarm unlock", NULL, 0, 0, CMD_MIXED, swarm_unlock, no_flags, "",
      "Unlock the manager of this host",
      "Reads the key from standard input. With autolock on, the log and snapshots of every manager are "
      "sealed under a key that is on no disk, so a manager that was restarted takes no part until it "
      "gets it. Containers run on all the while.", NULL, false },
    { "swarm unlock-key", NULL, 0, 0, CMD_MIXED, swarm_unlock_key, unlock_key_flags, "",
      "Show or rotate the key that unlocks managers",
      "A manager that is down while the key is rotated still needs the one before.", NULL, false },
    { "swarm update", NULL, 0, 0, CMD_MIXED, swarm_update, swarm_update_flags, "",
      "Update the swarm",
      "The feature level says what the managers may store. It rises by itself once all managers run a "
      "version that knows the next one ('ctl info' shows it, and what it waits for), and never falls. "
      "Until then every manager can go back to the version before. So to try an upgrade, set "
      "--feature-level to the present one first, and auto in the end.", NULL, false },
    { "swarm ca", NULL, 0, 0, CMD_MIXED, swarm_ca, swarm_ca_flags, "",
      "Display and rotate the root CA",
      "Prints the root certificate of the cluster in PEM. With --rotate a new one is made first: every "
      "node gets a certificate of it, then the old root is no longer trusted and its key is forgotten. "
      "Nodes and containers work on all the while. A node that is down holds the rotation up; it ends when "
      "the node is back or removed (ctl node rm). Join tokens are then new ones. Ctrl-C ends only the "
      "watching, and rotating again meanwhile goes on to a still newer root. Connections of certificates that "
      "are no longer trusted are cut. A root of one's own (--ca-cert, --ca-key) is one certificate of a CA with "
      "an ECDSA key on P-256, valid for another year at least. Managers keep the key and sign with it, as they "
      "do with that of a root they made. With --external-ca instead of --ca-key, that server signs and no manager has the key.", NULL, false },

    { "cluster backup", NULL, 1, 1, CMD_MIXED, cluster_backup, cluster_backup_flags,
      "FILE", "Save the cluster's state to a file (it holds the root CA's key)",
      "The file holds every object of the cluster as it was at one moment, with secrets, join tokens "
      "and the root CA's private key: whoever has it can act as any node. It is made readable by its "
      "owner only, and replaces an older one only when it is complete. FILE - is standard output, for who "
      "encrypts it on its way. managerd restore FILE makes a new first manager from it.", "file", false },

    { "cluster upgrade", NULL, 0, 0, CMD_MIXED, cluster_upgrade, cluster_upgrade_flags,
      "--plan", "Show how to upgrade the cluster's hosts",
      "Hosts with the same step may be upgraded together. Containers go on meanwhile, and old and new versions "
      "work together for as long as it takes. Exits with 1 when something stands in the way, and names it. The "
      "package restarts the daemons itself. New features that the whole cluster must know are there when the last "
      "manager runs the new version (ctl info shows the feature level); until then every host can go one version back.",
      NULL, false },

    { "image ls", "image list", 0, 0, CMD_MIXED, image_ls, image_ls_flags, "",
      "List the cluster's images and the nodes that hold them",
      "Images of registries are not listed.", NULL, false },
    { "image push", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, image_push_run, no_flags, "IMAGE [IMAGE...]",
      "Bring images of the local engine into the cluster",
      "Returns when two nodes hold the image, and prints its reference. From then on service create, service update "
      "--image and stack deploy take this image for its name, and not a registry's. Services that name it without a "
      "digest are updated to it at once.", NULL, false },
    { "image prune", NULL, 0, 0, CMD_MIXED, image_prune, image_prune_flags, "",
      "Remove unused images of the cluster from all nodes",
      "An image stays while a service, its rollback or a task in its history names it.", NULL, false },

    { "network create", NULL, 1, 1, CMD_MIXED, network_create, network_create_flags,
      "NETWORK", "Create a network",
      "Overlay networks connect the tasks of services on all hosts. Without --subnet one is taken from "
      "the cluster's address pools; in 10.0.0.0/8, the default, from 10.176.0.0 on. A subnet that you name "
      "has precedence: a network that was given it and is not in use gets another. With --opt encrypted, "
      "what leaves a host is encrypted. Networks of the drivers bridge, macvlan and ipvlan are made by the engine of each host that needs them; "
      "--config-from copies the settings of a --config-only network: the cluster's, or else the one that docker created on each host.", NULL, false },
    { "network ls", "network list", 0, 0, CMD_MIXED, network_ls, network_ls_flags, "",
      "List networks", "Filters: dangling, driver, id, label, name, scope, type (custom, builtin).",
      NULL, false },
    { "network inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, network_inspect,
      network_inspect_flags, "NETWORK [NETWORK...]",
      "Display detailed information on one or more networks", OBJECTS, "network", false },
    { "network rm", "network remove", 1, CMD_ARGS_ANY, CMD_MIXED, network_rm,
      network_rm_flags, "NETWORK [NETWORK...]", "Remove one or more networks", NULL, "network", false },
    { "network prune", NULL, 0, 0, CMD_MIXED, network_prune, network_prune_flags, "",
      "Remove all unused networks", "Networks that no service is attached to. Filter: label.", NULL,
      false },
    { "network check", "net check", 0, 1, CMD_MIXED, network_check, no_flags, "[NETWORK]",
      "Compare every node's kernel with what it should have",
      "Every node compares its routes, neighbours, forwarding entries, balancers, names and host tables "
      "with the plan, and says what is missing or unexpected. Nothing is changed by the check; nodes "
      "repair differences by themselves within seconds. Exits with 1 when there are differences or a "
      "node did not answer.", "network", false },

    { "secret create", NULL, 2, 2, CMD_MIXED, file_create, file_create_flags,
      "SECRET FILE|-", "Create a secret from a file or STDIN as content",
      "At most 500 KiB. The content goes to the nodes whose tasks use the secret, where it is kept in "
      "memory only, and no command shows it. ctl secret update stores new content." TEMPLATES,
      "file", false },
    { "secret ls", "secret list", 0, 0, CMD_MIXED, plain_ls, ls_flags, "", "List secrets",
      "Filters: id, label, name.", NULL, false },
    { "secret inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, file_inspect, inspect_flags,
      "SECRET [SECRET...]", "Display detailed information on one or more secrets", OBJECTS, "secret",
      false },
    { "secret rm", "secret remove", 1, CMD_ARGS_ANY, CMD_MIXED, file_rm, no_flags,
      "SECRET [SECRET...]", "Remove one or more secrets", FILE_REMOVES, "secret", false },
    { "secret update", NULL, 2, 2, CMD_MIXED, file_update, file_update_flags,
      "SECRET FILE|-", "Store a new version of a secret and update its services", FILE_UPDATES("secret"),
      "secret", false },
    { "secret versions", NULL, 1, 1, CMD_MIXED, file_versions, file_versions_flags,
      "SECRET", "List the versions of a secret", FILE_VERSIONS, "secret", false },

    { "config create", NULL, 2, 2, CMD_MIXED, file_create, file_create_flags,
      "CONFIG FILE|-", "Create a config from a file or STDIN",
      "At most 1000 KiB. ctl config update stores new content." TEMPLATES, "file",
      false },
    { "config ls", "config list", 0, 0, CMD_MIXED, plain_ls, ls_flags, "", "List configs",
      "Filters: id, label, name.", NULL, false },
    { "config inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, file_inspect, inspect_flags,
      "CONFIG [CONFIG...]", "Display detailed information on one or more configs", OBJECTS, "config",
      false },
    { "config rm", "config remove", 1, CMD_ARGS_ANY, CMD_MIXED, file_rm, no_flags,
      "CONFIG [CONFIG...]", "Remove one or more configs", FILE_REMOVES, "config", false },
    { "config update", NULL, 2, 2, CMD_MIXED, file_update, file_update_flags,
      "CONFIG FILE|-", "Store a new version of a config and update its services", FILE_UPDATES("config"),
      "config", false },
    { "config versions", NULL, 1, 1, CMD_MIXED, file_versions, file_versions_flags,
      "CONFIG", "List the versions of a config", FILE_VERSIONS, "config", false },

    { "node ls", "node list", 0, 0, CMD_MIXED, node_ls, ls_flags, "",
      "List nodes in the swarm",
      "Filters: id, label (engine label), node.label, membership, name, role.", NULL, false },
    { "node ps", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, node_ps, ps_flags, "[NODE...]",
      "List tasks running on one or more nodes, defaults to current node",
      "Filters: id, name, desired-state.", "node", false },
    { "node inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, node_inspect, inspect_flags,
      "self|NODE [NODE...]", "Display detailed information on one or more nodes", OBJECTS, "node", false },
    { "node update", NULL, 1, 1, CMD_MIXED, node_update, node_update_flags, "NODE",
      "Update a node", OBJECTS, "node", false },
    { "node promote", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, node_promote, no_flags,
      "NODE [NODE...]", "Promote one or more nodes to manager in the swarm",
      "The node gets a manager's certificate; an installed managerd notices and joins the managers.",
      "node", false },
    { "node demote", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, node_demote, no_flags,
      "NODE [NODE...]", "Demote one or more nodes from manager in the swarm", NULL, "node", false },
    { "node rm", "node remove", 1, CMD_ARGS_ANY, CMD_MIXED, node_rm, force_flags,
      "NODE [NODE...]", "Remove one or more nodes from the swarm", NULL, "node", false },
    { "node what-if", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, node_what_if, what_if_flags,
      "NODE [NODE...]", "Show what would happen if nodes were lost",
      "Shows whether the managers would keep their majority, which tasks would move or wait, and which "
      "volumes and images would be out of reach if these nodes failed together. Changes nothing.", "node", false },

    { "service create", NULL, 1, CMD_ARGS_ANY, CMD_ARGS_LAST, service_create,
      service_create_flags, "IMAGE [COMMAND] [ARG...]", "Create a new service",
      WAITS "\n\n" LONG_SYNTAX, NULL, false },
    { "service ls", "service list", 0, 0, CMD_MIXED, service_ls, ls_flags, "",
      "List services", "Filters: id, label, mode, name.", NULL, false },
    { "service ps", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, service_ps, ps_flags,
      "SERVICE [SERVICE...]", "List the tasks of one or more services",
      "Filters: id, name, node, desired-state. 'ctl service why' explains why tasks do not run.", "service", false },
    { "service inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, service_inspect, inspect_flags,
      "SERVICE [SERVICE...]", "Display detailed information on one or more services", OBJECTS,
      "service", false },
    { "service update", NULL, 1, 1, CMD_MIXED, service_update, service_update_flags,
      "SERVICE", "Update a service", WAITS, "service", false },
    { "service rollback", NULL, 1, 1, CMD_MIXED, service_rollback, rollback_flags,
      "SERVICE", "Revert changes to a service's configuration", WAITS, "service", false },
    { "service promote", NULL, 1, 1, CMD_MIXED, service_promote, promote_flags,
      "SERVICE", "Continue an update that is paused after its canaries", WAITS, "service", false },
    { "service why", NULL, 1, 1, CMD_MIXED, service_why, why_flags, "SERVICE",
      "Explain whether a service works, and why not", WHY_HELP, "service", false },
    { "service rebalance", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, service_rebalance, rebalance_flags,
      "[SERVICE...]", "Move running tasks to nodes that suit them better",
      "Each replacement is ready before the old task stops. Without names, all replicated services are rebalanced, and "
      "crowded nodes are relieved too. The leader does the work, so Ctrl-C leaves it going.", "service", false },
    { "service history", NULL, 1, 1, CMD_MIXED, service_history, history_flags, "SERVICE",
      "List the revisions of a service", HISTORY, "service", false },
    { "service diff", NULL, 1, 3, CMD_MIXED, service_diff, diff_flags, "SERVICE [REVISION [REVISION]]",
      "Show the changes between two revisions of a service", DIFF, "service", false },
    { "service run", NULL, 1, 1, CMD_MIXED, service_run, run_now_flags, "SERVICE", "Run a scheduled service now",
      "The command prints the name of the run's task and waits until the run has ended. It exits with the container's exit "
      "code, or with 1 when the run was stopped or could not start. Ctrl-C leaves the run going.", "service", false },
    { "service scale", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, service_scale, progress_flags,
      "SERVICE=REPLICAS [SERVICE=REPLICAS...]", "Scale one or multiple replicated services", WAITS,
      "service", false },
    { "service stop", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, service_stop, service_stop_flags, "SERVICE [SERVICE...]",
      "Stop the tasks of one or more services, and keep their scale",
      "A stopped service keeps its spec, addresses, ports and logs. The command waits until its tasks have ended.", "service", false },
    { "service start", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, service_start, service_start_flags, "SERVICE [SERVICE...]",
      "Start one or more stopped services",
      "The command waits until the services have converged. It also gives replicas that have failed for good one more attempt.",
      "service", false },
    { "service rm", "service remove", 1, CMD_ARGS_ANY, CMD_MIXED, service_rm, no_flags,
      "SERVICE [SERVICE...]", "Remove one or more services", NULL, "service", false },
    { "service logs", NULL, 1, 1, CMD_MIXED, service_logs, logs_flags, "SERVICE|TASK",
      "Fetch the logs of a service or task", TASKS, "service", false },

    { "stack deploy", "stack up", 1, 1, CMD_MIXED, stack_deploy, stack_deploy_flags,
      "STACK", "Deploy a new stack or update an existing stack", STACKS, "stack", false },
    { "stack ls", "stack list", 0, 0, CMD_MIXED, stack_ls, stack_ls_flags, "",
      "List stacks", NULL, NULL, false },
    { "stack ps", NULL, 1, 1, CMD_MIXED, stack_ps, ps_flags, "STACK",
      "List the tasks in the stack", "Filters: id, name, node, desired-state.", "stack", false },
    { "stack services", NULL, 1, 1, CMD_MIXED, stack_services, ls_flags, "STACK",
      "List the services in the stack", "Filters: id, label, mode, name.", "stack", false },
    { "stack history", NULL, 1, 1, CMD_MIXED, stack_history, history_flags, "STACK",
      "List the revisions of a stack", HISTORY, "stack", false },
    { "stack diff", NULL, 1, 3, CMD_MIXED, stack_diff, diff_flags, "STACK [REVISION [REVISION]]",
      "Show the changes between two revisions of a stack", DIFF, "stack", false },
    { "stack rollback", NULL, 1, 1, CMD_MIXED, stack_rollback, stack_rollback_flags, "STACK",
      "Return a stack to an earlier revision",
      "Restores the specs of all services, with their images, secrets and configs. Services that were added "
      "since are removed, and removed ones are created again. If one service is refused, nothing changes. "
      "Data in volumes is not restored.\n\n" WAITS, "stack", false },
    { "stack rm", "stack down", 1, CMD_ARGS_ANY, CMD_MIXED, stack_rm, stack_rm_flags,
      "STACK [STACK...]", "Remove one or more stacks",
      "Removes services, secrets, configs and networks, in this order. Volumes stay.", "stack", false },
    { "stack remove", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, stack_rm, stack_rm_flags,
      "STACK [STACK...]", "Remove one or more stacks", NULL, "stack", true },
    { "stack config", NULL, 0, 0, CMD_MIXED, stack_config, stack_config_flags, "",
      "Output the final config file, after doing merges and interpolations",
      "Prints what `stack deploy` would do, with the variables of env_file and of the client filled in, and "
      "refuses what it refuses. Docker takes the output too. No manager is asked; a missing file of a secret "
      "or config is only told.", NULL, false },

    COMPOSE_COMMANDS,

    { "task inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, task_inspect, task_inspect_flags,
      "TASK [TASK...]", "Display detailed information on one or more tasks", TASKS, "task", false },
    { "task why", NULL, 1, 1, CMD_MIXED, task_why, why_flags, "TASK",
      "Explain whether a task works, and why not", WHY_HELP " " TASKS, "task", false },

    { "cp", NULL, 2, 2, CMD_MIXED, task_copy, copy_flags, "[TASK:]SRC_PATH|- [TASK:]DEST_PATH|-",
      "Copy files/folders between a task's container and the local filesystem",
      "Use '-' as the source to read a tar archive from stdin and extract it to a directory in the container, and as "
      "the destination to stream a tar archive to stdout. " TASKS, "task", false },
    { "exec", NULL, 2, CMD_ARGS_ANY, CMD_ARGS_LAST, task_exec, exec_flags,
      "TASK COMMAND [ARG...]", "Execute a command in a running task, wherever it runs",
      TASKS " Its host decides what may be done there: engine-calls in agentd.conf.", "task", false },

    { "run", NULL, 1, CMD_ARGS_ANY, CMD_ARGS_LAST, container_run, run_flags,
      "IMAGE [COMMAND] [ARG...]", "Run a container beside the services, in attachable networks",
      "'ctl run --rm -it --network back busybox sh' opens a shell inside a network. In an attachable network it finds services and tasks "
      "by name, and they find it.", NULL, false },

    { "stats", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, task_stats, stats_flags, "[TASK...]",
      "Display a live stream of tasks' resource usage statistics",
      "Without arguments, of every task that runs, on all hosts. {{.Node}} in a format is the task's host. " TASKS,
      "task", false },
    { "top", NULL, 1, CMD_ARGS_ANY, CMD_ARGS_LAST, task_top, top_flags, "TASK [ps OPTIONS]",
      "Display the running processes of a task", TASKS, "task", false },

    { "registry login", NULL, 0, 1, CMD_MIXED, registry_login, registry_login_flags, "[SERVER]", "Store a registry login in the cluster",
      "Nodes get the login when they pull an image from SERVER (default: Docker Hub). No command shows the password again. "
      "With --helper, the leader periodically runs /etc/skep/credential-helpers/docker-credential-NAME, which root must install on "
      "every manager.", NULL, false },
    { "registry logout", NULL, 0, 1, CMD_MIXED, registry_logout, no_flags, "[SERVER]", "Remove a registry login from the cluster",
      "Running tasks are not affected. The default SERVER is Docker Hub.", NULL, false },
    { "registry ls", "registry list", 0, 0, CMD_MIXED, registry_ls, registry_ls_flags, "", "List the cluster's registry logins", NULL, NULL, false },

    { "token create", NULL, 0, 0, CMD_MIXED, token_create, token_create_flags, "", "Create a join token with labels, an expiry and a number of uses",
      "The token is shown only once. Hosts use it like those of 'ctl swarm join-token'.", NULL, false },
    { "token ls", "token list", 0, 0, CMD_MIXED, token_ls, token_ls_flags, "", "List the limited join tokens", NULL, NULL, false },
    { "token revoke", "token rm", 1, CMD_ARGS_ANY, CMD_MIXED, token_revoke, no_flags, "ID [ID...]", "Revoke join tokens; their nodes stay", NULL, NULL, false },

    { "user create", NULL, 1, 1, CMD_MIXED, user_create, user_create_flags, "NAME",
      "Make a certificate for Docker's API over TCP",
      "Writes a folder with a key, a certificate of the cluster's CA and that CA, which docker takes as DOCKER_CERT_PATH, "
      "and prints the variables for it. The key is made here. A certificate is valid as long as a node's (ctl swarm update "
      "--cert-expiry); ctl user rm takes it back before.", NULL, false },
    { "user ls", "user list", 0, 0, CMD_MIXED, user_ls, user_ls_flags, "", "List who has a certificate for Docker's API over TCP",
      NULL, NULL, false },
    { "user rm", "user remove", 1, CMD_ARGS_ANY, CMD_MIXED, user_rm, no_flags, "NAME [NAME...]",
      "Revoke the certificates of one or more users",
      "No endpoint lets them in any more, and what they have open there is cut. A certificate that is made for the same name "
      "later is good.", NULL, false },

    { "volume backup", NULL, 2, 2, CMD_MIXED, volume_backup, volume_backup_flags, "VOLUME FILE|-",
      "Write a volume's data to a tar archive",
      "The archive shows the volume at one moment, as after a power cut. The volume's node copies it while its tasks run, "
      "and pauses them only for the last difference, so it needs room for that copy. FILE appears only when it is complete. "
      "With - the archive goes to standard output; use `set -o pipefail` to notice a failure in a pipe.", "volume", false },
    { "volume failover", NULL, 1, 1, CMD_MIXED, volume_failover, volume_failover_flags, "VOLUME",
      "Start a lost volume's tasks on its standby copy",
      "The volume's node must be down. Writes after the time of the copy are lost to the tasks. When that node is back, it "
      "keeps its data aside until `ctl volume prune`.", "volume", false },
    { "volume move", NULL, 1, 2, CMD_MIXED, volume_move, volume_move_flags, "VOLUME NODE",
      "Move a volume and its tasks to another node",
      "Copies the data while the tasks run, stops them, copies and verifies the last changes, and starts them on NODE. Other "
      "volumes of these tasks move too. The managers finish the move if this command ends. After a failure the tasks run on "
      "their former node.", "volume", false },
    { "volume restore", NULL, 2, 2, CMD_MIXED, volume_restore, volume_restore_flags, "VOLUME FILE|-",
      "Create a volume from an archive of `ctl volume backup`",
      "The volume appears only when the whole archive has been verified, and tasks that mount it are then placed on its "
      "node. Existing data is never overwritten: with --replace, the other node keeps its volume until `ctl volume rm`.",
      "volume", false },
    { "volume ls", "volume list", 0, 0, CMD_MIXED, volume_ls, volume_ls_flags, "", "List the named local volumes of all nodes",
      NULL, NULL, false },
    { "volume inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, volume_inspect, format_flags, "VOLUME [VOLUME...]",
      "Display detailed information on one or more volumes",
      "VOLUME is a name, NAME@NODE or an ID.", "volume", false },
    { "volume prune", NULL, 0, 0, CMD_MIXED, volume_prune, volume_prune_flags, "",
      "Remove the old data that moves and failovers have left behind",
      "Volumes and standby copies stay. A node that is down deletes its data when it is back.", NULL, false },
    { "volume release", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, volume_release, no_flags, "VOLUME [VOLUME...]",
      "Let tasks start without the data of one or more volumes",
      "Ends all claims on the volume. Its data stays on its node, and running tasks keep using it. The next task may "
      "start on any node, with an empty volume.", "volume", false },
    { "volume rm", "volume remove", 1, CMD_ARGS_ANY, CMD_MIXED, volume_rm, volume_rm_flags, "VOLUME [VOLUME...]",
      "Remove one or more volumes with their data",
      "A volume that a service or a container uses cannot be removed.", "volume", false },

    { "inspect", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, any_inspect, any_inspect_flags,
      "NAME|ID [NAME|ID...]", "Return low-level information on objects of the cluster",
      "Looks for a task, then a network, service, node, secret and config. Containers, images and volumes "
      "are the engines': see `docker inspect`.", "task", false },
    { "info", NULL, 0, 0, CMD_MIXED, system_info, format_flags, "",
      "Display cluster-wide information",
      "Answered by the manager of this host even when the cluster has no leader.", NULL, false },
    { "events", NULL, 0, 0, CMD_MIXED, system_events, events_flags, "",
      "Get real time events from the cluster",
      "Tells when services, nodes, networks, secrets and configs are created, updated and removed. Containers, "
      "images and volumes are the engines': see `docker events`. A manager keeps the last 16384 changes, those of "
      "tasks among them, for --since, and none from before its start.\n\n"
      "Filters: config, event, label, network, node, scope, secret, service, type.", NULL, false },
    { "import", NULL, 1, 1, CMD_MIXED, import_run, import_flags, "FILE|-",
      "Create what docker inspect shows of another swarm",
      "Reads the output of docker network, config, secret, service and node inspect, also one behind the other, and creates "
      "the same networks, configs and services here; nodes get the labels that they had. What is here already, by name, "
      "stays as it is. Docker does not give the data of secrets away: those that are missing are named.\n\n"
      "{ docker network inspect $(docker network ls -q); docker config inspect $(docker config ls -q); docker service "
      "inspect $(docker service ls -q); } | ctl import -", NULL, false },
    { "api", NULL, 0, 0, CMD_MIXED, api_serve, api_flags, "",
      "Serve the Docker Engine API for the whole cluster",
      "docker, Portainer, Traefik, Prometheus and other clients of Docker's API work with it: "
      "docker -H unix:///run/skep/docker.sock service ls. Anyone who can open the socket has full access to the cluster, as "
      "with Docker's own; clients of --listen-read-only can only read, and see no join tokens or keys. "
      "systemctl enable --now skep-api.socket starts it on the first request.", NULL, false },
    { "ui", NULL, 0, 0, CMD_MIXED, ui_serve, ui_flags, "",
      "Serve a web page that shows the cluster",
      "Prints the page's address, which contains a random token, and serves the page until it is interrupted. Anyone who "
      "has the address can see the cluster and its logs, and with --write can change it. Each start makes a new token.\n\n"
      "To see the page from another machine, run ssh -L 8377:127.0.0.1:8377 MANAGER ctl ui, or use --listen with "
      "--tls-cert and --tls-key.", NULL, false },
    { "metrics", NULL, 0, 0, CMD_MIXED, system_metrics, metrics_flags, "",
      "Show a manager's metrics in Prometheus' format",
      "Every manager answers for itself, also when the cluster has no leader. What it says of its log, its "
      "connections and Raft (skep_log_, skep_rpc_, skep_raft_) counts from its start. Nodes, tasks and "
      "objects (skep_nodes, skep_tasks, skep_objects) are those of the whole cluster: look at one manager's, "
      "not at the sum.\n\n"
      "For Prometheus, systemctl enable --now skep-metrics.socket serves the same on port 4781 to whoever "
      "reaches it. For another address, systemctl edit skep-metrics.socket: an empty ListenStream= and one with the "
      "address.", NULL, false },
    { "version", NULL, 0, 0, CMD_MIXED, system_version, format_flags, "",
      "Show the version information", NULL, NULL, false },
    { "completion", NULL, 1, 1, CMD_MIXED, completion_print, no_flags,
      "(bash|zsh|fish)", "Print the completion script for a shell", NULL, "shell", false },
    { "generate-man", NULL, 1, 1, CMD_MIXED, man_generate, no_flags, "DIR",
      "Write the man pages of every command to a directory", NULL, "dir", true },
    { 0 },
};

static const struct cmd_group groups[] = {
    { "cluster", "Manage the cluster's state" },
    { "compose", "Run Compose projects on the cluster" },
    { "config", "Manage Swarm configs" },
    { "image", "Manage the images that were built in the cluster or pushed into it" },
    { "network", "Manage networks" },
    { "node", "Manage Swarm nodes" },
    { "registry", "Manage the registry logins that the cluster keeps" },
    { "secret", "Manage Swarm secrets" },
    { "service", "Manage Swarm services" },
    { "stack", "Manage Swarm stacks" },
    { "swarm", "Manage Swarm" },
    { "task", "Manage Swarm tasks" },
    { "token", "Manage limited join tokens" },
    { "user", "Manage the client certificates of users" },
    { "volume", "Manage the local volumes of all nodes" },
};

static const struct cmd_group_flags group_flags[] = { { "compose", compose_flags }, { 0 } };
/* clang-format on */

static int run_command(struct ctl *c)
{
    int status = compose_refuse_missing(c);

    return status != 0 ? status : dry_run_or_run(c);
}

void commands_register(void)
{
    static const struct cmd_registry registry = { cmds,        global_flags,
                                                  groups,      ARRAY_LEN(groups),
                                                  group_flags, run_command };

    cmd_register(&registry);
}
