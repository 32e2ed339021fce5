#include "ctl/ops/git.h"

#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/model/commit.h"
#include "common/spawn.h"

enum { PATIENCE_MS = 3000, HEAD_BYTES = 16 << 10 };

static int keep_head(void *ctx, int stream, const char *data, size_t size, struct err *e)
{
    struct buf *head = ctx;

    (void)stream;
    (void)e;
    return buf_append(head, data, MIN(size, HEAD_BYTES - head->size));
}

/* A git that is killed must leave neither a lock nor a daemon behind. Nor may it fetch objects. */
#define GIT                                                                                        \
    "git", "--no-optional-locks", "-c", "core.fsmonitor=", "-c", "protocol.allow=never", "-C"

/* Returns the exit status, or -1. */
static int run(const char *const *argv, struct buf *head)
{
    const struct spawn s = { .argv = argv,
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL },
                             .own_group = true };
    const struct spawn_watch w = { .deadline_ms = clock_now_ms() + PATIENCE_MS,
                                   .on_data = keep_head,
                                   .ctx = head };
    struct child child;

    buf_clear(head);
    return spawn_run(&s, &w, &child, NULL) == 0 ? child.status : -1;
}

const char *git_commit_of(struct arena *a, const char *folder)
{
    CLEANUP_BUF struct buf head = BUF_INIT(2 * HEAD_BYTES);
    const char *tracks[] = { GIT, folder, "ls-files", "--error-unmatch", ".", NULL };
    const char *status[] = { GIT, folder, "status", "--porcelain=v2", "-b", "-unormal", NULL };
    char hash[80];

    /* The folder may lie in an unrelated repository, such as that of a home folder. */
    if (run(tracks, &head) != 0 || run(status, &head) != 0 ||
        sscanf(buf_str(&head), "# branch.oid %79s", hash) != 1 || !commit_is_valid(hash))
        return NULL;
    const char *line = buf_str(&head);

    while (line[0] == '#' && strchr(line, '\n') != NULL)
        line = strchr(line, '\n') + 1;
    return arena_printf(a, "%s%s", hash, line[0] != '\0' ? COMMIT_DIRTY : "");
}

bool git_lacks(struct arena *a, const char *folder, const char *commit)
{
    CLEANUP_BUF struct buf head = BUF_INIT(2 * HEAD_BYTES);
    const char *object = arena_printf(a, "%.*s^{commit}", (int)strcspn(commit, "-"), commit);
    const char *shallow[] = { GIT, folder, "rev-parse", "--is-shallow-repository", NULL };
    const char *exists[] = { GIT, folder, "rev-parse", "-q", "--verify", object, NULL };
    const char *contains[] = { GIT, folder, "merge-base", "--is-ancestor", object, "HEAD", NULL };
    const char *same[] = { GIT, folder, "diff-tree", "--quiet", object, "HEAD", NULL };

    if (!commit_is_valid(commit) || run(shallow, &head) != 0 ||
        strcmp(buf_str(&head), "false\n") != 0)
        return false;
    /* Each answers "no" with 1, and an error with another status. */
    return run(exists, &head) == 1 || (run(contains, &head) == 1 && run(same, &head) == 1);
}
