/* Compares a checkout's folders and files with what was sent to their volumes (stored.h). */
#ifndef SKEP_CTL_COMPOSE_CHECKOUT_H
#define SKEP_CTL_COMPOSE_CHECKOUT_H

#include "ctl/compose/folder_record.h"

/* Equal checkouts have equal digests, but for large files, which every `up` would have to read. */
const char *checkout_digest(struct arena *a, const char *path);
/* Returns at most the room that the readable files below the path take. */
uint64_t checkout_bytes(const char *path);
/* Warns if the path has content that was not sent. Returns whether it has. */
bool checkout_warn_of_path(const struct project *p, const struct folder_sent *sent);
/* Does so for each stored path that one of the services mounts. */
void checkout_warn(const struct project *p, const struct objects *services);

#endif
