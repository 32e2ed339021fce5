/* Finds the containers that `docker compose` has of a project, and gives their data to the services
 * that replace them. take_over.h has the steps of that. */
#ifndef SKEP_CTL_COMPOSE_FOREIGN_H
#define SKEP_CTL_COMPOSE_FOREIGN_H

#include <jansson.h>

#include "ctl/stack/deployment.h"
#include "ctl/composefile/project.h"

struct foreign_container {
    const char *id, *name, *service;
    const char *image, *image_id;
    uint64_t number;
    bool runs, one_off;
    bool touched;           /* a take-over may have stopped it and changed its restart policy */
    struct strings mounted; /* the names of all its volumes */
    size_t volume_count;
    Skep__KeyValue **volumes; /* the anonymous ones, by their paths */
};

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

/* Returns the slot of the replica that replaces k; 0 in a global service. */
uint64_t foreign_slot(const struct foreign *f, const struct foreign_container *k,
                      const Skep__ServiceSpec *spec);
/* These ask the engine of f->node. The caller owns *ret. */
int foreign_inspect(const struct foreign *f, const struct foreign_container *k, json_t **ret,
                    struct err *e) MUST_CHECK;
int foreign_inspect_network(const struct foreign *f, const char *id, json_t **ret,
                            struct err *e) MUST_CHECK;
/* Gives an object with the networks that `docker compose` has made for the project, by name. */
int foreign_networks(const struct foreign *f, json_t **ret, struct err *e) MUST_CHECK;

#endif
