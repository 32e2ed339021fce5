/* Gets images from other nodes, and serves this node's images to them. Loop thread.
 *
 * The leader names a source and gives both nodes a grant. The source exports the image from its
 * engine, and the target takes only the layers that it lacks. It builds the archive for its engine
 * itself, so a source cannot set a tag. The engine checks each layer against the configuration, and
 * an image of the cluster is checked against its digest before it gets its tag
 * (common/model/image_name.h).
 *
 * A registry's digest is that of a manifest, which engines do not keep. Such an image therefore
 * arrives as an unconfirmed copy, and the caller pulls afterwards: the engine then finds the layers
 * present and downloads only the manifest. */
#ifndef SKEP_AGENTD_IMAGES_SHARING_SHARING_H
#define SKEP_AGENTD_IMAGES_SHARING_SHARING_H

#include <stdatomic.h>

#include "agentd/images/space/images.h"
#include "agentd/part/part.h"
#include "agentd/session/description.h"
#include "agentd/transfer/transfer.h"
#include "proto/dispatcher.pb-c.h"

/* Serves the images that the leader has granted to other nodes. */
void sharing_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp);

/* Returns whether sharing_fetch() takes this image. s may be NULL. */
bool sharing_covers(const struct sharing *s, const char *reference);

struct sharing_wait;
/* With rc 0 the engine has the image under the tag of image_name_local(). -ERR_UNAVAILABLE means
 * that the leader or the engine did not answer, and -ERR_CORRUPT that a layer here is damaged. */
typedef void sharing_done_fn(void *ctx, int rc, const struct err *why);
/* Fetches an image unless the engine has it. done runs later, and the handle is gone then. */
struct sharing_wait *sharing_fetch(struct sharing *s, const char *reference, sharing_done_fn *done,
                                   void *ctx);
/* Does the same for an image that is pulled afterwards. It ends with -ERR_UNSUPPORTED if the copy
 * would damage that pull; sharing_fetch() still gets such a copy. */
struct sharing_wait *sharing_fetch_for_pull(struct sharing *s, const char *reference,
                                            sharing_done_fn *done, void *ctx);
/* No callback follows. The transfer ends when nobody waits for it. NULL is allowed. */
void sharing_cancel(struct sharing_wait *w);

/* Tells the leader how the pull after sharing_fetch() goes, because other nodes may wait for it. */
void sharing_report(struct sharing *s, const char *reference,
                    Skep__ImageSourceRequest__State state);
/* Removes the unconfirmed copy, after the registry has confirmed or refused the image. */
void sharing_drop_copy(struct sharing *s, const char *reference, bool confirmed);
/* Makes the next fetch try other nodes even if they were unreachable, as the registry is down. */
void sharing_note_outage(struct sharing *s);

/* ---- power cuts (durable.c) ---- */

struct sharing_sync;
/* Writes the engine's new layers, tags and options of volumes to disk. done runs later, and the
 * handle is gone then. Returns NULL, and calls nothing, if s is NULL or the engine's folder is
 * unknown. The owner cancels its waits before sharing_free(). */
struct sharing_sync *sharing_sync(struct sharing *s, sharing_done_fn *done, void *ctx);
/* Waits likewise until the images that the last boot may have damaged are checked. Returns NULL
 * once they are. */
struct sharing_sync *sharing_await_check(struct sharing *s, sharing_done_fn *done, void *ctx);
/* No callback follows. NULL is allowed. */
void sharing_sync_cancel(struct sharing_sync *w);
/* Notes that images_set_engine() was called. */
void sharing_note_engine(struct sharing *s);

/* Says which images are damaged on this host, and what to do; "" if none is. s may be NULL. */
const char *sharing_damage(const struct sharing *s);
/* Returns whether the answer to image_inspect() shows an image without a damaged layer. */
bool sharing_is_sound(const struct sharing *s, const struct engine_response *r);

struct sharing_archive {
    const struct sharing *sharing; /* its check after a boot comes first; may be NULL */
    const char *engine_socket;
    const char *reference; /* of an image of the cluster */
    const char *path;      /* of the output of `docker save`, on the engine's disk */
    const atomic_bool *canceled;
};
/* Loads an archive with the same checks as an image from another node. Blocks; any thread. */
int sharing_load(const struct sharing_archive *archive, struct err *e) MUST_CHECK;

#endif
