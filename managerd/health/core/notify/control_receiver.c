/* Adds and removes receivers of messages. No error quotes any part of a URL. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/ip.h"
#include "common/text.h"
#include "managerd/model/control.h"
#include "managerd/model/receivers.h"
#include "managerd/requests/core/requests.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

enum {
    RECEIVERS_MAX = 16,
    RECIPIENTS_MAX = 16,
    NAME_BYTES_MAX = 63,
    ADDRESS_BYTES_MAX = 254,
    URL_BYTES_MAX = 2048,
    AFTER_S_MAX = 24 * 3600,
};

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, 0) == 0;
}

static bool consists_of(const char *text, const char *chars, size_t bytes_max)
{
    return text[strspn(text, chars)] == '\0' && strlen(text) <= bytes_max;
}

static const char *type_of_url(const char *url)
{
    static const struct {
        const char *pattern, *type;
    } known[] = {
        { "smtp://*", "mail" },
        { "smtps://*", "mail" },
        { "https://hooks.slack.com/*", "slack" },
        { "https://discord.com/*", "discord" },
        { "https://discordapp.com/*", "discord" },
        { "https://*.logic.azure.com[:/]*", "teams" },
        { "https://*.api.powerplatform.com[:/]*", "teams" },
        { "https://chat.googleapis.com/*", "google-chat" },
        { "https://api.telegram.org/*", "telegram" },
        { "https://ntfy.sh/*", "text" },
        { "https://hc-ping.com/*", "heartbeat" },
    };

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (matches(url, known[i].pattern))
            return known[i].type;
    }
    return "json";
}

static bool is_host(char *host)
{
    struct ip ip;

    if (host[0] != '[')
        return matches(host, "[!.]*") && consists_of(host, NAME_CHARS "%", ADDRESS_BYTES_MAX) &&
               strstr(host, "..") == NULL;
    if (host[strlen(host) - 1] != ']')
        return false;
    host[strcspn(host, "%]")] = '\0'; /* a zone may follow the address */
    return ip_parse(host + 1, &ip, NULL) == 0 && strchr(host, ':') != NULL;
}

/* Checks the part between the scheme and the path. */
static int check_server(const char *url, struct err *e)
{
    const char *start = strstr(url, "://") + strlen("://");
    CLEANUP_FREE char *server = xstrndup(start, strcspn(start, "/?#"));
    char *host = strchr(server, '@') != NULL ? strchr(server, '@') + 1 : server;
    char *port = strchr(host + (host[0] == '[' ? strcspn(host, "]") : 0), ':');

    if (port != NULL)
        *port++ = '\0';
    if (strchr(host, '@') != NULL || (port != NULL && strchr(port, '@') != NULL))
        return err_set(e, ERR_INVALID, "write @ in the URL's user and password as %%40");
    if (!is_host(host))
        return err_set(
            e, ERR_INVALID,
            "the URL's host must be a DNS name, an IPv4 address, or an IPv6 address in brackets");
    if (port != NULL && port[0] != '\0' &&
        (!consists_of(port, "0123456789", strlen("65535")) || strtol(port, NULL, 10) < 1 ||
         strtol(port, NULL, 10) > UINT16_MAX))
        return err_set(e, ERR_INVALID, "the URL's port must be a number from 1 to %d", UINT16_MAX);
    return 0;
}

static int check_url(const char *url, bool is_mail, struct err *e)
{
    if (matches(url, "[\"'<`]*"))
        return err_set(e, ERR_INVALID, "give the URL without quotes or brackets around it");
    if (!consists_of(url, NAME_CHARS "~:/?#[]@!$&'()*+,;=%", URL_BYTES_MAX))
        return err_set(
            e, ERR_INVALID,
            "the URL must have at most %d bytes, with special characters written as %%XX",
            URL_BYTES_MAX);
    if (!matches(url, is_mail ? "smtp://[!/?#]*" : "http://[!/?#]*") &&
        !matches(url, is_mail ? "smtps://[!/?#]*" : "https://[!/?#]*"))
        return err_set(e, ERR_INVALID,
                       "the URL must begin with https://HOST or http://HOST, or with smtps://HOST "
                       "or smtp://HOST for the type mail");
    /* The rest of such a password would be sent in plain text, as the name in the greeting. */
    if (is_mail && matches(url, "*://*[/?#@]*@*"))
        return err_set(
            e, ERR_INVALID,
            "write / ? # and @ in the URL's user and password as %%2F %%3F %%23 and %%40");
    if (matches(url, "http://*")) {
        const char *host = url + strlen("http://");

        if (host[strcspn(host, "/?#@")] == '@')
            return err_set(e, ERR_INVALID, "a password is not sent without TLS; use https://");
    }
    if (matches(url, "https://api.telegram.org/*") && !matches(url, "*[?&]chat_id=[!&]*"))
        return err_set(e, ERR_INVALID, "Telegram's URL must end with /sendMessage?chat_id=ID");
    return check_server(url, e);
}

static bool is_address(const char *text)
{
    return consists_of(text, NAME_CHARS "@+='", ADDRESS_BYTES_MAX) && matches(text, "?*@?*");
}

static int check_addresses(const Skep__Receiver *r, struct err *e)
{
    bool valid = is_address(r->mail_from) && r->n_mail_to > 0 && r->n_mail_to <= RECIPIENTS_MAX;

    for (size_t i = 0; i < r->n_mail_to; i++)
        valid &= is_address(r->mail_to[i]);
    if (!valid)
        return err_set(e, ERR_INVALID,
                       "mail needs --from, and --to up to %d times, each with a plain address such "
                       "as ops@example.com",
                       RECIPIENTS_MAX);
    return 0;
}

static int check_receiver(const Skep__Receiver *r, struct err *e)
{
    enum receiver_type type = receiver_type(r);

    if (type == RECEIVER_UNKNOWN)
        return err_set(e, ERR_INVALID, "--type is unknown; see 'ctl notify add --help'");
    if (!consists_of(r->name, NAME_CHARS, NAME_BYTES_MAX))
        return err_set(e, ERR_INVALID, "--name may have up to %d letters, digits and - _ .",
                       NAME_BYTES_MAX);
    if (r->after < TEXT_NS_PER_S || r->after > AFTER_S_MAX * TEXT_NS_PER_S)
        return err_set(e, ERR_INVALID, "--after must be between 1s and %dh", AFTER_S_MAX / 3600);
    if (check_url(r->url, type == RECEIVER_MAIL, e) < 0)
        return -ERR_INVALID;
    if (type == RECEIVER_MAIL)
        return check_addresses(r, e);
    if (r->mail_from[0] != '\0' || r->n_mail_to > 0)
        return err_set(e, ERR_INVALID, "--from and --to need an smtp:// or smtps:// URL");
    return 0;
}

int control_receiver_add(const struct control_env *env, const ProtobufCMessage *request,
                         struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__Receiver *given = ((const Skep__ReceiverAddRequest *)request)->receiver;
    Skep__Receiver r = SKEP__RECEIVER__INIT;

    if (given == NULL)
        return err_set(e, ERR_INVALID, "the request has no receiver");
    r.url = given->url;
    r.type = given->type[0] != '\0' ? given->type : (char *)type_of_url(r.url);
    r.name = given->name[0] != '\0' ? given->name : r.type;
    r.after = given->after;
    r.mail_from = given->mail_from;
    r.mail_to = given->mail_to;
    r.n_mail_to = given->n_mail_to;
    if (check_receiver(&r, e) < 0)
        return -ERR_INVALID;
    if (receiver_find(env->core->store, r.name, NULL) != NULL)
        return err_set(e, ERR_EXISTS, "the receiver %s exists; remove it, or give another --name",
                       r.name);
    if (store_count(env->core->store, SKEP__KIND__KIND_RECEIVER) >= RECEIVERS_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "a cluster may have %d receivers; remove one with 'ctl notify rm'",
                       RECEIVERS_MAX);
    subject->id = id_from_prng(env->core->prng);
    r.id = subject->id.s;
    store_tx_create(tx, &r.base);
    return 0;
}

int control_receiver_added(const struct control_env *env, const ProtobufCMessage *request,
                           const struct control_subject *subject, ProtobufCMessage **ret_answer,
                           struct err *e)
{
    const ProtobufCMessage *r =
        store_get(env->core->store, SKEP__KIND__KIND_RECEIVER, subject->id.s);

    (void)request;
    if (r == NULL)
        return err_set(e, ERR_NOT_FOUND, "the receiver was removed meanwhile");
    *ret_answer = &control_redacted(env, r)->receiver->base;
    return 0;
}

int control_receiver_remove(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__Receiver *r =
        receiver_find(env->core->store, ((const Skep__ReceiverRemoveRequest *)request)->name, e);

    (void)subject;
    if (r == NULL)
        return -ERR_NOT_FOUND;
    store_tx_remove(tx, SKEP__KIND__KIND_RECEIVER, r->id, 0);
    return 0;
}
