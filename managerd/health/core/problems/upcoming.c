/* Finds the routine work that will be needed: disk space, memory, reboots and newer images. */
#include <string.h>

#include "common/model/node.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/images/core/outdated.h"

static const char *cause_of(const struct scan *s, const Skep__DiskForecast *d)
{
    if (d->grower == SKEP__DISK_FORECAST__GROWER__VOLUME)
        return arena_printf(s->arena, ", mostly from volume %s", d->volume);
    if (d->grower == SKEP__DISK_FORECAST__GROWER__LOGS)
        return ", mostly from containers' logs";
    return ". It is not known what grows";
}

static Skep__Problem *report_growth(struct scan *s, enum problem_code code, const char *what,
                                    const Skep__DiskForecast *d)
{
    const int64_t left_ns = (int64_t)d->full_in_s * TEXT_NS_PER_S;
    const char *age = text_format_age(arena_alloc(s->arena, TEXT_SHORT_MAX), left_ns);
    /* The texts of short times begin with "About" or "Less". */
    const char *when = age[0] <= '9' ? arena_printf(s->arena, "in about %s", age) : "very soon";

    return scan_report(s, code, "is running out of disk space",
                       "%s will be full %s%s. The growth is %s a day, and %s of %s is free", what,
                       when, cause_of(s, d), scan_bytes(s, d->bytes_per_day),
                       scan_bytes(s, d->free_bytes), scan_bytes(s, d->size_bytes));
}

static void find_in_disks(struct scan *s, const Skep__Node *node, const Skep__NodeHealth *h)
{
    const Skep__DiskForecast *first = NULL;

    for (size_t i = 0; i < h->n_forecasts; i++) {
        const Skep__DiskForecast *d = h->forecasts[i];
        const Skep__Mirror *m =
            (const Skep__Mirror *)store_get(s->store, SKEP__KIND__KIND_MIRROR, d->mirror_id);

        if (!d->filling)
            continue;
        if (d->mirror_id[0] == '\0' && (first == NULL || d->full_in_s < first->full_in_s))
            first = d;
        if (m == NULL || strcmp(m->active_node_id, node->id) != 0)
            continue;
        scan_subject(s, &m->base);
        Skep__Problem *p = report_growth(s, PROBLEM_MIRROR_FULL_SOON, "The mirror", d);

        scan_explain(s, p, "%s", mirror_room_advice(m));
        scan_refer(s, p, "ctl volume ls");
    }
    scan_subject(s, &node->base);
    if (first != NULL)
        scan_refer(s,
                   report_growth(s, PROBLEM_NODE_DISK_FILLING,
                                 arena_printf(s->arena, "The disk of %s", first->folder), first),
                   "docker system df -v" ON_HOST, s->name);
}

void find_in_outlooks(struct scan *s, const void *object)
{
    (void)object;
    for (size_t i = 0; i < s->facts->health->n_nodes; i++) {
        const Skep__NodeHealth *h = s->facts->health->nodes[i];
        const Skep__Node *node = store_node(s->store, h->node_id);

        if (!node_is_ready(node))
            continue;
        find_in_disks(s, node, h);
        if (h->usage != NULL && h->usage->memory_short)
            scan_refer(s,
                       scan_report(s, PROBLEM_NODE_MEMORY_SHORT, "is short of memory",
                                   "Little memory has been available for half an hour, so the "
                                   "kernel may end a task. %s is available now",
                                   scan_bytes(s, h->usage->memory_available_bytes)),
                       "docker stats --no-stream" ON_HOST, s->name);
    }
}

void find_in_updates(struct scan *s, const void *object)
{
    const Skep__NodeDescription *d = ((const Skep__Node *)object)->description;

    if (!node_is_ready(object) || d == NULL || d->reboot_needed_since == 0)
        return;
    Skep__Problem *p = scan_report(s, PROBLEM_NODE_REBOOT_PENDING, "waits for a reboot",
                                   "Installed updates are not in use yet%s%s",
                                   d->reboot_reason[0] != '\0' ? ": " : "", d->reboot_reason);

    p->started_at = d->reboot_needed_since;
    scan_refer(s, p, "ctl cluster patch --dry-run");
}

void find_in_image(struct scan *s, const void *object)
{
    if (store_cluster(s->store) == NULL ||
        store_cluster(s->store)->spec->image_notice != IMAGE_NOTICE_ON)
        return;
    const struct core_env core = scan_env(s);
    const struct control_env env = { .core = &core, .arena = s->arena };
    const Skep__ImageStatus *row = outdated_status(&env, object, 0);

    if (row->state != IMAGE_STATE(OUTDATED))
        return;
    Skep__Problem *p = scan_report(s, PROBLEM_IMAGE_OUTDATED, "can get a newer image", "%s",
                                   row->note[0] != '\0' ? row->note : "Its tag has moved");

    /* Another cause is news to receivers, so they are reminded once a week. */
    p->cause = arena_printf(s->arena, "week-%d", (int)outdated_week(s->store, row->checked_at));
    scan_refer(s, p, "ctl image outdated");
}

bool forecast_is_unknown(const struct problem_facts *f, const char *id)
{
    const Skep__Mirror *m = (const Skep__Mirror *)store_get(f->store, SKEP__KIND__KIND_MIRROR, id);
    const Skep__NodeHealth *h = facts_heartbeat(f, m != NULL ? m->active_node_id : id);

    for (size_t i = 0; h != NULL && i < h->n_forecasts; i++) {
        if (strcmp(h->forecasts[i]->mirror_id, m != NULL ? id : "") == 0)
            return false;
    }
    return m != NULL || h != NULL;
}
