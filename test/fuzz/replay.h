/* Turns a fuzz target into a file of unit tests, one for each input in its corpus. The compiler
 * includes this before the target (module.mk). A target without inputs
 * fails, as every empty loop does. */
#ifndef SKEP_TEST_FUZZ_REPLAY_H
#define SKEP_TEST_FUZZ_REPLAY_H

#include <glob.h>
#include <string.h>

#include "common/buf.h"
#include "test/lib/unit.h"

/* This makes the target's definition static too, so all targets fit in one program. */
static int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static glob_t replay_inputs;

static size_t replay_find_inputs(void)
{
    const char *name = &__BASE_FILE__[strlen("test/fuzz/fuzz_")];
    CLEANUP_FREE char *pattern =
        xasprintf("test/fuzz/corpus/%.*s/*", (int)strcspn(name, "."), name);

    return glob(pattern, 0, NULL, &replay_inputs) == 0 ? replay_inputs.gl_pathc : 0;
}

TEST_LOOP(corpus, 0, replay_find_inputs())
{
    CLEANUP_BUF struct buf file = BUF_INIT(1 << 24);
    const char *path = replay_inputs.gl_pathv[_i];
    struct err e = { 0 };

    printf("%s\n", path);
    ck_assert_msg(buf_read_file(&file, path, &e) == 0, "%s", e.message);
    /* A copy of the exact size lets the sanitizer see a read beyond its end. */
    CLEANUP_FREE uint8_t *data = xmalloc(file.size);

    memcpy(data, buf_str(&file), file.size);
    ck_assert_int_eq(LLVMFuzzerTestOneInput(data, file.size), 0);
}

#endif
