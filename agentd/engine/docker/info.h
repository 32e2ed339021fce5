/* Builds the node's description for the managers from the engine's /info. Loop thread. */
#ifndef SKEP_AGENTD_ENGINE_DOCKER_INFO_H
#define SKEP_AGENTD_ENGINE_DOCKER_INFO_H

#include "agentd/engine/docker/container.h"
#include "common/arena.h"
#include "proto/types.pb-c.h"

enum {
    INFO_MS_MAX = 15 * 1000,
    INFO_LABELS_MAX = 256,
    INFO_PLUGINS_MAX = 256,
    INFO_KINDS_MAX = 64,  /* generic resources */
    INFO_NAMES_MAX = 256, /* names per kind */
};

struct engine_call *info_get(struct engine *en, struct docker_reply to, struct err *e) MUST_CHECK;

/* Plugins that the engine installed itself: /info does not list them. */
struct engine_call *info_get_plugins(struct engine *en, struct docker_reply to,
                                     struct err *e) MUST_CHECK;
/* Adds the enabled ones of such an answer to d; what does not parse adds nothing. */
void info_add_plugins(const char *body, size_t size, struct arena *a, Skep__NodeDescription *d);

/* Parses the answer's body. *ret lives in a: host name, platform, resources and engine are set;
 * lists are sorted, so that equal engines give equal bytes. */
int info_parse(const char *body, size_t size, struct arena *a, Skep__NodeDescription **ret,
               struct err *e) MUST_CHECK;

/* What files need so that containers of this engine can read them. */
struct info_files {
    uint32_t uid, gid; /* host ids of a container's root: not 0 with userns-remap */
    bool labels;       /* SELinux: a file needs the label of its container */
};
/* Parses the body of /info into *ret. */
int info_parse_files(const char *body, size_t size, struct info_files *ret,
                     struct err *e) MUST_CHECK;

#endif
