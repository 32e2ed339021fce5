/* Brings the objects of a plan into the cluster, for `stack deploy` and `compose up`.
 * Each step prints what it does. */
#ifndef SKEP_CTL_STACK_DEPLOYMENT_H
#define SKEP_CTL_STACK_DEPLOYMENT_H

#include "ctl/spec/image.h"
#include "ctl/stack/objects.h"
#include "proto/plan.pb-c.h"

/* An existing anonymous volume that a new service gets. */
struct adopted_volume {
    const char *service;
    Skep__ReplicaVolume record;
};

/* What a replica of a new service keeps of the container that it replaces. */
struct adopted_replica {
    const char *service, *container;
    Skep__ReplicaHostname identity; /* its hostname may be "" */
    size_t address_count;
    Skep__ReplicaAddress **addresses;
};

/* The subnet that a new network gets, unless the managers refuse it. */
struct adopted_subnet {
    const char *network;
    Skep__IpamConfig config;
};

struct deployment {
    struct stack_plan plan;
    bool shares_networks;  /* a network of the same name outside the stack is used */
    bool builds;           /* images may be built before the services are made */
    bool tells_changes;    /* standard error gets what changes in each service */
    struct strings forced; /* an update of these services replaces every task */
    bool restarts;         /* the same, but a project's replicas keep their containers */
    bool renews_volumes;   /* the same, and they get new anonymous volumes */
    bool scales;           /* a service whose update is held takes only the number of replicas */
    size_t adopted_count;
    struct adopted_volume **adopted;
    size_t replica_count, subnet_count;
    struct adopted_replica **replicas;
    struct adopted_subnet **subnets;
    struct strings stateless;   /* new services whose images probably declare no volume */
    Skep__RunState first_state; /* of new services */

    struct objects there;          /* the stack's services before */
    struct objects there_networks; /* the stack's networks before */
    bool protects;                 /* by the file, or else by the cluster */
    int64_t verdict_at;            /* Release.ended_at before the deployment */
    struct images images;
    struct strings new_secrets; /* the names of those that got a new version */
    size_t made_count;
    Skep__Service **made; /* as deployment_make_service() left them */
};

/* Checks that external objects exist, and reads what the stack has now. Call it first. */
int deployment_look(struct deployment *d, struct err *e) MUST_CHECK;
/* Begins or ends the protection, as the file says. Call it before any service changes. */
int deployment_protect(const struct deployment *d, struct err *e) MUST_CHECK;
/* deployment_order.c: gives the services of a protected project the order auto. */
void deployment_choose_orders(struct deployment *d);
/* Works like service_send_update(), but may suggest `shared` at a terminal. */
int deployment_send_update(struct ctl *c, const Skep__Service *there,
                           const Skep__ServiceUpdateRequest *body, Skep__Service **ret,
                           struct err *e) MUST_CHECK;
/* Waits a few seconds at most until the agents have reported where the running tasks listen. */
int deployment_await_ports(const struct deployment *d, struct err *e) MUST_CHECK;
/* Returns the service of this name as it was before, or NULL. */
Skep__Service *deployment_find(const struct deployment *d, const char *name);
/* Returns the spec that the service of this name is to get, or NULL. */
Skep__ServiceSpec *deployment_planned(const struct deployment *d, const char *name);
/* Networks that exist stay as they are: tasks are in them. */
int deployment_make_networks(struct deployment *d, struct err *e) MUST_CHECK;
/* Creates the secrets and configs, and stores changed data as their next version. The stack's own
 * services get that version from deployment_make_service(), along with their other changes. */
int deployment_make_files(struct deployment *d, struct err *e) MUST_CHECK;
/* Sets the image's digest. `when` says when the registry is asked: "always", "changed" or "never".
 * A service keeps its digest when the registry is not asked or does not answer, and the file names
 * the same image. Returns false when neither gave a result. */
bool deployment_choose_image(struct deployment *d, const char *when, Skep__ServiceSpec *spec);
/* Takes from services the routes, and in a project the ports, that others get. Call it before
 * deployment_make_service(). */
int deployment_release(const struct deployment *d, struct err *e) MUST_CHECK;
/* Creates or updates a service. An equal spec changes nothing. */
int deployment_make_service(struct deployment *d, Skep__ServiceSpec *spec, Skep__Service **ret,
                            struct err *e) MUST_CHECK;
/* Fails if another command has changed or removed a service since this deployment made it. Of two
 * deployments whose changes are mixed, the one that ends last always finds such a service. */
int deployment_check_rivals(const struct deployment *d, struct err *e) MUST_CHECK;
/* Calls rules_wait() for the services that were made, and returns the exit status. */
int deployment_await_rules(const struct deployment *d);

/* Makes the writes of a deployment, with the copy that it is given. */
typedef int deployment_fn(struct deployment *copy, const void *ctx, struct err *e);
/* Deploys a copy in a dry run, so that a service which the managers refuse is found before anything
 * is built or changed. Managers that cannot plan do not hold up the deployment. */
int deployment_rehearse(const struct deployment *d, deployment_fn *deploy, const void *ctx,
                        struct err *e) MUST_CHECK;
/* Returns where the tasks of the deployment would run, or NULL if the managers do not say. */
const Skep__PlanResponse *deployment_foresee(const struct deployment *d, deployment_fn *deploy,
                                             const void *ctx);
/* Fails if the managers foresee that a task of the deployment would not start. */
int deployment_check_start(const struct deployment *d, deployment_fn *deploy, const void *ctx,
                           struct err *e) MUST_CHECK;
/* deployment_backup.c: backs the project up if its file asks for that, and the deployment runs a
 * migration or changes the image of a service with data. Call it just before the first change. */
int deployment_back_up(const struct deployment *d, deployment_fn *deploy, const void *ctx,
                       struct err *e) MUST_CHECK;
/* Refuses images without a digest while DOCKER_CONTENT_TRUST is set. Call it before any change. */
int deployment_check_trust(const struct deployment *d, struct err *e) MUST_CHECK;
/* regression.c: the first notes the checkout's commit, and asks if it lacks the deployed one. Call
 * it before any build, which the next deployment would use. The second asks about failed images. */
int regression_check_checkout(const struct deployment *d, const char *folder,
                              struct err *e) MUST_CHECK;
int regression_check_images(const struct deployment *d, struct err *e) MUST_CHECK;

#endif
