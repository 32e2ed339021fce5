/* Gives one view of secrets and configs, which both become files in containers, and declares the
 * calls that create, change and remove them. Everything lives in the context's arena. */
#ifndef SKEP_CTL_OPS_FILE_OBJECT_H
#define SKEP_CTL_OPS_FILE_OBJECT_H

#include "ctl/client/objects.h"
#include "proto/file_versions.pb-c.h"

struct file_object {
    Skep__Kind kind; /* KIND_SECRET or KIND_CONFIG */
    const char *id;
    const Skep__Meta *meta;
    Skep__Annotations *annotations; /* name and labels */
    ProtobufCBinaryData data;       /* managers never return a secret's */
    char *template_driver;          /* NULL or "": data is no template */
};

/* "secret" or "config". */
const char *file_object_word(Skep__Kind kind);
/* False when o is something else or has no spec. */
bool file_object_from(const Skep__Object *o, struct file_object *ret);
/* Fetches a secret or config by id, name or unique id prefix. */
int file_object_get(struct context *c, Skep__Kind kind, const char *ref, struct file_object *ret,
                    struct err *e) MUST_CHECK;

/* Makes one of kind, annotations, data and template_driver. -ERR_EXISTS when the name is taken. */
int file_object_create(struct context *c, const struct file_object *new, const char **ret_id,
                       struct err *e) MUST_CHECK;
/* Changes the labels of the one with new's id; the rest must be as it is stored, or empty:
 * -ERR_INVALID when it differs. */
int file_object_update(struct context *c, const struct file_object *new, struct err *e) MUST_CHECK;
/* Makes new's data the current version of the object that new->id names, unless it is already. The
 * labels stay if new->annotations is NULL, and the driver if new->template_driver is. `stack` is
 * the stack that is being deployed, or "" (proto/file_versions.proto). -ERR_UNSUPPORTED when the
 * leader is too old. */
int file_object_put(struct context *c, const struct file_object *new, const char *stack,
                    const Skep__FileVersionListResponse **ret, struct err *e) MUST_CHECK;
int file_object_versions(struct context *c, Skep__Kind kind, const char *ref,
                         const Skep__FileVersionListResponse **ret, struct err *e) MUST_CHECK;
/* -ERR_PRECONDITION while services use it; the message names them. */
int file_object_remove(struct context *c, Skep__Kind kind, const char *ref,
                       struct err *e) MUST_CHECK;

#endif
