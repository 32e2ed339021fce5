#include "common/model/task_name.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/id.h"

void task_name(const Skep__Task *t, const char *service_name, char ret[TASK_NAME_CHARS + 1])
{
    if (t->slot == 0)
        (void)snprintf(ret, TASK_NAME_CHARS + 1, "%s.%s.%s", service_name, t->node_id, t->id);
    else
        (void)snprintf(ret, TASK_NAME_CHARS + 1, "%s.%" PRIu64 ".%s", service_name, t->slot, t->id);
}

const char *task_name_heir(const char *name, const char *first_name)
{
    const char *dot = strrchr(first_name, '.');

    if (name == NULL || dot == NULL)
        return NULL;
    size_t size = (size_t)(dot + 1 - first_name);
    name += strspn(name, "/");
    return strncmp(name, first_name, size) == 0 && id_valid(name + size) &&
                   strcmp(name, first_name) != 0
               ? name + size
               : NULL;
}
