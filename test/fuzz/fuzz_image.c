/* An exported image, an image's configuration and the answer to a load: nothing crashes, and the
 * layers of an accepted archive lie inside it. */
#include <sys/mman.h>
#include <unistd.h>

#include "agentd/images/sharing/internal.h"
#include "common/assert.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE char *text = xstrndup((const char *)data, size);
    json_t *config = docker_json_parse((const char *)data, size, NULL);
    char hex[IMAGE_HEX_CHARS + 1], id[IMAGE_LOADED_BYTES_MAX];
    int fd = memfd_create("export", MFD_CLOEXEC);
    struct export x;

    image_digest(config, hex);
    json_decref(config);
    ASSERT(image_loaded(text, id, NULL) < 0 || id[0] != '\0');
    ASSERT(write(fd, data, size) == (ssize_t)size);
    if (export_open(&x, fd, NULL) < 0)
        return 0;
    for (size_t i = 0; i < x.layer_count; i++)
        ASSERT(x.layers[i].offset + x.layers[i].size <= size);
    export_deinit(&x);
    return 0;
}
