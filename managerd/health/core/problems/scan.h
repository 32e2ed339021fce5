/* Collects the findings of one check. Private to this folder. A new source of problems is a
 * function that calls scan_report(), with a row in problems.c and its codes in codes.h. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_SCAN_H
#define SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_SCAN_H

#include <stdarg.h>
#include <stdio.h>

#include "common/arena.h"
#include "common/shell_quote.h"
#include "common/text.h"
#include "managerd/health/core/problems/codes.h"
#include "managerd/health/core/problems/problems.h"

#define MINUTE_NS (60 * TEXT_NS_PER_S)
#define HOUR_NS (60 * MINUTE_NS)
#define DAY_NS (24 * HOUR_NS)
#define START_MAX_NS (5 * MINUTE_NS)
#define RECENT_NS HOUR_NS
#define BACKUP_AGE_MAX_NS (2 * DAY_NS)
#define ONLY_AGENT_SILENT ": the host answers, but its agent does not"
#define ON_HOST "  # on %s" /* ends a command for a host's shell, which can still be pasted */
#define AGENT_COMMAND "systemctl status skep-agentd" ON_HOST
enum { OFFER_COST_MAX = 4 * PROBLEMS_OPEN_MAX }; /* of one check */

#define SCAN_FORMAT(text, format)                                                                  \
    do {                                                                                           \
        va_list args;                                                                              \
        va_start(args, format);                                                                    \
        (void)vsnprintf(text, sizeof(text), format, args);                                         \
        va_end(args);                                                                              \
    } while (0)

struct finding {
    Skep__Problem problem;
    enum problem_code code;
    bool host_answers; /* of a node's problem; it is kept because finding it visits all nodes */
};

struct scan {
    struct arena *arena;
    struct problems *problems;
    const struct problem_facts *facts;
    const struct store *store;
    int64_t now_ns;
    const char *id, *name; /* the subject of the next reports */
    struct map findings;
    size_t offer_cost; /* the requests tried, and their actions */
    Skep__ProblemListResponse list;
};

/* Collects names for a text such as "w1, w2, w3 and 4 more". */
struct few {
    const char *names[3];
    size_t count;
};
void few_add(struct few *few, const char *name);
const char *few_text(struct arena *a, const struct few *few);

void scan_subject(struct scan *s, const ProtobufCMessage *object);
/* Reports a problem of the subject, unless it already has one with this code. The caller may set
 * the result's severity and times. The explanation is only the cause, and is made a sentence. */
Skep__Problem *scan_report(struct scan *s, enum problem_code code, const char *summary,
                           const char *explanation_format, ...) PRINTF(4, 5);
/* Adds a sentence that only `detail` has. That lists all its parts in the order of these calls. */
void scan_detail(struct scan *s, Skep__Problem *p, const char *format, ...) PRINTF(3, 4);
/* Adds a sentence to the explanation, and so to `detail`. */
void scan_explain(struct scan *s, Skep__Problem *p, const char *format, ...) PRINTF(3, 4);
/* Gives p a command that only shows more, or one for a host's shell, unless it has a command. */
void scan_refer(struct scan *s, Skep__Problem *p, const char *format, ...) PRINTF(3, 4);
/* Makes the request p's remedy, unless it has one. Its type's control function must accept it,
 * change something, and need no --yes. Viewers read it, so it must not hold a service's spec. */
bool scan_offer(struct scan *s, Skep__Problem *p, const ProtobufCMessage *request,
                const char *command_format, ...) PRINTF(4, 5);
/* Adds a result of scan_report() to the subject's earlier problem with its code, if there is one.
 * The separator stands between their details. The first keeps its explanation and its command. */
void scan_merge(struct scan *s, const char *separator, const Skep__Problem *p);
/* Returns what this check has found with the code and subject of `like`, or NULL. */
Skep__Problem *scan_find(const struct scan *s, const Skep__Problem *like);
/* Tells whether this check has found that the subject has this problem now. */
bool scan_is_open(const struct scan *s, enum problem_code code);
/* Returns such a problem of any object, or NULL. */
const Skep__Problem *scan_open(const struct scan *s, enum problem_code code, const char *id);
/* Returns PROBLEM_CODE_COUNT for the code of a later version. */
enum problem_code scan_code_of(const Skep__Problem *p);
/* Adds the sentence "WHAT: NAMES." to what was not checked, if there are names. */
void scan_unchecked(struct scan *s, const char *what, const struct few *names);
/* Returns the leader's view for its cores; without one, only the store and the time. */
struct core_env scan_env(const struct scan *s);
const char *scan_node_name(const struct scan *s, const char *node_id);
/* Returns the word for the node in a command: its name, unless that would not find it. */
const char *scan_node_word(const struct scan *s, const ProtobufCMessage *node);
const char *scan_bytes(const struct scan *s, uint64_t bytes);
/* Returns "2 hours ago" or "in 2 hours". */
const char *scan_when(const struct scan *s, int64_t at_ns);

/* Checks one object, which is the subject when the function is called. */
typedef void source_fn(struct scan *s, const void *object);
source_fn find_in_cluster, find_in_credentials, find_in_managers, find_in_network; /* cluster.c */
source_fn find_in_receiver, find_in_load;                                          /* cluster.c */
source_fn find_in_node, find_in_heartbeats;                                        /* nodes.c */
source_fn find_in_fitness;                                                         /* fitness.c */
source_fn find_in_service, find_in_task_faults;                                    /* services.c */
source_fn find_in_volume;                                                          /* volumes.c */
source_fn find_in_mirror, find_in_unmirrored, find_in_next_kernel;                 /* mirrors.c */
source_fn find_in_floating;                                                        /* floating.c */
source_fn find_in_routes;                                                          /* routes.c */
source_fn find_in_dns;                                                             /* dns.c */
source_fn find_in_requests;                                                        /* requests.c */
source_fn find_in_backups;                                                         /* backups.c */
source_fn find_in_restore;                                                         /* restores.c */
source_fn find_in_outlooks, find_in_updates, find_in_image;                        /* upcoming.c */

/* past.c */
const Skep__TimelineEntry *past_latest(const struct scan *s, const Skep__Problem *p);
void past_record(struct scan *s, const Skep__Problem *p);
/* Ends the entries whose problems are gone, and fills list.recent. */
void past_conclude(struct scan *s);

/* Offers the return from the subject's paused update, if that helps. */
void offer_rollback(struct scan *s, Skep__Problem *p, const Skep__Service *service);
/* Adds the rollback with data to the explanation, if a failed release has made a backup, and the
 * service's former version fails too. Returns whether it has. */
bool name_return_with_data(struct scan *s, Skep__Problem *p, const Skep__Service *service,
                           bool fails_requests);
/* Offers to drain the node, or to make it active. */
bool offer_availability(struct scan *s, Skep__Problem *p, const Skep__Node *node,
                        Skep__NodeAvailability availability);
/* Says that mirrors may be frozen, which a manager without a leader cannot know. */
void find_leaderless_mirrors(struct scan *s);
/* Makes the next check judge every service. */
void services_unsettle(struct problems *p);
/* Tells whether the node was switched off on purpose. */
bool node_is_retired(const Skep__Node *node);
/* Tells whether find_in_node() has found the node down, although its host answers. */
bool host_is_unheard(const struct scan *s, const char *node_id);
/* Says how to go on without the volume's host, and gives p the best way as its command. */
void advise_on_loss(struct scan *s, Skep__Problem *p, const Skep__Volume *v);
/* Returns NULL if the leader has none from this node. */
const Skep__NodeHealth *facts_heartbeat(const struct problem_facts *f, const char *node_id);
/* Tells whether a mirror, or a connected node, has no forecast yet. */
bool forecast_is_unknown(const struct problem_facts *f, const char *id);
const char *mirror_room_advice(const Skep__Mirror *m);
/* Tells whether find_in_backups() would leave this problem out, although it may go on. */
bool backups_hide_problem(const struct store *s, enum problem_code code, const char *id);

#endif
