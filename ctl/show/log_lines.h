/* Prints logs for `service logs` and the compose commands, each line after its task's label. */
#ifndef SKEP_CTL_SHOW_LOG_LINES_H
#define SKEP_CTL_SHOW_LOG_LINES_H

#include "common/map.h"
#include "ctl/cli/cli.h"
#include "ctl/client/log_reader.h"

enum { LOG_LINES_WAIT_MS = 2000 };

struct log_lines {
    struct ctl *c;
    Skep__LogsOpenRequest request;
    /* Returns the label of a line's task, or NULL to leave the task out. */
    const char *(*label)(struct log_lines *l, struct context *scratch, const Skep__LogMessage *m);
    bool as_compose; /* the time follows the label, and a container's streams are one */
    bool sorted, timestamps, no_label;
    size_t width; /* of the widest label so far */

    struct log_reader *reader;
    bool has_begun;
    struct strings warned;
    struct arena arena; /* of the sources */
    struct map sources; /* by task id */
};

/* l needs log_lines_deinit() even after a failure. */
int log_lines_open(struct log_lines *l, uint32_t wait_ms, struct err *e) MUST_CHECK;
/* Prints the next lines, possibly none. Sets *ret_done when no more will come. */
int log_lines_print(struct log_lines *l, bool *ret_done, struct err *e) MUST_CHECK;
void log_lines_deinit(struct log_lines *l);

struct kept_logs {
    uint64_t bytes;
    bool known;            /* a host had a log or a container of that name */
    struct strings faults; /* of hosts that could not answer */
};
/* Asks all hosts what they keep. With selector->erase, they delete it; with is_removed, only once
 * their containers have stopped. */
int kept_logs_ask(struct ctl *c, Skep__KeptLogSelector *selector, bool is_removed,
                  struct kept_logs *ret, struct err *e) MUST_CHECK;
/* Tells whether a host has such logs. If none has, names those that could not answer. */
bool kept_logs_exist(struct ctl *c, Skep__KeptLogSelector *selector);

#endif
