/* Lets managerd tell the agentd of its own host how to reach it there. The address that a manager
 * advertises may work only from outside (NAT), or not at all any more (DHCP). The two addresses are
 * in a file in the run directory for as long as the manager listens. */
#ifndef SKEP_COMMON_IDENTITY_LOCAL_MANAGER_H
#define SKEP_COMMON_IDENTITY_LOCAL_MANAGER_H

#include "common/identity/identity.h"

struct local_manager { /* both HOST:PORT; both "" if this host has no manager */
    char advertised[IDENTITY_ADDRESS_CHARS_MAX + 1];
    char local[IDENTITY_ADDRESS_CHARS_MAX + 1];
};

int local_manager_publish(const char *run_dir, const char *advertised, const char *local,
                          struct err *e) MUST_CHECK;
void local_manager_withdraw(const char *run_dir);
struct local_manager local_manager_read(const char *run_dir);

#endif
