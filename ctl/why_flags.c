/* Lists the options of `service why` and `task why`. */
#include "ctl/flag_tables.h"

const struct flag why_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    BOOL("no-connect", 0, "Do not look up the name or connect to the ports"),
    END,
};
