/* Applies the options and labels that give a service its routes. Pure. */
#ifndef SKEP_CTL_MODEL_HTTPS_H
#define SKEP_CTL_MODEL_HTTPS_H

#include "ctl/model/fields.h"
#include "proto/specs.pb-c.h"

#define HTTPS_EMPTY_RULE "is empty, which would admit everyone; give it a value, or remove it"

/* Tells whether an option restricts access. Its value must not be empty, because a variable
 * that is not set would then open the routes. */
bool https_is_access_rule(const char *flag);
bool https_is_label(const char *key);
/* Docker's clients lack the options, so the label io.skep.OPTION stands for each of them. A label
 * sets its option, and the removal of a label that `before` has unsets it. `before` may be NULL. */
int https_follow_labels(struct arena *a, const Skep__Annotations *before, Skep__ServiceSpec *spec,
                        struct err *e) MUST_CHECK;
/* Removes all routes with their options and labels. */
void https_remove(Skep__ServiceSpec *spec);

field_apply_fn apply_annotations, apply_https, apply_https_list, apply_no_basic_auth;
field_parse_fn parse_route, parse_redirect, parse_allowed, parse_response_header;

#endif
