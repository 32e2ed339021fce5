/* mix [--months|--mirrors|--unfit|--releases] --seed S | --seeds A..B [-jN]
 * Exit status: 0 all passed, 1 a seed failed or two features never met, 2 usage. */
#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/mem.h"
#include "test/sim/mix/mix.h"

enum {
    SEED_CPU_S = 10,
    JOBS_MAX = 64,
    SEEDS_MAX = 1000000,
    PAIR_SEEDS = 2000, /* fewer seeds may miss a rare pair by chance */
};

static const struct kind {
    const char *option;
    struct mix_result (*run)(uint64_t seed, FILE *trace);
} kinds[] = {
    { "--months", mix_run_months },
    { "--mirrors", mix_run_mirrors },
    { "--unfit", mix_run_unfit },
    { "--releases", mix_run_releases },
    { NULL, mix_run },
};

struct run {
    const struct kind *kind;
    uint64_t seed;
    struct mix_result result;
};

/* The jobs share this memory. */
struct search {
    uint64_t count, taken;
    struct run runs[SEEDS_MAX];
};

static void start_job(struct search *s)
{
    pid_t pid = fork();

    ASSERT(pid >= 0);
    if (pid > 0)
        return;
    for (uint64_t i; (i = __atomic_fetch_add(&s->taken, 1, __ATOMIC_RELAXED)) < s->count;) {
        (void)setitimer(ITIMER_VIRTUAL, &(struct itimerval){ .it_value.tv_sec = SEED_CPU_S }, NULL);
        const struct mix_result result = s->runs[i].kind->run(s->runs[i].seed, NULL);

        s->runs[i].result = result;
    }
    _exit(0);
}

static void run_jobs(struct search *s, uint64_t jobs)
{
    for (uint64_t i = 0; i < s->count; i++)
        s->runs[i].result = (struct mix_result){ .broken = "crash: the process has died or hangs" };
    for (; jobs > 0; jobs--)
        start_job(s);
    for (int status; wait(&status) > 0;) {
        if (status != 0)
            start_job(s);
    }
}

static uint64_t count_meetings(const struct search *s, int a, int b)
{
    uint64_t count = 0;

    for (uint64_t i = 0; i < s->count; i++)
        count += (s->runs[i].result.met[a] >> b) & 1;
    return count;
}

/* Returns the number of pairs that never met, although there were enough seeds for that. */
static uint64_t report_pairs(const struct search *s)
{
    const bool joined = s->runs[s->count - 1].seed >= MIX_FIXED_SEEDS + PAIR_SEEDS;
    const bool patches = s->runs[0].seed >= MIX_PATCH_SEEDS;
    const int features = patches ? MIX_FEATURES : joined ? MIX_PATCH : MIX_UNFIT;
    uint64_t missing = 0;

    printf("Seeds in which two features met; a column belongs to the name above it:\n");
    for (int a = 0; a < MIX_FEATURES; a++) {
        for (int b = 0; b < a; b++)
            printf("%-6" PRIu64 " ", count_meetings(s, a, b));
        printf("%s\n", mix_feature_names[a]);
    }
    for (int a = 0; a < features; a++) {
        for (int b = 0; b < a; b++) {
            if (count_meetings(s, a, b) > 0)
                continue;
            printf("never met: %s and %s\n", mix_feature_names[a], mix_feature_names[b]);
            missing++;
        }
    }
    return s->count >= PAIR_SEEDS ? missing : 0;
}

static void report_answers(const struct search *s)
{
    uint64_t asked = 0, compared = 0;

    for (const struct run *r = s->runs; r < s->runs + s->count; r++) {
        asked += r->result.asked;
        compared += r->result.compared;
    }
    printf("Of %" PRIu64 " answers of what-if, %" PRIu64 " were compared with the loss.\n", asked,
           compared);
}

/* Prints and forgets the failures of the rule that this result names. Returns their number. */
static uint64_t report_rule(struct search *s, uint64_t at)
{
    const struct mix_result first = s->runs[at].result;
    size_t size = strcspn(first.broken, ":");
    uint64_t count = 0;

    for (struct run *r = s->runs + at; r < s->runs + s->count; r++) {
        if (strncmp(r->result.broken, first.broken, size + 1) != 0)
            continue;
        count++;
        printf("  seed %" PRIu64 ": %s\n", r->seed, r->result.broken);
        r->result.broken[0] = '\0';
    }
    printf("FAILED %.*s in %" PRIu64 " seeds\n", (int)size, first.broken, count);
    return count;
}

/* Reads a prefix and a number, and returns the rest. Returns NULL if they are not there. */
static const char *read_number(const char *text, const char *prefix, uint64_t *ret_number)
{
    size_t size = strlen(prefix);
    char *end;

    if (text == NULL || strncmp(text, prefix, size) != 0 || text[size] < '0' || text[size] > '9')
        return NULL;
    *ret_number = strtoull(text + size, &end, 10);
    return end;
}

static const struct kind *find_kind(const char *word)
{
    const struct kind *kind = kinds;

    while (kind->option != NULL && (word == NULL || strcmp(word, kind->option) != 0))
        kind++;
    return kind;
}

static bool add_range(struct search *s, const struct kind *kind, const char *text, bool many)
{
    uint64_t first = 0;
    const char *rest = read_number(text, "", &first);
    uint64_t last = first;

    if (many)
        rest = read_number(rest, "..", &last);
    if (rest == NULL || rest[0] != '\0' || last - first >= SEEDS_MAX - s->count)
        return false;
    for (uint64_t i = 0; i <= last - first; i++)
        s->runs[s->count++] = (struct run){ .kind = kind, .seed = first + i };
    return true;
}

int main(int argc, char **argv)
{
    uint64_t jobs = 1, failed = 0, missing = 0;
    const struct kind *kind = find_kind(argv[1]);
    struct search *s = mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    ASSERT(s != MAP_FAILED);
    argc -= kind->option != NULL;
    argv += kind->option != NULL;
    const char *verb = argc == 3 || argc == 4 ? argv[1] : "";
    const char *rest = argc == 4 ? read_number(argv[3], "-j", &jobs) : "";
    const bool one = argc == 3 && strcmp(verb, "--seed") == 0, many = strcmp(verb, "--seeds") == 0;

    if (rest == NULL || rest[0] != '\0' || jobs - 1 >= JOBS_MAX || !(one || many) ||
        !add_range(s, kind, argv[2], many)) {
        fprintf(stderr,
                "usage: mix [--months|--mirrors|--unfit|--releases] --seed S | --seeds A..B [-jN], "
                "with up to %d seeds\n",
                SEEDS_MAX);
        return 2;
    }
    setlinebuf(stdout);
    if (one)
        s->runs[0].result = kind->run(s->runs[0].seed, stdout);
    else
        run_jobs(s, jobs);
    if (many && kind->run != mix_run_months) {
        missing = report_pairs(s);
        report_answers(s);
    }
    for (uint64_t i = 0; i < s->count; i++)
        failed += s->runs[i].result.broken[0] != '\0' ? report_rule(s, i) : 0;
    printf("%" PRIu64 " passed, %" PRIu64 " failed\n", s->count - failed, failed + missing);
    return failed + missing == 0 ? 0 : 1;
}
