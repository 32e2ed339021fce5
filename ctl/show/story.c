#include "ctl/show/story.h"

#include <string.h>
#include <time.h>

#include "common/model/kept_logs.h"
#include "common/text_list.h"

#define INDENT "            "

enum {
    INCIDENTS_MAX = 10,
    LINES_MAX = 20,
    NAMES_MAX = 3,
    COMMANDS_MAX = 6,
    BURST_S = 15,
    LOG_S = 60,
    DAY_S = 24 * 3600
};

struct incident {
    Skep__TimelineEntry **at;
    size_t count;
    const Skep__Problem *worst; /* the first of the highest severity */
};

static struct incident incident_of(Skep__TimelineEntry **at, size_t count)
{
    struct incident in = { at, count, at[0]->what };

    for (size_t i = 0; i < count; i++) {

        if (at[i]->what->severity > in.worst->severity)
            in.worst = at[i]->what;
    }
    return in;
}

/* Finds the entries around `index` that began at about one time. */
static void find_burst(const struct incident *in, size_t index, size_t *ret_first, size_t *ret_end)
{
    *ret_first = 0;
    for (*ret_end = 1; *ret_end < in->count; ++*ret_end) {
        if (in->at[*ret_end]->what->started_at - in->at[*ret_first]->what->started_at <=
            BURST_S * TEXT_NS_PER_S)
            continue;
        if (*ret_end > index)
            return;
        *ret_first = *ret_end;
    }
}

/* In a burst, the line of the worst problem of a code names the others, for which this returns
 * NULL. */
static const char *line_of(struct arena *a, const struct incident *in, size_t index)
{
    const Skep__TimelineEntry *e = in->at[index];
    const char *names = "";
    size_t others = 0, first, end;

    find_burst(in, index, &first, &end);
    for (size_t i = first; i < end; i++) {
        const Skep__Problem *p = in->at[i]->what;

        if (!TIMELINE_IS(e, PROBLEM) || strcmp(p->code, e->what->code) != 0 || i == index ||
            (p->ended_at == 0) != (e->what->ended_at == 0))
            continue;
        if (p->severity > e->what->severity || (p->severity == e->what->severity && i < index))
            return NULL;
        if (++others <= NAMES_MAX)
            names =
                arena_printf(a, "%s%s %s", names, others == 1 ? "; also affected:" : ",", p->name);
    }
    if (others > NAMES_MAX)
        names = arena_printf(a, "%s and %zu more", names, others - NAMES_MAX);
    return arena_printf(a, "%s%s", timeline_text(a, e), problem_safe(a, names));
}

/* Says how likely the logs of an entry's service are to show the cause. */
static enum blame { NONE, VICTIM, CHANGED, DIED } blame_of(const Skep__TimelineEntry *e)
{
    if (e->n_services == 0)
        return NONE;
    if (TIMELINE_IS(e, CRASH) || TIMELINE_IS(e, MEMORY_KILL))
        return DIED;
    if (TIMELINE_IS(e, PROBLEM) || TIMELINE_IS(e, FAILED_REQUESTS))
        return problem_is_fault(e->what) ? VICTIM : NONE;
    return e->n_services == 1 || problem_is_fault(e->what) ? CHANGED : VICTIM;
}

/* A release is a culprit only for a fault of its own project that follows it. May return NULL. */
static const Skep__Problem *fault_of(const struct incident *in, const Skep__TimelineEntry *e)
{
    if (!TIMELINE_IS(e, RELEASE) || problem_is_fault(e->what))
        return e->what;
    for (size_t i = 0; i < in->count && strcmp(e->what->code, "deployed") == 0; i++) {
        const Skep__Problem *p = in->at[i]->what;
        const int64_t after_ns = p->started_at - e->what->started_at;

        if (problem_is_fault(p) && after_ns >= 0 && after_ns < LOG_S * TEXT_NS_PER_S &&
            (e->stack[0] != '\0' ? strcmp(e->stack, in->at[i]->stack)
                                 : strcmp(e->what->id, p->id)) == 0)
            return p;
    }
    return NULL;
}

struct culprit {
    const char *service; /* NULL: none */
    size_t releases;     /* of that service earlier in the incident; each may have its own fault */
};

/* Returns the entry's next service that has no command yet. Where requests fail, the suspects
 * follow the service in front. */
static struct culprit culprit_of(const struct incident *in, size_t index,
                                 const struct culprit *named, size_t count)
{
    const Skep__TimelineEntry *e = in->at[index];

    for (size_t i = !TIMELINE_IS(e, RELEASE) && e->n_services > 1;
         i < MIN(e->n_services, (size_t)NAMES_MAX); i++) {
        struct culprit c = { e->services[i], 0 };
        size_t n = 0;

        for (size_t k = 0; k <= index; k++)
            c.releases += strcmp(in->at[k]->what->code, "deployed") == 0 &&
                          text_list_has(in->at[k]->services, in->at[k]->n_services, c.service);
        while (n < count &&
               (named[n].releases != c.releases || strcmp(named[n].service, c.service) != 0))
            n++;
        if (n == count)
            return c;
    }
    return (struct culprit){ 0 };
}

static void print_command(FILE *out, const char *service, const struct incident *in,
                          const Skep__TimelineEntry *e, int64_t now_ns)
{
    char since[TEXT_TIME_MAX], until[TEXT_TIME_MAX];

    /* A release precedes the lines that matter, and a lasting fault shows in its first seconds. */
    const Skep__Problem *p = fault_of(in, e);
    int64_t end_s = (p->ended_at != 0 ? p->ended_at : now_ns) / TEXT_NS_PER_S + 1;
    const bool died = blame_of(e) == DIED; /* if not, its last lines may be hours old */

    if (!died)
        end_s = MIN(end_s, p->started_at / TEXT_NS_PER_S + 5);
    if (now_ns - end_s * TEXT_NS_PER_S < KEPT_AGE_NS_MAX)
        (void)fprintf(out, "  Logs:     ctl service logs --since %s --until %s %s%s\n",
                      text_format_time(since, (end_s - (died ? LOG_S : DAY_S)) * TEXT_NS_PER_S),
                      text_format_time(until, end_s * TEXT_NS_PER_S), died ? "" : "-n 30 ",
                      service);
}

static bool is_likelier(const Skep__TimelineEntry *e, const Skep__TimelineEntry *than)
{
    if (than == NULL || blame_of(e) != blame_of(than))
        return than == NULL || blame_of(e) > blame_of(than);
    return e->what->severity > than->what->severity;
}

/* An incident may have several causes, so each of its likeliest culprits gets a command. */
static void print_commands(FILE *out, struct arena *a, const struct incident *in, int64_t now_ns)
{
    struct culprit named[COMMANDS_MAX] = { 0 };

    for (size_t n = 0; n < COMMANDS_MAX; n++) {
        const Skep__TimelineEntry *best = NULL;

        for (size_t i = 0; i < in->count; i++) {
            const Skep__TimelineEntry *e = in->at[i];

            if (blame_of(e) != NONE && is_likelier(e, best) && fault_of(in, e) != NULL &&
                culprit_of(in, i, named, n).service != NULL) {
                best = e;
                named[n] = culprit_of(in, i, named, n);
            }
        }
        if (best == NULL)
            return;
        print_command(out, problem_safe(a, named[n].service), in, best, now_ns);
    }
}

static int weight_of(const Skep__TimelineEntry *e)
{
    if (TIMELINE_IS(e, FAILED_REQUESTS) || TIMELINE_IS(e, FAILOVER) ||
        strcmp(e->what->code, "restored") == 0)
        return 4;
    if (problem_is_fault(e->what))
        return TIMELINE_IS(e, CRASH) ? 2 : 3;
    return !TIMELINE_IS(e, RELEASE) || strcmp(e->what->code, "removed") == 0 ||
           strcmp(e->what->code, "stopped") == 0;
}

/* A long incident keeps its weightiest lines, and the earlier ones among equals. */
static bool has_room(const struct incident *in, const char **lines, size_t index)
{
    size_t ahead = 0;

    for (size_t i = 0; i < in->count; i++)
        ahead += lines[i] != NULL && weight_of(in->at[i]) + (i < index) > weight_of(in->at[index]);
    return ahead < LINES_MAX;
}

static void print_incident(FILE *out, struct arena *a, const struct incident *in,
                           const char **heading)
{
    const char **lines = arena_array(a, in->count, sizeof(*lines));
    size_t omitted = 0;
    bool host_lost = false;
    char day[TEXT_TIME_MAX];

    (void)fputc('\n', out);
    for (size_t i = 0; i < in->count; i++)
        lines[i] = line_of(a, in, i);
    for (size_t i = 0; i < in->count; i++) {
        const Skep__TimelineEntry *e = in->at[i];
        const char *line = lines[i];
        struct tm t = { 0 };

        (void)localtime_r(&(time_t){ e->what->started_at / TEXT_NS_PER_S }, &t);
        host_lost |= TIMELINE_IS(e, ADDRESS) || TIMELINE_IS(e, VERDICT) ||
                     strcmp(e->what->code, "node-down") == 0 ||
                     strncmp(e->what->code, "tasks-", 6) == 0;
        if (line == NULL || !has_room(in, lines, i)) {
            omitted += line != NULL;
            continue;
        }
        if (strftime(day, sizeof(day), "%a %F (%Z)", &t) > 0 && strcmp(day, *heading) != 0) {
            *heading = arena_strdup(a, day);
            (void)fprintf(out, "%s\n", day);
        }
        (void)fprintf(out, "  %02d:%02d:%02d  %s\n", t.tm_hour, t.tm_min, t.tm_sec, line);
        /* A problem's detail is mostly outdated advice, so it appears only for lack of another
         * cause. */
        if (e->what->detail[0] != '\0' &&
            (!TIMELINE_IS(e, PROBLEM) || (in->count == 1 && e->what->ended_at != 0)))
            (void)fprintf(out, INDENT "%s%s\n", TIMELINE_IS(e, PROBLEM) ? "At that time: " : "",
                          problem_safe(a, e->what->detail));
    }
    if (omitted > 0)
        (void)fprintf(out, INDENT "and %zu more; add '--format json' to see all\n", omitted);
    if (host_lost && problem_is_fault(in->worst))
        (void)fprintf(out,
                      INDENT "More requests may have failed, and for longer: Skep misses those "
                             "that reached no proxy, and some that hung.\n");
}

void story_print(FILE *out, struct arena *a, const Skep__TimelineListResponse *list)
{
    struct incident *all = arena_array(a, list->n_entries + 1, sizeof(*all));
    const char *heading = "";
    size_t count = 0;

    list = timeline_fold(a, list);
    for (size_t i = 0, end = 0; i < list->n_entries; i = end) {
        end = timeline_incident_end(list, i);
        all[count++] = incident_of(list->entries + i, end - i);
    }
    for (size_t i = 0; i < count; i++) {
        size_t ahead = 0; /* the worse incidents, and the later ones that are as bad */

        for (size_t k = 0; k < count; k++)
            ahead += all[k].worst->severity + (k > i) > all[i].worst->severity;
        if (ahead < INCIDENTS_MAX) {
            print_incident(out, a, &all[i], &heading);
            print_commands(out, a, &all[i], list->now);
        }
    }
    (void)fputs(count > 0 ? "\n" : "\nNothing is recorded for that time.\n", out);
    if (count > INCIDENTS_MAX)
        (void)fprintf(out,
                      "These are the %d worst or latest of %zu incidents. For the others, narrow "
                      "--since and --until, or add '--format json'.\n",
                      INCIDENTS_MAX, count);
    for (size_t i = 0; i < list->n_gaps; i++)
        (void)fprintf(out, "%s\n", problem_safe(a, list->gaps[i]));
    (void)fputs(
        "Failed requests appear only for outages of HTTPS routes, not of published ports.\n", out);
}
