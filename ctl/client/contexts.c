#include "ctl/client/contexts.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/folder.h"
#include "common/json_member.h"
#include "common/text_match.h"
#include "ctl/client/hosts.h"
#include "ctl/client/workstation.h"

#define CONTEXT_FILE "context.json"
#define PREFERRED_FILE "preferred-host"
#define CLUSTER_FILE "cluster-id"
#define CURRENT_FILE "current-context"

enum { NAME_BYTES_MAX = 64, FILE_BYTES_MAX = 64 << 10 };

/* Returns NULL for a process without a home, such as a service. */
static char *config_folder(struct arena *a)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    if (config != NULL && config[0] == '/')
        return arena_printf(a, "%s/skep", config);
    return home != NULL && home[0] == '/' ? arena_printf(a, "%s/.config/skep", home) : NULL;
}

/* Returns NULL after an error, which is always ERR_INVALID. */
static char *folder_of(struct arena *a, const char *name, struct err *e)
{
    const char *config = config_folder(a);

    if (!hosts_is_word(name, "_.-") || name[0] == '.' || strlen(name) > NAME_BYTES_MAX)
        (void)err_set(e, ERR_INVALID,
                      "invalid context name \"%.70s\": use up to %d letters, digits, '_', '.' and "
                      "'-', and begin with a letter or digit",
                      name, NAME_BYTES_MAX);
    else if (strcmp(name, CONTEXTS_DEFAULT) == 0)
        (void)err_set(e, ERR_INVALID,
                      "the context \"default\" always stands for this host; name another one");
    else if (config == NULL)
        (void)err_set(e, ERR_INVALID, "contexts need a folder: set HOME or XDG_CONFIG_HOME");
    else
        return arena_printf(a, "%s/contexts/%s", config, name);
    return NULL;
}

static int no_such_context(const char *name, struct err *e)
{
    return err_set(e, ERR_NOT_FOUND, "context \"%s\" does not exist; see 'ctl context ls'", name);
}

int contexts_make_folder(struct arena *a, const char *name, const char **ret_path, struct err *e)
{
    const char *path = folder_of(a, name, e);

    if (path == NULL)
        return -ERR_INVALID;
    for (const char *end = path; *end != '\0';) {
        end = text_find(end + 1, '/');
        const char *part = arena_printf(a, "%.*s", (int)(end - path), path);
        int rc = folder_exists(part) ? 0 : folder_make(part, 0700, e);

        if (rc < 0)
            return rc;
    }
    *ret_path = path;
    return 0;
}

int contexts_save(struct arena *a, const struct saved_context *s, struct err *e)
{
    const char *folder = NULL;
    struct strings hosts = { 0 };
    int rc = hosts_parse(a, strings_join(a, &s->hosts, ","), &hosts, e);

    if (rc == 0)
        rc = contexts_make_folder(a, s->name, &folder, e);
    if (rc < 0)
        return rc;
    json_t *list = json_array();

    for (size_t i = 0; i < hosts.count; i++)
        (void)json_array_append_new(list, json_string(hosts.items[i]));
    json_t *root = json_pack("{so ss*}", "Hosts", list, "Identity", s->identity_dir);
    CLEANUP_FREE char *text = json_dumps(root, JSON_INDENT(2));

    json_decref(root);
    if (text == NULL)
        return err_set(e, ERR_INVALID, "the path of the identity is not valid UTF-8");
    (void)unlink(arena_printf(a, "%s/" CLUSTER_FILE, folder));
    return buf_replace_file(folder, CONTEXT_FILE, arena_printf(a, "%s\n", text), e);
}

int contexts_load(struct arena *a, const char *name, struct saved_context *ret, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    struct saved_context s = { .name = name };
    const char *folder = folder_of(a, name, e);

    if (folder == NULL)
        return -ERR_INVALID;
    const char *path = arena_printf(a, "%s/" CONTEXT_FILE, folder);
    int rc = buf_read_file(&text, path, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? no_such_context(name, e) : rc;
    json_t *root = json_loads(buf_str(&text), 0, NULL);
    const json_t *hosts = json_object_get(root, "Hosts");

    for (size_t i = 0; json_is_string(json_array_get(hosts, i)); i++)
        strings_add(a, &s.hosts, arena_strdup(a, json_string_value(json_array_get(hosts, i))));
    s.identity_dir = arena_strdup(a, json_member_text(root, "Identity"));
    json_decref(root);
    if (s.hosts.count == 0)
        return err_set(e, ERR_INVALID,
                       "%.150s is damaged; write it again with 'ctl context create --force'", path);
    *ret = s;
    return 0;
}

int contexts_remove(struct arena *a, const char *name, struct err *e)
{
    const char *folder = folder_of(a, name, e);

    if (folder == NULL)
        return -ERR_INVALID;
    if (!folder_exists(folder))
        return no_such_context(name, e);
    if (!workstation_remove_folder(folder))
        return err_errno(e, errno, "remove %.150s", folder);
    return strcmp(contexts_current(a), name) == 0 ? contexts_use(a, CONTEXTS_DEFAULT, e) : 0;
}

struct strings contexts_list(struct arena *a)
{
    const char *config = config_folder(a);
    struct strings names = { 0 };

    if (config == NULL)
        return names;
    CLEANUP_DIR DIR *dir = opendir(arena_printf(a, "%s/contexts", config));

    for (const struct dirent *d = folder_next(dir); d != NULL; d = folder_next(dir)) {
        if (access(arena_printf(a, "%s/contexts/%s/" CONTEXT_FILE, config, d->d_name), F_OK) == 0)
            strings_add(a, &names, arena_strdup(a, d->d_name));
    }
    strings_sort(&names);
    return names;
}

int contexts_use(struct arena *a, const char *name, struct err *e)
{
    struct saved_context s;
    int rc = strcmp(name, CONTEXTS_DEFAULT) == 0 ? 0 : contexts_load(a, name, &s, e);

    if (rc < 0 || strcmp(name, contexts_current(a)) == 0)
        return rc;
    return buf_replace_file(config_folder(a), CURRENT_FILE, arena_printf(a, "%s\n", name), e);
}

const char *contexts_current(struct arena *a)
{
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    const char *config = config_folder(a);

    if (config == NULL ||
        buf_read_file(&text, arena_printf(a, "%s/" CURRENT_FILE, config), NULL) < 0)
        return CONTEXTS_DEFAULT;
    return parse_trimmed(a, buf_str(&text), text.size);
}

void contexts_bind(struct arena *a, const char *name, struct id cluster)
{
    const char *folder = folder_of(a, name, NULL);
    int rc = folder != NULL ? buf_replace_file(folder, CLUSTER_FILE, cluster.s, NULL) : 0;

    (void)rc; /* a context in a read-only folder works too */
}

struct id contexts_cluster(struct arena *a, const char *name)
{
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    const char *folder = folder_of(a, name, NULL);
    bool known = folder != NULL &&
                 buf_read_file(&text, arena_printf(a, "%s/" CLUSTER_FILE, folder), NULL) == 0 &&
                 id_valid(buf_str(&text));

    return id_from_str(known ? buf_str(&text) : "");
}

void contexts_prefer(struct arena *a, const char *name, const char *host)
{
    const char *folder = folder_of(a, name, NULL);
    int rc = folder != NULL ? buf_replace_file(folder, PREFERRED_FILE, host, NULL) : 0;

    (void)rc; /* the next command only takes longer */
}

const char *contexts_hosts_in_order(struct arena *a, const struct saved_context *s)
{
    CLEANUP_BUF struct buf preferred = BUF_INIT(FILE_BYTES_MAX);
    const char *folder = folder_of(a, s->name, NULL);
    struct strings hosts = { 0 };

    if (folder != NULL &&
        buf_read_file(&preferred, arena_printf(a, "%s/" PREFERRED_FILE, folder), NULL) == 0 &&
        strings_has(&s->hosts, buf_str(&preferred)))
        strings_add(a, &hosts, buf_str(&preferred));
    for (size_t i = 0; i < s->hosts.count; i++)
        strings_add_once(a, &hosts, s->hosts.items[i]);
    return strings_join(a, &hosts, ",");
}
