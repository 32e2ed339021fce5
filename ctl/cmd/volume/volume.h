/* Declares what the volume commands share with each other and with other groups. */
#ifndef SKEP_CTL_CMD_VOLUME_VOLUME_H
#define SKEP_CTL_CMD_VOLUME_VOLUME_H

#include "ctl/cmd/cmd.h"

/* Prints the volumes that these services claim, as `volume ls` does. Returns the exit status. */
int volume_ls_of(struct ctl *c, const struct objects *services);

#endif
