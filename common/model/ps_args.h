/* Restricts the options that `docker top` hands to the host's ps. Programs often copy a secret into
 * their environment or their arguments, and ps can print both. Pure. */
#ifndef SKEP_COMMON_MODEL_PS_ARGS_H
#define SKEP_COMMON_MODEL_PS_ARGS_H

/* Takes the path of GET /containers/ID/top with its raw query. Returns a malloc'ed path that asks
 * for the same columns, but for programs' names in place of their command lines. Returns NULL
 * unless the options are none, "-ef", "aux", or the result of an earlier call. */
char *ps_args_restrict(const char *path);

#endif
