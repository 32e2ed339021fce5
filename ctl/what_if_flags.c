/* Lists the options of `node what-if`. */
#include "ctl/flag_tables.h"

const struct flag what_if_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    END,
};
