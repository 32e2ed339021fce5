#include "managerd/https/acme/probe.h"

#include <curl/curl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "common/curl_body.h"

/* It is as long as a real token. */
#define TOKEN "skep-checks-this-name-before-it-is-ordered0"

enum { FETCH_MS_MAX = 3000, BODY_BYTES_MAX = 256, HTTP_OK = 200 };

struct fetch {
    CURL *curl;
    struct curl_slist *targets;
    struct buf body;
};

static int compare_addresses(const void *a, const void *b)
{
    return ip_compare(&((const struct checked_address *)a)->ip,
                      &((const struct checked_address *)b)->ip);
}

/* The final dot keeps the search domains out, and the line of /etc/hosts for the host's name. */
static void resolve(const char *name, struct check_result *r)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    CLEANUP_FREE char *absolute = xasprintf("%s.", name);
    struct addrinfo *list;
    int rc = getaddrinfo(absolute, NULL, &hints, &list);

    if (rc == EAI_NONAME || rc == EAI_NODATA)
        (void)err_set(&r->error, ERR_NOT_FOUND,
                      "the name has no DNS record; add an A record with the address of a host of "
                      "this cluster");
    else if (rc != 0)
        (void)err_set(&r->error, ERR_UNAVAILABLE,
                      "the leader cannot look up the DNS record (%s); check that it exists",
                      gai_strerror(rc));
    if (rc != 0) {
        r->error.reason = REASON(DNS_WRONG);
        return;
    }
    for (const struct addrinfo *i = list; i != NULL && r->address_count < CHECK_ADDRESSES_MAX;
         i = i->ai_next) {
        struct ip *ip = &r->addresses[r->address_count++].ip;

        if (i->ai_family == AF_INET)
            *ip = ip_from_v4(&((const struct sockaddr_in *)i->ai_addr)->sin_addr);
        else
            *ip = ip_from_v6(&((const struct sockaddr_in6 *)i->ai_addr)->sin6_addr);
    }
    freeaddrinfo(list);
    /* Name servers rotate their records, but the same fault must give the same error. */
    qsort(r->addresses, r->address_count, sizeof(r->addresses[0]), compare_addresses);
}

/* An outer proxy may redirect to HTTPS. The CA follows that without verifying the certificate. */
static bool follow_to_https(CURL *c)
{
    return curl_easy_setopt(c, CURLOPT_FOLLOWLOCATION, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_MAXREDIRS, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_REDIR_PROTOCOLS_STR, "https") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SSL_VERIFYPEER, 0L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, 0L) == CURLE_OK;
}

/* Connects only to the ports 80 and 443 of this address, wherever a redirect leads. A fetch that
 * cannot start counts as unanswered. */
static void start_fetch(CURLM *all, const struct ip *ip, const char *url, struct fetch *f)
{
    char address[IP_CHARS + 1];
    CLEANUP_FREE char *host =
        xasprintf(ip->family == IP_V6 ? "[%s]" : "%s", ip_format(ip, address));
    CLEANUP_FREE char *plain = xasprintf(":80:%s:80", host);
    CLEANUP_FREE char *secure = xasprintf("::%s:443", host);
    CURL *c = curl_easy_init();

    *f = (struct fetch){ .curl = c,
                         .targets = curl_slist_append(curl_slist_append(NULL, plain), secure),
                         .body = BUF_INIT(BODY_BYTES_MAX) };
    if (c != NULL && curl_easy_setopt(c, CURLOPT_URL, url) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_CONNECT_TO, f->targets) == CURLE_OK && follow_to_https(c) &&
        curl_easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)FETCH_MS_MAX) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, curl_body_append) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEDATA, &f->body) == CURLE_OK)
        (void)curl_multi_add_handle(all, c);
}

/* Connecting a datagram socket sends nothing. */
static bool lacks_ipv6_route(const struct ip *ip)
{
    struct sockaddr_in6 to = { .sin6_family = AF_INET6, .sin6_port = htons(80) };

    if (ip->family != IP_V6)
        return false;
    CLEANUP_CLOSE int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    memcpy(&to.sin6_addr, ip->bytes, sizeof(to.sin6_addr));
    return fd < 0 || connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0;
}

static enum check_answer answer_of(const struct fetch *f, const struct ip *ip, const char *expected)
{
    long status = 0;
    long redirects = 0;

    (void)curl_easy_getinfo(f->curl, CURLINFO_REDIRECT_COUNT, &redirects);
    (void)curl_easy_getinfo(f->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == HTTP_OK && strncmp(buf_str(&f->body), expected, strlen(expected)) == 0)
        return ANSWER_RIGHT;
    if (status != 0 || redirects > 0)
        return ANSWER_OTHER;
    return lacks_ipv6_route(ip) ? ANSWER_NO_ROUTE : ANSWER_NONE;
}

struct check_result probe_name(const char *name, const char *thumbprint)
{
    CLEANUP_FREE char *url = xasprintf("http://%s/.well-known/acme-challenge/" TOKEN, name);
    CLEANUP_FREE char *expected = xasprintf(TOKEN ".%s", thumbprint);
    struct fetch fetches[CHECK_ADDRESSES_MAX];
    struct check_result r = { 0 };
    int running = 0;

    resolve(name, &r);
    CURLM *all = curl_multi_init();

    for (size_t i = 0; i < r.address_count; i++)
        start_fetch(all, &r.addresses[i].ip, url, &fetches[i]);
    while (curl_multi_perform(all, &running) == CURLM_OK && running > 0)
        (void)curl_multi_poll(all, NULL, 0, FETCH_MS_MAX, NULL);
    for (size_t i = 0; i < r.address_count; i++) {
        r.addresses[i].answer = answer_of(&fetches[i], &r.addresses[i].ip, expected);
        (void)curl_multi_remove_handle(all, fetches[i].curl);
        curl_easy_cleanup(fetches[i].curl);
        curl_slist_free_all(fetches[i].targets);
        buf_deinit(&fetches[i].body);
    }
    (void)curl_multi_cleanup(all);
    return r;
}
