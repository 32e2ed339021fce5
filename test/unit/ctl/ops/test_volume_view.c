/* Tells the status of a volume from its claims. */
#include "ctl/ops/volume_view.h"

#include "test/lib/unit.h"

static const char *status_of(const struct volume_view *view, const Skep__Volume *v)
{
    const struct data_facts d = volume_view_facts(view, v, NULL);

    return data_state_str(data_state_of(&d));
}

/* Scripts delete what is `unused`, and a rollback of the service would return to this volume. */
TEST(a_volume_stays_claimed_while_its_service_exists)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Object *db = MESSAGE_NEW(&a, object), *host = MESSAGE_NEW(&a, object);
    Skep__VolumeClaim *claim = MESSAGE_NEW(&a, volume_claim);
    Skep__Volume *v = MESSAGE_NEW(&a, volume);
    struct volume_view view = { .services = { .count = 1, .items = &db },
                                .nodes = { .count = 1, .items = &host } };

    db->object_case = SKEP__OBJECT__OBJECT_SERVICE;
    db->service = MESSAGE_NEW(&a, service);
    db->service->spec = MESSAGE_NEW(&a, service_spec);
    db->service->spec->annotations = MESSAGE_NEW(&a, annotations);
    db->service->spec->annotations->name = claim->service = arena_strdup(&a, "db");
    host->object_case = SKEP__OBJECT__OBJECT_NODE;
    host->node = MESSAGE_NEW(&a, node);
    v->holder = MESSAGE_NEW(&a, volume_host);
    v->holder->node_id = host->node->id = arena_strdup(&a, "n0");
    v->spec = MESSAGE_NEW(&a, volume_spec);
    v->spec->annotations = MESSAGE_NEW(&a, annotations);
    v->spec->annotations->name = arena_strdup(&a, "old");
    v->claims = &claim;
    v->n_claims = 1;
    objects_index(&a, &view.nodes);

    ck_assert_str_eq(status_of(&view, v), "claimed");
    ck_assert(!volume_view_is_mounted(&view, v));

    Skep__Mount *m = MESSAGE_NEW(&a, mount);

    m->source = v->spec->annotations->name;
    db->service->spec->task = MESSAGE_NEW(&a, task_spec);
    db->service->spec->task->container = MESSAGE_NEW(&a, container_spec);
    db->service->spec->task->container->mounts = &m;
    db->service->spec->task->container->n_mounts = 1;
    ck_assert(volume_view_is_mounted(&view, v));

    view.services.count = 0;
    ck_assert_str_eq(status_of(&view, v), "unused");
}
