/* Runs the program that tells a cloud provider who holds a floating address, as a job on the
 * leader. core/floating.h decides when. Loop thread. */
#ifndef SKEP_MANAGERD_ENTRANCE_FLOATING_HOOK_H
#define SKEP_MANAGERD_ENTRANCE_FLOATING_HOOK_H

#include "managerd/consensus/replica/replica.h"

struct floating_hook *floating_hook_new(struct loop *loop, struct replica *replica);
void floating_hook_free(struct floating_hook *h);
/* Starts the next call, if one is due and none runs. Ends a superseded call that hangs. */
void floating_hook_run(struct floating_hook *h);
/* Ends the running call, because the next leader makes its own. */
void floating_hook_cancel(struct floating_hook *h);
/* Checks that this host has the hook, and that the provider accepts a shipped hook's token. It
 * blocks, and is a need_check_fn. */
int floating_hook_check(const char *name, struct err *e) MUST_CHECK;

#endif
