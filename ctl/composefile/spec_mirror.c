/* Gives a service the mirror that the top of its file asks for. ctl/stack/mirrors.h later takes it
 * from the services that have nothing to put there. */
#include "common/message.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"
#include "ctl/model/edit.h"

int stack_mirror_wish(const struct stack *s, const struct value *service, Skep__ServiceSpec *spec,
                      struct err *e)
{
    const struct member *m = value_find(value_at(s->file, "x-skep"), "mirror");
    struct err why = { 0 };
    uint64_t bytes = 0;

    if (m == NULL || m->value->kind == VALUE_NULL)
        return 0;
    if (parse_mirror_size(m->value->text, &bytes, &why) < 0)
        return compose_refuse(m, "x-skep.mirror", e, "%s", why.message);
    if (bytes == 0 || value_get(value_at(service, "x-skep"), "mirror") != NULL)
        return 0;
    spec->mirror = MESSAGE_NEW(&s->ctl->arena, mirror_wish);
    spec->mirror->name = arena_strdup(&s->ctl->arena, s->name);
    spec->mirror->size_bytes = bytes;
    return 0;
}
