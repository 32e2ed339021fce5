/* Starts managerd: reads options, handles signals and notifies systemd. manager.c does the rest. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sysexits.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/flags.h"
#include "common/linux/crash.h"
#include "common/log.h"
#include "common/loop.h"
#include "managerd/cluster/offline/offline.h"
#include "managerd/manager.h"

enum { TRIM_MS = 20 * 1000, TRIM_IDLE_NS = 200 * 1000 * 1000 }; /* 1 % of the loop thread's time */

/* clang-format off */
static const struct flag table[] = {
    { "state-dir", 0, FLAG_STRING, "DIR", "/var/lib/skep", "Directory for this host's identity and the Raft data", NULL, false },
    { "run-dir", 0, FLAG_STRING, "DIR", "/run/skep", "Directory for the local control socket", NULL, false },
    { "credential-helper-dir", 0, FLAG_STRING, "DIR", "/etc/skep/credential-helpers", "Directory with the programs that may renew registry logins", NULL, false },
    { "listen", 0, FLAG_STRING, "HOST:PORT", NULL, "Listen address for cluster traffic; enrolment uses the next port (default: the previous address, or 0.0.0.0:2377)", NULL, false },
    { "advertise", 0, FLAG_STRING, "HOST:PORT", NULL, "Address at which other nodes reach this manager (default: the previous address, or detected)", NULL, false },
    { "raft-heartbeat", 0, FLAG_DURATION, NULL, "100ms", "Interval of the leader's heartbeats", NULL, false },
    { "raft-election", 0, FLAG_DURATION, NULL, "1s", "Time without a heartbeat after which a new leader is elected", NULL, false },
    { "init", 0, FLAG_BOOL, NULL, NULL, "Create a cluster if this host does not belong to one", NULL, false },
    { "join", 0, FLAG_LIST, "HOST[:PORT],...", NULL, "Managers to join through if this host does not belong to a cluster", NULL, false },
    { "token", 0, FLAG_STRING, NULL, NULL, "Token for joining as a manager", NULL, false },
    { "token-file", 0, FLAG_STRING, NULL, NULL, "File with the join token; the systemd service cannot read /home, /root or /tmp", "@file", false },
    { "force-new-cluster", 0, FLAG_BOOL, NULL, NULL, "Continue as the only manager after the others are permanently lost; use it for one manual start only", NULL, false },
    { "log-level", 0, FLAG_STRING, NULL, "info", "error, warn, info or debug", "error|warn|info|debug", false },
    { "config", 0, FLAG_STRING, "FILE", "/etc/skep/managerd.conf", "Configuration file with one \"name value\" option per line; the command line takes precedence", "@file", false },
    { "check-config", 0, FLAG_BOOL, NULL, NULL, "Check the options and the configuration file, and exit without starting", NULL, false },
    { "generate-man", 0, FLAG_BOOL, NULL, NULL, "Print the manual page and exit", NULL, true },
    { "version", 'v', FLAG_BOOL, NULL, NULL, "Print version information and quit", NULL, false },
    { "help", 'h', FLAG_BOOL, NULL, NULL, "Print usage", NULL, false },
    { 0 },
};
/* clang-format on */

static const char synopsis[] = "managerd [OPTIONS] | managerd inspect [--dump|--verify] | managerd "
                               "restore FILE --advertise HOST:PORT";

static int print_help(void)
{
    printf("Usage:  %s\n\n"
           "Stores the desired state of a Skep cluster, and orchestrates and schedules its "
           "tasks.\n"
           "It starts idle; \"ctl swarm init\" or \"ctl swarm join\" makes this host part of a "
           "cluster.\n",
           synopsis);
    flags_print_options(stdout, "Options", table, 100);
    return 0;
}

static int print_man(void)
{
    const struct flags_man man = {
        .name = "managerd",
        .section = 8,
        .summary = "manager daemon of the Skep container orchestrator",
        .synopsis = synopsis,
        .description =
            "managerd replicates the cluster's desired state with Raft. It orchestrates "
            "services, schedules tasks, issues certificates and assigns tasks to agents.\n\n"
            "managerd starts idle and listens on RUN-DIR/control.sock. Run ctl swarm init to "
            "create a cluster, or ctl swarm join to join one. On a worker, managerd stays idle "
            "until the node is promoted.\n\n"
            "It is safe to stop, kill or restart managerd at any time. If the Raft log or a "
            "snapshot is damaged, managerd reports the file, the offset and the remedy, and "
            "exits with status 65. systemd does not restart it in that case.\n\n"
            "For unattended setup, set init or join in the configuration file. managerd then "
            "retries until the host belongs to a cluster. agentd also has a join option. On a "
            "host that runs both daemons, set it for only one of them.\n\n"
            "--force-new-cluster has the same effect as ctl swarm init --force-new-cluster and "
            "is meant for a manual start. Afterwards, messages from the former managers are "
            "ignored.\n\n"
            "managerd inspect verifies the data of a stopped manager without changing it, and "
            "exits with status 1 if it finds damage. With --dump, it prints every log entry and "
            "every object.\n\n"
            "managerd restore reads a file from ctl backup export-state and makes an empty host "
            "the "
            "only manager of that cluster, with the same CA and a new identity. If HOST:PORT is "
            "the address of a former manager, workers reconnect automatically and their "
            "containers keep running. Run either subcommand with --help to list its options.\n\n"
            "Options can also be set in the environment, for example --log-level as "
            "SKEP_MANAGERD_LOG_LEVEL, or in /etc/skep/managerd.conf. The command line takes "
            "precedence over the environment, and the environment over the file. The file has "
            "one option per line, written as \"name value\". A # at the start of a line or after "
            "a space starts a comment, except in a value in double quotes.",
        .table = table,
        .see_also = "ctl(1), agentd(8)",
    };

    flags_print_man(stdout, &man);
    return 0;
}

static int read_options(struct flags *f, int argc, char **argv, struct err *e)
{
    int rc = flags_parse(f, argc - 1, argv + 1, FLAGS_MIXED, e);

    if (rc < 0)
        return rc;
    if (flags_arg_count(f) > 0)
        return err_set(e, ERR_INVALID, "managerd takes no arguments (\"%s\")", flags_arg(f, 0));
    rc = flags_parse_env(f, "SKEP_MANAGERD_", getenv, e);
    if (rc == 0)
        rc = flags_read_file(f, flags_string(f, "config"), e);
    return rc == -ERR_NOT_FOUND && !flags_given(f, "config") ? 0 : rc;
}

static void on_signal(void *ctx, int fd, uint32_t events)
{
    struct signalfd_siginfo info;

    (void)events; /* only EPOLLIN is watched */
    if (read(fd, &info, sizeof(info)) != (ssize_t)sizeof(info))
        return;
    log_info("manager.signal", "signal=%u next=\"stopping\"", info.ssi_signo);
    if (*(struct manager **)ctx != NULL)
        manager_shutdown(*(struct manager **)ctx);
}

static struct loop_timer watchdog_timer;

static void on_watchdog(void *ctx, uint64_t now_ms)
{
    uint64_t interval_us = 0;

    if (sd_watchdog_enabled(0, &interval_us) <= 0)
        return;
    (void)sd_notify(0, "WATCHDOG=1"); /* without systemd nobody listens */
    loop_timer_set(ctx, &watchdog_timer, now_ms + interval_us / 3000, on_watchdog, ctx);
}

static struct loop_timer trim_timer;

/* Returns unused memory to the kernel, unless this manager is busy: getting pages back would cost
 * the loop a millisecond. */
static void on_trim(void *ctx, uint64_t now_ms)
{
    static uint64_t before_ns;
    uint64_t used_ns = clock_thread_ns();

    if (used_ns - before_ns < TRIM_IDLE_NS)
        (void)malloc_trim(0); /* the result says only whether memory was released */
    before_ns = used_ns;
    loop_timer_set(ctx, &trim_timer, now_ms + TRIM_MS, on_trim, ctx);
}

static int watch_signals(struct loop *l, struct manager **m, struct err *e)
{
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGINT);
    if (pthread_sigmask(SIG_BLOCK, &set, NULL) != 0)
        return err_set(e, ERR_INTERNAL, "block signals");
    (void)signal(SIGPIPE, SIG_IGN);
    int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0)
        return err_errno(e, errno, "signalfd");
    return loop_watch_fd(l, fd, EPOLLIN, on_signal, m);
}

static int take_options(const struct flags *f, struct manager_options *ret, struct err *e)
{
    *ret = (struct manager_options){
        .state_dir = flags_string(f, "state-dir"),
        .run_dir = flags_string(f, "run-dir"),
        .credential_helper_dir = flags_string(f, "credential-helper-dir"),
        .listen = flags_string(f, "listen"),
        .advertise = flags_string(f, "advertise"),
        .heartbeat_ms = (uint32_t)(flags_duration(f, "raft-heartbeat") / 1000000),
        .election_ms = (uint32_t)(flags_duration(f, "raft-election") / 1000000),
        .init = flags_bool(f, "init"),
        .force_new_cluster = flags_bool(f, "force-new-cluster"),
    };
    const char *wrong = NULL;
    int rc = join_flags_take(&ret->join, f, e);

    if (rc == 0)
        rc = manager_options_check(ret, &wrong, e);
    if (wrong != NULL)
        return flags_locate(f, wrong, 0, rc, e);
    return rc == 0 ? join_flags_check(&ret->join, f, e) : rc;
}

static int run(const struct manager_options *o, struct err *e)
{
    struct manager *m = NULL;
    struct loop *l = loop_new(e);
    int rc = l == NULL ? -ERR_IO : watch_signals(l, &m, e);

    if (rc == 0)
        m = manager_new(o, l, e);
    if (m == NULL) {
        loop_free(l);
        return rc < 0 ? rc : -ERR_UNAVAILABLE;
    }
    (void)sd_notify(0, "READY=1"); /* without systemd nobody listens */
    on_watchdog(l, loop_now_ms(l));
    loop_timer_set(l, &trim_timer, loop_now_ms(l) + TRIM_MS, on_trim, l);
    rc = manager_failure(m) == NULL ? loop_run(l, e) : 0;
    if (manager_failure(m) != NULL) {
        *e = *manager_failure(m);
        rc = -e->code;
    }
    (void)sd_notify(0, "STOPPING=1");
    manager_free(m);
    loop_timer_cancel(l, &watchdog_timer);
    loop_timer_cancel(l, &trim_timer);
    loop_free(l);
    return rc;
}

int main(int argc, char **argv)
{
    /* Keeps keys, tokens and secrets out of core dumps and from the user's other processes. */
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    int status = offline_main(argc, argv);

    if (status >= 0)
        return status;
    struct flags *f = flags_new(table, NULL);
    struct err e = { 0 };
    enum log_level level = LOG_INFO;
    int rc = read_options(f, argc, argv, &e);

    flags_hide(argc, argv, "token");
    /* Limits malloc's arenas, for a small idle process: nng's many threads allocate little. */
    (void)mallopt(M_ARENA_MAX, 2);
    if (rc == 0 && log_level_parse(flags_string(f, "log-level"), &level) < 0)
        rc = flags_locate(f, "log-level", 0,
                          err_set(&e, ERR_INVALID, "log-level: error, warn, info or debug"), &e);
    if (rc < 0) {
        (void)fprintf(stderr, "managerd: %s\nSee 'managerd --help'.\n", err_message(&e, rc));
        flags_free(f);
        return FLAGS_EXIT_USAGE;
    }
    log_set_level(level);
    if (flags_bool(f, "help")) {
        rc = print_help();
    } else if (flags_bool(f, "generate-man")) {
        rc = print_man();
    } else if (flags_bool(f, "version")) {
        printf("managerd version %s\n", SKEP_VERSION);
    } else {
        struct manager_options o;

        crash_report_enable();
        rc = take_options(f, &o, &e);
        if (rc == 0 && !flags_bool(f, "check-config"))
            rc = run(&o, &e);
        join_flags_deinit(&o.join);
        if (rc < 0 && flags_bool(f, "check-config"))
            (void)fprintf(stderr, "managerd: %s\n", err_message(&e, rc));
        else if (rc < 0)
            log_error("manager.exit", "error=\"%s\"", err_message(&e, rc));
    }
    flags_free(f);
    if (rc < 0 && (e.code == ERR_CORRUPT || e.code == ERR_UNSUPPORTED))
        /* A restart would not help, so the systemd unit does not restart after this status. */
        return EX_DATAERR;
    return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
