#include "test/sim/cluster_trace.h"

#include <inttypes.h>

#include "common/model/mirror.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/secret_versions.h"

#define NAME(type, value)                                                                          \
    (protobuf_c_enum_descriptor_get_value(&skep__##type##__descriptor, (int)(value))->name)

static void trace_spec(FILE *out, const Skep__ServiceSpec *spec, uint64_t version)
{
    const Skep__ContainerSpec *c = spec->task->container;

    fprintf(out, " v%" PRIu64 " %s", version, c->image);
    for (size_t i = 0; i < c->n_secrets; i++)
        fprintf(out, "+%.4s", c->secrets[i]->secret_id);
}

static void trace_task(FILE *out, const struct world *w, const Skep__Task *t)
{
    const Skep__Service *s = store_service(w->store, t->service_id);
    const Skep__Revision *r = store_task_revision(w->store, t);

    fprintf(out, "task %s.%" PRIu64 "#%" PRIu64 " %.6s",
            s != NULL ? object_name(&s->base) : t->service_id, t->slot, t->attempt, t->id);
    if (r != NULL)
        trace_spec(out, r->spec, t->spec_version);
    fprintf(out, " on '%s' %s, wanted %s, %s%s%s %s", t->node_id,
            NAME(task_state, t->status->state) + sizeof("TASK"),
            NAME(task_state, t->desired_state) + sizeof("TASK"),
            NAME(task_cause, t->cause) + sizeof("CAUSE"), t->move != NULL ? " move" : "",
            t->status->unready ? " unready" : "", t->status->error);
}

static void trace_update(FILE *out, const Skep__UpdateConfig *u)
{
    if (u != NULL)
        fprintf(out, " [%" PRIu64 " %s %s]", u->parallelism,
                NAME(update_order, u->order) + sizeof("ORDER"),
                NAME(update_failure_action, u->failure_action) + sizeof("FAILURE"));
}

static void trace_service(FILE *out, const Skep__Service *s)
{
    const Skep__UpdateStatus *u = s->update_status;

    fprintf(out, "service %s %.6s", object_name(&s->base), s->id);
    trace_spec(out, s->spec, s->meta->spec_version);
    if (s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        fprintf(out, " x%" PRIu64, s->spec->replicated->replicas);
    fprintf(out, " after v%" PRIu64, s->previous_spec_version);
    trace_update(out, s->spec->update);
    trace_update(out, s->spec->rollback);
    if (u != NULL)
        fprintf(out, " %s%s: %s", NAME(update_status__state, u->state),
                u->canary_pending ? " canary" : "", u->message);
}

static void trace_mirror(FILE *out, const Skep__Mirror *m)
{
    fprintf(out, " %s epoch %" PRIu64 "%s%s%s%s%s", object_name(&m->base), m->epoch,
            m->formatted ? "" : " unformatted", m->in_doubt ? " in doubt" : "",
            m->next_node_id[0] != '\0' ? " changing" : "", m->releasing ? " releasing" : "",
            m->removing ? " removing" : "");
    for (size_t i = 0; i < m->n_sides; i++)
        fprintf(out, ", %s %s%s%s", m->sides[i]->node_id,
                NAME(mirror_side__state, m->sides[i]->state), m->sides[i]->whole ? " whole" : "",
                m->sides[i] == mirror_active_side(m) ? " active" : "");
    for (size_t i = 0; i < m->n_former_sides; i++)
        fprintf(out, ", %s former%s", m->former_sides[i]->node_id,
                m->former_sides[i]->whole ? " whole" : "");
    fprintf(out, " %s", m->error);
}

static void trace_copy(FILE *out, const Skep__VolumeCopy *c)
{
    fprintf(out, " [%.6s %s on %s %.8s %.4s/%" PRIu64 "%s%s%s%s]", c->id,
            NAME(volume_copy__role, c->role), c->host->node_id, c->mirror_id, c->identity,
            c->generation, c->in_engine ? " in engine" : "", c->absent ? " absent" : "",
            c->removing ? " removing" : "", c->spared_until != 0 ? " spared" : "");
}

static void trace_volume(FILE *out, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    fprintf(out, " %s on %s %.8s", volume_name(v), v->holder->node_id, v->mirror_id);
    if (v->mark != NULL)
        fprintf(out, " %.4s/%" PRIu64, v->mark->identity, v->mark->generation);
    fprintf(out, ", %zu claims%s", v->n_claims, v->missing ? ", missing" : "");
    for (size_t i = 0; i < v->n_copies; i++)
        trace_copy(out, v->copies[i]);
    if (op != NULL)
        fprintf(out, ", %s %s to %s %.8s", NAME(volume_operation__type, op->type),
                NAME(volume_operation__phase, op->phase), op->target->node_id,
                op->target_mirror_id);
    else if (v->last_move != NULL)
        fprintf(out, " %s", v->last_move->error);
    fprintf(out, " %s%s", v->drain_error, v->mirror_error);
}

static void trace_release(FILE *out, const Skep__Release *r)
{
    if (r == NULL)
        return;
    fprintf(out, " %" PRIu64 " after %" PRIu64 " %s%s, %zu ailing: %s", r->number, r->base_number,
            NAME(release__state, r->state), r->repairs ? " repair" : "", r->n_ailing, r->reason);
    for (size_t i = 0; i < r->n_baselines; i++)
        fprintf(out, " [%" PRIu32 " ppm]", r->baselines[i]->failing_ppm);
    for (size_t i = 0; i < r->n_notes; i++)
        fprintf(out, " %s", r->notes[i]);
}

static void trace_other(FILE *out, const ProtobufCMessage *m)
{
    const Skep__Node *node = (const Skep__Node *)m;
    Skep__Kind kind = object_kind(m);

    fprintf(out, "%s %.8s", object_kind_str(kind), object_id(m));
    if (kind == SKEP__KIND__KIND_NODE)
        fprintf(out, " %s %s", NAME(node_state, node->status->state),
                NAME(node_availability, node->spec->availability));
    if (kind == SKEP__KIND__KIND_SECRET)
        fprintf(out, " %s %s", object_name(m), file_version(m)->failure);
    if (kind == SKEP__KIND__KIND_VOLUME)
        trace_volume(out, (const Skep__Volume *)m);
    if (kind == SKEP__KIND__KIND_MIRROR)
        trace_mirror(out, (const Skep__Mirror *)m);
    if (kind == SKEP__KIND__KIND_PROJECT)
        trace_release(out, ((const Skep__Project *)m)->release);
}

void cluster_trace_event(FILE *out, const struct world *w, const struct store_event *ev)
{
    static const char *const actions[] = { "create", "update", "remove" };
    const ProtobufCMessage *m = ev->after != NULL ? ev->after : ev->before;

    fprintf(out, "%.1f %" PRIu64 " %s ", (double)w->now_ms / 1000, ev->version,
            actions[ev->action]);
    if (ev->kind == SKEP__KIND__KIND_TASK)
        trace_task(out, w, (const Skep__Task *)m);
    else if (ev->kind == SKEP__KIND__KIND_SERVICE)
        trace_service(out, (const Skep__Service *)m);
    else
        trace_other(out, m);
    fprintf(out, "\n");
}
