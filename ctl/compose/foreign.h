/* Finds the containers that `docker compose` has of a project, and takes the project over from
 * them. The containers are removed last, so a take-over that was interrupted can be repeated. */
#ifndef SKEP_CTL_COMPOSE_FOREIGN_H
#define SKEP_CTL_COMPOSE_FOREIGN_H

#include "ctl/stack/deployment.h"
#include "ctl/composefile/project.h"

struct foreign_container;

struct foreign {
    const struct project *project;
    const Skep__Node *node; /* has the containers; NULL: there are none */
    const char *dir;        /* the project's directory on that node, or "" */
    size_t count;
    struct foreign_container **containers;
};

/* Asks the engines, in a large cluster only that of `here`. Unless take_over is set, fails if one
 * has a container of the project. f->project must be set. */
int foreign_find(struct foreign *f, const struct objects *nodes, const Skep__Node *here,
                 bool take_over, struct err *e) MUST_CHECK;
/* Gives the deployment the containers' anonymous volumes, and the versions of their images. Fails
 * if a container has no service in the deployment. */
int foreign_adopt(const struct foreign *f, struct deployment *d, struct err *e) MUST_CHECK;
/* Stops the containers, dependents first, so that no restart of their engine brings them back. */
int foreign_stop(const struct foreign *f, const struct stack_plan *plan, struct err *e) MUST_CHECK;
/* Removes the containers and their networks, but no volume. */
int foreign_remove(const struct foreign *f, struct err *e) MUST_CHECK;

#endif
