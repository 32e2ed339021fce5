#include "common/image/tar.h"

#include <stdio.h>
#include <string.h>

enum { MODE_AT = 100, SIZE_AT = 124, SIZE_BYTES = 12, SUM_AT = 148, SUM_BYTES = 8 };
enum { TYPE_AT = 156, LINK_AT = 157, MAGIC_AT = 257, BINARY = 0x80 };

static unsigned checksum(const char block[TAR_BLOCK])
{
    unsigned sum = 0;

    for (size_t i = 0; i < TAR_BLOCK; i++)
        sum += i >= SUM_AT && i < SUM_AT + SUM_BYTES ? ' ' : (unsigned char)block[i];
    return sum;
}

static uint64_t number(const char *field, size_t size)
{
    bool binary = ((unsigned char)field[0] & BINARY) != 0;
    uint64_t value = 0;

    for (size_t i = binary ? 1 : 0; i < size; i++) {
        if (binary)
            value = value << 8 | (unsigned char)field[i];
        else if (field[i] >= '0' && field[i] <= '7')
            value = value << 3 | (unsigned)(field[i] - '0');
    }
    return value;
}

bool tar_parse(const char block[TAR_BLOCK], struct tar_header *ret)
{
    if (number(block + SUM_AT, SUM_BYTES) != checksum(block))
        return false;
    *ret =
        (struct tar_header){ .type = block[TYPE_AT], .size = number(block + SIZE_AT, SIZE_BYTES) };
    memcpy(ret->name, block, TAR_NAME_BYTES);
    memcpy(ret->link, block + LINK_AT, TAR_NAME_BYTES);
    return true;
}

void tar_format(const char *name, uint64_t size, char ret[TAR_BLOCK])
{
    memset(ret, 0, TAR_BLOCK);
    (void)snprintf(ret, TAR_NAME_BYTES, "%s", name);
    memcpy(ret + MODE_AT, "0000644", sizeof("0000644"));
    ret[SIZE_AT] = (char)BINARY; /* GNU's form, which has no limit of 8 GB */
    for (size_t i = 0; i < sizeof(size); i++)
        ret[SIZE_AT + SIZE_BYTES - 1 - i] = (char)(size >> (8 * i));
    ret[TYPE_AT] = '0';
    memcpy(ret + MAGIC_AT, "ustar  ", sizeof("ustar  "));
    (void)snprintf(ret + SUM_AT, SUM_BYTES, "%06o", checksum(ret) & 0777777);
}

size_t tar_padding(uint64_t size)
{
    return (size_t)((TAR_BLOCK - size % TAR_BLOCK) % TAR_BLOCK);
}
