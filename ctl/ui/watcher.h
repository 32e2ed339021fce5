/* Keeps the feed current for all pages: lists the objects once, then follows one watch. When the
 * managers fail, it reports why, leaves the rows as they are, and lists again when they are back.
 */
#ifndef SKEP_CTL_UI_WATCHER_H
#define SKEP_CTL_UI_WATCHER_H

#include "ctl/ui/feed.h"

/* Starts a thread that runs until the process ends; managers and feed must live as long. */
int ui_watcher_start(const struct client_options *managers, struct ui_feed *feed,
                     struct err *e) MUST_CHECK;

#endif
