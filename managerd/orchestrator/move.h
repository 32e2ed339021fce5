/* Moves healthy tasks of a replicated service to other nodes, for drains and for rebalancing.
 *
 * A move is a second task in the slot, the successor, whose Task.move names the old task. The old
 * task is stopped when the successor serves. Nothing else is stored, so a move survives a change of
 * leader. A move takes one of the service's update parallelism places until its successor has run
 * for the update delay.
 *
 * A successor that fails, finds no room, or misses the update's progress deadline ends the move:
 * it is shut down and stays in the slot's history, and the old task keeps running. Drains have
 * their own rules for these cases (drain.c). If the old task ends first, the successor is an
 * ordinary task from then on. A change of the spec cancels the move.
 *
 * To move tasks, call move_places(), move_candidate() and move_start() in replicated_pass(), after
 * drain_slots(). The end of a move, and of its delay, causes another pass. */
#ifndef SKEP_MANAGERD_ORCHESTRATOR_MOVE_H
#define SKEP_MANAGERD_ORCHESTRATOR_MOVE_H

#include "managerd/orchestrator/internal.h"

/* ---- move.c ---- */

/* Tells whether two tasks of one slot of this service may run at the same time. */
bool move_may_overlap(const struct pass *p);
/* Returns how many more moves may begin now. */
uint64_t move_places(struct pass *p, struct slot **slots, size_t count);
/* Returns the slot's task if it serves, is the only wanted one and may be replaced; else NULL. */
const Skep__Task *move_candidate(struct pass *p, const struct slot *s);
/* Begins to move `old`, a candidate. node_id NULL lets the scheduler choose; another node is only
 * checked by the scheduler. Without move_may_overlap(), `old` stops first. Needs pass_room(). */
void move_start(struct pass *p, struct slot *s, const Skep__Task *old, const char *node_id);
/* Removes s->successor; the old task stays. */
void move_cancel(struct pass *p, struct slot *s);
/* Finds the slot's move, sets s->successor, and takes the next step. Call it after slot_judge(). */
void move_tend(struct pass *p, struct slot *s);

/* ---- drain.c ---- */

/* Tells whether t's node is drained and its deadline has passed. */
bool drain_is_overdue(const struct pass *p, const Skep__Task *t);
/* Tells whether t waits for a successor until a deadline that the operator has set. */
bool drain_is_patient(const struct pass *p, const Skep__Task *t);
/* Tells whether t is on a drained node and keeps running there for now. */
bool drain_keeps(const struct pass *p, const Skep__Task *t);
/* Makes the service due at the deadline of t's node, if it has one. */
void drain_watch(struct pass *p, const Skep__Task *t);
/* Begins the next moves off drained nodes. */
void drain_slots(struct pass *p, struct slot **slots, size_t count);

#endif
