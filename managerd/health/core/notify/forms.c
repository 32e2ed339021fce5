#include "managerd/health/core/notify/forms.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/base64.h"
#include "common/text.h"
#include "managerd/model/receivers.h"

enum {
    CHAT_BYTES_MAX = 1800, /* Discord takes 2000 characters */
    MAIL_BYTES_MAX = 16 << 10,
    MAIL_LINE_BYTES = 57, /* 76 in Base64 */
};

static const char *severity_of(const Skep__Problem *p)
{
    if (p->severity == SKEP__PROBLEM__SEVERITY__CRITICAL)
        return "critical";
    return p->severity == SKEP__PROBLEM__SEVERITY__WARNING ? "warning" : "notice";
}

static const char *time_of(struct arena *a, int64_t ns)
{
    return ns > 0 ? text_format_time(arena_alloc(a, TEXT_TIME_MAX), ns - ns % TEXT_NS_PER_S) : "";
}

/* The title has no text of users, so it is safe in a header. */
static const char *title_of(struct arena *a, const struct letter *l)
{
    size_t count = l->news.count;

    if (count == 0)
        return arena_printf(a, "Skep cluster %.12s: this is a test", l->cluster_id);
    const Skep__Problem *first = l->news.problems[0];

    return arena_printf(a, "Skep cluster %.12s: %s%s%s", l->cluster_id,
                        first->ended_at != 0 ? "end of " : "", first->code,
                        count > 1 ? arena_printf(a, " and %zu more", count - 1) : "");
}

static const char *line_of(struct arena *a, const Skep__Problem *p)
{
    if (p->ended_at != 0)
        return arena_printf(a, "ended: %s %s %s (%s to %s).", p->kind, p->name, p->summary,
                            time_of(a, p->started_at), time_of(a, p->ended_at));
    const char *cause = p->command[0] != '\0' ? p->explanation : p->detail;

    return arena_printf(a, "%s: %s %s %s.%s%s%s%s", severity_of(p), p->kind, p->name, p->summary,
                        cause[0] != '\0' ? "\n  " : "", cause, p->command[0] != '\0' ? "\n  " : "",
                        p->command);
}

static const char *text_of(struct arena *a, const struct letter *l, size_t bytes_max)
{
    const char *text = title_of(a, l);

    for (size_t i = 0; i < l->news.count; i++) {
        const char *line = line_of(a, l->news.problems[i]);

        if (strlen(text) + strlen(line) >= bytes_max) {
            text = arena_printf(a, "%s\nSee 'ctl status' for %zu more.", text, l->news.count - i);
            break;
        }
        text = arena_printf(a, "%s\n%s", text, line);
    }
    if (l->news.dropped > 0)
        text = arena_printf(a, "%s\nEnded problems that were left out: %u.", text, l->news.dropped);
    return text;
}

/* The services have no common escapes. Characters that end a code block, mention somebody or make a
 * link are therefore replaced by similar ones. */
static const char *without_markup(struct arena *a, const char *text)
{
    static const char marks[] = "`<>@&";
    static const char *const similar[] = { "'", "‹", "›", "＠", "＆" };
    char *safe = arena_array(a, strlen(text) + 1, sizeof("＠")), *end = safe;

    for (; *text != '\0'; text++) {
        const char *mark = strchr(marks, *text);

        if (mark != NULL)
            end = mempcpy(end, similar[mark - marks], strlen(similar[mark - marks]));
        else
            *end++ = *text;
    }
    return safe;
}

/* A TextRun has no Markdown. Each line is a block, because clients differ on line breaks. */
static json_t *teams_card_of(char *text)
{
    json_t *blocks = json_array();

    while (text != NULL) {
        json_t *run = json_pack("{ss ss}", "type", "TextRun", "text", strsep(&text, "\n"));

        (void)json_array_append_new(
            blocks, json_pack("{ss s[o]}", "type", "RichTextBlock", "inlines", run));
    }
    json_t *card =
        json_pack("{ss ss so}", "type", "AdaptiveCard", "version", "1.2", "body", blocks);

    return json_pack("{ss s[{ssso}]}", "type", "message", "attachments", "contentType",
                     "application/vnd.microsoft.card.adaptive", "content", card);
}

static json_t *chat_of(struct arena *a, const struct letter *l)
{
    enum receiver_type type = receiver_type(l->to);
    const char *text = without_markup(a, text_of(a, l, CHAT_BYTES_MAX));

    if (type == RECEIVER_TELEGRAM)
        return json_pack("{ss s{sb}}", "text", text, "link_preview_options", "is_disabled", true);
    if (type == RECEIVER_TEAMS)
        return teams_card_of(arena_strdup(a, text));
    return json_pack("{ss}", type == RECEIVER_DISCORD ? "content" : "text",
                     arena_printf(a, "```\n%s\n```", text));
}

static json_t *webhook_of(struct arena *a, const struct letter *l)
{
    json_t *problems = json_array();

    for (size_t i = 0; i < l->news.count; i++) {
        const Skep__Problem *p = l->news.problems[i];
        json_t *row = json_pack("{ss ss ss ss ss ss ss ss ss ss ss}", "Code", p->code, "Severity",
                                severity_of(p), "Kind", p->kind, "ID", p->id, "Name", p->name,
                                "Summary", p->summary, "Detail", p->detail, "StartedAt",
                                time_of(a, p->started_at), "EndedAt", time_of(a, p->ended_at),
                                "Explanation", p->explanation, "Command", p->command);

        (void)json_array_append_new(problems, row);
    }
    return json_pack("{ss ss so sI}", "Cluster", l->cluster_id, "Title", title_of(a, l), "Problems",
                     problems, "Dropped", (json_int_t)l->news.dropped);
}

static const char *mail_of(struct arena *a, const struct letter *l)
{
    const char *text = text_of(a, l, MAIL_BYTES_MAX), *to = "";
    size_t size = strlen(text);

    for (size_t i = 0; i < l->to->n_mail_to; i++)
        to = arena_printf(a, "%s%s%s", to, i > 0 ? ",\r\n " : "", l->to->mail_to[i]);
    const char *mail = arena_printf(a,
                                    "From: %s\r\nTo: %s\r\nSubject: %s\r\n"
                                    "Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
                                    "Content-Type: text/plain; charset=utf-8\r\n"
                                    "Content-Transfer-Encoding: base64\r\n\r\n",
                                    l->to->mail_from, to, title_of(a, l));

    for (size_t at = 0; at < size; at += MAIL_LINE_BYTES) {
        size_t part = MIN(size - at, (size_t)MAIL_LINE_BYTES);

        mail =
            arena_printf(a, "%s%s\r\n", mail, base64_encode(a, text + at, part, BASE64_STANDARD));
    }
    return mail;
}

const char *form_write(struct arena *a, const struct letter *l)
{
    enum receiver_type type = receiver_type(l->to);

    if (type == RECEIVER_HEARTBEAT)
        return "";
    if (type == RECEIVER_MAIL)
        return mail_of(a, l);
    if (type == RECEIVER_TEXT)
        return text_of(a, l, CHAT_BYTES_MAX);
    json_t *json = type == RECEIVER_JSON ? webhook_of(a, l) : chat_of(a, l);
    CLEANUP_FREE char *text = json_dumps(json, JSON_COMPACT);

    json_decref(json);
    return arena_strdup(a, text != NULL ? text : "{}");
}
