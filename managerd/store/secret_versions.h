/* Interprets the versions of secrets and configs, both called files here. Pure.
 *
 * Each version is an object with its own id and immutable data. The current version has the name,
 * and an older one is named NAME@NUMBER. A service's spec always holds the id of one version. Its
 * reference follows new versions if it says NAME, and is pinned if it says NAME@NUMBER.
 *
 * store_apply() does three things, so that no order of transactions can break them. It renames the
 * version that a written one replaces. It removes older versions that no service, revision or
 * rollout names, or whose name is gone. It refuses a service that begins to name a missing file. */
#ifndef SKEP_MANAGERD_STORE_SECRET_VERSIONS_H
#define SKEP_MANAGERD_STORE_SECRET_VERSIONS_H

#include "managerd/store/store.h"

/* A reference of a spec to a file. The pointers are into the spec. */
struct file_use {
    Skep__Kind kind;
    char **id, **name;
};
/* Counts a spec's secrets and configs together; the spec may be NULL. */
size_t file_use_count(const Skep__ServiceSpec *spec);
struct file_use file_use_at(const Skep__ServiceSpec *spec, size_t index);
bool file_is_used(const Skep__ServiceSpec *spec, const char *id);
/* Returns the id in the spec's first reference that follows the current version's name and does not
 * hold its id, or NULL. */
const char *file_lagging_id(const Skep__ServiceSpec *spec, const ProtobufCMessage *current);
/* Tells whether the spec has a reference to this id that is not pinned. */
bool file_is_followed(const Skep__ServiceSpec *spec, const char *id);
/* Returns a copy of the spec whose references that follow file's name hold the given id. */
Skep__ServiceSpec *file_spec_moved(struct arena *a, const Skep__ServiceSpec *spec,
                                   const ProtobufCMessage *file, const char *id);

bool kind_is_file(Skep__Kind kind);
/* Never returns NULL: a file that was never updated is version 1. */
const Skep__FileVersion *file_version(const ProtobufCMessage *file);
bool file_is_current(const ProtobufCMessage *file);
/* Tells whether two names are equal apart from case and version numbers. */
bool file_names_match(const char *a, const char *b);
/* Returns NAME@NUMBER, also for the current version. */
char *file_pinned_name(struct arena *a, const ProtobufCMessage *file);
/* Returns the current version for NAME or NAME@NUMBER, or NULL. */
const ProtobufCMessage *file_current(const struct store *s, Skep__Kind kind, const char *name);
/* Returns the version that NAME or NAME@NUMBER means, or NULL. */
const ProtobufCMessage *file_find(const struct store *s, Skep__Kind kind, const char *name);
/* Returns a shallow copy of the file with another name and version. */
ProtobufCMessage *file_copy(struct arena *a, const ProtobufCMessage *file, const char *name,
                            const Skep__FileVersion *version);
/* Tells whether an object with these labels belongs to the stack; "" is no stack. */
bool file_stack_has(const char *stack, const Skep__Annotations *annotations);

#endif
