/* Tests which calls to engines, and which images, viewers and deployers are allowed. */
#include <string.h>

#include "agentd/exchange/core/execs.h"
#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "managerd/access/core/engine.h"
#include "managerd/access/core/images.h"
#include "managerd/access/core/specs.h"
#include "managerd/store/levels.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define HALF "0123456789abcdef0123456789abcdef"
#define HEX HALF HALF
#define RESTORE "request.archive.restore=true request.archive.volume="

static struct fixture f;
static Skep__Grants *grants;
static Skep__ExchangeOpenRequest *req;
static struct exchange_target to;

static void add_service(const char *name, const char *stack, const char *container,
                        const char *more)
{
    Skep__Service *s = fixture_service(&f, name, name, 1);

    s->spec =
        spec_service(&f.arena, name,
                     arena_printf(&f.arena,
                                  "replicated.replicas=1 annotations.labels[0].key=" STACK_LABEL
                                  " annotations.labels[0].value=%s %s",
                                  stack, more));
    ck_assert_int_eq(fixture_add(&f, s), 0);
    Skep__Task *t = fixture_task(&f, container, name, 1);

    spec_set_all(&t->base, &f.arena,
                 arena_printf(&f.arena, "node_id=new status.container.container_id=%s", container));
    ck_assert_int_eq(fixture_add(&f, t), 0);
}

static Skep__Image *image_of(const char *name, const char *stack)
{
    Skep__Image *m = MESSAGE_NEW(&f.arena, image);

    m->id = fixture_str(&f, name);
    m->name = arena_printf(&f.arena, "%s:latest", name);
    m->reference = image_name_reference(&f.arena, m->name, HEX);
    m->stack = fixture_str(&f, stack);
    return m;
}

static void add_node(const char *name, uint32_t level)
{
    Skep__Node *n = fixture_node(&f, name, name);

    n->status->state = SKEP__NODE_STATE__NODE_READY;
    n->description->feature_level = level;
    ck_assert_int_eq(fixture_add(&f, n), 0);
}

static void begin(void)
{
    fixture_init(&f, 1);
    grants = MESSAGE_NEW(&f.arena, grants);
    spec_set(&grants->base, &f.arena, "stacks[0]=shop");
    add_node("new", LEVEL_5);
    add_node("old", LEVEL_4);
    add_service("shop_web", "shop", "aaaa", "");
    add_service("shop_x_db", "shop_x", "bbbb", "task.container.image=shop-used:1");
    add_service("shop_root", "shop", "cccc", "task.container.cap_add[0]=CAP_SYS_ADMIN");
    ck_assert_int_eq(fixture_add(&f, image_of("shop-web", "shop")), 0);
    ck_assert_int_eq(fixture_add(&f, image_of("given", "shop")), 0);
    ck_assert_int_eq(fixture_add(&f, image_of("shop-x-db", "shop-x")), 0);
}

/* In the path, "$" stands for a temporary tag of shop, and "!" for one of another stack. */
static int open_as(const Skep__Grants *as, const char *method, const char *path, const char *more)
{
    const struct engine_access who = { f.s, &f.arena, as };
    const char *mark = strpbrk(path, "$!");

    if (mark != NULL)
        path = arena_printf(&f.arena, "%.*s%s" HALF "%s", (int)(mark - path), path,
                            image_name_build_prefix(&f.arena, *mark == '$' ? "shop" : "blog"),
                            mark + 1);
    req = MESSAGE_NEW(&f.arena, exchange_open_request);
    spec_set_all(&req->base, &f.arena,
                 arena_printf(&f.arena, "node=new request.method=%s request.path=%s %s", method,
                              path, more));
    return access_open_exchange(&who, req, &to, &f.e);
}

enum { YES = 0, NO = -ERR_PERMISSION, HIDDEN = -ERR_NOT_FOUND };

static const struct {
    int deployer, viewer;
    const char *method, *path, *more;
} calls[] = {
    { YES, NO, "POST", "/containers/{container}/exec", "node= container=shop_web.1" },
    { YES, NO, "PUT", "/containers/aaaa/archive?path=/", "" },
    { YES, NO, "GET", "/containers/aaaa/archive?path=/", "" },
    { HIDDEN, NO, "POST", "/containers/bbbb/exec", "" },
    { HIDDEN, NO, "POST", "/containers/bbbb/exec", "node= container=shop_web.1" },
    { HIDDEN, YES, "GET", "/containers/bbbb/json", "" },
    { HIDDEN, YES, "GET", "/containers/json", "" },
    { HIDDEN, NO, "GET", "/containers/{container}/json", "container=bbbb/export?" },
    { NO, NO, "GET", "/distribution/{container}/json", "container=x" },
    { NO, NO, "GET", "/containers/aaaa%2F..%2Fbbbb/json", "" },
    { NO, NO, "POST", "/containers/cccc/exec", "" },
    { -ERR_PRECONDITION, NO, "POST", "/containers/aaaa/forward?port=1", "" }, /* an older agent */
    { HIDDEN, NO, "POST", "/containers/bbbb/forward?port=1", "" },
    { NO, NO, "POST", "/containers/cccc/forward?port=1", "" },
    { NO, NO, "POST", "/containers/cccc/attach", "" },
    { NO, NO, "GET", "/containers/cccc/archive?path=/", "" },
    { YES, YES, "GET", "/containers/cccc/stats", "" },
    { YES, YES, "GET", "/containers/aaaa/top", "" },
    { NO, NO, "GET", "/containers/aaaa/top?ps_args=e", "" },
    { NO, NO, "POST", "/containers/aaaa/update", "" },
    { NO, NO, "POST", "/containers/create", "" },
    { NO, NO, "POST", "/v1.41/exec/1/start", "" },
    { NO, NO, "POST", "/exec%2F1/start", "" },
    { NO, NO, "POST", "/exec/1/start", "node=old" },
    { NO, YES, "GET", "/version", "node=old" },
    { NO, NO, "GET", "/version", "request.archive.volume=data" },
    { YES, NO, "POST", "/", RESTORE "shop_folder.data.01234567" },
    { NO, NO, "POST", "/", RESTORE "shop_folder.data.01234567 request.archive.host_path=/srv" },
    { NO, NO, "POST", "/", RESTORE "shop_folder.data.01234567 request.archive.snapshot.path=a" },
    { NO, NO, "POST", "/", RESTORE "shop_x_folder.data.01234567" },
    { NO, NO, "POST", "/", RESTORE "shop_data" },
    { HIDDEN, NO, "POST", "/", "request.archive.host_path=/srv" },
    { NO, NO, "POST", "/", "request.archive.volume=shop_folder.data.01234567" },
    { YES, NO, "POST", "/build?t=$&version=1&memory=0&ulimits=null&cgroupparent=", "" },
    { NO, NO, "POST", "/build?t=$&networkmode=host", "" },
    { NO, NO, "POST", "/build?%6eetworkmode=container:bbbb", "" },
    { NO, NO, "POST", "/build?q=1;networkmode=host", "" },
    { NO, NO, "POST", "/build?t=$&t=nginx", "" },
    { NO, NO, "POST", "/build?t=!", "" },
    { NO, NO, "POST", "/build?version=2", "" },
    { YES, NO, "POST", "/build?cachefrom=%5B%5D", "" },
    { NO, NO, "POST", "/build?cachefrom=%5B%22x%22%5D", "" },
    { NO, NO, "POST", "/build?remote=x", "" },
    { YES, NO, "POST", "/skep/checks/shop_web/aaaa", "" },
    { NO, NO, "POST", "/skep/checks/shop_x_db/bbbb", "" },
    { NO, NO, "POST", "/grpc", "" },
    { NO, NO, "POST", "/session", "" },
    { NO, NO, "POST", "/images/load", "" },
    { NO, NO, "POST", "/images/create?fromSrc=-&repo=nginx", "" },
    { YES, NO, "POST", "/images/$/tag?repo=skep.internal/shop-web&tag=" HEX, "" },
    { NO, NO, "POST", "/images/!/tag?repo=skep.internal/shop-web&tag=" HEX, "" },
    { NO, NO, "POST", "/images/$/tag?repo=skep.internal/shop-x-db&tag=" HEX, "" },
    { NO, NO, "POST", "/images/$/tag?repo=nginx&tag=1", "" },
    { YES, NO, "DELETE", "/images/$", "" },
    { NO, NO, "DELETE", "/images/nginx", "" },
    { HIDDEN, YES, "GET", "/images/skep.internal/shop-x-db:" HEX "/json", "" },
    { NO, NO, "GET", "/images/nginx/get", "" },
    { NO, NO, "POST", IMAGE_FETCH_PATH "skep.internal/shop-x-db:latest@sha256:" HEX, "" },
    { NO, NO, "DELETE", "/volumes/shop_data", "" },
    { YES, YES, "GET", "/skep/services/shop_web/", "" },
    { NO, YES, "GET", "/skep/services/shop_x_db/", "" },
};

TEST(each_role_has_its_calls)
{
    begin();
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        int deployer = open_as(grants, calls[i].method, calls[i].path, calls[i].more);

        ck_assert_msg(deployer == calls[i].deployer, "deployer, %s: %d %s", calls[i].path, deployer,
                      f.e.message);
        int viewer = open_as(NULL, calls[i].method, calls[i].path, calls[i].more);

        ck_assert_msg(viewer == calls[i].viewer, "viewer, %s: %d", calls[i].path, viewer);
    }
    fixture_deinit(&f);
}

TEST(an_image_that_another_project_has_built_again_can_be_fetched_but_not_tagged)
{
    begin();
    Skep__Image *m = fixture_edit(&f, SKEP__KIND__KIND_IMAGE, "shop-web");

    spec_set_all(&m->base, &f.arena, "stack=try projects[0]=try projects[1]=shop");
    ck_assert_int_eq(fixture_update(&f, m), 0);
    ck_assert_int_eq(open_as(grants, "GET", "/images/skep.internal/shop-web:" HEX "/json", ""),
                     YES);
    ck_assert_int_eq(
        open_as(grants, "POST", IMAGE_FETCH_PATH "skep.internal/shop-web:latest@sha256:" HEX, ""),
        YES);
    ck_assert_int_eq(
        open_as(grants, "POST", "/images/$/tag?repo=skep.internal/shop-web&tag=" HEX, ""), NO);
    fixture_deinit(&f);
}

TEST(the_agent_gets_only_what_was_checked)
{
    begin();
    ck_assert_int_eq(
        open_as(grants, "POST", "/containers/shop_web.1/exec",
                "node=old lookup_image=private request.stacks[0]=blog request.upgrade=true "
                "request.has_body=true request.headers[0].name=content-type "
                "request.headers[0].value=application/x-www-form-urlencoded"),
        0);
    ck_assert_str_eq(req->node, "new");
    ck_assert_str_eq(req->lookup_image, "");
    ck_assert_str_eq(req->request->path, "/containers/aaaa/exec");
    ck_assert_str_eq(req->request->stacks[0], "shop");
    ck_assert(!req->request->upgrade);
    ck_assert_uint_eq(req->request->n_headers, 1);
    ck_assert_str_eq(req->request->headers[0]->value, "application/json");
    grants->n_stacks = 0;
    ck_assert_int_eq(open_as(grants, "POST", "/exec/1/start", ""), NO);
    fixture_deinit(&f);
}

TEST(a_hidden_task_is_told_from_an_absent_one)
{
    begin();
    ck_assert_int_eq(open_as(grants, "POST", "/containers/bbbb/exec", ""), HIDDEN);
    ck_assert_pstr_eq(to.task_id, "bbbb");
    ck_assert_int_eq(open_as(grants, "POST", "/containers/dddd/exec", ""), HIDDEN);
    ck_assert_pstr_eq(to.task_id, "");
    fixture_deinit(&f);
}

TEST(running_tasks_follow_their_service_to_another_stack)
{
    begin();
    Skep__Service *s = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, "shop_web");

    spec_set(&s->spec->base, &f.arena, "annotations.labels[0].value=blog");
    ck_assert_int_eq(fixture_update(&f, s), 0);
    ck_assert_int_eq(open_as(grants, "POST", "/containers/aaaa/exec", ""), HIDDEN);
    fixture_deinit(&f);
}

TEST(a_deployer_records_only_its_own_names)
{
    static const struct {
        int rc;
        const char *name, *stack;
    } images[] = {
        { YES, "shop-web", "shop" },  { YES, "shop-new", "shop" },  { YES, "given", "shop" },
        { NO, "shop-new", "" },       { NO, "blog-web", "blog" },   { NO, "postgres", "shop" },
        { NO, "shop-x-db", "shop" },  { NO, "shop-used", "shop" },  { NO, "shop-a/b", "shop" },
        { NO, "shop-x-new", "shop" }, { NO, "shop_x-new", "shop" }, { YES, "shop-xy", "shop" },
    };

    begin();
    for (size_t i = 0; i < ARRAY_LEN(images); i++) {
        int rc = access_check_image(f.s, grants, image_of(images[i].name, images[i].stack), &f.e);

        ck_assert_msg(rc == images[i].rc, "%s: %d", images[i].name, rc);
    }
    fixture_deinit(&f);
}

TEST(a_deployer_uses_only_the_execs_of_its_stacks)
{
    static const char *const paths[] = { "/exec/11/start", "/exec/22/start", "/exec/1/start",
                                         "/exec/111/start" };
    struct execs x = { 0 };

    begin();
    execs_add(&x, "shop", "{\"Id\":\"11\"}");
    execs_add(&x, "blog", "{\"Id\":\"22\"}");
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        ck_assert_int_eq(open_as(grants, "POST", paths[i], ""), 0);
        ck_assert_int_eq(execs_check(&x, req->request, &f.e), i == 0 ? YES : HIDDEN);
    }
    execs_deinit(&x);
    fixture_deinit(&f);
}

TEST(a_claimed_digest_opens_no_other_image)
{
    begin();
    Skep__Service *s = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, "shop_web");

    s->spec->task->container->image = image_of("shop-web", "")->reference;
    ck_assert_int_eq(access_check_spec(f.s, grants, s->spec, NULL, &f.e), YES);
    s->spec->task->container->image = image_of("shop-x-db", "")->reference;
    ck_assert_int_eq(access_check_spec(f.s, grants, s->spec, NULL, &f.e), NO);
    fixture_deinit(&f);
}
