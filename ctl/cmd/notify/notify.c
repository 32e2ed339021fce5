/* Implements `notify add`, `ls`, `rm` and `test`: manages the receivers of messages. */
#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/secret_line.h"
#include "ctl/show/output.h"

static int notify_add(struct ctl *c)
{
    Skep__ReceiverAddRequest body = SKEP__RECEIVER_ADD_REQUEST__INIT;
    Skep__Receiver r = SKEP__RECEIVER__INIT;
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    r.url = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    if (strcmp(r.url, "-") == 0 && secret_line_read(c, "-", "URL", &r.url, &e) < 0)
        return ctl_error(c, -ERR_INVALID, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    r.name = arena_strdup(&c->arena, flags_string(c->flags, "name"));
    r.type = arena_strdup(&c->arena, flags_string(c->flags, "type"));
    r.after = flags_duration(c->flags, "after");
    r.mail_from = arena_strdup(&c->arena, flags_string(c->flags, "from"));
    r.n_mail_to = flags_list_count(c->flags, "to");
    r.mail_to = arena_array(&c->arena, r.n_mail_to + 1, sizeof(char *));
    for (size_t i = 0; i < r.n_mail_to; i++)
        r.mail_to[i] = arena_strdup(&c->arena, flags_list_at(c->flags, "to", i));
    body.receiver = &r;
    int rc = context_send(ctl_context(c), METHOD(RECEIVER_ADD), &body.base, &answer, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", ((const Skep__Receiver *)answer)->name);
    return 0;
}

/* Sends a request, and prints the receiver's name and `outcome` if it succeeds. */
static int call(struct ctl *c, Skep__Method method, const ProtobufCMessage *body,
                const char *outcome)
{
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = context_send(ctl_context(c), method, body, NULL, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s%s\n", flags_arg(c->flags, 0), outcome);
    return 0;
}

static int notify_rm(struct ctl *c)
{
    Skep__ReceiverRemoveRequest body = SKEP__RECEIVER_REMOVE_REQUEST__INIT;

    body.name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    return call(c, METHOD(RECEIVER_REMOVE), &body.base, "");
}

static int notify_test(struct ctl *c)
{
    Skep__ReceiverTestRequest body = SKEP__RECEIVER_TEST_REQUEST__INIT;

    body.name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    return call(c, METHOD(RECEIVER_TEST), &body.base, " has accepted a test message");
}

static const struct column columns[] = {
    { "Name", "NAME" },
    { "Type", "TYPE" },
    { "After", "AFTER" },
    { "Open", "OPEN" },
    { "Unsent", "UNSENT" },
    { "Error", "ERROR" },
    { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Name}}\t{{.Type}}\t{{.After}}\t{{.Open}}\t{{.Unsent}}\t{{.Error}}",
    .raw = "name: {{.Name}}\ntype: {{.Type}}\nafter: {{.After}}\nopen: {{.Open}}\n"
           "unsent: {{.Unsent}}\nerror: {{.Error}}\n",
};

static json_t *row(const Skep__Receiver *r)
{
    char after[TEXT_SHORT_MAX];
    int open = 0;

    for (size_t i = 0; i < r->n_notices; i++) {
        const Skep__Notice *n = r->notices[i];

        open += n->announced && n->problem != NULL && n->problem->ended_at == 0;
    }
    return json_pack("{ss ss ss ss si si ss}", "ID", r->name, "Name", r->name, "Type", r->type,
                     "After", text_format_duration(after, r->after), "Open", open, "Unsent",
                     (int)r->n_notices - open, "Error", r->error);
}

static int compare_receivers(const void *a, const void *b)
{
    return text_compare_natural((*(Skep__Object *const *)a)->receiver->name,
                                (*(Skep__Object *const *)b)->receiver->name);
}

static int notify_ls(struct ctl *c)
{
    struct objects list;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_RECEIVER, NULL, &list, &e);

    if (rc == -ERR_INVALID)
        rc = err_wrap(&e, rc, "receivers need managers of version 0.4.0");
    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    if (list.count > 1)
        qsort(list.items, list.count, sizeof(Skep__Object *), compare_receivers);
    for (size_t i = 0; i < list.count; i++)
        (void)json_array_append_new(rows, row(list.items[i]->receiver));
    return output_rows(c, &listing, rows);
}

/* clang-format off */
const struct cmd command_notify_add = {
    .name = "notify add", .run = notify_add, ARGS(1, 1, "URL|-"),
    .summary = "Send the cluster's problems to a webhook, a chat or a mail server",
    .details = "A problem of 'ctl status' is sent once when it has lasted, and once when it has ended. The type heartbeat "
               "is instead called every minute while the cluster can store changes. No command shows the URL again; "
               "\"-\" reads it from standard input.",
    OPTIONS(OPT("after", FLAG_DURATION, "1m", "Time for which a problem must last, or be gone, before that is sent"),
            STR("from", 0, "address", NULL, "Sender of the mail", NULL),
            STR("name", 0, "string", NULL, "Name of the receiver (default: its type)", NULL),
            LIST("to", 0, "address", "Recipient of the mail", NULL),
            STR("type", 0, "string", NULL, "One of json, text, slack, mattermost, discord, teams, google-chat, telegram, mail "
                "and heartbeat (default: recognised from the URL, or json)",
                "json|text|slack|mattermost|discord|teams|google-chat|telegram|mail|heartbeat")),
};

const struct cmd command_notify_ls = {
    .name = "notify ls", .alias = "notify list", .run = notify_ls,
    .summary = "List the receivers of messages",
    OPTIONS(FLAG_FORMAT(""),
            BOOL("quiet", 'q', "Only display the names")),
};

const struct cmd command_notify_rm = {
    .name = "notify rm", .alias = "notify remove", .run = notify_rm, ARGS(1, 1, "RECEIVER"), .complete = "receiver",
    .summary = "Remove a receiver, with its unsent messages",
};

const struct cmd command_notify_test = {
    .name = "notify test", .run = notify_test, ARGS(1, 1, "RECEIVER"), .complete = "receiver",
    .summary = "Have the leader send a test message to a receiver",
};
/* clang-format on */
