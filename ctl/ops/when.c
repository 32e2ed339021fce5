#include "ctl/ops/when.h"

#include <string.h>
#include <time.h>

#include "common/text.h"

static int64_t zone_ns(const char *text, int64_t at_ns)
{
    time_t at = at_ns / TEXT_NS_PER_S;
    struct tm local = { 0 };
    bool is_date = strlen(text) >= 10 && text[4] == '-';

    if (!is_date || strpbrk(text + 10, "Zz+-") != NULL || localtime_r(&at, &local) == NULL)
        return 0;
    return local.tm_gmtoff * TEXT_NS_PER_S;
}

int parse_when(const char *text, int64_t now_ns, int64_t *ret_ns, struct err *e)
{
    int64_t ago;

    if (text_parse_duration(text, &ago, NULL) == 0 && strcmp(text, "0") != 0) {
        *ret_ns = now_ns - ago;
        return 0;
    }
    int rc = text_parse_time(text, ret_ns, e);
    if (rc == 0)
        *ret_ns -= zone_ns(text, *ret_ns);
    return rc;
}
