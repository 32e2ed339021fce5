#include "ctl/compose/second_writer.h"

#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/task.h"
#include "ctl/compose/deployed.h"
#include "ctl/show/consent.h"

static bool writes_to(const Skep__Service *s, const Skep__Mount *m, bool skip_shared)
{
    for (size_t i = 0; s != NULL && i < s->spec->task->container->n_mounts; i++) {
        const Skep__Mount *o = s->spec->task->container->mounts[i];
        size_t common = MIN(strlen(m->volume_subpath), strlen(o->volume_subpath));

        if (!o->read_only && !(skip_shared && o->volume_shared) &&
            strcmp(m->source, o->source) == 0 &&
            strncmp(m->volume_subpath, o->volume_subpath, common) == 0)
            return true;
    }
    return false;
}

static const char *program_of(struct arena *a, const Skep__ContainerSpec *k)
{
    return arena_printf(a, "%.*s %s %s", (int)strcspn(k->image, "@"), k->image,
                        strings_join(a, &(struct strings){ k->n_command, (void *)k->command }, " "),
                        strings_join(a, &(struct strings){ k->n_args, (void *)k->args }, " "));
}

const char *second_writer_find(const struct deployment *d, const Skep__Service *former,
                               bool only_new)
{
    struct arena *a = &d->plan.stack.ctl->arena;

    for (size_t i = 0; i < d->plan.services.count; i++) {
        const Skep__ServiceSpec *spec = d->plan.services.items[i];
        const Skep__Service *s = deployment_find(d, spec->annotations->name);
        bool stopped_twin = s != NULL && s->run_state != SKEP__RUN_STATE__RUN_ACTIVE &&
                            strcmp(program_of(a, s->spec->task->container),
                                   program_of(a, former->spec->task->container)) == 0;

        for (size_t k = 0; k < spec->task->container->n_mounts; k++) {
            const Skep__Mount *m = spec->task->container->mounts[k];

            if (!m->read_only && m->source[0] != '\0' && !mount_is_engine_socket(m) &&
                !bind_path_is_system(m->source) && strstr(m->source, ".Service.") == NULL &&
                writes_to(former, m, m->volume_shared) &&
                former->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
                (!only_new || stopped_twin || !writes_to(s, m, false)))
                return arena_printf(a, "%s and the former service %s both write to %s",
                                    compose_name(spec), compose_name(former->spec), m->source);
        }
    }
    return NULL;
}

int second_writer_confirm(const struct deployment *d, struct objects former, const char *safe_way,
                          struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    struct strings harms = { 0 };
    struct objects tasks = { 0 };
    int rc = d->protects ? compose_tasks(ctl_context(c), &former, &tasks, e) : 0;

    for (size_t i = 0; rc == 0 && d->protects && i < former.count; i++) {
        const Skep__Service *s = former.items[i]->service;
        const char *both = second_writer_find(d, s, true);
        bool run = s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
                   s->spec->replicated->replicas > 0;

        for (size_t k = 0; k < tasks.count; k++)
            run |= strcmp(tasks.items[k]->task->service_id, s->id) == 0 &&
                   !task_has_ended(tasks.items[k]->task);
        if (both != NULL && run && (s->spec->schedule != NULL || !compose_has_completed(s, &tasks)))
            strings_add(&c->arena, &harms,
                        arena_printf(&c->arena,
                                     "%s is protected: this lets %s, which destroys a database; "
                                     "after a rename, add %s, which stops %s first",
                                     d->plan.stack.name, both, safe_way, compose_name(s->spec)));
    }
    if (rc == 0 && client_is_dry(c->client))
        return consent_ask_or_warn(c, harms.items, harms.count, e);
    return rc < 0 ? rc : consent_ask(c, harms.items, harms.count, e);
}
