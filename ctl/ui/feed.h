/* Keeps the rows of the cluster's state as JSON text, and streams them to any number of pages as
 * server-sent events (page/types.js). All pages share the text of each event. A page that falls
 * behind the kept changes gets a new snapshot, so no page makes the server grow. Thread safe. */
#ifndef SKEP_CTL_UI_FEED_H
#define SKEP_CTL_UI_FEED_H

#include "ctl/api/http/api.h"

enum ui_kind { UI_NODES, UI_SERVICES, UI_TASKS, UI_NETWORKS, UI_VOLUMES, UI_CLUSTER, UI_KINDS };

enum {
    UI_FEED_CHANGES_MAX = 64,
    UI_FEED_CHANGE_BYTES_MAX = 1 << 20, /* a larger change is sent as a snapshot */
};

struct ui_feed;

struct ui_feed *ui_feed_new(bool write);
/* All streams must have been freed. */
void ui_feed_free(struct ui_feed *f);

/* Changes the rows. Pages wait from begin to commit, and then see all changes at once. */
void ui_feed_begin(struct ui_feed *f);
/* Takes ownership of row. NULL removes the row. A row that is unchanged is not sent. */
void ui_feed_put(struct ui_feed *f, enum ui_kind kind, const char *id, json_t *row);
void ui_feed_commit(struct ui_feed *f, uint64_t version);

struct ui_status {
    bool connected, leader;
    const char *message;
};
/* Tells the pages, unless the status is unchanged. */
void ui_feed_status(struct ui_feed *f, const struct ui_status *s, int64_t now_ns);

/* Opens the stream of one page. */
struct api_stream *ui_feed_open(struct ui_feed *f);

#endif
