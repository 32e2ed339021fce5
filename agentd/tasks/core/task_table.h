/* Tracks this node's work: one entry per task that the managers assigned, or whose container was
 * found without an assignment; and the secrets and configs that came along. Applies the answers of
 * ASSIGNMENTS (proto/dispatcher.proto) and decides which statuses the managers have yet to hear.
 * Ordered by task id. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_TASK_TABLE_H
#define SKEP_AGENTD_TASKS_CORE_TASK_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/tasks/core/task.h"
#include "common/arena.h"
#include "common/id.h"
#include "proto/dispatcher.pb-c.h"

enum {
    TASK_TABLE_TASKS_MAX = 20000,
    TASK_TABLE_OBJECTS_MAX = 20000, /* secrets, and as many configs */
    TASK_TABLE_REPORT_MAX = 1000,   /* statuses per call */
    TASK_TABLE_PLACE_LISTS = 1024,
};

struct fault_watch { /* the part of agentd/tasks/faults.c */
    uint64_t look_at_ms, since_ms;
    int32_t pid; /* of the process that has the fault; 0: there is no fault */
    bool lasting;
    Skep__TaskFault fault;
};

struct task_entry {
    char id[ID_CHARS + 1];
    Skep__TaskAssignment *assignment; /* owned block; NULL: a container without a task */
    char *container_name;             /* name of a container without a task; owned */
    struct task task;
    enum task_lease lease;   /* as leases_track() has last found it */
    const char *mirror_wait; /* as in the inputs of the last step; a static text */
    bool mirror_lost;        /* stays set if the mirror returns */
    struct fault_watch fault_watch;
    struct {
        bool measured;
        uint64_t cpu_us, memory_bytes, kills;
    } use;                     /* as agentd/tasks/usage.c has last read it */
    int seen_pid;              /* agentd/checks has found this process alive */
    bool was_missed;           /* but not at its last look */
    int64_t status_at_ns;      /* wall clock of the last change of status */
    uint64_t generation;       /* of the complete set that last named it */
    uint64_t report_seq;       /* raised by every change of status */
    uint64_t sent_seq;         /* in the call in flight; 0 = none */
    uint64_t acked_seq;        /* what the managers are known to know */
    uint64_t spared_until_ms;  /* failed health checks may be due to a frozen mirror until then */
    void *shell;               /* the executor's part */
    struct checker *checker;   /* the part of agentd/tasks/ready */
    struct checker *early;     /* its other part, for early health checks */
    struct checker *watcher;   /* looks at its open ports */
    char *resources;           /* named resources (resources.h); owned; NULL: not chosen yet */
    Skep__TaskStatus *mounted; /* owned block with only `volumes`; NULL: none were seen */
    bool mounted_is_news;      /* the managers do not know them yet */
    bool held;           /* agentd/networks/overlay manages the interfaces; set by the shell */
    bool image_is_copy;  /* it runs another node's copy, because its pull has failed */
    bool start_noted;    /* the run directory says that it was started during this boot */
    bool login_refused;  /* by the registry, at its last pull */
    bool mounts_refused; /* as in its status */
    bool log_copied, log_failed;   /* agentd/logs has begun a copy, and that has failed */
    uint64_t log_stamp;            /* the start_stamp of the container at that time */
    struct task_entry *next_place; /* next entry in the same list of table.places */
};

struct task_table_object { /* a secret or a config */
    void *message;         /* owned block: Skep__Secret or Skep__Config */
    const char *id;        /* within message */
    uint64_t generation;
};

struct task_table {
    struct task_entry **entries;
    size_t count, capacity;
    size_t orphan_count;                               /* entries that have a container_name */
    struct task_entry *places[TASK_TABLE_PLACE_LISTS]; /* by hash of service and slot */
    struct task_table_object *secrets, *configs;
    size_t secret_count, config_count;
    uint64_t generation;
    bool host_stops; /* the host shuts down, so all tasks stop and none starts */
    bool completing; /* between a complete answer and the last one of its set */
    bool complete;   /* at least one complete set was received */
};

void task_table_deinit(
    struct task_table *r); /* every entry must have been removed or be freed here */

struct task_entry *task_table_find(const struct task_table *r, const char *task_id);
/* A new entry; task_id must be valid and not in use. NULL at TASK_TABLE_TASKS_MAX. The machine is
 * not initialised yet. */
struct task_entry *task_table_add(struct task_table *r, const char *task_id);
/* Adds an entry, like task_table_add(), for a container of this name that was found without a task.
 */
struct task_entry *task_table_add_orphan(struct task_table *r, const char *task_id,
                                         const char *name);
void task_table_remove(struct task_table *r, struct task_entry *en); /* and frees it */

/* Returns whether another task in en's place (the same service name and slot) has a container that
 * is told to stop and may still run. Both would use the same volumes and ports. The managers wait
 * for that stop as well, but not when they gave this node up meanwhile. Also true while the set of
 * wanted tasks is not known yet. Checks only when the next step of en's machine could be a
 * start. */
bool task_table_place_taken(const struct task_table *r, const struct task_entry *en);
/* Returns what the next step of en's machine has to know of its surroundings. */
struct task_inputs task_table_inputs(const struct task_table *r, const struct task_entry *en,
                                     bool leaderless, bool has_requests);
/* Returns whether en's container may still run although its task is no longer wanted. */
bool task_entry_is_leaving(const struct task_entry *en);
/* Tells whether `heir` may take over the stopped container of en. */
bool task_entry_may_bequeath(const struct task_entry *en, const struct task_entry *heir);
/* Tells whether a task of en's service has had a container of the same image on this node. */
bool task_table_has_run_image(const struct task_table *r, const struct task_entry *en);
/* Tells whether a later task has or will get the container of en, which must have an assignment. */
bool task_table_has_heir(const struct task_table *r, const struct task_entry *en);
/* Tells whether the anonymous volumes of en's container stay when that is removed. */
bool task_table_keeps_volumes(const struct task_table *r, const struct task_entry *en);
/* Finds the part of its container's log that is en's; 0 is no limit. The oldest task that is left
 * also has the lines of those before it. */
void task_table_log_span(const struct task_table *r, const struct task_entry *en,
                         int64_t *ret_since_ns, int64_t *ret_until_ns);
/* Takes over the block with the anonymous volumes of en's container; it may be NULL. */
void task_entry_set_mounted(struct task_entry *en, Skep__TaskStatus *mounted);

const Skep__Secret *task_table_secret(const struct task_table *r, const char *id);
const Skep__Config *task_table_config(const struct task_table *r, const char *id);

enum task_table_change_type {
    TASK_TABLE_ADDED,   /* initialise the machine, then tell it what is desired */
    TASK_TABLE_CHANGED, /* tell the machine what is desired */
    TASK_TABLE_GONE,    /* no longer assigned: stop, remove */
};
struct task_table_change {
    enum task_table_change_type type;
    struct task_entry *entry;
};
/* Applies one answer, which is copied. *ret_changes lives in a, in order of task id within each
 * type, additions first. Entries with wrong ids are ignored. */
void task_table_apply(struct task_table *r, const Skep__AssignmentsResponse *resp, struct arena *a,
                      struct task_table_change **ret_changes, size_t *ret_count);
/* The session was lost: the next set will be complete. */
void task_table_expect_complete(struct task_table *r);

/* ---- reports ---- */

/* The machine's status changed at at_ns. */
void task_entry_touch(struct task_entry *en, int64_t at_ns);
/* Fills in the status of one entry, with memory in a. */
void task_table_status(const struct task_entry *en, struct arena *a, Skep__TaskStatus *ret);
/* True when a status waits to be reported and none of it is in flight. */
bool task_table_has_reports(const struct task_table *r);
/* Fills req->updates (memory in a) with at most TASK_TABLE_REPORT_MAX statuses and marks them as in
 * flight. Returns how many. */
size_t task_table_report(struct task_table *r, struct arena *a, Skep__TaskStatusRequest *req);
/* The call ended; ok: the managers know what was sent. Otherwise it will be sent again. */
void task_table_report_done(struct task_table *r, bool ok);

#endif
