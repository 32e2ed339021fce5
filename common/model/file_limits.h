/* Limits the data of secrets and configs. Managers enforce the limits; ctl checks a project against
 * them before it creates anything. */
#ifndef SKEP_COMMON_MODEL_FILE_LIMITS_H
#define SKEP_COMMON_MODEL_FILE_LIMITS_H

enum { SECRET_BYTES_MAX = 500 << 10, CONFIG_BYTES_MAX = 1000 << 10 };

#endif
