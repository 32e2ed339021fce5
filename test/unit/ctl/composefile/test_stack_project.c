/* Compose projects from their files to the model, and what a bad project is told. Each project in
 * test/data/compose has its model in expected.yml, which test/compat/compose_model.py shows to be
 * that of Compose; STACK_REWRITE=1 writes it anew. */
#include "ctl/composefile/project.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "ctl/json/json.h"
#include "ctl/composefile/project_internal.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static char *dir;
static char start[PATH_MAX];
static struct result result;
static struct arena arena;

static void set_up(void)
{
    ck_assert_ptr_nonnull(getcwd(start, sizeof(start)));
    dir = tmpdir_new();
    ck_assert_int_eq(chdir(dir), 0);
    ck_assert_int_eq(mkdir("shop", 0700), 0);
    ck_assert_int_eq(chdir("shop"), 0);
    ck_assert_int_eq(clearenv(), 0);
}

static void tear_down(void)
{
    ck_assert_int_eq(chdir(start), 0);
    tmpdir_remove(dir);
    result_free(&result);
    arena_deinit(&arena);
}

static void write_bytes(const char *path, const char *bytes, size_t size)
{
    FILE *f = fopen(path, "we");

    ck_assert_ptr_nonnull(f);
    ck_assert_uint_eq(fwrite(bytes, 1, size, f), size);
    ck_assert_int_eq(fclose(f), 0);
}

static void write_file(const char *path, const char *text)
{
    write_bytes(path, text, strlen(text));
}

/* Runs ctl with the words of a line. */
static int run(const char *line)
{
    struct strings words = { 0 };

    ck_assert_int_eq(parse_words(&arena, line, &words, NULL), 0);
    LIST_ADD(&arena, words.count, words.items, NULL);
    result_free(&result);
    result = fake_run(NULL, (const char *const *)words.items);
    return result.status;
}

#define assert_has(text, part)                                                                     \
    ck_assert_msg(strstr(text, part) != NULL, "no %s in:\n%.3000s", part, text)

static const char *replaced(const char *text, const char *old, const char *new)
{
    for (const char *at = strstr(text, old); at != NULL; at = strstr(text, old))
        text = arena_printf(&arena, "%.*s%s%s", (int)(at - text), text, new, at + strlen(old));
    return text;
}

/* ---- the model ---- */

static const char *const projects[] = { "keys", "merged", "reused", "variables" };

FIXTURE(set_up, tear_down);

TEST_LOOP(the_model_is_that_of_compose, 0, ARRAY_LEN(projects))
{
    const char *data = arena_printf(&arena, "%s/test/data/compose", start);
    CLEANUP_BUF struct buf expected = BUF_INIT(1 << 20);

    ck_assert_int_eq(chdir(arena_printf(&arena, "%s/%s", data, projects[_i])), 0);
    ck_assert_int_eq(setenv("HOME", "/home/me", 1), 0);
    ck_assert_msg(run("compose config") == 0, "%s", result.err);
    const char *model = replaced(result.out, data, "/DATA");

    if (getenv("STACK_REWRITE") != NULL)
        write_file("expected.yml", model);
    ck_assert_int_eq(buf_read_file(&expected, "expected.yml", NULL), 0);
    ck_assert_msg(strcmp(model, buf_str(&expected)) == 0, "%s differs:\n%.3000s", projects[_i],
                  model);
    /* The output is a Compose file with the same meaning. */
    const char *printed = arena_strdup(&arena, result.out);

    ck_assert_int_eq(chdir(start), 0);
    ck_assert_int_eq(chdir(dir), 0);
    write_file("again.yml", printed);
    ck_assert_msg(
        run("compose -f again.yml --profile on --profile absent config --no-consistency") == 0,
        "%s", result.err);
    ck_assert_msg(strcmp(result.out, printed) == 0, "%.3000s", result.out);
}

static const struct {
    const char *env, *line, *out;
} selections[] = {
    { "", "compose config --services", "db\nweb\n" },
    { "", "compose config --images", "db\nshop-web\n" },
    { "", "compose config --profiles", "debug\n" },
    { "", "compose config --volumes", "rows\n" },
    { "", "compose --all-resources config --volumes", "rows\nunused\n" },
    { "", "compose --profile debug config --services", "db\nshell\nweb\n" },
    { "", "compose config --services shell", "db\nshell\n" },
    { "COMPOSE_PROFILES=x, debug", "compose config --services", "db\nshell\nweb\n" },
    { "COMPOSE_PROFILES=debug", "compose --profile x config --services", "db\nweb\n" },
    { "COMPOSE_PROJECT_NAME=env", "compose config --images", "db\nenv-web\n" },
    { "COMPOSE_PROJECT_NAME=env", "compose -p flag config --images", "db\nflag-web\n" },
    { "COMPOSE_FILE=compose.yaml:more.yml", "compose config --services", "db\nmore\nweb\n" },
    { "COMPOSE_FILE=more.yml", "compose -f compose.yaml config --services", "db\nweb\n" },
    { "TAG=:1", "compose --env-file /dev/null config --images", "db\nshop-web\n" },
    { "TAG=:1", "compose config --images", "db:1\nshop-web\n" },
    { "", "compose config --variables",
      "NAME   REQUIRED   DEFAULT VALUE   ALTERNATE VALUE\nTAG    false                      \n" },
    { "", "compose config -q", "" },
};

TEST_LOOP(options_and_variables_select, 0, ARRAY_LEN(selections))
{
    write_file("compose.yaml", "services:\n"
                               "  web: {build: ., depends_on: [db]}\n"
                               "  shell: {image: x, profiles: [debug], links: [db]}\n"
                               "  db: {image: 'db${TAG:-}', volumes: ['rows:/rows']}\n"
                               "volumes: {rows: , unused: }\n");
    write_file("more.yml", "services: {more: {image: x}}\n");
    write_file(".env", selections[_i].env);
    ck_assert_msg(run(selections[_i].line) == 0, "%s", result.err);
    ck_assert_str_eq(result.out, selections[_i].out);
}

TEST(files_are_found_in_parent_folders)
{
    write_file("../docker-compose.yml", "services: {web: {image: 'web:$TAG'}}\n");
    write_file("../docker-compose.override.yml", "services: {db: {image: db}}\n");
    write_file("../.env", "TAG=1\nCOMPOSE_PROJECT_NAME=p\n");
    ck_assert_int_eq(run("compose config --images"), 0);
    ck_assert_str_eq(result.out, "db\nweb:1\n");
    write_file("../compose.yml", "services: {new: {image: new}}\n");
    ck_assert_int_eq(run("compose config --format json -o out.json"), 0);
    assert_has(result.err, "docker-compose.yml is not read, because");
    json_t *model = json_load_file("out.json", 0, NULL);

    ck_assert(json_is_null(
        json_object_get(json_object_get(json_object_get(model, "services"), "new"), "command")));
    json_decref(model);
}

#define BYTES(text) text, sizeof(text) - 1
static const struct {
    const char *bytes;
    size_t size;
} saved[] = {
    { BYTES("# c\r\nA=x\r\nB=\"y\"\r\n") },
    { BYTES("\xef\xbb\xbf"
            "A=x\r\nB=y") },
    { BYTES("# c\rA=x\rB=y\r") },
    { BYTES("\xff\xfe"
            "A\0=\0x\0\r\0\n\0B\0=\0y\0\r\0\n\0") },
    { BYTES("\xfe\xff\0A\0=\0x\0\n\0B\0=\0y") },
    { BYTES("  A\xc2\xa0=\xc2\xa0x\xc2\xa0\n\n\t\nB='y' \n# caf\xe9\n") },
};

TEST_LOOP(env_files_as_editors_save_them, 0, ARRAY_LEN(saved))
{
    write_file("compose.yaml", "services: {web: {image: '$A.$B.', env_file: .env}}\n");
    write_bytes(".env", saved[_i].bytes, saved[_i].size);
    ck_assert_msg(run("compose config") == 0, "%s", result.err);
    assert_has(result.out, "      A: x\n      B: \"y\"\n    image: x.y.\n");
}

/* ---- bad projects ---- */

#define WEB(keys) "services:\n  web:\n    image: x\n    " keys "\n"
static const struct {
    const char *main, *other, *error;
} bad[] = {
    { "", "", "compose.yaml: the file is empty" },
    { WEB("imagee: y"), "", "compose.yaml:4: services.web: unknown key \"imagee\"; did you mean" },
    { WEB("mem_limit: much"), "",
      "compose.yaml:4: services.web.mem_limit: \"much\" is not a size" },
    { WEB("ports: ['1-3:1-2']"), "", "compose.yaml:4: services.web.ports: invalid port" },
    { WEB("ports: ['1-60000:1-60000']"), "", "more than 16384 ports" },
    { WEB("command: echo 'a"), "", "compose.yaml:4: services.web.command: unclosed quote" },
    { WEB("user: ${A:?set A}\n    hostname: ${B?}"), "",
      "compose.yaml:4: required variable A is missing a value: set A\ncompose.yaml:5: required "
      "variable B" },
    { WEB("volumes: ['data/x:/x']"), "", "top-level volumes, or begin a path with ./" },
    { WEB("cpus: 1\n    deploy: {resources: {limits: {cpus: 2}}}"), "",
      "compose.yaml:4: services.web.cpus: differs from deploy.resources.limits.cpus" },
    { WEB("container_name: a\n    scale: 2"), "",
      "compose.yaml:5: services.web: container_name names one" },
    { WEB("depends_on: [db]") "  db: {image: x, profiles: [p]}", "",
      "whose profile is not enabled" },
    { WEB("links: [db]") "  db: {image: x, network_mode: 'service:web'}", "",
      "a cycle: db -> web -> db" },
    { WEB("env_file: absent"), "", "compose.yaml:4: services.web.env_file: absent: no such file" },
    { WEB("env_file: /dev/zero"), "", "/dev/zero: this is not a regular file" },
    { WEB("env_file: other"), "A=1\nB=\"secret\n", "other:2: the value's closing \" is missing" },
    { WEB("env_file: other"), "A=1\n\nnot a variable\n",
      "other:3: the line does not set a variable" },
    { WEB("env_file: other"), "A=caf\xe9\n", "other:1: the line is not UTF-8" },
    { WEB("env_file: other"), "A=${secret\n", "other:1: the value has an invalid ${...}" },
    { "include: [other]", "include: [compose.yaml]",
      "other:1: include: this is a cycle: compose.yaml -> other -> compose.yaml" },
    { "include: [./compose.yaml]", "", "a cycle: compose.yaml -> compose.yaml" },
    { "include: [loop/compose.yaml]", "", "more than 32 levels" },
    { "include: [absent]", "", "compose.yaml:1: include: absent: no such file" },
    { "include: ['oci://example.test/a']", "",
      "compose.yaml:1: include: remote files are not read" },
    { WEB("extends: web"), "", "compose.yaml:4: services.web.extends: this is a cycle" },
    { WEB("extends: {file: other, service: a}"),
      "services: {a: {extends: {file: compose.yaml, service: web}}}",
      "a cycle: web in compose.yaml -> a in other -> web in compose.yaml" },
    { WEB("extends: {file: other, service: a}"), "services: {}", "other has no service \"a\"" },
    { WEB("extends: {file: other, service: a}"), "", "other is empty" },
};

TEST_LOOP(a_bad_project_is_told_where_and_why, 0, ARRAY_LEN(bad))
{
    write_file("compose.yaml", bad[_i].main);
    write_file("other", bad[_i].other);
    ck_assert_int_eq(symlink(".", "loop"), 0);
    ck_assert_int_eq(run("compose config"), 1);
    ck_assert_int_eq(unlink("loop"), 0);
    assert_has(result.err, bad[_i].error);
    ck_assert_ptr_null(strstr(result.err, "secret"));
    ck_assert_str_eq(result.out, "");
}

TEST(includes_that_multiply_end)
{
    for (int i = 0; i < 30; i++)
        write_file(arena_printf(&arena, "%d", i),
                   arena_printf(&arena, "include: ['%d', '%d']", i + 1, i + 1));
    write_file("30", "services: {web: {image: x}}");
    ck_assert_int_eq(run("compose -f 0 config"), 1);
    assert_has(result.err, "the project reads more than 256 files");
}

TEST(variables_that_multiply_end)
{
    const char *text = "V0=0123456789\n";

    for (int i = 1; i < 60; i++)
        text = arena_printf(&arena, "%sV%d=$V%d$V%d\n", text, i, i - 1, i - 1);
    write_file(".env", text);
    write_file("compose.yaml", WEB(""));
    ck_assert_int_eq(run("compose config"), 1);
    assert_has(result.err, ".env:18: longer than 1048576 bytes");
}

TEST(services_that_multiply_end)
{
    CLEANUP_BUF struct buf text = BUF_INIT(1 << 20);

    ck_assert_int_eq(buf_append_str(&text, "services:\n  base: {image: x, ports: ['1-9999']}\n"),
                     0);
    for (int i = 0; i < 4000; i++)
        ck_assert_int_eq(buf_printf(&text, "  s%d: {extends: base}\n", i), 0);
    write_file("compose.yaml", buf_str(&text));
    ck_assert_int_eq(run("compose config"), 1);
    assert_has(result.err, "too many values");
}

/* ---- the other reading ---- */

TEST(stack_files_keep_their_meaning)
{
    write_file("compose.yaml", "services: {web: {image: 'web:${TAG:-none}', privileged: true}}\n");
    write_file(".env", "TAG=1\n");
    ck_assert_int_eq(run("stack config -c compose.yaml"), 0);
    assert_has(result.out, "image: web:none\n");
    assert_has(result.err, "`ctl stack` does not read .env; `ctl compose up` does.\n");
    assert_has(result.err, "Ignoring unsupported options: privileged\n");
    assert_has(result.err, "deploy with `ctl compose up`");
    write_file("compose.yaml", WEB("runtime: runc"));
    ck_assert_int_eq(run("stack config -c compose.yaml"), 1);
}

TEST(stack_refusals_name_compose)
{
    const struct key *stack = keys_of_stack()->service;

    for (const struct key *key = keys_of_project()->service; key->name != NULL; key++) {
        const struct key *known = schema_find(stack, key->name);

        if (known != NULL && known->fate != FATE_REFUSED)
            continue;
        write_file("compose.yaml", arena_printf(&arena, WEB("%s: 1"), key->name));
        ck_assert_int_eq(run("stack config -c compose.yaml"), 1);
        assert_has(result.err, "`ctl compose up`");
    }
}
