/* Words what the loss of each host would do to a project (needed_hosts.h). Pure. */
#ifndef SKEP_CTL_COMPOSE_SURVIVAL_H
#define SKEP_CTL_COMPOSE_SURVIVAL_H

#include "ctl/parse/parse.h"

enum harm {
    HARM_NONE,
    HARM_WEAKER, /* the project goes on, but not all of it is replaced */
    HARM_REAL,   /* it costs a service, data or visitors */
};

/* Reads "If HOST fails, BEFORE SERVICE AFTER. REMEDY." */
struct consequence {
    enum harm harm;
    const char *before, *service, *after, *remedy; /* service and remedy may be "" */
};

struct survival {
    struct arena *arena;
    const char *project;
    bool alone, unknown; /* the cluster has one host; not every loss could be judged */
    bool partial; /* a task has no working node, or the leader is too old to tell of the data */
    struct strings spared;   /* services that may end, because their siblings go on */
    struct strings pulled;   /* services that move only if a registry supplies their image */
    struct strings unpulled; /* those that may ask no registry for it */
    /* Private: */
    struct survival_line **lines;
    size_t line_count;
    struct strings needed, harmful; /* hosts */
    enum harm worst;
};

void survival_add(struct survival *s, const char *host, struct consequence c);
/* Notes the services that would have no task without the host. Each needs a consequence too. */
void survival_add_needed(struct survival *s, const char *host, struct strings services);
/* Scripts read the last line, so without a terminal it keeps the wording of 0.5.0. */
struct strings survival_lines(const struct survival *s, bool at_terminal);

#endif
