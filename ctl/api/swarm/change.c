#include "ctl/api/swarm/change.h"

#include <string.h>

#include "common/assert.h"

void warnings_catch(struct warnings *w, struct context *c)
{
    *w = (struct warnings){ .before = c->warnings };
    c->warnings = open_memstream(&w->text, &w->size);
    ASSERT(c->warnings != NULL);
}

json_t *warnings_end(struct warnings *w, struct context *c)
{
    json_t *list = json_array();

    (void)fclose(c->warnings);
    c->warnings = w->before;
    for (const char *line = w->text; line[0] != '\0';) {
        size_t size = strcspn(line, "\n");
        size_t skip = strncmp(line, "WARNING: ", 9) == 0 ? 9 : 0;

        (void)json_array_append_new(list, json_stringn(line + skip, size - skip));
        line += size + (line[size] == '\n');
    }
    free(w->text);
    if (json_array_size(list) > 0)
        return list;
    json_decref(list);
    return json_null();
}

int change_version(const Skep__Meta *m, uint64_t read, uint64_t *ret, struct err *e)
{
    if (m == NULL || read < m->spec_version || read > m->version)
        return err_set(e, ERR_CONFLICT, "update out of sequence");
    *ret = m->spec_version;
    return 0;
}
