/* Reads and writes the headers of the plain tar archives that engines exchange. The layers inside
 * stay opaque. libarchive would add its XML and Unicode libraries to every idle agent. Pure. */
#ifndef SKEP_COMMON_IMAGE_TAR_H
#define SKEP_COMMON_IMAGE_TAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TAR_BLOCK = 512, TAR_NAME_BYTES = 100 };
struct tar_header {
    char name[TAR_NAME_BYTES + 1], link[TAR_NAME_BYTES + 1];
    char type;
    uint64_t size;
};
/* Returns false for a block that is no header, such as the zeros at the end. */
bool tar_parse(const char block[TAR_BLOCK], struct tar_header *ret);
void tar_format(const char *name, uint64_t size, char ret[TAR_BLOCK]);
/* Returns the number of zeros that follow a file of this size. */
size_t tar_padding(uint64_t size);

#endif
