/* Tracks which nodes a reader of logs waits for, and what it must be told about them. Pure. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_LOGS_ROLL_H
#define SKEP_MANAGERD_STREAMS_CORE_LOGS_ROLL_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "proto/control.pb-c.h"

enum { LOGS_ROLL_CALL_MS = 1000, LOGS_SILENCE_MS_MAX = 6000 };

struct log_roll {
    const Skep__LogsOpenRequest *request;
    struct arena arena;
    struct awaited *awaited;     /* by node id */
    Skep__LogsReadResponse said; /* only its warnings, gaps, notes and kept */
    size_t told;                 /* the reader has the first warnings */
};

void log_roll_init(struct log_roll *r, const Skep__LogsOpenRequest *request,
                   const struct core_env *env);
void log_roll_deinit(struct log_roll *r);
bool log_roll_awaits(const struct log_roll *r, const char *node_id);
void log_roll_end(struct log_roll *r, const char *node_id);
/* Notes a call of the node's agent. Returns whether the node must call again soon. */
bool log_roll_hear(struct log_roll *r, const char *node_id, uint64_t now_ms, bool publishes);
/* Gives up on nodes whose agent is silent, or reports a fault and sends no lines, if they are
 * asked only for kept logs. Others end by their heartbeat, or by their engine's timeout. */
void log_roll_expire(struct log_roll *r, const struct core_env *env);
/* Makes only a note of a node that is asked for nothing but kept logs. node may be NULL. */
void log_roll_warn(struct log_roll *r, const char *node_id, const Skep__Node *node,
                   const char *why);
/* If kept logs were asked for, the node must be awaited. */
void log_roll_take_note(struct log_roll *r, const char *node_id, const Skep__KeptLogNote *note);
/* Adds the new warnings to an answer, and all notes to the last one. */
void log_roll_tell(struct log_roll *r, struct arena *a, Skep__LogsReadResponse *answer);

#endif
