#include "managerd/https/dns/provider.h"

#include <ctype.h>
#include <pthread.h>
#include <string.h>

#include "common/ip.h"
#include "common/linux/job.h"
#include "common/text_list.h"
#include "managerd/https/dns/lexicon.h"
#include "managerd/https/dns/rest.h"
#include "managerd/images/logins/helper.h"

enum { SECRET_CHARS_MIN = 4, INSIST_MS_MAX = 30 * 1000, LISTS_MAX = 3, LIST_PAUSE_MS = 2000 };

int provider_check_installed(const char *name, struct err *e)
{
    return rest_driver_of(name) != NULL ? 0 : lexicon_check_installed(name, e);
}

struct provider_answer provider_ask(const struct provider *p, const struct provider_call *call)
{
    /* Some providers change a record by replacing the whole zone, or lock that meanwhile. */
    static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

    (void)pthread_mutex_lock(&turn);
    struct provider_answer answer =
        rest_driver_of(p->settings->provider) != NULL ? rest_call(p, call) : lexicon_call(p, call);

    (void)pthread_mutex_unlock(&turn);
    return answer;
}

bool provider_pause(const struct provider *p, uint32_t ms)
{
    return !job_is_canceled(p->cancel_fd != NULL ? *p->cancel_fd : -1, ms);
}

struct provider_answer provider_insist(const struct provider *p, const struct provider_call *call)
{
    struct provider_call next = *call;

    for (uint32_t paused_ms = 0;;) {
        const struct provider_answer answer = provider_ask(p, &next);

        paused_ms += answer.pause_ms;
        if (answer.ticket.id != 0) {
            next.ticket = answer.ticket;
            (void)provider_pause(p, PROVIDER_POLL_MS); /* a canceled call fails at once */
        } else if (answer.pause_ms == 0 || paused_ms > INSIST_MS_MAX ||
                   !provider_pause(p, answer.pause_ms)) {
            return answer;
        }
    }
}

/* lexicon takes a name server's refusal of an update for a success. */
struct provider_answer provider_confirm(const struct provider *p, const struct provider_call *made)
{
    const struct provider_call list = { PROVIDER_LIST, made->name, .type = made->type };
    struct provider_answer answer = { 0 };

    for (int i = 0; i < LISTS_MAX && (i == 0 || provider_pause(p, LIST_PAUSE_MS)); i++) {
        bool listed = false;

        answer = provider_insist(p, &list);
        for (size_t k = 0; k < answer.count; k++)
            listed |= strstr(answer.values[k], made->value) != NULL;
        if (answer.error != NULL || listed == (made->action == PROVIDER_CREATE))
            return answer;
    }
    answer.error =
        made->action != PROVIDER_CREATE
            ? "the provider still lists the record"
            : "the provider has not made a record; check that it has this zone, and that the "
              "credentials may change it";
    return answer;
}

/* ---- texts ---- */

/* Searches the original, because one value may be a part of another. */
static void hide(char *copy, const char *text, const char *secret, size_t size)
{
    for (size_t i = 0; size >= SECRET_CHARS_MIN && text[i] != '\0'; i++) {
        if (strncmp(text + i, secret, size) == 0)
            memset(copy + i, '*', size);
    }
}

char *provider_quote(const struct provider *p, const char *text)
{
    char *copy = arena_strdup(p->arena, text);

    for (size_t i = 0; i < p->settings->n_env; i++)
        hide(copy, text, p->settings->env[i]->value, strlen(p->settings->env[i]->value));
    /* A message may have only a part of a value, or have its punctuation escaped. */
    for (size_t i = 0; i < p->settings->n_env; i++) {
        for (const char *word = p->settings->env[i]->value; *word != '\0';) {
            size_t size = 0;

            while (isalnum((unsigned char)word[size]))
                size++;
            hide(copy, text, word, size);
            word += MAX(size, (size_t)1);
        }
    }
    for (char *query = copy; (query = strchr(query, '?')) != NULL; query++)
        memset(query + 1, '*', strcspn(query + 1, " \n"));
    char *end = copy;

    /* One star does not tell a length. */
    for (const char *c = copy; *c != '\0'; c++) {
        if (*c != '*' || end == copy || end[-1] != '*')
            *end++ = *c;
    }
    *end = '\0';
    return helper_last_line(p->arena, copy);
}

char *provider_add_value(struct arena *a, const char *text, struct provider_answer *answer)
{
    char address[IP_CHARS + 1];
    size_t size = strlen(text);
    struct ip ip;

    if (size >= 2 && text[0] == '"' && text[size - 1] == '"')
        text = arena_printf(a, "%.*s", (int)size - 2, text + 1);
    char *value =
        helper_last_line(a, ip_parse(text, &ip, NULL) == 0 ? ip_format(&ip, address) : text);

    if (answer->count < PROVIDER_VALUES_MAX && !text_list_has(answer->values, answer->count, value))
        LIST_ADD(a, answer->count, answer->values, value);
    return value;
}
