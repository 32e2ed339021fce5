#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "test/lib/unit.h"
#include "test/sim/scenario.h"

/* Runs every script of test/data/raft and compares what happens with what the script says.
 * REWRITE=1 in the environment writes what happens into the script: review the difference. */
#define FOLDER "test/data/raft"

enum { SCRIPT_BYTES_MAX = 1 << 20 };

static struct dirent **names;
static int name_count;

static int is_script(const struct dirent *d)
{
    size_t size = strlen(d->d_name);

    return size > 4 && strcmp(d->d_name + size - 4, ".txt") == 0;
}

static void find_scripts(void)
{
    name_count = scandir(FOLDER, &names, is_script, alphasort);
}

FILE_FIXTURE(find_scripts, NULL);

static void first_difference(const char *path, const char *want, const char *got)
{
    int line = 1;

    while (*want != '\0' && *want == *got) {
        line += *want == '\n';
        want++;
        got++;
    }
    ck_abort_msg("%s:%d: expected '...%.*s', got '...%.*s'", path, line, (int)strcspn(want, "\n"),
                 want, (int)strcspn(got, "\n"), got);
}

TEST_LOOP(script, 0, name_count)
{
    CLEANUP_BUF struct buf want = BUF_INIT(SCRIPT_BYTES_MAX);
    CLEANUP_BUF struct buf got = BUF_INIT(SCRIPT_BYTES_MAX);
    CLEANUP_FREE char *path = xasprintf(FOLDER "/%s", names[_i]->d_name);
    struct err e = { 0 };

    ck_assert_msg(buf_read_file(&want, path, &e) == 0, "%s", e.message);
    ck_assert_msg(scenario_run(buf_str(&want), &got, &e) == 0, "%s: %s", path, e.message);
    if (strcmp(buf_str(&want), buf_str(&got)) == 0)
        return;
    if (getenv("REWRITE") != NULL) {
        CLEANUP_FILE FILE *file = fopen(path, "w");

        ck_assert_ptr_nonnull(file);
        ck_assert_uint_eq(fwrite(got.data, 1, got.size, file), got.size);
        return;
    }
    first_difference(path, buf_str(&want), buf_str(&got));
}
