/* Collects the facts about this node that the plan of a container needs. */
#include "agentd/tasks/executor/internal.h"

#include <assert.h>
#include <sys/stat.h>
#include <unistd.h>

/* Lists the guarded paths that exist on this host. The engine can cover only these: it cannot make
 * a mount point in a directory that is mounted read-only. */
static void find_stand_ins(const struct executor *ex, struct stand_in *ret)
{
    const char *paths[MOUNTS_GUARDED_MAX];
    size_t count = mounts_guarded(&ex->o, &ex->o.engine_state->engine_paths, paths), hidden = 0;
    struct stat st;

    static_assert(MOUNTS_GUARDED_MAX - 1 <= STAND_IN_HIDDEN_MAX, "room for all but the socket");
    *ret = (struct stand_in){ .engine_socket = ex->o.engine_socket, .api_socket = "" };
    if (access(ex->api_socket, F_OK) == 0)
        ret->api_socket = ex->api_socket;
    if (access(ex->host_api_socket, F_OK) == 0)
        ret->host_api_socket = ex->host_api_socket;
    for (size_t i = 1; i < count && hidden < STAND_IN_HIDDEN_MAX; i++) {
        if (stat(paths[i], &st) == 0)
            ret->hidden[hidden++] = (struct stand_in_hidden){ paths[i], S_ISDIR(st.st_mode) };
    }
}

void executor_node(const struct executor *ex, struct container_node *ret)
{
    const Skep__NodeDescription *d = description_get(ex->o.description);

    *ret = (struct container_node){
        .cluster_id = ex->o.ids->cluster.s,
        .node_id = ex->o.ids->node.s,
        .hostname = d->hostname,
        .architecture = d->platform->architecture,
        .os = d->platform->os,
        .host_access = d->host_access,
        .engine_api = engine_version(ex->o.engine),
        .engine_root = ex->o.engine_state->engine_paths.root,
        .mirrors_dir = ex->mirrors_dir,
        .files_dir = ex->o.files_dir,
    };
    if (!ex->o.allow_engine_access && ex->o.task_api)
        find_stand_ins(ex, &ret->stand_in);
}
