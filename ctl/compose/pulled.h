/* Remembers which digest `compose pull` found for each image, so that the next `up` rolls it out,
 * on whichever host it runs. The record is the config PROJECT.pulled, which goes with the stack. */
#ifndef SKEP_CTL_COMPOSE_PULLED_H
#define SKEP_CTL_COMPOSE_PULLED_H

#include "ctl/spec/image.h"

struct pulled {
    struct ctl *c;
    const char *stack;
    const char *config_id; /* NULL: there is no record yet */
    int64_t written_at;
    struct image *first;
    bool changed;
};

int pulled_read(struct ctl *c, const char *stack, struct pulled *ret, struct err *e) MUST_CHECK;
/* Returns NULL when the image, as the file names it, was never pulled. */
const struct image *pulled_find(const struct pulled *p, const char *asked);
void pulled_set(struct pulled *p, const struct image *image, int64_t pulled_at);
/* Notes that the name was built or pushed since its pull. The time of the cluster's record does not
 * show that when the content is the same as before. */
void pulled_outdate(struct pulled *p, const char *asked);
/* Tells whether the name stands for the pulled image, and not for the cluster's. Both may be NULL.
 */
bool pulled_is_newer(const struct image *pulled, const Skep__Image *record);
/* Stores the record if it has changed. */
int pulled_write(struct pulled *p, struct err *e) MUST_CHECK;

#endif
