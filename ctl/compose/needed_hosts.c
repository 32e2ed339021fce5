#include "ctl/compose/needed_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/model/siblings.h"
#include "common/model/task.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/terminal.h"
#include "ctl/stack/objects.h"

enum {
    ASKING_MS = 5000, /* after which no further host is planned */
    NAMES_MAX = 5,
    MAJORITY_MIN = 3, /* the smallest group that can lose a member and keep a majority */
};

/* A service, and what the loss of one node means for it. */
struct part {
    const Skep__Service *service;
    size_t tasks, on_node;
    bool ends; /* none of its tasks would run */
};

struct judge {
    const struct needed_hosts *q;
    struct part *parts;
    size_t count;
    struct strings spared;   /* services that may end, because their siblings go on */
    struct strings pulled;   /* services that move only if a registry supplies their image */
    struct strings unpulled; /* those that may ask no registry for it */
};

/* Returns whether any of the tasks is on the node. */
static bool find_parts(struct judge *j, const char *node_id)
{
    const struct needed_hosts *q = j->q;
    bool any = false;

    j->count = 0;
    for (size_t i = 0; i < q->services->count; i++) {
        struct part part = { .service = q->services->items[i]->service };

        if (!compose_keeps_replicas(part.service->spec))
            continue;
        for (size_t k = 0; k < q->tasks->count; k++) {
            const Skep__Task *t = q->tasks->items[k]->task;

            if (!task_is_live(t) || !task_is_assigned(t) ||
                strcmp(t->service_id, part.service->id) != 0)
                continue;
            part.tasks++;
            part.on_node += strcmp(t->node_id, node_id) == 0;
        }
        any |= part.on_node > 0;
        j->parts[j->count++] = part;
    }
    return any;
}

static bool is_wholly_on_node(const struct part *part)
{
    return part->tasks > 0 && part->on_node == part->tasks;
}

/* Only a leader lets a mirror go on with one host. */
static bool is_mirrored_on(const struct judge *j, const struct part *part, const Skep__Node *node)
{
    const Skep__Mirror *m = mirror_view_asked(&j->q->mirrors, part->service->spec);

    return part->tasks > 0 && m != NULL && mirror_side_on(m, node->id) != NULL;
}

static bool any_depends_on(const struct judge *j, const Skep__Node *node)
{
    for (size_t i = 0; i < j->count; i++) {
        if (is_wholly_on_node(&j->parts[i]) || is_mirrored_on(j, &j->parts[i], node))
            return true;
    }
    return false;
}

static void take_plan(const struct judge *j, const Skep__PlanResponse *plan)
{
    for (struct part *part = j->parts; part < j->parts + j->count; part++) {
        for (size_t k = 0; is_wholly_on_node(part) && k < plan->n_services; k++) {
            const Skep__PlanService *s = plan->services[k];

            if (strcmp(s->id, part->service->id) == 0)
                part->ends = s->waiting == s->created + s->replaced && s->waiting + s->stopped > 0;
        }
    }
}

/* Finds the services that would end with the node. Without a majority of managers, no task is
 * replaced, whatever the leader would plan. */
static int judge_loss(const struct judge *j, const Skep__Node *node)
{
    Skep__PlanRequest loss = SKEP__PLAN_REQUEST__INIT;
    const Skep__PlanResponse *plan = NULL;
    char *lost = node->id;

    loss.lost_nodes = &lost;
    loss.n_lost_nodes = 1;
    const struct what_if_managers m = what_if_count_managers(j->q->nodes, &loss);

    if (m.total > 0 && m.remaining < m.needed) {
        for (size_t i = 0; i < j->count; i++)
            j->parts[i].ends =
                is_wholly_on_node(&j->parts[i]) || is_mirrored_on(j, &j->parts[i], node);
        return 0;
    }
    int rc = j->q->plan(j->q->ctx, node->id, &plan);

    if (rc < 0 || plan->incomplete[0] != '\0')
        return rc < 0 ? rc : -ERR_TIMEOUT;
    take_plan(j, plan);
    return 0;
}

/* ---- siblings ---- */

static bool stores_data(const Skep__Service *s)
{
    const Skep__ContainerSpec *k = s->spec->task->container;

    for (size_t i = 0; i < k->n_mounts; i++) {
        if (!k->mounts[i]->read_only && (k->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME ||
                                         k->mounts[i]->type == SKEP__MOUNT__TYPE__BIND))
            return true;
    }
    return s->n_volumes > 0;
}

/* A service with those that could stand in for it. */
struct members {
    size_t count, lost;
};

static struct members members_of(const struct judge *j, const struct part *own, enum kinship least)
{
    struct members m = { 1, 1 };

    for (const struct part *p = j->parts; p < j->parts + j->count; p++) {
        if (p == own || !siblings_considered(p->service->spec) ||
            !siblings_considered(own->service->spec) ||
            siblings_kinship(own->service->spec, p->service->spec) < least ||
            (stores_data(own->service) && !stores_data(p->service)))
            continue;
        /* A numbered member that does not run still has a vote. Others may be finished helpers. */
        if (p->tasks == 0 && (least != KINSHIP_ROLE || !siblings_is_numbered(p->service->spec)))
            continue;
        m.count++;
        m.lost += p->on_node == p->tasks;
    }
    return m;
}

static bool keeps_majority(struct members m)
{
    return 2 * m.lost < m.count;
}

static bool is_missed(struct judge *j, const struct part *part)
{
    const Skep__ServiceSpec *spec = part->service->spec;
    const struct members role = members_of(j, part, KINSHIP_ROLE);

    /* Members that start elsewhere lose their own files, which only a majority can restore. */
    if (!part->ends)
        return is_wholly_on_node(part) && role.count >= MAJORITY_MIN &&
               siblings_is_numbered(spec) && !keeps_majority(role);
    /* Without data or numbers, one image mostly does different jobs, such as server and worker. */
    if (!stores_data(part->service) && !siblings_is_numbered(spec))
        return true;
    if (!keeps_majority(role.count >= MAJORITY_MIN ? role : members_of(j, part, KINSHIP_IMAGE)))
        return true;
    strings_add(j->q->arena, &j->spared, compose_name(spec));
    return false;
}

/* ---- images ---- */

/* Nodes share a registry's image only by its digest, and keep no copy for a failover. */
static bool needs_registry(const struct judge *j, const struct part *part)
{
    const char *image = part->service->spec->task->container->image;

    if (part->ends || !is_wholly_on_node(part) || image_name_is_cluster(image))
        return false;
    for (const struct part *p = j->parts; p < j->parts + j->count; p++) {
        if (p->on_node < p->tasks && image_name_hex(image) != NULL &&
            strcmp(p->service->spec->task->container->image, image) == 0)
            return false;
    }
    return true;
}

/* ---- words ---- */

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static const char *listed(struct arena *a, struct strings names)
{
    size_t more = names.count - MIN(names.count, (size_t)NAMES_MAX);

    qsort(names.items, names.count, sizeof(char *), by_text);
    names.count -= more;
    const char *text = strings_join(a, &names, ", ");

    return more > 0 ? arena_printf(a, "%s and %zu more", text, more) : text;
}

static const char *sentence(const struct judge *j, struct strings needed)
{
    struct arena *a = j->q->arena;
    const char *text = "can lose any one host";

    if (needed.count > 0) {
        qsort(needed.items, needed.count, sizeof(char *), by_text);
        text = arena_printf(a, "cannot lose %s", strings_join(a, &needed, " or "));
    }
    const char *joint = needed.count > 0 ? "; it can lose another host" : ",";

    if (j->spared.count > 0) {
        text = arena_printf(a, "%s%s if services of the same image can stand in for %s", text,
                            joint, listed(a, j->spared));
        joint = ", and";
    }
    if (j->unpulled.count > 0 && (needed.count == 0 || j->spared.count > 0)) {
        text = arena_printf(a, "%s%s if the other hosts already have the image%s of %s", text,
                            joint, j->unpulled.count == 1 ? "" : "s", listed(a, j->unpulled));
        joint = ", and";
    }
    if (j->pulled.count > 0 && (needed.count == 0 || j->spared.count > 0))
        text = arena_printf(a, "%s%s if a registry still supplies the image%s of %s", text, joint,
                            j->pulled.count == 1 ? "" : "s", listed(a, j->pulled));
    return arena_printf(a, "Project %s %s.", j->q->project, text);
}

const char *needed_hosts_describe(const struct needed_hosts *q)
{
    struct judge j = { .q = q,
                       .parts =
                           arena_array(q->arena, q->services->count + 1, sizeof(struct part)) };
    struct strings needed = { 0 };
    bool runs = false;

    for (size_t i = 0; i < q->nodes->count; i++) {
        const Skep__Node *node = q->nodes->items[i]->node;
        struct strings missed = { 0 };
        size_t spared = j.spared.count;

        runs |= find_parts(&j, node->id);
        if (!any_depends_on(&j, node))
            continue;
        int rc = judge_loss(&j, node);

        if (rc == -ERR_CANCELED)
            return NULL;
        if (rc < 0)
            return arena_printf(q->arena,
                                "It is not known which hosts project %s cannot lose; an admin can "
                                "ask 'ctl node what-if NODE'.",
                                q->project);
        for (size_t k = 0; k < j.count; k++) {
            if (is_missed(&j, &j.parts[k]))
                strings_add(q->arena, &missed, compose_name(j.parts[k].service->spec));
        }
        for (size_t k = 0; missed.count == 0 && k < j.count; k++) {
            const Skep__ServiceSpec *spec = j.parts[k].service->spec;

            if (needs_registry(&j, &j.parts[k]))
                strings_add(q->arena, spec->never_pulls ? &j.unpulled : &j.pulled,
                            compose_name(spec));
        }
        if (missed.count == 0)
            continue;
        j.spared.count = spared;
        strings_add(q->arena, &needed,
                    arena_printf(q->arena, "%s (%s)", node_name(node), listed(q->arena, missed)));
    }
    return runs ? sentence(&j, needed) : NULL;
}

/* ---- asking ---- */

struct asker {
    struct ctl *c;
    uint64_t until_ms;
};

static int ask_leader(void *ctx, const char *node_id, const Skep__PlanResponse **ret)
{
    const struct asker *asker = ctx;
    Skep__PlanRequest body = SKEP__PLAN_REQUEST__INIT;
    char *lost = arena_strdup(&asker->c->arena, node_id);
    ProtobufCMessage *m = NULL;
    struct err e = { 0 };

    body.lost_nodes = &lost;
    body.n_lost_nodes = 1;
    body.omits_loss = true;
    body.fills_volumes = true; /* a service that has just started may be about to write */
    if (client_now_ms(asker->c->client) >= asker->until_ms)
        return -ERR_TIMEOUT;
    int rc = context_send(ctl_context(asker->c), METHOD(PLAN), &body.base, &m, &e);

    if (rc == 0)
        *ret = (const Skep__PlanResponse *)m;
    return rc;
}

void needed_hosts_tell(struct ctl *c, const char *project, const struct objects *nodes)
{
    struct objects services = { 0 }, tasks = { 0 };
    struct asker asker = { c, client_now_ms(c->client) + ASKING_MS };
    struct needed_hosts q = { &c->arena, project,    nodes,  &services,
                              &tasks,    ask_leader, &asker, { 0 } };
    struct err e = { 0 };

    if (stack_list(c, SKEP__KIND__KIND_SERVICE, project, &services, &e) < 0 ||
        compose_tasks(ctl_context(c), &services, &tasks, &e) < 0)
        return;
    bool mirrored = false;

    for (size_t i = 0; i < services.count; i++)
        mirrored |= mirror_name_of_spec(services.items[i]->service->spec) != NULL;
    if (mirrored && mirror_view_list(ctl_context(c), &q.mirrors, &e) < 0)
        return;
    const char *text = needed_hosts_describe(&q);

    (void)fflush(c->out);
    if (text != NULL)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, text));
}
