/* The target of an HTTP readiness check, and the response that a container sends to it. */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/readiness.h"
#include "common/assert.h"
#include "common/model/ready_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int status = readiness_http_status((const char *)data, size);
    Skep__ReadyCheck m = SKEP__READY_CHECK__INIT;
    struct ready_check c;

    ASSERT(status == -1 || status == 0 || (status >= 200 && status <= 999));
    m.http = xcalloc(1, size + 1);
    memcpy(m.http, data, size);
    if (ready_check_read(&m, &c, NULL) == 0)
        ASSERT(c.port != 0 && c.path[0] == '/' && strpbrk(c.path, " \r\n") == NULL);
    free(m.http);
    return 0;
}
