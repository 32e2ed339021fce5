/* Finds the host of a group of services whose paths stay on one: where its data is, or else the one
 * that the file or the command names. */
#ifndef SKEP_CTL_COMPOSE_BIND_HOME_H
#define SKEP_CTL_COMPOSE_BIND_HOME_H

#include "ctl/compose/placer.h"

/* Where a group of services runs. */
struct home {
    const Skep__Node *node;
    const char *dir; /* the project's directory there */
    bool is_new;     /* no service of the group was bound before */
};

/* Offers the storage the paths of groups for which nothing names a host. */
void bind_home_store_homeless(const struct placer *pl);
/* *home must be zero. */
int bind_home_find(const struct placer *pl, size_t service, struct home *home,
                   struct err *e) MUST_CHECK;
/* Finds the host whose folders the group would use. Leaves home->node NULL if those of this
 * checkout count. *home must be zero. */
int bind_home_find_data(const struct placer *pl, size_t service, struct home *home,
                        struct err *e) MUST_CHECK;
/* Says what to do if the home is down, and another node has its name. */
void bind_home_tell_namesake(const struct placer *pl, const char *name, const struct home *home);

#endif
