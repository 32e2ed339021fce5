/* Decides which files of a copy are certainly unchanged at the source.
 *
 * rsync skips a file whose size and modification time are equal on both sides. That misses a write
 * within the same clock tick as the last copy, a program that restores the time, and folders that
 * change places. Reading every file instead would make each pause as long as the volume is big.
 *
 * So the source sends a stamp for each regular file, made of its inode and its change time, which
 * no program can set. The target keeps the stamps of its last pass, and has rsync compare the
 * content of every file whose stamp is new or different.
 *
 * A large folder has a stamp too, made of those of everything in it. While that stays the same,
 * rsync need not enter the folder. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_STAMPS_H
#define SKEP_AGENTD_VOLUMES_COPY_STAMPS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "common/err.h"

enum { STAMPS_MAX = 1 << 20 }; /* 16 bytes of memory each; further files are always compared */

struct stamps;

/* Returns the stamp of a file, or 0 if it changed so shortly before since_ns, or after it, that a
 * further change could leave the same stamp. */
uint64_t stamp_of(const struct stat *st, int64_t since_ns);

/* Tells whether, on the file system of fd, a write through mmap after a sync changes the stamp. */
bool stamps_show_writes(int fd);

/* Tells whether that file system is known to give every change a new stamp, also over days. */
bool stamps_last(int fd);

/* Returns a folder's stamp with that of one more of its entries in it. */
uint64_t stamp_include(uint64_t folder_stamp, uint64_t stamp, const struct stat *st);

/* Loads the stamps of the last pass from `path`, if it exists, and begins those of a new pass. */
struct stamps *stamps_open(const char *path, struct err *e);
void stamps_free(struct stamps *s);
int stamps_add(struct stamps *s, uint64_t path_hash, uint64_t stamp, struct err *e) MUST_CHECK;
/* Tells whether the file was added with the same stamp as in the last pass. */
bool stamps_unchanged(const struct stamps *s, uint64_t path_hash);
/* Replaces the stamps of the last pass. The files that they describe must be on disk before. */
int stamps_commit(struct stamps *s, struct err *e) MUST_CHECK;

#endif
