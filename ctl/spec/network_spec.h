/* Builds the spec that the options of `network create` ask for. */
#ifndef SKEP_CTL_SPEC_NETWORK_SPEC_H
#define SKEP_CTL_SPEC_NETWORK_SPEC_H

#include <jansson.h>

#include "ctl/client/objects.h"
#include "ctl/cli/cli.h"

int network_spec(struct ctl *c, Skep__NetworkSpec *s, struct err *e) MUST_CHECK;

#endif
