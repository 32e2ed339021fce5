#include "ctl/ui/action.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#include "common/shell_quote.h"

#define DIGITS "0123456789"

enum { TEXT_BYTES_MAX = 1024 };

static const struct {
    const char *name, *command;
} types[] = {
    [UI_SCALE] = { "scale", "service scale" },
    [UI_RESTART] = { "restart", "service update --force" },
    [UI_ROLLBACK] = { "rollback", "service rollback" },
    [UI_PROMOTE] = { "promote", "service promote" },
    [UI_ROLLBACK_STACK] = { "rollback-stack", "stack rollback" },
    [UI_DRAIN] = { "drain", "node update --availability drain" },
    [UI_ACTIVATE] = { "activate", "node update --availability active" },
    [UI_FAILOVER] = { "failover", "volume failover" },
};

/* A member that is absent is "". */
static int read_text(struct arena *a, const json_t *body, const char *key, const char **ret,
                     struct err *e)
{
    const json_t *value = json_object_get(body, key);
    const char *text = value != NULL ? json_string_value(value) : "";

    *ret = "";
    if (text == NULL || strlen(text) != json_string_length(value) || strlen(text) > TEXT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "\"%s\" must be a string of at most %d bytes", key,
                       TEXT_BYTES_MAX);
    *ret = arena_strdup(a, text);
    return 0;
}

static int read_type(const json_t *body, enum ui_action_type *ret, struct err *e)
{
    const char *name = json_string_value(json_object_get(body, "action"));

    for (size_t i = 0; name != NULL && i < ARRAY_LEN(types); i++) {
        if (strcmp(types[i].name, name) == 0) {
            *ret = (enum ui_action_type)i;
            return 0;
        }
    }
    return err_set(e, ERR_INVALID,
                   "\"action\" must be scale, restart, rollback, promote, rollback-stack, drain, "
                   "activate or failover");
}

int ui_action_parse(struct arena *a, const json_t *body, struct ui_action *ret, struct err *e)
{
    const json_t *replicas = json_object_get(body, "replicas");
    struct ui_action action = { .target = "", .revision = "", .version = "", .copy = "" };
    int rc = read_type(body, &action.type, e);

    if (rc == 0)
        rc = read_text(a, body, "target", &action.target, e);
    if (rc == 0)
        rc = read_text(a, body, "version", &action.version, e);
    if (rc == 0 && (action.type == UI_ROLLBACK || action.type == UI_ROLLBACK_STACK))
        rc = read_text(a, body, "revision", &action.revision, e);
    if (rc == 0)
        rc = read_text(a, body, "copy", &action.copy, e);
    if (rc < 0)
        return rc;
    if (action.target[0] == '\0')
        return err_set(e, ERR_INVALID, "\"target\" must name a service, stack, node or volume");
    if (action.type == UI_FAILOVER && action.copy[0] == '\0')
        return err_set(e, ERR_INVALID, "\"copy\" must name a copy of the volume");
    if (action.revision[strspn(action.revision, DIGITS)] != '\0')
        return err_set(e, ERR_INVALID, "\"revision\" must consist of digits");
    if (action.type == UI_SCALE && (!json_is_integer(replicas) || json_integer_value(replicas) < 0))
        return err_set(e, ERR_INVALID, "\"replicas\" must be a whole number, 0 or more");
    action.replicas = (uint64_t)json_integer_value(replicas);
    *ret = action;
    return 0;
}

const char *ui_action_command(struct arena *a, const struct ui_action *action, const char *name)
{
    const char *word =
        action->type == UI_SCALE ? arena_printf(a, "%s=%" PRIu64, name, action->replicas) : name;
    const char *command = types[action->type].command;

    if (action->type == UI_FAILOVER)
        command = arena_printf(a, "%s --from %s", command, shell_quote(a, action->copy));
    return arena_printf(a, "ctl %s%s%s%s %s%s", command,
                        action->revision[0] != '\0' ? " --to " : "", action->revision,
                        action->keeps_replicas ? " --keep-replicas" : "",
                        name[0] == '-' ? "-- " : "", shell_quote(a, word));
}
