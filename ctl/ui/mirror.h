/* Keeps a copy of the objects that the page shows, derives what their rows say of each other, and
 * gives the rows that changed to the feed. No I/O; one thread. */
#ifndef SKEP_CTL_UI_MIRROR_H
#define SKEP_CTL_UI_MIRROR_H

#include "ctl/ui/feed.h"

enum { UI_MIRROR_KINDS = 8 };
/* The kinds that it keeps. Managers before 0.5.0 do not know the last one. */
extern const Skep__Kind ui_mirror_kinds[UI_MIRROR_KINDS];

struct ui_mirror;

struct ui_mirror *ui_mirror_new(void);
void ui_mirror_free(struct ui_mirror *m);
/* Copies an object in, or removes it. Ignores other kinds, and objects that lack a part. */
void ui_mirror_put(struct ui_mirror *m, const Skep__Object *o);
void ui_mirror_remove(struct ui_mirror *m, const Skep__Object *o);
/* Removes all objects. Those that are put again before the next publication keep their rows. */
void ui_mirror_clear(struct ui_mirror *m);
bool ui_mirror_node_is_down(const struct ui_mirror *m, const char *id);
void ui_mirror_publish(struct ui_mirror *m, struct ui_feed *f, uint64_t version, int64_t now_ns);

#endif
