/* Handles the requests about the daemon itself: GET /_ping, /version, /info. */
#include "ctl/api/http/api.h"

#include "common/json_member.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/host_engine.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/ops/cluster.h"

/* Returns the Swarm header of /_ping: this host's state and role. */
static const char *swarm_header(const Skep__InfoResponse *info)
{
    switch (info->state) {
    case SKEP__INFO_RESPONSE__STATE__INACTIVE:
        return "inactive";
    case SKEP__INFO_RESPONSE__STATE__PENDING:
        return "pending";
    case SKEP__INFO_RESPONSE__STATE__ACTIVE:
        return info->is_manager ? "active/manager" : "active/worker";
    case SKEP__INFO_RESPONSE__STATE__LOCKED:
        return "locked";
    case SKEP__INFO_RESPONSE__STATE__ERROR:
    case _SKEP__INFO_RESPONSE__STATE_IS_INT_SIZE:
        break;
    }
    return "error";
}

int api_options(struct api_request *r, struct api_answer *a, struct err *e)
{
    (void)r;
    (void)e;
    a->status = 200;
    return 0;
}

int api_ping(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__InfoResponse *info = NULL;

    /* The ping succeeds even when managerd does not answer; the header then says "error". */
    api_answer_header(a, "Swarm", manager_info(r->c, &info, e) == 0 ? swarm_header(info) : "error");
    api_answer_header(a, "Builder-Version", "1");
    api_answer_header(a, "Cache-Control", "no-cache, no-store, must-revalidate");
    api_answer_header(a, "Pragma", "no-cache");
    a->status = 200;
    a->text = "OK";
    return 0;
}

/* Returns the version of this host's engine, or "". A manager finds it in the node's description,
 * which is there even while the engine hangs. */
static const char *engine_version_of(struct api_request *r, const Skep__InfoResponse *info)
{
    Skep__Object *o = NULL;

    if (info->is_manager && info->quorum &&
        object_get(r->c, SKEP__KIND__KIND_NODE, info->node_id, &o, NULL) == 0 &&
        o->node->description != NULL && o->node->description->engine != NULL)
        return o->node->description->engine->version;
    json_t *answer = r->agent_socket != NULL ? host_engine_describe(r, "/version") : NULL;
    const char *version = arena_strdup(r->c->arena, json_member_text(answer, "Version"));

    json_decref(answer);
    return version;
}

/* Handles GET /version. Tools compare "Version" with Docker's releases, so it is the engine's, and
 * Skep's only on a host without an engine. */
int api_version(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    int rc = manager_info(r->c, &info, e);

    if (rc < 0)
        return rc;
    const Skep__HostDescription *host = info->host;
    const char *own = info->version[0] != '\0' ? info->version : SKEP_VERSION;
    const char *engine = engine_version_of(r, info), *version = engine[0] != '\0' ? engine : own;
    json_t *details = json_pack(
        "{ssssssssssssssss}", "ApiVersion", arena_printf(r->c->arena, "1.%d", API_VERSION_MAX),
        "MinAPIVersion", arena_printf(r->c->arena, "1.%d", API_VERSION_MIN), "GitCommit", "",
        "GoVersion", "", "Os", host != NULL ? host->os : "linux", "Arch",
        host != NULL ? system_architecture(host->architecture) : "amd64", "KernelVersion",
        host != NULL ? host->kernel_version : "", "BuildTime", "");
    json_t *all = json_pack("{s{ss}s[{sssssO}{ssss}]ss}", "Platform", "Name", "Skep", "Components",
                            "Name", "Engine", "Version", version, "Details", details, "Name",
                            "Skep", "Version", own, "Version", version);

    (void)json_object_update(all, details);
    (void)json_object_set_new(details, "Experimental", json_string("false"));
    json_decref(details);
    return api_answer_json(a, 200, all);
}

/* Returns the GET /info of this host's engine; NULL when no engine answers. */
static json_t *engine_info(struct api_request *r, const Skep__InfoResponse *info)
{
    struct exchange_request ask = { .node = info->node_id, .method = "GET", .path = "/info" };
    struct exchange *x = NULL;
    Skep__Object *o = NULL;

    if (r->deployer || object_get(r->c, SKEP__KIND__KIND_NODE, info->node_id, &o, NULL) < 0 ||
        !engine_is_up(o->node) || engine_start(r, &ask, &x, NULL) < 0)
        return NULL;
    return engine_take_info(x);
}

/* Returns defaults for the engine's /info members that clients read without checking for them. */
static json_t *without_engine(void)
{
    return json_pack("{s{s[]s[s]s[]s[]}s[]s[]s[]sisisisisiss}", "Plugins", "Volume", "Network",
                     "overlay", "Authorization", "Log", "Labels", "SecurityOptions", "Warnings",
                     "Containers", 0, "ContainersRunning", 0, "ContainersPaused", 0,
                     "ContainersStopped", 0, "Images", 0, "Driver", "");
}

/* Handles GET /info: overlays the engine's answer with Skep's swarm information. */
int api_info(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    int rc = manager_info(r->c, &info, e);
    json_t *own, *all;

    if (rc < 0)
        return rc;
    own = system_info_json(r->c, info);
    (void)json_object_set_new(own, "ID", json_string(info->node_id));
    if (info->is_manager && info->quorum)
        all = engine_info(r, info);
    else
        all = r->agent_socket != NULL ? host_engine_describe(r, "/info") : NULL;
    if (!json_is_object(all)) {
        json_decref(all);
        all = without_engine();
    }
    const char *engine = json_member_text(all, "ServerVersion");

    if (engine[0] == '\0' && info->is_manager && info->quorum)
        engine = engine_version_of(r, info);
    json_set_string(own, "ServerVersion", engine); /* stays Skep's without an engine */
    json_set_string(own, "SkepVersion", info->version);
    (void)json_object_update(all, own);
    json_decref(own);
    return api_answer_json(a, 200, all);
}
