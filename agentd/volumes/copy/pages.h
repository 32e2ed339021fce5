/* Copies the changed pages of large files in a pass for which the containers are stopped or paused,
 * before rsync runs.
 *
 * A database changes single pages in place. rsync reads such a file on one host after the other,
 * and searches byte by byte through everything that has changed. Here both hosts read at the same
 * time, and compare only the pages at equal offsets. A file that is verified gets the source's
 * modification time, so rsync sets only its attributes. Any other file is left to rsync, which also
 * reports the errors. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_PAGES_H
#define SKEP_AGENTD_VOLUMES_COPY_PAGES_H

#include "agentd/volumes/copy/internal.h"

/* The connection to the source, for a pass whose listing has offered pages. */
struct pages_source {
    struct volumes_job *job;
    int fd;
    bool sparse; /* pages of zeros become holes */
};

/* Returns 1 if a regular file of the copy now equals the source's, and 0 if it is left to rsync. */
int pages_fetch(const struct pages_source *source, const struct tree_entry *f,
                struct err *e) MUST_CHECK;
/* Lets the source go on with rsync. */
int pages_end(const struct pages_source *source, struct err *e) MUST_CHECK;
/* Answers the target's requests for files below `folder`, until it calls pages_end(). */
int pages_serve(struct volumes_job *job, int fd, const char *folder, struct err *e) MUST_CHECK;

#endif
