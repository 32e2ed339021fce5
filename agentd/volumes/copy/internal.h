/* What the files of this folder share. Every job has a thread, on which its work is plain blocking
 * code. Functions that take a job run on that thread, unless their section says otherwise. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_INTERNAL_H
#define SKEP_AGENTD_VOLUMES_COPY_INTERNAL_H

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "agentd/volumes/copy/volumes.h"
#include "common/buf.h"
#include "common/folder.h"
#include "common/linux/job.h"

#define CONSISTENCY_LIVE SKEP__VOLUME_STEP__CONSISTENCY__LIVE
#define CONSISTENCY_PAUSED SKEP__VOLUME_STEP__CONSISTENCY__PAUSED
#define CONSISTENCY_STOPPED SKEP__VOLUME_STEP__CONSISTENCY__STOPPED

enum { JOB_MIRRORS_MAX = 8 }; /* a job does not notice when it must let go of further ones */

struct capture;
struct pause;
struct step;

struct volumes {
    struct volumes_options o;
    char *own_dir;    /* in state_dir; exists once a job has run on this host */
    char *paused_dir; /* has a file for each container that the engine may have paused for us */
    struct volumes_job *jobs; /* in the order of their start */
    struct loop_timer start_timer;
    struct step **steps;
    size_t step_count;
    struct loop_timer report_timer;
    struct id mounted[MIRRORS_MAX]; /* as volumes_follow_mirrors() last saw them */
    size_t mounted_count;

    /* Shared with the jobs' threads. */
    atomic_bool pausing;       /* one job at a time pauses and resumes containers */
    atomic_bool left_paused;   /* a job could not resume a container */
    pthread_mutex_t root_lock; /* of copies_dir, which is where the last job found the copies */
    char *copies_dir;
};

typedef int job_fn(struct volumes_job *job, struct err *e);

struct volumes_job {
    struct volumes_job *prev, *next;
    struct volumes *v;
    job_fn *run;
    char *volume, *copy_id;     /* "" if the job has none */
    struct id mirror;           /* the place of copy_id, or what is surveyed or let go of */
    char *description;          /* may be NULL */
    char *other_id;             /* as in struct volumes_request */
    Skep__VolumeMark *expected; /* may be NULL */
    Skep__VolumeStep *step;     /* of CHECK_PATHS */
    struct volumes_survey *survey;
    Skep__TransferGrant *grant;
    Skep__VolumeStep__Consistency consistency;
    bool may_rescue;
    /* The volume need not become the copy copy_id: an activation may find that it never has, and a
     * SET_ASIDE step without room deletes it. */
    bool may_skip_aside;
    struct transfer_stream *stream; /* of a job that serves */
    void (*done)(void *ctx, const struct volumes_result *r);
    void *ctx;

    bool started;
    struct job *work;                /* while it runs */
    struct loop_timer failure_timer; /* delivers the result if it could not start */
    pthread_t thread;                /* only of the source that a local fetch runs beside itself */
    int cancel_fd;                   /* see job_cancel_fd() */
    uint64_t pause_end_ms;           /* while containers are paused: when the job gives up */
    uint32_t pause_ms;               /* the limit of the next pause */
    struct pause *pause;
    struct capture *capture; /* its sources take the place of `volume` in a pause */
    _Atomic uint64_t bytes_done, bytes_total;
    struct id used[JOB_MIRRORS_MAX]; /* only grows, so the loop may read the first used_count */
    atomic_size_t used_count;
    char *path;
    struct volumes_result result;
};

/* ---- volumes.c, on the loop thread ---- */

/* Queues a job. The caller may set its further fields until the loop goes on. */
struct volumes_job *job_new(struct volumes *v, job_fn *run, const char *volume,
                            const char *copy_id);
void job_set_mirror(struct volumes_job *job, const char *mirror_id);

/* ---- steps.c, on the loop thread ---- */

void steps_deinit(struct volumes *v);

/* ---- job_io.c ---- */

/* Waits until fd, which may be -1, has events, for at most ms. Returns 1 if it has, 0 if not, or an
 * error when the job was canceled, its pause has lasted too long, or its mirror is gone. */
int job_wait(struct volumes_job *job, int fd, short events, int ms, struct err *e) MUST_CHECK;
int job_check(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Fails unless the mirror can be used now. From then on the job ends when the host must let go. */
int job_use_mirror(struct volumes_job *job, const struct id *mirror, struct err *e) MUST_CHECK;
int job_pause_expired(uint32_t pause_ms, struct err *e);
int job_send(struct volumes_job *job, int fd, const ProtobufCMessage *m, struct err *e) MUST_CHECK;
/* Returns a message for protobuf_c_message_free_unpacked(), or NULL with e set. */
ProtobufCMessage *job_receive(struct volumes_job *job, int fd,
                              const ProtobufCMessageDescriptor *type, struct err *e);

/* ---- engine_calls.c ---- */

struct engine_volume {
    bool exists;
    bool plain;        /* its data is in the engine's folder or on a mirror, so it can be copied */
    struct id place;   /* see agentd/volumes/place.h */
    bool hidden;       /* it lies on a mirror, and the engine has another volume of its name */
    char *path;        /* of its files */
    char *description; /* JSON: Labels and DriverOpts */
};

int check_volume_name(const char *name, struct err *e) MUST_CHECK;
/* Finds job->volume, in the engine or on a mirror. A missing volume is no error. */
int engine_volume_get(struct volumes_job *job, struct engine_volume *ret, struct err *e) MUST_CHECK;
/* The same for a volume that must exist and be plain. */
int engine_volume_need(struct volumes_job *job, struct engine_volume *ret,
                       struct err *e) MUST_CHECK;
void engine_volume_deinit(struct engine_volume *volume);
#define CLEANUP_VOLUME __attribute__((cleanup(engine_volume_deinit)))
/* Creates job->volume in the place job->mirror. */
int engine_volume_create(struct volumes_job *job, const char *description,
                         struct err *e) MUST_CHECK;
int engine_stub_create(struct volumes_job *job, const char *name, const struct id *mirror,
                       const char *description, struct err *e) MUST_CHECK;
/* Removes job->volume, which has no files. The engine keeps what a container refers to. */
int engine_volume_remove(struct volumes_job *job, const struct engine_volume *volume,
                         struct err *e) MUST_CHECK;
/* Returns 1 if the stub is gone, and 0 if a container refers to it or another volume has its name.
 */
int engine_stub_remove(struct volumes_job *job, const char *name, const struct id *mirror,
                       struct err *e);
/* Returns the engine's answer that lists the volumes of its own driver. */
json_t *engine_local_volumes(struct volumes_job *job, struct err *e);
/* Returns the engine's list of the containers that mount job->volume, in any state. */
json_t *engine_users(struct volumes_job *job, struct err *e);
/* Returns the engine's description of a container, which is empty if the container is gone. */
json_t *engine_inspect(struct volumes_job *job, const char *id, struct err *e);
/* Takes an entry of the engine's list of containers. A paused one counts. */
bool engine_is_running(const json_t *container);
/* Succeeds also if the container has ended or is gone. */
int engine_kill(struct volumes_job *job, const char *id, struct err *e) MUST_CHECK;
/* Fails if a container that mounts job->volume runs or is paused. */
int engine_check_unused(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Tells whether the engine confirms that a running container mounts the volume. */
bool engine_volume_runs(struct volumes_job *job, const char *volume);
/* Removes the containers of ended tasks, which keep the engine from removing job->volume. */
int engine_remove_ended_tasks(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Succeeds also if the container is gone or is in that state already. Cannot be canceled. */
int engine_set_paused(struct volumes_job *job, const char *id, bool paused,
                      struct err *e) MUST_CHECK;
/* Returns the engine's data folder, to be freed. */
char *engine_root(struct volumes_job *job, struct err *e);

/* ---- engine_pause.c ---- */

int engine_pause(struct volumes_job *job, const char *id, struct err *e) MUST_CHECK;
/* Returns whether no container is left paused. */
bool engine_resume_all(struct volumes_job *job);

/* ---- pause.c ---- */

/* Pauses the running containers of job->volume. After success, call pause_end(). */
int pause_begin(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Fails if a container of job->volume may have run since pause_begin(). The containers may run
 * again from here on. */
int pause_check(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Returns rc, the result of the pass, unless a container cannot be resumed. */
int pause_end(struct volumes_job *job, int rc, struct err *e) MUST_CHECK;
/* A job that resumes what was left paused. After a failure it sets left_paused again. */
int pause_recover(struct volumes_job *job, struct err *e);

/* ---- programs.c ---- */

enum { RSYNC_SKIPS_MAX = 256 }; /* rsync compares every other path with each of them */

struct rsync_run {
    const char *from, *to; /* folders on this host; one of them may be NULL */
    int peer_fd;           /* takes the place of that one */
    bool sparse;
    bool live;              /* files may change or vanish meanwhile */
    bool remote;            /* the peer is another node */
    uint64_t largest_bytes; /* of the files in `to` that may have changed */
    char *skips[RSYNC_SKIPS_MAX];
    size_t skip_count;
    bool missed_files; /* the result of a live run */
};
/* Lets a receiving rsync leave a folder as it is, if possible. `path` is from tree_path(). */
void rsync_skip(struct rsync_run *r, const char *path);
void rsync_run_deinit(struct rsync_run *r);
int rsync_check(const struct volumes *v, struct err *e) MUST_CHECK;
int rsync_run(struct volumes_job *job, struct rsync_run *r, struct err *e) MUST_CHECK;
/* Removes a folder with all that it contains. A missing one is no error. */
int remove_tree(struct volumes_job *job, const char *path, struct err *e) MUST_CHECK;

/* ---- tree.c ---- */

/* So many files are synced one by one, which does not wait for what other programs have written to
 * the same file system. */
enum { SINGLE_SYNCS_MAX = 64 };

struct tree_entry {
    const struct tree_entry *parent; /* NULL at the top */
    int dir_fd;
    const char *name;
    uint64_t path_hash;
    const struct stat *st; /* has only the type with names_only */
    /* For a folder, these cover all that it contains. */
    uint64_t digest; /* its share of the total */
    uint64_t stamp;
    uint64_t descendants;
};
struct tree_walk {
    bool names_only; /* is faster, and computes no totals */
    /* Gets a folder after its contents, and does not get the top. May be NULL. */
    int (*on_entry)(void *ctx, const struct tree_entry *f, struct err *e);
    void *ctx;
    /* Not 0: writes to disk what has changed since this second. */
    time_t sync_since;
    int64_t stamps_since_ns; /* for stamp_of() */
    /* The totals. */
    uint64_t digest, size_bytes;
    bool sparse;
};
/* Walks a folder without following links. Entries that vanish meanwhile are skipped. */
int tree_walk(struct volumes_job *job, const char *path, struct tree_walk *w,
              struct err *e) MUST_CHECK;
/* Returns the path from the top of the walk, with a leading slash. To be freed. */
char *tree_path(const struct tree_entry *f);
/* Writes a file of a walk to disk. Fails also if a container has replaced the file meanwhile. */
bool tree_sync_file(const struct tree_entry *f);
/* Writes everything on the file system of `path` to disk. */
int tree_sync(const char *path, struct err *e) MUST_CHECK;

/* ---- manifest.c ---- */

struct manifest {
    struct buf digests, modes;
    bool incomplete; /* the tree has too many entries */
};
struct manifest manifest_empty(void);
void manifest_deinit(struct manifest *m);
void manifest_add(struct manifest *m, const struct tree_entry *f);
/* The listing borrows from m. */
void manifest_to_listing(const struct manifest *m, Skep__VolumeListing *l);
void manifest_add_listing(struct manifest *m, const Skep__VolumeListing *l);
/* Gives the sockets and devices in the folder `copy` their modes. */
int manifest_set_modes(struct volumes_job *job, struct manifest *m, const char *copy,
                       struct err *e) MUST_CHECK;
/* Returns the first path at which a differing copy differs, shortened for a message, or NULL if it
 * is unknown. A missing entry shows as its folder. To be freed. */
char *manifest_find_difference(struct volumes_job *job, struct manifest *m, const char *copy);

/* ---- copies.c ---- */

#define STAMPS_FILE "stamps"
#define EXACT_FILE "exact" /* the last pass on this state has copied everything */

struct copy {
    struct id place;
    char *copies, *dir;           /* the folder of all copies in that place, and this one's */
    char *whole, *whole_data;     /* the consistent state, if whole_data exists */
    char *partial, *partial_data; /* where a fetch works */
};
/* Sets the paths of job->copy_id. */
int copy_locate(struct volumes_job *job, struct copy *ret, struct err *e) MUST_CHECK;
/* Does the same for job->other_id, in whichever place has that copy. */
int copy_locate_other(struct volumes_job *job, struct copy *ret, struct err *e) MUST_CHECK;
/* Returns the folder of all copies on the host's disk, to be freed, or NULL. Unless `as_before` is
 * set it asks the engine, whose data-root may have changed. */
char *copies_folder(struct volumes_job *job, bool as_before, struct err *e);
/* Returns id_range_of() for the files of a place at `path`, to be freed. */
char *copies_id_range(struct volumes_job *job, const struct id *place, const char *path);
/* Returns the folder that contains a path, to be freed. */
char *parent_of(const char *path);
void copy_deinit(struct copy *c);
#define CLEANUP_COPY __attribute__((cleanup(copy_deinit)))
/* Creates c->dir, and the folder of all copies. */
int copy_make_folder(const struct copy *c, struct err *e) MUST_CHECK;
/* Makes the partial state the whole one, and keeps the former as the basis of the next fetch. */
int copy_commit(const struct copy *c, struct err *e) MUST_CHECK;
/* Reads the mark of the whole state in a copy's folder, also beside a commit. Returns 1, or 0 if
 * there is no such state. */
int copy_read_mark(const char *dir, struct mark *ret, struct err *e) MUST_CHECK;
/* Fails if a copy could not become job->volume, because that name has other data. */
int copy_check_name(struct volumes_job *job, struct err *e) MUST_CHECK;
/* Jobs. */
int copy_new(struct volumes_job *job, struct err *e);
int copy_activate(struct volumes_job *job, struct err *e);
int copy_set_aside(struct volumes_job *job, struct err *e);
int copy_remove(struct volumes_job *job, struct err *e);
int copy_remove_rest(struct volumes_job *job, struct err *e); /* that an activation has left */
int copy_remove_temporary(struct volumes_job *job, struct err *e);

/* ---- identity.c ---- */

/* Fails unless the volume at `data` is job->expected, and raises its generation as that asks. */
int identity_confirm(struct volumes_job *job, const char *data, struct mark *ret,
                     struct err *e) MUST_CHECK;
/* Tells whether the job moves data off a disk that refuses even a sync, as ext4 does after an
 * error. */
bool identity_is_rescued(const struct volumes_job *job, const char *data);
/* Fails if the copy's whole state has other or later data than its source. */
int identity_check_replace(const struct volumes_job *job, const struct copy *c,
                           const struct mark *source, struct err *e) MUST_CHECK;
/* Fails unless a copy has the identity of job->expected, and at least its generation. */
int identity_check_copy(const struct volumes_job *job, const struct mark *m,
                        struct err *e) MUST_CHECK;
/* Fails if a SET_ASIDE or REMOVE_COPY step finds other or later data than it expects. */
int identity_check_former(const struct volumes_job *job, const char *data,
                          struct err *e) MUST_CHECK;
/* Calls mark_write() with the job's volume. */
int identity_write(const struct volumes_job *job, const char *data, const char *folder,
                   struct mark m, struct err *e) MUST_CHECK;
/* Tells whether a volume that has an identity is empty while a container runs on it. */
bool identity_is_emptied_in_use(struct volumes_job *job, const char *volume, struct mark m);
/* A job. */
int identity_mark(struct volumes_job *job, struct err *e);

/* ---- survey.c ---- */

/* A job. */
int survey_place(struct volumes_job *job, struct err *e);

/* ---- stubs.c ---- */

/* Makes the missing stubs of job->mirror, and removes those whose volume is gone. */
void stubs_follow(struct volumes_job *job, const struct volume_list *on_mirror);
/* Takes the stubs out of the engine's list, and removes those of mirrors that are not here. */
void stubs_leave_out(struct volumes_job *job, struct volume_list *list);
/* Jobs. */
int stubs_remove_volume(struct volumes_job *job, struct err *e);
int stubs_release(struct volumes_job *job, struct err *e);

/* ---- capture_writers.c and mirror.c ---- */

/* Takes an entry of the engine's list of containers. */
bool capture_is_written_by(const struct capture *c, const json_t *container);

struct mirror;
struct ledger;
/* A source may contain `folder` and `kept`, which are left out. */
struct mirror *mirror_new(struct volumes_job *job, const char *folder, const char *kept,
                          struct err *e);
/* Makes `name` in the folder equal to the source. Fails when the disk is down to its reserve. */
int mirror_update(struct mirror *m, int source_fd, const char *name, struct ledger *l,
                  struct err *e) MUST_CHECK;
/* Also removes the folder. */
void mirror_free(struct mirror *m);

/* ---- serve.c and fetch.c ---- */

typedef int pass_fn(struct volumes_job *job, const struct copy *c,
                    Skep__VolumeStep__Consistency kind, struct err *e);
/* Runs live passes and a paused one, whose limit it puts in job->pause_ms. */
int run_paused_passes(struct volumes_job *job, const struct copy *c, pass_fn *pass,
                      struct err *e) MUST_CHECK;
/* Serves one pass of job->volume on fd. *ret_told: the peer has been sent the error. */
int serve_pass(struct volumes_job *job, int fd, bool *ret_told, struct err *e) MUST_CHECK;
/* Jobs. */
int serve_stream(struct volumes_job *job, struct err *e);
int fetch_remote(struct volumes_job *job, struct err *e);
int fetch_local(struct volumes_job *job, struct err *e);

#endif
