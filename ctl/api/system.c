/* Handles the requests about the daemon itself: GET /_ping, /version, /info. */
#include "ctl/api/api.h"

#include <string.h>

#include "ctl/api/engine.h"
#include "ctl/api/host_engine.h"
#include "ctl/json/json.h"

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

int api_version(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    int rc = manager_info(r->c, &info, e);
    const Skep__HostDescription *host = rc == 0 ? info->host : NULL;
    const char *version = rc == 0 && info->version[0] != '\0' ? info->version : SKEP_VERSION;
    const char *os = host != NULL ? host->os : "linux";
    const char *architecture =
        host != NULL && strcmp(host->architecture, "x86_64") != 0 ? host->architecture : "amd64";
    const char *kernel = host != NULL ? host->kernel_version : "";
    const char *newest = arena_printf(&r->c->arena, "1.%d", API_VERSION_MAX);
    const char *oldest = arena_printf(&r->c->arena, "1.%d", API_VERSION_MIN);
    json_t *details;

    if (rc < 0)
        return rc;
    details = json_pack("{ssssssssssssssssss}", "ApiVersion", newest, "Arch", architecture,
                        "BuildTime", "", "Experimental", "false", "GitCommit", "", "GoVersion", "",
                        "KernelVersion", kernel, "MinAPIVersion", oldest, "Os", os);
    return api_answer_json(
        a, 200,
        json_pack("{s{ss}s[{ssssso}]ssssssssssssssssss}", "Platform", "Name", "Skep", "Components",
                  "Name", "Engine", "Version", version, "Details", details, "Version", version,
                  "ApiVersion", newest, "MinAPIVersion", oldest, "GitCommit", "", "GoVersion", "",
                  "Os", os, "Arch", architecture, "KernelVersion", kernel, "BuildTime", ""));
}

/* Returns the GET /info of this host's engine; NULL when no engine answers. */
static json_t *engine_info(struct api_request *r, const Skep__InfoResponse *info)
{
    struct exchange_request ask = { .node = info->node_id, .method = "GET", .path = "/info" };
    struct exchange *x = NULL;
    Skep__Object *o = NULL;

    if (object_get(r->c, SKEP__KIND__KIND_NODE, info->node_id, &o, NULL) < 0 ||
        !engine_is_up(o->node) || exchange_open(r->c->client, &ask, &x, NULL) < 0)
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
    if (info->is_manager)
        all = info->quorum ? engine_info(r, info) : NULL;
    else
        all = r->agent_socket != NULL ? host_engine_info(r) : NULL;
    if (!json_is_object(all)) {
        json_decref(all);
        all = without_engine();
    }
    (void)json_object_update(all, own);
    json_decref(own);
    return api_answer_json(a, 200, all);
}
