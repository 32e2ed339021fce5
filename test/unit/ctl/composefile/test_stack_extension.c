/* Checks what follows from a row in ctl/model/service_fields.c: its key of x-skep in both dialects,
 * and its line in `inspect --pretty`. */
#include <stdlib.h>
#include <string.h>

#include "ctl/commands.h"
#include "ctl/composefile/project.h"
#include "ctl/json/json.h"
#include "ctl/model/specs.h"
#include "ctl/show/pretty.h"
#include "test/lib/unit.h"

static struct ctl ctl;
static char *said;
static size_t said_size;
static const char *file_text;

static void set_up(void)
{
    commands_register();
    ctl = (struct ctl){ .out = stdout, .err = open_memstream(&said, &said_size) };
    ctl.globals = flags_new(cmd_global_flags(), NULL);
    ck_assert_int_eq(clearenv(), 0);
}

static void tear_down(void)
{
    (void)fclose(ctl.err);
    free(said);
    flags_free(ctl.globals);
    arena_deinit(&ctl.arena);
}

FIXTURE(set_up, tear_down);

static int read_file(struct arena *a, const char *path, const char **ret, struct err *e)
{
    (void)e;
    *ret = arena_strdup(a, strcmp(path, "/p/f") == 0 ? file_text : "");
    return 0;
}

static Skep__ServiceSpec *spec_in_stack(void)
{
    struct compose files = { .arena = &ctl.arena, .dir = "/p", .variables.get = getenv };
    Skep__ServiceSpec *spec = NULL;
    struct err e = { 0 };

    ck_assert_msg(compose_add(&files, "f", file_text, strlen(file_text), &e) == 0, "%s", e.message);
    const struct stack stack = { .ctl = &ctl, .name = "p", .file = files.root };

    ck_assert_msg(stack_service_spec(&stack, value_at(files.root, "services")->members,
                                     &(struct stack_additions){ 0 }, &spec, &e) == 0,
                  "%s", e.message);
    return spec;
}

static Skep__ServiceSpec *spec_in_project(void)
{
    struct project_options o = { .read_file = read_file };
    struct stack_plan plan = { 0 };
    struct project project;
    struct err e = { 0 };

    strings_add(&ctl.arena, &o.files, "/p/f");
    ck_assert_msg(project_load(&ctl, &o, &project, &e) == 0, "%s", e.message);
    ck_assert_msg(project_plan(&project, &plan, &e) == 0, "%s", e.message);
    return plan.services.items[0];
}

/* Returns a valid value of a row's option that is not its default. */
static const char *example(const struct field *f)
{
    if (strcmp(f->x_skep, "https") == 0)
        return "a.test:80";
    if (strcmp(f->x_skep, "https_redirect") == 0)
        return "[b.test=a.test]";
    if (strcmp(f->x_skep, "https_allow") == 0)
        return "10.0.0.0/8";
    if (strcmp(f->x_skep, "https_header") == 0)
        return "['A: b']";
    if (strcmp(f->x_skep, "backup_volume") == 0)
        return "[data=off]";
    if (strcmp(f->x_skep, "mirror") == 0)
        return "1G";
    if (f->words != NULL)
        return f->words[1].text;
    if (f->flag.kind == FLAG_BOOL)
        return strcmp(f->x_skep, "https_http2") == 0 ? "false" : "true";
    if (f->flag.kind == FLAG_DURATION)
        return "7m";
    if (f->flag.kind == FLAG_LIST)
        return strcmp(f->x_skep, "affinities") == 0 ? "[service==db]" : "[node.id==a]";
    bool is_cron = strcmp(f->x_skep, "schedule") == 0 ||
                   strcmp(f->x_skep, "backup_schedule") == 0 ||
                   strcmp(f->x_skep, "backup_drill") == 0;

    return is_cron ? "'@hourly'" : "7";
}

/* Returns the service's spec as JSON. Some settings are valid only beside others. */
static json_t *json_with(Skep__ServiceSpec *(*read)(void), const struct field *f, bool with_key)
{
    const char *key = f->x_skep;
    bool is_probe = strcmp(key, "ready_cmd") == 0 || strcmp(key, "ready_http") == 0 ||
                    strcmp(key, "ready_tcp") == 0;
    bool is_schedule = strcmp(key, "schedule") == 0;
    const char *setting = arena_printf(&ctl.arena, "%s: %s", key, example(f));

    if (!with_key)
        setting = is_schedule ? "schedule: '@daily'" : "";
    file_text = arena_printf(&ctl.arena,
                             "services: {web: {image: x, ports: ['81:80'], deploy: {mode: cron},\n"
                             "                 x-skep: {%s%s%s}}}\n"
                             "secrets: {'7': {external: true}}\n"
                             "configs: {'7': {external: true}}",
                             is_probe ? "" : "ready_tcp: 1, ",
                             is_schedule ? "" : "schedule: '@daily', ", setting);
    return json_service_spec(read());
}

static size_t check_rows(Skep__ServiceSpec *(*read)(void), const struct field *rows)
{
    size_t count = 0;

    for (const struct field *f = rows; f->key != NULL; f++) {
        if (f->fields != NULL)
            count += check_rows(read, f->fields);
        if (f->x_skep == NULL)
            continue;
        json_t *without = json_with(read, f, false), *with = json_with(read, f, true);

        (void)fflush(ctl.err);
        ck_assert_str_eq(said, "");
        ck_assert_msg(!json_equal(without, with), "%s changes nothing", f->x_skep);
        json_decref(without);
        json_decref(with);
        count++;
    }
    return count;
}

TEST(every_marked_row_is_a_key_of_both_dialects)
{
    ck_assert_uint_ge(check_rows(spec_in_stack, service_spec_fields), 25);
    ck_assert_uint_ge(check_rows(spec_in_project, service_spec_fields), 25);
}

TEST_LOOP(a_file_keeps_the_clients_address_on_its_ingress_ports, 0, 2)
{
    file_text = "services: {web: {image: x, x-skep: {publish_source: preserve}, ports:\n"
                "  ['81-82:81-82', '53:53/udp', {target: 90, published: 90, mode: host}]}}";
    const Skep__EndpointSpec *ep = (_i == 0 ? spec_in_stack : spec_in_project)()->endpoint;

    ck_assert_uint_eq(ep->n_ports, 4);
    for (size_t i = 0; i < ep->n_ports; i++)
        ck_assert_int_eq(ep->ports[i]->source, ep->ports[i]->target_port == 90
                                                   ? SKEP__SOURCE_POLICY__SOURCE_SNAT
                                                   : SKEP__SOURCE_POLICY__SOURCE_PRESERVE);
}

TEST(http2_is_off_on_or_left_to_the_leader)
{
    static const char *const settings[] = { "x-skep: {https: 'a.test:80', https_http2: %}",
                                            "deploy: {labels: {io.skep.https: 'a.test:80', "
                                            "io.skep.https-http2: '%'}}" };
    static const char *const values[] = { "false", "true", "" };
    static const int results[] = { SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER,
                                   SKEP__HTTPS_SPEC__HTTP2__HTTP2_ALWAYS,
                                   SKEP__HTTPS_SPEC__HTTP2__HTTP2_UNLESS_GIT };

    for (size_t s = 0; s < ARRAY_LEN(settings); s++) {
        const char *at = strchr(settings[s], '%');

        for (size_t v = 0; v < 2 + s; v++) {
            file_text = arena_printf(&ctl.arena, "services: {web: {image: x, %.*s%s%s}}",
                                     (int)(at - settings[s]), settings[s], values[v], at + 1);
            ck_assert_int_eq(spec_in_stack()->https->http2, results[v]);
            ck_assert_int_eq(spec_in_project()->https->http2, results[v]);
        }
    }
}

static const char *pretty_of(const char *settings)
{
    Skep__Service service = SKEP__SERVICE__INIT;

    file_text =
        arena_printf(&ctl.arena,
                     "services: {web: {image: x, deploy: {update_config: {order: stop-first}, "
                     "placement: {max_replicas_per_node: 1}}, x-skep: {%s}}}",
                     settings);
    service.spec = spec_in_project();
    service.spec->task->n_networks = 0; /* their names would be asked of a manager */
    pretty_service(&ctl, ctl.err, &service);
    (void)fflush(ctl.err);
    return said;
}

TEST(pretty_prints_labelled_rows)
{
    const char *text = pretty_of("strategy: binpack, affinities: [service==a, image==b], "
                                 "update_canary: 2, update_progress_deadline: 90s, "
                                 "rollback_progress_deadline: 1h");

    ck_assert_ptr_nonnull(strstr(text, "Placement:\n Strategy:\tbinpack\n"
                                       " Affinities:\t[service==a image==b]\n Max Replicas"));
    ck_assert_ptr_nonnull(
        strstr(text, "\n Progress deadline: 1m30s\n Canary:\t2\nRollbackConfig:"));
    ck_assert_ptr_nonnull(strstr(text, "\n Progress deadline: 1h0m0s\nContainerSpec:"));
}

TEST(pretty_omits_rows_that_are_not_set)
{
    const char *text = pretty_of("");

    ck_assert_ptr_nonnull(strstr(text, "Placement:\n Max Replicas"));
    ck_assert_ptr_nonnull(strstr(text, " Update order:      stop-first\nContainerSpec:"));
}

TEST_LOOP(a_top_level_volume_has_its_own_backup_schedule, 0, 2)
{
    file_text = "services: {a: {image: i, volumes: ['c:/c', 'c:/again', 'd:/d', 'e:/e', /f]}}\n"
                "volumes:\n"
                "  c: {x-skep: {backup: off}}\n"
                "  d: {external: true, x-skep: {backup: '0 1,13 * * *'}}\n"
                "  e:\n";
    const Skep__BackupSpec *backup = (_i == 0 ? spec_in_stack() : spec_in_project())->backup;

    ck_assert_uint_eq(backup->n_volumes, 2);
    ck_assert_str_eq(backup->volumes[0], "p_c=off");
    ck_assert_str_eq(backup->volumes[1], "d=0 1,13 * * *");
}

#define WEB "services:\n  web:\n    image: i\n"

static const struct {
    const char *file, *warning;
} doubtful[] = {
    { WEB "    deploy: {x-skep: {https_allow: 10.0.0.1}}",
      "f:4: services.web.deploy.x-skep has no" },
    { WEB "x-skep: {https: a.test:80}", "f:4: x-skep has no effect" },
    { WEB "networks: {n: {x-skep: {a: b}}}", "networks.n.x-skep has no effect" },
    { WEB "secrets: {s: {external: true, x-skep: {a: b}}}", "secrets.s.x-skep has no effect" },
    { WEB "    volumes: [{type: volume, target: /v, x-skep: {policy: wait}}]", "x-skep has no" },
    { WEB "    x-Skep: {}", "x-Skep has no effect; write x-skep" },
    { WEB "    x-sekp: {https: a.test:80}", "x-sekp has no effect; write x-skep" },
    { WEB "    x-skep: {schedule: 0 3 * *}", "schedule: the managers will refuse" },
    { WEB "    x-skep: {backup_volume: [v=@often]}", "backup_volume: the managers will refuse" },
    { WEB "volumes: {v: {x-skep: {backup: 0 25 * * *}}}", "the hour \"25\"" },
    { WEB "    x-skep: {backup_schedule: 'off'}\nvolumes: {v: {x-skep: {backup: '@daily'}}}",
      NULL },
    { WEB "x-skep-mirror: 20G", "x-skep-mirror has no effect" },
    { WEB "x-skep.mirror: 20G", "x-skep.mirror has no effect" },
    { WEB "x-skep-protect: true", "x-skep-protect has no effect; write \"x-skep: {protect: V" },
    { WEB "x-skep.protect: true", "x-skep.protect has no effect" },
    { WEB "x-Skep_protected: true", "write \"x-skep: {protect: V" },
    { WEB "    x-skep-protect: true", "VALUE}\" at the top of the file" },
    { WEB "x-sekp: {mirror: 1G, protected: true}", "x-sekp.protected has no effect" },
    { WEB "volumes: {v: {x-skep.sync: true}}", "write \"x-skep: {sync: V" },
    { WEB "x-skep-mirror-size: 20G\nx-skep-schedule: '@daily'", NULL },
    { WEB "    x-skep.https: a.test:80", "write \"x-skep: {https: VALUE}" },
    { WEB "x-skep: {mirror: 10M}", "mirror: the managers will refuse" },
    { WEB "    x-skep: {mirror: 17T}", "mirror: the managers will refuse" },
    { WEB "    x-skep: {https_header: ['A: b', 'A: c']}", "header: the managers will refuse" },
    { WEB "    x-step: {size: 1}\nx-skep-common: {https: a.test:80}", NULL },
};

TEST_LOOP(a_setting_without_effect_gets_a_warning, 0, 2 * ARRAY_LEN(doubtful))
{
    const char *warning = doubtful[_i / 2].warning;
    struct compose files = { .arena = &ctl.arena, .dir = "/p", .variables.get = getenv };
    struct project_options o = { .read_file = read_file };
    struct project project;
    struct err e = { 0 };

    file_text = doubtful[_i / 2].file;
    strings_add(&ctl.arena, &o.files, "/p/f");
    int rc = _i % 2 == 0 ? compose_add(&files, "f", file_text, strlen(file_text), &e)
                         : project_load(&ctl, &o, &project, &e);

    ck_assert_msg(rc == 0, "%s", e.message);
    compose_print_warnings(&files, ctl.err);
    ck_assert_int_eq(fflush(ctl.err), 0);
    ck_assert_msg(warning != NULL ? strstr(said, warning) != NULL : said[0] == '\0', "%s", said);
}
