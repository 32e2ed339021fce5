/* Lists which roles may call each method. */
#include "managerd/access/access.h"
#include "managerd/access/changes.h"
#include "managerd/access/reads.h"

enum {
    NO_USER = 0,
    ADMIN = ACCESS_ADMIN,
    VIEWER = ACCESS_VIEWER,
    DEPLOYER = ACCESS_DEPLOYER,
    ALL = ADMIN | VIEWER | DEPLOYER,
};

/* The change's transaction is checked too, once it is built. */
static int check_change(const struct access_call *call, struct err *e)
{
    return access_check_request(call->store, call->who->grants, call->request, e);
}

/* clang-format off */
#define M(name) SKEP__METHOD__METHOD_##name
static const struct access_row rows[] = {
    /* Reads. A deployer's answers hold only its own stacks. */
    { M(OBJECT_GET),           ALL,              NULL, "inspect", false },
    { M(OBJECT_LIST),          ALL,              NULL, "list", false },
    { M(WATCH),                ALL,              NULL, "watch", false },
    { M(EVENTS),               ALL,              NULL, "events", false },
    { M(INFO),                 ALL,              NULL, "info", false },
    { M(FILE_VERSION_LIST),    ALL,              NULL, "file history", false },
    { M(LOGS_OPEN),            ALL,              access_check_logs, "service logs", false },
    { M(LOGS_READ),            ALL,              NULL, "service logs", false },
    { M(PLACEMENT_EXPLAIN),    ALL,              access_check_placement, "service why", false },
    { M(CLUSTER_HEALTH),       ALL,              NULL, "cluster health", false },
    { M(PROBLEM_LIST),         ALL,              NULL, "problem list", false },
    { M(ROUTE_LIST),           ALL,              NULL, "route list", false },
    { M(ROUTE_TRAFFIC),        ALL,              access_check_traffic, "route traffic", false },
    { M(VOLUME_PROGRESS),      ALL,              access_check_progress, "volume progress", false },
    { M(ACCESS_CHECK),         ALL,              NULL, "access check", false },

    /* Reads about the whole cluster. */
    { M(METRICS),              ADMIN | VIEWER,   NULL, "metrics", false },
    { M(BACKUP_LIST),          ADMIN,            NULL, "backup list", false },
    { M(AUDIT_LIST),           ADMIN,            NULL, "audit", false },
    { M(NETWORK_CHECK),        ADMIN,            NULL, "network check", false },

    /* Changes of stacks. */
    { M(SERVICE_CREATE),       ADMIN | DEPLOYER, check_change, "service create", true },
    { M(SERVICE_UPDATE),       ADMIN | DEPLOYER, check_change, "service update", true },
    { M(SERVICE_REMOVE),       ADMIN | DEPLOYER, check_change, "service remove", true },
    { M(SERVICE_RUN),          ADMIN | DEPLOYER, check_change, "service run", true },
    { M(SERVICE_TRIGGER),      ADMIN | DEPLOYER, check_change, "service trigger", true },
    { M(SERVICE_PROMOTE),      ADMIN | DEPLOYER, check_change, "service promote", true },
    { M(SERVICE_REBALANCE),    ADMIN | DEPLOYER, check_change, "service rebalance", true },
    { M(STACK_ROLLBACK),       ADMIN | DEPLOYER, check_change, "stack rollback", true },
    { M(NETWORK_CREATE),       ADMIN | DEPLOYER, check_change, "network create", true },
    { M(NETWORK_REMOVE),       ADMIN | DEPLOYER, check_change, "network remove", true },
    { M(SECRET_CREATE),        ADMIN | DEPLOYER, check_change, "secret create", true },
    { M(SECRET_UPDATE),        ADMIN | DEPLOYER, check_change, "secret update", true },
    { M(SECRET_REMOVE),        ADMIN | DEPLOYER, check_change, "secret remove", true },
    { M(CONFIG_CREATE),        ADMIN | DEPLOYER, check_change, "config create", true },
    { M(CONFIG_UPDATE),        ADMIN | DEPLOYER, check_change, "config update", true },
    { M(CONFIG_REMOVE),        ADMIN | DEPLOYER, check_change, "config remove", true },
    { M(FILE_VERSION_PUT),     ADMIN | DEPLOYER, check_change, "file update", true },
    { M(VOLUME_RELEASE),       ADMIN | DEPLOYER, check_change, "volume release", true },
    { M(VOLUME_REMOVE),        ADMIN | DEPLOYER, check_change, "volume remove", true },
    { M(VOLUME_RESTORE),       ADMIN | DEPLOYER, check_change, "volume restore", true },
    { M(ROUTE_RENEW),          ADMIN | DEPLOYER, check_change, "route renew", true },
    { M(PLAN),                 ADMIN | DEPLOYER, NULL, "dry run", false },

    /* Engines and images. The handler of EXCHANGE_OPEN applies engine.h. */
    { M(EXCHANGE_OPEN),        ALL,              NULL, "engine request", false },
    { M(EXCHANGE_ATTEND),      ALL,              NULL, "engine request", false },
    { M(EXCHANGE_READ),        ALL,              NULL, "engine request", false },
    { M(EXCHANGE_WRITE),       ALL,              NULL, "engine request", false },
    { M(EXCHANGE_CLOSE),       ALL,              NULL, "engine request", false },
    { M(IMAGE_PUT),            ADMIN | DEPLOYER, check_change, "image push", true },
    { M(IMAGE_PRUNE),          ADMIN,            NULL, "image prune", true },

    /* Administration. */
    { M(NODE_UPDATE),          ADMIN,            NULL, "node update", true },
    { M(NODE_REMOVE),          ADMIN,            NULL, "node remove", true },
    { M(CLUSTER_UPDATE),       ADMIN,            NULL, "swarm update", true },
    { M(CLUSTER_BACKUP),       ADMIN,            NULL, "swarm backup", true },
    { M(UNLOCK_KEY),           ADMIN,            NULL, "swarm unlock-key", true },
    { M(GUEST_CERTIFICATE),    ADMIN,            NULL, "user create", true },
    { M(USER_UPDATE),          ADMIN,            NULL, "user update", true },
    { M(USER_REMOVE),          ADMIN,            NULL, "user remove", true },
    { M(VOLUME_PRUNE),         ADMIN,            NULL, "volume prune", true },
    { M(VOLUME_BACKUP),        ADMIN,            NULL, "volume backup", true },
    { M(VOLUME_MOVE),          ADMIN,            NULL, "volume move", true },
    { M(VOLUME_FAILOVER),      ADMIN,            NULL, "volume failover", true },
    { M(RECEIVER_ADD),         ADMIN,            NULL, "receiver add", true },
    { M(RECEIVER_REMOVE),      ADMIN,            NULL, "receiver remove", true },
    { M(RECEIVER_TEST),        ADMIN,            NULL, "receiver test", true },
    { M(BACKUP_CONFIGURE),     ADMIN,            NULL, "backup configure", true },
    { M(BACKUP_RUN),           ADMIN,            NULL, "backup run", true },
    { M(BACKUP_REMOVE),        ADMIN,            NULL, "backup rm", true },
    { M(BACKUP_RESTORE),       ADMIN,            NULL, "backup restore", true },
    { M(REGISTRY_LOGIN),       ADMIN,            NULL, "registry login", true },
    { M(REGISTRY_LOGOUT),      ADMIN,            NULL, "registry logout", true },
    { M(TOKEN_CREATE),         ADMIN,            NULL, "token create", true },
    { M(TOKEN_REVOKE),         ADMIN,            NULL, "token revoke", true },

    /* Changes of one host, which only its own socket takes. */
    { M(SWARM_INIT),           ADMIN,            NULL, "swarm init", false },
    { M(SWARM_JOIN),           ADMIN,            NULL, "swarm join", false },
    { M(SWARM_LEAVE),          ADMIN,            NULL, "swarm leave", false },
    { M(SWARM_UNLOCK),         ADMIN,            NULL, "swarm unlock", false },
    { M(SWARM_RENEW),          ADMIN,            NULL, "swarm renew", false },

    /* Calls of nodes. */
    { M(SESSION),              NO_USER,          NULL, "session", false },
    { M(HEARTBEAT),            NO_USER,          NULL, "heartbeat", false },
    { M(ASSIGNMENTS),          NO_USER,          NULL, "assignments", false },
    { M(TASK_STATUS),          NO_USER,          NULL, "task status", false },
    { M(LOG_SUBSCRIPTIONS),    NO_USER,          NULL, "log subscriptions", false },
    { M(LOG_PUBLISH),          NO_USER,          NULL, "log publish", false },
    { M(CERTIFICATE_RENEW),    NO_USER,          NULL, "certificate renew", false },
    { M(NETWORKS),             NO_USER,          NULL, "networks", false },
    { M(NETWORK_CHECK_REPORT), NO_USER,          NULL, "network check report", false },
    { M(CERTIFICATE_ROOTS),    NO_USER,          NULL, "certificate roots", false },
    { M(ATTACHABLE),           NO_USER,          NULL, "attachable", false },
    { M(ATTACH),               NO_USER,          NULL, "attach", false },
    { M(TASK_LEASES),          NO_USER,          NULL, "task leases", false },
    { M(IMAGES_NEEDED),        NO_USER,          NULL, "images needed", false },
    { M(RAFT),                 NO_USER,          NULL, "raft", false },
    { M(RAFT_SNAPSHOT),        NO_USER,          NULL, "raft snapshot", false },
    { M(RAFT_JOIN),            NO_USER,          NULL, "raft join", false },
    { M(RAFT_LEAVE),           NO_USER,          NULL, "raft leave", false },
    { M(TICKET_SECRETS),       NO_USER,          NULL, "ticket secrets", false },
    { M(EXCHANGE_INVITE),      NO_USER,          NULL, "exchange invite", false },
    { M(VOLUME_INVENTORY),     NO_USER,          NULL, "volume inventory", false },
    { M(VOLUME_STEP_REPORT),   NO_USER,          NULL, "volume step report", false },
    { M(IMAGE_SOURCE),         NO_USER,          NULL, "image source", false },
    { M(TRAFFIC_REPORT),       NO_USER,          NULL, "traffic report", false },
    { M(ROUTES),               NO_USER,          NULL, "routes", false },
    { M(BACKUP_REPORT),        NO_USER,          NULL, "backup report", false },
    { M(AUDIT_REPORT),         NO_USER,          NULL, "audit report", false },
    { M(ROOT_CA),              NO_USER,          NULL, "root ca", false },
    { M(ENROL),                NO_USER,          NULL, "enrol", false },
    { M(CERTIFICATE_RECOVER),  NO_USER,          NULL, "certificate recover", false },
};
/* clang-format on */

const struct access_row *access_row_find(Skep__Method method)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].method == method)
            return &rows[i];
    }
    return NULL;
}

int access_check_action(const struct access *who, Skep__Method method, const char *action,
                        struct err *e)
{
    const struct access_row *row = access_row_find(method);
    bool is_user = who->name[0] != '\0';

    if (row == NULL)
        return err_set(e, ERR_PERMISSION, "no role allows method %d", (int)method);
    /* The table of handlers says what nodes and the local socket may call. */
    if ((row->roles & who->role) != 0 || (!is_user && who->role == ACCESS_ADMIN))
        return 0;
    if (action == NULL)
        action = row->action;
    if (!is_user)
        return err_set(e, ERR_PERMISSION, "read-only access does not allow '%s'", action);
    return err_set(e, ERR_PERMISSION, "user %.64s has the role %s, which does not allow '%s'; %s",
                   who->name, access_role_name(who->role), action,
                   row->roles == NO_USER ? "only nodes call it" : "ask an admin");
}

int access_check_role(const struct access *who, Skep__Method method, struct err *e)
{
    return access_check_action(who, method, NULL, e);
}

int access_check(const struct access_call *call, struct err *e)
{
    int rc = access_check_role(call->who, call->method, e);

    if (rc < 0 || call->who->role == ACCESS_ADMIN)
        return rc;
    access_check_fn *check = access_row_find(call->method)->check;

    return check != NULL ? check(call, e) : 0;
}
