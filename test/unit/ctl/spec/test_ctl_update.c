/* ctl/spec*.c through whole commands: what create and update send for the options that change
 * lists, and that nothing else changes. */
#include <jansson.h>
#include <string.h>

#include "common/flags.h"
#include "common/mem.h"
#include "ctl/json/json.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

enum { ARGS_MAX = 12 };

/* The faked service: nginx:1, A=1 B=2, two replicas, ports 8081:81 and 8080:80, secret
 * "old" as /run/secrets/pw. */
static const struct update_case {
    const char *why;
    const char *args[ARGS_MAX]; /* behind "service update -d" */
    const char *want;           /* a part of the spec as JSON; '!' before it: must not be there */
} updates[] = {
    { "nothing else changes",
      { "--image", "nginx:2" },
      "\"Image\":\"nginx:2\",\"Env\":[\"A=1\",\"B=2\"]" },
    { "an image gets its tag", { "--image", "nginx" }, "\"Image\":\"nginx:latest\"" },
    { "env is replaced in place",
      { "--env-add", "A=9", "--env-add", "C=3" },
      "\"Env\":[\"A=9\",\"B=2\",\"C=3\"]" },
    { "env by name", { "--env-rm", "A" }, "\"Env\":[\"B=2\"]" },
    { "env: what is added stays",
      { "--env-add", "A=9", "--env-rm", "A" },
      "\"Env\":[\"B=2\",\"A=9\"]" },
    { "env: a name takes the image's variable away",
      { "--env-add", "SKEP_TEST_NONE" },
      "\"Env\":[\"A=1\",\"B=2\",\"SKEP_TEST_NONE\"]" },
    { "args are shell words", { "--args", "sh -c \"a b\"" }, "\"Args\":[\"sh\",\"-c\",\"a b\"]" },
    { "force raises the counter", { "--force" }, "\"ForceUpdate\":1" },
    { "labels",
      { "--label-add", "b=2", "--label-add", "a" },
      "\"Labels\":{\"a\":\"\",\"b\":\"2\"}" },
    { "a label that is not there is no error", { "--label-rm", "zz" }, "\"Labels\":{}" },
    { "replicas", { "--replicas", "7" }, "\"Replicas\":7" },
    { "a port by its target",
      { "--publish-rm", "80" },
      "\"Ports\":[{\"Protocol\":\"tcp\",\"TargetPort\":81,\"PublishedPort\":8081,\"PublishMode\":"
      "\"ingress\"}]" },
    { "a port of another protocol stays", { "--publish-rm", "80/udp" }, "\"TargetPort\":80" },
    { "a port with another mode stays",
      { "--publish-rm", "target=80,mode=host" },
      "\"TargetPort\":80" },
    { "a port of a host stays",
      { "--publish-rm", "80", "--publish-add", "published=80,target=80,MODE=HOST" },
      "\"TargetPort\":80,\"PublishedPort\":80,\"PublishMode\":\"host\"" },
    { "any port of the mesh", { "--publish-add", "0:82" }, "\"TargetPort\":82,\"PublishMode\"" },
    { "a port that is there is not added twice",
      { "--publish-add", "8080:80", "--publish-rm", "81" },
      "\"Ports\":[{\"Protocol\":\"tcp\",\"TargetPort\":80,\"PublishedPort\":8080,\"PublishMode\":"
      "\"ingress\"}]" },
    { "a port is replaced",
      { "--publish-rm", "80", "--publish-rm", "81", "--publish-add", "9090:80" },
      "\"Ports\":[{\"Protocol\":\"tcp\",\"TargetPort\":80,\"PublishedPort\":9090,\"PublishMode\":"
      "\"ingress\"}]" },
    { "no time to stop", { "--stop-grace-period", "0" }, "\"StopGracePeriod\":0," },
    { "no limit of processes", { "--limit-pids", "-1" }, "\"Limits\":{}" },
    { "the isolation that there is", { "--isolation", "Default" }, "\"Isolation\":\"default\"" },
    { "secrets and configs",
      { "--secret-rm", "old", "--secret-add", "key", "--secret-add",
        "source=b,target=x,uid=7,mode=0400" },
      "\"Secrets\":[{\"File\":{\"Name\":\"key\",\"UID\":\"0\",\"GID\":\"0\",\"Mode\":292},"
      "\"SecretName\":\"key\"},{\"File\":{\"Name\":\"x\",\"UID\":\"7\",\"GID\":\"0\",\"Mode\":256},"
      "\"SecretName\":\"b\"}]" },
    { "a secret takes the target of another",
      { "--secret-add", "source=new,target=pw" },
      "\"Secrets\":[{\"File\":{\"Name\":\"pw\",\"UID\":\"0\",\"GID\":\"0\",\"Mode\":292},"
      "\"SecretName\":\"new\"}]" },
    { "a config's target is below the root",
      { "--config-add", "conf" },
      "\"Configs\":[{\"File\":{\"Name\":\"/conf\"," },
    { "an expression is the same with other blanks",
      { "--constraint-add", "node.id in (a,b)", "--constraint-add", "node.id in( a, b )" },
      "\"Constraints\":[\"node.id in (a,b)\"]" },
    { "a soft constraint gets a new weight",
      { "--soft-constraint-add", "node.id==a", "--soft-constraint-add", "7:node.id==a" },
      "\"SoftConstraints\":[\"7:node.id==a\"]" },
    { "constraints once",
      { "--constraint-add", "node.role == worker", "--constraint-add", "node.role==worker" },
      "\"Constraints\":[\"node.role == worker\"]" },
    { "limits",
      { "--limit-memory", "64m", "--reserve-cpu", "0.5" },
      "\"Limits\":{\"MemoryBytes\":67108864},\"Reservations\":{\"NanoCPUs\":500000000}" },
    { "restart",
      { "--restart-max-attempts", "3" },
      "\"RestartPolicy\":{\"Condition\":\"any\",\"Delay\":5000000000,\"MaxAttempts\":3}" },
    { "restart as in Compose",
      { "--restart", "on-failure:3" },
      "\"RestartPolicy\":{\"MayExit\":true,\"Condition\":\"on-failure\",\"Delay\":5000000000,"
      "\"MaxAttempts\":3}" },
    { "no restart", { "--restart", "no" }, "{\"MayExit\":true,\"Condition\":\"none\"," },
    { "always restart", { "--restart", "unless-stopped" }, "!MayExit" },
    { "dependencies by name",
      { "--depends-on-add", "db", "--depends-on-add", "db:healthy", "--depends-on-add",
        "m:completed:optional", "--depends-on-add", "c:optional" },
      "\"DependsOn\":[{\"Service\":\"db\",\"Condition\":\"healthy\"},{\"Service\":\"m\","
      "\"Condition\":\"completed\",\"Optional\":true},{\"Service\":\"c\",\"Condition\":"
      "\"started\",\"Optional\":true}]" },
    { "another service's network", { "--network-of", "vpn" }, "\"NetworkOf\":\"vpn\"" },
    { "update settings",
      { "--update-order", "start-first", "--update-max-failure-ratio", "0.25" },
      "\"UpdateConfig\":{\"Parallelism\":1,\"FailureAction\":\"pause\",\"Monitor\":5000000000,"
      "\"MaxFailureRatio\":0.25,\"Order\":\"start-first\"}" },
    { "rollback settings",
      { "--rollback-parallelism", "0" },
      "\"RollbackConfig\":{\"Parallelism\":0," },
    { "capabilities",
      { "--cap-add", "net_admin", "--cap-drop", "chown" },
      "\"CapabilityAdd\":[\"CAP_NET_ADMIN\"],\"CapabilityDrop\":[\"CAP_CHOWN\"]" },
    { "added and dropped is added",
      { "--cap-add", "chown", "--cap-drop", "chown" },
      "!CapabilityDrop" },
    { "hosts",
      { "--host-add", "db:10.0.0.1", "--host-add", "db:10.0.0.1" },
      "\"Hosts\":[\"10.0.0.1 db\"]" },
    { "dns",
      { "--dns-add", "10.0.0.2", "--dns-search-add", "x.y" },
      "\"DNSConfig\":{\"Nameservers\":[\"10.0.0.2\"],\"Search\":[\"x.y\"]}" },
    { "ulimits by name",
      { "--ulimit-add", "nofile=1", "--ulimit-add", "nofile=2:3" },
      "\"Ulimits\":[{\"Name\":\"nofile\",\"Hard\":3,\"Soft\":2}]" },
    { "generic resources by kind",
      { "--generic-resource-add", "gpu=1", "--generic-resource-add", "gpu=2" },
      "\"GenericResources\":[{\"DiscreteResourceSpec\":{\"Kind\":\"gpu\",\"Value\":2}}]" },
    { "sysctls", { "--sysctl-add", "net.x=1" }, "\"Sysctls\":{\"net.x\":\"1\"}" },
    { "groups",
      { "--group-add", "a", "--group-add", "b", "--group-rm", "c" },
      "\"Groups\":[\"a\",\"b\"]" },
    { "health",
      { "--health-cmd", "x y", "--health-retries", "2" },
      "\"Healthcheck\":{\"Test\":[\"CMD-SHELL\",\"x y\"],\"Retries\":2}" },
    { "no health", { "--no-healthcheck" }, "\"Healthcheck\":{\"Test\":[\"NONE\"]}" },
    { "log driver",
      { "--log-driver", "syslog", "--log-opt", "a=b" },
      "\"LogDriver\":{\"Name\":\"syslog\",\"Options\":{\"a\":\"b\"}}" },
    { "init off", { "--init=false" }, "\"Init\":false" },
    { "init is left alone", { "--tty" }, "!\"Init\"" },
    { "entrypoint", { "--entrypoint", "/bin/x -y" }, "\"Command\":[\"/bin/x\",\"-y\"]" },
    { "dnsrr without mesh ports",
      { "--endpoint-mode", "dnsrr", "--publish-rm", "80", "--publish-rm", "81" },
      "\"EndpointSpec\":{\"Mode\":\"dnsrr\"}" },
    { "networks",
      { "--network-add", "name=front,alias=web" },
      "\"Networks\":[{\"Target\":\"front\",\"Aliases\":[\"web\"]}]" },
    { "spread",
      { "--placement-pref-add", "spread=node.labels.zone" },
      "\"Preferences\":[{\"Spread\":{\"SpreadDescriptor\":\"node.labels.zone\"}}]" },
    { "strategy", { "--strategy", "binpack" }, "\"Strategy\":\"binpack\"" },
    { "the cluster's strategy", { "--strategy", "default" }, "!\"Strategy\"" },
    { "one affinity per subject",
      { "--affinity-add", "service==db", "--affinity-add", "service != ~db", "--affinity-add",
        "image==db" },
      "\"Affinities\":[\"service!=~db\",\"image==db\"]" },
    { "max per node", { "--replicas-max-per-node", "2" }, "\"MaxReplicas\":2" },
};

TEST_LOOP(update_sends, 0, ARRAY_LEN(updates))
{
    const struct update_case *k = &updates[_i];
    bool absent = k->want[0] == '!';
    struct fake fake = { 0 };
    const char *args[ARGS_MAX + 4] = { "service", "update", "-d" };
    size_t count = 3;
    struct result r;
    json_t *spec;
    char *text;

    for (size_t i = 0; i < ARGS_MAX && k->args[i] != NULL; i++)
        args[count++] = k->args[i];
    args[count] = "api9";
    fake_fill(&fake);
    r = fake_run(&fake, args);
    ck_assert_msg(r.status == 0, "%s: %s", k->why, r.err);
    ck_assert_ptr_nonnull(fake.sent);
    spec = json_service_spec(fake.sent);
    text = json_dumps(spec, JSON_COMPACT | JSON_REAL_PRECISION(6));
    ck_assert_msg((strstr(text, k->want + (absent ? 1 : 0)) != NULL) != absent, "%s: %s", k->why,
                  text);
    free(text);
    json_decref(spec);
    result_free(&r);
    fake_deinit(&fake);
}

static const struct {
    const char *flag, *warning;
} removals[] = {
    { "--affinity-rm=service==db", "has no affinity service==db to remove; it has none" },
    { "--soft-constraint-rm=node.id==a", "has no soft constraint node.id==a to remove" },
};

TEST_LOOP(removing_a_rule_that_is_not_there_warns, 0, ARRAY_LEN(removals))
{
    const char *args[] = { "service", "update", "-d", removals[_i].flag, "api9", NULL };
    struct fake fake = { 0 };

    fake_fill(&fake);
    struct result r = fake_run(&fake, args);

    ck_assert_int_eq(r.status, 0);
    ck_assert_msg(strstr(r.err, removals[_i].warning) != NULL, "%s", r.err);
    result_free(&r);
    fake_deinit(&fake);
}

static const struct {
    const char *why;
    const char *args[6];
    const char *err;
} refused[] = {
    { "image", { "--image", "A B" }, "invalid reference format" },
    { "env", { "--env-add", "=x" }, "invalid argument \"=x\" for \"--env-add\" flag" },
    { "port", { "--publish-add", "0:0" }, "for \"--publish-add\" flag" },
    { "condition",
      { "--depends-on-add", "db:ready" },
      "\" flag: use NAME[:started|healthy|completed]" },
    { "dependency", { "--depends-on-add", ":healthy" }, "\" flag: invalid service name" },
    { "restart policy",
      { "--restart", "on-failure:x" },
      "\" flag: use no, on-failure[:N], always" },
    { "two restart policies", { "--restart=no", "--restart-condition=any" }, "conflicts" },
    { "isolation", { "--isolation", "hyperv" }, "invalid isolation \"hyperv\"" },
    { "port to remove", { "--publish-rm", "x" }, "for \"--publish-rm\" flag" },
    { "mount",
      { "--mount-add", "type=bind,dst=/x" },
      "for \"--mount-add\" flag: source is required" },
    { "constraint", { "--constraint-add", "x" }, "for \"--constraint-add\" flag" },
    { "generic resource",
      { "--generic-resource-add", "gpu" },
      "for \"--generic-resource-add\" flag" },
    { "generic resource that is not there", { "--generic-resource-rm", "gpu" }, "could not find" },
    { "order", { "--update-order", "any" }, "invalid update-order" },
    { "action", { "--rollback-failure-action", "stop" }, "use pause or continue" },
    { "condition", { "--restart-condition", "always" }, "invalid restart-condition" },
    { "negative delay", { "--restart-delay", "-1s" }, "must not be negative" },
    { "open quote", { "--args", "\"x" }, "for \"--args\" flag: unclosed quote" },
    { "jobs only", { "--max-concurrent", "2" }, "max-concurrent can only be used with" },
    { "dnsrr with mesh ports", { "--endpoint-mode", "dnsrr" }, "can't be used with dnsrr" },
    { "secret's field", { "--secret-add", "src=key,user=0" }, "for \"--secret-add\" flag" },
    { "network that is there",
      { "--network-add=back", "--network-add=back" },
      "already attached to network back" },
    { "config's mode", { "--config-add", "src=c,mode=9999" }, "for \"--config-add\" flag" },
};

/* A value that does not parse ends with docker's 125, one that does not fit with 1. */
TEST_LOOP(update_refuses, 0, ARRAY_LEN(refused))
{
    struct fake fake = { 0 };
    const char *args[] = { "service",           "update", "-d", refused[_i].args[0],
                           refused[_i].args[1], "api9",   NULL };
    int status = strstr(refused[_i].err, "\" flag") != NULL ? FLAGS_EXIT_USAGE : 1;
    struct result r;

    fake_fill(&fake);
    r = fake_run(&fake, args);
    ck_assert_msg(r.status == status, "%s: %d", refused[_i].why, r.status);
    ck_assert_msg(strstr(r.err, refused[_i].err) != NULL, "%s: %s", refused[_i].why, r.err);
    ck_assert_ptr_null(fake.sent);
    result_free(&r);
    fake_deinit(&fake);
}

TEST(rollback_sends_no_spec)
{
    struct fake fake = { 0 };
    const char *args[] = { "service", "rollback", "-d", "api9", NULL };
    struct result r;

    fake_fill(&fake);
    r = fake_run(&fake, args);
    ck_assert_int_eq(r.status, 0);
    ck_assert(fake.sent_rollback);
    ck_assert_ptr_null(fake.sent);
    ck_assert_uint_eq(fake.sent_version, 7);
    result_free(&r);
    fake_deinit(&fake);
}

/* Only a delay that equals the default has to be marked as given. */
TEST_LOOP(a_given_restart_delay_is_fixed, 0, 3)
{
    static const char *const options[] = { "--restart-delay=5s", "--restart-delay=6s",
                                           "--restart-max-attempts=3" };
    const char *args[] = { "service", "update", "-d", options[_i], "api9", NULL };
    struct fake fake = { 0 };

    fake_fill(&fake);
    struct result r = fake_run(&fake, args);

    ck_assert_int_eq(r.status, 0);
    ck_assert_int_eq(fake.sent->fixed_restart_delay, _i == 0);
    result_free(&r);
    fake_deinit(&fake);
}

TEST(only_its_own_option_removes_the_password_of_a_route)
{
    static const char *const unsafe[][ARGS_MAX] = {
        { "service", "create", "-d", "--https=a.test:80", "--https-basic-auth=", "nginx" },
        { "service", "update", "-d", "--https-basic-auth=", "web" },
        { "service", "update", "-d", "--https-basic-auth=key", "--no-https-basic-auth", "web" },
    };
    struct fake k = { 0 };
    Skep__Object *cluster = MESSAGE_NEW(&k.arena, object);
    struct result r;

    fake_fill(&k);
    spec_set_all(&cluster->base, &k.arena,
                 "cluster.feature_level=5 cluster.spec.annotations.name=c");
    k.objects[k.object_count++] = cluster;
    spec_set_all(&fake_service(&k, FAKE_WEB)->spec->base, &k.arena,
                 "https.routes[0]=a.test:80 https.basic_auth=key");
    for (size_t i = 0; i < ARRAY_LEN(unsafe); i++) {
        r = fake_run(&k, unsafe[i]);
        ck_assert_msg(k.sent == NULL && strstr(r.err, "--https-basic-auth") != NULL, "%s", r.err);
        result_free(&r);
    }
    r = fake_run(
        &k, (const char *[]){ "service", "update", "-d", "--no-https-basic-auth", "web", NULL });
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_str_eq(k.sent->https->basic_auth, "");
    ck_assert_uint_eq(k.sent->https->n_routes, 1);
    result_free(&r);
    fake_deinit(&k);
}
