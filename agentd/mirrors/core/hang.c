#include "agentd/mirrors/core/hang.h"

#include <stdlib.h>

#include "common/model/mirror.h"

enum {
    WAITS_MS = 5 * 1000,
    HANGS_MS = 15 * 1000,
    /* One flush may wait long behind other programs' writes, but one request may also be lost. */
    STARVES_MS = 120 * 1000,
    GAP_MS_MAX = 2000, /* a machine that was paused has not waited for its disk */
    DECIMAL = 10,
};
/* Sectors are counted, because an empty flush may pass while every write hangs. */
enum { READS = 2, WRITES = 6, IN_FLIGHT = 8, FIELDS };

void hang_count(struct hang_counters *c, const char *text)
{
    uint64_t fields[FIELDS];

    for (size_t i = 0; i < FIELDS; i++) {
        char *end;

        fields[i] = strtoull(text, &end, DECIMAL);
        text = end;
    }
    c->reads += fields[READS];
    c->writes += fields[WRITES];
    c->pending += fields[IN_FLIGHT];
}

void hang_observe(struct hang_watch *w, struct hang_counters own, struct hang_counters host,
                  uint64_t now_ms)
{
    const uint64_t gap_ms = now_ms - w->at_ms < GAP_MS_MAX ? now_ms - w->at_ms : GAP_MS_MAX;
    const bool stands = own.pending > 0 && own.reads + own.writes == w->own_done;

    w->own_ms = stands ? w->own_ms + gap_ms : 0;
    w->both_ms = stands && host.writes == w->host_done ? w->both_ms + gap_ms : 0;
    w->own_done = own.reads + own.writes;
    w->host_done = host.writes;
    w->at_ms = now_ms;
    w->verdict = w->both_ms >= HANGS_MS || w->own_ms >= STARVES_MS ? MIRROR_PROGRESS(HANGS)
                 : w->both_ms >= WAITS_MS                          ? MIRROR_PROGRESS(WAITS)
                                                                   : MIRROR_PROGRESS(WORKS);
}
