#include "managerd/entrance/core/dns_name.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/backoff.h"
#include "common/hash.h"
#include "common/message.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/store/levels.h"

enum {
    FRESH_MS = 60 * 1000, /* an older list justifies no change */
    RETRY_MS_MIN = 2000,
    FAILURES_SHOWN = 2, /* a provider may list a change only a moment later */
    FOREIGN_SHOWN = 3,
    PAUSE_MS_SHOWN = 10 * 1000,
    NAMES_MANY = 1024, /* beyond so many names, old remnants are forgotten */
    REMNANT_S = 30 * 86400,
};

static const char *const type_names[RECORD_TYPES] = { "A", "AAAA", "CNAME" };

static enum record_type type_of(const char *address)
{
    return strchr(address, ':') != NULL ? RECORD_AAAA : RECORD_A;
}

/* ---- the memory ---- */

static void forget_lists(struct name_memory *m)
{
    for (size_t t = 0; t < RECORD_TYPES; t++)
        m->listed[t].known = false;
}

void name_memory_deinit(struct name_memory *m)
{
    for (size_t t = 0; t < RECORD_TYPES; t++)
        arena_deinit(&m->listed[t].arena);
    free(m->error);
    free(m->traits);
    *m = (struct name_memory){ 0 };
}

static bool is_listed(const struct name_memory *m, const char *address)
{
    const struct listed *l = &m->listed[type_of(address)];

    return text_list_has(l->values, l->count, address);
}

bool name_is_changing(const struct name_memory *m)
{
    return m->changes[RECORD_A].ticket.id != 0 || m->changes[RECORD_AAAA].ticket.id != 0;
}

/* A set of records takes one change at a time. */
static bool is_busy(const struct name_memory *m, const char *address)
{
    return m->changes[type_of(address)].ticket.id != 0;
}

/* No list says whether such a record will exist. */
static bool is_in_doubt(const struct name_memory *m, const char *address)
{
    return is_busy(m, address) && strcmp(m->changes[type_of(address)].address, address) == 0;
}

static void note_failure(struct name_memory *m, const char *error, uint64_t now_ms)
{
    free(m->error);
    m->error = xstrdup(error);
    m->retry_ms = now_ms + backoff_ms(m->failures++, RETRY_MS_MIN, NAME_RETRY_MS_MAX);
    for (size_t t = 0; t < ARRAY_LEN(m->changes); t++) {
        if (m->changes[t].ticket.id == 0)
            m->changes[t].address[0] = '\0';
    }
    forget_lists(m);
}

/* Writes the target of a CNAME record as routes write names. */
static char *copy_value(struct arena *a, const char *value, enum record_type type)
{
    char *copy = arena_strdup(a, value);
    size_t size = type == RECORD_CNAME ? strlen(copy) : 0;

    for (size_t i = 0; i < size; i++)
        copy[i] = (char)tolower((unsigned char)copy[i]);
    if (size > 1 && copy[size - 1] == '.')
        copy[size - 1] = '\0';
    return copy;
}

static void note_list(struct listed *l, enum record_type type, const struct provider_answer *answer,
                      uint64_t now_ms)
{
    arena_deinit(&l->arena);
    *l = (struct listed){ .known = true, .at_ms = now_ms };
    for (size_t i = 0; i < answer->count; i++)
        LIST_ADD(&l->arena, l->count, l->values, copy_value(&l->arena, answer->values[i], type));
    /* Name servers rotate their records, but the same records must give the same object. */
    if (l->count > 0)
        qsort(l->values, l->count, sizeof(*l->values), text_list_compare);
}

void name_on_answer(struct name_memory *m, const struct provider_call *call,
                    const struct provider_answer *answer, uint64_t now_ms)
{
    enum record_type type = RECORD_A;

    while (type < RECORD_CNAME && strcmp(type_names[type], call->type) != 0)
        type++;
    if (answer->traits != NULL) {
        free(m->traits);
        m->traits = (Skep__DnsTraits *)message_clone(&answer->traits->base);
    }
    struct record_change *c = &m->changes[type % ARRAY_LEN(m->changes)];

    if (call->action != PROVIDER_LIST) {
        *c = (struct record_change){ "", call->action, answer->ticket, now_ms + PROVIDER_POLL_MS };
        (void)snprintf(c->address, sizeof(c->address), "%s", call->value);
        m->yields = false;
    }
    if (answer->error != NULL) {
        m->failures += answer->pause_ms >= PAUSE_MS_SHOWN; /* its cause is shown at once */
        note_failure(m, answer->error, now_ms);
        return;
    }
    if (call->action != PROVIDER_LIST) {
        m->must_create &= call->action != PROVIDER_CREATE;
        m->listed[type].known &= c->ticket.id != 0;
        return;
    }
    note_list(&m->listed[type], type, answer, now_ms);
    if (type == RECORD_CNAME || c->address[0] == '\0' || c->ticket.id != 0)
        return;
    /* lexicon takes a name server's refusal of an update for a success. */
    if (is_listed(m, c->address) != (c->action == PROVIDER_CREATE)) {
        CLEANUP_FREE char *error =
            xasprintf("the provider has not %s the record for %s; check that the credentials may "
                      "change this name",
                      c->action == PROVIDER_CREATE ? "made" : "removed", c->address);

        note_failure(m, error, now_ms);
    }
    c->address[0] = '\0';
}

/* ---- calls ---- */

static enum target_health health_of(const struct name_step *s, const char *address)
{
    return dns_hosts_health(s->hosts, address);
}

/* Leaves out the addresses for which `skips`, which may be NULL, is true. */
static const char *first_published(const struct name_step *s, enum target_health health,
                                   bool (*skips)(const struct name_memory *m, const char *address))
{
    for (size_t i = 0; i < s->next.n_published; i++) {
        if (health_of(s, s->next.published[i]) == health &&
            (skips == NULL || !skips(s->memory, s->next.published[i])))
            return s->next.published[i];
    }
    return NULL;
}

/* Names whose visitors fail come first, and names without visitors last. */
static enum urgency rank(const struct name_step *s, enum urgency urgency)
{
    if (s->memory->unrouted)
        return MAX(urgency, (enum urgency)URGENT_UNROUTED);
    if (s->memory->failures > 0)
        return URGENT_RETRY;
    if (s->next.n_published > 0 && first_published(s, TARGET_LOST, NULL) == NULL)
        return MAX(urgency, (enum urgency)URGENT_SPARE);
    return urgency;
}

static void ask(struct name_step *s, enum urgency urgency, struct provider_call call)
{
    if (s->env->now_ms < s->memory->retry_ms) {
        s->due_ms = s->memory->retry_ms;
        return;
    }
    s->urgency = rank(s, urgency);
    s->call = call;
    s->call.name = s->stored->name;
}

static void change(struct name_step *s, enum provider_action action, const char *address)
{
    if (!s->locked)
        ask(s, s->memory->yields ? URGENT_CHECK : URGENT_CHANGE,
            (struct provider_call){
                .action = action, .type = type_names[type_of(address)], .value = address });
}

/* A question about a running change waits until the urgent changes of all names have begun. */
static void poll_changes(struct name_step *s)
{
    for (size_t t = 0; t < ARRAY_LEN(s->memory->changes); t++) {
        const struct record_change *c = &s->memory->changes[t];

        if (c->ticket.id != 0 && s->env->now_ms < c->poll_ms) {
            s->due_ms = MIN(s->due_ms, c->poll_ms);
        } else if (c->ticket.id != 0 && s->urgency > URGENT_CHECK) {
            s->urgency = URGENT_CHECK;
            s->call = (struct provider_call){ c->action, s->stored->name, type_names[t], c->address,
                                              .ticket = c->ticket };
        }
    }
}

/* Tells whether a list is younger than age_ms. If not, it asks for a new one. */
static bool has_list(struct name_step *s, enum record_type type, uint64_t age_ms,
                     enum urgency urgency)
{
    const struct listed *l = &s->memory->listed[type];

    if (l->known && s->env->now_ms - l->at_ms < age_ms) {
        s->due_ms = MIN(s->due_ms, l->at_ms + age_ms);
        return true;
    }
    s->due_ms = CORE_NEVER;
    ask(s, urgency, (struct provider_call){ .action = PROVIDER_LIST, .type = type_names[type] });
    return false;
}

static bool is_own(const struct name_step *s, const char *address)
{
    return text_list_has(s->next.addresses, s->next.n_addresses, address);
}

static bool has_lists(struct name_step *s, uint64_t age_ms, enum urgency urgency)
{
    struct name_memory *m = s->memory;

    if (!has_list(s, RECORD_A, age_ms, urgency) || !has_list(s, RECORD_AAAA, age_ms, urgency))
        return false;
    if (m->listed[RECORD_A].count + m->listed[RECORD_AAAA].count == 0)
        return has_list(s, RECORD_CNAME, age_ms, urgency);
    m->listed[RECORD_CNAME].count = 0; /* a name with addresses has none */
    m->listed[RECORD_CNAME].known = false;
    return true;
}

/* ---- what the lists mean ---- */

/* Names that get only a few hosts begin at different ones, so that all hosts get visitors. */
static struct dns_host *host_at(const struct name_step *s, size_t i)
{
    uint64_t first = s->share.grows_to < NAME_RECORDS_MAX ? hash_str(s->stored->name, 0) : 0;

    return &s->hosts->items[(first % s->hosts->count + i) % s->hosts->count];
}

/* Returns a healthy address of this type that the name has beyond so many others, or NULL. */
static const char *beyond(const struct name_step *s, enum record_type type, size_t count)
{
    for (size_t i = 0; i < s->hosts->count; i++) {
        const struct dns_host *h = host_at(s, i);

        if (h->health == TARGET_HEALTHY && type_of(h->address) == type &&
            is_listed(s->memory, h->address) && count-- == 0)
            return h->address;
    }
    return NULL;
}

/* Returns a healthy address for which the name has room, and that it does not own yet. */
static char *next_to_claim(const struct name_step *s, size_t room)
{
    size_t taken[RECORD_TYPES] = { 0 };

    for (size_t i = 0; i < s->next.n_addresses; i++)
        taken[type_of(s->next.addresses[i])] += health_of(s, s->next.addresses[i]) != TARGET_LOST;
    for (size_t i = 0; i < s->hosts->count; i++) {
        struct dns_host *h = host_at(s, i);

        if (h->health == TARGET_HEALTHY && taken[type_of(h->address)] < room &&
            !is_own(s, h->address))
            return h->address;
    }
    return NULL;
}

static const char *next_to_create(const struct name_step *s)
{
    for (size_t i = 0; i < s->next.n_addresses; i++) {
        const char *address = s->next.addresses[i];

        if (health_of(s, address) == TARGET_HEALTHY && !is_busy(s->memory, address) &&
            (s->memory->must_create || !is_listed(s->memory, address)))
            return address;
    }
    return NULL;
}

static const Skep__DnsName *wildcard_above(const struct name_step *s)
{
    const char *rest = s->stored->name + (s->stored->name[0] == '*' ? strlen("*.") : 0);
    const Skep__DnsName *found = NULL;

    while (found == NULL && (rest = strchr(rest, '.')) != NULL)
        found = dns_name_find(s->env->store, arena_printf(s->arena, "*%s", rest++));
    return found;
}

/* A name server lists a wildcard's records for a name without own ones. If that wildcard is the
 * cluster's, the name needs none. */
static bool is_covered(const struct name_step *s, const Skep__DnsName *wildcard)
{
    size_t count = 0;

    if (wildcard == NULL || s->next.n_addresses > 0)
        return false;
    for (size_t t = 0; t < RECORD_TYPES; t++) {
        const struct listed *l = &s->memory->listed[t];

        for (size_t i = 0; i < l->count; i++, count++) {
            if (!text_list_has(wildcard->addresses, wildcard->n_addresses, l->values[i]))
                return false;
        }
    }
    return count > 0 && count >= wildcard->n_published;
}

/* Returns a few of the listed records that the name does not own, or NULL. With `elsewhere`, only
 * those count that point at no host of the cluster. */
static char *list_foreign(const struct name_step *s, bool elsewhere)
{
    char *foreign = NULL;
    size_t count = 0;

    for (size_t t = 0; t < RECORD_TYPES; t++) {
        for (size_t i = 0; i < s->memory->listed[t].count; i++) {
            char *value = s->memory->listed[t].values[i];

            if (!is_own(s, value) &&
                !(elsewhere && dns_address_is_of_cluster(s->env->store, value)) &&
                count++ < FOREIGN_SHOWN)
                foreign = count > 1 ? arena_printf(s->arena, "%s, %s", foreign, value) : value;
        }
    }
    return count > FOREIGN_SHOWN ? arena_printf(s->arena, "%s and more", foreign) : foreign;
}

/* Sorts the listed records into the cluster's and others', and returns a few of the latter or NULL.
 * A name is taken over wholly or not at all. */
static char *read_lists(struct name_step *s, bool covered)
{
    Skep__DnsName *n = &s->next;
    char *elsewhere = covered ? NULL : list_foreign(s, true);
    bool adopts = n->take_over && !covered && elsewhere == NULL;

    n->n_published = 0;
    n->published = NULL;
    for (size_t t = 0; t < RECORD_TYPES; t++) {
        for (size_t i = 0; i < s->memory->listed[t].count; i++) {
            char *value = s->memory->listed[t].values[i];

            if (adopts && !is_own(s, value)) {
                LIST_ADD(s->arena, n->n_addresses, n->addresses, value);
                /* Only a name server lists a wildcard's records, and others refuse a duplicate. */
                s->memory->must_create =
                    strcmp(dns_settings_of(s->env->store)->provider, "ddns") == 0;
            }
            if (covered || is_own(s, value))
                LIST_ADD(s->arena, n->n_published, n->published, value);
        }
    }
    n->take_over = false;
    return covered || elsewhere != NULL ? elsewhere : list_foreign(s, false);
}

/* Gives up the addresses that have no record and will get none, so that a record which somebody
 * else makes for them later is not taken for the cluster's. A list without any record may only be
 * a name server's failure. */
static void drop_claims(struct name_step *s, bool has_foreign)
{
    const Skep__DnsName before = s->next;
    bool credible = before.n_published > 0 || before.n_addresses > 4 * (size_t)NAME_RECORDS_MAX;

    s->next.n_addresses = 0;
    s->next.addresses = NULL;
    for (size_t i = 0; i < before.n_addresses; i++) {
        char *address = before.addresses[i];
        bool has_enough = s->share.grows_to < NAME_RECORDS_MAX &&
                          beyond(s, type_of(address), s->share.grows_to - 1) != NULL;

        if (is_listed(s->memory, address) || is_in_doubt(s->memory, address) ||
            !(has_foreign || has_enough || (credible && health_of(s, address) == TARGET_LOST)))
            LIST_ADD(s->arena, s->next.n_addresses, s->next.addresses, address);
    }
}

/* ---- the decision ---- */

/* Somebody may have taken the name a moment ago, so a change never rests on a list from before its
 * cause. */
static bool may_change(struct name_step *s)
{
    for (enum record_type t = RECORD_A; t < RECORD_TYPES; t++) {
        if (s->memory->listed[t].known && s->memory->listed[t].spent)
            return has_list(s, t, 0, URGENT_LIST);
    }
    return has_lists(s, FRESH_MS, URGENT_LIST);
}

/* Returns false if the records are as they should be. */
static bool change_records(struct name_step *s)
{
    const char *unwanted = first_published(s, TARGET_LOST, is_busy);
    const char *survivor = first_published(s, TARGET_HEALTHY, is_in_doubt);
    bool changing = name_is_changing(s->memory);
    bool grows = next_to_claim(s, s->share.grows_to) != NULL || next_to_create(s) != NULL;
    char *address;

    for (enum record_type t = RECORD_A; t < RECORD_CNAME && unwanted == NULL; t++) {
        if (s->share.keeps < NAME_RECORDS_MAX && !changing)
            unwanted = beyond(s, t, s->share.keeps);
    }
    /* Resolvers remember an empty answer for longer than the TTL, so the last record of a type
     * waits for its successor. After a failure it goes first, which makes room in a full zone. */
    if (unwanted != NULL && survivor != NULL && !s->memory->must_create &&
        (!grows || s->memory->failures > 0 || beyond(s, type_of(unwanted), 0) != NULL)) {
        if (may_change(s))
            change(s, PROVIDER_DELETE, unwanted);
        return true;
    }
    if (!grows)
        return changing;
    if (may_change(s)) {
        while ((address = next_to_claim(s, s->share.grows_to)) != NULL)
            LIST_ADD(s->arena, s->next.n_addresses, s->next.addresses, address);
        if (next_to_create(s) != NULL)
            change(s, PROVIDER_CREATE, next_to_create(s));
    }
    if (s->urgency == URGENT_SPARE && s->share.grows_to < NAME_RECORDS_MAX)
        s->urgency = URGENT_MORE;
    return true;
}

static void set_state(struct name_step *s, Skep__DnsName__State state, const char *detail)
{
    s->next.state = state;
    s->next.detail = (char *)detail;
}

static enum urgency urgency_of_lists(const struct name_step *s)
{
    if (s->memory->changes[RECORD_A].address[0] || s->memory->changes[RECORD_AAAA].address[0])
        return URGENT_CHECK;
    bool is_settled = s->next.state == DNS_NAME_STATE(KEPT) && !s->next.take_over &&
                      first_published(s, TARGET_LOST, NULL) == NULL &&
                      next_to_claim(s, s->share.grows_to) == NULL;

    return is_settled ? URGENT_ROUTINE : URGENT_LIST;
}

static void keep_records(struct name_step *s)
{
    struct name_memory *m = s->memory;
    const Skep__DnsName *wildcard = wildcard_above(s);
    uint64_t version = wildcard != NULL ? wildcard->meta->version : 0;

    if (s->next.n_addresses == 0 && m->wildcard_version != version)
        forget_lists(m);
    m->wildcard_version = version;
    if (!has_lists(s, CORE_NEVER / 2, urgency_of_lists(s)))
        return;
    bool covered = is_covered(s, wildcard);
    const char *foreign = read_lists(s, covered);

    drop_claims(s, foreign != NULL);
    if (foreign != NULL)
        set_state(s, DNS_NAME_STATE(FOREIGN), foreign);
    else if (dns_hosts_all_lost(s->hosts))
        set_state(s, DNS_NAME_STATE(FAILED), ""); /* dns_name_judge() has the words */
    else if (!covered && s->next.n_published > 0 && s->share.grows_to < NAME_RECORDS_MAX &&
             next_to_claim(s, NAME_RECORDS_MAX) != NULL)
        set_state(
            s, DNS_NAME_STATE(KEPT),
            arena_printf(s->arena, "the provider allows %u records in the zone", s->share.quota));
    else
        set_state(s, s->next.n_published > 0 ? DNS_NAME_STATE(KEPT) : DNS_NAME_STATE(PENDING), "");
    if (!covered && foreign == NULL && change_records(s))
        return;
    m->failures = 0;
    for (size_t t = 0; t < RECORD_TYPES; t++)
        m->listed[t].spent = true;
    bool is_reported = foreign != NULL && dns_name_find(s->env->store, foreign) == NULL;

    (void)has_lists(s, is_reported ? NAME_FOREIGN_MS : NAME_REFRESH_MS, URGENT_ROUTINE);
}

/* Returns false while the record may exist. Only a listed record is deleted, because some providers
 * fail for a missing one, or take a similar one. No list confirms the removal, because it might
 * show a wildcard's records. */
static bool remove_record(struct name_step *s, const char *address)
{
    struct name_memory *m = s->memory;
    struct record_change *c = &m->changes[type_of(address)];

    if (name_is_changing(m))
        return false;
    if (c->action == PROVIDER_DELETE && strcmp(c->address, address) == 0) {
        c->address[0] = '\0';
        return true;
    }
    if (!has_list(s, type_of(address), FRESH_MS, URGENT_LIST))
        return false;
    if (!is_listed(m, address))
        return true;
    change(s, PROVIDER_DELETE, address);
    return false;
}

/* Even the cluster's own records stay while their name has foreign ones. */
static void watch_foreign(struct name_step *s)
{
    if (!has_lists(s, CORE_NEVER / 2, URGENT_ROUTINE))
        return;
    const char *foreign = read_lists(s, false);

    s->memory->failures = 0;
    drop_claims(s, foreign != NULL);
    if (foreign != NULL)
        set_state(s, DNS_NAME_STATE(FOREIGN), foreign);
    else
        set_state(s, DNS_NAME_STATE(PENDING), "");
    (void)has_lists(s, NAME_FOREIGN_MS, URGENT_ROUTINE);
}

static void remove_records(struct name_step *s)
{
    struct name_memory *m = s->memory;

    if (s->next.n_addresses == 0) {
        /* If its route returns, a proxied name must not get records without the proxy. */
        s->forgets = !dns_name_is_proxied(&s->next) ||
                     (store_count(s->env->store, SKEP__KIND__KIND_DNS_NAME) > NAMES_MANY &&
                      (s->env->wall_ns - s->stored->meta->updated_at) / TEXT_NS_PER_S > REMNANT_S);
        set_state(s, DNS_NAME_STATE(PENDING), "");
        s->next.take_over = false;
        m->failures = 0;
        forget_lists(m);
    } else if (s->next.state == DNS_NAME_STATE(FOREIGN)) {
        watch_foreign(s);
    } else if (s->env->now_ms < m->unrouted_ms + NAME_UNROUTED_MS) {
        /* What failed while the name had a route says nothing about the removal. */
        if (s->next.state == DNS_NAME_STATE(FAILED))
            set_state(s, DNS_NAME_STATE(PENDING), "");
        m->failures = 0;
        s->due_ms = m->unrouted_ms + NAME_UNROUTED_MS;
    } else if (remove_record(s, s->next.addresses[0])) {
        s->next.addresses++;
        s->next.n_addresses--;
        s->next.n_published = 0;
        set_state(s, DNS_NAME_STATE(PENDING), "");
        m->failures = 0;
    }
}

void name_decide(struct name_step *s, bool routed)
{
    s->next = *s->stored;
    if (s->memory->traits == NULL && s->stored->traits != NULL)
        s->memory->traits = (Skep__DnsTraits *)message_clone(&s->stored->traits->base);
    if (level_of_cluster(s->env->store) >= LEVEL_7)
        s->next.traits = s->memory->traits;
    s->urgency = NO_CALL;
    s->due_ms = CORE_NEVER;
    if (!routed && !s->memory->unrouted)
        s->memory->unrouted_ms = s->env->now_ms;
    s->memory->unrouted = !routed;
    if (routed)
        keep_records(s);
    else
        remove_records(s);
    poll_changes(s);
    /* Without a route, only this state keeps the records from being removed. */
    if (s->memory->failures >= FAILURES_SHOWN &&
        (routed || s->next.state != DNS_NAME_STATE(FOREIGN)))
        set_state(s, DNS_NAME_STATE(FAILED), s->memory->error);
}
