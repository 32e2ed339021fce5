/* Says how to go on when a volume is lost: with the newest data that is left, and last without it.
 * Pure. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_ADVICE_H
#define SKEP_MANAGERD_MODEL_VOLUME_ADVICE_H

#include "managerd/model/core.h"

/* This label of a lost mirror lists the returned nodes that have reported none of its disks. */
#define MIRRORS_HEARD "skep.heard"

/* Tells whether the mirror is lost, and the node is one of its hosts that has joined again. */
bool volume_mirror_host_is_back(const struct store *s, const Skep__Mirror *m,
                                const Skep__Node *node);
/* Returns a node that has come back and may have v's data, but has not reported its disk; or NULL.
 * Until it has, Skep neither advises nor begins anything that gives up writes. */
const Skep__Node *volume_awaited_node(const struct store *s, const Skep__Volume *v);

/* Returns "run 'A' to …, or run 'B' to …". It gives ages, or times if now_ns is 0: a text that is
 * stored must not change with the clock. */
char *volume_advice(struct arena *a, const struct core_env *env, const Skep__Volume *v,
                    int64_t now_ns);
/* Appends the best ways, as many as fit, to the message of an error that is set. Returns rc. */
int volume_advise(const struct core_env *env, const Skep__Volume *v, int rc,
                  struct err *e) MUST_CHECK;

#endif
