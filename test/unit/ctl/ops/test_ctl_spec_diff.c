/* Checks the list of changed fields between two specs. */
#include <stdlib.h>
#include <string.h>

#include "ctl/json/json.h"
#include "ctl/model/specs.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/spec_diff.h"
#include "test/lib/unit.h"

static struct arena arena;

static void teardown(void)
{
    arena_deinit(&arena);
}

/* The arguments are members of the container, the task and the service, with ' for ". */
static Skep__ServiceSpec *spec_of(const char *container, const char *task, const char *service)
{
    char *text = arena_printf(&arena, "{'TaskTemplate':{'ContainerSpec':{%s}%s}%s}", container,
                              task, service);
    Skep__ServiceSpec *s = ARENA_NEW(&arena, Skep__ServiceSpec);
    struct err e = { 0 };

    for (char *c = strchr(text, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    json_t *o = json_loads(text, 0, NULL);

    skep__service_spec__init(s);
    ck_assert_msg(json_read_service_spec(&arena, o, s, &e) == 0, "%s", text);
    json_decref(o);
    return s;
}

static const char *lines_of(const struct spec_diff *diff)
{
    const char *text = "";

    for (size_t i = 0; i < diff->count; i++)
        text = arena_printf(&arena, "%s%s\n", text, spec_change_line(&arena, &diff->changes[i]));
    return text;
}

static const struct {
    const char *before, *after, *lines;
} containers[] = {
    { "'Image':'a:1'", "'Image':'a:1'", "" },
    { "'Image':'auth:1'", "'Image':'auth:2'", "~ image: auth:1 -> auth:2\n" },
    { "'Env':['A=1','B=2','C=3']", "'Env':['A=1','C=4','D=']",
      "- env B: 2\n~ env C: 3 -> 4\n+ env D\n" },
    { "'Env':['A=1','B=2']", "'Env':['B=2','A=1']", "~ env (order)\n" },
    { "'Env':['DB_PASSWORD=a']", "'Env':['DB_PASSWORD=b']", "~ env DB_PASSWORD: (hidden)\n" },
    { "", "'Env':['A=x\\u001b[2J\\ny\\u009b']", "+ env A: x\\x1b[2J\\ny\\xc2\\x9b\n" },
    { "'Args':['-v']", "'Args':['-v','--requirepass','x']",
      "~ args: -v -> -v --requirepass (hidden)\n" },
    { "'Labels':{'a':'1'}", "'Labels':{'api.token':'x'}",
      "- container-label a: 1\n+ container-label api.token: (hidden)\n" },
    { "",
      "'Mounts':[{'Type':'volume','Source':'v','Target':'/d','VolumeOptions':{'DriverConfig':"
      "{'Options':{'o':'user=u,password=x'}}}}]",
      "+ mount /d: type=volume,source=v,o=user=u,password=(hidden)\n" },
    { "'Secrets':[{'SecretID':'a','SecretName':'db','File':{'Name':'db'}}]",
      "'Secrets':[{'SecretID':'b','SecretName':'db','File':{'Name':'db'}}]",
      "~ secret db: another version\n" },
    { "", "'StopGracePeriod':90000000000,'ShmSize':1048576",
      "+ stop-grace-period: 1m30s\n+ shm-size: 1MiB\n" },
};

FIXTURE(NULL, teardown);

TEST_LOOP(container_changes, 0, ARRAY_LEN(containers))
{
    struct spec_diff diff = spec_diff(&arena, spec_of(containers[_i].before, "", ""),
                                      spec_of(containers[_i].after, "", ""), NULL);

    ck_assert_str_eq(lines_of(&diff), containers[_i].lines);
}

TEST(names_and_summary)
{
    json_t *names = json_pack("{ss}", "id1", "front");
    struct spec_diff diff =
        spec_diff(&arena, spec_of("'Image':'a:1'", "", ",'Mode':{'Replicated':{'Replicas':2}}"),
                  spec_of("'Image':'a:2@sha256:00'", ",'Networks':[{'Target':'id1'}]",
                          ",'Mode':{'Replicated':{'Replicas':0}}"),
                  names);

    ck_assert_str_eq(lines_of(&diff),
                     "~ image: a:1 -> a:2@sha256:00\n+ network front\n~ replicas: 2 -> 0\n");
    ck_assert_str_eq(spec_diff_summary(&arena, &diff), "image a:2, network front, replicas 0");
    json_decref(names);
}

/* An admin must see in a plan that a file gives other stacks' objects to deployers. */
TEST(the_label_that_shares_objects_is_shown)
{
    struct spec_diff diff = spec_diff(
        &arena, spec_of("'User':'a'", "", ""),
        spec_of("'User':'b'", "", ",'Labels':{'io.skep.shared-objects':'true','io.skep.x':'y'}"),
        NULL);
    const char *summary = spec_diff_summary(&arena, &diff);

    ck_assert_msg(strstr(summary, "io.skep.shared-objects") != NULL, "%s", summary);
    ck_assert_msg(strstr(summary, "io.skep.x") == NULL, "%s", summary);
}

TEST(a_new_build_of_an_image)
{
    char *old = arena_printf(&arena, "'Image':'skep.internal/%s:latest@sha256:%064d'",
                             "a-project-with-a-long-name-app", 0);
    char *new = arena_strdup(&arena, old);

    strstr(new, "sha256:")[strlen("sha256:")] = 'f';
    struct spec_diff diff = spec_diff(&arena, spec_of(old, "", ""), spec_of(new, "", ""), NULL);

    ck_assert_str_eq(lines_of(&diff),
                     "~ image: a-project-with-a-long-name-app:latest@sha256:000000000000 -> "
                     "a-project-with-a-long-name-app:latest@sha256:f00000000000\n");
    ck_assert_str_eq(spec_diff_summary(&arena, &diff),
                     "image a-project-with-a-long-name-app:latest@sha256:f00000000000");
}

TEST(versions_of_secrets)
{
    json_t *names = json_pack("{sisi}", "a", 1, "b", 2);
    const Skep__ServiceSpec *before =
        spec_of("'Secrets':[{'SecretID':'a','SecretName':'db','File':{'Name':'db'}}]", "", "");
    struct spec_diff diff = spec_diff(
        &arena, before,
        spec_of("'Secrets':[{'SecretID':'b','SecretName':'db','File':{'Name':'db'}}]", "", ""),
        names);

    ck_assert_str_eq(lines_of(&diff), "~ secret db: version 1 -> 2\n");
    ck_assert_str_eq(spec_diff_summary(&arena, &diff), "secret db: version 1 -> 2");
    diff = spec_diff(
        &arena, before,
        spec_of("'Secrets':[{'SecretID':'b','SecretName':'db','File':{'Name':'x'}}]", "", ""),
        names);
    ck_assert_uint_eq(diff.count, 1);
    ck_assert_ptr_nonnull(strstr(diff.changes[0].before, ",version=1"));
    ck_assert_ptr_nonnull(strstr(diff.changes[0].after, ",version=2"));
    json_decref(names);
}

TEST(a_scheduled_service_has_mode_cron)
{
    Skep__ServiceSpec *after = spec_of("", "", ",'Mode':{'ReplicatedJob':{}}");
    Skep__Schedule schedule = SKEP__SCHEDULE__INIT;

    schedule.expression = arena_strdup(&arena, "@daily");
    after->schedule = &schedule;
    struct spec_diff diff =
        spec_diff(&arena, spec_of("", "", ",'Mode':{'Global':{}}"), after, NULL);

    ck_assert_ptr_nonnull(strstr(lines_of(&diff), "~ mode: global -> cron\n"));
}

TEST(registry_credentials_never_appear)
{
    Skep__ServiceSpec *after = spec_of("", "", "");

    after->task->container->registry_auth = arena_strdup(&arena, "c2VjcmV0");
    struct spec_diff diff = spec_diff(&arena, spec_of("", "", ""), after, NULL);

    ck_assert_str_eq(spec_diff_summary(&arena, &diff), "no change");
}

/* Sets each string and number of the container in turn, so that future fields are checked too. */
TEST(every_plain_field_is_listed)
{
    const ProtobufCMessageDescriptor *type = &skep__container_spec__descriptor;

    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *d = &type->fields[i];
        Skep__ServiceSpec *after = spec_of("", "", "");
        void *at = field_member(&after->task->container->base, d->offset);

        if (d->label == PROTOBUF_C_LABEL_REPEATED || d->type == PROTOBUF_C_TYPE_MESSAGE ||
            d->type == PROTOBUF_C_TYPE_BYTES || strcmp(d->name, "registry_auth") == 0)
            continue;
        if (d->type == PROTOBUF_C_TYPE_STRING)
            *(char **)at = arena_strdup(&arena, "x");
        else
            *(int32_t *)at = 2;
        ck_assert_msg(spec_diff(&arena, spec_of("", "", ""), after, NULL).count == 1, "%s",
                      d->name);
    }
}

TEST(passwords_in_values)
{
    ck_assert_str_eq(redact_value(&arena, "DB", "pg://u:p@ss@db/x"), "pg://(hidden)@db/x");
    ck_assert_str_eq(redact_value(&arena, "DB", "u:p@tcp(db)/x"), "(hidden)@tcp(db)/x");
    ck_assert_str_eq(redact_value(&arena, "C", "{\"apiKey\": 1}"), "{\"apiKey\":(hidden)");
    ck_assert_str_eq(redact_value(&arena, "PASSWORD_FILE", "/run/secrets/a"), "/run/secrets/a");
    ck_assert_str_eq(redact_value(&arena, "MAIL", "a@example.com"), "a@example.com");
}
