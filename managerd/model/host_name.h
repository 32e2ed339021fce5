/* Sanitizes node names. A host reports its own name, which ends up in commands, scripts and
 * completion: so a name has only letters, digits, '-', '_' and '.', and does not begin like an
 * option. */
#ifndef SKEP_MANAGERD_MODEL_HOST_NAME_H
#define SKEP_MANAGERD_MODEL_HOST_NAME_H

enum { HOST_NAME_CHARS = 253 }; /* RFC 1035 §2.3.4, as text */

/* Copies name with '_' for each character not allowed in a node's name, cut at HOST_NAME_CHARS. */
void host_name_clean(const char *name, char ret[HOST_NAME_CHARS + 1]);

#endif
