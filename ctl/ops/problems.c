#include "ctl/ops/problems.h"

#include <string.h>

#include "common/text.h"
#include "ctl/client/role.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/redact.h"

enum { TEXT_WIDTH_MAX = 1000 };

static const Skep__ProblemListResponse *list_of_old_manager(struct context *c)
{
    Skep__ProblemListResponse *list = ARENA_NEW(c->arena, Skep__ProblemListResponse);
    char *text = arena_strdup(c->arena, "A manager is too old to list the cluster's problems. "
                                        "Upgrade all managers.");

    skep__problem_list_response__init(list);
    list->now = c->now_ns;
    LIST_ADD(c->arena, list->n_unchecked, list->unchecked, text);
    return list;
}

int problems_get(struct context *c, const Skep__ProblemListResponse **ret, struct err *e)
{
    const Skep__ProblemListRequest body = SKEP__PROBLEM_LIST_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;
    int rc = context_send(c, METHOD(PROBLEM_LIST), &body.base, &answer, e);

    if (rc < 0 && rc != -ERR_UNSUPPORTED)
        return rc;
    *ret = rc == 0 ? (const Skep__ProblemListResponse *)answer : list_of_old_manager(c);
    return 0;
}

bool problems_lack_backups(const struct context *c, const Skep__ProblemListResponse *list)
{
    struct context local = *c;
    struct objects found = { 0 };
    struct err e = { 0 };

    if (role_limited(c->client) != NULL)
        return false;
    for (size_t i = 0; i < list->n_open; i++) {
        /* After a start, the store may be empty or old until a leader commits the log. */
        if (strcmp(list->open[i]->code, "no-leader") == 0)
            return false;
    }
    local.stale = true; /* the problems are also listed while changes stall */
    return object_list(&local, SKEP__KIND__KIND_BACKUP_REPOSITORY, NULL, &found, &e) == 0 &&
           found.count == 0;
}

bool problem_is_fault(const Skep__Problem *p)
{
    return p->severity != SKEP__PROBLEM__SEVERITY__NOTICE;
}

bool problems_healthy(const Skep__ProblemListResponse *list)
{
    return list->n_open == 0 && list->open_omitted == 0 && list->n_unchecked == 0 && !list->frozen;
}

const char *problem_safe(struct arena *a, const char *text)
{
    return redact_printable(a, text, TEXT_WIDTH_MAX);
}

const char *problem_headline(struct arena *a, const Skep__Problem *p)
{
    if (strcmp(p->kind, "cluster") == 0)
        return problem_safe(a, arena_printf(a, "the cluster %s", p->summary));
    return problem_safe(a, arena_printf(a, "%s %s %s", p->kind, p->name, p->summary));
}

/* The leader gives the command a sentence of its own: a verb, and the command in quotes. */
static const char *without_command(struct arena *a, const Skep__Problem *p)
{
    const char *quoted = arena_printf(a, " '%s'.", p->command), *at = strstr(p->detail, quoted);

    if (at == NULL)
        return p->detail;
    const char *rest = at + strlen(quoted);

    while (at > p->detail && *--at != ' ')
        continue;
    return arena_printf(a, "%.*s%s", (int)(at - p->detail), p->detail,
                        rest + (at == p->detail && rest[0] == ' '));
}

const char *problem_explanation(struct arena *a, const Skep__Problem *p, bool in_full)
{
    bool has_only_detail = p->explanation[0] == '\0' && p->command[0] == '\0'; /* as in 0.6.0 */
    const char *text = in_full || has_only_detail ? without_command(a, p) : p->explanation;

    return text[0] != '\0' ? problem_safe(a, text) : "The cause is not known.";
}

const Skep__Problem *problem_to_follow(const Skep__Problem *first, const Skep__Problem *second)
{
    if (second == NULL || second->command[0] == '\0')
        return first;
    return first == NULL || (first->remedy == NULL && second->remedy != NULL) ? second : first;
}

json_t *problem_texts_json(struct arena *a, char *const *texts, size_t count)
{
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(problem_safe(a, texts[i])));
    return list;
}

static json_t *time_json(int64_t ns)
{
    char text[TEXT_TIME_MAX];

    return ns > 0 ? json_string(text_format_time(text, ns)) : json_null();
}

const char *problem_severity_name(const Skep__Problem *p)
{
    if (!problem_is_fault(p))
        return "notice";
    return p->severity == SKEP__PROBLEM__SEVERITY__WARNING ? "warning" : "critical";
}

json_t *problem_json(struct arena *a, const Skep__Problem *p)
{
    return json_pack("{ss ss ss ss ss ss ss ss ss so so}", "Code", problem_safe(a, p->code),
                     "Severity", problem_severity_name(p), "Kind", problem_safe(a, p->kind), "ID",
                     problem_safe(a, p->id), "Name", problem_safe(a, p->name), "Summary",
                     problem_safe(a, p->summary), "Explanation", problem_safe(a, p->explanation),
                     "Command", problem_safe(a, p->command), "Detail", problem_safe(a, p->detail),
                     "StartedAt", time_json(p->started_at), "EndedAt", time_json(p->ended_at));
}

static json_t *rows_json(struct arena *a, Skep__Problem *const *problems, size_t count)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(rows, problem_json(a, problems[i]));
    return rows;
}

json_t *problems_json(struct arena *a, const Skep__ProblemListResponse *list, bool no_backups)
{
    json_t *o = json_object(),
           *unchecked = problem_texts_json(a, list->unchecked, list->n_unchecked);

    (void)json_object_set_new(o, "Healthy", json_boolean(problems_healthy(list)));
    (void)json_object_set_new(o, "Frozen", json_boolean(list->frozen));
    (void)json_object_set_new(o, "Problems", rows_json(a, list->open, list->n_open));
    (void)json_object_set_new(o, "Upcoming", rows_json(a, list->upcoming, list->n_upcoming));
    (void)json_object_set_new(o, "Recent", rows_json(a, list->recent, list->n_recent));
    (void)json_object_set_new(o, "Omitted", json_integer(list->open_omitted));
    (void)json_object_set_new(o, "Unchecked", unchecked);
    (void)json_object_set_new(o, "Nodes", json_integer(list->nodes));
    (void)json_object_set_new(o, "Services", json_integer(list->services));
    (void)json_object_set_new(o, "NoBackups", json_boolean(no_backups));
    if (list->n_advice > 0)
        (void)json_object_set_new(o, "Advice", problem_texts_json(a, list->advice, list->n_advice));
    floating_set_json(a, o, list->floating, list->n_floating);
    json_t *pauses = json_array();

    for (size_t i = 0; i < list->n_route_pauses; i++) {
        const Skep__RoutePause *p = list->route_pauses[i];

        (void)json_array_append_new(pauses,
                                    json_pack("{ssso}", "Name", problem_safe(a, p->name), "Allow",
                                              problem_texts_json(a, p->allow, p->n_allow)));
    }
    (void)json_object_set_new(o, "PausedRoutes", pauses);
    return o;
}
