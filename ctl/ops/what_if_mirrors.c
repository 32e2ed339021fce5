#include "ctl/ops/what_if_mirrors.h"

#include <string.h>

#include "common/json_member.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/volume_view.h"

enum { TEXT_WIDTH = 400 };

static bool is_lost(const struct mirror_loss *l, const Skep__MirrorSide *side)
{
    return side != NULL &&
           text_list_has(l->request->lost_nodes, l->request->n_lost_nodes, side->node_id);
}

static bool would_serve(const struct mirror_loss *l, const Skep__MirrorSide *side)
{
    return mirror_side_is_current(side) && side->whole && !is_lost(l, side) &&
           node_is_ready(objects_node(&l->nodes, side->node_id));
}

static bool lies_on(const struct mirror_loss *l, const json_t *volume, const Skep__Mirror *m)
{
    for (size_t i = 0; i < l->volumes.count; i++) {
        const Skep__Volume *v = l->volumes.items[i]->volume;

        if (volume_is_whole(l->volumes.items[i]) && strcmp(v->mirror_id, m->id) == 0 &&
            strcmp(v->spec->annotations->name, json_member_text(volume, "Name")) == 0 &&
            strcmp(v->holder->hostname, json_member_text(volume, "Node")) == 0)
            return true;
    }
    return false;
}

/* The leader's plan decides whether the volumes follow. Returns false if one of them would not. */
static bool take_volumes(const struct mirror_loss *l, const Skep__Mirror *m, const json_t *name,
                         json_t *report)
{
    json_t *volumes = json_object_get(report, "Volumes");
    json_t *count = json_object_get(report, "VolumeCount");
    bool all_follow = true;

    for (size_t i = json_array_size(volumes); i-- > 0;) {
        json_t *v = json_array_get(volumes, i);

        if (!lies_on(l, v, m))
            continue;
        if (strcmp(json_member_text(v, "Outcome"), "failover") != 0) {
            (void)json_object_set_new(v, "Mirror", json_deep_copy(name));
            all_follow = false;
            continue;
        }
        (void)json_array_remove(volumes, i);
        (void)json_integer_set(count, json_integer_value(count) - 1);
    }
    return all_follow;
}

static json_t *mirror_json(struct arena *a, const struct mirror_loss *l, const Skep__Mirror *m,
                           json_t *report)
{
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);
    const Skep__MirrorSide *left = would_serve(l, first)    ? first
                                   : would_serve(l, second) ? second
                                                            : NULL;
    json_t *name = json_string(redact_printable(a, m->spec->annotations->name, TEXT_WIDTH));
    bool follow = take_volumes(l, m, name, report) && !m->in_doubt;
    const char *outcome = left == NULL || !follow ? "wait" : left == first ? "stay" : "failover";

    return json_pack("{sossss}", "Name", name, "Outcome", outcome, "Node",
                     left != NULL ? redact_printable(a, left->hostname, TEXT_WIDTH) : "");
}

void what_if_add_mirrors(struct arena *a, const struct mirror_loss *loss, json_t *report)
{
    json_auto_t *list = json_array();

    for (size_t i = 0; i < loss->mirrors.count; i++) {
        const Skep__Mirror *m = loss->mirrors.items[i]->mirror;

        if (!m->removing &&
            (is_lost(loss, mirror_active_side(m)) || is_lost(loss, mirror_standby_side(m))))
            (void)json_array_append_new(list, mirror_json(a, loss, m, report));
    }
    if (json_array_size(list) > 0)
        (void)json_object_set(report, "Mirrors", list);
}

int what_if_ask_mirrors(struct context *c, const struct objects *nodes,
                        const Skep__PlanRequest *request, json_t *report, struct err *e)
{
    struct mirror_loss loss = { .request = request, .nodes = *nodes };
    int rc = mirror_view_list(c, &loss.mirrors, e);

    if (rc == 0 && loss.mirrors.count > 0)
        rc = object_list(c, SKEP__KIND__KIND_VOLUME, NULL, &loss.volumes, e);
    if (rc == 0)
        what_if_add_mirrors(c->arena, &loss, report);
    return rc;
}
