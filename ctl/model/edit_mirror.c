/* Reads a service's wish for a mirror, from its option and from JSON. */
#include <string.h>
#include <strings.h>

#include "ctl/model/edit.h"
#include "ctl/model/specs.h"

int parse_mirror_size(const char *text, uint64_t *ret_bytes, struct err *e)
{
    bool none = strcasecmp(text, "false") == 0 || strcasecmp(text, "no") == 0 ||
                strcasecmp(text, "off") == 0;
    /* Kubernetes writes 20Gi, which Docker's sizes do not allow. */
    CLEANUP_FREE char *size =
        xasprintf("%s%s", text, text[0] != '\0' && text[strlen(text) - 1] == 'i' ? "B" : "");
    int64_t bytes = 0;

    if (!none && (text_parse_bytes(size, &bytes, NULL) < 0 || bytes < 0))
        return err_set(e, ERR_INVALID, "write the mirror's size, such as 20G, or false for none");
    /* A large number may be meant as bytes. The managers know the exact limits. */
    if (bytes < 1 << 20 && text[strspn(text, "0123456789.")] == '\0' &&
        strpbrk(text, "123456789") != NULL)
        return err_set(e, ERR_INVALID, "the mirror's size lacks its unit; write it as in 20G");
    *ret_bytes = (uint64_t)bytes;
    return 0;
}

/* The name stays, so that a new size for a project's service means the project's mirror. */
int apply_mirror(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)m;
    const char *text = flags_string(c->flags, f->flag.name);
    uint64_t bytes = 0;

    if (parse_mirror_size(text, &bytes, e) < 0)
        return edit_bad_value(c, f->flag.name, text);
    if (spec->mirror == NULL)
        spec->mirror = MESSAGE_NEW(c->arena, mirror_wish);
    spec->mirror->size_bytes = bytes;
    if (bytes == 0)
        spec->mirror = NULL;
    return 0;
}

/* An update that omits the member keeps the mirror, so the size 0 is the way to end it. */
int read_mirror(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    Skep__MirrorWish *wish = MESSAGE_NEW(a, mirror_wish);
    int rc = fields_read(a, value, mirror_fields, &wish->base, e);

    ((Skep__ServiceSpec *)m)->mirror = wish->size_bytes > 0 ? wish : NULL;
    return rc;
}
