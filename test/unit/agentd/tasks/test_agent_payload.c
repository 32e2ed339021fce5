/* What becomes of secrets and configs that are templates, for one task:
 * agentd/tasks/core/payload.c. */
#include "agentd/tasks/core/payload.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static const struct container_node node = { .cluster_id = "cid",
                                            .node_id = "nid",
                                            .hostname = "host1",
                                            .architecture = "x86_64",
                                            .os = "linux",
                                            .files_dir = "/run/skep/tasks/t1" };
static struct arena arena;
static struct task_table table;
static struct container_plan plan;
static Skep__TaskAssignment assignment;
static struct payload *list;
static const char *secret_driver;
static struct err e;

/* One secret and two configs; the second is the template. */
static void setup(void)
{
    arena = (struct arena){ 0 };
    skep__task_assignment__init(&assignment);
    spec_set_all(&assignment.base, &arena,
                 "service_name=web task.id=tid task.service_id=sid task.slot=3 "
                 "spec.task.container.image=nginx "
                 "spec.task.container.env[0]=COLOUR=blue "
                 "spec.task.container.env[1]=NAME=web-{{.Task.Slot}} "
                 "spec.task.container.env[2]=COLOURS "
                 "spec.task.container.secrets[0].secret_id=s1 "
                 "spec.task.container.secrets[0].secret_name=db-key "
                 "spec.task.container.secrets[0].file.name=key "
                 "spec.task.container.secrets[0].file.uid=0 "
                 "spec.task.container.secrets[0].file.gid=0 "
                 "spec.task.container.configs[0].config_id=c1 "
                 "spec.task.container.configs[0].config_name=motd "
                 "spec.task.container.configs[0].file.name=/etc/motd "
                 "spec.task.container.configs[0].file.uid=0 "
                 "spec.task.container.configs[0].file.gid=0 "
                 "spec.task.container.configs[1].config_id=c2 "
                 "spec.task.container.configs[1].config_name=app.conf "
                 "spec.task.container.configs[1].file.name=app "
                 "spec.task.container.configs[1].file.uid=0 "
                 "spec.task.container.configs[1].file.gid=0");
    ck_assert_msg(container_plan_make(&assignment, &node, &plan, &e) == 0, "%s", e.message);
    ck_assert_uint_eq(plan.file_count, 3);
    list = NULL;
    secret_driver = "";
}

static void teardown(void)
{
    payloads_free(list, plan.file_count);
    container_plan_deinit(&plan);
    task_table_deinit(&table);
    arena_deinit(&arena);
}

static ProtobufCBinaryData bytes(const char *text)
{
    return (ProtobufCBinaryData){ strlen(text), (uint8_t *)(uintptr_t)text };
}

/* secret NULL: it has not arrived. */
static void arrive(const char *secret, const char *template_driver, const char *template)
{
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__Secret s = SKEP__SECRET__INIT, *secrets[] = { &s };
    Skep__Config c1 = SKEP__CONFIG__INIT, c2 = SKEP__CONFIG__INIT, *configs[] = { &c1, &c2 };
    Skep__SecretSpec of_secret = SKEP__SECRET_SPEC__INIT;
    Skep__ConfigSpec of_c1 = SKEP__CONFIG_SPEC__INIT, of_c2 = SKEP__CONFIG_SPEC__INIT;
    struct task_table_change *changes;
    size_t count;

    s.id = (char *)"s1";
    s.spec = &of_secret;
    c1.id = (char *)"c1";
    c1.spec = &of_c1;
    of_c1.data = bytes("{{.Task.ID}}\n");
    c2.id = (char *)"c2";
    c2.spec = &of_c2;
    of_c2.data = bytes(template);
    of_c2.template_driver = (char *)(uintptr_t)template_driver;
    if (secret != NULL) {
        of_secret.data = bytes(secret);
        of_secret.template_driver = (char *)(uintptr_t)secret_driver;
        resp.secrets = secrets;
        resp.n_secrets = 1;
    }
    resp.configs = configs;
    resp.n_configs = 2;
    task_table_apply(&table, &resp, &arena, &changes, &count);
}

static const struct payload_case {
    const char *why, *driver, *text, *want, *want_error;
} cases[] = {
    { "no template", "", "{{env \"COLOUR\"}}", "{{env \"COLOUR\"}}", NULL },
    { "fields", "golang", "{{.Service.Name}} {{.Task.Name}} {{.Node.Hostname}}",
      "web web.3.tid host1", NULL },
    { "the environment", "golang", "colour={{env \"COLOUR\"}}", "colour=blue", NULL },
    { "as the container has it", "golang", "{{env \"NAME\"}}", "web-3", NULL },
    { "two at once", "golang", "{{join \"+\" (env \"NAME\") (env \"COLOUR\")}}", "web-3+blue",
      NULL },
    { "a variable that is not there", "golang", "[{{env \"COL\"}}{{env \"COLOURS\"}}]", "[]",
      NULL },
    { "a secret by its target", "golang", "{{secret \"key\"}}", "hunter2", NULL },
    { "not by its name", "golang", "{{secret \"db-key\"}}", NULL,
      "config app.conf: template: cannot evaluate 'secret \"db-key\"': the task has no secret" },
    { "a config, as it is stored", "golang", "{{config \"/etc/motd\"}}", "{{.Task.ID}}\n", NULL },
    { "itself", "golang", "{{config \"app\"}}", "{{config \"app\"}}", NULL },
    { "a config is no secret", "golang", "{{config \"key\"}}", NULL, "the task has no config" },
    { "nothing", "golang", "{{if \"\"}}x{{end}}", "", NULL },
    { "what a newer manager knows", "cue", "x", NULL,
      "config app.conf: this node has no template" },
};

FIXTURE(setup, teardown);

TEST_LOOP(templates_are_filled_in, 0, ARRAY_LEN(cases))
{
    const struct payload_case *c = &cases[_i];

    arrive("hunter2", c->driver, c->text);
    int rc = payloads_make(&table, &assignment, &node, &plan, &list, &e);

    ck_assert_msg(rc == (c->want != NULL ? 0 : -ERR_INVALID), "%s: %s", c->why, e.message);
    if (c->want == NULL) {
        ck_assert_msg(strstr(e.message, c->want_error) != NULL, "%s: %s", c->why, e.message);
        return;
    }
    ck_assert_msg(list[2].size == strlen(c->want) &&
                      memcmp(list[2].data, c->want, list[2].size) == 0,
                  "%s: %.*s", c->why, (int)list[2].size, (const char *)list[2].data);
    ck_assert_uint_eq(list[0].size, 7); /* the others are as they are */
    ck_assert_mem_eq(list[1].data, "{{.Task.ID}}\n", 13);
}

/* Also one that only a template asks for: the task waits instead of failing. */
TEST(what_has_not_arrived_is_waited_for)
{
    arrive(NULL, "golang", "{{secret \"key\"}}");
    ck_assert_int_eq(payloads_make(&table, &assignment, &node, &plan, &list, &e), -ERR_UNAVAILABLE);
    ck_assert_str_eq(e.message, "secret db-key has not arrived from the managers");
}

/* The error goes to logs and to everybody who looks at the task. */
TEST(errors_do_not_quote_secrets)
{
    secret_driver = "golang";
    arrive("a\n{{join \"\" \"hunter2\" (config \"app\")}}", "", "!");
    ck_assert_int_eq(payloads_make(&table, &assignment, &node, &plan, &list, &e), 0);
    ck_assert_uint_eq(list[0].size, 10);
    ck_assert_mem_eq(list[0].data, "a\nhunter2!", 10);
    payloads_free(list, plan.file_count);
    list = NULL;
    arrive("a\n{{join \"\" \"hunter2\" (config \"nope\")}}", "", "!");
    ck_assert_int_eq(payloads_make(&table, &assignment, &node, &plan, &list, &e), -ERR_INVALID);
    ck_assert_str_eq(e.message,
                     "secret db-key: template: line 2: the task has no config with that target");
}

TEST(results_are_limited)
{
    char *big = arena_alloc(&arena, (500 << 10) + 1);

    memset(big, 'x', 500 << 10);
    arrive(big, "golang", "{{secret \"key\"}}{{secret \"key\"}}");
    ck_assert_int_eq(payloads_make(&table, &assignment, &node, &plan, &list, &e), 0);
    ck_assert_uint_eq(list[2].size, 1000 << 10);
    payloads_free(list, plan.file_count);
    list = NULL;
    arrive(big, "golang", "{{secret \"key\"}}{{secret \"key\"}}.");
    ck_assert_int_eq(payloads_make(&table, &assignment, &node, &plan, &list, &e), -ERR_TOO_BIG);
    ck_assert_str_eq(e.message,
                     "config app.conf: template: cannot evaluate 'secret \"key\"': the result is "
                     "longer than 1024000 bytes");
}
