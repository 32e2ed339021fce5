/* Handles agentd's options, signals and systemd. Everything else is in agent.c and below. */
#include <errno.h>
#include <jansson.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "agentd/agent.h"
#include "agentd/outlook/reboot.h"
#include "common/flags.h"
#include "common/model/host_access.h"
#include "common/identity/join_flags.h"
#include "common/linux/crash.h"
#include "common/log.h"

#define CONFIG_PATH "/etc/skep/agentd.conf"
#define ENGINE_PREFIX "unix://"

enum { STATUS_MS = 1000, TRIM_MS = 20 * 1000 };

static const struct flag table[] = {
    { .name = "config",
      .kind = FLAG_STRING,
      .default_text = CONFIG_PATH,
      .help = "Configuration file with one \"name value\" option per line; the command line "
              "takes precedence",
      .choices = "@file" },
    { .name = "check-config",
      .kind = FLAG_BOOL,
      .help = "Check the options and the configuration file, and exit without starting" },
    { .name = "state-dir",
      .kind = FLAG_STRING,
      .default_text = "/var/lib/skep",
      .help = "Directory for this host's identity" },
    { .name = "run-dir",
      .kind = FLAG_STRING,
      .default_text = "/run/skep",
      .help = "Directory for files that last until the next boot, including secrets" },
    { .name = "docker",
      .kind = FLAG_STRING,
      .default_text = ENGINE_PREFIX "/run/docker.sock",
      .help = "Docker Engine to use" },
    { .name = "join",
      .kind = FLAG_LIST,
      .value_name = "HOST[:PORT],...",
      .help = "Managers to join through; after joining, additional addresses for finding a "
              "manager" },
    { .name = "token", .kind = FLAG_STRING, .help = "Join token" },
    { .name = "token-file",
      .kind = FLAG_STRING,
      .help = "File with the join token",
      .choices = "@file" },
    { .name = "availability",
      .kind = FLAG_STRING,
      .default_text = "active",
      .help = "Availability of the node when it joins",
      .choices = "active|pause|drain" },
    { .name = "pull",
      .kind = FLAG_STRING,
      .default_text = "always",
      .help = "Pull images named by tag for every task, or only when missing",
      .choices = "always|missing" },
    { .name = "share-images",
      .kind = FLAG_STRING,
      .default_text = "all",
      .help = "Images that this node exchanges with other nodes: all, or cluster for only those "
              "that were built in the cluster or pushed into it",
      .choices = "all|cluster" },
    { .name = "keep-images",
      .kind = FLAG_BOOL,
      .help = "Do not remove unused images, even when disk space is low" },
    { .name = "prune-builds",
      .kind = FLAG_BOOL,
      .help = "Remove unused versions of the images that were built in the cluster or pushed into "
              "it, also when there is enough disk space" },
    { .name = "keep-logs",
      .kind = FLAG_BYTES,
      .default_text = "2GiB",
      .help = "Disk space for the logs of ended containers, which also take at most a twentieth of "
              "the state directory's file system and 10000 files of 1MiB; 0 keeps none" },
    { .name = "data-path-addr",
      .kind = FLAG_STRING,
      .value_name = "IP",
      .help = "Address to which other hosts send overlay traffic; behind NAT, the public address "
              "(default: the address that the managers see)" },
    { .name = "transfer-port",
      .kind = FLAG_U64,
      .default_text = "4782",
      .value_name = "PORT",
      .help =
          "TCP port on which hosts send volumes and images to each other; the same on all hosts" },
    { .name = "balancer",
      .kind = FLAG_STRING,
      .default_text = "auto",
      .help = "Load balancer for service addresses; auto uses ipvs if the kernel supports it, "
              "and nftables otherwise",
      .choices = "auto|ipvs|nftables" },
    { .name = "gate",
      .kind = FLAG_STRING,
      .value_name = "PATH",
      .help = "Path of skep-gate (default: next to agentd, or in ../libexec/skep)",
      .choices = "@file" },
    { .name = "no-overlays",
      .kind = FLAG_BOOL,
      .help = "Do not change this host's network; tasks with overlay networks run on other nodes" },
    { .name = "allow-engine-access",
      .kind = FLAG_BOOL,
      .help = "Allow tasks to mount paths that contain the engine's socket, the engine's data or "
              "the agent's files" },
    { .name = "allow",
      .kind = FLAG_LIST,
      .value_name = "PERMISSION",
      .help = "Allow tasks a privilege or device of this host, such as privileged, host-pid or "
              "device=/dev/ttyUSB0" },
    { .name = "deny",
      .kind = FLAG_LIST,
      .value_name = "PERMISSION",
      .help = "Withdraw a permission that tasks have by default, such as gpus or "
              "device=/dev/kvm" },
    { .name = "allow-registry",
      .kind = FLAG_LIST,
      .value_name = "HOST[:PORT][/PATH]",
      .help = "Accept images only from these registries; skep.internal stands for the images that "
              "were built in the cluster or pushed into it (default: all registries)" },
    { .name = "require-digest",
      .kind = FLAG_BOOL,
      .help = "Accept only images that are named by a digest" },
    { .name = "engine-calls",
      .kind = FLAG_STRING,
      .default_text = "all",
      .help = "Calls that operators may make to this host's engine with ctl or the Docker API: "
              "none, read, exec, containers or all",
      .choices = ENGINE_CALLS_CHOICES },
    { .name = "log-level",
      .kind = FLAG_STRING,
      .default_text = "info",
      .help = "error, warn, info or debug",
      .choices = "error|warn|info|debug" },
    { .name = "forecast-hour",
      .kind = FLAG_DURATION,
      .help = "For tests: the time that a forecast takes for an hour, from 1s to 1h",
      .default_text = "1h",
      .hidden = true },
    { .name = "check-reboot",
      .kind = FLAG_BOOL,
      .help = "Print whether this host needs a reboot, and exit",
      .hidden = true },
    { .name = "generate-man",
      .kind = FLAG_BOOL,
      .help = "Print the manual page and exit",
      .hidden = true },
    { .name = "task-api",
      .kind = FLAG_STRING,
      .default_text = "read",
      .help = "Access to the cluster's Docker API for tasks that mount the engine's socket: read "
              "(skep-api-read-only.socket), all (skep-api.socket), or none to reject such tasks",
      .choices = "none|read|all" },
    { .name = "version", .kind = FLAG_BOOL, .help = "Print version information and quit" },
    { .name = "help", .letter = 'h', .kind = FLAG_BOOL, .help = "Print usage" },
    { .name = NULL },
};

struct daemon {
    struct loop *loop;
    struct agent *agent;
    struct loop_timer status_timer, trim_timer;
    uint64_t watchdog_ms, beat_at_ms; /* 0 = no watchdog */
    char status[256];
    int signal_fd;
    bool host_shuts_down;
};

/* ---- options ---- */

struct settings {
    struct agent_options agent;
    struct join_flags join;
    enum log_level level;
};

static int pick(const struct flags *f, const char *flag, const char *const *choices, int *ret,
                struct err *e)
{
    const char *value = flags_string(f, flag);

    for (int i = 0; choices[i] != NULL; i++) {
        if (strcmp(value, choices[i]) == 0) {
            *ret = i;
            return 0;
        }
    }
    return flags_locate(f, flag, 0,
                        err_set(e, ERR_INVALID, "invalid value \"%s\" for --%s", value, flag), e);
}

static int parse_data_path(const char *address, struct ip *ret, struct err *e)
{
    int rc = ip_parse(address, ret, e);

    if (rc == 0 && (ip_is_any(ret) || ip_is_loopback(ret) || ip_is_multicast(ret)))
        return err_set(e, ERR_INVALID, "--data-path-addr must be an address of this host, not %s",
                       address);
    return rc;
}

static int settings_networks(struct settings *s, const struct flags *f, struct err *e)
{
    static const char *const balancers[] = { "auto", "ipvs", "nftables", NULL };
    const char *address = flags_string(f, "data-path-addr");
    uint64_t port = flags_u64(f, "transfer-port");
    int balancer = 0, rc = pick(f, "balancer", balancers, &balancer, e);

    s->agent.balancer = (enum net_balancer)balancer;
    s->agent.gate = flags_string(f, "gate");
    s->agent.no_overlays = flags_bool(f, "no-overlays");
    s->agent.transfer_port = (uint16_t)port;
    if (rc == 0 && (port == 0 || port > UINT16_MAX))
        rc = flags_locate(f, "transfer-port", 0,
                          err_set(e, ERR_INVALID, "--transfer-port must be from 1 to 65535"), e);
    if (rc == 0 && address[0] != '\0')
        rc = flags_locate(f, "data-path-addr", 0, parse_data_path(address, &s->agent.data_path, e),
                          e);
    if (rc == 0 && s->agent.gate[0] != '\0' && access(s->agent.gate, X_OK) < 0)
        rc = flags_locate(f, "gate", 0, err_errno(e, errno, "--gate %s", s->agent.gate), e);
    return rc;
}

static int take_permissions(const struct flags *f, const char *flag, const char **ret,
                            size_t *ret_count, struct err *e)
{
    *ret_count = flags_list_count(f, flag);
    if (*ret_count > HOST_POLICY_LINES_MAX)
        return err_set(e, ERR_INVALID, "--%s may be given %d times; use a pattern for devices",
                       flag, HOST_POLICY_LINES_MAX);
    for (size_t i = 0; i < *ret_count; i++) {
        ret[i] = flags_list_at(f, flag, i);
        if (host_access_check_permission(ret[i], e) < 0)
            return flags_locate(f, flag, i, err_wrap(e, -ERR_INVALID, "--%s", flag), e);
    }
    return 0;
}

static int take_policy(struct host_policy *p, const struct flags *f, struct err *e)
{
    int rc = take_permissions(f, "allow", p->allow, &p->allow_count, e);

    if (rc == 0)
        rc = take_permissions(f, "deny", p->deny, &p->deny_count, e);
    if (rc < 0)
        return rc;
    p->require_digest = flags_bool(f, "require-digest");
    p->registry_count = flags_list_count(f, "allow-registry");
    if (p->registry_count > HOST_POLICY_LINES_MAX)
        return err_set(e, ERR_INVALID, "--allow-registry may be given %d times",
                       HOST_POLICY_LINES_MAX);
    for (size_t i = 0; i < p->registry_count; i++) {
        p->registries[i] = flags_list_at(f, "allow-registry", i);
        if (image_policy_check_registry(p->registries[i], e) < 0)
            return flags_locate(f, "allow-registry", i,
                                err_wrap(e, -ERR_INVALID, "--allow-registry"), e);
    }
    return host_policy_check(p, e);
}

static int settings_take(struct settings *s, const struct flags *f, struct err *e)
{
    static const char *const availabilities[] = { "active", "pause", "drain", NULL };
    static const char *const pulls[] = { "always", "missing", NULL };
    const char *engine = flags_string(f, "docker");
    static const char *const apis[] = { "none", "read", "all", NULL };
    static const char *const shares[] = { "all", "cluster", NULL };
    int availability = 0, pull = 0, share = 0, calls = 0, api = 0, rc;

    if (strncmp(engine, ENGINE_PREFIX, strlen(ENGINE_PREFIX)) == 0)
        engine += strlen(ENGINE_PREFIX);
    if (engine[0] != '/')
        return flags_locate(
            f, "docker", 0,
            err_set(e, ERR_INVALID, "--docker must be unix:///path, not \"%s\"", engine), e);
    s->agent.state_dir = flags_string(f, "state-dir");
    s->agent.run_dir = flags_string(f, "run-dir");
    s->agent.engine_socket = engine;
    s->agent.kept_log_bytes = (uint64_t)flags_bytes(f, "keep-logs");
    s->agent.forecast_hour_ms =
        (uint32_t)MIN(MAX(flags_duration(f, "forecast-hour") / 1000000, 1000), 3600 * 1000);
    s->agent.keep_images = flags_bool(f, "keep-images");
    s->agent.prune_builds = flags_bool(f, "prune-builds");
    s->agent.allow_engine_access = flags_bool(f, "allow-engine-access");
    if (log_level_parse(flags_string(f, "log-level"), &s->level) < 0)
        return flags_locate(f, "log-level", 0,
                            err_set(e, ERR_INVALID, "invalid value \"%s\" for --log-level",
                                    flags_string(f, "log-level")),
                            e);
    rc = pick(f, "availability", availabilities, &availability, e);
    if (rc == 0)
        rc = pick(f, "pull", pulls, &pull, e);
    if (rc == 0)
        rc = pick(f, "engine-calls", engine_calls_names, &calls, e);
    s->agent.engine_calls = (enum engine_calls)calls;
    if (rc == 0)
        rc = pick(f, "share-images", shares, &share, e);
    s->agent.share_cluster_images_only = share == 1;
    if (rc == 0)
        rc = pick(f, "task-api", apis, &api, e);
    s->agent.task_api = (enum agent_task_api)api;
    if (rc == 0)
        rc = take_policy(&s->agent.policy, f, e);
    if (rc == 0)
        rc = settings_networks(s, f, e);
    if (rc == 0)
        rc = join_flags_take(&s->join, f, e);
    if (rc == 0)
        rc = join_flags_check(&s->join, f, e);
    s->agent.join = s->join.managers;
    s->agent.join_count = s->join.count;
    s->agent.token = s->join.token;
    s->agent.availability = (Skep__NodeAvailability)availability;
    s->agent.pull = (enum agent_pull)pull;
    return rc;
}

static int parse_options(struct flags *f, int argc, char **argv, struct err *e)
{
    int rc = flags_parse(f, argc - 1, argv + 1, FLAGS_MIXED, e);

    if (rc == 0 && flags_arg_count(f) > 0)
        rc = err_set(e, ERR_INVALID, "unexpected argument \"%s\"", flags_arg(f, 0));
    if (rc == 0)
        rc = flags_parse_env(f, "SKEP_AGENTD_", getenv, e);
    if (rc == 0) {
        rc = flags_read_file(f, flags_string(f, "config"), e);
        if (rc == -ERR_NOT_FOUND && !flags_given(f, "config"))
            rc = 0;
    }
    return rc;
}

/* ---- the process ---- */

static void on_signal(void *ctx, int fd, uint32_t events)
{
    struct daemon *d = ctx;
    struct signalfd_siginfo info;

    (void)events;
    if (read(fd, &info, sizeof(info)) != (ssize_t)sizeof(info))
        return;
    if (d->host_shuts_down) /* systemd sends SIGTERM right after SIGUSR1 */
        return;
    log_info("agentd.stop", "signal=%u", info.ssi_signo);
    d->host_shuts_down = info.ssi_signo == SIGUSR1;
    if (d->agent == NULL)
        loop_stop(d->loop);
    else if (d->host_shuts_down)
        agent_shut_down(d->agent);
    else
        agent_stop(d->agent);
}

/* Tells systemd how things are; the loop being alive enough to do so is the watchdog's beat. */
static void status_fired(void *ctx, uint64_t now_ms)
{
    struct daemon *d = ctx;
    char status[sizeof(d->status)];

    loop_timer_set(d->loop, &d->status_timer, now_ms + STATUS_MS, status_fired, d);
    agent_describe(d->agent, status, sizeof(status));
    if (strcmp(status, d->status) != 0) {
        memcpy(d->status, status, sizeof(d->status));
        (void)sd_notifyf(0, "STATUS=%s", status); /* without systemd it does nothing */
    }
    if (d->host_shuts_down) /* a grace period may be longer than TimeoutStopSec */
        (void)sd_notify(0, "EXTEND_TIMEOUT_USEC=30000000");
    if (d->watchdog_ms != 0 && now_ms >= d->beat_at_ms) {
        (void)sd_notify(0, "WATCHDOG=1");
        d->beat_at_ms = now_ms + d->watchdog_ms / 3;
    }
}

static void trim_fired(void *ctx, uint64_t now_ms)
{
    struct daemon *d = ctx;

    (void)malloc_trim(0); /* the result says only whether memory was released */
    loop_timer_set(d->loop, &d->trim_timer, now_ms + TRIM_MS, trim_fired, d);
}

static int signals_watch(struct daemon *d, struct err *e)
{
    sigset_t set;

    (void)sigemptyset(&set); /* these cannot fail with valid signals */
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGUSR1);
    if (sigprocmask(SIG_BLOCK, &set, NULL) < 0)
        return err_errno(e, errno, "sigprocmask");
    (void)signal(SIGPIPE, SIG_IGN);
    d->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (d->signal_fd < 0)
        return err_errno(e, errno, "signalfd");
    return loop_watch_fd(d->loop, d->signal_fd, EPOLLIN, on_signal, d);
}

static int run(const struct settings *s, struct err *e)
{
    struct daemon d = { .signal_fd = -1 };
    uint64_t watchdog_us = 0;
    int rc = -ERR_IO;

    d.loop = loop_new(e);
    if (d.loop == NULL)
        return rc;
    rc = signals_watch(&d, e);
    if (rc == 0) {
        d.agent = agent_new(d.loop, &s->agent, e);
        rc = d.agent == NULL ? -ERR_IO : 0;
    }
    if (rc == 0) {
        if (sd_watchdog_enabled(0, &watchdog_us) > 0)
            d.watchdog_ms = watchdog_us / 1000;
        log_info("agentd.start", "version=%s state_dir=%s engine=%s", SKEP_VERSION,
                 s->agent.state_dir, s->agent.engine_socket);
        (void)sd_notify(0, "READY=1");
        status_fired(&d, loop_now_ms(d.loop));
        loop_timer_set(d.loop, &d.trim_timer, loop_now_ms(d.loop) + TRIM_MS, trim_fired, &d);
        rc = loop_run(d.loop, e);
        (void)sd_notify(0, "STOPPING=1");
    }
    loop_timer_cancel(d.loop, &d.status_timer);
    loop_timer_cancel(d.loop, &d.trim_timer);
    agent_free(d.agent);
    if (d.signal_fd >= 0) {
        loop_unwatch_fd(d.loop, d.signal_fd);
        (void)close(d.signal_fd);
    }
    loop_free(d.loop);
    return rc;
}

static void print_help(void)
{
    printf("Usage:  agentd [OPTIONS]\n\nRuns the tasks that the managers assign to this host\n");
    flags_print_options(stdout, "Options", table, 100);
}

static const char man_sections[] =
    ".SH SIGNALS\n"
    "SIGTERM and SIGINT end agentd, and its tasks keep running. SIGUSR1 says that the host shuts "
    "down: "
    "agentd tells the leader, and ends when its tasks have stopped. The systemd unit sends it.\n"
    ".SH MOUNTS\n"
    "A task that mounts the engine's socket gets the cluster's Docker API instead, with the "
    "access that \\-\\-task\\-api sets. So does a task that mounts a parent directory of the "
    "socket (/, /run or /var/run) read\\-only. Directories that contain keys appear empty to "
    "that task.\n"
    ".PP\n"
    "Unless \\-\\-allow\\-engine\\-access is set, agentd rejects every other task whose mounts "
    "contain the socket or data of the engine or containerd, or the agent's directories. This "
    "includes paths that are reached through symbolic links, volumes and overlay file systems. "
    "Volumes themselves and /var/lib/docker/containers, which log collectors read, may be "
    "mounted.\n"
    ".PP\n"
    "This check prevents accidents, such as mounting /var/lib into an image that changes the "
    "owner of every file. It is not a security boundary. A user who can create services can give "
    "them every capability (\\-\\-cap\\-add ALL), /etc or a disk, and so controls the host.\n"
    ".SH DEVICES AND PRIVILEGES\n"
    "A task runs on this host only if the host allows what the task uses of it. \\-\\-allow adds a "
    "permission: privileged, host\\-pid, host\\-ipc, host\\-uts, host\\-userns, host\\-cgroupns, "
    "cgroup\\-parent, device\\-cgroup\\-rules, system\\-paths, gpus, device=PATH or runtime=NAME. "
    "A PATH covers the devices below it, and may end with *. The permission privileged includes "
    "all others but runtimes. ctl node inspect lists the host's permissions, with those that it "
    "has by default, in Description.Allowed.\n"
    ".SH ENGINE CALLS\n"
    "\\-\\-engine\\-calls limits the calls that reach this host's engine through ctl and the "
    "Docker API. Each level includes the previous ones.\n"
    ".TP\n"
    "none\n"
    "Allows no calls. Services still run, and ctl service logs still works.\n"
    ".TP\n"
    "read\n"
    "Allows lists, inspect, logs, stats, and top without the arguments of processes.\n"
    ".TP\n"
    "exec\n"
    "Allows exec without \\-\\-privileged, attach, cp, export and top.\n"
    ".TP\n"
    "containers\n"
    "Allows starting and stopping containers, pulling images, and creating containers in "
    "attachable networks if they use no paths, devices, namespaces or privileges of the host.\n"
    ".TP\n"
    "all\n"
    "Allows every call.\n"
    ".SH FIREWALL\n"
    "Traffic between tasks with overlay networks and the outside, including published ports, "
    "passes through the host's devices sk0, sk1 and so on. agentd adds iptables rules that "
    "forward this traffic after the DOCKER\\-USER chain has been evaluated. A packet that "
    "DOCKER\\-USER drops is never forwarded, regardless of when the rules were loaded. "
    "As with ports that Docker publishes, rules in the FORWARD chain itself apply only on a host "
    "without DOCKER\\-USER.\n"
    ".PP\n"
    "An engine with the nftables backend (29 and later) has no DOCKER\\-USER. This table, loaded "
    "with nft \\-f, closes port 8080 to all but one network, with either backend:\n"
    ".PP\n"
    ".nf\n"
    "table inet operator {\n"
    "    chain published {\n"
    "        type filter hook prerouting priority dstnat \\- 10;\n"
    "        iifname \"eth0\" ip saddr 192.0.2.0/24 tcp dport 8080 accept\n"
    "        iifname \"eth0\" fib daddr type local ct direction original tcp dport 8080 drop\n"
    "    }\n"
    "}\n"
    ".fi\n"
    ".PP\n"
    "agentd does not change other firewalls, such as iptables\\-legacy, firewalld and tables "
    "loaded with nft. If one of them drops the outgoing traffic of tasks or the traffic to "
    "published ports, the node is marked as degraded. ctl node inspect, ctl network check and "
    "the log then name the firewall and the command that allows the traffic.\n";

static void print_man(void)
{
    const struct flags_man man = {
        .name = "agentd",
        .section = 8,
        .summary = "agent of the Skep container orchestrator",
        .synopsis = "agentd [OPTIONS]",
        .description =
            "agentd runs on every host that runs containers. It receives this host's tasks from "
            "the managers, runs them with the Docker Engine, and reports their state.\n\n"
            "A host joins a cluster with ctl swarm join, or with --join and --token. After that, "
            "agentd needs only its identity and the list of managers, which it stores on disk. "
            "It has no database of tasks. After a restart it finds its containers by their "
            "labels and adopts them without restarting them. Containers keep running while "
            "agentd or the managers are down.\n\n"
            "Options can also be set in the environment, for example --log-level as "
            "SKEP_AGENTD_LOG_LEVEL, or in /etc/skep/agentd.conf. The command line takes "
            "precedence over the environment, and the environment over the file. The file has "
            "one option per line, written as \"name value\". A # at the start of a line or after "
            "a space starts a comment, except in a value in double quotes.",
        .table = table,
        .extra = man_sections,
        .see_also = "ctl(1), managerd(8)",
    };

    flags_print_man(stdout, &man);
}

int main(int argc, char **argv)
{
    struct flags *f = flags_new(table, NULL);
    struct settings s = { .level = LOG_INFO };
    struct err e = { 0 };
    int rc;

    (void)mallopt(M_ARENA_MAX, 1);              /* one heap: threads here allocate little */
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);   /* secrets of tasks pass through this memory */
    json_set_alloc_funcs(xmalloc, xfree_wiped); /* and through these values */
    (void)umask(077);
    rc = parse_options(f, argc, argv, &e);
    flags_hide(argc, argv, "token");
    if (rc == 0 && flags_bool(f, "help")) {
        print_help();
    } else if (rc == 0 && flags_bool(f, "generate-man")) {
        print_man();
    } else if (rc == 0 && flags_bool(f, "check-reboot")) {
        reboot_print(stdout);
    } else if (rc == 0 && flags_bool(f, "version")) {
        printf("agentd version %s\n", SKEP_VERSION);
    } else {
        if (rc == 0)
            rc = settings_take(&s, f, &e);
        if (rc < 0) {
            fprintf(stderr, "%s\nSee 'agentd --help'.\n", e.message);
            flags_free(f);
            return FLAGS_EXIT_USAGE;
        }
        log_set_level(s.level);
        crash_report_enable();
        if (!flags_bool(f, "check-config"))
            rc = run(&s, &e);
        if (rc < 0)
            log_error("agentd.failed", "error=\"%s\"", err_message(&e, rc));
    }
    join_flags_deinit(&s.join);
    flags_free(f);
    return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
