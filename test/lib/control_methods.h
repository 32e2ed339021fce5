/* Finds the pure functions of a row in proto/methods.h, for tests that have no manager. */
#ifndef SKEP_TEST_LIB_CONTROL_METHODS_H
#define SKEP_TEST_LIB_CONTROL_METHODS_H

#include "managerd/model/control.h"

/* Returns NULL if the method has none. */
const struct control_method *control_method_find(Skep__Method method);

#endif
