/* Verifies arbitrary bytes as the backup of a volume, without extracting them. */
#include <sys/mman.h>
#include <unistd.h>

#include "agentd/volumes/tar/tar.h"
#include "common/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int fd = memfd_create("archive", MFD_CLOEXEC);
    struct tar_summary summary;
    struct err e = { 0 };

    ASSERT(fd >= 0 && pwrite(fd, data, size, 0) == (ssize_t)size);
    if (tar_unpack(NULL, fd, &summary, &e) == 0)
        json_decref(summary.labels);
    else
        ASSERT(e.message[0] != '\0');
    (void)close(fd);
    return 0;
}
