/* Makes operators' requests about registry logins, and checks who gets them (RL1). The simulator's
 * images are all of Docker Hub, so no node may ever get the login of the other registry. */
#include <string.h>

#include "test/sim/skep.h"

#define HUB_AUTH "aHVi"

ProtobufCMessage *skep_logins_request(struct skep *w)
{
    static const char *const logins[][2] = { { "docker.io", HUB_AUTH "MQ==" },
                                             { "docker.io", HUB_AUTH "Mg==" },
                                             { "other.example", "b3RoZXI=" } };
    const char *const *login = logins[prng_below(&w->prng, ARRAY_LEN(logins))];
    Skep__RegistryLoginRequest *r = ARENA_NEW(&w->arena, Skep__RegistryLoginRequest);

    skep__registry_login_request__init(r);
    r->registry = (char *)login[0];
    r->auth = (char *)login[1];
    return &r->base;
}

void skep_logins_check(struct skep_agent *a)
{
    for (size_t i = 0; i < a->table.count; i++) {
        const Skep__TaskAssignment *as = a->table.entries[i]->assignment;

        if (as == NULL || as->registry_auth[0] == '\0')
            continue;
        if (strncmp(as->registry_auth, HUB_AUTH, strlen(HUB_AUTH)) != 0)
            sim_fail(a->s, "RL1: agent %u has the login of another registry", a->index);
        if (strcmp(as->task->node_id, a->node_id) != 0 ||
            as->task->status->state > SKEP__TASK_STATE__TASK_READY ||
            as->task->desired_state > SKEP__TASK_STATE__TASK_COMPLETE)
            sim_fail(a->s, "RL1: agent %u has a login for task %s, which needs no pull", a->index,
                     as->task->id);
    }
}

bool skep_logins_settled(const struct skep *w, struct err *e)
{
    for (uint32_t i = 0; i < SKEP_AGENTS_MAX; i++) {
        const struct skep_agent *a = &w->agents[i];

        for (size_t k = 0; k < a->table.count; k++) {
            const struct task_entry *en = a->table.entries[k];

            if (en->assignment == NULL || en->assignment->registry_auth[0] == '\0' ||
                en->task.state != SKEP__TASK_STATE__TASK_RUNNING)
                continue;
            (void)err_set(e, ERR_INTERNAL, "RL1: agent %u keeps a login after the pull", i);
            return false;
        }
    }
    return true;
}
