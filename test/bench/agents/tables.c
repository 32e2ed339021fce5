/* What an agent has been told of networks, as far as it has to know that after a change of leaders:
 * a digest of each record. Their names are kept once for all agents. */
#include <stdlib.h>
#include <string.h>

#include "common/model/record_digest.h"
#include "test/bench/agents/agents.h"

static uint32_t number_of(struct fleet *f, Skep__NetworkRecordKind kind, const char *id)
{
    char key[ID_CHARS + 3];
    struct record_name *n;

    (void)snprintf(key, sizeof(key), "%d:%s", (int)kind, id);
    HASH_FIND_STR(f->records, key, n);
    if (n == NULL) {
        n = xcalloc(1, sizeof(*n));
        memcpy(n->key, key, sizeof(key));
        n->number = HASH_COUNT(f->records);
        HASH_ADD_STR(f->records, key, n);
    }
    return n->number;
}

static void set(struct agent *a, Skep__NetworkRecordKind kind, const char *id, uint64_t digest)
{
    uint32_t i = number_of(a->fleet, kind, id);

    if (i >= a->record_capacity) {
        uint32_t more = MAX(i + 1, a->record_capacity + a->record_capacity / 4);

        a->records = xrealloc_array(a->records, more, sizeof(*a->records));
        memset(a->records + a->record_capacity, 0,
               (more - a->record_capacity) * sizeof(*a->records));
        a->record_capacity = more;
    }
    a->digest += digest - a->records[i];
    a->records[i] = digest;
}

static void take(struct agent *a, const Skep__NetworkRecord *r)
{
    uint64_t digest = record_digest(&r->network->base); /* a union of pointers to messages */

    if (r->record_case == SKEP__NETWORK_RECORD__RECORD_NETWORK)
        set(a, SKEP__NETWORK_RECORD_KIND__RECORD_NETWORK, r->network->id, digest);
    else if (r->record_case == SKEP__NETWORK_RECORD__RECORD_PEER)
        set(a, SKEP__NETWORK_RECORD_KIND__RECORD_PEER, r->peer->node_id, digest);
    else if (r->record_case == SKEP__NETWORK_RECORD__RECORD_SERVICE)
        set(a, SKEP__NETWORK_RECORD_KIND__RECORD_SERVICE, r->service->id, digest);
    else if (r->record_case == SKEP__NETWORK_RECORD__RECORD_ENDPOINT)
        set(a, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, r->endpoint->task_id, digest);
}

void tables_take(struct agent *a, const Skep__NetworksResponse *m)
{
    if (m->complete && a->records != NULL) {
        memset(a->records, 0, a->record_capacity * sizeof(*a->records));
        a->digest = 0;
    }
    for (size_t i = 0; i < m->n_removed; i++)
        set(a, m->removed[i]->kind, m->removed[i]->id, 0);
    for (size_t i = 0; i < m->n_records; i++)
        take(a, m->records[i]);
}
