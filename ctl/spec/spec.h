/* Turns the options of `service create` and `service update` into specs, in the command's arena.
 * ctl/model does the work; this folder adds env files, the docker configuration and lookups. */
#ifndef SKEP_CTL_SPEC_SPEC_H
#define SKEP_CTL_SPEC_SPEC_H

#include <jansson.h>

#include "ctl/cli/cli.h"
#include "ctl/parse/parse.h"
#include "proto/specs.pb-c.h"

/* A new spec from create's options and arguments. */
int spec_create(struct ctl *c, Skep__ServiceSpec **ret, struct err *e) MUST_CHECK;
/* Changes a spec as read from the manager by update's options. */
int spec_update(struct ctl *c, Skep__ServiceSpec *s, struct err *e) MUST_CHECK;
/* Fills in the messages that every spec has, so that the rest can write to them. */
void spec_fill(struct arena *a, Skep__ServiceSpec *s);

/* Adds the variables of the command's --env-file and --env options to env. */
int spec_env(struct ctl *c, struct strings *env, struct err *e) MUST_CHECK;

/* registry_auth.c: the X-Registry-Auth value for image from docker's configuration, "" when it has
 * none. text is the content of config.json. */
int registry_auth(struct arena *a, const char *text, const char *image, const char **ret,
                  struct err *e) MUST_CHECK;
/* Reads $DOCKER_AUTH_CONFIG, then $DOCKER_CONFIG/config.json or ~/.docker/config.json. */
int registry_auth_read(struct ctl *c, const char *image, const char **ret,
                       struct err *e) MUST_CHECK;

#endif
