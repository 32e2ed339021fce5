#include "ctl/cmd/log_options.h"

#include <string.h>

#include "common/text.h"
#include "ctl/ops/when.h"
#include "ctl/parse/parse.h"

static int parse_since(struct ctl *c, int64_t *ret, struct err *e)
{
    const char *since = flags_string(c->flags, "since");

    if (since[0] == '\0')
        return 0;
    return parse_when(since, c->now_ns, ret, e) < 0 ? err_wrap(e, -ERR_INVALID, "--since") : 0;
}

static int parse_tail(struct ctl *c, int64_t *ret, struct err *e)
{
    const char *tail = flags_string(c->flags, "tail");

    *ret = -1;
    if (strcmp(tail, "all") == 0)
        return 0;
    if (text_parse_i64(tail, ret, NULL) < 0)
        return err_set(e, ERR_INVALID, "invalid --tail \"%.40s\": use a number or all", tail);
    if (*ret < 0)
        *ret = -1;
    return 0;
}

int log_options_read(struct ctl *c, Skep__LogsOpenRequest *request, struct err *e)
{
    int rc = parse_since(c, &request->since, e);

    return rc < 0 ? rc : parse_tail(c, &request->tail, e);
}
