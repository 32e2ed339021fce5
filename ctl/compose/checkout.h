/* Compares a checkout's folders and files with what was sent to their volumes (stored.h). */
#ifndef SKEP_CTL_COMPOSE_CHECKOUT_H
#define SKEP_CTL_COMPOSE_CHECKOUT_H

#include "ctl/compose/folder_record.h"

/* Returns at most the room that the readable files below the path take. */
uint64_t checkout_bytes(const char *path);
/* Tells whether two folders or files of this host have the same content. It reads both. */
bool checkout_paths_equal(const char *a, const char *b);
/* Notes the local content in a record's entry, before the volume is filled. `copied` says that a
 * host's path fills it. */
void checkout_note(const struct project *p, bool copied, struct folder_sent *sent);
/* Notes that the path no longer differs, after its edited files were sent. */
void checkout_settle(const struct project *p, struct folder_sent *sent);
/* Completes an entry of release 0.5.0, whose path must not differ. */
void checkout_adopt(const struct project *p, struct folder_sent *sent);
/* Tells whether the path has content that was not sent. */
bool checkout_differs(const struct project *p, const struct folder_sent *sent);
/* Returns why that content is no edit that `up` may send by itself, or NULL. */
const char *checkout_why_no_edit(const struct project *p, const struct folder_sent *sent);
/* Warns of each path that differs, and that one of the services mounts. */
void checkout_warn(const struct project *p, const struct objects *services);

#endif
