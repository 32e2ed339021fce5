/* Deploys a project in steps, for `compose up` and `compose run`. Both have the options --build,
 * --node, --pull, --remove-orphans, --send and --with-registry-auth, which the steps read. */
#ifndef SKEP_CTL_COMPOSE_UP_H
#define SKEP_CTL_COMPOSE_UP_H

#include "ctl/compose/images.h"
#include "ctl/compose/stored.h"
#include "ctl/compose/take_over.h"

struct up {
    bool no_recreate, no_start, no_build, quiet_build; /* set by the caller */
    bool take_over, renew_volumes, one_off;
    bool folds; /* see heading_begin() */

    struct project project;
    struct deployment deployment;
    struct image_choice images;
    struct storage storage;
    struct foreign foreign;
    struct take_over taking;     /* with take_over, the caller finishes and ends it */
    struct strings named;        /* the services on the command line */
    struct objects nodes, tasks; /* from before the deployment */
    struct strings replaced;     /* services whose tasks up_services() has started anew */
    bool removed_or_started;     /* up_services() has done that to a service */
    struct objects services;     /* those that up_services() has deployed, dependencies first */
};

/* Loads the project and converts it. Asks no manager; the caller may then change the plan. */
int up_plan(struct ctl *c, const struct project_options *o, struct up *u, struct err *e) MUST_CHECK;
/* Places the binds and gets the images; then makes the networks, secrets and configs. A failure
 * leaves every service as it was. */
int up_prepare(struct up *u, struct err *e) MUST_CHECK;
/* Creates, updates and starts the plan's services. Does not wait for their tasks. */
int up_services(struct up *u, struct err *e) MUST_CHECK;

#endif
