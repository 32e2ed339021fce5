/* Lines of HAProxy's log. Nothing crashes, every text is printable, no query is kept, and a small
 * log takes them all while it is read. */
#include <stdlib.h>
#include <string.h>

#include "agentd/https/core/request_line.h"
#include "agentd/https/core/request_log.h"
#include "common/assert.h"

enum { LOG_BYTES = 2048 };

static void check(const struct proxy_request *r)
{
    const char *texts[] = {
        r->service_id, r->task_address, r->client, r->method, r->name, r->path
    };

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        for (const char *c = texts[i]; *c != '\0'; c++)
            ASSERT(*c > ' ' && *c <= '~');
    }
    ASSERT(strpbrk(r->path, "?#") == NULL && strchr(r->name, '@') == NULL);
    ASSERT(r->service_id[0] == '\0' || id_valid(r->service_id));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_ARENA struct arena a = { 0 };
    CLEANUP_FREE char *text = xstrndup((const char *)data, size);
    Skep__LogSubscription *m = MESSAGE_NEW(&a, log_subscription);
    struct request_log *log = request_log_new(LOG_BYTES);

    m->requests = MESSAGE_NEW(&a, request_selector);
    m->follow = true;
    struct request_reader *reader = request_reader_new(log, m, 0);

    for (char *rest = text; rest != NULL;) {
        const char *one = strsep(&rest, "\n");
        struct request_line line;

        if (request_line_parse(one, &line)) {
            check(&line.request);
            request_log_add(log, &line.request);
        } else if (request_line_dropped(one) > 0) {
            request_log_add_loss(log, request_line_dropped(one), 1);
        } else {
            (void)request_reader_next(reader, &a);
        }
    }
    request_reader_free(reader);
    request_log_free(log);
    return 0;
}
