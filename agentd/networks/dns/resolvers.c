/* Chooses the servers that resolve external names: the task's own, else those of the engine's
 * daemon.json, else those of the host's resolv.conf. */
#include "agentd/networks/dns/internal.h"

#include <jansson.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/log.h"

enum {
    CONF_BYTES_MAX = 1 << 20,
    CHECK_MS = 1000,
    LIBC_TIMEOUT_S = 5, /* defaults and limits of resolv.conf(5) */
    LIBC_TIMEOUT_S_MAX = 30,
    LIBC_ATTEMPTS = 2,
    LIBC_ATTEMPTS_MAX = 5,
};

/* Parses "192.0.2.53" or "fe80::1%eth0" (resolv.conf(5)). */
static bool parse_server(char *word, union address *ret)
{
    char *zone = strchr(word, '%');
    struct ip ip;

    if (zone != NULL)
        *zone++ = '\0';
    if (ip_parse(word, &ip, NULL) < 0 || ip_is_multicast(&ip))
        return false;
    if (ip_is_any(&ip)) { /* means this host, as in libc */
        ip.bytes[0] = ip.family == IP_V4 ? 127 : 0;
        ip.bytes[ip_bytes(&ip) - 1] = 1;
    }
    *ret = address_of(&ip, DNS_PORT);
    if (zone != NULL && ip.family == IP_V6)
        ret->v6.sin6_scope_id = if_nametoindex(zone);
    return true;
}

/* Returns the rest of a line that begins with the keyword, else NULL. */
static char *after_keyword(char *line, const char *keyword)
{
    char *rest = line + strlen(keyword);

    if (strncmp(line, keyword, strlen(keyword)) != 0 || strspn(rest, " \t") == 0)
        return NULL;
    return rest + strspn(rest, " \t");
}

size_t resolvers_parse(const char *text, union address ret[DNS_SERVERS_MAX])
{
    CLEANUP_FREE char *copy = xstrdup(text);
    size_t count = 0;
    char *rest = copy;

    for (char *line; count < DNS_SERVERS_MAX && (line = strsep(&rest, "\n")) != NULL;) {
        char *word = after_keyword(line, "nameserver");

        if (word == NULL)
            continue;
        word[strcspn(word, " \t\r#;")] = '\0';
        if (parse_server(word, &ret[count]))
            count++;
    }
    if (count > 0)
        return count;
    const struct ip local = { .family = IP_V4, .bytes = { 127, 0, 0, 1 } };

    ret[0] = address_of(&local, DNS_PORT);
    return 1;
}

void resolvers_parse_options(const char *text, struct resolver_options *ret)
{
    CLEANUP_FREE char *copy = xstrdup(text);
    char *rest = copy;

    ret->count = 0;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        char *words = after_keyword(line, "options"), *word;

        while (words != NULL && ret->count < DNS_OPTIONS_MAX &&
               (word = strsep(&words, " \t\r")) != NULL && word[0] != '#' && word[0] != ';') {
            if (word[0] == '\0' || strlen(word) >= OPTION_BYTES)
                continue;
            (void)snprintf(ret->list[ret->count++], OPTION_BYTES, "%s", word);
        }
    }
}

bool resolvers_parse_engine(const char *text, struct resolvers *r)
{
    json_t *o = json_loads(text, 0, NULL), *item;
    bool valid = json_is_object(o);
    size_t i, servers = 0, options = 0;

    json_array_foreach(json_object_get(o, "dns"), i, item)
    {
        CLEANUP_FREE char *word = xstrdup(json_is_string(item) ? json_string_value(item) : "");

        if (servers < DNS_SERVERS_MAX && parse_server(word, &r->list[servers]))
            r->count = ++servers;
    }
    json_array_foreach(json_object_get(o, "dns-opts"), i, item)
    {
        size_t size = json_string_length(item);

        if (size == 0 || size >= OPTION_BYTES || options == DNS_OPTIONS_MAX)
            continue;
        memcpy(r->options.list[options], json_string_value(item), size + 1);
        r->options.count = ++options;
    }
    json_decref(o);
    return valid;
}

void resolvers_raise_attempts(struct resolver_options *o)
{
    long timeout_s = LIBC_TIMEOUT_S, attempts = LIBC_ATTEMPTS;
    size_t at = o->count;

    for (size_t i = 0; i < o->count; i++) {
        if (strncmp(o->list[i], "timeout:", 8) == 0)
            timeout_s = strtol(o->list[i] + 8, NULL, 10);
        if (strncmp(o->list[i], "attempts:", 9) == 0) {
            attempts = strtol(o->list[i] + 9, NULL, 10);
            at = i;
        }
    }
    timeout_s = MAX(timeout_s, 1L);
    timeout_s = MIN(timeout_s, (long)LIBC_TIMEOUT_S_MAX);
    long needed = ((long)LIBC_TIMEOUT_S * LIBC_ATTEMPTS + timeout_s - 1) / timeout_s;

    needed = MAX(needed, (long)LIBC_ATTEMPTS);
    needed = MIN(needed, (long)LIBC_ATTEMPTS_MAX);
    if (attempts >= needed || at == DNS_OPTIONS_MAX)
        return;
    (void)snprintf(o->list[at], OPTION_BYTES, "attempts:%ld", needed);
    o->count += at == o->count;
}

static bool is_ours(const struct dns *d, const struct ip *ip)
{
    for (const struct dns_network *n = d->networks; n != NULL; n = n->next) {
        for (const struct listener *l = n->listeners; l != NULL; l = l->next) {
            if (ip_equal(&l->address, ip))
                return true;
        }
    }
    return ip_equal(ip, &ENGINE_RESOLVER);
}

/* Tells whether the file has changed since the last call. */
static bool has_changed(struct watched_file *f)
{
    struct stat st, was = f->seen;

    if (f->path == NULL || stat(f->path, &st) < 0)
        memset(&st, 0, sizeof(st));
    f->seen = st;
    return st.st_ino != was.st_ino || st.st_dev != was.st_dev || st.st_size != was.st_size ||
           st.st_mtim.tv_sec != was.st_mtim.tv_sec || st.st_mtim.tv_nsec != was.st_mtim.tv_nsec;
}

static void read_engine_conf(struct resolvers *r)
{
    CLEANUP_BUF struct buf text = BUF_INIT(CONF_BYTES_MAX);
    struct err e = { 0 };

    if (r->engine.seen.st_size == 0)
        return; /* the engine accepts a missing or empty file, too */
    if (buf_read_file(&text, r->engine.path, &e) < 0 || !resolvers_parse_engine(buf_str(&text), r))
        log_warn("dns.resolvers", "path=%s error=\"%s\" next=use_resolv_conf", r->engine.path,
                 e.code != 0 ? e.message : "not a JSON object");
}

/* Reads resolv.conf and daemon.json if one of them has changed. */
static void refresh(struct dns *d)
{
    struct resolvers *r = &d->resolvers;
    CLEANUP_BUF struct buf text = BUF_INIT(CONF_BYTES_MAX);
    uint64_t now = loop_now_ms(d->loop);
    struct err e = { 0 };

    if (r->read && now - r->checked_ms < CHECK_MS)
        return;
    r->checked_ms = now;
    bool host = has_changed(&r->host), engine = has_changed(&r->engine);

    if (r->read && !host && !engine)
        return;
    r->read = true;
    r->preferred = 0;
    if (buf_read_file(&text, r->host.path, &e) < 0)
        log_warn("dns.resolvers", "path=%s error=\"%s\" next=ask_the_local_host", r->host.path,
                 e.message);
    /* Keeps even servers that have the address of an overlay's gateway: in the host's namespace
     * that address belongs to another host. */
    r->count = resolvers_parse(buf_str(&text), r->list);
    resolvers_parse_options(buf_str(&text), &r->options);
    read_engine_conf(r);
    resolvers_raise_attempts(&r->options);
    log_debug("dns.resolvers", "path=%s found=%zu", r->host.path, r->count);
}

void resolvers_choose(struct dns *d, struct forward *f)
{
    struct resolvers *r = &d->resolvers;
    const struct dns_asker *asker = &f->asker;

    if (d->options.find_asker != NULL)
        d->options.find_asker(d->options.ctx, f->listener->network->id, &f->source, &f->asker);
    f->server_count = 0;
    for (size_t i = 0; i < asker->server_count; i++) {
        if (!is_ours(d, &asker->servers[i]))
            f->servers[f->server_count++] = address_of(&asker->servers[i], DNS_PORT);
    }
    if (asker->server_count > 0 || asker->isolated)
        return;
    refresh(d);
    if (loop_now_ms(d->loop) > r->preferred_until_ms)
        r->preferred = 0;
    f->first = r->preferred;
    f->server_count = r->count;
    memcpy(f->servers, r->list, sizeof(f->servers));
}

size_t dns_host_options(struct dns *d, const char *ret[DNS_OPTIONS_MAX])
{
    const struct resolver_options *o = &d->resolvers.options;

    refresh(d);
    for (size_t i = 0; i < o->count; i++)
        ret[i] = o->list[i];
    return o->count;
}
