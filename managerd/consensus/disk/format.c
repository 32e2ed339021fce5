#include "managerd/consensus/disk/format.h"

#include "common/bytes.h"
#include "common/crc32c.h"

int format_check(uint32_t format, uint32_t newest)
{
    if (format == 0)
        return -ERR_CORRUPT;
    return format <= newest ? 0 : -ERR_UNSUPPORTED;
}

void format_finish_header(uint8_t *mem, size_t size, const char magic[8], uint32_t format)
{
    memcpy(mem, magic, 8);
    put_u32(mem + 8, format);
    put_u32(mem + size - 4, crc32c(0, mem, size - 4));
}

int format_check_header(const uint8_t *mem, size_t size, const char magic[8], uint32_t newest)
{
    if (memcmp(mem, magic, 8) != 0 || get_u32(mem + size - 4) != crc32c(0, mem, size - 4))
        return -ERR_CORRUPT;
    return format_check(get_u32(mem + 8), newest);
}

int format_newer(const struct disk *d, const char *name, struct err *e)
{
    return err_set(e, ERR_UNSUPPORTED, "%s/%s was written by a newer version; upgrade managerd",
                   disk_path(d), name);
}
