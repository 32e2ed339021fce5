/* Keeps small files in managerd's state directory, beside the identity and Raft's data: this
 * manager's addresses, the time of the last backup, and a mark while an init is under way. */
#ifndef SKEP_MANAGERD_HOST_LOCAL_STATE_H
#define SKEP_MANAGERD_HOST_LOCAL_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "managerd/consensus/address.h"

/* Saves the addresses that the next start listens on and advertises. */
int state_save_addresses(const char *state_dir, const char *listen, const char *advertise,
                         struct err *e) MUST_CHECK;
/* Reads the saved addresses, which may be "". Returns false when there are none. */
bool state_load_addresses(const char *state_dir, char ret_listen[MANAGER_ADDRESS_MAX],
                          char ret_advertise[MANAGER_ADDRESS_MAX]);
/* Removes the saved addresses when the host leaves its cluster. */
int state_remove_addresses(const char *state_dir, struct err *e) MUST_CHECK;

/* Marks on the disk that an init is under way. After a crash, an identity without Raft data is then
 * removed. */
int state_begin_init(const char *state_dir, struct err *e) MUST_CHECK;
void state_end_init(const char *state_dir);
bool state_has_init(const char *state_dir);

/* Stores when the cluster was last backed up through this manager. Safe on any thread. */
void state_save_backup_time(const char *state_dir, const char *cluster_id, int64_t created_ns);
/* Reads the time of that backup; 0: never, or of another cluster. */
int64_t state_backup_time(const char *state_dir, const char *cluster_id);

#endif
