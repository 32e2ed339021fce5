/* Registers mirrors: their sides, their hosts' assignments and reports. */
#include "managerd/consensus/part.h"

MIRRORS_METHODS(METHOD_DECLARE)

void mirror_report_call(struct incoming *in)
{
    incoming_reply(in, NULL);
}

static const struct method methods[] = { MIRRORS_METHODS(METHOD_ROW) };

const struct part mirrors_part = { .methods = methods, .method_count = ARRAY_LEN(methods) };
