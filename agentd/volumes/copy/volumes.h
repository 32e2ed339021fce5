/* Works on the local volumes of this host's engine: serves them to other nodes, fetches copies,
 * and turns copies into volumes and back. A copy is a folder on the file system of the engine's
 * volumes, or on a mirror (agentd/volumes/place.h), that the engine does not know.
 *
 * All functions and callbacks run on the loop thread, and no callback runs inside a function of
 * this header. The work is done by threads and by rsync. Jobs on one copy run in the order in which
 * they were started. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_VOLUMES_H
#define SKEP_AGENTD_VOLUMES_COPY_VOLUMES_H

#include "agentd/engine/docker/volume_list.h"
#include "agentd/volumes/mark.h"
#include "agentd/volumes/pause/pauses.h"
#include "agentd/volumes/place.h"
#include "agentd/transfer/transfer.h"
#include "common/arena.h"
#include "proto/volume_steps.pb-c.h"

/* Copies whose id begins with this are removed when the agent starts. */
#define VOLUMES_TEMPORARY "tmp-"
/* This copy keeps the placeholders between captures. It may be removed while none runs. */
#define VOLUMES_PLACEHOLDERS VOLUMES_TEMPORARY "placeholders"
enum { VOLUMES_PLACEHOLDERS_KEEP_S = 2 * 24 * 3600 };

enum { VOLUMES_STEPS_MAX = 1024 }; /* further steps of a list are ignored */

struct volumes;
struct volumes_job;

typedef void volumes_pulled_fn(void *ctx, int rc, const struct err *why);

struct volumes_options { /* strings are borrowed for the life of the part */
    struct loop *loop;
    struct transfer *transfer;
    struct pauses *pauses;
    struct mirrors *mirrors; /* may be NULL */
    const char *engine_socket;
    const char *state_dir;
    const char *rsync; /* the program's path; NULL = /usr/bin/rsync */
    uint32_t pause_ms; /* the longest pause of a container; 0 = 5 min */
    /* The least time after which a pause is given up and tried again; 0 = 5 s. */
    uint32_t short_pause_ms;
    /* A live pass that takes this long is followed by another; 0 = 10 s. */
    uint32_t long_pass_ms;
    /* volumes_capture() does not copy data that has been unchanged for this long; 0 = 1 min. */
    uint32_t quiet_ms;
    /* A step has ended, or has made progress (at most once a second). May be NULL. */
    void (*on_status)(void *ctx, const Skep__VolumeStepStatus *status);
    /* A job has changed a volume or its mark, or has found that it is not as expected. May be NULL.
     */
    void (*on_change)(void *ctx);
    /* The result of pauses_is_stuck() may have changed. May be NULL. */
    void (*on_stuck)(void *ctx);
    /* Gets the image of a PULL step, and may call done before it returns. The step lives until
     * pull_free() gets the result. Without these functions such steps fail. */
    void *(*pull)(void *ctx, const Skep__VolumeStep *step, volumes_pulled_fn *done, void *done_ctx);
    void (*pull_free)(void *pull);
    void *ctx;
};

/* Also resumes the containers that an earlier agent left paused. */
struct volumes *volumes_new(const struct volumes_options *o, struct err *e);
/* Cancels all jobs and waits for them. No callback follows. NULL is allowed. */
void volumes_free(struct volumes *v);

/* Returns "UID.GID" if the path is in the folder of an engine with userns-remap, and else "". To be
 * freed. Any thread. */
char *id_range_of(const char *path);

/* Notes that a mirror was mounted or has frozen or thawed. */
void volumes_follow_mirrors(struct volumes *v);
/* Kills the containers that use the mirror's volumes, and removes the stubs and the containers of
 * ended tasks. The jobs on the mirror fail by themselves. */
void volumes_let_go(struct volumes *v, const char *mirror_id);

/* ---- the leader's steps ---- */

/* Replaces the list of steps, which is copied. Starts those with a new id, and cancels and forgets
 * those that are no longer listed. A step that has ended keeps its status and does not run again.
 */
void volumes_set_steps(struct volumes *v, Skep__VolumeStep *const *steps, size_t count);
/* Returns the status of the n-th listed step, or NULL after the last, for a report to a new leader.
 * It is valid until the loop goes on or the list changes. */
const Skep__VolumeStepStatus *volumes_status(const struct volumes *v, size_t n);

/* ---- jobs without a step ---- */

enum volumes_action {
    VOLUMES_SNAPSHOT, /* copies the volume: a live pass, then the difference during a pause */
    VOLUMES_NEW_COPY, /* makes an empty copy to fill; refuses if `volume` has data on this host */
    VOLUMES_ACTIVATE, /* syncs the copy to disk and turns it into `volume` */
    VOLUMES_REMOVE_COPY,
    VOLUMES_SURVEY,          /* reads the marks of the volumes and of all copies in one place */
    VOLUMES_REMOVE_MIRRORED, /* removes `volume` if it lies on a mirror; -ERR_BUSY: it is in use */
    VOLUMES_LOCATE,          /* gives the `path` and `mirror` of `volume` */
};

struct surveyed_copy {
    struct id id;
    struct mark mark;
    struct id mirror;
};
struct volumes_survey {
    struct volume_list list;
    bool same_engine;
    struct mark *marks; /* one for each item of the list */
    struct surveyed_copy *copies;
    size_t copy_count;
    bool has_all_copies;
    struct id *mirrors; /* whose volumes and copies are among these */
    size_t mirror_count;
};
/* Moves what a survey has found to the end of another, whose list is then no longer sorted. */
void volumes_survey_merge(struct volumes_survey *to, struct volumes_survey *from);
void volumes_survey_deinit(struct volumes_survey *s);

struct volumes_result { /* borrowed */
    int rc;
    struct err err;
    const char *path;              /* SNAPSHOT and NEW_COPY: the folder with the copy's files */
    const char *description;       /* SNAPSHOT: {"Labels": {...}, "DriverOpts": {...}} */
    uint64_t size_bytes;           /* SNAPSHOT */
    int64_t taken_at_ns;           /* SNAPSHOT */
    struct mark mark;              /* SNAPSHOT */
    struct volumes_survey *survey; /* SURVEY */
    bool has_aside;                /* ACTIVATE: there was data to set aside */
    bool removed;                  /* REMOVE_MIRRORED */
    struct id mirror;              /* NEW_COPY: the place of the copy */
    char id_range[24];             /* NEW_COPY: of the engine, as id_range_of() has it */
};

struct volumes_request { /* copied */
    enum volumes_action action;
    const char *volume; /* not for REMOVE_COPY */
    const char *copy_id;
    const char *description; /* ACTIVATE: replaces the copy's own; may be NULL */
    /* SNAPSHOT reads the copy of this id in place of the volume. ACTIVATE sets the volume's data
     * aside as this copy, and NEW_COPY therefore accepts such data. May be NULL. */
    const char *other_id;
    const Skep__VolumeMark *expected; /* SNAPSHOT; may be NULL */
    const struct volume_list *list;   /* SURVEY of the host: the job takes its items over */
    bool same_engine;                 /* SURVEY: the engine has not restarted since the last one */
    void (*done)(void *ctx, const struct volumes_result *r); /* may be NULL */
    void *ctx;
    /* The mirror on which copy_id lies, or that a SURVEY reads; NULL or "" is the host's disk. A
     * NEW_COPY for a `volume` that exists is made where that lies. */
    const char *mirror_id;
};

/* Starts a job. Every failure is reported through done, after which the job is gone. */
struct volumes_job *volumes_start(struct volumes *v, const struct volumes_request *q);
/* No callback follows. The copy stays until a REMOVE_COPY, which may be started at once. */
void volumes_cancel(struct volumes_job *job);

/* ---- reading several volumes and folders as they were at one moment ---- */

struct volumes_source {
    const char *name; /* of a volume, or the path of a folder or a file */
    bool is_volume;
    const Skep__VolumeMark *expected; /* may be NULL */
    int fd;                           /* the caller opens it for a path, and always closes it */
    const char *key, *parent_id;      /* its lasting name, and its last snapshot or "" */
    void *ctx;
    /* What read() sets: the new snapshot, and how many of its files are just the parent's. */
    const char *snapshot_id;
    uint64_t reused_count;
    /* The results. A source that has failed already is left out. */
    int rc;
    struct err err;
    uint64_t size_bytes;
    uint64_t file_count, file_bytes;    /* of the regular files */
    const char *description, *id_range; /* of a volume */
};

struct volumes_view {
    int fd;            /* the source or its copy */
    const char *disk;  /* of a copy: the reader fails as soon as disk_room_check() does */
    bool draft;        /* files may change or vanish, and a reading during a pause follows */
    uint64_t until_ms; /* not 0: containers are paused, and the reader times out then */
    /* Of a copy: a snapshot or NULL. The reader takes from it the files with the same size,
     * modification time and, unless this is a draft, inode. -ERR_CORRUPT says that it could not. */
    const char *parent_id;
};

struct volumes_capture {
    struct volumes_source *sources;
    size_t count;
    const char *scratch; /* the path of a NEW_COPY; NULL if the disk is full */
    const char *ledgers; /* a folder for a cache, which is created */
    int cancel_fd;
    struct arena *arena;
    /* May be called several times for a source; the last call counts. */
    int (*read)(struct volumes_source *source, const struct volumes_view *view, struct err *e);
    void (*withdraw)(struct volumes_source *source); /* its copy may have been stored with zeros */
};

/* Removes the entries of a cache's folder that have not changed for at least that long. */
void volumes_expire(const char *folder, int64_t age_s);

/* Blocks, and so runs on a thread of the caller. A REMOVE_COPY of the scratch must follow, whose
 * end also takes care of containers that could not be resumed. */
void volumes_capture(struct volumes *v, const struct volumes_capture *q);

#endif
