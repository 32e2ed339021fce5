/* Decides what this host is in the cluster: whether it takes part in Raft, when it asks for another
 * certificate, and which managers it believes when they say that it was demoted. Pure. The shell
 * (managerd/host/host.c) reads the identity directory, carries out the effects and reports their
 * results.
 *
 *   OUT      a manager's certificate; Raft data on the disk         -> ACTIVE
 *   OUT      a manager's certificate; no data                       -> JOINING
 *   OUT      a manager's certificate; the data is sealed            -> LOCKED
 *   JOINING  Raft's configuration names this host                   -> ACTIVE
 *   LOCKED   `ctl swarm unlock`                                     -> ACTIVE
 *   each     removed from Raft; a worker's certificate, or none     -> OUT
 *
 * Roles come from certificates alone. When other managers say that this host is no manager any
 * more, it asks for a new certificate and takes the role that this one names. */
#ifndef SKEP_MANAGERD_HOST_CORE_MEMBERSHIP_H
#define SKEP_MANAGERD_HOST_CORE_MEMBERSHIP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/id.h"

enum {
    MEMBERSHIP_ADDRESS_BYTES = 128,
    MEMBERSHIP_RETRY_MS = 10 * 1000,         /* after a failed start: port taken, disk full */
    MEMBERSHIP_RENEW_RETRY_MS = 1000,        /* between attempts to renew a manager's certificate */
    MEMBERSHIP_ROLE_INTERVAL_MS = 10 * 1000, /* between renewals of a worker's: was it promoted? */
    MEMBERSHIP_YOUNG_MS = 30 * 1000,         /* a host this young may have missed a new cluster */
    MEMBERSHIP_LEADERLESS_MS = 5000,         /* longer than any election */
    MEMBERSHIP_EXPELLED_MS = 3000,           /* how long a leader's "not a member" counts */
    MEMBERSHIP_DEMOTER_TRIES = 5,            /* then it asks any manager for the certificate */
};

enum membership_phase {
    MEMBERSHIP_OUT,
    MEMBERSHIP_JOINING,
    MEMBERSHIP_LOCKED,
    MEMBERSHIP_ACTIVE,
};

enum membership_role { MEMBERSHIP_NOBODY, MEMBERSHIP_WORKER, MEMBERSHIP_MANAGER };

/* A certificate. Valid from from_ns until before until_ns, by the wall clock. */
struct membership_certificate {
    enum membership_role role;
    struct id node;
    int64_t issued_ns, from_ns, until_ns, renew_at_ns;
};

enum membership_event_type {
    MEMBERSHIP_EV_TICK,       /* every second, and when something happened */
    MEMBERSHIP_EV_READ,       /* the identity directory was read: rc, certificate */
    MEMBERSHIP_EV_STARTED,    /* this host has tried to take part: rc, member, locked */
    MEMBERSHIP_EV_STOPPED,    /* an operator's call ended its part in Raft */
    MEMBERSHIP_EV_CONFIGURED, /* Raft's configuration names this host */
    MEMBERSHIP_EV_REMOVED,    /* Raft's configuration does not name it any more */
    MEMBERSHIP_EV_ANSWERED,   /* another manager refused a message: rc, address */
    MEMBERSHIP_EV_RENEWED,    /* a renewal ended: rc */
    MEMBERSHIP_EV_GIVEN,      /* an operator's call made or removed the identity: certificate */
};

/* Describes the host and the cluster at an event, as the shell sees them. */
struct membership_view {
    uint64_t now_ms;
    int64_t wall_ns;
    bool identity_changed; /* the identity directory has changed since it was read */
    bool data;             /* the disk has Raft data, … */
    int64_t data_since_ns; /* … which is as old as this */
    bool busy;             /* an operator's init, join or leave is under way */
    bool agent;            /* agentd runs here, and renews a worker's certificate */
    bool member;           /* Raft's configuration names this host */
    bool leader;           /* Raft has a leader, … */
    bool leader_known;     /* … whose address is known, and who is still heard */
    bool worker;           /* the store: this node is a worker, … */
    bool worker_wished;    /* … or is to become one */
    bool roots_wanted;     /* the cluster wants certificates of another root CA */
    bool fenced;           /* the disk was set back or is a copy: this member does not vote */
};

struct membership_event {
    enum membership_event_type type;
    struct membership_view view;
    int rc;                                           /* 0 or -ERR_* */
    const struct membership_certificate *certificate; /* READ, GIVEN */
    const char *address;                              /* ANSWERED; "": unknown */
    bool member, locked;                              /* STARTED */
};

enum membership_start { MEMBERSHIP_STAY, MEMBERSHIP_EXISTING, MEMBERSHIP_JOIN };

struct membership_effects {      /* in this order */
    const char *reason;          /* for the log, when stop is set */
    bool stop;                   /* closes listeners and Raft */
    bool wipe;                   /* removes Raft's data */
    bool adopt;                  /* uses the identity that was read; after -ERR_NOT_FOUND: none */
    bool old_identity;           /* logs that somebody put an old worker's identity back */
    bool other_identity;         /* logs that the directory has another node's identity */
    bool read;                   /* reads the identity directory: READ follows */
    enum membership_start start; /* takes part in Raft: STARTED follows */
    bool ask;                    /* asks a manager to add this host, or whether it is a member */
    bool renew;                  /* asks for a certificate: RENEWED follows */
    const char *renew_from;      /* the manager to ask; "": any. Valid until the next step */
};

struct membership {
    enum membership_phase phase;
    struct membership_certificate certificate;
    bool removed; /* Raft has removed this host; the next tick acts on it */
    bool expired; /* the certificate has expired: takes no part */
    bool demoted; /* was demoted, so it wants a new certificate, … */
    char demoted_by[MEMBERSHIP_ADDRESS_BYTES]; /* … from the manager that said so; "": from any */
    uint64_t active_ms;                        /* since when this host takes part */
    uint64_t leaderless_ms;                    /* since when there is no leader; 0: there is one */
    uint64_t expelled_ms;                      /* when a leader last said "not a member" */
    uint64_t turned_away_ms;                   /* when a manager last said that, or "no manager" */
    uint64_t retry_ms;                         /* when to try again to take part; 0: not needed */
    bool renewing;
    uint64_t renew_retry_ms;
    uint32_t renew_failures; /* in a row */
};

void membership_step(struct membership *s, const struct membership_event *ev,
                     struct membership_effects *ret_fx);

/* Tells whether this host runs Raft: JOINING or ACTIVE. */
bool membership_takes_part(const struct membership *s);
/* Tells whether this host has a certificate that is valid now. */
bool membership_certificate_valid(const struct membership *s, int64_t wall_ns);
/* Tells whether this host is to become a worker and has no leader. The other managers may have
 * removed it from Raft before the log entry that says so arrived here. */
bool membership_let_go(const struct membership *s, const struct membership_view *v);
/* Tells whether this host has had no leader for longer than an election takes. */
bool membership_is_lost(const struct membership *s, uint64_t now_ms);
/* Tells whether another manager has lately answered that this host is none. */
bool membership_is_turned_away(const struct membership *s, uint64_t now_ms, uint32_t election_ms);
/* Tells whether this host has asked the others for their votes, and they have had time to turn it
 * away. Until then, its own demotion looks like a lost majority. `stood` says that it was a
 * candidate in the present term. */
bool membership_has_asked(const struct membership *s, uint64_t now_ms, uint32_t election_ms,
                          bool stood);

#endif
