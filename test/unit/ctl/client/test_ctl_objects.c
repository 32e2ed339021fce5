/* Checks lookups in lists of objects. The list is so long that a search from end to end for each
 * item would not finish. */
#include "ctl/client/objects.h"

#include <stdlib.h>

#include "ctl/ops/task.h"
#include "ctl/cli/cli.h"
#include "test/lib/unit.h"

enum { COUNT = 200000 };

TEST(each_task_finds_its_service_and_spec)
{
    struct ctl c = { 0 };
    struct objects list = { .count = COUNT };
    struct revisions known = { 0 };
    Skep__Meta meta = SKEP__META__INIT;
    Skep__ServiceSpec spec = SKEP__SERVICE_SPEC__INIT;
    size_t found = 0;

    list.items = arena_array(&c.arena, COUNT, sizeof(*list.items));
    for (size_t i = 0; i < COUNT; i++) {
        Skep__Object *o = list.items[i] = ARENA_NEW(&c.arena, Skep__Object);

        o->object_case = SKEP__OBJECT__OBJECT_SERVICE;
        o->service = ARENA_NEW(&c.arena, Skep__Service);
        *o->service = (Skep__Service){ .id = arena_printf(&c.arena, "%zu", COUNT - i),
                                       .meta = &meta,
                                       .spec = &spec };
    }
    objects_index(&c.arena, &list);
    for (size_t i = 0; i < COUNT; i++) {
        Skep__Task *t = ARENA_NEW(&c.arena, Skep__Task);

        *t = (Skep__Task){ .service_id = list.items[i]->service->id };
        const Skep__Service *s = objects_service(&list, t->service_id);

        found +=
            s == list.items[i]->service && revisions_find(ctl_context(&c), &known, t, s) == &spec;
    }
    ck_assert_uint_eq(found, COUNT);
    ck_assert_ptr_null(objects_service(&list, "other"));
    ck_assert_ptr_null(objects_node(&list, "1"));
    list.count = 1; /* a filtered list must not answer from its old index */
    ck_assert_ptr_null(objects_service(&list, "1"));
    arena_deinit(&c.arena);
}
