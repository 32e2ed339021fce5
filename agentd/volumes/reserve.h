/* Keeps some blocks and inodes for Skep's own steps, so that a volume can be set aside and brought
 * back on a full disk. They are files in the folder of all copies, because ext4 reserves no inodes,
 * and lets containers that run as root use its reserved blocks. The functions block; any thread. */
#ifndef SKEP_AGENTD_VOLUMES_RESERVE_H
#define SKEP_AGENTD_VOLUMES_RESERVE_H

/* Takes as much of the missing reserve as the disk has, unless a step is using it. */
void reserve_fill(const char *copies);
/* Frees the reserve if the disk is full. Returns a descriptor for CLEANUP_RESERVE, which takes back
 * what the step has left over. */
int reserve_use(const char *copies);
void reserve_cleanup(const int *fd);
#define CLEANUP_RESERVE __attribute__((cleanup(reserve_cleanup), unused))

#endif
