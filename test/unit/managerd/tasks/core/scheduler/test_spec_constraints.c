/* Tests constraints from the text that a user types to the nodes that meet them. */
#include <ctype.h>
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "common/pattern.h"
#include "common/prng.h"
#include "ctl/parse/parse.h"
#include "managerd/model/constraint.h"
#include "managerd/model/validation/checks.h"
#include "managerd/store/levels.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define L "node.labels."

static struct fixture f;
static Skep__Node *node;
static Skep__Placement placement;
static struct err e;

static void label(const char *key, const char *value)
{
    Skep__KeyValue *kv = ARENA_NEW(&f.arena, Skep__KeyValue);

    skep__key_value__init(kv);
    kv->key = fixture_str(&f, key);
    kv->value = fixture_str(&f, value);
    LIST_ADD(&f.arena, node->spec->annotations->n_labels, node->spec->annotations->labels, kv);
}

static void setup(void)
{
    fixture_init(&f, 1);
    skep__placement__init(&placement);
    node = fixture_node(&f, "n1", "Web-12");
    node->status->address = fixture_str(&f, "10.77.0.130");
    label("zone", "East");
    label("empty", "");
    label("odd", "x or y");
    label("cores", "16");
    label("load", "-0.50");
    label("kernel", "5.15.0-91-generic");
    label("short", "1.10");
    label("disk", "16GB");
    label("huge", "123456789012345678901234567891");
    label("slow", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!");
}

static void teardown(void)
{
    fixture_deinit(&f);
}

static int add(const char *text, bool soft)
{
    Skep__Constraint *c = NULL;
    int rc = (soft ? parse_soft_constraint : parse_constraint)(&f.arena, text, &c, &e);

    if (rc < 0)
        return rc;
    if (soft)
        LIST_ADD(&f.arena, placement.n_soft_constraints, placement.soft_constraints, c);
    else
        LIST_ADD(&f.arena, placement.n_constraints, placement.constraints, c);
    return validate_placement(&placement, &e);
}

/* clang-format off */
static const struct {
    const char *text;
    bool met;
} matches[] = {
    { L "zone in (west, east)", true },      { L "zone in(west)", false },
    { L "zone not in (west,east)", false },  { L "none NOT IN (a)", true },
    { L "odd in ('x or y', z)", true },      { L "odd==x or y", true },
    { L "zone==east or y", false },          { L "zone==east or " L "zone exists", false },
    { L "zone==\"east\" or " L "none exists", true },
    { L "zone==west or " L "zone==east", true }, { L "zone==west or " L "zone!=east", false },
    { "node.ip in (10.1.0.0/16,10.77.0.0/24)", true }, { "node.ip not in (10.77.0.130)", false },
    { "node.platform.arch in (x86_64)", true }, { "node.ip=~^10\\.77\\.", true },
    { L "empty exists", true },              { L "none exists", false },
    { L "none not exists", true },           { "engine.labels.zone exists", false },
    { "node.hostname=~^web-\\d+$", true },   { "node.hostname =~ (db|cache)-", false },
    { "node.hostname!~^db", true },          { "node.hostname!~eb", false },
    { L "none=~.*", false },                 { L "none!~.*", true },
    { L "odd=~'^x or'", true },
    { L "slow=~^(a+)+$", false },            { L "slow!~^(a+)+$", false },
    { L "slow=~[a-z]+!$", true },
    { L "cores>9", true },                   { L "cores>16", false },
    { L "cores>=16.0", true },               { L "cores<=016", true },
    { L "cores<16", false },                 { L "load<-0.4", true },
    { L "load>=-0.5", true },                { L "load<0", true },
    { L "short<1.9", true },                 { L "short>v1.9", true },
    { L "kernel>=5.4", true },               { L "kernel<5.15.1", true },
    { L "kernel>v5.15", false },             { L "huge>123456789012345678901234567890", true },
    { L "disk>1", false },                   { L "disk<=1", false },
    { L "none<1", false },                   { L "none>=1", false },
};

static const struct {
    const char *text, *error;
} errors[] = {
    { "", "column 1: expected a key" },
    { "node.role", "column 10: expected one operator from ==, !=" },
    { "node.role=worker", "column 10: expected one operator" },
    { "node.role==", "column 12: expected a value" },
    { "node.id in a", "column 12: expected a list" },
    { "node.id in (a b)", "column 15: expected \",\" or \")\"" },
    { "node.id in (a,)", "column 15: expected a value" },
    { "node.id not (a)", "column 13: expected \"in\" or \"exists\"" },
    { "node.id=='a", "column 12: expected a closing quote" },
    { "node.id exists or", "column 18: expected a key" },
    { "node.id==a and node.id==b", "column 12: expected \"or\" or the end; instead of \"and\"" },
    { "node.id=~a(b", "column 13: expected a regular expression: missing closing parenthesis" },
    { "node.id=~((a{50}){50}){50}", "expected a regular expression: regular expression is too large" },
    { L "a>1x", "column 15: expected a number" },
    { "node.id exists or node.zone exists", "column 19: unknown key 'node.zone'" },
    { "node.role in (worker,leader)", "not 'leader'" },
    { "node.ip>1", "column 1: expected a label" },
    { "node.id=~a or node.id=~b or node.id=~c or node.id=~d or node.id=~e", "at most 4 regular" },
};
/* clang-format on */

FIXTURE(setup, teardown);

TEST_LOOP(nodes_meet_constraints, 0, ARRAY_LEN(matches))
{
    ck_assert_msg(add(matches[_i].text, false) == 0, "%s", e.message);
    for (int again = 0; again < 2; again++) /* the second result is cached */
        ck_assert_msg(node_constraints_match(&placement, node) == matches[_i].met, "%s",
                      matches[_i].text);
    ck_assert_str_eq(constraint_text(&f.arena, placement.constraints[0]), matches[_i].text);
}

TEST_LOOP(errors_name_the_column, 0, ARRAY_LEN(errors))
{
    ck_assert_int_eq(add(errors[_i].text, false), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, errors[_i].error) != NULL, "%s", e.message);
}

TEST(soft_constraints_add_up_and_exclude_no_node)
{
    ck_assert_int_eq(add("30:" L "zone==east", true), 0);
    ck_assert_int_eq(add(L "cores>2", true), 0);
    ck_assert_int_eq(add("100: " L "gpu exists", true), 0);
    ck_assert_uint_eq(node_soft_weight(&placement, node), 31);
    ck_assert(node_constraints_match(&placement, node));
    ck_assert_int_eq(add("101:node.id==a", true), -ERR_INVALID);
    ck_assert_int_eq(add("10:node.id in", true), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "column 14"));
}

TEST(new_forms_wait_for_the_feature_level)
{
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;

    ck_assert_int_eq(add(L "a==x or y (z)", false), 0);
    ck_assert_uint_eq(level_needed(&placement.base), LEVEL_1);
    ck_assert_ptr_nonnull(constraint_warning(&f.arena, placement.constraints[0]));
    ck_assert_int_eq(add(L "a exists", false), 0);
    ck_assert_int_eq(level_fit(&placement.base, LEVEL_3, &e), -ERR_PRECONDITION);
    skep__placement__init(&placement);
    ck_assert_int_eq(add(L "a==x", true), 0);
    ck_assert_int_eq(level_fit(&placement.base, LEVEL_3, &e), -ERR_PRECONDITION);
    spec.max_tasks = 1;
    ck_assert_int_eq(level_fit(&spec.base, LEVEL_3, &e), -ERR_PRECONDITION);
}

TEST(the_work_for_a_node_is_bounded)
{
    char subject[PATTERN_SUBJECT_BYTES_MAX + 2] = "";
    size_t work = 0;
    int rc = 0;

    memset(subject, 'a', PATTERN_SUBJECT_BYTES_MAX);
    ck_assert_int_eq(pattern_search("^a+$", subject, &work), PATTERN_MATCHES);
    /* This one is cheap at each starting position, and expensive in all. */
    ck_assert_int_eq(pattern_search("a*[0-9]", subject, &work), PATTERN_UNDECIDED);
    ck_assert_uint_gt(work, PATTERN_STEPS_MAX);
    ck_assert_uint_lt(work, 2 * PATTERN_STEPS_MAX);
    subject[PATTERN_SUBJECT_BYTES_MAX] = 'a';
    ck_assert_int_eq(pattern_search("a", subject, &work), PATTERN_UNDECIDED);
    while (rc == 0)
        rc = add(arena_printf(&f.arena, L "a in (%s)", subject), false);
    ck_assert_ptr_nonnull(strstr(e.message, "at most 8192 bytes in all"));
}

/* ---- the parser of releases 0.1.0 and 0.2.0 ---- */

static bool consists_of(const char *s, const char *others)
{
    while (*s != '\0' && (isalnum((unsigned char)*s) || strchr(others, *s) != NULL))
        s++;
    return *s == '\0';
}

static bool released_parse(struct arena *a, const char *text, Skep__Constraint *c)
{
    const char *op = strstr(text, "==");

    if (op == NULL) {
        op = strstr(text, "!=");
        c->not_equal = 1;
    }
    if (op == NULL)
        return false;
    c->spaced = op > text && op[-1] == ' ' && op[2] == ' ';
    c->key = parse_trimmed(a, text, (size_t)(op - text));
    c->value = parse_trimmed(a, op + 2, strlen(op + 2));
    return (isalpha((unsigned char)c->key[0]) || c->key[0] == '_') && c->key[1] != '\0' &&
           consists_of(c->key, "-_.") && c->value[0] != '\0' &&
           consists_of(c->value, ":-_. *()?+[]\\^$|/");
}

TEST(released_texts_keep_their_meaning)
{
    /* clang-format off */
    static const char *const keys[] = { "node.labels.a", "node.id", " node.role ", "a", "_b", "or", "9:x" };
    static const char *const operators[] = { "==", "!=", " == ", "\t!= ", " in ", "=~", ">" };
    static const char *const pieces[] = {
        "x", "1.2", " ", " or ", " or node.id exists", " or node.id in (a)", " not ", "(", ")", "(a)",
        "|", "*", "\\", "$", ":", ",", "\"", "'", "==", "!=", "<", "\t", "\n", " or node.id==b",
    };
    /* clang-format on */
    size_t old_count = 0, new_count = 0;
    struct prng dice;

    prng_init(&dice, 1);
    for (int i = 0; i < 100000; i++) {
        Skep__Constraint old = SKEP__CONSTRAINT__INIT, *now = NULL;
        const char *key = keys[prng_below(&dice, ARRAY_LEN(keys))];
        CLEANUP_ARENA struct arena a = { 0 };
        const char *text =
            arena_printf(&a, "%s%s", key, operators[prng_below(&dice, ARRAY_LEN(operators))]);

        for (uint64_t k = prng_below(&dice, 6); k > 0; k--)
            text = arena_printf(&a, "%s%s", text, pieces[prng_below(&dice, ARRAY_LEN(pieces))]);
        bool was_valid = released_parse(&a, text, &old);
        bool valid = parse_constraint(&a, text, &now, NULL) == 0;

        if (was_valid ? !valid || !message_equal(&old.base, &now->base)
                      : valid && now->expression[0] == '\0')
            ck_abort_msg("\"%s\" has changed its meaning", text);
        old_count += was_valid;
        new_count += valid && !was_valid;
    }
    ck_assert_uint_gt(old_count, 10000);
    ck_assert_uint_gt(new_count, 1000);
}
