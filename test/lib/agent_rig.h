/* A whole agent in this process, on one loop, between a fake manager (real TLS) and a fake engine.
 * Each test has its own: rig_setup() and rig_teardown() are its fixture. */
#ifndef SKEP_TEST_LIB_AGENT_RIG_H
#define SKEP_TEST_LIB_AGENT_RIG_H

#include "agentd/agent.h"
#include "test/lib/fake_engine.h"
#include "test/lib/fake_manager.h"
#include "test/lib/unit.h"

enum { RIG_TURNS_MAX = 6000 }; /* of at most 10 ms */

extern struct loop *loop;
extern struct rpc *rpc;
extern struct fake_manager *manager;
extern struct fake_engine *fake;
extern struct agent *agent;
extern struct agent_options options; /* without overlays; the next agent_start() takes them */

/* All but the agent. */
void rig_setup(void);
void rig_teardown(void);
/* What rig_teardown() does last, for a test whose process ends by itself. */
void rig_remove_files(void);
/* With the agent. */
void rig_start(void);

void agent_start(void);
/* As kill -9 does, as far as the engine and the managers can see. */
void agent_crash(void);

void turns(unsigned count);
#define UNTIL(condition)                                                                           \
    do {                                                                                           \
        unsigned turns_ = 0;                                                                       \
        while (!(condition) && turns_++ < RIG_TURNS_MAX)                                           \
            turns(1);                                                                              \
        ck_assert_msg((condition), "never: %s", #condition);                                       \
    } while (0)

/* A task of service web, to be run; the caller's. */
Skep__TaskAssignment *make_task(unsigned number);
void assign_task(unsigned number);
/* Of the task with that number: its container, and its state as the manager has heard it. */
struct fake_container *container(unsigned number);
int state(unsigned number);

#endif
