/* Lists the options of `service why` and `task why`. */
#include "ctl/flag_tables.h"

const struct flag why_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    END,
};
