/* Implements `ctl audit`: lists who did what in the cluster. */
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/when.h"
#include "ctl/show/output.h"

static const struct column columns[] = {
    { "Time", "TIME" },
    { "User", "USER" },
    { "Source", "SOURCE" },
    { "Action", "ACTION" },
    { "Object", "OBJECT" },
    { "Stack", "STACK" },
    { "Result", "RESULT" },
    { "Detail", "DETAIL" },
    { "Count", "COUNT" },
    { "Version", "VERSION" },
    { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Time}}\t{{.User}}\t{{.Source}}\t{{.Action}}\t{{.Object}}\t{{.Result}}\t{{.Count}}"
             "\t{{.Detail}}",
    .raw = "time: {{.Time}}\nuser: {{.User}}\nsource: {{.Source}}\naction: {{.Action}}\n"
           "object: {{.Object}}\nstack: {{.Stack}}\nresult: {{.Result}}\ncount: {{.Count}}\n"
           "detail: {{.Detail}}\nversion: {{.Version}}\n",
};

static json_t *row(const Skep__AuditRecord *r)
{
    static const char *const results[] = { "done", "failed", "refused" };
    const char *result = (size_t)r->result < ARRAY_LEN(results) ? results[r->result] : "unknown";
    char time[TEXT_TIME_MAX];

    return json_pack("{ss ss ss ss ss ss ss ss sI sI}", "Time",
                     text_format_time(time, r->at - r->at % TEXT_NS_PER_S), "User", r->user,
                     "Source", r->source, "Action", r->action, "Object", r->object, "Stack",
                     r->stack, "Result", result, "Detail", r->detail, "Count",
                     (json_int_t)r->repeats + 1, "Version", (json_int_t)r->version);
}

static int audit(struct ctl *c)
{
    Skep__AuditListRequest body = SKEP__AUDIT_LIST_REQUEST__INIT;
    const struct client_request request = { .method = METHOD(AUDIT_LIST), .body = &body.base };
    const char *since = flags_string(c->flags, "since");
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (since[0] != '\0' && parse_when(since, c->now_ns, &body.since, NULL) < 0) {
        (void)err_set(&e, ERR_INVALID,
                      "--since: give a time or a duration, such as 2026-01-02 or 24h");
        return ctl_error(c, -ERR_INVALID, &e);
    }
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    body.user = arena_strdup(&c->arena, flags_string(c->flags, "user"));
    body.stack = arena_strdup(&c->arena, flags_string(c->flags, "stack"));
    body.limit = (uint32_t)MIN(flags_u64(c->flags, "last"), (uint64_t)UINT32_MAX);
    int rc = context_call(ctl_context(c), &request, &answer, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__AuditListResponse *list = (const Skep__AuditListResponse *)answer;
    json_t *rows = json_array();

    for (size_t i = 0; i < list->n_records; i++)
        (void)json_array_append_new(rows, row(list->records[i]));
    return output_rows(c, &listing, rows);
}

/* clang-format off */
const struct cmd command_audit = {
    .name = "audit", .run = audit,
    .summary = "List who changed what, from where and with what result",
    .details = "The list begins with the oldest record, and includes exec, cp, builds and backups. The cluster stores the last "
               "8000 records. Refused and failed calls are only in the leader's memory and the managers' journals.",
    OPTIONS(FLAG_FORMAT(""),
            { "last", 'n', FLAG_U64, NULL, NULL, "Show only this many of the newest records", NULL, false },
            STR("since", 0, NULL, NULL, "Show records since a time, or for a duration such as 24h", NULL),
            STR("stack", 0, NULL, NULL, "Show only the records of this stack", NULL),
            STR("user", 0, NULL, NULL, "Show only the records of this user", NULL)),
};
/* clang-format on */
