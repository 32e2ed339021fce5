/* Says how to go on when a volume is lost: with the newest data that is left, and last without it.
 * Pure. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_ADVICE_H
#define SKEP_MANAGERD_MODEL_VOLUME_ADVICE_H

#include "managerd/model/core.h"

/* Returns "run 'A' to …, or run 'B' to …". It gives ages, or times if now_ns is 0: a text that is
 * stored must not change with the clock. */
char *volume_advice(struct arena *a, const struct store *s, const Skep__Volume *v, int64_t now_ns);
/* Appends the best ways, as many as fit, to the message of an error that is set. Returns rc. */
int volume_advise(const struct store *s, const Skep__Volume *v, int rc, struct err *e) MUST_CHECK;

#endif
