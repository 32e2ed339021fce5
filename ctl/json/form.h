/* Shows a service spec the way its client wrote it. Managers store a spec in normal form, with
 * defaults filled in and lists sorted, but tools such as OpenTofu compare what they sent with what
 * they read. A spec's `form` records the difference: which defaults were written out, the order of
 * lists, and spellings. It never changes the meaning of what is shown, so it stays correct when
 * somebody changes the spec and leaves the form as it is. Pure. */
#ifndef SKEP_CTL_JSON_FORM_H
#define SKEP_CTL_JSON_FORM_H

#include <jansson.h>
#include <stdbool.h>

#include "common/arena.h"
#include "proto/objects.pb-c.h"

/* Returns the value for s->form, allocated in a. s was parsed from body, and names its networks by
 * their ids. */
char *form_record(struct arena *a, const json_t *body, const Skep__ServiceSpec *s);
/* Returns a service as the Engine API shows it. insert_defaults applies to Spec only, as in
 * Docker. The caller owns the value. */
json_t *form_service_json(const Skep__Service *s, bool insert_defaults);

#endif
