/* The metrics of single services and nodes. */
#include "managerd/health/object_metrics.h"

#include <stdlib.h>
#include <string.h>

#include "common/rpc/rpc.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define DESIRED "skep_service_replicas_desired{service=\"web\",stack=\"\"} "
#define RUNNING "skep_service_replicas_running{service=\"web\",stack=\"\"} "
#define UPDATE "skep_service_update{service=\"web\",stack=\"\",state="
#define RUNS "desired_state=TASK_RUNNING status.state=TASK_RUNNING"
#define EXITED "desired_state=TASK_SHUTDOWN status.state=TASK_COMPLETE"
#define FAILED "desired_state=TASK_SHUTDOWN status.state=TASK_FAILED"
#define ON_FAILURE "spec.task.restart.condition=RESTART_ON_FAILURE"
#define STACK "spec.annotations.labels[0].key=com.docker.stack.namespace"

static struct fixture f;
static char *text;

static void setup(void)
{
    fixture_init(&f, 1);
}

static void teardown(void)
{
    fixture_deinit(&f);
    free(text);
    text = NULL;
}

static void add(void *object, const char *assignments)
{
    if (assignments != NULL)
        spec_set_all(object, &f.arena, assignments);
    ck_assert_msg(fixture_add(&f, object) == 0, "%s", f.e.message);
}

static void scrape(size_t rows, size_t tasks)
{
    const struct object_metrics_limits limits = { rows, tasks };
    size_t size;

    free(text);
    struct exposition x = { .out = open_memstream(&text, &size) };

    ck_assert_ptr_nonnull(x.out);
    object_metrics_write(&x, f.s, NULL, &limits, f.wall_ns);
    ck_assert_int_eq(fclose(x.out), 0);
}

static void has(const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "no %s in %.3000s", part, text);
}

static void lacks(const char *part)
{
    ck_assert_msg(strstr(text, part) == NULL, "%s in %.3000s", part, text);
}

/* The service has two replicas, and both tasks are in its first slot. */
static const struct service_case {
    const char *service, *tasks[2], *present, *absent;
} service_cases[] = {
    { NULL, { RUNS }, DESIRED "2\n", UPDATE },
    { NULL, { RUNS }, RUNNING "1\n", NULL },
    { NULL, { RUNS " status.unready=true" }, RUNNING "0\n", NULL },
    { NULL, { RUNS " node_id=lost" }, RUNNING "0\n", NULL },
    { "run_state=RUN_STOPPED update_status.state=PAUSED", { NULL }, DESIRED "0\n", UPDATE },
    { "spec.replicated_job.max_concurrent=1", { EXITED }, "skep_service_state{", DESIRED },
    { ON_FAILURE, { EXITED }, DESIRED "1\n", NULL },
    { ON_FAILURE, { FAILED }, DESIRED "2\n", NULL },
    { ON_FAILURE, { EXITED " attempt=1", FAILED " attempt=2" }, DESIRED "2\n", NULL },
    { ON_FAILURE, { EXITED " attempt=2", FAILED " attempt=1" }, DESIRED "1\n", NULL },
    { "spec.task.restart.condition=RESTART_ANY", { EXITED }, DESIRED "2\n", NULL },
    { "update_status.state=PAUSED", { NULL }, UPDATE "\"paused\"} 1\n", NULL },
    { "update_status.state=ROLLBACK_PAUSED", { NULL }, UPDATE "\"rollback_paused\"} 1\n", NULL },
    { "update_status.state=COMPLETED", { NULL }, NULL, UPDATE },
    { "update_status.state=PAUSED update_status.awaits_promotion=true",
      { NULL },
      UPDATE "\"awaiting_promotion\"} 1\n",
      "\"paused\"" },
    { STACK " spec.annotations.labels[0].value=a\"\\\n\xff",
      { NULL },
      "stack=\"a\\\"\\\\?"
      "?\"} 2\n",
      NULL },
};

FIXTURE(setup, teardown);

TEST_LOOP(services_report_replicas_and_updates, 0, ARRAY_LEN(service_cases))
{
    const struct service_case *c = &service_cases[_i];

    add(fixture_node(&f, "lost", "w1"), "status.state=NODE_DOWN");
    add(fixture_service(&f, "s1", "web", 2), c->service);
    for (size_t i = 0; i < ARRAY_LEN(c->tasks) && c->tasks[i] != NULL; i++)
        add(fixture_task(&f, i == 0 ? "t1" : "t2", "s1", 1), c->tasks[i]);
    scrape(10, 10);
    if (c->present != NULL)
        has(c->present);
    if (c->absent != NULL)
        lacks(c->absent);
}

TEST(nodes_report_their_state)
{
    add(fixture_node(&f, "n1", "w"), "status.state=NODE_READY description.disk_full=yes "
                                     "certificate_issued_at=5s certificate_expires_at=9s");
    add(fixture_node(&f, "n2", "w"), "status.state=NODE_DOWN description.disk_full=yes "
                                     "spec.availability=AVAILABILITY_DRAIN");
    add(fixture_service(&f, "s1", "web", 2), NULL);
    add(fixture_task(&f, "t1", "s1", 1), RUNS " node_id=n1");
    add(fixture_task(&f, "t2", "s1", 1), FAILED " node_id=n1");
    add(fixture_task(&f, "t3", "s1", 2), RUNS " node_id=n2");
    scrape(10, 10);
    has("skep_node_down{node=\"w\",node_id=\"n1\"} 0\n");
    has("skep_node_down{node=\"w\",node_id=\"n2\"} 1\n");
    has("skep_node_disk_full{node=\"w\",node_id=\"n1\"} 1\n");
    lacks("skep_node_disk_full{node=\"w\",node_id=\"n2\"}");
    has("skep_node_drained{node=\"w\",node_id=\"n2\"} 1\n");
    lacks("skep_node_drained{node=\"w\",node_id=\"n1\"}");
    has("skep_node_tasks_running{node=\"w\",node_id=\"n1\"} 1\n");
    has("skep_node_tasks_running{node=\"w\",node_id=\"n2\"} 0\n");
    has("issued_timestamp_seconds{node=\"w\",node_id=\"n1\"} 5\n");
    has("expiry_timestamp_seconds{node=\"w\",node_id=\"n1\"} 9\n");
    lacks("timestamp_seconds{node=\"w\",node_id=\"n2\"}");
}

TEST(limits_keep_what_has_a_problem)
{
    add(fixture_node(&f, "n1", "well"), "status.state=NODE_READY");
    add(fixture_node(&f, "n2", "lost"), "status.state=NODE_DOWN");
    add(fixture_service(&f, "s1", "app", 1), NULL);
    add(fixture_service(&f, "s2", "web", 2), NULL);
    add(fixture_task(&f, "t1", "s1", 1), RUNS);
    add(fixture_task(&f, "t2", "s2", 1), RUNS);
    scrape(1, 10);
    has(DESIRED "2\n");
    has("\"lost\"");
    lacks("\"app\"");
    lacks("\"well\"");
    has("omitted{kind=\"service\"} 1\nskep_metrics_omitted{kind=\"node\"} 1\n");
    scrape(10, 1);
    has("\"app\"");
    lacks("\"web\"");
    lacks("skep_node_tasks_running{");
    has("omitted{kind=\"service\"} 1\nskep_metrics_omitted{kind=\"node\"} 0\n");
}

TEST(the_longest_names_fit_into_a_message)
{
    char id[32], name[256];

    for (int i = 0; i <= OBJECT_METRICS_ROWS; i++) {
        (void)snprintf(id, sizeof(id), "%025d", i);
        (void)snprintf(name, sizeof(name), "%0200d", i);
        add(fixture_node(&f, id, name),
            "status.state=NODE_READY description.disk_full=yes "
            "spec.availability=AVAILABILITY_DRAIN certificate_issued_at=1798300000123456789 "
            "certificate_expires_at=1798300000123456789");
        Skep__Service *service = fixture_service(&f, id, name + 200 - 63, 1);

        spec_set(&service->base, &f.arena, STACK);
        service->spec->annotations->labels[0]->value = fixture_str(&f, name);
        add(service, "update_status.state=ROLLBACK_STARTED");
    }
    scrape(OBJECT_METRICS_ROWS, OBJECT_METRICS_TASKS);
    ck_assert_uint_lt(strlen(text), RPC_MESSAGE_BYTES_MAX - (512 << 10));
}

TEST(jobs_do_not_displace_services)
{
    add(fixture_service(&f, "s1", "batch", 1), "spec.replicated_job.total_completions=1");
    add(fixture_service(&f, "s2", "web", 1), NULL);
    add(fixture_task(&f, "t1", "s1", 0), FAILED);
    add(fixture_task(&f, "t2", "s2", 1), RUNS);
    scrape(10, 1);
    has(RUNNING "1\n");
    scrape(1, 10);
    has(RUNNING "1\n");
}
