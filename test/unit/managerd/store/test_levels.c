/* managerd/store/levels.c: what has been released stays as it is, what is new has a rule, and a
 * message is made fit for a level as its rules say.
 *
 * test/data/v<N>/fields lists the fields and enum values that a release added. To make the next:
 * LEVELS_WRITE=test/data/v7/fields build/asan/unit/test_levels */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "managerd/store/levels.h"
#include "proto/ca.pb-c.h"
#include "proto/control.pb-c.h"
#include "proto/dispatcher.pb-c.h"
#include "proto/problems.pb-c.h"
#include "proto/raft.pb-c.h"
#include "proto/raft_control.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

/* clang-format off */
/* What the store holds. */
#define STORED(X) X(transaction) X(snapshot_record)
/* What versions say to each other: all messages that are in no other one. */
#define SAID(X)                                                                                    \
    X(root_ca_request) X(root_ca_response) X(enrol_request) X(enrol_response)                      \
    X(certificate_renew_request) X(certificate_renew_response) X(object_get_request)               \
    X(object_get_response) X(object_list_request) X(object_list_response) X(watch_request)         \
    X(watch_response) X(events_request) X(events_response) X(service_create_request) X(service_create_response)                         \
    X(service_update_request) X(service_update_response) X(service_remove_request)                 \
    X(node_update_request) X(node_update_response) X(node_remove_request)                          \
    X(cluster_update_request) X(cluster_update_response) X(unlock_key_request)                     \
    X(unlock_key_response) X(cluster_backup_request) X(cluster_backup_response)                    \
    X(network_create_request) X(network_create_response) X(network_remove_request)                 \
    X(network_check_request) X(network_check_response) X(secret_create_request)                    \
    X(secret_create_response) X(secret_update_request) X(secret_remove_request)                    \
    X(config_create_request) X(config_create_response) X(config_update_request)                    \
    X(config_remove_request) X(info_request) X(info_response) X(metrics_request)                   \
    X(metrics_response) X(swarm_init_request) X(swarm_init_response) X(swarm_unlock_request)       \
    X(swarm_join_request) X(swarm_join_response) X(swarm_leave_request) X(logs_open_request)       \
    X(logs_open_response) X(logs_read_request) X(logs_read_response) X(session_request)            \
    X(session_response) X(heartbeat_request) X(heartbeat_response) X(assignments_request)          \
    X(assignments_response) X(task_status_request) X(task_status_response)                         \
    X(log_subscriptions_request) X(log_subscriptions_response) X(log_publish_request)              \
    X(log_publish_response) X(networks_request) X(networks_response) X(network_check_report)       \
    X(network_check_report_response) X(raft_message) X(raft_snapshot_chunk)                        \
    X(raft_snapshot_chunk_reply) X(raft_join_request) X(raft_join_response)                        \
    X(raft_leave_request) X(request) X(response)
/* clang-format on */

static const ProtobufCMessageDescriptor *const stored[] = {
#define X(name) &skep__##name##__descriptor,
    STORED(X)
};
static const ProtobufCMessageDescriptor *const said[] = { SAID(X)
#undef X
};

/* ---- every field and value, one a line ---- */

enum { ENTRIES_MAX = 4000, ENTRY_CHARS = 120 };
struct entries {
    char text[ENTRIES_MAX][ENTRY_CHARS]; /* "Message.field 3 string" or "Enum.VALUE 3" */
    const void *type[ENTRIES_MAX];
    const char *name[ENTRIES_MAX];
    size_t count;
};

static void add(struct entries *to, const void *type, const char *name, const char *text)
{
    ASSERT(to->count < ENTRIES_MAX && strlen(text) < ENTRY_CHARS);
    strncpy(to->text[to->count], text, ENTRY_CHARS);
    to->type[to->count] = type;
    to->name[to->count++] = name;
}

static bool listed(const struct entries *in, const void *type)
{
    for (size_t i = 0; i < in->count; i++) {
        if (in->type[i] == type)
            return true;
    }
    return false;
}

static void list_enum(struct entries *to, const ProtobufCEnumDescriptor *d)
{
    char text[256];

    for (unsigned i = 0; i < d->n_values && !(i == 0 && listed(to, d)); i++) {
        snprintf(text, sizeof(text), "%s.%s %d", d->name, d->values[i].name, d->values[i].value);
        add(to, d, d->values[i].name, text);
    }
}

static void list_message(struct entries *to, const ProtobufCMessageDescriptor *d)
{
    static const char *const types[] = { "int32",    "sint32", "sfixed32", "int64",  "sint64",
                                         "sfixed64", "uint32", "fixed32",  "uint64", "fixed64",
                                         "float",    "double", "bool",     "enum",   "string",
                                         "bytes",    "message" };
    char text[256];

    /* Only answers have a remedy, which names an RPC. The timeline and the outbox leave it out. */
    if (d->n_fields == 0 || listed(to, d) || d == &skep__remedy__descriptor)
        return;
    for (unsigned i = 0; i < d->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        const char *inner = f->type == PROTOBUF_C_TYPE_MESSAGE
                                ? ((const ProtobufCMessageDescriptor *)f->descriptor)->name
                            : f->type == PROTOBUF_C_TYPE_ENUM
                                ? ((const ProtobufCEnumDescriptor *)f->descriptor)->name
                                : types[f->type];

        snprintf(text, sizeof(text), "%s.%s %u %s%s", d->name, f->name, f->id,
                 f->label == PROTOBUF_C_LABEL_REPEATED ? "repeated " : "", inner);
        add(to, d, f->name, text);
    }
    for (unsigned i = 0; i < d->n_fields; i++) {
        if (d->fields[i].type == PROTOBUF_C_TYPE_MESSAGE)
            list_message(to, d->fields[i].descriptor);
        else if (d->fields[i].type == PROTOBUF_C_TYPE_ENUM)
            list_enum(to, d->fields[i].descriptor);
    }
}

static struct entries *list(const ProtobufCMessageDescriptor *const *roots, size_t count)
{
    struct entries *to = xcalloc(1, sizeof(*to));

    for (size_t i = 0; i < count; i++)
        list_message(to, roots[i]);
    return to;
}

static bool has(const struct entries *in, const char *text)
{
    for (size_t i = 0; i < in->count; i++) {
        if (strcmp(in->text[i], text) == 0)
            return true;
    }
    return false;
}

enum { FORMAT_RELEASED = 6, LEVEL_RELEASED = LEVEL_7 }; /* of the latest release */

static struct entries *released(int last_format)
{
    struct entries *r = xcalloc(1, sizeof(*r));
    char line[ENTRY_CHARS + 2];

    for (int format = 1; format <= last_format; format++) {
        CLEANUP_FREE char *path = xasprintf("test/data/v%d/fields", format);
        FILE *f = fopen(path, "r");

        ASSERT(f != NULL);
        while (fgets(line, sizeof(line), f) != NULL) {
            line[strcspn(line, "\n")] = '\0';
            add(r, NULL, NULL, line);
        }
        fclose(f);
    }
    return r;
}

static const struct level_rule *rule_of(const void *type, const char *name)
{
    size_t count;
    const struct level_rule *rules = level_rules(&count);

    for (size_t i = 0; i < count; i++) {
        if ((rules[i].message == type || rules[i].values == type) &&
            strcmp(rules[i].name, name) == 0)
            return &rules[i];
    }
    return NULL;
}

TEST(what_was_released_is_still_there)
{
    struct entries *now = list(stored, ARRAY_LEN(stored)), *calls = list(said, ARRAY_LEN(said));
    struct entries *then = released(FORMAT_RELEASED);

    ck_assert_uint_gt(then->count, 2000);
    for (size_t i = 0; i < then->count; i++)
        ck_assert_msg(has(now, then->text[i]) || has(calls, then->text[i]),
                      "%s has been released: it stays, with its name, number and type",
                      then->text[i]);
    free(now);
    free(calls);
    free(then);
}

TEST(what_is_new_in_the_store_has_a_rule)
{
    struct entries *now = list(stored, ARRAY_LEN(stored));
    struct entries *first = released(1);
    struct entries *latest = released(FORMAT_RELEASED);

    for (size_t i = 0; i < now->count; i++) {
        const struct level_rule *r = rule_of(now->type[i], now->name[i]);

        if (has(first, now->text[i]))
            ck_assert_msg(r == NULL, "%s was always there: no rule", now->text[i]);
        else
            ck_assert_msg(r != NULL,
                          "%s is stored and new: managerd/store/levels.h says what it needs",
                          now->text[i]);
        if (r != NULL)
            ck_assert_msg((r->level > LEVEL_RELEASED) != has(latest, now->text[i]),
                          "%s: exactly the unreleased fields take LEVEL_NEXT, which must then be "
                          "a new level in common/model/level.h",
                          now->text[i]);
    }
    free(now);
    free(first);
    free(latest);
}

TEST(rules_name_what_exists)
{
    struct entries *now = list(stored, ARRAY_LEN(stored));
    size_t count;
    const struct level_rule *rules = level_rules(&count);

    for (size_t i = 0; i < count; i++) {
        const struct level_rule *r = &rules[i];
        bool found = false;

        for (size_t k = 0; k < now->count && !found; k++)
            found = (now->type[k] == r->message || now->type[k] == r->values) &&
                    strcmp(now->name[k], r->name) == 0;
        ck_assert_msg(found, "%s is in no stored message", r->name);
        ck_assert_msg((r->message != NULL) != (r->values != NULL), "%s", r->name);
        ck_assert_msg(r->level > LEVEL_1 && r->level <= LEVEL_NEWEST, "%s", r->name);
        ck_assert_msg((r->text != NULL) == (r->below == LEVEL_REFUSE), "%s", r->name);
    }
    free(now);
}

/* ---- fitting ---- */

static void fill(Skep__Cluster *c, Skep__ClusterSpec *spec)
{
    skep__cluster__init(c);
    skep__cluster_spec__init(spec);
    c->id = (char *)"c1";
    c->spec = spec;
    c->feature_level = 2;
    spec->feature_level_max = 1;
}

TEST(a_field_is_left_out_or_kept_as_its_rule_says)
{
    Skep__ClusterSpec spec;
    Skep__Cluster c;
    struct err e = { 0 };

    fill(&c, &spec);
    ck_assert_uint_eq(level_needed(&c.base), 2);
    ck_assert_int_eq(level_fit(&c.base, LEVEL_2, &e), 0);
    ck_assert_uint_eq(c.feature_level, 2);
    ck_assert_int_eq(level_fit(&c.base, LEVEL_1, &e), 0);
    ck_assert_uint_eq(c.feature_level, 0);
    ck_assert_uint_eq(spec.feature_level_max, 1);
    ck_assert_str_eq(c.id, "c1");
    ck_assert_uint_eq(level_needed(&c.base), 1);
}

TEST(what_cannot_be_left_out_is_refused)
{
    Skep__Transaction t = SKEP__TRANSACTION__INIT;
    struct err e = { 0 };

    t.feature_level = 2;
    ck_assert_int_eq(level_fit(&t.base, LEVEL_1, &e), -ERR_PRECONDITION);
    ck_assert_str_eq(e.message,
                     "raising the feature level needs feature level 2; the cluster has 1");
    ck_assert_uint_eq(t.feature_level, 2);
}

TEST(the_actions_of_a_transaction_are_looked_into)
{
    struct fixture f;

    fixture_init(&f, 1);
    Skep__Cluster *c = fixture_cluster(&f, "c1");

    c->feature_level = 2;
    store_tx_create(f.tx, &c->base);
    ck_assert_uint_eq(level_needed(&store_tx_message(f.tx)->base), 2);
    ck_assert_int_eq(store_tx_fit(f.tx, LEVEL_1, &f.e), 0);
    ck_assert_uint_eq(level_needed(&store_tx_message(f.tx)->base), 1);
    ck_assert_uint_eq(store_tx_message(f.tx)->actions[0]->create->cluster->feature_level, 0);
    fixture_deinit(&f);
}

/* ---- raising ---- */

static struct fixture g;

static void with_cluster(void)
{
    fixture_init(&g, 1);
    ck_assert_int_eq(fixture_add(&g, fixture_cluster(&g, "c1")), 0);
}

static void without(void)
{
    fixture_deinit(&g);
}

static void limit(uint32_t max)
{
    Skep__Cluster *c = fixture_edit(&g, SKEP__KIND__KIND_CLUSTER, "c1");

    c->spec->feature_level_max = max;
    ck_assert_int_eq(fixture_update(&g, c), 0);
}

static int raise_to(uint32_t level)
{
    store_tx_raise(g.tx, level);
    return fixture_apply(&g, NULL, NULL);
}

FIXTURE(with_cluster, without);

TEST(the_level_rises_and_never_falls)
{
    ck_assert_uint_eq(level_of_cluster(g.s), 1);
    ck_assert_int_eq(raise_to(2), 0);
    ck_assert_uint_eq(level_of_cluster(g.s), 2);
    ck_assert_int_eq(raise_to(1), 0);
    ck_assert_uint_eq(level_of_cluster(g.s), 2);
    Skep__Cluster *c = fixture_edit(&g, SKEP__KIND__KIND_CLUSTER, "c1");
    c->feature_level = 0; /* computed before it was raised, or by an old leader */
    ck_assert_int_eq(fixture_update(&g, c), 0);
    ck_assert_uint_eq(level_of_cluster(g.s), 2);
}

TEST(an_operator_may_hold_it_back)
{
    limit(1);
    ck_assert_int_eq(raise_to(2), -ERR_PRECONDITION);
    ck_assert_uint_eq(level_of_cluster(g.s), 1);
    limit(0);
    ck_assert_int_eq(raise_to(2), 0);
}

TEST(a_new_cluster_begins_where_its_manager_is)
{
    struct fixture f;

    fixture_init(&f, 1);
    store_tx_create(f.tx, &fixture_cluster(&f, "c1")->base);
    store_tx_raise(f.tx, 2);
    ck_assert_int_eq(store_tx_fit(f.tx, level_of_cluster(f.s), &f.e), 0);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_uint_eq(level_of_cluster(f.s), 2);
    fixture_deinit(&f);
}

struct raise_case {
    const char *text;
    uint32_t levels[3], max;
    uint32_t raised; /* 0: not */
    const char *why;
};
static const struct raise_case raise_cases[] = {
    { "all know it", { 2, 2, 2 }, 0, 2, "it rises by itself in a moment" },
    { "one is old",
      { 2, 1, 2 },
      0,
      0,
      "manager b runs version 0.1.0, which is too old; upgrade it" },
    { "one is silent", { 2, 2, 0 }, 0, 0, "manager c is not heard; start it, or demote its node" },
    { "old comes before silent",
      { 2, 0, 1 },
      0,
      0,
      "manager c runs version 0.1.0, which is too old; upgrade it" },
    { "newer ones", { 2, 7, 3 }, 0, 2, "it rises by itself in a moment" },
    { "held back",
      { 2, 2, 2 },
      1,
      0,
      "held back; 'ctl cluster update --feature-level auto' ends it" },
};

TEST_LOOP(it_rises_when_all_managers_are_ready, 0, ARRAY_LEN(raise_cases))
{
    const struct raise_case *c = &raise_cases[_i];
    const struct level_member members[] = { { "a", "0.2.0", c->levels[0], c->levels[0] == 0 },
                                            { "b", "0.1.0", c->levels[1], c->levels[1] == 0 },
                                            { "c", "0.1.0", c->levels[2], c->levels[2] == 0 } };
    char why[200];

    limit(c->max);
    level_explain(g.s, members, 3, why, sizeof(why));
    ck_assert_str_eq(why, c->why);
    ck_assert_msg(level_raise(g.s, members, 3, g.tx) == (c->raised != 0), "%s", c->text);
    ck_assert_uint_eq(store_tx_message(g.tx)->feature_level, c->raised);
    if (c->raised == 0)
        return;
    ck_assert_int_eq(fixture_apply(&g, NULL, NULL), 0);
    ck_assert(!level_raise(g.s, members, 3, g.tx));
    level_explain(g.s, members, 3, why, sizeof(why));
    ck_assert_int_eq(why[0] == '\0', c->raised == LEVEL_NEWEST);
}

/* A manager of an older version, as far as that can be had from this program. */
TEST(who_is_too_old_stops_and_applies_nothing)
{
    store_set_known_level(g.s, 1);
    store_tx_create(g.tx, &fixture_node(&g, "n1", "alpha")->base);
    store_tx_raise(g.tx, 2);
    ck_assert_int_eq(fixture_apply(&g, NULL, NULL), -ERR_PROTO);
    ck_assert_str_eq(g.e.message, "a transaction of feature level 2; this version knows up to 1");
    ck_assert_ptr_null(store_node(g.s, "n1"));
}

static int load(struct store *s, uint8_t *mem, size_t size)
{
    struct store_loader *l = store_loader_new();
    int rc = store_loader_feed(l, mem, size, &g.e);

    if (rc == 0)
        rc = store_loader_finish(l, 9, s, &g.e);
    store_loader_free(l);
    return rc;
}

TEST(a_snapshot_begins_with_its_level)
{
    struct store_snapshot *low = store_snapshot_take(g.s);
    uint8_t mem[4096];
    size_t size = store_snapshot_next(low, mem, sizeof(mem));
    struct store *s = store_new();

    store_snapshot_free(low);
    ck_assert_uint_eq(mem[4], 10); /* an object: as ever */
    ck_assert_int_eq(load(s, mem, size), 0);
    ck_assert_int_eq(raise_to(2), 0);
    struct store_snapshot *high = store_snapshot_take(g.s);
    size = store_snapshot_next(high, mem, sizeof(mem));
    store_snapshot_free(high);
    /* The length; field 3, which 0.1.0 refuses with the right words; the level. */
    ck_assert_mem_eq(mem, "\2\0\0\0\30\2", 6);
    ck_assert_int_eq(load(s, mem, size), 0);
    ck_assert_uint_eq(level_of_cluster(s), 2);
    mem[5] = 9;
    ck_assert_int_eq(load(s, mem, size), -ERR_UNSUPPORTED);
    ck_assert_str_eq(g.e.message, "snapshot: of feature level 9, and this version knows up to 8; "
                                  "upgrade this manager");
    mem[5] = 2;
    store_set_known_level(s, 1);
    ck_assert_int_eq(load(s, mem, size), -ERR_UNSUPPORTED);
    store_free(s);
}

static int write_fields(const char *path)
{
    struct entries *all = list(stored, ARRAY_LEN(stored)), *calls = list(said, ARRAY_LEN(said));
    struct entries *old = released(FORMAT_RELEASED);
    FILE *f = fopen(path, "w");

    for (size_t i = 0; f != NULL && i < all->count; i++) {
        if (!has(old, all->text[i]))
            fprintf(f, "%s\n", all->text[i]);
    }
    for (size_t i = 0; f != NULL && i < calls->count; i++) {
        if (!has(all, calls->text[i]) && !has(old, calls->text[i]))
            fprintf(f, "%s\n", calls->text[i]);
    }
    free(all);
    free(calls);
    free(old);
    return f != NULL && fclose(f) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

INSTEAD_OF_TESTS("LEVELS_WRITE", write_fields);
