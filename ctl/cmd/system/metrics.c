/* Implements `metrics`: shows a manager's metrics to people and, over HTTP, to Prometheus. */
#include <unistd.h>

#include "ctl/cli/cli.h"
#include "ctl/client/http.h"
#include "ctl/cmd/cmd.h"

/* In the command's arena; NULL after printing why not. */
static const char *ask(struct ctl *c)
{
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return NULL;
    int rc = context_send(ctl_context(c), METHOD(METRICS), NULL, &answer, &e);
    if (rc == 0)
        return ((const Skep__MetricsResponse *)answer)->text;
    (void)ctl_error(c, rc, &e);
    return NULL;
}

static int answer_http(struct ctl *c)
{
    enum http_status status = http_receive(STDIN_FILENO, HTTP_HEAD_MS_MAX, "/metrics");
    const char *text = status == HTTP_OK ? ask(c) : NULL;

    if (status == HTTP_OK && text == NULL)
        status = HTTP_UNAVAILABLE;
    http_answer(c->out, status, text);
    return status == HTTP_UNAVAILABLE ? CMD_EXIT_FAILED : 0;
}

static int system_metrics(struct ctl *c)
{
    if (flags_bool(c->flags, "http"))
        return answer_http(c);
    const char *text = ask(c);

    if (text == NULL)
        return CMD_EXIT_FAILED;
    (void)fputs(text, c->out);
    return 0;
}

/* clang-format off */
const struct cmd command_metrics = {
    .name = "metrics", .run = system_metrics,
    .summary = "Show a manager's metrics in Prometheus' format",
    .details = "Every manager answers for itself, also when the cluster has no leader. What it says of its log, its "
               "connections and Raft (skep_log_, skep_rpc_, skep_raft_) counts from its start. Nodes, tasks and "
               "objects (skep_nodes, skep_tasks, skep_objects) are those of the whole cluster: look at one manager's, "
               "not at the sum.\n\n"
               "For Prometheus, systemctl enable --now skep-metrics.socket serves the same on port 4781 to whoever "
               "reaches it. For another address, systemctl edit skep-metrics.socket: an empty ListenStream= and one "
               "with the address.",
    OPTIONS(BOOL("http", 0, "Answer one HTTP request on standard input, for skep-metrics.socket")),
};
/* clang-format on */
