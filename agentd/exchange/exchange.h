/* Carries calls to this host's engine that operators make through a manager (proto/exchange.proto).
 *
 * exchange.c connects to the managers that have such calls and hands each to exchange_engine.c,
 * which opens a connection of its own to the engine's socket for it. On a worker `ctl api` has no
 * manager to ask: its calls come through a socket of the host (exchange_listener.c). Loop thread.
 */
#ifndef SKEP_AGENTD_EXCHANGE_EXCHANGE_H
#define SKEP_AGENTD_EXCHANGE_EXCHANGE_H

#include "agentd/networks/attached/attached.h"
#include "agentd/engine/docker/engine.h"
#include "agentd/session/membership.h"
#include "agentd/volumes/copy/volumes.h"
#include "agentd/images/sharing/sharing.h"
#include "agentd/exchange/core/engine_calls.h"
#include "agentd/tasks/core/task_table.h"
#include "agentd/tasks/ready/ready.h"
#include "common/model/image_policy.h"

/* Connects to the managers at which calls to this host's engine wait. */
void exchange_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp);
/* Ends all calls that came through managers, when the identity goes. */
void exchange_drop(struct agent *ag);
/* Ends the restores that write to a mirror. */
void exchange_let_go(struct agent *ag, const char *mirror_id);
/* Asks the engine for its oldest API version. */
void exchange_refresh_versions(struct agent *ag);

#endif
