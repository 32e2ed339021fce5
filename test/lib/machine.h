/* Tells whether this machine can run a test. */
#ifndef SKEP_TEST_LIB_MACHINE_H
#define SKEP_TEST_LIB_MACHINE_H

/* Returns NULL if it has all that the words of a NEEDS name (test/lib/unit.h). Otherwise it returns
 * the reason for a skip, which is valid until the next call. */
const char *machine_lacks(const char *words);

#endif
