/* Reads time zones from this host's tzdata. */
#ifndef SKEP_MANAGERD_CONSENSUS_ZONE_FILE_H
#define SKEP_MANAGERD_CONSENSUS_ZONE_FILE_H

#include "managerd/model/cron/zone.h"

/* Reads the file each time, so an update of tzdata needs no restart. "" and "UTC" need no file. */
zone_load_fn zone_file_load;

#endif
