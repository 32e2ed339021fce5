/* Reads a log subscription for `ctl service logs` and Docker's API: follows it across changes of
 * the leader, keeps it open while the consumer pauses, and knows whether lines are missing. */
#ifndef SKEP_CTL_CLIENT_LOG_READER_H
#define SKEP_CTL_CLIENT_LOG_READER_H

#include "common/id.h"
#include "ctl/client/client.h"

#define LOG_KEPT_MISSING "Logs of removed containers may be missing: %s."

struct log_reader;

struct log_reader_options {
    struct client *client;
    const Skep__LogsOpenRequest *request; /* must outlive the reader */
    int64_t now_ns;
    uint32_t wait_ms;  /* the longest wait for lines in log_reader_next() */
    uint32_t renew_ms; /* interval of renewals during a pause; 0: the default */
    /* Collects what is past and hands it out by time, before any live line. Only with this may the
     * request have `until`, `contains`, or `kept` beside `follow`. `tail` counts for each existing
     * container, and for each service's kept logs together. The answers' `notes` are sentences for
     * the user, which belong before their lines. Every line of a kept log has its origin. */
    bool sorted;
};

int log_reader_open(const struct log_reader_options *o, struct log_reader **ret,
                    struct err *e) MUST_CHECK;
void log_reader_free(struct log_reader *r);
/* Gets the next lines, possibly none. *ret is valid until the next call. */
int log_reader_next(struct log_reader *r, const Skep__LogsReadResponse **ret,
                    struct err *e) MUST_CHECK;
/* Keeps the subscription open until the next log_reader_next() or log_reader_free(), however long
 * the output blocks. A thread uses the client meanwhile, so the caller must not. */
void log_reader_pause(struct log_reader *r);
/* Ends a pause without reading, so that the caller may use the client again. */
void log_reader_resume(struct log_reader *r);
/* Returns -ERR_UNAVAILABLE with the first reason if lines are missing so far. */
int log_reader_check(const struct log_reader *r, struct err *e) MUST_CHECK;

struct log_gap {
    bool is_loss;      /* lines are missing */
    struct id node_id; /* may be empty */
};
/* Returns what the warning with this index is about. */
struct log_gap log_gap(const Skep__LogsReadResponse *answer, size_t i);

#endif
