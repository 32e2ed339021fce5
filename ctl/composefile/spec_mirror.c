/* Gives a service the mirror that the top of its file asks for. ctl/stack/mirrors.h later takes it
 * from the services that have nothing to put there. */
#include <string.h>

#include "common/text.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"
#include "ctl/model/edit.h"
#include "ctl/show/terminal.h"

static int take_files_size(const struct stack *s, const struct value *service,
                           Skep__ServiceSpec *spec, struct err *e)
{
    const struct member *m = value_find(value_at(s->file, "x-skep"), "mirror");
    struct err why = { 0 };
    uint64_t bytes = 0;

    if (m == NULL)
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

/* This is no error, because a variable or another file may switch the size off. */
static void warn_of_volumes(const struct stack *s, const struct value *mounts, const char *service)
{
    for (size_t i = 0; i < mounts->count; i++) {
        const struct value *mount = mounts->members[i].value;
        struct defined volume;
        bool asks = false;

        if (strcmp(value_get_text(mount, "type"), "volume") != 0 ||
            !stack_find(s, "volumes", value_get_text(mount, "source"), &volume))
            continue;
        const char *text = value_get_text(value_at(volume.from->value, "x-skep"), "mirror");

        if (text_parse_bool(compose_bool(text), &asks, NULL) == 0 && asks)
            (void)fprintf(s->ctl->err,
                          "Not mirrored: %s of %s has \"mirror: true\", but no size; put \"x-skep: "
                          "{mirror: SIZE}\" at the top of the file, or into the service\n",
                          terminal_line(&s->ctl->arena, volume.name),
                          terminal_line(&s->ctl->arena, service));
    }
}

int stack_mirror_wish(const struct stack *s, const struct value *service, Skep__ServiceSpec *spec,
                      struct err *e)
{
    int rc = take_files_size(s, service, spec, e);

    if (rc == 0 && spec->mirror == NULL)
        warn_of_volumes(s, value_at(service, "volumes"), spec->annotations->name);
    return rc;
}
