/* Fits messages to a feature level by the table in levels.c, and raises the level. */
#include "managerd/store/levels.h"

#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"

/* ---- whose level ---- */

uint32_t level_of_cluster(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    return cluster != NULL && cluster->feature_level != 0 ? cluster->feature_level : LEVEL_1;
}

uint32_t level_of_node(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node->description;

    return d != NULL && d->feature_level != 0 ? d->feature_level : LEVEL_1;
}

/* ---- messages against the table ---- */

/* State of a walk that fits a message to a level or, at level 0, only finds the level it needs. */
struct fitting {
    uint32_t level, needed;
    struct err *e;
};

/* Finds the rule for a field or an enum value. type: a message's or an enum's descriptor. name
 * NULL: any rule of the type. */
static const struct level_rule *find_rule(const void *type, const char *name)
{
    size_t count;
    const struct level_rule *rules = level_rules(&count);

    for (size_t i = 0; i < count; i++) {
        const struct level_rule *r = &rules[i];

        if ((r->message == type || r->values == type) &&
            (name == NULL || strcmp(r->name, name) == 0))
            return r;
    }
    return NULL;
}

/* Applies one rule: refuses the value, or sets *ret_omit if it has to be cleared. */
static int judge(struct fitting *f, const struct level_rule *r, bool *ret_omit)
{
    *ret_omit = false;
    if (r == NULL || r->below == LEVEL_KEEP)
        return 0;
    f->needed = MAX(f->needed, r->level);
    if (f->level == 0 || r->level <= f->level)
        return 0;
    *ret_omit = r->below == LEVEL_OMIT;
    return *ret_omit
               ? 0
               : err_set(f->e, ERR_PRECONDITION, "%s needs feature level %u; the cluster has %u",
                         r->text, r->level, f->level);
}

static int fit_message(struct fitting *f, ProtobufCMessage *m);

static int fit_values(struct fitting *f, ProtobufCMessage *m, const ProtobufCFieldDescriptor *field)
{
    size_t count = message_field_count(m, field);

    for (size_t i = 0; i < count; i++) {
        int32_t *value = message_field_at(m, field, i);
        const ProtobufCEnumValue *known =
            protobuf_c_enum_descriptor_get_value(field->descriptor, *value);
        bool omit;
        int rc = known == NULL ? 0 : judge(f, find_rule(field->descriptor, known->name), &omit);

        if (rc < 0)
            return rc;
        if (known != NULL && omit)
            *value = 0;
    }
    return 0;
}

static int fit_messages(struct fitting *f, ProtobufCMessage *m,
                        const ProtobufCFieldDescriptor *field)
{
    size_t count = message_field_count(m, field);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = fit_message(f, *(ProtobufCMessage **)message_field_at(m, field, i));
    return rc;
}

/* Fits m and its submessages. The recursion is bounded by the nesting in proto/. */
static int fit_message(struct fitting *f, ProtobufCMessage *m)
{
    const ProtobufCMessageDescriptor *d = m->descriptor;
    bool any = find_rule(d, NULL) != NULL, omit;
    int rc = 0;

    for (unsigned i = 0; i < d->n_fields && rc == 0; i++) {
        const ProtobufCFieldDescriptor *field = &d->fields[i];

        if (any && message_field_count(m, field) > 0) {
            rc = judge(f, find_rule(d, field->name), &omit);
            if (rc == 0 && omit)
                message_field_clear(m, field);
        }
        if (rc == 0 && field->type == PROTOBUF_C_TYPE_MESSAGE)
            rc = fit_messages(f, m, field);
        else if (rc == 0 && field->type == PROTOBUF_C_TYPE_ENUM &&
                 find_rule(field->descriptor, NULL) != NULL)
            rc = fit_values(f, m, field);
    }
    return rc;
}

int level_fit(ProtobufCMessage *m, uint32_t level, struct err *e)
{
    struct fitting f = { .level = level, .e = e };

    ASSERT(level >= LEVEL_1);
    return level >= LEVEL_NEWEST ? 0 : fit_message(&f, m);
}

uint32_t level_needed(const ProtobufCMessage *m)
{
    struct fitting f = { .needed = LEVEL_1 };
    int rc = fit_message(&f, (ProtobufCMessage *)(uintptr_t)m); /* changes nothing at level 0 */

    ASSERT(rc == 0);
    return f.needed;
}

/* ---- raising ---- */

bool level_raise(const struct store *s, const struct level_member *members, size_t count,
                 struct store_tx *tx)
{
    const Skep__Cluster *cluster = store_cluster(s);
    uint32_t level = store_known_level(s); /* members may no longer include this leader */

    if (cluster == NULL)
        return false;
    if (cluster->spec->feature_level_max != 0)
        level = MIN(level, cluster->spec->feature_level_max);
    for (size_t i = 0; i < count; i++)
        level = members[i].silent ? LEVEL_1 : MIN(level, members[i].level);
    if (level <= level_of_cluster(s))
        return false;
    store_tx_raise(tx, level);
    return true;
}

/* Returns the member that blocks this level: the first that is too old, else a silent one. */
static const struct level_member *in_the_way(const struct level_member *members, size_t count,
                                             uint32_t level)
{
    const struct level_member *silent = NULL;

    for (size_t i = 0; i < count; i++) {
        if (members[i].silent)
            silent = &members[i];
        else if (members[i].level < level)
            return &members[i];
    }
    return silent;
}

void level_explain(const struct store *s, const struct level_member *members, size_t count,
                   char *ret_text, size_t size)
{
    const Skep__Cluster *cluster = store_cluster(s);
    uint32_t next = level_of_cluster(s) + 1;
    uint32_t max = cluster != NULL ? cluster->spec->feature_level_max : 0;
    const struct level_member *who = in_the_way(members, count, next);

    ret_text[0] = '\0';
    if (next > LEVEL_NEWEST)
        return;
    if (who != NULL && !who->silent)
        (void)snprintf(ret_text, size, "manager %s runs version %s, which is too old; upgrade it",
                       who->name, who->version);
    else if (who != NULL)
        (void)snprintf(ret_text, size, "manager %s is not heard; start it, or demote its node",
                       who->name);
    else if (max != 0 && max < next)
        (void)snprintf(ret_text, size,
                       "held back; 'ctl cluster update --feature-level auto' ends it");
    else
        (void)snprintf(ret_text, size, "it rises by itself in a moment");
}
