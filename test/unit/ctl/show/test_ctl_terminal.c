/* What others say, on the operator's terminal and in a pipe. */
#include "ctl/show/terminal.h"

#include <string.h>

#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

static const struct text_case {
    const char *why, *text, *want;
    const char *log; /* shown as a log's line; NULL: the same */
} text_cases[] = {
    { "text", "a b\tc \xc3\xbc \xe2\x82\xac \xf0\x9f\x90\x9d",
      "a b\tc \xc3\xbc \xe2\x82\xac \xf0\x9f\x90\x9d", NULL },
    { "a window's title", "\x1b]0;x\x07", "^[]0;x^G", NULL },
    { "clearing the screen", "\x1b[2J", "^[[2J", NULL },
    { "colours", "\x1b[1;31mred\x1b[m", "^[[1;31mred^[[m", "\x1b[1;31mred\x1b[m\x1b[0m" },
    { "colours and more", "\x1b[31;2J", "^[[31;2J", NULL },
    { "back to the line's begin", "a\rb", "a^Mb", NULL },
    { "delete", "a\x7f", "a^?", NULL },
    { "a control beyond ASCII",
      "\xc2\x9b"
      "2J",
      "<c29b>2J", NULL },
    { "the same in one byte",
      "\x9b"
      "2J",
      "<9b>2J", NULL },
    { "Latin-1", "\xfc", "\xfc", NULL },
    { "the other direction",
      "a\xe2\x80\xae"
      "b",
      "a<e280ae>b", NULL },
};

TEST_LOOP(terminals_are_shown_text, 0, ARRAY_LEN(text_cases))
{
    const struct text_case *c = &text_cases[_i];
    size_t size;
    char *text;
    FILE *terminal = open_memstream(&text, &size), *out = terminal_stream(terminal);

    (void)fprintf(out, "%s\n", c->text);
    for (const char *p = c->text; *p != '\0';
         p++) { /* byte by byte: nothing is known of the rest */
        (void)fputc(*p, out);
        (void)fflush(out);
    }
    (void)fputc('\n', out);
    (void)fclose(out);
    terminal_put_log(terminal, c->text, strlen(c->text));
    (void)fclose(terminal);
    CLEANUP_FREE char *want =
        xasprintf("%s\n%s\n%s", c->want, c->want, c->log != NULL ? c->log : c->want);
    ck_assert_msg(strcmp(text, want) == 0, "%s: %s", c->why, text);
    free(text);
}

/* A container's lines as docker prints them, unless somebody looks at them. */
TEST_LOOP(logs_are_cleaned_for_people_only, 0, 2)
{
    struct fake k = { .terminal = _i == 1 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, *list[] = { &one };
    char *warning = (char *)"node n1 \x1b[2J\nforged: line";

    fake_fill(&k);
    one.task_id = (char *)"task100000000000000000000";
    one.node_id = (char *)FAKE_NODE;
    one.data = (ProtobufCBinaryData){ 12, (uint8_t *)"\x1b[32mup\x1b[2J\r" };
    logs.messages = list;
    logs.n_messages = 1;
    logs.warnings = &warning;
    logs.n_warnings = 1;
    logs.done = true;
    k.logs = &logs;
    struct result r = RUN(&k, "service", "logs", "--raw", "api9");
    ck_assert_str_eq(r.out, _i == 1 ? "\x1b[32mup^[[2J\x1b[0m\n" : "\x1b[32mup\x1b[2J\r\n");
    ck_assert_str_eq(r.err,
                     _i == 1 ? "warning: incomplete log stream: node n1 ^[[2J\\nforged: line\n"
                             : "warning: incomplete log stream: node n1 \x1b[2J\\nforged: line\n");
    result_free(&r);
    fake_deinit(&k);
}

/* What a worker says of a task, and what somebody has put into a label, makes no line of its own.
 */
TEST(layouts_keep_their_lines)
{
    static char value[] = "x\nfake: line", error[] = "a\n\x1b[2Jtask2 is fine";
    Skep__KeyValue label = SKEP__KEY_VALUE__INIT, *labels = &label;
    struct fake k = { .terminal = true };

    fake_fill(&k);
    label.key = (char *)"k";
    label.value = value;
    fake_service(&k, FAKE_WEB)->spec->annotations->labels = &labels;
    fake_service(&k, FAKE_WEB)->spec->annotations->n_labels = 1;
    for (size_t i = 0; i < k.object_count; i++) {
        if (k.objects[i]->object_case == SKEP__OBJECT__OBJECT_TASK)
            k.objects[i]->task->status->error = error;
    }
    struct result r = RUN(&k, "service", "inspect", "--pretty", "api9");
    ck_assert_ptr_nonnull(strstr(r.out, " k=x\\nfake: line\n"));
    result_free(&r);
    r = RUN(&k, "service", "ps", "--no-trunc", "api9");
    ck_assert_ptr_nonnull(strstr(r.out, "\"a\\n^[[2Jtask2 is fine\""));
    result_free(&r);
    r = RUN(&k, "service", "inspect", "--format", "{{index .Spec.Labels \"k\"}}", "api9");
    ck_assert_str_eq(r.out, "x\nfake: line\n"); /* data */
    result_free(&r);
    fake_deinit(&k);
}

/* A table cuts errors; people are told the rest, scripts get docker's table. */
TEST_LOOP(cut_errors_are_said_in_full, 0, 2)
{
    struct fake k = { .terminal = _i == 1 };

    fake_fill(&k);
    struct result r = RUN(&k, "service", "ps", "api9");
    ck_assert_ptr_nonnull(strstr(r.out, "\"task: non-zero exit (137): ou\xe2\x80\xa6\""));
    ck_assert_int_eq(
        strstr(r.out, "\n\napi9.1: task: non-zero exit (137): out of memory\n") != NULL, _i == 1);
    result_free(&r);
    r = RUN(&k, "service", "ps", "--no-trunc", "api9");
    ck_assert_ptr_null(strstr(r.out, "\n\n"));
    result_free(&r);
    fake_deinit(&k);
}
