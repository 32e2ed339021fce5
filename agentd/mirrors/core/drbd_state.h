/* Reads the state of one device from the text of /proc/drbd, as DRBD 8.4 writes it. Pure. */
#ifndef SKEP_AGENTD_MIRRORS_CORE_DRBD_STATE_H
#define SKEP_AGENTD_MIRRORS_CORE_DRBD_STATE_H

#include <stdbool.h>
#include <stdint.h>

enum drbd_link {
    DRBD_OFF,     /* it neither calls nor listens */
    DRBD_WAITING, /* for the peer */
    DRBD_SYNCING,
    DRBD_CONNECTED,
};

enum drbd_disk {
    DRBD_UNKNOWN,
    DRBD_DISKLESS, /* or Failed */
    DRBD_PARTIAL,  /* Inconsistent or Outdated */
    DRBD_CONSISTENT,
    DRBD_UP_TO_DATE,
};

struct drbd_state {
    bool exists;
    bool primary, peer_primary;
    bool suspended; /* I/O waits */
    bool verifying;
    enum drbd_link link;
    enum drbd_disk disk, peer_disk;
    uint64_t unsynced_bytes;
    uint64_t written_kib;    /* to its own disk; it wraps around */
    uint64_t read_kib;       /* from it, likewise */
    uint64_t local_requests; /* that wait for its own disk; 0 if they may wait for the peer */
};

/* Returns all zeroes if the text has no such device. */
struct drbd_state drbd_state_parse(const char *text, uint32_t minor);
/* Tells whether the text has a device with a minor from first to first + count - 1. */
bool drbd_state_has_any(const char *text, uint32_t first, uint32_t count);

#endif
