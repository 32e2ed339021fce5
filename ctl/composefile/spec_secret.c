/* Converts the top-level secrets and configs of a compose file. */

#include "common/buf.h"
#include "ctl/parse/parse.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"

/* More than managers take, so that they say what is too much. */
enum { DATA_BYTES_MAX = 2 << 20 };

int stack_file_object(const struct stack *s, Skep__Kind kind, const struct defined *d,
                      struct file_object *ret, struct err *e)
{
    CLEANUP_BUF struct buf data = BUF_INIT(DATA_BYTES_MAX);
    struct arena *a = &s->ctl->arena;
    const char *where = arena_printf(a, "%ss.%s", file_object_word(kind), d->from->key);
    const char *path = value_get_text(d->from->value, "file");
    const struct value *content = value_get(d->from->value, "content");
    const char *driver = value_get_text(d->from->value, "template_driver");
    const struct value *labels = value_get(d->from->value, "labels");
    Skep__Annotations *annotations = MESSAGE_NEW(a, annotations);
    int rc = 0;

    if (path[0] == '\0' && content == NULL)
        return compose_refuse(d->from, where, e,
                              "has no data; name a file, or say external: true if it exists");
    if (content == NULL)
        rc = buf_read_file(&data, path, e);
    else if (buf_append_str(&data, content->text) < 0)
        rc = err_set(e, ERR_TOO_BIG, "the content is longer than %d bytes", DATA_BYTES_MAX);
    if (rc < 0)
        return compose_blame(d->from, where, rc, e);
    annotations->name = arena_strdup(a, d->name);
    for (size_t i = 0; labels != NULL && i < labels->count; i++) {
        const struct member *m = &labels->members[i];

        kv_set(a, &annotations->n_labels, &annotations->labels, m->key,
               m->value->kind == VALUE_NULL ? "" : m->value->text);
    }
    kv_set(a, &annotations->n_labels, &annotations->labels, STACK_LABEL, s->name);
    *ret = (struct file_object){ .kind = kind,
                                 .annotations = annotations,
                                 .data = { data.size, arena_dup(a, data.data, data.size) },
                                 .template_driver = arena_strdup(a, driver) };
    return 0;
}
