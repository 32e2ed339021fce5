/* Gives every key of the compose schema values of every shape, most of them wrong. `stack config`
 * either names the file and line, or prints a file that it reads again with the same result. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/composefile/schema.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static const char *const values[] = {
    "null",      "\"\"",      "\"null\"", "0",       "-1",       "a",          "true",
    "{}",        "[]",        "[null]",   "[\"\"]",  "[{}]",     "[[]]",       "[a, a]",
    "{a: null}", "{a: \"\"}", "{a: {}}",  "{a: []}", "{x-a: 1}", "[{x-a: 1}]",
};

static struct arena arena;
static char *path;
static unsigned accepted, refused, wrong;

static struct result config(const char *text)
{
    FILE *out = fopen(path, "we");

    ck_assert(out != NULL && fputs(text, out) >= 0 && fclose(out) == 0);
    return fake_run(NULL, (const char *const[]){ "stack", "config", "-c", path, NULL });
}

static void try_file(const char *text)
{
    struct result first = config(text), second = { 0 };
    bool right = first.status == 1 && strstr(first.err, "f.yml:1: ") != NULL;

    if (first.status == 0) {
        second = config(first.out);
        right = second.status == 0 && strcmp(first.out, second.out) == 0;
    }
    if (!right)
        printf("%s\n%s%s%s\n", text, first.out, first.err, second.err != NULL ? second.err : "");
    accepted += first.status == 0;
    refused += first.status != 0;
    wrong += !right;
    result_free(&first);
    result_free(&second);
}

/* Returns what a mapping of keys needs beside the key `name` for that to be converted. */
static const char *beside(const struct key *keys, const char *name)
{
    if (keys == keys_of_stack()->service)
        return strcmp(name, "image") != 0 ? "image: x, " : "";
    if (keys != keys_of_stack()->root || strcmp(name, "services") == 0)
        return "";
    return strcmp(name, "volumes") == 0 ? "services: {s: {image: x, volumes: [\"default:/v\"]}}, "
                                        : "services: {s: {image: x}}, ";
}

/* Tries each of keys in the mapping that `before` opens and `after` closes, then the keys below. */
static void try_keys(const struct key *keys, const char *before, const char *after)
{
    for (const struct key *k = keys; k->name != NULL; k++) {
        bool list = k->shape == SHAPE_RECORDS, named = k->shape == SHAPE_NAMED;
        const char *head = arena_printf(&arena, "%s%s%s: ", before, beside(keys, k->name), k->name);

        for (size_t i = 0; i < ARRAY_LEN(values); i++)
            try_file(arena_printf(&arena, "%s%s%s", head, values[i], after));
        if (k->keys != NULL)
            try_keys(k->keys,
                     arena_printf(&arena, "%s%s{", head,
                                  list    ? "["
                                  : named ? "{default: "
                                          : ""),
                     arena_printf(&arena, "}%s%s",
                                  list    ? "]"
                                  : named ? "}"
                                          : "",
                                  after));
    }
}

TEST(every_key_takes_or_refuses_every_shape)
{
    char *folder = tmpdir_new_in_memory();

    path = arena_printf(&arena, "%s/f.yml", folder);
    try_keys(keys_of_stack()->root, "{", "}");
    tmpdir_remove(folder);
    arena_deinit(&arena);
    ck_assert_uint_eq(wrong, 0);
    ck_assert_uint_gt(accepted, 1000);
    ck_assert_uint_gt(refused, 1000);
}
