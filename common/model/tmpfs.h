/* Names the options of a tmpfs that the engine passes on to the kernel. Pure. */
#ifndef SKEP_COMMON_MODEL_TMPFS_H
#define SKEP_COMMON_MODEL_TMPFS_H

#include <stdbool.h>

/* Tells whether option is uid=NUMBER, gid=NUMBER, nr_inodes=NUMBER or size=NUMBER%. */
bool tmpfs_is_kernel_option(const char *option);

#endif
