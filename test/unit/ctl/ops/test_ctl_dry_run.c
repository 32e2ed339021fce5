/* Checks that no write leaves the client during a dry run, and that large plans print briefly. */
#include <stdlib.h>
#include <string.h>

#include "common/model/legacy_text.h"
#include "ctl/client/methods.h"
#include "ctl/ops/dry_run.h"
#include "ctl/ops/image.h"
#include "ctl/ops/service.h"
#include "ctl/show/plan.h"
#include "proto/exchange.pb-c.h"
#include "test/lib/unit.h"

static struct arena arena;
static struct context context;
static struct dry_run run;
static int sent; /* calls that reached the transport */

/* Answers like a manager of 0.2.0 that is asked for a plan or for images. */
static int start(void *ctx, const struct client_wire *w, struct client_flight *f, struct err *e)
{
    (void)ctx;
    (void)e;
    sent++;
    f->done = f->answered = true;
    f->rc = w->method == SKEP__METHOD__METHOD_OBJECT_LIST
                ? err_set(&f->e, ERR_PROTO, "ObjectListRequest.kind: unknown value")
                : err_set(&f->e, ERR_UNSUPPORTED, "unknown method");
    f->e.reason = legacy_error_reason(f->e.message); /* as the RPC client does */
    return 0;
}

static uint64_t now_ms(void *ctx)
{
    (void)ctx;
    return 1;
}

static void setup(void)
{
    const struct client_transport t = { .start = start, .now_ms = now_ms, .name = "test" };

    sent = 0;
    context = (struct context){ .client = client_new(&t, 1000), .arena = &arena };
    dry_run_begin(&run, &context);
}

static void teardown(void)
{
    client_close(context.client);
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

/* Replaces the dry run's recorder, which needs a request of each method's own type. */
static int count_write(void *ctx, const struct client_request *r, ProtobufCMessage **ret,
                       struct err *e)
{
    (void)r, (void)ret, (void)e;
    ++*(int *)ctx;
    return 0;
}

/* This holds for a future method too, even if no row marks it as a mutation. */
TEST(only_reads_are_sent)
{
    const ProtobufCEnumDescriptor *methods = &skep__method__descriptor;
    Skep__ExchangeOpenRequest body = SKEP__EXCHANGE_OPEN_REQUEST__INIT;
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    const char *names = "";
    int recorded = 0;

    client_divert_writes(context.client, count_write, &recorded);
    request.method = arena_strdup(&arena, "POST");
    body.request = &request;
    for (unsigned i = 0; i < methods->n_values; i++) {
        const struct client_request r = { .method = (Skep__Method)methods->values[i].value,
                                          .body = &body.base };

        sent = recorded = 0;
        int rc = context_call(&context, &r, NULL, NULL);

        ck_assert_int_eq(recorded, (client_method(r.method)->flags & CALL_CHANGES) != 0);
        ck_assert_int_eq(rc == 0, recorded);
        if (sent > 0)
            names = arena_printf(&arena, "%s%s ", names, methods->values[i].name);
    }
    ck_assert_str_eq(names, "METHOD_OBJECT_GET METHOD_OBJECT_LIST METHOD_INFO METHOD_PLAN "
                            "METHOD_PROJECT_GET METHOD_FILE_VERSION_LIST ");
}

TEST(an_old_manager_is_named)
{
    struct err e = { 0 };

    ck_assert_int_eq(service_send_remove(&context, "web", &e), 0);
    ck_assert_int_eq(sent, 0);
    ck_assert_int_eq(dry_run_ask(&run, &e), -ERR_UNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(e.message, "too old for --dry-run"));
    ck_assert(run.unanswered);
    dry_run_end(&run);
    ck_assert_int_eq(service_send_remove(&context, "web", &e), -ERR_UNSUPPORTED);
    ck_assert_int_eq(sent, 2);
}

/* `compose up` looks for each image in the cluster before it asks for a plan. */
TEST(an_old_manager_has_no_images)
{
    struct cluster_image image;
    struct err e = { 0 };

    ck_assert_int_eq(image_find(&context, NULL, "web", &image, &e), -ERR_NOT_FOUND);
}

TEST(an_old_manager_has_no_volumes)
{
    struct objects volumes;
    struct err e = { 0 };

    ck_assert_int_eq(object_list(&context, SKEP__KIND__KIND_VOLUME, NULL, &volumes, &e),
                     -ERR_UNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(e.message, "too old to manage volumes"));
}

/* Every task is on a node of its own, and the very last one waits. */
static json_t *report_of(int service_count, int task_count)
{
    json_t *services = json_array();

    for (int s = 1; s <= service_count; s++) {
        json_t *tasks = json_array();

        for (int t = 1; t <= task_count; t++)
            (void)json_array_append_new(
                tasks, json_pack("{sssissss}", "Action", "start", "Slot", t, "Node",
                                 arena_printf(&arena, "n%d", t), "Waits",
                                 s == service_count && t == task_count ? "no room" : ""));
        (void)json_array_append_new(
            services, json_pack("{sssss{si}so}", "Name", arena_printf(&arena, "s%d", s), "Action",
                                "update", "TaskCounts", "Start", task_count, "Tasks", tasks));
    }
    return json_pack("{so}", "Services", services);
}

TEST_LOOP(a_large_plan_is_short_and_shows_what_waits, 0, 2)
{
    json_t *report = _i == 0 ? report_of(500, 2) : report_of(1, 1000);
    char *text = NULL;
    size_t size = 0, lines = 0;
    FILE *out = open_memstream(&text, &size);

    plan_print(out, report);
    ck_assert_int_eq(fclose(out), 0);
    for (size_t i = 0; i < size; i++)
        lines += text[i] == '\n';
    ck_assert_uint_le(lines, 40);
    ck_assert_ptr_nonnull(strstr(text, "would wait: no room"));
    ck_assert_ptr_nonnull(strstr(text, _i == 0 ? "470 more services" : "992 more tasks"));
    ck_assert_ptr_nonnull(strstr(text, "Tasks: 1000 to start"));
    free(text);
    json_decref(report);
}
