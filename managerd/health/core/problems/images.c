/* Reports the services whose tag has a newer image, if the cluster asks for that. */
#include "managerd/health/core/problems/scan.h"
#include "managerd/images/core/outdated.h"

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
