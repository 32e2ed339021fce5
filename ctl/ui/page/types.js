// The rows of GET /api/state, as ctl/ui/rows.c writes them. Times are milliseconds since 1970,
// and 0 means never. Every field is present unless it is marked optional.

/**
 * @typedef {object} Cluster
 * @property {string} id
 * @property {string} name
 * @property {number} createdAt
 * @property {number} featureLevel
 * @property {boolean} autolock
 */

/**
 * @typedef {object} Node
 * @property {string} id
 * @property {string} name The host name.
 * @property {string} state unknown, down, ready or disconnected.
 * @property {string} message Why it is in that state.
 * @property {number} since When it entered that state.
 * @property {string} availability active, pause or drain.
 * @property {string} role manager or worker.
 * @property {boolean} leader
 * @property {string} reachability Of a manager: unknown, unreachable or reachable. Otherwise "".
 * @property {string} address
 * @property {string} platform For example linux/x86_64.
 * @property {string} version The version of Skep.
 * @property {string} engineVersion
 * @property {number} cpus Capacity, in cores.
 * @property {number} memory Capacity, in bytes.
 * @property {number} reservedCpus Reserved by its tasks that have not ended.
 * @property {number} reservedMemory
 * @property {number} maxTasks 0 means no limit.
 * @property {string} diskFull Why it takes no new tasks, or "".
 * @property {'tasks' | 'visitors'} [unfitFor] The leader's verdict, unless it is fit.
 * @property {string} [unfitReason]
 * @property {string[]} faults Other problems: its engine, its network, ports that did not open.
 * @property {number} certificateIssuedAt
 * @property {number} certificateExpiresAt
 * @property {number} drainDeadline
 * @property {Record<string, string>} labels
 */

/**
 * @typedef {object} Port
 * @property {number} published
 * @property {number} target
 * @property {string} protocol
 * @property {string} mode ingress or host.
 */

/**
 * @typedef {object} Service
 * @property {string} id
 * @property {string} name
 * @property {string} stack "" when it belongs to none.
 * @property {string} mode replicated, global, replicated-job or global-job.
 * @property {string} image With its digest, if it has one.
 * @property {Port[]} ports
 * @property {{address: string, target: string}[]} routes A target is a port, or the name to which a redirect leads.
 * @property {string[]} networks IDs.
 * @property {number} wanted As in `ctl service ls`.
 * @property {number} running
 * @property {number} completed Of a job.
 * @property {number} replicas As in the spec, also while stopped; of a job, its completions.
 * @property {number} specVersion
 * @property {string} updateState "", updating, paused, completed, rollback_started,
 *     rollback_paused or rollback_completed.
 * @property {string} updateMessage
 * @property {number} updateStartedAt
 * @property {number} updateCompletedAt
 * @property {string} canary "", pending (the canaries are starting) or waiting (for a promotion).
 * @property {string} state Its verdict (common/model/verdict.h).
 * @property {string} cause
 * @property {number} finished Replicas that have completed.
 * @property {boolean} canRollBack
 * @property {boolean} stopped
 * @property {string} schedule The cron expression, or "".
 * @property {number} nextRunAt
 * @property {string} lastRun The state of the last scheduled run, or "".
 * @property {string} error Why its ports or its schedule do not work, or "".
 * @property {number} reservedCpus Of each task.
 * @property {number} reservedMemory
 * @property {number} limitCpus 0 means no limit.
 * @property {number} limitMemory
 * @property {number} createdAt
 * @property {number} updatedAt
 */

/**
 * Tasks are many, so their rows leave out what is usual.
 * @typedef {object} Task
 * @property {string} id
 * @property {string} service The service's ID.
 * @property {string} node The node's ID; "" until it is assigned.
 * @property {number} slot 0 in a global service.
 * @property {string} state new, pending, …, running, complete, shutdown, failed, rejected, orphaned.
 * @property {string} desired ready, running, complete, shutdown or remove.
 * @property {number} since When it entered that state.
 * @property {boolean} [ended] This and the next two are as in common/model/task.h.
 * @property {boolean} [failed]
 * @property {boolean} [unwanted]
 * @property {boolean} [unready] It runs, but fails its readiness check.
 * @property {boolean} [outdated] It does not have the service's current task spec.
 * @property {string} [error] Why it failed, waits or is not ready.
 * @property {number} [exitCode]
 * @property {number} [restarts]
 */

/**
 * @typedef {object} Network
 * @property {string} id
 * @property {string} name
 * @property {string} stack
 * @property {string} driver
 * @property {string[]} subnets
 * @property {boolean} ingress
 * @property {boolean} internal
 * @property {boolean} attachable
 * @property {boolean} encrypted
 * @property {number} mtu
 * @property {number} fullness 0, or at least this percentage of its addresses is in use.
 * @property {string} error
 * @property {string} warning
 * @property {number} createdAt
 */

/**
 * @typedef {object} Volume
 * @property {string} id
 * @property {string} name
 * @property {string} stack
 * @property {'moving'|'failing over'|'node removed'|'node down'|'removing'|'missing'|'claimed'|'released'|'unused'} state
 * @property {string} holder The ID of the node that has the data.
 * @property {string} holderName
 * @property {string[]} services The names of the services that claim it.
 * @property {number} size In bytes; 0 when it was not measured.
 * @property {number} backedUpAt
 * @property {boolean} mounted The present version of one of its services mounts it.
 * @property {boolean} missing Its node no longer has it.
 * @property {string} standby The name of the host with the standby copy, or "".
 * @property {string} standbyId The ID of that copy.
 * @property {number} standbyAt When that copy was taken.
 * @property {boolean} standbyReachable Its host is neither down nor removed.
 * @property {string} standbyError
 * @property {{id: string, safe: boolean, state: string}} [mirror] The mirror that it lies on, and whether the volume would survive the loss of a host.
 * @property {string} move "", move or failover: what is under way.
 * @property {string} movePhase copying, stopping, syncing or activating.
 * @property {string} moveTo A host name.
 */

/**
 * The first event of the stream. It comes again when the page has fallen too far behind. Until a
 * manager has answered once, the stream has only `status` events.
 * @typedef {object} Snapshot
 * @property {number} version
 * @property {boolean} write The server was started with --write.
 * @property {Cluster} cluster
 * @property {Node[]} nodes
 * @property {Service[]} services
 * @property {Task[]} tasks
 * @property {Network[]} networks
 * @property {Volume[]} volumes
 */

/**
 * @typedef {object} Change
 * @property {number} version
 * @property {Cluster} [cluster]
 * @property {{nodes?: Node[], services?: Service[], tasks?: Task[], networks?: Network[],
 *     volumes?: Volume[]}} put
 * @property {{nodes?: string[], services?: string[], tasks?: string[], networks?: string[],
 *     volumes?: string[]}} removed
 */

/**
 * @typedef {object} Status
 * @property {boolean} connected A manager answers.
 * @property {boolean} leader The managers have a leader, so the rows are current.
 * @property {string} message What is wrong and what to do, or "".
 * @property {number} since When connected or leader last changed.
 */

/**
 * The answer of GET /api/health, as ctl/ui/health.c writes it.
 * @typedef {object} Health
 * @property {Record<string, {cpu: number, memory: number, disk?: {size: number, free: number}}>} usage By the node's ID: the busy share of its processors, and bytes.
 * @property {{from: string, to: string, network: string}[]} paths Where probes get no answer. All three are IDs.
 * @property {Record<string, number>} standbyIntervals By the ID of each volume that shall have a standby copy.
 * @property {number} rootExpiresAt
 * @property {number | null} backedUpAt Of the cluster's state; null while a manager has not said.
 */

export {};
