/* Fuzzes cron expressions and TZif files: nothing crashes, and a time that is found lies ahead and
 * is shown by the zone's clocks. */
#include <string.h>

#include "common/assert.h"
#include "managerd/model/cron/cron.h"

#define NOW_S INT64_C(1800000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const char *expression, const struct zone *z)
{
    struct cron_time t = { 0 };
    struct err e = { 0 };
    struct cron c;

    if (cron_parse(expression, &c, &e) < 0) {
        ASSERT(e.code == ERR_INVALID);
        return;
    }
    if (cron_after(&c, z, NOW_S, &t))
        ASSERT(t.utc_s > NOW_S && t.utc_s + zone_offset_s(z, t.utc_s) == t.local_s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct zone utc;
    static struct zone z;
    char text[2 * CRON_CHARS_MAX] = "";

    if (zone_parse(data, size, &z, NULL) == 0)
        check("30 2 * 3,10 0", &z);
    if (size > 0 && size < sizeof(text))
        memcpy(text, data, size);
    check(text, &utc);
    return 0;
}
