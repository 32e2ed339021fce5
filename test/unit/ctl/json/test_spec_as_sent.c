/* A service spec on its way from an Engine API client to the store, and back. */
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/message.h"
#include "ctl/json/form.h"
#include "ctl/json/json.h"
#include "ctl/json/size.h"
#include "managerd/model/control.h"
#include "managerd/requests/core/requests.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct control_subject subject;
static struct err e;

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .wall_ns = 5, .prng = &f.prng };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
}

static void teardown(void)
{
    fixture_deinit(&f);
}

/* Parses JSON that is written with single quotes. */
static json_t *parse(const char *text)
{
    char *copy = arena_strdup(&f.arena, text);
    json_error_t where;

    for (char *c = strchr(copy, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    json_t *o = json_loads(copy, JSON_DECODE_ANY, &where);

    ck_assert_msg(o != NULL, "%s in %s", where.text, copy);
    return o;
}

/* Converts a body as `ctl api` does, and frees it. */
static Skep__ServiceSpec *spec_of(json_t *body)
{
    Skep__ServiceSpec *s = ARENA_NEW(&f.arena, Skep__ServiceSpec);

    skep__service_spec__init(s);
    ck_assert_msg(json_read_service_spec(&f.arena, body, s, &e) == 0, "%s", e.message);
    s->form = form_record(&f.arena, body, s);
    json_decref(body);
    return s;
}

static const Skep__Service *stored(void)
{
    return (const Skep__Service *)store_find_name(f.s, SKEP__KIND__KIND_SERVICE, "s");
}

static void change(control_change_fn *fn, const ProtobufCMessage *request)
{
    ck_assert_msg(fn(&env, request, f.tx, &subject, &e) == 0, "%s", e.message);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
}

static void create(Skep__ServiceSpec *spec, bool no_completions)
{
    Skep__ServiceCreateRequest req = SKEP__SERVICE_CREATE_REQUEST__INIT;

    req.spec = spec;
    req.no_completions = no_completions;
    change(control_service_create, &req.base);
}

/* spec NULL: a rollback. */
static void update(Skep__ServiceSpec *spec, bool only_changes)
{
    Skep__ServiceUpdateRequest req = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    req.id = (char *)"s";
    req.spec = spec;
    req.rollback = spec == NULL;
    req.only_changes = only_changes;
    req.keep_registry_auth = true;
    change(control_service_update, &req.base);
}

/* Returns a member of the service as the API shows it, or JSON's null. */
static json_t *shown(const char *path, bool insert_defaults)
{
    json_t *service = form_service_json(stored(), insert_defaults), *at = service;
    char *rest = arena_strdup(&f.arena, path);

    while (rest != NULL)
        at = json_object_get(at, strsep(&rest, "."));
    at = at != NULL ? json_incref(at) : json_null();
    json_decref(service);
    return at;
}

static void expect(const char *path, bool insert_defaults, const char *text)
{
    json_t *is = shown(path, insert_defaults), *wanted = parse(text);
    CLEANUP_FREE char *dump = json_dumps(is, JSON_COMPACT | JSON_ENCODE_ANY);

    ck_assert_msg(json_equal(is, wanted), "%s is %s", path, dump);
    json_decref(is);
    json_decref(wanted);
}

#define SPEC(container, task, rest)                                                                \
    "{'Name':'s','Labels':{},'TaskTemplate':{'ContainerSpec':{'Image':'a:1','Isolation':"          \
    "'default'" container "},'ForceUpdate':0,'Runtime':'container'" task "}," rest "}"
#define ONE "'Mode':{'Replicated':{'Replicas':1}}"
#define JOB(counts) "'Mode':{'ReplicatedJob':{" counts "}}"
#define UPDATE(monitor)                                                                            \
    "{'Parallelism':1,'FailureAction':'pause','MaxFailureRatio':0,'Order':'stop-first'" monitor "}"
#define PORT(target, published)                                                                    \
    "{'Protocol':'tcp','PublishMode':'host','TargetPort':" #target ",'PublishedPort':" #published  \
    "}"
#define PORTS "[" PORT(81, 9002) "," PORT(82, 9003) "," PORT(80, 9001) "]"

static const char *const specs[] = {
    SPEC("", "", ONE),
    SPEC("", "", JOB("'MaxConcurrent':2,'TotalCompletions':3")),
    SPEC("", "", "'Mode':{'GlobalJob':{}}"),
    SPEC(",'StopGracePeriod':10000000000,'DNSConfig':{}",
         ",'Placement':{},'Resources':{'Limits':{},'Reservations':{}},'RestartPolicy':{"
         "'Condition':'any','Delay':5000000000,'MaxAttempts':0,'Window':0}",
         ONE ",'EndpointSpec':{'Mode':'vip'},'UpdateConfig':" UPDATE(",'Monitor':5000000000")),
    SPEC("", ",'Resources':{},'RestartPolicy':{'Condition':'none','MaxAttempts':0}",
         ONE ",'RollbackConfig':" UPDATE("")),
    SPEC("", "", ONE ",'EndpointSpec':{'Mode':'vip','Ports':" PORTS "}"),
    SPEC(",'Mounts':[{'Type':'tmpfs','Target':'/z','TmpfsOptions':{}},{'Type':'bind','Source':'/a',"
         "'Target':'/b','BindOptions':{'Propagation':'rprivate'}},{'Type':'bind','Source':'/a',"
         "'Target':'/y'},{'Type':'volume','Source':'data','Target':'/a','VolumeOptions':{}}]",
         "", ONE),
    SPEC(",'CapabilityAdd':['sys_time','CAP_CHOWN','NET_ADMIN'],'CapabilityDrop':['all']", "", ONE),
    SPEC("",
         ",'Placement':{'Constraints':['node.role ==manager','node.id  !=  x'],'Platforms':[{"
         "'Architecture':'x86_64','OS':'linux'},{'Architecture':'aarch64','OS':'linux'}]}",
         ONE),
    SPEC("",
         ",'Resources':{'Reservations':{'GenericResources':[{'DiscreteResourceSpec':{'Kind':'z',"
         "'Value':1}},{'DiscreteResourceSpec':{'Kind':'a','Value':2}}]}}",
         ONE),
};

FIXTURE(setup, teardown);

TEST_LOOP(a_spec_comes_back_as_it_was_sent, 0, ARRAY_LEN(specs))
{
    create(spec_of(parse(specs[_i])), false);
    expect("Spec", false, specs[_i]);
}

/* Services from ctl and from earlier releases have no form. */
TEST_LOOP(sending_back_what_was_read_changes_nothing, 0, ARRAY_LEN(specs))
{
    Skep__ServiceSpec *first = spec_of(parse(specs[_i]));

    first->form = (char *)"";
    create(first, false);
    Skep__ServiceSpec *before =
        (Skep__ServiceSpec *)message_clone_arena(&f.arena, &stored()->spec->base);
    uint64_t version = stored()->meta->version;

    for (int insert_defaults = 0; insert_defaults < 2; insert_defaults++)
        update(spec_of(shown("Spec", insert_defaults)), true);
    ck_assert_uint_eq(stored()->meta->version, version);
    update(spec_of(shown("Spec", false)), false);
    ck_assert(message_equal(&before->task->base, &stored()->spec->task->base));
    ck_assert_ptr_null(stored()->update_status);
    ck_assert_ptr_null(stored()->previous_spec);
}

TEST(defaults_show_on_request)
{
    create(spec_of(parse(specs[5])), false);
    expect("Spec.UpdateConfig", true, UPDATE(",'Monitor':5000000000"));
    expect("Spec.TaskTemplate.ContainerSpec.StopGracePeriod", true, "10000000000");
    expect("Spec.EndpointSpec.Ports", true, PORTS);
    expect("Endpoint.Ports", false, PORTS);
}

/* ctl changes a spec and sends its form back untouched. */
TEST(an_outdated_form_hides_no_change)
{
    create(spec_of(parse(specs[7])), false);
    Skep__ServiceSpec *s =
        (Skep__ServiceSpec *)message_clone_arena(&f.arena, &stored()->spec->base);

    s->update->parallelism = 2;
    s->task->container->cap_add[0] = (char *)"CAP_KILL";
    update(s, false);
    expect("Spec.UpdateConfig.Parallelism", false, "2");
    expect("Spec.TaskTemplate.ContainerSpec.CapabilityAdd", false,
           "['CAP_KILL','CAP_NET_ADMIN','CAP_SYS_TIME']");
    expect("Spec.TaskTemplate.ContainerSpec.CapabilityDrop", false, "['all']");
}

TEST(previous_spec_is_what_the_last_update_replaced)
{
    static const char first[] = SPEC("", "", ONE), second[] = SPEC(",'User':'x'", "", ONE);
    Skep__ServiceSpec *with_login = spec_of(parse(first));

    with_login->task->container->registry_auth = (char *)"c2VjcmV0";
    create(with_login, false);
    expect("PreviousSpec", false, "null");
    update(spec_of(parse(first)), false);
    expect("PreviousSpec", true, first);
    const Skep__Service *read = control_redacted(&env, &stored()->base)->service;

    ck_assert_str_eq(read->replaced_spec->task->container->registry_auth, "");
    update(spec_of(parse(second)), false);
    expect("PreviousSpec", false, first);
    update(spec_of(parse(second)), false);
    expect("PreviousSpec", false, second);
    update(NULL, false);
    expect("Spec", false, first);
    expect("PreviousSpec", false, second);
}

static const struct {
    const char *sent;
    bool no_completions;
    const char *shown;
} jobs[] = {
    { SPEC("", "", JOB("")), false, "{'MaxConcurrent':1,'TotalCompletions':1}" },
    { SPEC("", "", JOB("'MaxConcurrent':3")), false, "{'MaxConcurrent':3,'TotalCompletions':3}" },
    { SPEC("", "", JOB("'TotalCompletions':3")), false,
      "{'MaxConcurrent':3,'TotalCompletions':3}" },
    { SPEC("", "", JOB("'MaxConcurrent':0,'TotalCompletions':0")), true,
      "{'MaxConcurrent':0,'TotalCompletions':0}" },
    /* Clients up to 0.2.0 send zeros when no counts are given. */
    { SPEC("", "", JOB("'MaxConcurrent':0,'TotalCompletions':0")), false,
      "{'MaxConcurrent':1,'TotalCompletions':1}" },
};

TEST_LOOP(a_job_keeps_its_counts, 0, ARRAY_LEN(jobs))
{
    create(spec_of(parse(jobs[_i].sent)), jobs[_i].no_completions);
    expect("Spec.Mode.ReplicatedJob", false, jobs[_i].shown);
    update(spec_of(shown("Spec", false)), false);
    expect("Spec.Mode.ReplicatedJob", false, jobs[_i].shown);
    expect("JobStatus.JobIteration", false, "{'Index':1}");
}

TEST(a_new_task_of_a_job_has_an_iteration_and_no_container)
{
    Skep__Task t = SKEP__TASK__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;

    create(spec_of(parse(specs[1])), false);
    status.container = &container;
    t.status = &status;
    json_t *task = json_task(&t, stored()->spec), *first = shown("JobStatus.JobIteration", false);

    ck_assert(json_equal(json_object_get(task, "JobIteration"), first));
    ck_assert_ptr_null(json_object_get(json_object_get(task, "Status"), "ContainerStatus"));
    json_decref(task);
    json_decref(first);
}

TEST(an_unknown_spread_descriptor_is_a_warning)
{
    create(spec_of(parse(SPEC("",
                              ",'Placement':{'Preferences':[{'Spread':{'SpreadDescriptor':'node."
                              "labels.a'}},{'Spread':{'SpreadDescriptor':'node.id'}}]}",
                              ONE))),
           false);
    ck_assert_uint_eq(subject.warning_count, 1);
    ck_assert_ptr_nonnull(strstr(subject.warnings[0], "'node.id' has no effect"));
}

static const struct {
    const char *member, *item; /* item NULL: the member is a map */
    size_t count;
} floods[] = {
    { "Labels", NULL, 60000 }, { "Sysctls", NULL, 200000 }, { "Mounts", "{}", 1300000 },
    { "Mounts", "{}", 1000 },  { "Secrets", "{}", 60000 },  { "Env", "\"\"", 1300000 },
    { "Env", "\"\"", 60000 },  { "Ulimits", "{}", 60000 },  { "Configs", "{\"x\":[]}", 400000 },
};

TEST_LOOP(too_many_entries_are_refused_by_name, 0, ARRAY_LEN(floods))
{
    CLEANUP_BUF struct buf text = BUF_INIT(8 << 20);
    const char *item = floods[_i].item;
    Skep__ServiceSpec s = SKEP__SERVICE_SPEC__INIT;
    int rc = buf_append_str(&text, arena_printf(&f.arena,
                                                "{\"TaskTemplate\":{\"ContainerSpec\":{\"%s\":%s",
                                                floods[_i].member, item != NULL ? "[" : "{"));

    for (size_t i = 0; i < floods[_i].count; i++) {
        rc |= buf_append_str(&text, i > 0 ? "," : "");
        rc |=
            buf_append_str(&text, item != NULL ? item : arena_printf(&f.arena, "\"%zu\":\"\"", i));
    }
    ck_assert_int_eq(rc | buf_append_str(&text, item != NULL ? "]}}}" : "}}}}"), 0);
    rc = json_check_size(buf_str(&text), text.size, &e);
    ck_assert_int_eq(rc<0, floods[_i].count> JSON_VALUES_MAX);
    if (rc == 0) {
        json_t *body = json_loads(buf_str(&text), 0, NULL);

        rc = json_read_service_spec(&f.arena, body, &s, &e);
        json_decref(body);
    }
    ck_assert_int_eq(rc, -ERR_INVALID);
    ck_assert_msg(strstr(e.message, arena_printf(&f.arena, "%s: has too many entries",
                                                 floods[_i].member)) != NULL,
                  "%s", e.message);
}

TEST(commas_in_strings_are_not_counted)
{
    size_t size = 2 * (size_t)JSON_VALUES_MAX;
    char *text = arena_alloc(&f.arena, size);

    memset(text, ',', size);
    text[0] = text[2] = '"';
    text[1] = text[size - 1] = '\\';
    ck_assert_int_eq(json_check_size(text, size, &e), 0);
}
