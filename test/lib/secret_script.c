#include "test/lib/secret_script.h"

#include <inttypes.h>
#include <string.h>

#include "test/sim/cluster_files.h"

static const char *version_line(struct arena *a, const char *name, const Skep__FileVersionInfo *v)
{
    const char *failure = v->version->failure;
    char *line = arena_printf(a, "%s@%" PRIu64 "%s%s%s%s", name, v->version->number,
                              v->current ? " current" : "",
                              v->version->rollout != NULL ? ", rolling out" : "",
                              failure[0] != '\0' ? ", " : "", failure);

    for (size_t i = 0; i < v->n_users; i++)
        line = arena_printf(a, "%s%s %s%s", line, i == 0 ? ":" : ",", v->users[i]->service_name,
                            v->users[i]->pinned ? " (pinned)" : "");
    return line;
}

static int show(struct world *w, struct arena *a, char *name, const char **ret_text)
{
    Skep__FileVersionListRequest request = SKEP__FILE_VERSION_LIST_REQUEST__INIT;
    struct core_env core = world_env(w);
    const struct control_env env = { .core = &core, .arena = a };
    ProtobufCMessage *answer = NULL;

    request.kind = SKEP__KIND__KIND_SECRET;
    request.ref = name;
    int rc = control_file_version_list(&env, &request.base, NULL, &answer, &w->e);
    const Skep__FileVersionListResponse *list = (const Skep__FileVersionListResponse *)answer;

    for (size_t i = 0; rc == 0 && i < list->n_versions; i++)
        *ret_text =
            arena_printf(a, "%s%s\n", *ret_text, version_line(a, list->name, list->versions[i]));
    return rc;
}

const char *secret_script_run(struct world *w, struct arena *a, char *words)
{
    const char *verb = strsep(&words, " ");
    char *name = strsep(&words, " ");
    const char *data = strsep(&words, " ");
    const char *text = "";
    int rc;

    if (strcmp(verb, "put") == 0)
        rc = world_secret_put(w, name, data, words != NULL ? words : "");
    else if (strcmp(verb, "rm") == 0)
        rc = world_secret_remove(w, name);
    else
        rc = show(w, a, name, &text);
    return rc < 0 ? arena_printf(a, "refused: %s\n", w->e.message) : text;
}
