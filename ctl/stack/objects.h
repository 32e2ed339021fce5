/* Finds the objects of a stack in the cluster. */
#ifndef SKEP_CTL_STACK_OBJECTS_H
#define SKEP_CTL_STACK_OBJECTS_H

#include "ctl/composefile/stack.h"

/* Restricts f to the objects of a stack; with NULL, of any stack. */
void stack_filter(struct ctl *c, Skep__ObjectFilter *f, const char *stack);
/* Lists the objects of one kind that belong to a stack; with NULL, to any. */
int stack_list(struct ctl *c, Skep__Kind kind, const char *stack, struct objects *ret,
               struct err *e) MUST_CHECK;
/* Never NULL. */
const char *stack_object_name(const Skep__Object *o);

#endif
