/* common/template*.c with the functions of ctl. */
#include "common/template/template.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/show/output.h"
#include "test/lib/unit.h"

static const char data[] = "{\"ID\":\"abc\",\"Name\":\"web\",\"N\":3,\"Z\":0,\"T\":true,\"E\":\"\","
                           "\"Spec\":{\"Labels\":{\"b\":\"2\",\"a\":\"1\"},\"List\":[\"x\",\"y\"]},"
                           "\"_Label\":{\"zone\":\"east\"},"
                           "\"Go\":{\"B\":2,\"A\":{\"_json\":5,\"_text\":\"5s\"},\"C\":3,"
                           "\"_fields\":2,\"_json\":{\"A\":5}}}";

static const struct {
    const char *why, *text, *want; /* want beginning with '!': a part of the error */
    bool strict;
} cases[] = {
    { "text only", "hello", "hello", true },
    { "field", "{{.ID}}", "abc", true },
    { "blanks", "{{ .ID }}", "abc", true },
    { "chain", "{{.Spec.Labels.a}}", "1", true },
    { "number", "{{.N}}", "3", true },
    { "list", "{{.Spec.List}}", "[x y]", true },
    { "map", "{{.Spec.Labels}}", "map[a:1 b:2]", true },
    { "label", "{{.Label \"zone\"}}", "east", true },
    { "label that is not there", "{{.Label \"rack\"}}", "", true },
    { "json", "{{json .Spec.List}}", "[\"x\",\"y\"]", true },
    { "json of a string", "{{json .Name}}", "\"web\"", true },
    { "json hides private keys", "{{json .}}",
      "{\"E\":\"\",\"Go\":{\"A\":5},\"ID\":\"abc\",\"N\":3,\"Name\":\"web\",\"Spec\":{\"Labels\":{"
      "\"a\":\"1\",\"b\":"
      "\"2\"},\"List\":[\"x\",\"y\"]},\"T\":true,\"Z\":0}",
      true },
    { "upper", "{{upper .Name}}", "WEB", true },
    { "pipe", "{{.Name | upper | printf \"%s!\"}}", "WEB!", true },
    { "lower", "{{lower \"ABC\"}}", "abc", true },
    { "title", "{{title \"two-words a_b\"}}", "Two-Words A_b", true },
    { "join", "{{join .Spec.List \",\"}}", "x,y", true },
    { "split", "{{index (split \"a/b\" \"/\") 1}}", "b", true },
    { "index of a map", "{{index .Spec.Labels \"b\"}}", "2", true },
    { "len", "{{len .Spec.List}}{{len .Name}}", "23", true },
    { "pad", "[{{pad .Name 1 2}}]", "[ web  ]", true },
    { "truncate", "{{truncate .Name 2}}", "we", true },
    { "printf with width", "{{printf \"%-5s|%5d|%q\" .Name .N .ID}}", "web  |    3|\"abc\"", true },
    { "printf with precision", "{{printf \"%.2s|%5.1s\" .Name .ID}}", "we|    a", true },
    { "printf of numbers",
      "{{printf \"%05d|%x|%#X|%o|%b|%+d|%-4d|%.3d|%06d\" 7 255 255 8 5 5 5 7 -42}}",
      "00007|ff|0XFF|10|101|+5|5   |007|-00042", true },
    { "printf of fractions",
      "{{printf \"%.1f|%08.3f|%e|%g|%v|%.2s|%6.2f%%\" 2.5 3.14159 1234.5 1234567.0 1e20 \"abc\" "
      "3.0}}",
      "2.5|0003.142|1.234500e+03|1.234567e+06|1e+20|ab|  3.00%", true },
    { "printf of texts",
      "{{printf \"%q|%x|%05s|%t|%v|%q\" \"a\\\"b\\n\" \"hi\" \"ab\" true .Spec.Labels .Spec.List}}",
      "\"a\\\"b\\n\"|6869|000ab|true|map[a:1 b:2]|[\"x\" \"y\"]", true },
    { "print puts blanks between numbers", "{{print 1 2 \"a\" 3 4 true}}", "1 2a3 4 true", true },
    { "numbers in other bases",
      "{{0x10}} {{010}} {{0b11}} {{1_000}} {{-5}} {{100000.5}} {{0.00001}}",
      "16 8 3 1000 -5 100000.5 1e-05", true },
    { "escaping", "{{html \"<a&>\"}} {{js \"a'<\"}} {{urlquery \"a b&c\"}}",
      "&lt;a&amp;&gt; a\\'\\u003C a+b%26c", true },
    { "break and continue",
      "{{range split \"a,b,c,d\" \",\"}}{{if eq . \"b\"}}{{continue}}{{end}}{{if eq . "
      "\"d\"}}{{break}}{{end}}{{.}}{{end}}",
      "ac", true },
    { "templates in a template",
      "{{define \"x\"}}{{$v := .}}<{{$v}}{{$}}>{{end}}{{$v := 1}}{{template \"x\" "
      ".N}}{{$v}}{{block \"y\" .ID}}({{.}}){{end}}",
      "<33>1(abc)", true },
    { "a template without an end", "{{define \"x\"}}a", "!{{end}} is missing", true },
    { "a template that nobody defines", "{{template \"x\"}}", "!template \"x\" is not defined",
      true },
    { "a template that calls itself", "{{define \"x\"}}{{template \"x\"}}{{end}}{{template \"x\"}}",
      "!call each other more than 32", true },
    { "another's variable", "{{$v := 1}}{{define \"x\"}}{{$v}}{{end}}", "!undefined variable",
      true },
    { "break outside of a range", "{{range .Spec.List}}{{define \"x\"}}{{break}}{{end}}{{end}}",
      "!inside of a block", true },
    { "a verb that is none", "{{printf \"%z\" 1}}", "!%z does not fit its value", true },
    { "a verb for others", "{{printf \"%d\" .ID}}", "!%d does not fit its value", true },
    { "a value too many", "{{printf \"a\" 1}}", "!more values than", true },
    { "slice", "{{slice .ID 1}} {{slice .ID 0 2}}", "bc ab", true },
    { "slice too far", "{{slice .ID 1 9}}", "!out of range", true },
    { "println", "{{println .ID .N}}", "abc 3\n", true },
    { "if", "{{if .T}}y{{else}}n{{end}}", "y", true },
    { "if of 0 and \"\"", "{{if .Z}}y{{else if .E}}z{{else}}n{{end}}", "n", true },
    { "else if", "{{if .Z}}y{{else if .T}}z{{else}}n{{end}}", "z", true },
    { "eq", "{{if eq .Name \"web\"}}y{{end}}", "y", true },
    { "ne, lt, gt", "{{ne .N 4}} {{lt .N 4}} {{gt .N 4}} {{ge 4 4}} {{le \"a\" \"b\"}}",
      "true true false true true", true },
    { "and, or, not", "{{and .T .Name}} {{or .E .ID}} {{not .T}}", "web abc false", true },
    { "range", "{{range .Spec.List}}<{{.}}>{{end}}", "<x><y>", true },
    { "range over a map, sorted", "{{range $k, $v := .Spec.Labels}}{{$k}}={{$v}} {{end}}",
      "a=1 b=2 ", true },
    { "range with index", "{{range $i, $e := .Spec.List}}{{$i}}{{$e}}{{end}}", "0x1y", true },
    { "range of nothing", "{{range .E}}x{{else}}none{{end}}", "none", true },
    { "root inside range", "{{range .Spec.List}}{{$.ID}}{{end}}", "abcabc", true },
    { "with", "{{with .Spec}}{{.Labels.a}}{{end}}", "1", true },
    { "variable", "{{$x := .Name}}{{$x}}{{$x = .ID}}{{$x}}", "webabc", true },
    { "index of a map without the key", "[{{index .Spec.Labels \"c\"}}]", "[]", true },
    { "what and and or do not need is not read", "{{and .Z .Nope}}{{or .ID .Nope}}", "0abc", true },
    { "a pipe into or", "{{.ID | or .E}}{{.ID | or .Name}}", "abcweb", true },
    { "a function without arguments", "[{{print print}}]", "[]", true },
    { "a variable of a block", "{{$x := 1}}{{if .T}}{{$x := 2}}{{$x}}{{end}}{{$x}}", "21", true },
    { "a variable set in a range", "{{$x := 0}}{{range .Spec.List}}{{$x = .}}{{end}}{{$x}}", "y",
      true },
    { "with else", "{{with .E}}{{.}}{{else}}{{.ID}}{{end}}", "abc", true },
    { "if with a variable", "{{if $x := .ID}}{{$x}}{{end}}", "abc", true },
    { "escapes", "{{\"a\\tb\\\"c\\\\\"}}", "a\tb\"c\\", true },
    { "comment", "a{{/* no }} */}}b", "ab", true },
    { "trim", "a  {{- .ID -}}  b", "aabcb", true },
    { "parentheses with a chain", "{{(index .Spec.List 0)}}", "x", true },
    { "quotes inside", "{{print \"}}\" `\\n`}}", "}}\\n", true },
    { "missing field, lenient", "{{.Nope}}", "<no value>", false },
    { "missing chain, lenient", "{{.Nope.More}}", "!what should have it is not there", false },
    { "a field that a structure lacks", "{{.Go.Nope}}", "!fields are: B, A", false },
    { "a structure", "{{.Go}} {{printf \"%+v\" .Go}} {{json .Go}}", "{2 5s} {B:2 A:5s} {\"A\":5}",
      false },
    { "what is more than it looks",
      "{{eq .Go.A 5}} {{printf \"%d %s\" .Go.A .Go.A}} {{lt .Go.A 4}}", "true 5 5s false", false },
    { "a member that is not printed", "{{.Go.C}}", "3", false },
    { "a list that JSON leaves out", "{{len .Spec.Env}}[{{join .Spec.Env \",\"}}]", "0[]", false },
    { "missing field in if, lenient", "{{if .Nope}}y{{else}}n{{end}}", "n", false },
    { "missing field, strict", "{{.Nope}}", "!can't evaluate field Nope; fields are: E, Go, ID, N",
      true },
    { "unclosed", "{{.ID", "!unclosed action", true },
    { "no end", "{{if .ID}}x", "!{{end}} is missing", true },
    { "end alone", "x{{end}}", "!unexpected {{end}}", true },
    { "else alone", "x{{else}}", "!unexpected {{else}}", true },
    { "empty action", "{{}}", "!missing value for command", true },
    { "unknown function", "{{foo .ID}}", "!function \"foo\" not defined", true },
    { "unknown variable", "{{$y}}", "!undefined variable \"$y\"", true },
    { "a variable behind its block", "{{if $x := 1}}{{end}}{{$x}}", "!undefined variable", true },
    { "two variables without a range", "{{$i, $x := .N}}", "!only a range", true },
    { "too few arguments", "{{upper}}", "!wrong number of args for upper: 0", true },
    { "a field of a text", "{{.ID.Nope}}", "!can't evaluate field Nope", true },
    { "a range of a number", "{{range .N}}{{end}}", "!can't iterate", true },
    { "an unknown escape", "{{\"\\x\"}}", "!no escape", true },
    { "printf without a value", "{{printf \"%s\"}}", "!a value is missing", true },
    { "argument to a field", "{{.ID 1}}", "!can't give argument to non-function", true },
    { "open string", "{{print \"x}}", "!unterminated quoted string", true },
    { "open parenthesis", "{{(len .ID}}", "!unclosed left paren", true },
    { "bad character", "{{#}}", "!unexpected '#'", true },
    { "index out of range", "{{index .Spec.List 9}}", "!out of range", true },
    { "huge pad", "{{pad .ID 1000000 0}}", "!width out of range", true },
    { "a dot too many", "{{.ID.}}", "!field name is missing", true },
};

static int run(const char *text, bool strict, size_t bytes_max, struct buf *ret, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *value = json_loads(data, 0, NULL);
    struct template_options o = {
        .data = value, .strict = strict, .method = output_method, .bytes_max = bytes_max, .ctx = &o
    };
    struct template t;
    int rc = template_parse(&a, text, strlen(text), output_functions, &t, e);

    if (rc == 0)
        rc = template_run(&t, &o, ret, e);
    json_decref(value);
    return rc;
}

TEST_LOOP(runs, 0, ARRAY_LEN(cases))
{
    CLEANUP_BUF struct buf out = BUF_INIT(1000);
    struct err e = { 0 };
    int rc = run(cases[_i].text, cases[_i].strict, 1 << 20, &out, &e);

    if (cases[_i].want[0] == '!') {
        ck_assert_msg(rc == -ERR_INVALID, "%s: %s", cases[_i].why, buf_str(&out));
        ck_assert_msg(strstr(e.message, cases[_i].want + 1) != NULL, "%s: %s", cases[_i].why,
                      e.message);
    } else {
        ck_assert_msg(rc == 0, "%s: %s", cases[_i].why, e.message);
        ck_assert_msg(strcmp(buf_str(&out), cases[_i].want) == 0, "%s: %s", cases[_i].why,
                      buf_str(&out));
    }
}

/* Neither memory nor the stack nor time is the template's to choose. */
TEST(work_is_limited)
{
    static const struct {
        const char *open, *close;
        int max;
    } limits[] = {
        { "{{if .T}}", "{{end}}", TEMPLATE_DEPTH_MAX },
        { "{{\"\"}}", "", TEMPLATE_ACTIONS_MAX },
        { "{{$x := 1}}", "", TEMPLATE_VARS_MAX - 1 },
    };
    CLEANUP_BUF struct buf out = BUF_INIT(1000);
    struct err e = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
        for (int more = 0; more < 2; more++) {
            CLEANUP_BUF struct buf text = BUF_INIT(1 << 20);

            for (int k = 0; k < limits[i].max + more; k++)
                ck_assert_int_eq(buf_append_str(&text, limits[i].open), 0);
            for (int k = 0; k < limits[i].max + more; k++)
                ck_assert_int_eq(buf_append_str(&text, limits[i].close), 0);
            ck_assert_int_eq(run(buf_str(&text), true, 1 << 20, &out, &e), more ? -ERR_INVALID : 0);
        }
    }
    /* a text that doubles, and actions that only take time */
    ck_assert_int_eq(run("{{$x := \"ab\"}}{{range split \"1,2,3,4,5,6,7,8,9,10\" \",\"}}"
                         "{{$x = print $x $x}}{{end}}",
                         true, 1900, &out, &e),
                     -ERR_TOO_BIG);
    ck_assert_int_eq(
        run("{{range .Spec.List}}{{range $.Spec.List}}{{.}}{{end}}{{end}}", true, 400, &out, &e),
        -ERR_TOO_BIG);
    char deep[1000] = "{{";

    memset(deep + 2, '(', 900);
    memcpy(deep + 902, "}}", 3);
    ck_assert_int_eq(run(deep, true, 1 << 20, &out, &e), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "nested more than"));
}

/* Errors say which action they are about. */
TEST(place)
{
    static const char text[] = "a\n{{.ID}}\nb {{- if .Nope }}\n{{end}}";
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *value = json_loads(data, 0, NULL);
    struct template t;

    ck_assert_int_eq(template_parse(&a, text, strlen(text), NULL, &t, NULL), 0);
    ck_assert_int_eq(template_check_fields(&t, value, NULL), -ERR_INVALID);
    ck_assert_uint_eq(t.failed.line, 3);
    ck_assert_uint_eq(t.failed.size, strlen("if .Nope"));
    ck_assert_mem_eq(t.failed.action, "if .Nope", t.failed.size);
    json_decref(value);
}
