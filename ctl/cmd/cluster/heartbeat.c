#include "ctl/cmd/cluster/heartbeat.h"

#include "ctl/cmd/cluster/askpass.h"

enum {
    SECOND_MS = 1000,
    SILENCE_SECONDS = 15, /* as in skep_progress.py */
};

static void *beat(void *ctx)
{
    struct heartbeat *h = ctx;
    struct pollfd stop = { .fd = h->stop.fd, .events = POLLIN };

    for (int seconds = 1; poll(&stop, 1, SECOND_MS) <= 0; seconds++) {
        if (askpass_is_asking()) {
            h->has_asked = true;
        } else if (seconds % SILENCE_SECONDS == 0) {
            (void)fprintf(h->out, "  %d:%02d %s\n", seconds / 60, seconds % 60, h->step);
        }
    }
    return NULL;
}

void heartbeat_start(struct heartbeat *h)
{
    h->runs = wakeup_open(&h->stop) && thread_start(beat, h, &h->thread, NULL) == 0;
    if (!h->runs)
        wakeup_close(&h->stop);
}

void heartbeat_stop(struct heartbeat *h)
{
    if (!h->runs)
        return;
    h->runs = false;
    wakeup_set(&h->stop);
    (void)pthread_join(h->thread, NULL);
    wakeup_close(&h->stop);
}
