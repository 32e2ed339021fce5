/* Whole commands of ctl against a manager that is faked behind the transport: what is printed, what
 * is sent, and with which status they end. */
#include "ctl/cli/cli.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "common/text.h"
#include "ctl/client/client.h"
#include "ctl/show/output.h"
#include "test/lib/ctl_fake.h"
#include "ctl/commands.h"
#include "ctl/ops/filter.h"
#include "test/lib/unit.h"

#define WEB FAKE_WEB
#define API FAKE_API
#define NODE FAKE_NODE
#define NOW FAKE_NOW_NS

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

TEST(the_table_is_in_order)
{
    commands_register();
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        ck_assert_msg(cmd->run != NULL && cmd->summary[0] != '\0', "%s", cmd->name);
        ck_assert_msg(cmd->summary[strlen(cmd->summary) - 1] != '.', "%s: no full stop", cmd->name);
        for (const struct flag *f = cmd->flags; f->name != NULL; f++) {
            ck_assert_msg(f == cmd->flags || strcmp(f[-1].name, f->name) < 0,
                          "%s: --%s is out of order", cmd->name, f->name);
            ck_assert_msg(f->hidden || f->help[0] != '\0', "%s: --%s has no help", cmd->name,
                          f->name);
            for (const struct flag *g = cmd->flags; g != f; g++)
                ck_assert_msg(f->letter == 0 || g->letter != f->letter, "%s: -%c twice", cmd->name,
                              f->letter);
        }
    }
}

static const struct {
    const char *why;
    const char *args[6];
    int status;
    const char *err; /* a part of stderr */
} usage[] = {
    { "unknown flag",
      { "service", "ls", "--foo" },
      125,
      "unknown flag: --foo\nSee 'ctl service ls --help'.\n" },
    { "too many arguments", { "service", "ls", "x" }, 1, "'ctl service ls' accepts no arguments" },
    { "too few",
      { "service", "inspect" },
      1,
      "'ctl service inspect' requires at least 1 argument\n" },
    { "exactly one", { "service", "update" }, 1, "'ctl service update' requires 1 argument\n" },
    { "unknown command", { "foo" }, 1, "ctl: unknown command: ctl foo" },
    { "a mistyped group", { "servce", "ls" }, 1, "ctl servce\n\nDid you mean 'ctl service'?\n" },
    { "a group is nearer", { "services" }, 1, "Did you mean 'ctl service'?" },
    { "one group has it", { "scale", "a=1" }, 1, "Did you mean 'ctl service scale'?" },
    { "and docker, too", { "logs", "a" }, 1, "Did you mean 'ctl service logs'?\n\nDocker's" },
    { "a mistyped command", { "node", "promte" }, 1, "Did you mean 'ctl node promote'?" },
    { "an option of create",
      { "service", "update", "--affinity=a", "web" },
      125,
      "mean --affinity-add?" },
    { "a mistyped option", { "service", "ls", "--fliter=a" }, 125, "did you mean --filter?" },
    { "a command of docker's", { "ps", "-a" }, 1, "docker -H unix:///run/skep/docker.sock ps" },
    { "unknown command of a group",
      { "service", "foo" },
      1,
      "ctl: unknown command: ctl service foo" },
    { "negative replicas",
      { "service", "create", "--replicas", "-1", "x" },
      125,
      "invalid argument \"-1\" for \"--replicas\"" },
    { "docker run's -v",
      { "service", "create", "-v", "/a:/b", "x" },
      125,
      "-v, --version is no option of this command\nSee 'ctl service create --help'." },
    { "bad global flag", { "--foo" }, 125, "unknown flag: --foo\nSee 'ctl --help'." },
    { "unknown shell", { "completion", "tcsh" }, 1, "unknown shell" },
    { "bad image", { "service", "create", "Nginx" }, 1, "must be lowercase" },
    { "bad port",
      { "service", "create", "-p", "q", "x" },
      125,
      "invalid argument \"q\" for \"--publish\" flag: invalid containerPort: q" },
    { "replicas of a global service",
      { "service", "create", "--mode=global", "--replicas=2", "x" },
      1,
      "replicas can only be used with" },
    { "unknown mode", { "service", "create", "--mode=many", "x" }, 1, "Unknown mode: many" },
    { "health and no health",
      { "service", "create", "--no-healthcheck", "--health-cmd=x", "x" },
      1,
      "--no-healthcheck conflicts" },
    { "dnsrr with a mesh port",
      { "service", "create", "--endpoint-mode=dnsrr", "-p80", "x" },
      1,
      "can't be used with dnsrr" },
    { "one mount point twice",
      { "service", "create", "--mount=src=aa,dst=/x", "--mount=src=bb,dst=/x", "x" },
      125,
      "for \"--mount\" flag: duplicate mount point: /x" },
    { "filter of nothing",
      { "service", "ls", "-f", "foo=1" },
      1,
      "invalid filter 'foo': keys are id, label, mode, name" },
    { "filter without =",
      { "service", "ls", "-f", "foo" },
      1,
      "invalid filter 'foo': write key=value" },
    { "rollback and more",
      { "service", "update", "--rollback", "--image=x", "y" },
      1,
      "may not be combined with --rollback" },
    { "unknown format of progress",
      { "service", "scale", "--progress=xml", "a=1" },
      125,
      "use auto or json" },
    { "JSON without a wait",
      { "service", "promote", "-d", "--progress=json", "a" },
      1,
      "--detach conflicts with --progress=json" },
    { "no replicas in scale", { "service", "scale", "web" }, 1, "invalid scale specifier 'web'" },
    { "bad replicas in scale", { "service", "scale", "web=-2" }, 1, "invalid replicas value -2" },
    { "a root CA without its key",
      { "swarm", "ca", "--rotate", "--ca-cert=/dev/null" },
      1,
      "--ca-cert and --ca-key go together" },
    { "a root CA without --rotate", { "swarm", "ca", "--ca-key=x" }, 1, "--ca-key needs --rotate" },
    { "a root CA in no file",
      { "swarm", "ca", "--rotate", "--ca-cert=/nowhere", "--ca-key=/nowhere" },
      1,
      "/nowhere" },
    { "no token", { "swarm", "join", "h:1" }, 1, "--token is missing" },
    { "a type of the engine's",
      { "inspect", "--type=container", "x" },
      1,
      "\"container\" is not a valid value for --type" },
    { "unknown role", { "swarm", "join-token", "boss" }, 1, "unknown role boss" },
    { "pretty and format",
      { "service", "inspect", "--pretty", "--format=x", "y" },
      1,
      "--format is incompatible with human friendly format" },
    { "bad log level", { "-l", "loud", "info" }, 125, "use debug, info, warn or error" },
};

TEST_LOOP(wrong_usage, 0, ARRAY_LEN(usage))
{
    struct fake k = { 0 };
    struct result r = fake_run(&k, usage[_i].args);

    ck_assert_msg(r.status == usage[_i].status, "%s: %d %s", usage[_i].why, r.status, r.err);
    ck_assert_msg(strstr(r.err, usage[_i].err) != NULL, "%s: %s", usage[_i].why, r.err);
    result_free(&r);
    fake_deinit(&k);
}

TEST(no_manager_on_this_host)
{
    struct result r = RUN(NULL, "--host", "unix:///nonexistent/x.sock", "service", "ls");

    ck_assert_int_eq(r.status, 1);
    ck_assert_ptr_nonnull(strstr(r.err, "managerd is not running on this host"));
    ck_assert_ptr_nonnull(strstr(r.err, "--host HOST:PORT"));
    result_free(&r);
}

/* ---- lists ---- */

TEST(ls_prints_dockers_table)
{
    struct fake k = { 0 };
    struct result r;

    fake_fill(&k);
    r = RUN(&k, "service", "ls");
    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, "ID             NAME      MODE         REPLICAS   IMAGE     PORTS\n"
                            "web000000000   api9      replicated   1/2        nginx:1   "
                            "*:8080-8081->80-81/tcp\n"
                            "api000000000   api10     replicated   1/2        nginx:1   \n");
    result_free(&r);
    fake_deinit(&k);
}

static const struct {
    const char *why;
    const char *args[8];
    const char *out;
} formats[] = {
    { "quiet", { "service", "ls", "-q" }, "web000000000\napi000000000\n" },
    { "template",
      { "service", "ls", "--format", "{{.Name}} {{upper .Mode}}" },
      "api9 REPLICATED\napi10 REPLICATED\n" },
    { "table of a template",
      { "service", "ls", "--format", "table {{.Name}}\\t{{.Replicas}}" },
      "NAME      REPLICAS\napi9      1/2\napi10     1/2\n" },
    { "json lines",
      { "service", "ls", "-f", "name=api9", "--format", "json" },
      "{\"ID\":\"web000000000\",\"Image\":\"nginx:1\",\"Mode\":\"replicated\",\"Name\":\"api9\","
      "\"Ports\":\"*:8080-8081-\\u003e80-81/tcp\",\"Replicas\":\"1/"
      "2\"}\n{\"ID\":\"api000000000\",\"Image\":\"nginx:1\",\"Mode\":\"replicated\",\"Name\":"
      "\"api10\",\"Ports\":\"\",\"Replicas\":\"1/2\"}\n" },
    { "nodes",
      { "node", "ls", "--format",
        "{{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}} {{.Self}}" },
      "host-1 Ready Active Leader true\n" },
    { "node table",
      { "node", "ls" },
      "ID                            HOSTNAME   STATUS    AVAILABILITY   MANAGER STATUS   ENGINE "
      "VERSION\n" NODE " *   host-1     Ready     Active         Leader           \n" },
    { "history of a slot",
      { "service", "ps", "api9", "--format",
        "{{.Name}}|{{.CurrentState}}|{{.Error}}|{{.Node}}|{{.Image}}" },
      "api9.1|Running 5 minutes ago||host-1|nginx:1\napi9.1|Failed 5 minutes ago|\"task: "
      "non-zero exit (137): ou\xe2\x80\xa6\"|host-1|nginx:1\n" },
    { "untruncated",
      { "service", "ps", "api9", "--no-trunc", "--format", "{{.ID}} {{.Error}}" },
      "task100000000000000000000 \ntask200000000000000000000 \"task: non-zero exit (137): out of "
      "memory\"\n" },
    { "without names",
      { "service", "ps", "api9", "--no-resolve", "--format", "{{.Name}} {{.Node}}" },
      WEB ".1 " NODE "\n" WEB ".1 " NODE "\n" },
    { "table",
      { "service", "ps", "api9", "--format", "table {{.Name}}" },
      "NAME\napi9.1\n \\_ api9.1\n" },
    { "inspect with a template",
      { "service", "inspect", "api9", "--format",
        "{{.Spec.Name}} {{.Spec.Mode.Replicated.Replicas}} {{(index .Endpoint.Ports "
        "0).TargetPort}}" },
      "api9 2 81\n" },
    { "a field that is not set",
      { "service", "inspect", "api9", "--format", "{{if .UpdateStatus}}x{{else}}-{{end}}" },
      "-\n" },
    { "whatever has the name",
      { "inspect", "--format", "{{.ID}}", "api9", "back" },
      FAKE_WEB "\n" FAKE_NET "\n" },
    { "structures, durations and times as Go prints them",
      { "service", "inspect", "-f",
        "{{.Endpoint.VirtualIPs}} {{.Version}} "
        "{{.Spec.TaskTemplate.ContainerSpec.StopGracePeriod}} "
        "{{.CreatedAt}} {{.CreatedAt.Format \"Jan 2, 2006\"}} {{.PreviousSpec}}",
        "web" },
      "[{" FAKE_NET " 10.0.16.2/20}] 7 <nil> 2026-01-02 14:59:05 +0000 UTC Jan 2, 2026 <nil>\n" },
    { "what JSON leaves out",
      { "service", "inspect", "-f",
        "{{.Spec.TaskTemplate.ContainerSpec.Mounts}}{{.Spec.TaskTemplate.ContainerSpec.Dir}}"
        "{{.Spec.TaskTemplate.ForceUpdate}}",
        "web" },
      "[]0\n" },
    { "a label that is not there",
      { "node", "inspect", "-f", "{{.Spec.Labels.x}}", "self" },
      "<no value>\n" },
    { "a head keeps its words",
      { "service", "ls", "--format", "table {{lower .Name}}" },
      "NAME\napi9\napi10\n" },
    { "a task's networks by name",
      { "inspect", "-f", "{{range .NetworksAttachments}}{{.Network.Spec.Name}}{{end}}", "api9.1" },
      "back\n" },
    { "removed names are printed", { "service", "rm", "api9", "api10" }, "api9\napi10\n" },
};

TEST_LOOP(output_formats, 0, ARRAY_LEN(formats))
{
    struct fake k = { 0 };
    struct result r;

    fake_fill(&k);
    r = fake_run(&k, formats[_i].args);
    ck_assert_msg(r.status == 0, "%s: %s", formats[_i].why, r.err);
    ck_assert_msg(strcmp(r.out, formats[_i].out) == 0, "%s:\n%s", formats[_i].why, r.out);
    result_free(&r);
    fake_deinit(&k);
}

TEST(empty_lists_have_a_header)
{
    struct fake k = { 0 };
    struct result r = RUN(&k, "service", "ls");

    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, "ID        NAME      MODE      REPLICAS   IMAGE     PORTS\n");
    result_free(&r);
    fake_deinit(&k);
}

TEST(inspect_prints_docker_json)
{
    struct fake k = { 0 };
    struct result r;
    json_t *list;
    const json_t *spec;

    fake_fill(&k);
    r = RUN(&k, "service", "inspect", "api9", "nope");
    ck_assert_int_eq(r.status, 1);
    ck_assert_ptr_nonnull(strstr(r.err, "no such service: nope"));
    ck_assert_ptr_nonnull(strstr(r.out,
                                 "[\n    {\n        \"ID\": \"" WEB "\",\n        \"Version\": {\n"
                                 "            \"Index\": 7\n"));
    list = json_loads(r.out, 0, NULL);
    ck_assert_uint_eq(json_array_size(list), 1);
    spec = json_object_get(json_array_get(list, 0), "Spec");
    ck_assert_str_eq(
        json_string_value(json_object_get(
            json_object_get(json_object_get(spec, "TaskTemplate"), "ContainerSpec"), "Image")),
        "nginx:1");
    ck_assert_str_eq(json_string_value(json_object_get(json_array_get(list, 0), "CreatedAt")),
                     "2026-01-02T14:59:05Z");
    json_decref(list);
    result_free(&r);
    fake_deinit(&k);
}

/* Whole ids: a container is called SERVICE.SLOT.ID. */
TEST(ps_of_an_unknown_service)
{
    struct fake k = { 0 };
    struct result r;

    fake_fill(&k);
    r = RUN(&k, "service", "ps", "-q", "nope", "api9");
    ck_assert_int_eq(r.status, 1);
    ck_assert_str_eq(r.out, "task100000000000000000000\ntask200000000000000000000\n");
    ck_assert_str_eq(r.err, "no such service: nope\n");
    result_free(&r);
    r = RUN(&k, "service", "update", "--image", "x", "nope"); /* asks no registry before */
    ck_assert_str_eq(r.err, "no such service: nope\n");
    result_free(&r);
    fake_deinit(&k);
}

/* The second was stable while the first was waited for. */
TEST(several_are_verified_at_once)
{
    struct fake k = { .now_ms = 1000 };
    struct result r;

    fake_fill(&k);
    fake_service(&k, FAKE_WEB)->spec->replicated->replicas = 1;
    r = RUN(&k, "service", "scale", "api9=1", "api9=1");
    ck_assert_int_eq(r.status, 0);
    const char *first = strstr(r.out, "Waiting 5 seconds");
    ck_assert_ptr_nonnull(first);
    ck_assert_ptr_null(strstr(first + 1, "Waiting 5 seconds"));
    result_free(&r);
    fake_deinit(&k);
}

/* --wait-timeout is for the command, however many services it changed. */
TEST(several_share_the_timeout)
{
    struct fake k = { .now_ms = 1000 };
    struct result r;

    fake_fill(&k);
    k.objects[k.object_count - 2]->task->status->state = SKEP__TASK_STATE__TASK_PREPARING;
    r = RUN(&k, "service", "scale", "--wait-timeout=9s", "api9=2", "api9=2");
    ck_assert_int_eq(r.status, 1);
    ck_assert_uint_ge(k.now_ms, 10000);
    ck_assert_uint_lt(k.now_ms, 11000);
    result_free(&r);
    fake_deinit(&k);
}

/* ---- create and update ---- */

TEST(create_sends_the_spec)
{
    struct fake k = { 0 };
    const Skep__ServiceSpec *s;
    const char *const args[] = { "service",
                                 "create",
                                 "-d",
                                 "--name",
                                 "web",
                                 "--replicas",
                                 "3",
                                 "-e",
                                 "A=1",
                                 "-l",
                                 "x=y",
                                 "-p",
                                 "8080:80",
                                 "--limit-cpu",
                                 "0.5",
                                 "--limit-memory",
                                 "64m",
                                 "--restart-condition",
                                 "on-failure",
                                 "--update-parallelism",
                                 "2",
                                 "--health-cmd",
                                 "curl x",
                                 "--constraint",
                                 "node.role==worker",
                                 "nginx",
                                 "sh",
                                 "-c",
                                 "sleep 1",
                                 NULL };
    struct result r = fake_run(&k, args);

    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, WEB "\n");
    s = k.sent;
    ck_assert_str_eq(s->annotations->name, "web");
    ck_assert_str_eq(s->annotations->labels[0]->value, "y");
    ck_assert_uint_eq(s->replicated->replicas, 3);
    ck_assert_str_eq(s->task->container->image, "nginx:latest");
    ck_assert_uint_eq(s->task->container->n_args, 3);
    ck_assert_str_eq(s->task->container->args[1], "-c"); /* the command's own option */
    ck_assert_str_eq(s->task->container->env[0], "A=1");
    ck_assert_str_eq(s->task->container->healthcheck->test[1], "curl x");
    ck_assert_int_eq(s->task->container->stop_grace_period, 10 * TEXT_NS_PER_S);
    ck_assert_int_eq(s->task->resources->limits->nano_cpus, 500000000);
    ck_assert_int_eq(s->task->resources->limits->memory_bytes, 64 << 20);
    ck_assert_int_eq(s->task->restart->condition, SKEP__RESTART_CONDITION__RESTART_ON_FAILURE);
    ck_assert_int_eq(s->task->restart->delay, 5 * TEXT_NS_PER_S); /* the default of the rest */
    ck_assert_uint_eq(s->update->parallelism, 2);
    ck_assert_int_eq(s->update->monitor, 5 * TEXT_NS_PER_S);
    ck_assert_ptr_null(s->rollback); /* nothing was said: the manager's defaults */
    ck_assert_uint_eq(s->endpoint->ports[0]->published_port, 8080);
    ck_assert_str_eq(s->task->placement->constraints[0]->value, "worker");
    result_free(&r);
    fake_deinit(&k);
}

TEST(a_missing_name_is_made_up)
{
    struct fake k = { 0 };
    const char *const args[] = { "service", "create", "-d", "nginx", NULL };
    struct result r = fake_run(&k, args);

    ck_assert_int_eq(r.status, 0);
    ck_assert_int_eq(k.mutations, 1);
    result_free(&r);
    fake_deinit(&k);
}

/* An update that another overtook is made again on the new state. */
TEST(update_survives_conflicts)
{
    struct fake k = { .conflicts = 2 };
    const char *const args[] = { "service", "update", "-d", "--image", "nginx:2", "api9", NULL };
    struct result r;

    fake_fill(&k);
    r = fake_run(&k, args);
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_str_eq(r.out, "api9\n");
    ck_assert_int_eq(k.mutations, 3);
    ck_assert_uint_eq(k.sent_version, 7);
    result_free(&r);
    fake_deinit(&k);
}

/* Whoever waits learns why: a task that is tried again has no error of its own yet. */
TEST(waiting_ends_with_the_reason)
{
    static const struct {
        Skep__TaskState state, desired; /* of the newest task */
        int status;
        const char *err;
    } cases[] = {
        { SKEP__TASK_STATE__TASK_PREPARING, SKEP__TASK_STATE__TASK_RUNNING, 1,
          "service api9 did not converge within 9s: 0 out of 2 tasks running\n"
          "  api9.1 task10000000: preparing; before: task: non-zero exit (137): out of memory\n" },
        { SKEP__TASK_STATE__TASK_FAILED, SKEP__TASK_STATE__TASK_SHUTDOWN, 1,
          "service api9: tasks have ended and will not be restarted\n"
          "  api9.1 task10000000: failed; before: task: non-zero exit (137): out of memory\n" },
        { SKEP__TASK_STATE__TASK_COMPLETE, SKEP__TASK_STATE__TASK_SHUTDOWN, 0, "" },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct fake k = { 0 };
        struct result r;
        Skep__Task *t;

        fake_fill(&k);
        t = k.objects[k.object_count - 2]->task;
        t->attempt = 2;
        t->status->state = cases[i].state;
        t->desired_state = cases[i].desired;
        r = RUN(&k, "service", "update", "-q", "--wait-timeout=9s", "api9");
        ck_assert_int_eq(r.status, cases[i].status);
        ck_assert_str_eq(r.err, cases[i].err);
        result_free(&r);
        fake_deinit(&k);
    }
}

TEST(waiting_ends_while_verifying)
{
    struct fake k = { 0 };
    struct result r;

    fake_fill(&k);
    fake_service(&k, FAKE_WEB)->spec->replicated->replicas = 1;
    r = RUN(&k, "service", "update", "-q", "--wait-timeout=2s", "api9");
    ck_assert_int_eq(r.status, 1);
    ck_assert_str_eq(r.err,
                     "service api9 did not converge within 2s: 1 out of 1 tasks running, but "
                     "not yet for the monitor period\n");
    result_free(&r);
    fake_deinit(&k);
}

/* id=$(ctl service create -q ...) gets the id and nothing else. */
TEST(quiet_prints_one_thing)
{
    struct fake k = { .no_watch = true };
    struct result r;

    fake_fill(&k);
    r = RUN(&k, "service", "update", "-q", "api9");
    ck_assert_int_eq(r.status, 1);
    ck_assert_str_eq(r.out, "api9\n");
    result_free(&r);
    fake_deinit(&k);
}

TEST(endless_conflicts_are_reported)
{
    struct fake k = { .conflicts = 1000 };
    struct result r;

    fake_fill(&k);
    r = RUN(&k, "service", "scale", "-d", "api9=5");
    ck_assert_int_eq(r.status, 1);
    ck_assert_ptr_nonnull(strstr(r.err, "Error response from daemon: update out of sequence"));
    result_free(&r);
    fake_deinit(&k);
}

/* ---- leaders ---- */

TEST(calls_get_rarer_without_a_leader)
{
    struct fake k = { .leaderless = 1000 };

    fake_fill(&k);
    struct result r = RUN(&k, "service", "rm", "api9");

    ck_assert_int_ne(r.status, 0);
    ck_assert_int_gt(k.mutations, 16);
    ck_assert_uint_lt(k.mutations, k.now_ms / CLIENT_RETRY_MS * 2 / 3);
    result_free(&r);
    fake_deinit(&k);
}

/* While a leader is elected a mutation is repeated with the same request id. */
TEST(an_election_is_waited_for)
{
    struct fake k = { .leaderless = 3 };
    const char *const args[] = { "service", "rm", "api9", NULL };
    struct result r;

    fake_fill(&k);
    r = fake_run(&k, args);
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_int_eq(k.mutations, 4);
    ck_assert(!k.ids_differ);
    result_free(&r);
    fake_deinit(&k);
}

static const struct {
    const char *why;
    bool silent;
    const char *args[3];
} outages[] = {
    { "refused at once", false, { "service", "ls" } },
    { "never answered", true, { "service", "ls" } },
    { "node ls too", true, { "node", "ls" } },
};

TEST_LOOP(no_quorum_is_explained_within_two_seconds, 0, ARRAY_LEN(outages))
{
    struct fake k = { .silent = outages[_i].silent, .no_leader = true };
    const char *const args[] = { outages[_i].args[0], outages[_i].args[1], NULL };
    struct result r = fake_run(&k, args);

    ck_assert_msg(r.status == 1, "%s", outages[_i].why);
    ck_assert_msg(strstr(r.err, "The swarm does not have a leader") != NULL, "%s: %s",
                  outages[_i].why, r.err);
    ck_assert_ptr_nonnull(strstr(r.err, "m2               10.0.0.2:2377          last seen 12 "
                                        "seconds ago"));
    ck_assert_ptr_nonnull(strstr(r.err, "2 of 2 managers must reach each other"));
    ck_assert_ptr_nonnull(strstr(r.err, "ctl swarm init --force-new-cluster"));
    ck_assert_msg(k.now_ms <= 2000, "%s: %" PRIu64 " ms", outages[_i].why, k.now_ms);
    result_free(&r);
    fake_deinit(&k);
}

/* Who is not a member yet knows of no quorum: that is not why joining takes long. */
TEST(slow_join_says_why)
{
    struct fake k = { .silent = true, .joining = "nobody reaches this node" };
    struct result r = RUN(&k, "swarm", "join", "--token", "x", "10.0.0.1");

    ck_assert_int_eq(r.status, 1);
    ck_assert_ptr_nonnull(strstr(r.err, "nobody reaches this node"));
    ck_assert_ptr_null(strstr(r.err, "leader"));
    result_free(&r);
    fake_deinit(&k);
}

TEST(timeout_with_a_leader_names_what_to_look_at)
{
    struct fake k = { .silent = true };
    struct result r = RUN(&k, "node", "ls");

    ck_assert_int_eq(r.status, 1);
    ck_assert_ptr_nonnull(strstr(r.err, "'ctl info' on the leader"));
    result_free(&r);
    fake_deinit(&k);
}

TEST(task_ls_prints_the_table_of_service_ps)
{
    struct fake k = { 0 };

    fake_fill(&k);
    struct result all = fake_run(&k, (const char *const[]){ "task", "ls", NULL });
    struct result web = fake_run(&k, (const char *const[]){ "service", "ps", FAKE_WEB, NULL });
    struct result bad =
        fake_run(&k, (const char *const[]){ "task", "ls", "-f", "node=gone", NULL });

    ck_assert_int_eq(all.status, 0);
    ck_assert_str_eq(all.out, web.out);
    ck_assert_int_eq(bad.status, 1);
    ck_assert_ptr_nonnull(strstr(bad.err, "gone"));
    result_free(&all);
    result_free(&web);
    result_free(&bad);
    fake_deinit(&k);
}

static const char *const stale_reads[][5] = {
    { "service", "ls", "--stale" },
    { "service", "ps", "--stale", "api9" },
    { "service", "inspect", "--stale", "api9" },
    { "task", "ls", "--stale" },
    { "node", "ls", "--stale" },
    { "node", "ps", "--stale", FAKE_NODE },
    { "node", "inspect", "--stale", FAKE_NODE },
    { "network", "ls", "--stale" },
    { "network", "inspect", "--stale", "back" },
};

TEST_LOOP(stale_reads_need_no_leader, 0, ARRAY_LEN(stale_reads))
{
    struct fake k = { .no_leader = true };
    struct result r;

    fake_fill(&k);
    r = fake_run(&k, stale_reads[_i]);
    ck_assert_msg(r.status == 0 && r.out[0] != '\0', "%s %s: %s", stale_reads[_i][0],
                  stale_reads[_i][1], r.err);
    result_free(&r);
    fake_deinit(&k);
}

/* docker version's: one object; the client's part also when there is no manager. */
TEST(version_as_json)
{
    struct fake k = { 0 };
    struct result r = RUN(&k, "version", "--format", "json");

    ck_assert_int_eq(r.status, 0);
    ck_assert_ptr_eq(
        strstr(r.out, "{\"Client\":{\"Version\":\"" SKEP_VERSION "\",\"Os\":\"linux\""), r.out);
    ck_assert_ptr_nonnull(strstr(r.out, "},\"Server\":{\"Version\":\"\"}}\n"));
    result_free(&r);
    r = RUN(NULL, "-H", "/nonexistent/x.sock", "version", "--format", "{{.Client.Version}}");
    ck_assert_int_eq(r.status, 1);
    ck_assert_str_eq(r.out, SKEP_VERSION "\n");
    ck_assert_ptr_nonnull(strstr(r.err, "managerd is not running on this host"));
    result_free(&r);
    fake_deinit(&k);
}

TEST(info_answers_without_a_leader)
{
    struct fake k = { .silent = true, .no_leader = true };
    struct result r = RUN(&k, "info");

    ck_assert_int_eq(r.status, 0);
    ck_assert_ptr_nonnull(strstr(r.out, "Swarm: active"));
    ck_assert_ptr_nonnull(strstr(r.out, "Quorum: no"));
    ck_assert_ptr_nonnull(strstr(r.out, "Node Address: 10.0.0.1\n"));
    ck_assert_ptr_nonnull(strstr(r.err, "WARNING: The swarm does not have a leader"));
    result_free(&r);
    fake_deinit(&k);
}

/* ---- addresses and tables ---- */

static const struct {
    const char *host, *url; /* NULL: refused */
    const char *why;        /* a part of the reason */
} urls[] = {
    { "unix:///run/skep/control.sock", "ipc:///run/skep/control.sock", "" },
    { "/tmp/x.sock", "ipc:///tmp/x.sock", "" },
    { "10.0.0.1", "tls+tcp://10.0.0.1:2377", "" },
    { "10.0.0.1:99", "tls+tcp://10.0.0.1:99", "" },
    { "tcp://m1:99", "tls+tcp://m1:99", "" },
    { "fd00::1", "tls+tcp://[fd00::1]:2377", "" },
    { "[fd00::1]:99", "tls+tcp://[fd00::1]:99", "" },
    { "[fd00::1]", "tls+tcp://[fd00::1]:2377", "" },
    { "unix://x", NULL, "absolute path" },
    { "", NULL, "use unix:///PATH" },
    { "m1:0", NULL, "the port" },
    { "m1:x", NULL, "the port" },
    { "m1:70000", NULL, "the port" },
    { ":99", NULL, "use unix:///PATH" },
    { "http://m1", NULL, "use unix:///PATH" },
    { "[fd00::1", NULL, "use unix:///PATH" },
    { "a b", NULL, "use unix:///PATH" },
};

TEST_LOOP(hosts_become_urls, 0, ARRAY_LEN(urls))
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *url = NULL;
    struct err e = { 0 };
    int rc = client_url(&a, urls[_i].host, &url, &e);

    ck_assert_msg((rc == 0) == (urls[_i].url != NULL), "\"%s\": %d", urls[_i].host, rc);
    ck_assert_msg(strstr(e.message, urls[_i].why) != NULL, "%s", e.message);
    if (rc == 0)
        ck_assert_str_eq(url, urls[_i].url);
}

TEST(filters_may_be_spaced)
{
    static const char *const keys[] = { "label", "name", NULL };
    CLEANUP_ARENA struct arena a = { 0 };
    const char *key = NULL, *value = NULL;

    ck_assert_int_eq(filter_parse(&a, " Name = My web ", keys, &key, &value, NULL), 0);
    ck_assert_str_eq(key, "name");
    ck_assert_str_eq(value, "My web");
    ck_assert_int_eq(filter_parse(&a, "label=a=b", keys, &key, &value, NULL), 0);
    ck_assert_str_eq(value, "a=b");
}

TEST(tables_count_characters)
{
    const char *const lines[] = { "ID\tNAME\tX", "a\td\xc3\xbcr und d\xc3\xbcr\t", "\t\tz" };
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    output_table(out, lines, ARRAY_LEN(lines));
    (void)fclose(out);
    ck_assert_str_eq(text, "ID        NAME          X\n"
                           "a         d\xc3\xbcr und d\xc3\xbcr   \n"
                           "                        z\n");
    free(text);
}
