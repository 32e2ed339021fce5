/* Checks the format number that follows the magic in every file that this folder writes. A reader
 * knows every format that was ever released, tells a newer one from damage, and says so. To add a
 * format, raise that file's newest number, keep the code that reads the old ones, and write the new
 * one only in clusters of a feature level whose managers all know it (member.level;
 * managerd/store/levels.h). test/data/v<N> holds what each release has written. */
#ifndef SKEP_MANAGERD_CONSENSUS_DISK_FORMAT_H
#define SKEP_MANAGERD_CONSENSUS_DISK_FORMAT_H

#include <stdint.h>

#include "managerd/consensus/disk/disk.h"

/* Returns 0 for a known format, -ERR_UNSUPPORTED for a newer one, -ERR_CORRUPT for an invalid
 * one. */
int format_check(uint32_t format, uint32_t newest) MUST_CHECK;
/* Completes a header of size bytes: the magic, the format, and a CRC-32C in the last four. */
void format_finish_header(uint8_t *mem, size_t size, const char magic[8], uint32_t format);
/* Checks these three, with the results of format_check(). */
int format_check_header(const uint8_t *mem, size_t size, const char magic[8],
                        uint32_t newest) MUST_CHECK;
/* Sets e to say which file is newer than this program, and what to do. Returns -ERR_UNSUPPORTED. */
int format_newer(const struct disk *d, const char *name, struct err *e);

#endif
