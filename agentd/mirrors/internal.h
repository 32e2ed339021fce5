/* Joins the files of this folder. mirrors.c has the list of disks, and disk.c drives one of them,
 * both on the loop. The other files do the work on the threads of jobs. */
#ifndef SKEP_AGENTD_MIRRORS_INTERNAL_H
#define SKEP_AGENTD_MIRRORS_INTERNAL_H

#include <pthread.h>
#include <sys/sysmacros.h>

#include "agentd/mirrors/core/hang.h"
#include "agentd/mirrors/core/side.h"
#include "agentd/mirrors/mirrors.h"
#include "common/buf.h"
#include "common/ip.h"
#include "common/linux/job.h"

#define DRBDSETUP "/lib/drbd/drbdsetup-84" /* drbdsetup would only start this program */
#define DRBD_PROC "/proc/drbd"
#define RESOURCE_PREFIX "skep-"

enum {
    /* A device's minor is this plus the number of its loop device, which makes it unique. */
    MINOR_FIRST = 700000,
    MINOR_COUNT = 100000,
    DRBD_MAJOR = 147,
    SECTOR_BYTES = 512,
    NAME_BYTES = 64,
    PROC_BYTES_MAX = 4 << 20,
    ABANDON_MS = 100,
    FAILURES_SHOWN = 4, /* udev and ending containers hold a device for a moment */
};

/* What a job has seen of a disk. Only the actions of the device's lane change it. */
struct found {
    bool has_files;
    enum drbd_disk detached_disk; /* as in side_facts */
    uint64_t file_bytes;
    int data_loop, meta_loop; /* -1: none */
    uint64_t link_digest;
    uint64_t attachment; /* as in MirrorStatus */
    dev_t host_device;   /* that has the files */
};

/* The content of a disk's file "assignment". */
struct record {
    Skep__MirrorAssignment *assignment; /* for message_free(); may be NULL */
    uint64_t serial;
    bool failed;
};

/* One action. It owns all that it points to, because it may outlive the agent's parts. */
struct work {
    struct arena arena;
    enum side_action action;
    const char *folder, *mount_point, *link_file, *state_dir, *resource;
    const Skep__MirrorAssignment *assignment; /* has the key only for the link's actions */
    struct drbd_state drbd;
    struct found found;
    struct record record;    /* SIDE_STORE writes it */
    Skep__MirrorStamp stamp; /* to be written, or as it was read */
    uint64_t stamp_offset;   /* where it was written */
    uint64_t device_bytes;
    uint32_t failures; /* of this action, in a row */
    struct disk *disk; /* the loop's */
    struct job *job;
    int cancel_fd;
    int rc;
    struct err err;
};

struct attempts {
    uint32_t failures; /* in a row */
    uint64_t rest_until_ms;
    char error[ERR_MESSAGE_BYTES_MAX];
};

/* A disk's part in a comparison (compare.h). */
struct comparer {
    Skep__MirrorFindings *findings; /* may be NULL */
    struct slice *slice;            /* the one that runs, or NULL */
    uint64_t bytes, due_ms;         /* of the next slice */
    uint64_t written_kib, verifying_since_ms;
    uint32_t failures; /* in a row */
    bool waits;        /* for its turn */
};

struct disk {
    struct mirrors *mirrors;
    struct id id, mirror;
    struct comparer comparer;
    Skep__MirrorAssignment *given;
    struct record record;
    struct found found;
    bool failed;
    struct work *device_work, *file_system_work, *flush_work, *stamp_work;
    struct side_proof proof;
    struct hang_watch hang;
    struct attempts attempts[SIDE_ACTION_COUNT];
    uint64_t grown_bytes;
    uint64_t unlinked_since_ms, waiting_since_ms, suspended_since_ms; /* 0: it is not so */
    uint64_t unmounted_since_ms;
    uint64_t let_go_ms, measure_ms; /* when these are due */
    Skep__MirrorStatus *status;     /* may be NULL */
    bool active, usable, frozen;    /* written under the lock, as `mirror` is */
};

struct next_kernel {
    /* These two tell which index of modules was judged, so that modinfo runs only after a change.
     */
    ino_t index_inode;
    time_t index_changed_s;
    char lack[ERR_MESSAGE_BYTES_MAX]; /* "": nothing, or not known */
};

struct mirrors {
    struct mirrors_options o;
    char *run;    /* holds the mount points */
    char *folder; /* holds the disks; NULL until it is known */
    struct loop_timer timer;
    struct survey *survey;
    uint64_t survey_ms; /* when the next one is due */
    Skep__MirrorSupport support;
    uint64_t next_slice_ms;
    bool written_since_slice;
    char lack[ERR_MESSAGE_BYTES_MAX];
    struct next_kernel next_kernel;
    bool has_disks; /* the first survey has listed them */
    bool synced;    /* the second has made their records durable, so they may be obeyed */
    bool has_news, is_leaving, is_outside, shuts_down, guards_tunnels;
    pthread_mutex_t lock; /* for the changes of the following, and for other threads' reads */
    bool known;
    struct disk *disks[MIRRORS_MAX];
    size_t count;
};

static inline uint32_t minor_of(const struct found *found)
{
    return MINOR_FIRST + (uint32_t)found->data_loop;
}

static inline dev_t device_number_of(const struct found *found)
{
    return makedev(DRBD_MAJOR, minor_of(found));
}

/* ---- disk.c ---- */

struct disk *disk_new(struct mirrors *m, const char *id);
void disk_free(struct disk *d);
/* Starts the actions that are due, given the text of /proc/drbd. Returns whether the status has
 * changed. */
bool disk_drive(struct disk *d, const char *proc, uint64_t now_ms);
/* Tells whether the disk has no action, and nothing in the kernel. */
bool disk_is_down(const struct disk *d);

/* ---- programs.c ---- */

/* Fails unless the program ends with status 0. input may be NULL. */
int mirror_program_run(const struct work *w, const char *const *argv, const char *input,
                       struct err *e) MUST_CHECK;
#define RUN(w, e, ...) mirror_program_run(w, (const char *const[]){ __VA_ARGS__, NULL }, NULL, e)
/* Returns the number in a file of /sys, or 0. */
uint64_t sysfs_number(const char *format, ...) PRINTF(1, 2);
int sysfs_write(const char *path, const char *text, struct err *e) MUST_CHECK;

/* ---- record.c ---- */

struct record record_read(const char *folder);
/* An agent that was killed may have left a record that is not on the disk yet. */
void record_sync(const char *folder);
int record_write(const char *folder, const struct record *r, struct err *e) MUST_CHECK;

/* ---- files.c ---- */

struct found files_find(const char *folder, const char *link_file);
/* Returns what new files may take of the file system of a folder. */
uint64_t files_room_bytes(const char *folder);
int files_store(struct work *w, struct err *e) MUST_CHECK;
int files_create(struct work *w, struct err *e) MUST_CHECK;
int files_renew(struct work *w, struct err *e) MUST_CHECK;
int files_grow(struct work *w, struct err *e) MUST_CHECK;
int files_delete(struct work *w, struct err *e) MUST_CHECK;
/* Sets the loop devices of w->found. */
int files_open_loops(struct work *w, struct err *e) MUST_CHECK;
int files_close_loops(struct work *w, struct err *e) MUST_CHECK;

/* ---- storage.c ---- */

bool storage_has_large_sectors(const char *folder);
/* Tells whether a flush of "meta" also makes the completed writes to "data" durable. */
bool storage_flushes_both_files(const struct work *w);
/* Sets a file's attribute, if its file system has that. */
void storage_set_flag(int fd, int flag, bool on);
/* Has a loop device obey flushes, or drop them. Returns false if that fails. */
bool storage_pass_flushes(int loop, bool on);
void storage_follow_role(struct work *w);

/* ---- drbd.c ---- */

/* Returns the digest in a link's file, or 0. */
uint64_t drbd_link_digest(const char *link_file);
int drbd_attach(struct work *w, struct err *e) MUST_CHECK;
int drbd_connect(struct work *w, struct err *e) MUST_CHECK;
int drbd_tune(struct work *w, struct err *e) MUST_CHECK;
int drbd_disconnect(struct work *w, struct err *e) MUST_CHECK;
int drbd_promote_alone(struct work *w, struct err *e) MUST_CHECK;
/* Does an action that is one plain command. */
int drbd_change(struct work *w, struct err *e) MUST_CHECK;
int drbd_resize(struct work *w, struct err *e) MUST_CHECK;
int drbd_abort(struct work *w, struct err *e) MUST_CHECK;
int drbd_down(struct work *w, struct err *e) MUST_CHECK;
int drbd_renew(struct work *w, struct err *e) MUST_CHECK;
uint64_t drbd_device_bytes(const struct found *found);
/* Returns w->drbd if the kernel's state cannot be read. */
struct drbd_state drbd_state_now(const struct work *w);

/* ---- helper.c ---- */

/* Call it after a device was made, and helper_remove() after one was deleted. */
int helper_install(const char *state_dir, struct err *e) MUST_CHECK;
void helper_remove(void);

/* ---- tunnel.c ---- */

/* Makes the disk's WireGuard device anew, and returns the addresses of its two ends. */
int mirror_tunnel_open(const struct work *w, struct ip *ret_own, struct ip *ret_peer,
                       struct err *e) MUST_CHECK;
int mirror_tunnel_close(const struct work *w, struct err *e) MUST_CHECK;
/* Fits the MTU of the disk's tunnel, if it has one, to the path. The link stays up. */
void tunnel_follow_path(const Skep__MirrorAssignment *a, const struct found *found);
/* Keeps the tunnels' addresses off all other devices, or stops that. Loop thread. */
int tunnel_guard(bool on, struct err *e) MUST_CHECK;
/* Derives a key for one purpose from the assignment's. */
void tunnel_derive(const Skep__MirrorAssignment *a, const char *purpose, uint8_t *ret, size_t size);

/* ---- file_system.c ---- */

int file_system_mount(struct work *w, struct err *e) MUST_CHECK;
int file_system_grow(struct work *w, struct err *e) MUST_CHECK;
int file_system_unmount(struct work *w, struct err *e) MUST_CHECK;
/* Tells whether the kernel still has the file system open, and has met an error in it. */
bool file_system_is_damaged(const struct found *found);
/* Returns rc. If that is a failure and a process uses the device, the error then names it. */
int file_system_blame(dev_t device, int rc, struct err *e) MUST_CHECK;
/* Kills the processes of containers that have a file or a volume of the device. */
int file_system_kill_users(dev_t device, struct err *e) MUST_CHECK;

/* ---- stamp.c ---- */

int stamp_flush(struct work *w, struct err *e) MUST_CHECK;
int stamp_write(struct work *w, struct err *e) MUST_CHECK;
int stamp_read(struct work *w, struct err *e) MUST_CHECK;

/* ---- counters.c ---- */

/* Keeps d->hang up to date. Loop thread. */
void counters_watch(struct disk *d, const struct drbd_state *drbd, uint64_t now_ms);
uint64_t counters_attachment(int data_loop);

/* ---- next_kernel.c ---- */

/* Updates k, which begins as zeroes, from the system below root. */
void next_kernel_check(struct next_kernel *k, const char *root);

/* ---- survey.c ---- */

struct surveyed_disk {
    struct id id;
    struct record record;
    struct found found;
};

/* A look at the host, and the first time also at its disks. */
struct survey {
    struct mirrors *mirrors; /* the loop's */
    struct job *job;
    char *folder, *run;
    bool lists_disks, syncs, large_sectors;
    struct err lack;
    struct next_kernel next_kernel;
    uint64_t room_bytes;
    struct surveyed_disk disks[MIRRORS_MAX];
    size_t count;
};

void survey_run(void *survey, struct job *job);
void survey_free(void *survey);
/* Returns the path of the file that describes a disk's link, to be freed. */
char *link_file_of(const char *run, const char *disk_id);

/* ---- mirrors.c ---- */

/* Has the disks driven as soon as the loop goes on. */
void mirrors_wake(struct mirrors *m);

#endif
