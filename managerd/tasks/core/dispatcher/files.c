/* Secrets and configs on their way to the nodes that need them: each goes to an agent before the
 * first task that uses it, once, and is taken back when the last such task of that node has ended.
 * What cannot be had any more is left out; the agent says which task waits for it. */
#include "managerd/tasks/core/dispatcher/internal.h"

/* Only what is not over will ever open them. */
static bool needs_files(const Skep__Task *t)
{
    return t != NULL && t->status != NULL && t->status->state <= SKEP__TASK_STATE__TASK_RUNNING &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

static const Skep__ContainerSpec *container_of(const struct store *s, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(s, t);

    return r != NULL && r->spec != NULL && r->spec->task != NULL ? r->spec->task->container : NULL;
}

void files_mark(struct dispatcher *d, const Skep__Task *before, const Skep__Task *after)
{
    struct session *s;

    if (!needs_files(before) || needs_files(after))
        return;
    s = session_find(d, before->node_id);
    if (s == NULL || s->closed || (s->secrets == NULL && s->configs == NULL))
        return;
    s->files_stale = true;
    if (s->parked != NULL)
        session_queue(d, s);
}

static void answer_secret(struct session *s, struct assignments *an, const char *id)
{
    const ProtobufCMessage *secret = store_get(an->env->store, SKEP__KIND__KIND_SECRET, id);

    if (secret == NULL || known_has(s->secrets, id))
        return;
    LIST_ADD(an->arena, an->out->n_secrets, an->out->secrets, (void *)secret);
    an->bytes += protobuf_c_message_get_packed_size(secret);
    known_add(&s->secrets, id);
}

static void answer_config(struct session *s, struct assignments *an, const char *id)
{
    const ProtobufCMessage *config = store_get(an->env->store, SKEP__KIND__KIND_CONFIG, id);

    if (config == NULL || known_has(s->configs, id))
        return;
    LIST_ADD(an->arena, an->out->n_configs, an->out->configs, (void *)config);
    an->bytes += protobuf_c_message_get_packed_size(config);
    known_add(&s->configs, id);
}

bool files_answer(struct session *s, struct assignments *an, const Skep__Task *t)
{
    const Skep__ContainerSpec *c = needs_files(t) ? container_of(an->env->store, t) : NULL;

    for (size_t i = 0; c != NULL && i < c->n_secrets; i++) {
        if (an->bytes > DISPATCHER_ASSIGNMENT_BYTES_MAX)
            return false;
        answer_secret(s, an, c->secrets[i]->secret_id);
    }
    for (size_t i = 0; c != NULL && i < c->n_configs; i++) {
        if (an->bytes > DISPATCHER_ASSIGNMENT_BYTES_MAX)
            return false;
        answer_config(s, an, c->configs[i]->config_id);
    }
    return an->bytes <= DISPATCHER_ASSIGNMENT_BYTES_MAX;
}

/* Ids of all that the node's tasks need, secrets and configs together. */
static struct known_id *needed_files(const struct store *store, const char *node_id)
{
    struct known_id *needed = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__ContainerSpec *c = needs_files(t) ? container_of(store, t) : NULL;

        for (size_t i = 0; c != NULL && i < c->n_secrets; i++)
            known_add(&needed, c->secrets[i]->secret_id);
        for (size_t i = 0; c != NULL && i < c->n_configs; i++)
            known_add(&needed, c->configs[i]->config_id);
    }
    return needed;
}

static void take_back(struct assignments *an, struct known_id **had, struct known_id *needed,
                      char ***array, size_t *count)
{
    struct known_id *k, *next;

    HASH_ITER(hh, *had, k, next)
    {
        if (known_has(needed, k->id))
            continue;
        LIST_ADD(an->arena, *count, *array, arena_strdup(an->arena, k->id));
        (void)known_remove(had, k->id); /* is there */
    }
}

void files_take_back(struct session *s, struct assignments *an)
{
    if (!s->files_stale)
        return;
    struct known_id *needed = needed_files(an->env->store, s->node_id);

    take_back(an, &s->secrets, needed, &an->out->removed_secrets, &an->out->n_removed_secrets);
    take_back(an, &s->configs, needed, &an->out->removed_configs, &an->out->n_removed_configs);
    known_clear(&needed);
    s->files_stale = false;
}
