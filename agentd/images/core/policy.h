/* Decides when a disk is full, which images are the agent's own, and which of them to remove. Pure.
 */
#ifndef SKEP_AGENTD_IMAGES_CORE_POLICY_H
#define SKEP_AGENTD_IMAGES_CORE_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ---- disks ---- */

struct disk_space { /* a total of 0: the file system has no such limit */
    uint64_t bytes, bytes_free, inodes, inodes_free;
};
enum disk_state { DISK_OK, DISK_LOW, DISK_NO_INODES, DISK_NO_BYTES }; /* in rising order */

/* A disk that was full needs half as much room again to recover, so that its state does not flap.
 */
enum disk_state disk_judge(const struct disk_space *s, bool was_full);

/* ---- images ---- */

enum {
    OWNED_MAX = 1024,          /* beyond it the oldest image is forgotten, and so never removed */
    OWNED_FRESH_MS = 15000,    /* longer than a pull's result serves other tasks */
    OWNED_SAME_PULL_MS = 2000, /* between the end of a pull and the engine's event of it */
    OWNED_REFUSED_MS = 30000,  /* until the engine is asked again to remove an image */
};

/* Names are separated by blanks: "repo:tag repo@sha256:…". */
struct owned_image {
    char *id, *names;
    uint64_t pulled_ms;  /* the agent's last pull; 0: before it started */
    uint64_t event_ms;   /* a pull by anybody that is not judged yet; 0: none */
    uint64_t refused_ms; /* the last attempt to remove it; 0: none */
};
struct owned { /* the least recently pulled first */
    struct owned_image *images;
    size_t count;
    bool changed; /* an id or a name has; the caller resets it */
};
void owned_deinit(struct owned *o);
struct owned_image *owned_find(const struct owned *o, const char *id);
void owned_add(struct owned *o, const char *id, const char *names, uint64_t pulled_ms);
void owned_forget(struct owned *o, const char *id);

struct owned_pull { /* a pull by the agent, and the image that the engine has afterwards */
    const char *id, *names;
    bool by_digest, was_present, downloaded;
    uint64_t ended_ms;
};
/* Takes the image as the agent's own, unless it or one of its tags was somebody else's before. */
void owned_note_pull(struct owned *o, const struct owned_pull *p);
/* Takes an image event of the engine. subject is an id, or for a pull a name. */
void owned_note_event(struct owned *o, const char *action, const char *subject, uint64_t now_ms);
/* Forgets the images of pull events that no pull of the agent explains. */
void owned_judge_events(struct owned *o, uint64_t now_ms);

struct engine_image {
    char *id, *names;
    bool needed; /* by a service, its rollback, or a task */
};
/* Tells whether an image has names, and all are those that Skep gives to the cluster's images. */
bool image_has_only_cluster_names(const char *names);
/* Takes such an image as the agent's own. A build that a later one has replaced is one. */
void owned_note_listed(struct owned *o, const char *id, const char *names, uint64_t now_ms);
/* Returns the image to remove next, or NULL. */
const struct engine_image *owned_choose(const struct owned *o, const struct engine_image *images,
                                        size_t count, uint64_t now_ms);
/* Returns by which name to remove an image, in new memory. The engine refuses an id while the image
 * has several tags or repositories, so those go one by one. */
char *image_removal_name(const struct engine_image *image);

#endif
