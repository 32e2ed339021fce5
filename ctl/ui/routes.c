/* Lists the routes of `ctl ui`. The server itself answers the static files and GET /api/state. */
#include "ctl/ui/changes.h"
#include "ctl/ui/event_stream.h"
#include "ctl/ui/health.h"
#include "ctl/ui/network_check.h"
#include "ctl/ui/service_handlers.h"
#include "ctl/ui/ui.h"

/* clang-format off */
const struct ui_route ui_routes[] = {
    /* method, path, needs --write, handler */
    { "POST", "/api/changes/plan",   true,  ui_change_plan },
    { "POST", "/api/changes/apply",  true,  ui_change_apply },
    { "POST", "/api/networks/check", false, ui_network_check },
    { "GET",  "/api/health",         false, ui_health },
    { "GET",  "/api/problems",       false, ui_problems },
    { "GET",  "/api/events",         false, ui_event_stream },
    { "GET",  "/api/services/*/why", false, ui_service_why },
    { "GET",  "/api/services/*/traffic", false, ui_service_traffic },
    { "GET",  "/api/services/*/settings", false, ui_service_settings },
    { "GET",  "/api/services/*/history", false, ui_history },
    { "GET",  "/api/services/*/changes", false, ui_changes },
    { "GET",  "/api/stacks/*/history", false, ui_history },
    { "GET",  "/api/stacks/*/changes", false, ui_changes },
    { "GET",  "/api/stacks/*/backups", false, ui_backups },
    { "GET",  "/api/certificates", false, ui_certificates },
    { "GET",  "/api/timeline", false, ui_timeline },
    { "GET",  "/api/logs", false, ui_logs },
    { "GET",  "/api/usage", false, ui_usage },
    { 0 },
};
/* clang-format on */
