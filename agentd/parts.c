#include "agentd/parts.h"

/* A part comes after those that it uses. Parts are created and get their work in this order, and
 * give it up and are freed backwards. In particular:
 * - The session stops last, which ends the others' calls before any deinit(). It also finishes a
 *   leave last, because the others need the cluster's id until then.
 * - Mirrors get their assignments before the tasks and jobs on them, and outlast those.
 * - A floating address goes before the proxy behind it, and the proxy and the attached containers
 *   go before their networks.
 * - Attached containers see the engine's list before the tasks remove the networks that nobody has.
 * - Volumes and backups are freed before the tasks, whose executor pulls their images and may exit
 *   the process. They would otherwise leave containers paused.
 * - Backups, operators' calls and the inventory end their jobs before the volumes that run them. */
/* clang-format off */
#define PARTS(X) \
    X(agent_session_part) \
    X(agent_keeper_part) \
    X(agent_relay_part) \
    X(agent_transfer_part) \
    X(agent_pauses_part) \
    X(agent_mirrors_part) \
    X(agent_images_part) \
    X(agent_sharing_part) \
    X(agent_watch_part) \
    X(agent_networks_part) \
    X(agent_routes_part) \
    X(agent_entrance_part) \
    X(agent_attached_part) \
    X(agent_tasks_part) \
    X(agent_checks_part) \
    X(agent_volumes_part) \
    X(agent_backups_part) \
    X(agent_exchange_part) \
    X(agent_inventory_part) \
    X(agent_outlook_part)
/* clang-format on */

#define DECLARE(name) extern const struct agent_part name;
#define ADDRESS(name) &(name),
PARTS(DECLARE)

const struct agent_part *const agent_parts[] = { PARTS(ADDRESS) NULL };

int parts_create(struct agent *ag, struct err *e)
{
    int rc = 0;

    for (; rc == 0 && ag->parts[ag->part_count] != NULL; ag->part_count++) {
        const struct agent_part *part = ag->parts[ag->part_count];

        if (part->init != NULL)
            part->init(ag);
        if (part->start != NULL)
            rc = part->start(ag, e);
    }
    return rc;
}

void parts_free(struct agent *ag)
{
    PARTS_EACH_BACKWARDS(ag, stop);
    while (ag->part_count > 0) {
        const struct agent_part *part = ag->parts[--ag->part_count];

        if (part->deinit != NULL)
            part->deinit(ag);
    }
}
