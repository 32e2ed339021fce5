/* Implements `status`, which shows the cluster's problems on one screen. */
#include "common/model/compose_rules.h"
#include "common/model/kept_logs.h"
#include "common/model/level.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/client/role.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/routes.h"
#include "ctl/compose/deployed.h"
#include "ctl/show/heading.h"
#include "ctl/show/story.h"
#include "ctl/show/terminal.h"
#include "ctl/show/output.h"

enum { EXIT_FAULTY = 2, EXIT_UNSURE = 3 };
enum { OPEN_SHOWN_MAX = 8, EXPLAINED_MAX = 5, RECENT_MAX = 3, UNCHECKED_MAX = 3, STOPPED_MAX = 3 };

static int exit_status(const Skep__ProblemListResponse *list)
{
    if (problems_healthy(list))
        return 0;
    if (list->frozen || (list->n_open > 0 && problem_is_fault(list->open[0])))
        return EXIT_FAULTY;
    return EXIT_UNSURE;
}

static const char *plural(size_t count)
{
    return count == 1 ? "" : "s";
}

/* Returns NULL if no service is stopped. */
static const char *stopped_services(struct ctl *c)
{
    struct objects found = { 0 };
    const char *names = "";
    size_t count = 0;

    if (object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &found, &(struct err){ 0 }) < 0)
        return "it was not checked whether services are stopped";
    for (size_t i = 0; i < found.count; i++) {
        const Skep__Service *s = found.items[i]->service;

        /* A drill stops and starts its own copy. */
        if (s->run_state == SKEP__RUN_STATE__RUN_STOPPED &&
            compose_label(s->spec, KEPT_NEVER_LABEL) == NULL && count++ < STOPPED_MAX)
            names = arena_printf(&c->arena, "%s%s%s", names, count > 1 ? ", " : "",
                                 problem_safe(&c->arena, service_name(s)));
    }
    if (count > STOPPED_MAX)
        names = arena_printf(&c->arena, "%s and %zu more", names, count - STOPPED_MAX);
    return count == 0 ? NULL
                      : arena_printf(&c->arena, "%zu service%s stopped: %s", count,
                                     count == 1 ? " is" : "s are", names);
}

/* Returns what is no problem, but contradicts the word "healthy", or NULL. */
static const char *caveat_of(struct ctl *c, const Skep__ProblemListResponse *list)
{
    for (size_t i = 0; i < list->n_floating; i++) {
        if (!list->floating[i]->arrived)
            return "a floating address has not arrived yet";
    }
    return stopped_services(c);
}

static void print_headline(struct ctl *c, const Skep__ProblemListResponse *list)
{
    FILE *out = c->out;
    size_t count = list->n_open + list->open_omitted;
    const bool deployer = role_is_deployer(c->client);
    /* Scripts get the released line. */
    const char *caveat =
        problems_healthy(list) && c->out_terminal != NULL ? caveat_of(c, list) : NULL;

    if (caveat != NULL)
        (void)fprintf(out, "No problem is known, but %s.\n", caveat);
    else if (problems_healthy(list) && deployer)
        (void)fprintf(out, "Your stacks are healthy: %u service%s.\n", list->services,
                      plural(list->services));
    else if (problems_healthy(list))
        (void)fprintf(out, "The cluster is healthy: %u node%s, %u service%s.\n", list->nodes,
                      plural(list->nodes), list->services, plural(list->services));
    else if (count > 0)
        (void)fprintf(out, "The cluster has %zu problem%s.\n", count, plural(count));
    else
        (void)fprintf(out, "No problem is known, but not everything was checked.\n");
    if (list->frozen)
        (void)fprintf(out, PROBLEMS_FROZEN_TEXT "\n");
}

static void print_rest(FILE *out, size_t count, size_t shown)
{
    if (count > shown)
        (void)fprintf(out, "  and %zu more; see 'ctl status --format json'\n", count - shown);
}

static void print_problems(struct ctl *c, Skep__Problem *const *problems, size_t count,
                           size_t omitted, int64_t now_ns)
{
    const bool in_full = flags_bool(c->flags, "details");
    const size_t shown = in_full ? count : MIN(count, (size_t)OPEN_SHOWN_MAX);
    char ago[TEXT_SHORT_MAX];

    for (size_t i = 0; i < shown; i++) {
        const Skep__Problem *p = problems[i];

        (void)fprintf(c->out, "  %-9s %s (began %s)\n", problem_severity_name(p),
                      problem_headline(&c->arena, p),
                      text_format_ago(ago, MAX(now_ns - p->started_at, 0)));
        if (!in_full && i >= EXPLAINED_MAX)
            continue;
        (void)fprintf(c->out, "%12s%s\n", "", problem_explanation(&c->arena, p, in_full));
        if (p->command[0] != '\0')
            (void)fprintf(c->out, "%12s" PROBLEM_NEXT "%s\n", "",
                          problem_safe(&c->arena, p->command));
    }
    print_rest(c->out, count + omitted, shown);
    if (!in_full && (shown > EXPLAINED_MAX || (shown > 0 && c->out_terminal != NULL)))
        (void)fprintf(c->out, "  for details, see 'ctl status --details'\n");
}

static bool lacks_verdicts(struct ctl *c)
{
    struct context local = *ctl_context(c);
    struct objects found = { 0 };

    local.stale = true;
    return role_limited(c->client) == NULL &&
           object_list(&local, SKEP__KIND__KIND_CLUSTER, NULL, &found, &(struct err){ 0 }) == 0 &&
           found.count > 0 && found.items[0]->cluster->feature_level < LEVEL_7;
}

static void print_status(struct ctl *c, const Skep__ProblemListResponse *list, bool no_backups)
{
    print_headline(c, list);
    for (size_t i = 0; i < list->n_floating; i++)
        (void)fprintf(c->out, "The floating address %s.\n",
                      floating_text(&c->arena, list->floating[i]));
    for (size_t i = 0; i < list->n_route_pauses; i++)
        (void)fprintf(c->out, "%s.\n", route_pause_sentence(&c->arena, list->route_pauses[i]));
    if (no_backups)
        (void)fprintf(c->out, PROBLEMS_NO_BACKUPS_TEXT "\n");
    if (c->out_terminal != NULL && lacks_verdicts(c)) /* scripts get the released lines */
        (void)fprintf(c->out,
                      "Hosts that half work go unnoticed below feature level 7; see 'ctl info'.\n");
    if (list->n_open > 0)
        (void)fprintf(c->out, "\n");
    print_problems(c, list->open, list->n_open, list->open_omitted, list->now);
    if (list->n_upcoming > 0)
        (void)fprintf(c->out, "\nNeeds attention soon:\n");
    print_problems(c, list->upcoming, list->n_upcoming, 0, list->now);
    if (list->n_unchecked > 0)
        (void)fprintf(c->out, "\nNot checked:\n");
    for (size_t i = 0; i < list->n_unchecked && i < UNCHECKED_MAX; i++)
        (void)fprintf(c->out, "  %s\n", problem_safe(&c->arena, list->unchecked[i]));
    print_rest(c->out, list->n_unchecked, UNCHECKED_MAX);
}

static void print_recent(struct ctl *c, const Skep__ProblemListResponse *list)
{
    char ago[TEXT_SHORT_MAX];

    if (list->n_recent > 0)
        (void)fprintf(c->out, "\nEnded in the last hour:\n");
    for (size_t i = 0; i < list->n_recent && i < RECENT_MAX; i++)
        (void)fprintf(c->out, "  %s (ended %s)\n", problem_headline(&c->arena, list->recent[i]),
                      text_format_ago(ago, MAX(list->now - list->recent[i]->ended_at, 0)));
    print_rest(c->out, list->n_recent, RECENT_MAX);
}

/* Leaves *ret alone if no time is given. */
static int read_timeline(struct ctl *c, const Skep__TimelineListResponse **ret, struct err *e)
{
    Skep__TimelineListRequest request = SKEP__TIMELINE_LIST_REQUEST__INIT;

    if (!flags_given(c->flags, "since") && !flags_given(c->flags, "until"))
        return 0;
    if (compose_read_time(c, "since", &request.since, e) < 0 ||
        compose_read_time(c, "until", &request.until, e) < 0)
        return -ERR_INVALID;
    if (request.since > (request.until != 0 ? request.until : c->now_ns))
        return err_set(e, ERR_INVALID, "--since cannot be after --until, which is now by default");
    request.traffic = flags_given(c->flags, "format");
    return timeline_get(ctl_context(c), &request, ret, e);
}

static int system_status(struct ctl *c)
{
    const Skep__ProblemListResponse *list = NULL;
    const Skep__TimelineListResponse *timeline = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = problems_get(ctl_context(c), &list, &e);

    if (rc == 0)
        rc = read_timeline(c, &timeline, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    bool no_backups = problems_lack_backups(ctl_context(c), list);

    if (flags_given(c->flags, "format")) {
        json_t *o = problems_json(&c->arena, list, no_backups);

        if (timeline != NULL)
            (void)json_object_set_new(o, "Timeline", timeline_json(&c->arena, timeline));
        rc = output_object(c, o);
    } else {
        print_status(c, list, no_backups);
        if (timeline != NULL)
            story_print(c->out, &c->arena, timeline);
        else
            print_recent(c, list);
        (void)fflush(c->out);
        for (size_t i = 0;
             i < list->n_advice && remarks_are_welcome(c) && !output_is_discarded(c->out); i++)
            (void)fprintf(c->err, "%s\n", problem_safe(&c->arena, list->advice[i]));
    }
    return rc != 0 ? rc : exit_status(list);
}

/* clang-format off */
const struct cmd command_status = {
    .name = "status", .run = system_status,
    .summary = "Show what is wrong in the cluster",
    .details = "Lists the open problems, the worst first, each with its cause and the next command, and those that "
               "ended in the last hour. With a time, it tells what happened then instead of the latter, "
               "up to 30 days back. The exit status is 0 "
               "if the cluster is healthy, 2 if something has failed, 3 if something only waits or was not checked, "
               "and 1 if the command itself failed. What needs attention soon, such as a disk that fills or a "
               "pending reboot, does not change it.",
    .examples = EXAMPLE("See what is wrong now", "ctl status")
                EXAMPLE("See what happened during the night", "ctl status --since 12h"),
    OPTIONS(BOOL("details", 0, "Show all that is known of every open problem"),
            STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
            STR("since", 0, NULL, NULL, "Tell what happened since a timestamp or a duration ago (\"12h\")", NULL),
            STR("until", 0, NULL, NULL, "Tell what happened before a timestamp or a duration ago", NULL)),
};
/* clang-format on */
