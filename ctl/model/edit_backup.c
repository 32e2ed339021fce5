/* Applies the options that say how a service is backed up. */
#include <string.h>

#include "ctl/model/edit.h"

int parse_backup_volume(struct arena *a, const char *text, const char **ret, struct err *e)
{
    const char *equals = strchr(text, '=');

    if (equals == NULL || equals == text || equals[1] == '\0')
        return err_set(e, ERR_INVALID, "write VOLUME=off, or VOLUME=SCHEDULE such as data=@hourly");
    *ret = arena_strdup(a, text);
    return 0;
}

int apply_backup(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)m;
    int rc = edit_plain(c, f, m, e);

    /* An empty message would still need feature level 5. */
    if (protobuf_c_message_get_packed_size(&spec->backup->base) == 0)
        spec->backup = NULL;
    return rc;
}
