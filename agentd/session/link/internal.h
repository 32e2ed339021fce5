/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_SESSION_LINK_INTERNAL_H
#define SKEP_AGENTD_SESSION_LINK_INTERNAL_H

#include "agentd/session/host_usage.h"
#include "agentd/session/link/link.h"
#include "agentd/session/core/session.h"
#include "common/identity/local_manager.h"
#include "common/prng.h"

struct connection {
    struct rpc_client *client; /* NULL: none */
    uint64_t epoch;            /* the connection's number: answers with another are ignored */
    uint64_t described_seq;    /* description_seq that this manager has; 0 = none */
};
struct link {
    struct agent *ag;
    struct host_usage usage;
    struct session session;
    struct prng prng;
    struct loop_timer timer;
    struct connection connection; /* the session's connection */
    struct connection tries[SESSION_TRIES_MAX];
    uint64_t epoch; /* number of the newest connection */
    struct local_manager own_manager;
    char boot_id[40];
    uint64_t fingerprint;
    bool started; /* the host has an identity */
    bool booted;  /* see link_host_booted() */
    bool renewing;
    uint64_t renew_at_ms; /* 0 = not planned; UINT64_MAX: done, the new one is being loaded */
};

/* link.c */
void link_set_managers(struct link *l);
/* Notes, also for later agents, that a leader has heard of this boot. */
void link_boot_told(struct link *l);

/* answers.c */
/* Acts on a manager's answer and fills in ev for the session's machine. */
void answers_take(struct link *l, const ProtobufCMessage *m, struct session_event *ev);

/* renewal.c */
/* Plans the renewal of the certificate for a random time between half and four fifths of its life.
 */
void renewal_plan(struct link *l);
void renewal_check(struct link *l, uint64_t now_ms);

#endif
