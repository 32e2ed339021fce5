/* Runs the agent's side of its session with the managers: decides which manager to talk to, when to
 * register, beat, ask and report, and how long to wait after a failure. The shell makes the calls
 * and tells how they ended. Pure: time and randomness come in with the event.
 *
 *   IDLE --managers known--> WAIT --back-off over--> OPENING --SESSION ok--> LIVE
 *   OPENING --every try failed--> WAIT (another manager, back-off doubles)
 *   LIVE --failure--> WAIT, or OPENING when others are being asked already
 *
 * A host that has lost power refuses no connection: it is silent, and looks like a slow one. So the
 * agent never waits for one manager alone. After SESSION_LATE_MS without an answer it keeps
 * waiting, but also asks another manager for a session (a try, on a connection of its own); the
 * first session to open wins. A session whose heartbeat is overdue stays as it is until then: only
 * the leader opens sessions, so a new one proves that the old leader no longer leads.
 *
 * A leader that is only slow keeps its session for SESSION_PATIENCE_MS, and gets further heartbeats
 * meanwhile. A manager that names it as the leader becomes the witness: it is asked again over the
 * same connection, and no other follower is. The leader itself gets one more connection, in case
 * the session's is broken.
 *
 * A registration replaces the session at its leader and cannot be taken back. So while there is a
 * session, a try first sends its heartbeat (a probe). A leader that does not know the session gets
 * the registration at once. If it does, and the session's connection stays silent for another
 * SESSION_OVERTAKEN_MS, that connection is broken: the agent drops the session and then registers.
 *
 * Thousands of agents come to a new leader one after another, over the return_ms that the last one
 * named. At once, their handshakes would all be late, and so would those of every further attempt.
 *
 * While LIVE at most one call of each kind is in flight, except for overdue heartbeats. Losing
 * every manager stops nothing.
 *
 * Removal: when a manager answers that this node was removed, the session ends and the shell stops
 * all tasks. The agent then asks only every SESSION_REMOVED_MS, because a cluster that is restored
 * from an earlier backup has the node again.
 *
 * Generations: `swarm init --force-new-cluster` raises the cluster's. An agent that has seen a
 * newer generation does not go back to managers of an older one, which may still be alive behind a
 * partition. */
#ifndef SKEP_AGENTD_SESSION_CORE_SESSION_H
#define SKEP_AGENTD_SESSION_CORE_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/session/core/remotes.h"
#include "common/prng.h"

enum {
    SESSION_ID_BYTES_MAX = 64,
    SESSION_TRIES_MAX = 3,        /* managers that are asked for a session at a time */
    SESSION_LATE_MS = 1500,       /* until an answer is overdue */
    SESSION_OVERTAKEN_MS = 500,   /* lets TCP repeat a lost packet */
    SESSION_CALL_MS = 5000,       /* first deadline of SESSION; doubles with each timeout */
    SESSION_ALONE_MS = 10000,     /* of silence, until the agent acts as if it had no leader */
    SESSION_PATIENCE_MS = 120000, /* how late an answer within a session may be */
    SESSION_WAIT_MS = 300000,     /* what blocking queries ask the manager to wait */
    SESSION_BACKOFF_MS_FIRST = 100,
    SESSION_BACKOFF_MS_MAX = 4000, /* or twice return_ms */
    SESSION_RETURN_MS_MAX = 60000,
    SESSION_AGAIN_MS_FIRST = 100, /* until a manager without a leader is asked again; doubles */
    SESSION_AGAIN_MAX = 6,        /* limit of those repeats; an election takes less */
    SESSION_REDIRECTS_MAX = 4,    /* in a row, then back off */
    SESSION_REPORT_MS = 2,        /* the first report waits this long for simultaneous ones */
    SESSION_COALESCE_MS = 50,     /* reports gather this long */
    SESSION_RETRY_MS = 1000,      /* until a refused call is repeated, at most; doubles */
    SESSION_APPLY_MS = 1500,      /* the longest wait for SESSION_EV_APPLIED */
    SESSION_REMOVED_MS = 30000,   /* between the attempts of a node that was removed */
};

enum session_phase { SESSION_IDLE, SESSION_WAIT, SESSION_OPENING, SESSION_LIVE };

enum session_call {
    SESSION_CALL_OPEN,
    SESSION_CALL_BEAT,
    SESSION_CALL_ASSIGNMENTS,
    SESSION_CALL_REPORT,
    SESSION_CALL_LOGS,
    SESSION_CALL_NETWORKS,
    SESSION_CALL_COUNT,
};

enum session_event_type {
    SESSION_EV_MANAGERS, /* the list of managers changed; see addresses and former */
    SESSION_EV_STOP,     /* no identity any more: back to IDLE */
    SESSION_EV_TIMER,
    SESSION_EV_DONE,     /* call ended with rc; see the fields below */
    SESSION_EV_REPORTS,  /* there are statuses to report */
    SESSION_EV_DESCRIBE, /* the node's description changed: beat at once */
    SESSION_EV_APPLIED,  /* the last answer to NETWORKS has taken effect */
};

struct session_event {
    enum session_event_type type;
    uint64_t now_ms;
    struct prng *prng;
    const char *const *addresses; /* MANAGERS: the current managers */
    size_t address_count;
    const char *const *former; /* MANAGERS: the former managers */
    size_t former_count;
    enum session_call call;     /* DONE */
    size_t try;                 /* DONE of OPEN */
    int rc;                     /* DONE: 0 or -ERR_* */
    const char *leader_address; /* DONE with NOT_LEADER; "" when unknown */
    bool removed;               /* DONE: an authenticated manager says that the node was removed */
    const char *session_id;     /* DONE of OPEN */
    uint64_t generation;        /* MANAGERS: as remembered; DONE of OPEN: the manager's */
    uint32_t heartbeat_ms;      /* DONE of OPEN and BEAT */
    uint32_t return_ms;         /* likewise */
    uint64_t token;             /* DONE of ASSIGNMENTS, LOGS and NETWORKS */
    bool more;                  /* DONE of REPORT: more waits */
    bool beat;                  /* DONE of ASSIGNMENTS: the manager wants a heartbeat now */
    bool applying;              /* DONE of NETWORKS: SESSION_EV_APPLIED will follow */
    uint32_t gather_ms; /* DONE of ASSIGNMENTS: how long the next query may wait for a report */
};

/* What the shell does with a try. */
enum session_act {
    SESSION_KEEP,
    SESSION_CONNECT, /* open a new connection to the try's address and ask for a session */
    SESSION_ASK,     /* ask again over the try's connection */
    SESSION_ADOPT,   /* make the try's connection the session's */
    SESSION_CLOSE,
};

struct session_effects { /* in this order */
    bool drop;           /* cancel the session's calls and close its connection */
    enum session_act tries[SESSION_TRIES_MAX];
    bool start[SESSION_CALL_COUNT]; /* calls to start; never OPEN */
    uint64_t timer_at_ms;           /* 0 = none */
    bool removed;                   /* stop all tasks; set once per removal */
};

struct session_try {
    char address[REMOTES_ADDRESS_BYTES_MAX]; /* "": unused slot */
    bool asking;                             /* the try's call is in flight */
    uint64_t again_ms;                       /* when to ask again, unless `asking` */
    uint32_t again_count;
    bool witness; /* it last named a leader whose answer is awaited */
    bool probing; /* the shell sends a heartbeat, and reports only its rc as that of OPEN */
    enum { SESSION_PROBE_NONE, SESSION_PROBE_ACCEPTED, SESSION_PROBE_STALE } probe_result;
};

struct session {
    enum session_phase phase;
    struct remotes remotes;
    char address[REMOTES_ADDRESS_BYTES_MAX];  /* of the manager in use or tried last */
    char redirect[REMOTES_ADDRESS_BYTES_MAX]; /* the manager to try next; "": any */
    uint32_t redirects;
    char silent[REMOTES_ADDRESS_BYTES_MAX]; /* the last manager that did not answer */
    uint64_t silent_ms;                     /* when that was noticed */
    struct session_try tries[SESSION_TRIES_MAX];
    uint64_t next_try_ms;
    uint32_t timeouts; /* of tries, since a leader last answered */
    char id[SESSION_ID_BYTES_MAX];
    uint32_t backoff_ms;
    uint32_t return_ms;                   /* 0: the cluster is small */
    char lost[REMOTES_ADDRESS_BYTES_MAX]; /* in a large one: closed the session's connection */
    bool lost_tried;                      /* and has not opened another one since */
    uint64_t wait_until_ms;
    bool in_flight[SESSION_CALL_COUNT];
    uint64_t due_ms[SESSION_CALL_COUNT]; /* while LIVE: when to start; UINT64_MAX = not wanted */
    uint64_t beat_ms;                    /* when the last heartbeat was sent */
    uint64_t quiet_ms; /* since when a heartbeat is out and nothing has arrived; 0: none is */
    bool excused;      /* quiet_ms was moved because this agent ran late */
    uint64_t wake_ms;  /* the timer that was last asked for */
    uint32_t refusals[SESSION_CALL_COUNT]; /* in a row */
    uint64_t report_ms;                    /* when the last report was sent */
    uint32_t heartbeat_ms;
    uint64_t assignments_token, logs_token, networks_token;
    bool networks;       /* this node asks for NETWORKS; set by the owner while not LIVE */
    uint64_t generation; /* highest seen */
    bool removed;        /* a manager has said so, and no session has opened since */
};

void session_step(struct session *s, const struct session_event *ev,
                  struct session_effects *ret_fx);
/* Returns the deadline for a call that starts now. */
uint32_t session_deadline_ms(const struct session *s, enum session_call call);
/* Returns whether there is a session whose leader has not been silent for SESSION_ALONE_MS. */
bool session_has_leader(const struct session *s, uint64_t now_ms);

#endif
