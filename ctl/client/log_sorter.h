/* Sorts lines in bounded memory: sorted runs go to an unlinked file, and are merged. */
#ifndef SKEP_CTL_CLIENT_LOG_SORTER_H
#define SKEP_CTL_CLIENT_LOG_SORTER_H

#include "ctl/client/client.h"

struct log_sorter;

struct log_sorter *log_sorter_new(void);
void log_sorter_free(struct log_sorter *s);
/* Lines with equal keys keep their order. */
void log_sorter_add(struct log_sorter *s, int64_t key, const Skep__LogMessage *m);
/* Moves the lines to the file if they take much memory. A failure loses none. */
int log_sorter_spill(struct log_sorter *s, struct err *e) MUST_CHECK;
/* Takes the next line, or NULL at the end. No line may be added afterwards. */
int log_sorter_take(struct log_sorter *s, struct arena *a, Skep__LogMessage **ret,
                    struct err *e) MUST_CHECK;

#endif
