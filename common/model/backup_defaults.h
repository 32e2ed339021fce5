/* Defines the settings of backups that apply unless an operator names others. */
#ifndef SKEP_COMMON_MODEL_BACKUP_DEFAULTS_H
#define SKEP_COMMON_MODEL_BACKUP_DEFAULTS_H

#define BACKUP_SCHEDULE_DEFAULT "0 3 * * *"
#define BACKUP_KEEP_DEFAULT "daily=7,weekly=4,monthly=6"

#endif
