/* Hosts whose part in the cluster is decided by membership.h: Raft runs on a node only while
 * that core wants it to. hosts.c is what managerd/host/host.c is in the product, with an identity
 * directory of one certificate; hosts_calls.c answers as managerd/requests does. Operators promote
 * and demote nodes in the store, and managerd/consensus/replica/members.c follows, byte for byte
 * what ships.
 *
 * A slot with Raft's files is `used`, and `up` while Raft runs; its managerd may run without. */
#ifndef SKEP_TEST_SIM_HOSTS_H
#define SKEP_TEST_SIM_HOSTS_H

#include "managerd/consensus/address.h"
#include "managerd/host/core/membership.h"
#include "test/sim/sim.h"

struct sim_host_disk {
    struct membership_certificate identity;
    uint32_t stamp;   /* raised by every change of it */
    uint64_t raft_id; /* of Raft's files; RAFT_NONE: there are none */
    int64_t since_ns; /* they were made */
    uint32_t moves;   /* how often the host has changed its address */
};

struct sim_host {
    struct membership membership;
    struct sim_host_disk disk, backup, twin;
    struct membership_certificate newest, previous; /* that it was given */
    uint32_t stamp_read;
    bool up;          /* managerd */
    bool ending;      /* Raft, by the host's own decision */
    uint64_t life;    /* of managerd */
    uint64_t renewal; /* the number of the call under way */
    uint64_t calls;
    uint32_t wished;                /* in the first: whom the last wish was about */
    uint64_t wished_until_us;       /* in the first: wishes are about the same host until then */
    uint32_t join_next, renew_next; /* which manager is asked next */
    uint64_t lost_id, lost_last;    /* a member whose disk was lost, and what it had acknowledged */
};

/* What hosts ask each other; mem of SIM_EV_HOST. NULL: a host's second is over. */
enum host_call_kind { HOST_CALL_RAFT, HOST_CALL_JOIN, HOST_CALL_RENEW };
struct host_call {
    enum host_call_kind kind;
    bool answer, forwarded;
    uint32_t from, to;
    uint64_t life, number; /* of the host that asks */
    uint64_t raft_id, incarnation;
    bool has_data;                             /* JOIN: asks only whether it is a member */
    struct membership_certificate certificate; /* the caller's; in an answer the new one */
    char address[MANAGER_ADDRESS_MAX];         /* JOIN: the caller's */
    int rc;
};

/* hosts.c */
void sim_hosts_new(struct sim *s);
/* Gives every slot an identity, and starts all hosts. */
void sim_hosts_start(struct sim *s);
struct id sim_host_id(uint32_t node);
/* Writes the address that the host has now. */
void sim_host_address(const struct sim *s, uint32_t node, char ret[MANAGER_ADDRESS_MAX]);
void sim_host_boot(struct sim *s, uint32_t node);
/* Raft of this node has ended. */
void sim_host_ended(struct sim *s, uint32_t node);
void sim_host_event(struct sim *s, const struct sim_event *e);
/* From within Raft. */
void sim_host_configured(struct sim *s, uint32_t node);
void sim_host_removed(struct sim *s, uint32_t node);
/* It stays away. */
void sim_host_lost(struct sim *s, uint32_t node);
/* The nemesis has put the disk back, wiped it, or exchanged it for the twin's. */
void sim_host_restored(struct sim *s, uint32_t node);
void sim_host_wiped(struct sim *s, uint32_t node);
void sim_host_swapped(struct sim *s, uint32_t node);
/* Identity files disappear, and old ones are put back. */
void sim_host_disturb(struct sim *s, uint32_t node);
/* All hosts run, with the newest certificate that they were given. */
void sim_hosts_heal(struct sim *s);
/* Had a member that lost its disk acknowledged this entry? */
bool sim_host_held(const struct sim *s, uint64_t raft_id, uint64_t index);
/* The disk of that member while its host runs on the other one of two, which is another member's;
 * NULL: it is not away. */
const struct sim_disk *sim_host_away(const struct sim *s, uint64_t raft_id);
/* Every host is what the store says that it shall be. */
bool sim_hosts_settled(const struct sim *s, const struct store *store, struct err *e);

/* hosts_calls.c */
void host_call_send(struct sim *s, const struct host_call *c);
/* Answers a call that has arrived. */
void host_call_take(struct sim *s, const struct host_call *c);
/* Does node take a message from this sender? If not, that is told. */
bool sim_host_admits(struct sim *s, uint32_t node, const struct raft_message *m);
/* Tells whether node knows the address at which this member's host is. */
bool sim_host_reaches(struct sim *s, uint32_t node, const struct raft_member *to);
/* Lets node learn the address that a message's sender gave with it. */
void sim_host_learn_address(struct sim *s, uint32_t node, const struct raft_message *m);
/* managerd/consensus/replica/raft_calls.c has answered, by way of link/manager.c. */
struct incoming;
void skep_incoming_done(struct incoming *in, int rc);
/* An operator promotes or demotes somebody. */
void sim_hosts_operate(struct sim *s);

#endif
