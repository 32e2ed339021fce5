#include "common/template/task_template.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

static Skep__KeyValue tier = { .key = (char *)"tier", .value = (char *)"gold" };
static Skep__KeyValue dotted = { .key = (char *)"a.b", .value = (char *)"c" };
static Skep__KeyValue *labels[] = { &tier, &dotted };

/* Everything has a value that says where it came from, but "none" and "big". */
static int look_up(void *ctx, enum template_source from, const char *name, struct buf *ret,
                   struct err *e)
{
    static const char *const sources[] = { "env", "secret", "config" };

    ck_assert_str_eq(ctx, "ctx");
    if (strcmp(name, "none") == 0)
        return err_set(e, ERR_INVALID, "there is no %s", sources[from]);
    if (strcmp(name, "big") == 0)
        return err_set(e, ERR_TOO_BIG, "big");
    return buf_printf(ret, "<%s %s \n>", sources[from], name);
}

static const struct template_context context = {
    .service_id = "sid",
    .service_name = "web",
    .service_labels = labels,
    .service_label_count = 2,
    .node_id = "nid",
    .node_hostname = "host1",
    .node_architecture = "x86_64",
    .node_os = "linux",
    .task_id = "tid",
    .task_name = "web.3.tid",
    .task_slot = "3",
};

/* The same, as secrets and configs have it. */
static struct template_context with_lookup(void)
{
    struct template_context t = context;

    t.lookup = look_up;
    t.lookup_ctx = (char *)"ctx";
    return t;
}

/* want NULL: refused, and want_error is part of the reason. */
static const struct template_case {
    const char *why, *text, *want, *want_error;
} cases[] = {
    { "plain text", "A=b", "A=b", NULL },
    { "nothing", "", "", NULL },
    { "single braces are text", "{x} }} {", "{x} }} {", NULL },
    { "every field",
      "{{.Service.ID}} {{.Service.Name}} {{.Node.ID}} {{.Node.Hostname}} "
      "{{.Node.Platform.Architecture}} {{.Node.Platform.OS}} {{.Task.ID}} {{.Task.Name}} "
      "{{.Task.Slot}}",
      "sid web nid host1 x86_64 linux tid web.3.tid 3", NULL },
    { "a label", "{{.Service.Labels.tier}}", "gold", NULL },
    { "a label by index", "{{index .Service.Labels \"a.b\"}}", "c", NULL },
    { "a missing label", "{{.Service.Labels.nope}}", NULL, "can't evaluate field nope" },
    { "a missing label by index", "[{{index .Service.Labels \"nope\"}}]", "[]", NULL },
    { "all labels", "{{range $k, $v := .Service.Labels}}{{$k}}={{$v}};{{end}}", "a.b=c;tier=gold;",
      NULL },
    { "join", "{{join \"-\" .Task.Slot \"x\" `y`}}", "3-x-y", NULL },
    { "join of one", "{{join \"-\" .Task.Slot}}", "3", NULL },
    { "join without separator", "{{join}}", NULL, "wrong number of args for join" },
    { "an unknown field", "{{.Task.Nope}}", NULL,
      "cannot evaluate '.Task.Nope': can't evaluate field Nope; fields are: ID, Name, Slot" },
    { "a function that only ctl has", "{{json .}}", NULL, "function \"json\" not defined" },
    { "a pipeline", "{{.Task.ID | len}}", "3", NULL },
    { "the result is not expanded again", "{{\"{{.Task.ID\"}}", "{{.Task.ID", NULL },
    { "join in join", "a{{join \"-\" (join \"+\" \"b\" \"c\") \"d\" (join \"\" \"e\" \"f\")}}g",
      "ab+c-d-efg", NULL },
    { "what is not wanted has no value", "{{if \"\"}}{{.Service.Labels.nope}}{{end}}", "", NULL },
    { "but is read", "{{if \"\"}}{{.Task.Nope}}{{end}}", NULL, "can't evaluate field Nope" },
    { "also inside with", "{{with .Task}}{{.Slot}}{{.Hostname}}{{end}}", NULL, "field Hostname" },
    { "lookups are for secrets and configs", "{{env \"A\"}}", NULL, "only secrets and configs" },
    { "the line", "a\nb\n{{ .Nope }}", NULL, "line 3: cannot evaluate '.Nope': " },
};

TEST_LOOP(template_expands, 0, ARRAY_LEN(cases))
{
    const struct template_case *c = &cases[_i];
    CLEANUP_BUF struct buf out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX);
    struct err e = { 0 };
    int rc = template_expand(c->text, strlen(c->text), &context, &out, &e);

    if (c->want != NULL) {
        ck_assert_msg(rc == 0, "%s: %s", c->why, e.message);
        ck_assert_msg(strcmp(buf_str(&out), c->want) == 0, "%s: '%s'", c->why, buf_str(&out));
    } else {
        ck_assert_msg(rc == -ERR_INVALID, "%s: %d '%s'", c->why, rc, buf_str(&out));
        ck_assert_msg(strstr(e.message, c->want_error) != NULL, "%s: %s", c->why, e.message);
    }
}

/* What a task has besides, in secrets and configs. */
static const struct template_case lookups[] = {
    { "each", "{{env \"A\"}} {{secret `b`}} {{config \"/c\"}}",
      "<env A \n> <secret b \n> <config /c \n>", NULL },
    { "only text is trimmed", "{{env \"A\"}}{{- \"b\"}}", "<env A \n>b", NULL },
    { "as an argument", "{{join \",\" (env \"A\") (secret \"b\")}}", "<env A \n>,<secret b \n>",
      NULL },
    { "as a condition", "{{if eq (env \"A\") (env \"A\")}}a{{end}}", "a", NULL },
    { "what is not there", "{{config \"none\"}}", NULL,
      "cannot evaluate 'config \"none\"': there is no config" },
    { "what is not there, and not wanted", "{{if \"\"}}{{secret \"none\"}}{{end}}", "", NULL },
    { "no name", "{{secret}}", NULL, "wrong number of args for secret: 0" },
    { "no text", "{{secret .Service.Labels}}", NULL, "a name has to be a text" },
};

TEST_LOOP(template_looks_up, 0, ARRAY_LEN(lookups))
{
    const struct template_case *c = &lookups[_i];
    const struct template_context t = with_lookup();
    CLEANUP_BUF struct buf out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX);
    struct err e = { 0 };
    int rc = template_expand(c->text, strlen(c->text), &t, &out, &e);

    ck_assert_msg(rc == (c->want != NULL ? 0 : -ERR_INVALID), "%s: %s", c->why, e.message);
    if (c->want != NULL)
        ck_assert_msg(strcmp(buf_str(&out), c->want) == 0, "%s: '%s'", c->why, buf_str(&out));
    else
        ck_assert_msg(strstr(e.message, c->want_error) != NULL, "%s: %s", c->why, e.message);
}

/* Without a task only what no task could fill in is refused. */
TEST(template_check_asks_for_no_value)
{
    static const struct template_case checks[] = {
        { "unknown values",
          "{{.Service.Labels.x}}{{if eq (env \"A\") \"b\"}}{{secret \"c\"}}{{end}}", "", NULL },
        { "a field", "{{.Task.Nope}}", NULL, "field Nope" },
        { "a function", "{{if \"\"}}{{upper \"a\"}}{{end}}", NULL, "\"upper\" not defined" },
        { "a block", "a{{if .Task.ID}}", NULL, "{{end}} is missing" },
    };

    for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
        const struct template_case *c = &checks[i];
        struct err e = { 0 };
        int rc = template_check(c->text, strlen(c->text), &e);

        ck_assert_msg(rc == (c->want != NULL ? 0 : -ERR_INVALID), "%s: %s", c->why, e.message);
        ck_assert_msg(c->want != NULL || strstr(e.message, c->want_error) != NULL, "%s", e.message);
    }
}

/* Data is bytes: with NULs, and without one behind it. */
TEST(template_takes_any_bytes)
{
    static const char text[] = "a\0{{.Task.Slot}}\xff\0}}";
    CLEANUP_FREE char *exact = xmemdup(text, sizeof(text) - 3);
    CLEANUP_BUF struct buf out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX);

    ck_assert_int_eq(template_expand(exact, sizeof(text) - 3, &context, &out, NULL), 0);
    ck_assert_uint_eq(out.size, 5);
    ck_assert_mem_eq(out.data,
                     "a\0"
                     "3\xff\0",
                     5);
    for (size_t size = 2; size < 15; size++) { /* cut anywhere, nothing is read behind it */
        CLEANUP_FREE char *cut = xmemdup(exact, size);

        ck_assert_int_eq(template_expand(cut, size, &context, &out, NULL),
                         size < 4 ? 0 : -ERR_INVALID);
    }
}

/* A secret's text stands in no error. */
TEST(template_secret_is_not_quoted)
{
    static const char text[] = "a\n{{index \"hunter2\" 1}}";
    struct template_context t = with_lookup();
    CLEANUP_BUF struct buf out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX);
    struct err e = { 0 };

    t.secret = true;
    ck_assert_int_eq(template_expand(text, strlen(text), &t, &out, &e), -ERR_INVALID);
    ck_assert_str_eq(e.message, "template: line 2: index of a value that is no list or map");
}

/* Output beyond the buffer's maximum is refused, wherever it comes from. */
TEST_LOOP(template_output_is_limited, 0, 3)
{
    static const char *const texts[] = {
        "0123456789", "01234{{.Task.Name}}",
        "{{join \"--\" .Task.Slot .Task.Slot .Task.Slot .Node.ID}}"
    };
    CLEANUP_BUF struct buf out = BUF_INIT(9);
    struct err e;

    ck_assert_int_eq(template_expand(texts[_i], strlen(texts[_i]), &context, &out, &e),
                     -ERR_TOO_BIG);
}
