/* Says where the volumes on a mirror lie, and makes their folders. A mounted mirror is laid out
 * like the engine's data folder:
 *
 *   MIRROR/volumes/NAME/_data          the volume exists if this folder does
 *                      /skep-identity  see mark.h
 *                      /volume.json    the labels and options that its user gave it
 *   MIRROR/skep-copies/ID/             see copy/copies.c
 *                     /.reserve/       see reserve.h
 *
 * The engine has only a stub, a volume of the same name that binds _data. A stub holds no data and
 * is made again when it is missing. Its path does not exist while the mirror is not mounted, so no
 * container can start on a bare mount point.
 *
 * A place is the id of a mirror, or an empty id for the host's own disk. Any thread; m may be NULL.
 */
#ifndef SKEP_AGENTD_VOLUMES_PLACE_H
#define SKEP_AGENTD_VOLUMES_PLACE_H

#include "agentd/mirrors/mirrors.h"
#include "common/err.h"

#define DESCRIPTION_FILE "volume.json"

enum { DESCRIPTION_BYTES_MAX = 1 << 20 };

struct placed_volume { /* borrowed */
    struct id mirror;
    const char *name;
    const char *description; /* JSON: Labels and DriverOpts */
    const char *id_range;    /* of this host's engine, as id_range_of() has it */
};

/* ---- these touch no mirror ---- */

static inline bool place_is_mirror(const struct id *place)
{
    return place->s[0] != '\0';
}

/* The three paths are to be freed. The first is the folder with the mount points of all mirrors. */
char *place_of_mirrors(const struct mirrors *m);
char *place_data(const struct mirrors *m, const struct id *mirror, const char *volume);
char *place_copies(const struct mirrors *m, const struct id *mirror);
/* Takes the name and the option "device" of an engine's volume. Returns an empty id for no stub. */
struct id place_of_stub(const struct mirrors *m, const char *volume, const char *device);
/* Fails with -ERR_UNAVAILABLE unless the mirror is mounted here and takes writes. */
int place_check(struct mirrors *m, const char *mirror, struct err *e) MUST_CHECK;
/* Does so for all mirrors that are active here. Otherwise place_find() may miss a volume. */
int place_check_all(struct mirrors *m, struct err *e) MUST_CHECK;
/* Fails for a volume that is both on a mirror and on the host's own disk. */
int place_conflict(const char *volume, struct err *e);

/* Tells whether a mirror has been mounted here since the boot. It looks only at the host. */
bool place_may_have_stubs(const struct mirrors *m);

/* ---- these block when the mirror freezes ---- */

/* Returns 1 if the mirror has the volume and 0 if not, or fails if it cannot be read. */
int place_has(const struct mirrors *m, const struct id *mirror, const char *volume,
              struct err *e) MUST_CHECK;
/* Returns the mirror that has the volume, of those that pass place_check(), or an empty id. */
struct id place_find(struct mirrors *m, const char *volume);
/* Returns the description of the volume at `data`, to be freed. */
char *place_description(const char *data);
/* Makes the mirror's two folders. Fails if its volumes belong to another range of user ids. */
int place_prepare(struct mirrors *m, const struct id *mirror, const char *id_range,
                  struct err *e) MUST_CHECK;
/* Makes an empty volume durably, and leaves an existing one alone. */
int place_make(struct mirrors *m, const struct placed_volume *v, struct err *e) MUST_CHECK;

#endif
