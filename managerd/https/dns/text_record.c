#include "managerd/https/dns/text_record.h"

#include <inttypes.h>
#include <netdb.h>
#include <resolv.h>
#include <string.h>

#include "common/clock.h"
#include "common/hash.h"
#include "common/text_list.h"
#include "managerd/model/dns_names.h"

enum {
    PAUSE_MS = 2000,
    SPREAD_MS_MAX = 180 * 1000,
    SETTLE_MS = 5000, /* one address of a name server may stand for many machines */
    SERVERS_MAX = 8,
    MESSAGE_BYTES_MAX = 4096,
};

/* ---- the provider ---- */

int text_record_remove(const struct provider *p, const char *name, const char *value, struct err *e)
{
    const struct provider steady = { p->arena, p->settings, NULL };
    const struct provider_call call = { PROVIDER_DELETE, name, "TXT", .value = value };
    const char *error = provider_insist(&steady, &call).error;

    return error != NULL ? err_set(e, ERR_PRECONDITION, "%s", error) : 0;
}

int text_record_add(const struct provider *p, const char *name, const char *value, struct err *e)
{
    const struct provider_call call = { PROVIDER_CREATE, name, "TXT", .value = value };
    const char *error = provider_insist(p, &call).error;
    struct err ignored = { 0 };

    if (error == NULL)
        error = provider_confirm(p, &call).error;
    if (error == NULL)
        return 0;
    /* A call that has failed may have made the record nevertheless. */
    (void)!text_record_remove(p, name, value, &ignored);
    return err_set(e, ERR_PRECONDITION, "%s", error);
}

/* ---- marks ---- */

static char *mark_prefix(struct arena *a, const char *owner)
{
    return arena_printf(a, "skep-%016" PRIx64 "-", hash_str(owner, 0));
}

/* It lacks the value itself, for which provider_confirm() and has_record() search. */
char *text_record_mark(struct arena *a, const char *owner, const char *value)
{
    return arena_printf(a, "%s%016" PRIx64, mark_prefix(a, owner), hash_str(value, 0));
}

size_t text_record_leftovers(struct arena *a, const char *owner,
                             const struct provider_answer *listed, char ***ret_values)
{
    char **values = listed->values, **found = NULL;
    const char *prefix = mark_prefix(a, owner);
    size_t count = 0;

    for (size_t i = 0; i < listed->count; i++) {
        if (text_list_has(values, listed->count, text_record_mark(a, owner, values[i])))
            LIST_ADD(a, count, found, values[i]);
    }
    for (size_t i = 0; i < listed->count; i++) {
        if (strncmp(values[i], prefix, strlen(prefix)) == 0)
            LIST_ADD(a, count, found, values[i]);
    }
    *ret_values = found;
    return count;
}

void text_record_sweep(const struct provider *p, const char *name, const char *owner)
{
    const struct provider_call list = { PROVIDER_LIST, name, "TXT", .value = NULL };
    const struct provider_answer listed = provider_insist(p, &list);
    char **values;
    size_t count = text_record_leftovers(p->arena, owner, &listed, &values);

    for (size_t i = 0; i < count; i++) {
        const struct provider_call call = { PROVIDER_DELETE, name, "TXT", .value = values[i] };

        if (provider_insist(p, &call).error != NULL)
            return;
    }
}

int text_record_add_marked(const struct provider *p, const char *name, const char *value,
                           const char *owner, struct err *e)
{
    const struct provider_call call = { PROVIDER_CREATE, name, "TXT",
                                        .value = text_record_mark(p->arena, owner, value) };
    const char *error = provider_insist(p, &call).error;
    int rc = error != NULL ? err_set(e, ERR_PRECONDITION, "%s", error)
                           : text_record_add(p, name, value, e);

    if (rc < 0)
        text_record_sweep(&(struct provider){ p->arena, p->settings, NULL }, name, owner);
    return rc;
}

int text_record_remove_marked(const struct provider *p, const char *name, const char *value,
                              const char *owner, struct err *e)
{
    int rc = text_record_remove(p, name, value, e);

    return rc < 0 ? rc : text_record_remove(p, name, text_record_mark(p->arena, owner, value), e);
}

/* ---- the name servers ---- */

/* Returns the size of the answer, or -1. Without a server, it asks the host's resolver. */
static int query(const struct sockaddr_in *server, const char *name, int type,
                 uint8_t ret_answer[MESSAGE_BYTES_MAX])
{
    struct __res_state state = { 0 };

    if (res_ninit(&state) < 0)
        return -1;
    state.retrans = 2;
    state.retry = 1;
    if (server != NULL) {
        state.nscount = 1;
        state.nsaddr_list[0] = *server;
    }
    int size = res_nquery(&state, name, ns_c_in, type, ret_answer, MESSAGE_BYTES_MAX);

    res_nclose(&state);
    return MIN(size, MESSAGE_BYTES_MAX);
}

static bool resolve(const char *host, struct sockaddr_in *ret_address)
{
    const struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_DGRAM };
    CLEANUP_FREE char *absolute = xasprintf("%s.", host);
    struct addrinfo *list;

    if (getaddrinfo(absolute, "53", &hints, &list) != 0)
        return false;
    memcpy(ret_address, list->ai_addr, sizeof(*ret_address));
    freeaddrinfo(list);
    return true;
}

static size_t find_servers(const char *zone, struct sockaddr_in ret_servers[SERVERS_MAX])
{
    uint8_t answer[MESSAGE_BYTES_MAX];
    int size = query(NULL, zone, ns_t_ns, answer), skip;
    size_t count = 0;

    if (size < NS_HFIXEDSZ || (skip = dn_skipname(answer + NS_HFIXEDSZ, answer + size)) < 0)
        return 0;
    int at = NS_HFIXEDSZ + skip + NS_QFIXEDSZ;

    while (at < size && count < SERVERS_MAX &&
           (skip = dn_skipname(answer + at, answer + size)) > 0 &&
           at + skip + NS_RRFIXEDSZ <= size) {
        const uint8_t *type = answer + at + skip, *data = type + NS_RRFIXEDSZ;
        char host[NS_MAXDNAME];

        if ((type[0] << 8 | type[1]) == ns_t_ns &&
            dn_expand(answer, answer + size, data, host, sizeof(host)) > 0)
            count += resolve(host, &ret_servers[count]);
        at += skip + NS_RRFIXEDSZ + (data[-2] << 8 | data[-1]);
    }
    return count;
}

static bool has_record(const struct sockaddr_in *server, const char *name, const char *value)
{
    uint8_t answer[MESSAGE_BYTES_MAX];
    int size = query(server, name, ns_t_txt, answer);

    return size > 0 && memmem(answer, (size_t)size, value, strlen(value)) != NULL;
}

/* A resolver would remember that the record was missing, so only the zone's servers are asked. */
void text_record_await(const struct provider *p, const char *name, const char *value)
{
    struct sockaddr_in servers[SERVERS_MAX];
    uint64_t deadline_ms = clock_now_ms() + SPREAD_MS_MAX;
    size_t count = find_servers(dns_settings_zone(p->settings, name), servers), done = 0;

    while ((count == 0 || done < count) && clock_now_ms() < deadline_ms) {
        if (count > 0 && has_record(&servers[done], name, value))
            done++;
        else if (!provider_pause(p, PAUSE_MS))
            return;
    }
    (void)provider_pause(p, SETTLE_MS);
}
