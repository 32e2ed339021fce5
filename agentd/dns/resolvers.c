/* Chooses the servers that resolve external names: the task's own, else those of the host's
 * resolv.conf. */
#include "agentd/dns/internal.h"

#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/log.h"

enum { RESOLV_CONF_BYTES_MAX = 64 << 10, CHECK_MS = 1000 };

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

static bool is_ours(const struct dns *d, const struct ip *ip)
{
    for (const struct dns_network *n = d->networks; n != NULL; n = n->next) {
        for (const struct listener *l = n->listeners; l != NULL; l = l->next) {
            if (ip_equal(&l->address, ip))
                return true;
        }
    }
    return false;
}

/* Reads resolv.conf if it has changed. */
static void refresh(struct dns *d)
{
    struct resolvers *r = &d->resolvers;
    CLEANUP_BUF struct buf text = BUF_INIT(RESOLV_CONF_BYTES_MAX);
    uint64_t now = loop_now_ms(d->loop);
    struct stat st;
    struct err e = { 0 };

    if (r->read && now - r->checked_ms < CHECK_MS)
        return;
    r->checked_ms = now;
    if (stat(r->path, &st) < 0)
        memset(&st, 0, sizeof(st));
    if (r->read && st.st_ino == r->seen.st_ino && st.st_dev == r->seen.st_dev &&
        st.st_size == r->seen.st_size && st.st_mtim.tv_sec == r->seen.st_mtim.tv_sec &&
        st.st_mtim.tv_nsec == r->seen.st_mtim.tv_nsec)
        return;
    r->seen = st;
    r->read = true;
    r->preferred = 0;
    if (buf_read_file(&text, r->path, &e) < 0)
        log_warn("dns.resolvers", "path=%s error=\"%s\" next=ask_the_local_host", r->path,
                 e.message);
    /* Keeps even servers that have the address of an overlay's gateway: in the host's namespace
     * that address belongs to another host. */
    r->count = resolvers_parse(buf_str(&text), r->list);
    resolvers_parse_options(buf_str(&text), &r->options);
    log_debug("dns.resolvers", "path=%s found=%zu", r->path, r->count);
}

void resolvers_choose(struct dns *d, struct forward *f)
{
    struct resolvers *r = &d->resolvers;
    struct ip own[DNS_SERVERS_MAX];
    size_t count = 0;

    if (d->options.servers != NULL)
        count = d->options.servers(d->options.ctx, f->listener->network->id, &f->source, own);
    f->of_task = count > 0;
    f->server_count = 0;
    if (count == DNS_SERVERS_NONE)
        return;
    for (size_t i = 0; i < count; i++) {
        if (!is_ours(d, &own[i]))
            f->servers[f->server_count++] = address_of(&own[i], DNS_PORT);
    }
    if (f->of_task)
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
