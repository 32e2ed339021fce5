#include "test/sim/cluster_blocks.h"

enum { SLICES = 4, BLOCK = 4096, OFFSET = 500 << 20 };

bool sim_block_is_due(struct sim_block *b, const Skep__MirrorAssignment *as)
{
    const Skep__MirrorFindings *told = as->compare;

    if (told == NULL) {
        if (!as->active)
            b->findings.id = 0;
        return false;
    }
    if (b->findings.id != told->id || b->findings.done_bytes < told->done_bytes) {
        b->findings = *told;
        b->findings.n_files = 0;
        b->findings.complete = false;
        b->findings.error = (char *)"";
    }
    return !b->findings.complete && !told->complete && b->findings.used_bytes <= told->used_bytes &&
           mirror_side_is_current(as->own);
}

void sim_block_compare(struct sim_block *b, struct sim_block *peer, uint64_t size_bytes)
{
    Skep__MirrorFindings *f = &b->findings;
    uint64_t end = f->done_bytes + size_bytes / SLICES;

    if (f->done_bytes <= OFFSET && OFFSET < end && b->content != peer->content) {
        b->marked_by = peer->marked_by = f->id;
        b->saved = b->content;
        f->used_bytes += BLOCK;
        f->saved_bytes += BLOCK;
    }
    f->done_bytes = end;
    f->complete = end >= size_bytes;
}

void sim_block_resync(struct sim_block *target, struct sim_block *source)
{
    if (!target->is_filled || target->marked_by != 0 || source->marked_by != 0)
        target->content = source->content;
    target->marked_by = source->marked_by = 0;
    target->is_filled = source->is_filled = true;
}

void sim_block_report(const struct sim_block *b, Skep__MirrorStatus *status)
{
    if (b->findings.id == 0)
        return;
    status->findings = (Skep__MirrorFindings *)&b->findings;
    status->marked = b->marked_by != 0;
}

bool sim_block_is_forgotten(const struct sim_block *b, const Skep__Mirror *m)
{
    return m->compared != NULL && m->compared->findings->id == b->marked_by &&
           m->compared->findings->used_bytes > 0;
}
