#include "ctl/ops/mirror_notes.h"

#include <string.h>

#include "ctl/ops/mirror_view.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/volume_view.h"

enum { TEXT_WIDTH = 400 };

void mirror_notes_of_nodes(struct context *c, FILE *out)
{
    struct objects mirrors = { 0 }, nodes = { 0 };
    struct err e = { 0 };

    if (mirror_view_list(c, &mirrors, &e) < 0 || mirrors.count == 0 ||
        object_list(c, SKEP__KIND__KIND_NODE, NULL, &nodes, &e) < 0)
        return;
    for (size_t i = 0; i < mirrors.count; i++) {
        const Skep__Mirror *m = mirrors.items[i]->mirror;
        bool lacks_node = false;

        for (size_t k = 0; k < m->n_sides; k++)
            lacks_node |= objects_node(&nodes, m->sides[k]->node_id) == NULL;
        if (lacks_node && !MIRROR_IS(m, REMOVING))
            (void)fprintf(out, "Warning: %s; see 'ctl status'\n",
                          mirror_view_sentence(c->arena, m, &nodes));
    }
}

void mirror_notes_of_stack(struct context *c, const char *stack, FILE *out)
{
    struct objects mirrors = { 0 }, volumes = { 0 };
    struct err e = { 0 };

    if (mirror_view_list(c, &mirrors, &e) < 0 || mirrors.count == 0 ||
        volume_list(c, &volumes, &e) < 0)
        return;
    for (size_t i = 0; i < volumes.count; i++) {
        const Skep__Volume *v = volumes.items[i]->volume;
        const Skep__Mirror *m = mirror_view_get(&mirrors, v->mirror_id);

        /* A removed volume keeps its record until its copies are gone. */
        if (m == NULL || strcmp(m->stack, stack) != 0 || (v->released && volume_is_missing(v)))
            continue;
        (void)fprintf(out, "Keeping mirror %s on its hosts, until 'ctl volume rm %s'\n",
                      redact_printable(c->arena, m->spec->annotations->name, TEXT_WIDTH),
                      redact_printable(c->arena, v->spec->annotations->name, TEXT_WIDTH));
    }
}
