/* Which services of a file get its mirror, and what a deployment says about that. */
#include <stdlib.h>
#include <string.h>

#include "ctl/commands.h"
#include "ctl/composefile/project.h"
#include "ctl/model/specs.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/stack/mirrors.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define TOP "x-skep: {mirror: 2G}\n"
#define VOLUMES                                                                                    \
    "\nvolumes: {v: , off: {x-skep: {mirror: false}}, cache: {x-skep: {policy: fresh}}, "          \
    "nfs: {driver_opts: {type: nfs, device: ':/x'}}}\n"
#define SERVICE(keys) "services: {a: {image: x, " keys "}}" VOLUMES
#define DATA "volumes: ['v:/d']"
#define PINNED DATA ", deploy: {placement: {constraints: [node.hostname==m1]}}"
#define assert_has(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", text)

static struct ctl c;
static char *said;
static size_t said_size;
static const char *texts[2];
static struct deployment d;
static struct err e;

static void set_up(void)
{
    commands_register();
    c = (struct ctl){ .out = stdout, .err = open_memstream(&said, &said_size) };
    c.globals = flags_new(cmd_global_flags(), NULL);
    d = (struct deployment){ 0 };
    ck_assert_int_eq(setenv("SIZE", "3G", 1), 0);
}

static void tear_down(void)
{
    (void)fclose(c.err);
    free(said);
    flags_free(c.globals);
    arena_deinit(&c.arena);
}

FIXTURE(set_up, tear_down);

static int read_file(struct arena *a, const char *path, const char **ret, struct err *why)
{
    (void)why;
    *ret = arena_strdup(a, strcmp(path, "/p/0") == 0   ? texts[0]
                           : strcmp(path, "/p/1") == 0 ? texts[1]
                                                       : "");
    return 0;
}

static int plan_project(void)
{
    struct project_options o = { .read_file = read_file };
    struct project *p = ARENA_NEW(&c.arena, struct project);

    strings_add(&c.arena, &o.files, "/p/0");
    if (texts[1] != NULL)
        strings_add(&c.arena, &o.files, "/p/1");
    int rc = project_load(&c, &o, p, &e);

    return rc < 0 ? rc : project_plan(p, &d.plan, &e);
}

static int plan_stack(void)
{
    struct compose files = { .arena = &c.arena, .dir = "/p", .variables.get = getenv };
    Skep__ServiceSpec *spec = NULL;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(texts) && texts[i] != NULL; i++)
        rc = compose_add(&files, "f", texts[i], strlen(texts[i]), &e);
    compose_print_warnings(&files, c.err);
    d.plan.stack = (struct stack){ .ctl = &c, .name = "p", .file = files.root };
    if (rc == 0)
        rc = stack_service_spec(&d.plan.stack, value_at(files.root, "services")->members,
                                &(struct stack_additions){ 0 }, &spec, &e);
    LIST_ADD(&c.arena, d.plan.services.count, d.plan.services.items, spec);
    return rc;
}

static int plan(bool stack, const char *text, const char *override)
{
    texts[0] = text;
    texts[1] = override;
    d.plan = (struct stack_plan){ 0 };
    int rc = stack ? plan_stack() : plan_project();

    if (rc == 0) {
        stack_mirrors_leave_pinned(&d);
        rc = stack_mirrors_choose(&d, &e);
    }
    if (rc == 0)
        stack_mirrors_announce(&d);
    ck_assert_int_eq(fflush(c.err), 0);
    return rc;
}

static const char *wish(void)
{
    const Skep__ServiceSpec *spec = d.plan.services.items[0];

    return spec->mirror != NULL ? arena_printf(&c.arena, "%s:%u", mirror_name_of_spec(spec),
                                               (unsigned)(spec->mirror->size_bytes >> 30))
                                : "";
}

static void *add(struct objects *list, const char *assignments)
{
    Skep__Object *o = ARENA_NEW(&c.arena, Skep__Object);

    skep__object__init(o);
    spec_set_all(&o->base, &c.arena, assignments);
    LIST_ADD(&c.arena, list->count, list->items, o);
    return o->service;
}

static void deploy(void)
{
    d.there = (struct objects){ 0 };
    ((Skep__Service *)add(&d.there, "service.id=s"))->spec = d.plan.services.items[0];
}

static const struct {
    const char *text, *override, *in_project, *in_stack, *says;
} cases[] = {
    { TOP SERVICE(DATA), NULL, "p:2", "p:2", "p_a gets the mirror p of 2GiB\n" },
    { "x-skep: {mirror: '${SIZE}'}\n" SERVICE(DATA), NULL, "p:3", "p:3", "3GiB" },
    { SERVICE(DATA), TOP, "p:2", "p:2", "2GiB" },
    { TOP SERVICE(DATA), "x-skep: {mirror: false}", "", "", "" },
    { TOP SERVICE(DATA ", x-skep: {mirror: 5G}"), NULL, "p_a:5", "p_a:5", "mirror p_a of 5GiB" },
    { TOP SERVICE(DATA ", x-skep: {mirror: false}"), "services: {a: {x-skep: {rebalance: auto}}}",
      "", "", "" },
    { TOP SERVICE(DATA ", x-skep: {volume_policy: fresh}"), NULL, "", "", "has the policy fresh" },
    { TOP SERVICE("volumes: ['cache:/c'], deploy: {replicas: 2}"), NULL, "", "p:2", "p_a" },
    { TOP SERVICE(DATA ", deploy: {mode: global}"), NULL, "", "", "own volumes on every host" },
    { TOP SERVICE(PINNED), NULL, "", "", "p_a, because it has the constraint node.hostname==m1" },
    { SERVICE(DATA), "volumes: {v: {x-skep: {mirror: true}}}", "", "", "true\", but no size" },
    { "x-skep: {mirror: 2Gi}\n" SERVICE(DATA), NULL, "p:2", "p:2", "of 2GiB" },
    { "x-skep: {mirror: no}\n" SERVICE(DATA), "volumes: {v: {x-skep: {mirror: no}}}", "", "", "" },
    { SERVICE(DATA ", x-skep: {https: 'a.test:80', https_sticky: yes}"), NULL, "", "", "" },
    { SERVICE(DATA ", x-skep: {backup_dump: x}"), "services: {a: {x-skep: {ready_tcp: 80}}}", "",
      "", "drops backup_dump" },
    { SERVICE(DATA ", x-skep: {backup_dump: x}"),
      "services: {a: {x-skep: !override {ready_tcp: 80}}}", "", "", "" },
    /* Only a project keeps the volumes of an image. */
    { TOP SERVICE("volumes: ['off:/d', 'cache:/c']"), NULL, "p:2", "", "p_cache of p_a has" },
    { TOP SERVICE("volumes: ['nfs:/d']"), NULL, "p:2", "", "p_nfs of p_a has a driver" },
    { TOP SERVICE("volumes: ['/srv/x:/d']"), NULL, "p:2", "", "/srv/x of p_a is a path" },
    { TOP SERVICE("volumes: ['/d'], deploy: {replicas: 2}"), NULL, "", "", "Not mirrored: " },
};

TEST_LOOP(a_file_gives_its_mirror_to_the_services_with_data, 0, 2 * ARRAY_LEN(cases))
{
    size_t at = (size_t)_i / 2;
    bool stack = _i % 2 == 1;

    ck_assert_msg(plan(stack, cases[at].text, cases[at].override) == 0, "%s %s", e.message, said);
    ck_assert_str_eq(wish(), stack ? cases[at].in_stack : cases[at].in_project);
    assert_has(said, cases[at].says);
    if (cases[at].says[0] == '\0')
        ck_assert_str_eq(said, "");
}

TEST(the_managers_judge_a_constraint_on_mirrored_data)
{
    ck_assert_int_eq(plan(false, TOP SERVICE(PINNED), "services: {b: {image: x, " DATA "}}"), 0);
    ck_assert_str_eq(wish(), "p:2");
    deploy();
    ck_assert_int_eq(plan(false, TOP SERVICE(PINNED), NULL), 0);
    ck_assert_str_eq(wish(), "p:2");
}

TEST_LOOP(a_size_is_needed, 0, 4)
{
    const char *text =
        _i < 2 ? "x-skep: {mirror: true}\n" SERVICE(DATA) : "x-skep:\n  mirror:\n" SERVICE(DATA);

    ck_assert_int_eq(plan(_i % 2 == 1, text, NULL), -ERR_INVALID);
    assert_has(arena_printf(&c.arena, "%s%s", said, e.message), "such as 20G");
}

TEST(a_misspelled_line_is_named)
{
    ck_assert_int_eq(plan(false, "x-skep: {miror: 2G}\n" SERVICE(DATA), NULL), 0);
    assert_has(said, "x-skep.miror has no effect, so it mirrors NO DATA");
    ck_assert_int_eq(plan(false, "x-skep: 2G\n" SERVICE(DATA), NULL), 0);
    assert_has(said, "x-skep has no effect; the top of a file takes only \"x-skep: {mirror: SIZE}");
}

TEST_LOOP(a_size_needs_its_unit, 0, 3)
{
    const char *const files[] = { "x-skep: {mirror: 1}\n" SERVICE(DATA),
                                  "x-skep: {mirror: 0.4}\n" SERVICE(DATA),
                                  SERVICE(DATA ", x-skep: {mirror: 20}") };

    ck_assert_int_eq(plan(false, files[_i], NULL), -ERR_INVALID);
    assert_has(arena_printf(&c.arena, "%s%s", said, e.message), "lacks its unit");
    ck_assert_int_eq(plan(false, "x-skep: {mirror: 2147483648}\n" SERVICE(DATA), NULL), 0);
    ck_assert_int_eq(plan(false, "x-skep: {mirror: 0}\n" SERVICE(DATA), NULL), 0);
}

TEST_LOOP(a_bad_setting_of_a_volume_is_blamed_on_its_own_line, 0, 4)
{
    const char *over = _i < 2 ? "\n\nvolumes: {v: {x-skep: {mirror: 1G}}}"
                              : "\n\nvolumes: {v: {x-skep: {polcy: wait}}}";

    ck_assert_int_eq(plan(_i % 2 == 1, SERVICE(DATA), over), -ERR_INVALID);
    assert_has(arena_printf(&c.arena, "%s%s", said, e.message), ":3: volumes.v.x-skep: ");
}

TEST(changes_are_announced_and_no_mirror_ends_by_accident)
{
    ck_assert_int_eq(plan(false, SERVICE(DATA), NULL), 0);
    deploy();
    ck_assert_int_eq(plan(false, TOP SERVICE(DATA), NULL), 0);
    assert_has(said, "its data moves there");
    deploy();
    ck_assert_int_eq(plan(false, "x-skep: {mirror: 4G}\n" SERVICE(DATA), NULL), 0);
    assert_has(said, "Mirror p grows to 4GiB");
    ck_assert_int_eq(plan(false, SERVICE(DATA), NULL), 0);
    assert_has(said, "Warning: p_a leaves the mirror p");
    ck_assert_int_eq(
        plan(false, TOP SERVICE(DATA ", deploy: {labels: {" BINDS_LABEL_HOSTNAME ": m1}}"), NULL),
        -ERR_PRECONDITION);
    assert_has(e.message, "because it is bound to m1");
}

static const struct {
    const char *sent, *wish;
} updates[] = {
    { "{}", "p:2" },
    { "{\"VolumeMirror\": {\"SizeBytes\": 0}}", "" },
    { "{\"VolumeMirror\": {\"Name\": \"p\", \"SizeBytes\": 4294967296}}", "p:4" },
};

TEST_LOOP(only_a_client_that_names_the_mirror_changes_it, 0, ARRAY_LEN(updates))
{
    json_auto_t *sent = json_loads(updates[_i].sent, 0, NULL);
    Skep__ServiceSpec spec = SKEP__SERVICE_SPEC__INIT;

    ck_assert_int_eq(plan(true, TOP SERVICE(DATA), NULL), 0);
    ck_assert_int_eq(fields_read(&c.arena, sent, service_spec_fields, &spec.base, &e), 0);
    fields_keep_extensions(sent, service_spec_fields, &d.plan.services.items[0]->base, &spec.base);
    d.plan.services.items[0]->mirror = spec.mirror;
    ck_assert_str_eq(wish(), updates[_i].wish);
}

/* ---- afterwards ---- */

#define SIDE(n, name)                                                                              \
    " mirror.sides[" #n "].node_id=" name " mirror.sides[" #n "].hostname=" name                   \
    " mirror.sides[" #n "].state=CURRENT mirror.sides[" #n "].whole=true"
#define MOVE "volume.operation.type=MOVE volume.operation.target_mirror_id=m"
#define FAILED "volume.last_move.target_mirror_id=m volume.last_move.error=oops "

static const struct {
    const char *volume, *second, *says;
    bool lacking, moving, failed;
} states[] = {
    { "volume.mirror_id=m", "READY", "mirror p would survive the loss of a host", false, false,
      false },
    { "volume.mirror_id=m", "DISCONNECTED", "has only one copy: node n2", false, false, false },
    { "volume.mirror_id=m", "DOWN", "has only one copy: node n2 is down", false, false, false },
    { MOVE, "READY", "p_v is not mirrored until it has moved", true, true, false },
    { "volume.mirror_error=full", "READY", "its mirror: full", true, false, true },
    { FAILED "volume.last_move.started_at=9", "READY", "its mirror: oops", true, false, true },
    { FAILED "volume.last_move.started_at=1", "READY", "until it has moved", true, false, false },
};

TEST_LOOP(only_data_on_two_hosts_is_called_safe, 0, ARRAY_LEN(states))
{
    struct stack_mirrors_facts f = { .since_ns = 5 };

    ck_assert_int_eq(plan(false, TOP SERVICE(DATA), NULL), 0);
    deploy();
    f.view.services = d.there;
    (void)add(&f.view.nodes, "node.id=n1 node.status.state=NODE_READY");
    (void)add(&f.view.nodes,
              arena_printf(&c.arena, "node.id=n2 node.status.state=NODE_%s", states[_i].second));
    (void)add(&f.view.mirrors, "mirror.id=m mirror.spec.annotations.name=p mirror.formatted=true "
                               "mirror.active_node_id=n1" SIDE(0, "n1") SIDE(1, "n2"));
    (void)add(&f.volumes, arena_printf(&c.arena,
                                       "volume.spec.annotations.name=p_v volume.holder.node_id=n1 "
                                       "volume.claims[0].service=p_a %s",
                                       states[_i].volume));
    const struct stack_mirrors_state s = stack_mirrors_judge(&c.arena, &f);

    ck_assert_uint_eq(s.lines.count, 1);
    assert_has(s.lines.items[0], states[_i].says);
    ck_assert_ptr_null(strstr(s.lines.items[0], "data on")); /* scripts get the words of 0.6.0 */
    ck_assert(s.lacking == states[_i].lacking && s.moving == states[_i].moving);
    ck_assert((s.error != NULL) == states[_i].failed);
    spec_set_all(&f.view.mirrors.items[0]->base, &c.arena,
                 "mirror.meta.version=9 mirror.used_bytes=9 mirror.sides[0].stamp.count=9");
    ck_assert_uint_eq(stack_mirrors_judge(&c.arena, &f).stage, s.stage);
    f.view.mirrors.items[0]->mirror->unsynced_bytes++;
    ck_assert_uint_ne(stack_mirrors_judge(&c.arena, &f).stage, s.stage);
}
