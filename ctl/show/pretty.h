/* Prints objects for `inspect --pretty`. */
#ifndef SKEP_CTL_SHOW_PRETTY_H
#define SKEP_CTL_SHOW_PRETTY_H

#include "ctl/cli/cli.h"
#include "proto/control.pb-c.h"

void pretty_service(struct ctl *c, FILE *out, const Skep__Service *s);
void pretty_node(struct ctl *c, FILE *out, const Skep__Node *n);

#endif
