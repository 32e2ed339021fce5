#include "managerd/model/matcher.h"

#include <string.h>
#include <utlist.h>

#include "common/hash.h"
#include "common/map.h"
#include "managerd/model/constraint.h"

enum {
    DIRECT_RULES_MAX = 8,
    SWEEP_TABLES_MIN = 16,
    /* A row is a byte of these flags, and then a bit for each constraint, the soft ones last. */
    ROW_KNOWN = 1,
    ROW_MEETS = 2,
};

struct match_node {
    const Skep__Node *object; /* a reference */
    size_t index;
};

struct match_table {
    const Skep__Revision *revision; /* a reference */
    uint8_t *rows;                  /* by node index */
    size_t row_bytes, row_count, known_count;
    size_t cursor; /* the row at which filling goes on */
    bool waits;
    struct match_table *prev, *next; /* in matcher.waiting */
};

struct matcher {
    const struct store *store;
    struct map ids;            /* struct match_node */
    struct match_node **nodes; /* without gaps */
    size_t node_count, node_capacity;
    struct map tables;
    size_t swept_count; /* of tables, after the last sweep */
    struct match_table *waiting;
    size_t work; /* in this run */
    uint64_t deferral_count;
};

static const Skep__Placement *placement_of(const Skep__ServiceSpec *spec)
{
    return spec->task != NULL ? spec->task->placement : NULL;
}

static const Skep__Constraint *rule_at(const Skep__Placement *p, size_t i)
{
    return i < p->n_constraints ? p->constraints[i] : p->soft_constraints[i - p->n_constraints];
}

static bool rule_is_met(const Skep__Placement *p, size_t i, const Skep__Node *node, size_t *work)
{
    struct node_rule rule = node_rule_compile(rule_at(p, i));

    return node_rule_match_counted(&rule, node, work);
}

/* ---- rows ---- */

static bool row_has(const uint8_t *row, size_t rule)
{
    return (row[1 + rule / 8] >> rule % 8 & 1) != 0;
}

static uint8_t *row_at(const struct matcher *m, struct match_table *t, size_t index)
{
    if (t->row_count < m->node_capacity) {
        t->rows = xrealloc_array(t->rows, m->node_capacity, t->row_bytes);
        memset(t->rows + t->row_count * t->row_bytes, 0,
               (m->node_capacity - t->row_count) * t->row_bytes);
        t->row_count = m->node_capacity;
    }
    return t->rows + index * t->row_bytes;
}

static const uint8_t *known_row(struct matcher *m, struct match_table *t, size_t index)
{
    const Skep__Placement *p = placement_of(t->revision->spec);
    uint8_t *row = row_at(m, t, index);

    if (row[0] != 0)
        return row;
    row[0] = ROW_KNOWN | ROW_MEETS;
    for (size_t i = 0; i < p->n_constraints + p->n_soft_constraints; i++) {
        if (rule_is_met(p, i, m->nodes[index]->object, &m->work))
            row[1 + i / 8] |= (uint8_t)(1U << i % 8);
        else if (i < p->n_constraints)
            row[0] = ROW_KNOWN;
    }
    t->known_count++;
    return row;
}

/* Returns true when the table is complete. */
static bool fill(struct matcher *m, struct match_table *t)
{
    for (; t->known_count < m->node_count && m->work < MATCHER_RUN_WORK; m->work++) {
        t->cursor = (t->cursor + 1) % m->node_count;
        (void)known_row(m, t, t->cursor);
    }
    return t->known_count == m->node_count;
}

/* ---- nodes ---- */

static bool is_node(const void *value, const void *key)
{
    return strcmp(((const struct match_node *)value)->object->id, key) == 0;
}

static struct match_node *find_node(const struct matcher *m, const char *id)
{
    return map_find(&m->ids, hash_str(id, 0), is_node, id);
}

static void add_node(struct matcher *m, const Skep__Node *object)
{
    struct match_node *n = xmalloc(sizeof(*n));

    ARRAY_RESERVE(m->nodes, m->node_count, m->node_capacity, 8);
    *n = (struct match_node){ object_ref(object), m->node_count };
    m->nodes[m->node_count++] = n;
    map_add(&m->ids, hash_str(object->id, 0), n);
}

/* Replaces a row of every table with the row `from`, which is cleared; the two may be the same. */
static void replace_rows(struct matcher *m, size_t index, size_t from)
{
    size_t at = 0;

    for (struct match_table *t; (t = map_each(&m->tables, &at)) != NULL;) {
        uint8_t *row = row_at(m, t, index), *source = row_at(m, t, from);

        t->known_count -= row[0] != 0;
        memmove(row, source, t->row_bytes);
        memset(source, 0, t->row_bytes);
    }
}

static void remove_node(struct matcher *m, struct match_node *n)
{
    struct match_node *last = m->nodes[--m->node_count];

    replace_rows(m, n->index, last->index);
    last->index = n->index;
    m->nodes[last->index] = last;
    map_remove(&m->ids, hash_str(n->object->id, 0), n);
    object_unref(n->object);
    free(n);
}

void matcher_on_node(struct matcher *m, const struct store_event *ev)
{
    const Skep__Node *after = (const Skep__Node *)ev->after;
    struct match_node *n = find_node(m, object_id(after != NULL ? ev->after : ev->before));

    if (n == NULL && after != NULL) {
        add_node(m, after);
    } else if (n != NULL && after == NULL) {
        remove_node(m, n);
    } else if (n != NULL) {
        if (m->tables.count > 0 && !node_properties_equal(n->object, after))
            replace_rows(m, n->index, n->index);
        object_unref(n->object);
        n->object = object_ref(after);
    }
}

/* ---- tables ---- */

static uint64_t hash_of(const Skep__Revision *r)
{
    return hash_str(r->id, 0);
}

static bool is_table(const void *value, const void *key)
{
    return strcmp(((const struct match_table *)value)->revision->id, key) == 0;
}

static void free_table(struct match_table *t)
{
    object_unref(t->revision);
    free(t->rows);
    free(t);
}

static bool is_stored(const struct matcher *m, const struct match_table *t)
{
    return store_revision(m->store, t->revision->service_id, t->revision->spec_version) != NULL;
}

/* Drops the tables of revisions that are gone, whenever the number of tables has doubled. */
static void sweep(struct matcher *m)
{
    struct map kept = { 0 };
    size_t at = 0;

    if (m->tables.count < 2 * m->swept_count + SWEEP_TABLES_MIN)
        return;
    for (struct match_table *t; (t = map_each(&m->tables, &at)) != NULL;) {
        if (t->waits || is_stored(m, t))
            map_add(&kept, hash_of(t->revision), t);
        else
            free_table(t);
    }
    map_deinit(&m->tables);
    m->tables = kept;
    m->swept_count = kept.count;
}

bool matcher_keeps(const Skep__Placement *p)
{
    size_t count = p != NULL ? p->n_constraints + p->n_soft_constraints : 0;

    for (size_t i = 0; i < count; i++) {
        if (i == DIRECT_RULES_MAX || rule_at(p, i)->expression[0] != '\0')
            return true;
    }
    return false;
}

struct matches matcher_of_revision(struct matcher *m, const Skep__Revision *r)
{
    const Skep__Placement *p = r != NULL ? placement_of(r->spec) : NULL;
    struct matches x = { .matcher = m, .placement = p };

    if (m == NULL || m->store == NULL || p == NULL || !matcher_keeps(p))
        return x;
    x.table = map_find(&m->tables, hash_of(r), is_table, r->id);
    if (x.table == NULL) {
        x.table = xcalloc(1, sizeof(*x.table));
        x.table->revision = object_ref(r);
        x.table->row_bytes = 1 + (p->n_constraints + p->n_soft_constraints + 7) / 8;
        map_add(&m->tables, hash_of(r), x.table);
    }
    return x;
}

struct matches matcher_of_service(struct matcher *m, const Skep__Service *service)
{
    struct matches direct = { .matcher = m, .placement = placement_of(service->spec) };
    const Skep__Revision *r =
        m != NULL && m->store != NULL && matcher_keeps(direct.placement)
            ? store_revision(m->store, service->id, service->meta->spec_version)
            : NULL;

    return r != NULL ? matcher_of_revision(m, r) : direct;
}

/* ---- the limit ---- */

void matcher_run(struct matcher *m)
{
    if (m == NULL)
        return;
    m->work = 0;
    while (m->waiting != NULL && m->work < MATCHER_RUN_WORK) {
        struct match_table *t = m->waiting;

        DL_DELETE(m->waiting, t);
        t->waits = is_stored(m, t) && !fill(m, t);
        if (t->waits)
            DL_APPEND(m->waiting, t);
    }
    m->work = 0;
    sweep(m);
}

uint64_t matcher_deferral_count(const struct matcher *m)
{
    return m != NULL ? m->deferral_count : 0;
}

bool matches_complete(const struct matches *x)
{
    struct matcher *m = x->matcher;
    struct match_table *t = x->table;

    if (t == NULL || t->known_count == m->node_count || (!t->waits && fill(m, t)))
        return true;
    if (!t->waits)
        DL_APPEND(m->waiting, t);
    t->waits = true;
    m->deferral_count++;
    return false;
}

bool matches_known(const struct matches *x, const Skep__Node *node)
{
    struct matcher *m = x->matcher;
    const struct match_node *n = x->table != NULL ? find_node(m, node->id) : NULL;

    if (n == NULL || row_at(m, x->table, n->index)[0] != 0)
        return true;
    if (m->work >= MATCHER_RUN_WORK) {
        m->deferral_count++;
        return false;
    }
    (void)known_row(m, x->table, n->index);
    return true;
}

/* ---- results ---- */

/* Returns NULL when the node has to be matched directly. */
static const uint8_t *row_of(const struct matches *x, const Skep__Node *node)
{
    const struct match_node *n = x->table != NULL ? find_node(x->matcher, node->id) : NULL;

    return n != NULL ? known_row(x->matcher, x->table, n->index) : NULL;
}

bool matches_meet(const struct matches *x, const Skep__Node *node)
{
    const uint8_t *row = row_of(x, node);

    return row != NULL ? (row[0] & ROW_MEETS) != 0 : node_constraints_match(x->placement, node);
}

uint32_t matches_weight(const struct matches *x, const Skep__Node *node)
{
    const Skep__Placement *p = x->placement;
    const uint8_t *row = row_of(x, node);
    uint32_t weight = 0;

    if (row == NULL)
        return node_soft_weight(p, node);
    for (size_t i = 0; i < p->n_soft_constraints; i++)
        weight += row_has(row, p->n_constraints + i) ? p->soft_constraints[i]->weight : 0;
    return weight;
}

size_t matches_misses(const struct matches *x, const Skep__Node *node, size_t *ret_first)
{
    const uint8_t *row = row_of(x, node);
    size_t count = 0, unused = 0;

    for (size_t i = 0; x->placement != NULL && i < x->placement->n_constraints; i++) {
        bool met = row != NULL ? row_has(row, i) : rule_is_met(x->placement, i, node, &unused);

        if (!met && count++ == 0)
            *ret_first = i;
    }
    return count;
}

bool matches_find_unmet(const struct matches *x, size_t *ret_index)
{
    struct matcher *m = x->matcher;
    size_t unused = 0;

    for (size_t i = 0; x->placement != NULL && i < x->placement->n_constraints; i++) {
        bool met = false;

        for (size_t k = 0; k < m->node_count && !met; k++)
            met = x->table != NULL ? row_has(known_row(m, x->table, k), i)
                                   : rule_is_met(x->placement, i, m->nodes[k]->object, &unused);
        if (!met) {
            *ret_index = i;
            return true;
        }
    }
    return false;
}

/* ---- life ---- */

void matcher_restart(struct matcher *m, const struct store *s)
{
    size_t at = 0;

    for (struct match_table *t; (t = map_each(&m->tables, &at)) != NULL;)
        free_table(t);
    for (size_t i = 0; i < m->node_count; i++) {
        object_unref(m->nodes[i]->object);
        free(m->nodes[i]);
    }
    map_deinit(&m->tables);
    map_deinit(&m->ids);
    free(m->nodes);
    *m = (struct matcher){ .store = s };
    for (const ProtobufCMessage *o = s != NULL ? store_first(s, SKEP__KIND__KIND_NODE) : NULL;
         o != NULL; o = store_next(s, o))
        add_node(m, (const Skep__Node *)o);
}

struct matcher *matcher_new(void)
{
    return xcalloc(1, sizeof(struct matcher));
}

void matcher_free(struct matcher *m)
{
    if (m == NULL)
        return;
    matcher_restart(m, NULL);
    free(m);
}
