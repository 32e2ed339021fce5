#include "ctl/cli/roles.h"

#include <string.h>

#include "common/model/grants.h"
#include "ctl/client/role.h"

#define OTHER_STACKS "what is outside its stacks"

/* clang-format off */
/* The commands whose output leaves something out. Names are enclosed in commas. */
static const struct {
    const char *commands;
    bool for_viewers; /* too */
    const char *hidden;
} reads[] = {
    { ",service ls,stack ls,compose ls,node ps,stats,events,route ls,route logs,image ls,volume ls,network ls,secret ls,"
      "config ls,task ls,network prune,secret versions,config versions,", false, OTHER_STACKS },
    { ",inspect,network inspect,secret inspect,config inspect,", false, "more than the names of objects outside its stacks" },
    { ",status,why,service why,task why,", false, "other stacks, backups, or the problems of nodes and of the cluster" },
    { ",status,", true, "backups" },
    { ",notify ls,", true, "receivers" },
    { ",token ls,", true, "join tokens" },
    { ",user ls,", true, "other users" },
    { ",registry ls,", true, "the details of logins" },
};

enum when {
    AFTER,       /* the managers are told if the command ends before they have refused it */
    BEFORE,      /* they are also asked first, because it would misread what is hidden, or be refused many times */
    BEFORE_NAMED /* likewise, and its first argument is its object */
};

/* The commands that look something up before they send their change. */
static const struct change {
    const char *commands;
    Skep__Method method;
    enum when when;
} changes[] = {
    { ",stack deploy,compose up,compose create,compose run,", METHOD(SERVICE_CREATE), BEFORE },
    { ",compose scale,compose restart,", METHOD(SERVICE_UPDATE), BEFORE },
    { ",stack rm,stack remove,compose down,compose rm,", METHOD(SERVICE_REMOVE), BEFORE },
    { ",compose start,compose stop,", METHOD(SERVICE_RUN), BEFORE },
    { ",compose build,compose push,image push,", METHOD(IMAGE_PUT), BEFORE },
    { ",compose exec,compose cp,compose kill,compose forward,", METHOD(EXCHANGE_OPEN), AFTER },
    { ",service create,run,", METHOD(SERVICE_CREATE), AFTER },
    { ",service update,service scale,service rollback,", METHOD(SERVICE_UPDATE), AFTER },
    { ",service rm,", METHOD(SERVICE_REMOVE), AFTER },
    { ",service start,service stop,", METHOD(SERVICE_RUN), AFTER },
    { ",service run,", METHOD(SERVICE_TRIGGER), AFTER },
    { ",service promote,", METHOD(SERVICE_PROMOTE), AFTER },
    { ",service rebalance,", METHOD(SERVICE_REBALANCE), AFTER },
    { ",stack rollback,", METHOD(STACK_ROLLBACK), AFTER },
    { ",network rm,", METHOD(NETWORK_REMOVE), AFTER },
    { ",secret update,", METHOD(SECRET_UPDATE), AFTER },
    { ",secret rm,", METHOD(SECRET_REMOVE), AFTER },
    { ",config update,", METHOD(CONFIG_UPDATE), AFTER },
    { ",config rm,", METHOD(CONFIG_REMOVE), AFTER },
    { ",volume rm,", METHOD(VOLUME_REMOVE), AFTER },
    { ",volume release,", METHOD(VOLUME_RELEASE), AFTER },
    { ",backup import,volume restore,", METHOD(VOLUME_RESTORE), AFTER },
    { ",backup export,volume backup,", METHOD(VOLUME_BACKUP), BEFORE_NAMED },
    { ",volume move,", METHOD(VOLUME_MOVE), BEFORE_NAMED },
    { ",volume failover,", METHOD(VOLUME_FAILOVER), BEFORE_NAMED },
    { ",volume verify,", METHOD(VOLUME_VERIFY), BEFORE_NAMED },
    { ",volume undelete,", METHOD(VOLUME_UNDELETE), BEFORE },
    { ",volume prune,", METHOD(VOLUME_PRUNE), BEFORE },
    { ",image prune,", METHOD(IMAGE_PRUNE), BEFORE },
    { ",backup configure,", METHOD(BACKUP_CONFIGURE), BEFORE },
    { ",backup run,backup check,backup drill,backup accept,", METHOD(BACKUP_RUN), BEFORE },
    { ",backup restore,", METHOD(BACKUP_RESTORE), BEFORE },
    { ",backup rm,", METHOD(BACKUP_REMOVE), BEFORE },
    { ",dns configure,", METHOD(DNS_CONFIGURE), BEFORE },
    { ",registry login,", METHOD(REGISTRY_LOGIN), BEFORE },
    { ",user renew,", METHOD(GUEST_CERTIFICATE), BEFORE_NAMED },
    { ",swarm join-token,", METHOD(CLUSTER_UPDATE), AFTER },
};
/* clang-format on */

static bool is_among(struct ctl *c, const char *commands)
{
    return strstr(commands, arena_printf(&c->arena, ",%s,", c->cmd->name)) != NULL;
}

/* Returns NULL for a command that changes nothing. */
static const struct change *find_change(struct ctl *c)
{
    if (flags_exists(c->flags, "dry-run") && flags_bool(c->flags, "dry-run"))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        if (is_among(c, changes[i].commands))
            return &changes[i];
    }
    return NULL;
}

static void note_hidden(struct ctl *c, const char *hidden)
{
    (void)fprintf(c->err, "Note: the %s %s may not see %s.\n", role_limited(c->client),
                  client_role(c->client)->user.name, hidden);
}

/* Returns the notice of a command that reads, or NULL. */
static const char *find_hidden(struct ctl *c)
{
    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        if ((reads[i].for_viewers || role_is_deployer(c->client)) && is_among(c, reads[i].commands))
            return reads[i].hidden;
    }
    return NULL;
}

static char *first_argument(struct ctl *c)
{
    return arena_strdup(&c->arena, flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : "");
}

static char *named_stack(struct ctl *c)
{
    if (c->project_name != NULL)
        return arena_strdup(&c->arena, c->project_name);
    if (flags_exists(c->flags, "project-name"))
        return arena_strdup(&c->arena, flags_string(c->flags, "project-name"));
    return strncmp(c->cmd->name, "stack ", strlen("stack ")) == 0 ? first_argument(c) : (char *)"";
}

int roles_before_command(struct ctl *c, struct err *e)
{
    if (role_limited(c->client) == NULL || c->cmd == NULL)
        return 0;
    const struct change *change = find_change(c);
    const char *hidden = find_hidden(c);
    Skep__AccessCheckRequest body = SKEP__ACCESS_CHECK_REQUEST__INIT;

    if (hidden != NULL) /* it comes first, because some commands end only by a signal */
        note_hidden(c, hidden);
    if (change == NULL || change->when == AFTER)
        return 0;
    body.method = change->method;
    if (change->when == BEFORE_NAMED)
        body.ref = first_argument(c);
    if (!role_is_deployer(c->client)) /* a deployer's refusal comes later, with all its grants */
        body.stack = named_stack(c);
    int rc = context_send(ctl_context(c), METHOD(ACCESS_CHECK), &body.base, NULL, e);

    return rc == -ERR_PERMISSION ? rc : 0; /* older managers do not know the call */
}

static void report_attempt(struct ctl *c, const struct change *change, bool failed,
                           bool other_stack)
{
    struct role *role = client_role(c->client);
    Skep__AccessCheckRequest body = SKEP__ACCESS_CHECK_REQUEST__INIT;

    body.method = change->method;
    if (is_among(c, ",swarm join-token,")) {
        body.kind = SKEP__KIND__KIND_CLUSTER;
    } else if (failed && !other_stack) {
        body.kind = role->kind;
        body.ref = role->ref;
    }
    body.stack = other_stack ? role->stack : named_stack(c);
    /* The command has ended, and its result does not depend on the answer. */
    int rc = context_send(ctl_context(c), METHOD(ACCESS_CHECK), &body.base, NULL, NULL);

    (void)rc;
}

void roles_warn_unchanged(struct ctl *c, const char *stack)
{
    struct role *role = client_role(c->client);
    const struct change *change = find_change(c);

    if (stack != role->stack)
        (void)snprintf(role->stack, sizeof(role->stack), "%s", stack);
    (void)fprintf(c->err, "Warning: the stack %s is not granted, so nothing in it was changed.\n",
                  stack);
    if (change != NULL)
        report_attempt(c, change, false, true);
    role->recorded = true;
}

void roles_after_command(struct ctl *c, int status)
{
    if (role_limited(c->client) == NULL)
        return;
    const struct role *role = client_role(c->client);
    const struct change *change = find_change(c);
    bool failed = status != 0, missed = role->missed;
    bool other_stack = role_lacks_stack(ctl_context(c), role->stack);

    if (other_stack && !failed && change != NULL && !role->recorded)
        roles_warn_unchanged(c, role->stack);
    if (failed && role->missing != NULL)
        (void)fprintf(c->err,
                      "An admin can add all missing grants with:\n  ctl user update %s --add%s\n",
                      role->user.name, grants_as_options(&c->arena, role->missing));
    else if (role->user.deployer && find_hidden(c) == NULL && (other_stack || (failed && missed)))
        note_hidden(c, OTHER_STACKS);
    if (change != NULL && !role->recorded && (failed || other_stack))
        report_attempt(c, change, failed, other_stack);
}
