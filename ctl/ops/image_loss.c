#include "ctl/ops/image_loss.h"

#include <string.h>

#include "common/model/image_name.h"
#include "ctl/ops/image_internal.h"

enum { ANSWER_MS = 2000, PLAN_MS = 10000 };

/* Returns "" unless the spec names an image of the cluster. */
static const char *image_of(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *k =
        spec != NULL && spec->task != NULL ? spec->task->container : NULL;

    return k != NULL && image_name_is_cluster(k->image) ? k->image : "";
}

/* Returns the image's record if all ready nodes outside `without` lack it, and else NULL. */
static const Skep__Image *find_lost(struct context *c, const char *reference,
                                    struct strings without)
{
    struct engine_request q = { .method = "GET", .limit_ms = ANSWER_MS };
    char tag[IMAGE_LOCAL_BYTES_MAX];
    const Skep__Image *m = NULL;
    struct image_nodes nodes;

    if (reference[0] == '\0' || image_records_find(c, NULL, reference, &m, NULL) < 0 ||
        image_nodes_list(c, m, &nodes, NULL) < 0)
        return NULL;
    image_name_local(reference, tag);
    q.path = arena_printf(c->arena, "/images/%s/json", engine_quote(c->arena, tag));
    for (size_t i = 0; i < nodes.count; i++) {
        q.node = nodes.items[i]->id;
        if (!strings_has(&without, q.node) &&
            engine_json(c->client, &q, NULL, NULL) != -ERR_NOT_FOUND)
            return NULL;
    }
    return m;
}

static void list_image(struct arena *a, const Skep__Image *m, const struct objects *services,
                       Skep__PlanLoss *loss)
{
    Skep__LostImage *row = MESSAGE_NEW(a, lost_image);

    for (size_t i = 0; i < loss->n_images; i++) {
        if (strcmp(loss->images[i]->reference, m->reference) == 0)
            return;
    }
    row->name = m->name;
    row->reference = m->reference;
    for (size_t i = 0; i < services->count; i++) {
        const Skep__ServiceSpec *spec = services->items[i]->service->spec;

        if (strcmp(image_of(spec), m->reference) == 0)
            LIST_ADD(a, row->n_services, row->services, spec->annotations->name);
    }
    LIST_ADD(a, loss->n_images, loss->images, row);
    loss->image_count++;
}

void image_loss_correct_plan(struct context *c, const struct objects *services,
                             const Skep__PlanRequest *asked, Skep__PlanResponse *plan)
{
    const struct strings lost = { asked->n_lost_nodes, asked->lost_nodes };
    const uint64_t until_ms = client_now_ms(c->client) + PLAN_MS;

    for (size_t i = 0; i < plan->n_services && client_now_ms(c->client) < until_ms; i++) {
        Skep__PlanService *s = plan->services[i];
        const Skep__Service *service = objects_service(services, s->id);
        const Skep__Image *m = service != NULL ? find_lost(c, image_of(service->spec), lost) : NULL;

        if (m == NULL)
            continue;
        for (size_t k = 0; k < s->n_tasks; k++) {
            Skep__PlanTask *t = s->tasks[k];

            if (t->action != SKEP__PLAN_TASK__ACTION__STOP && t->waits[0] == '\0')
                t->waits = arena_printf(c->arena, "no remaining node has the image %s", m->name);
        }
        s->waiting = s->created + s->replaced;
        if (plan->loss != NULL)
            list_image(c->arena, m, services, plan->loss);
    }
}
