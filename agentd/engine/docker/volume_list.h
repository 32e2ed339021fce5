/* Reads the engine's answer to GET /volumes. Pure. */
#ifndef SKEP_AGENTD_ENGINE_DOCKER_VOLUME_LIST_H
#define SKEP_AGENTD_ENGINE_DOCKER_VOLUME_LIST_H

#include "agentd/engine/docker/json.h"
#include "common/id.h"

enum { VOLUME_LIST_MAX = 5000, VOLUME_LIST_NAME_CHARS = 255 };

struct listed_volume {
    char *name, *folder;
    char *device;        /* its option of that name; may be NULL */
    struct id mirror;    /* on which a survey has found it */
    uint64_t size_bytes; /* 0: not measured; an empty volume counts as one byte */
    bool remote;         /* its data is not in the engine's own folder */
};
struct volume_list {
    struct listed_volume *items; /* sorted by name */
    size_t count;
    bool truncated;        /* the engine has more than VOLUME_LIST_MAX named volumes */
    bool random_truncated; /* the same for those whose names it made up */
};

int volume_list_parse(const char *body, size_t size, struct volume_list *ret,
                      struct err *e) MUST_CHECK;
void volume_list_sort(struct volume_list *list);
void listed_volume_deinit(struct listed_volume *v);
void volume_list_deinit(struct volume_list *list);
/* Returns 0 for a name that is not in the list. */
uint64_t volume_list_size(const struct volume_list *list, const char *name);
bool volume_list_equal(const struct volume_list *a, const struct volume_list *b);

#endif
