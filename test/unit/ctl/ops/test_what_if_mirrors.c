/* What `node what-if` says of mirrors. */
#include <stdlib.h>
#include <string.h>

#include "ctl/ops/what_if_mirrors.h"
#include "ctl/show/what_if.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define SIDE(n, name)                                                                              \
    " mirror.sides[" #n "].node_id=" name " mirror.sides[" #n "].hostname=" name                   \
    " mirror.sides[" #n "].whole=true mirror.sides[" #n "].state="

static const struct {
    const char *lost, *second, *copy, *outcome;
    bool majority;
    const char *says, *of_volume;
} cases[] = {
    { "n1", "READY", "CURRENT", "failover", true,
      "p would fail over to n2 with all its writes and only one copy\n", "No volume or image" },
    { "n2", "READY", "CURRENT", NULL, true, "p would stay on n1", "No volume or image" },
    { "n2", "READY", "CURRENT", NULL, false, "until there is a majority, and then stay on n1", "" },
    { "n1", "READY", "STALE", "wait", true, "no remaining host has all", "wait with its mirror p" },
    { "n1", "DISCONNECTED", "CURRENT", "wait", true, "no remaining host has all", "1 volume" },
    { "n1", "READY", "CURRENT", "wait", true, "would wait, although n2", "1 volume" },
    { "n2", "READY", "CURRENT mirror.in_doubt=true", NULL, true, "would wait, although n1", "" },
};

static void add(struct arena *a, struct objects *list, const char *assignments)
{
    Skep__Object *o = ARENA_NEW(a, Skep__Object);

    skep__object__init(o);
    spec_set_all(&o->base, a, assignments);
    LIST_ADD(a, list->count, list->items, o);
}

TEST_LOOP(a_mirror_goes_on_only_with_a_current_copy, 0, ARRAY_LEN(cases))
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *lost = arena_strdup(&a, cases[_i].lost);
    struct mirror_loss loss = { .request = &(Skep__PlanRequest){ .lost_nodes = &lost,
                                                                 .n_lost_nodes = 1 } };
    json_auto_t *report = json_pack("{s{sb}sis[]}", "Managers", "KeepMajority", cases[_i].majority,
                                    "VolumeCount", cases[_i].outcome != NULL, "Volumes");
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (cases[_i].outcome != NULL)
        (void)json_array_append_new(
            json_object_get(report, "Volumes"),
            json_pack("{ssssss}", "Name", "v", "Node", "n1", "Outcome", cases[_i].outcome));
    add(&a, &loss.nodes, "node.id=n1 node.status.state=NODE_READY");
    add(&a, &loss.nodes,
        arena_printf(&a, "node.id=n2 node.status.state=NODE_%s", cases[_i].second));
    add(&a, &loss.volumes,
        "volume.spec.annotations.name=v volume.holder.hostname=n1 volume.mirror_id=m");
    add(&a, &loss.mirrors,
        arena_printf(&a,
                     "mirror.id=m mirror.spec.annotations.name=p mirror.active_node_id=n1" SIDE(
                         0, "n1") "CURRENT" SIDE(1, "n2") "%s",
                     cases[_i].copy));
    what_if_add_mirrors(&a, &loss, report);
    what_if_print(out, report);
    ck_assert_int_eq(fclose(out), 0);
    ck_assert_msg(strstr(text, cases[_i].says) != NULL, "%s", text);
    ck_assert_msg(strstr(text, cases[_i].of_volume) != NULL, "%s", text);
}
