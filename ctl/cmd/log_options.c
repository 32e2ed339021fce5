#include "ctl/cmd/log_options.h"

#include <string.h>

#include "common/text.h"
#include "ctl/compose/deployed.h"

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
    int rc = compose_read_time(c, "since", &request->since, e);

    return rc < 0 ? rc : parse_tail(c, &request->tail, e);
}

int log_options_read_range(struct ctl *c, Skep__KeptLogSelector *kept,
                           Skep__LogsOpenRequest *request, struct err *e)
{
    int rc = log_options_read(c, request, e);

    if (!flags_bool(c->flags, "no-removed") &&
        (flags_string(c->flags, "since")[0] != '\0' || flags_string(c->flags, "until")[0] != '\0'))
        request->kept = kept;
    return rc < 0 ? rc : compose_read_time(c, "until", &request->until, e);
}
