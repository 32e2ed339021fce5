/* Tests which faults of the hosts' proxies fail the update of a service with guarded routes. */
#include <string.h>

#include "common/message.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define SAME "allow[0]=10.0.0.0/8 routes[0]=a.test:80"
#define WIDER "allow[0]=0.0.0.0/0 routes[0]=a.test:80"
#define UNSURE "faults[0].node=w1 faults[0].error=full"

static const struct {
    const char *before, *list;
    int status;
} cases[] = {
    { SAME, UNSURE, 0 },
    { WIDER, UNSURE, 1 },
    { SAME, "loading_nodes[0]=w1", 0 },
    { WIDER, "loading_nodes[0]=w1", 1 },
    { SAME, UNSURE " faults[0].service_id=" FAKE_API, 1 },
};

TEST_LOOP(a_host_that_cannot_tell_fails_only_a_change_of_the_routes, 0, ARRAY_LEN(cases))
{
    struct fake k = { 0 };

    fake_fill(&k);
    Skep__Service *s = fake_service(&k, FAKE_API);
    Skep__RouteListResponse *list = MESSAGE_NEW(&k.arena, route_list_response);
    Skep__Object *cluster = k.objects[k.object_count++] = MESSAGE_NEW(&k.arena, object);

    spec_set_all(&cluster->base, &k.arena,
                 "cluster.feature_level=6 cluster.meta.spec_version=1 cluster.spec.autolock=false");
    s->spec->replicated->replicas = 0;
    s->previous_spec = (Skep__ServiceSpec *)message_clone_arena(&k.arena, &s->spec->base);
    s->previous_spec->https = MESSAGE_NEW(&k.arena, https_spec);
    s->spec->https = MESSAGE_NEW(&k.arena, https_spec);
    spec_set_all(&s->previous_spec->https->base, &k.arena, cases[_i].before);
    spec_set_all(&s->spec->https->base, &k.arena, SAME);
    spec_set_all(&list->base, &k.arena, cases[_i].list);
    k.routes = &list->base;
    struct result r =
        fake_run(&k, (const char *const[]){ "service", "update", "-q", "api10", NULL });

    ck_assert_msg(r.status == cases[_i].status && strstr(r.err, "w1"), "%d: %s", r.status, r.err);
    result_free(&r);
    fake_deinit(&k);
}
