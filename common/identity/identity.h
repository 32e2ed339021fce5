/* Stores the host's identity, which managerd and agentd share, in <state-dir>/identity/:
 *
 *   node.pem   certificate chain (leaf first) and private key, 0600, replaced atomically
 *   ca.pem     the cluster's root certificate(s)
 *   managers   known manager addresses, host:port per line
 *   managers.former  those that were known before, the latest first: when none of the others
 * answers, one of them may still know the way. Names that this host joined by are among them
 *   generation highest generation of the cluster that this host has served, missing: none
 *   data-path  address for traffic of overlay networks, missing: as the managers see this host
 *   join-id    names the attempts to join, until one has succeeded
 *
 * The directory is ours and 0700; a symlink, a foreign owner or open modes are refused. Loop
 * thread. */
#ifndef SKEP_COMMON_IDENTITY_IDENTITY_H
#define SKEP_COMMON_IDENTITY_IDENTITY_H

#include "common/err.h"
#include "common/mem.h"
#include "common/tls/tls.h"
#include "common/tls/x509.h"

enum { IDENTITY_MANAGERS_MAX = 32, IDENTITY_ADDRESS_CHARS_MAX = 127, IDENTITY_JOIN_ID_CHARS = 32 };

struct identity {
    struct tls_identity tls; /* node, cluster, role, expiry: from the certificate */
    int64_t not_before_ns;
    struct x509_roots roots; /* what it stands on */
    char *node_pem;          /* chain and key */
    char *root_ca_pem;
    char *managers[IDENTITY_MANAGERS_MAX];
    size_t manager_count;
    char *former[IDENTITY_MANAGERS_MAX];
    size_t former_count;
    uint64_t generation;
    char *data_path; /* an IP address or "" */
    uint64_t stamp;  /* identity_stamp() before the reading, so that no later change is missed */
};

/* -ERR_NOT_FOUND: this host belongs to no cluster. An expired certificate loads (renewal and the
 * error message need it). */
int identity_load(const char *state_dir, struct identity **ret, struct err *e) MUST_CHECK;
void identity_free(struct identity *id);
/* Checks an issued certificate before it replaces the current one: it chains to the root, is valid
 * now by this host's clock, and matches the key. */
int identity_check(const char *node_pem, const char *root_ca_pem, struct err *e) MUST_CHECK;
/* Writes node.pem and ca.pem durably, ca.pem first. */
int identity_save(const char *state_dir, const char *node_pem, const char *root_ca_pem,
                  struct err *e) MUST_CHECK;
/* Gives the random ID that this host sends in all attempts to join, and stores a new one durably.
 * The attempts thus make one node and use a limited token once, even across a power cut.
 * Returns 1 if the ID is new. */
int identity_join_id(const char *state_dir, char ret[IDENTITY_JOIN_ID_CHARS + 1],
                     struct err *e) MUST_CHECK;
void identity_forget_join_id(const char *state_dir);
/* Returns manager address n, wrapping around: current managers first, then former ones. NULL if
 * none is known. */
const char *identity_manager(const struct identity *id, size_t n);
/* Saves the managers' addresses; those that drop out of the list become former ones. Save the first
 * list before the identity, so that a process waiting for node.pem finds it. */
int identity_save_managers(const char *state_dir, char *const *addresses, size_t count,
                           struct err *e) MUST_CHECK;
/* Saves the data path address given to swarm init or join; "" removes it. Call it before the
 * identity is saved. */
int identity_save_data_path(const char *state_dir, const char *address, struct err *e) MUST_CHECK;
int identity_save_generation(const char *state_dir, uint64_t generation, struct err *e) MUST_CHECK;
/* The host leaves: the whole directory goes. Missing is success. */
int identity_remove(const char *state_dir, struct err *e) MUST_CHECK;
/* Differs whenever node.pem was replaced, appeared or went (inode and times hashed); 0 = none. */
uint64_t identity_stamp(const char *state_dir);

#endif
