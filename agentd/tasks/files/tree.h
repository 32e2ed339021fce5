/* Writes a packed folder (common/model/file_tree.h) among a task's files. Private to this folder.
 */
#ifndef SKEP_AGENTD_TASKS_FILES_TREE_H
#define SKEP_AGENTD_TASKS_FILES_TREE_H

#include "agentd/tasks/core/payload.h"

/* Creates f->name in the directory dir_fd. f's uid and gid are added to those of each entry. */
int tree_write(int dir_fd, const struct container_file *f, const struct payload *content,
               struct err *e) MUST_CHECK;
/* Creates one file with this data. Returns its descriptor, or -1 with errno set. */
int tree_create_file(int dir_fd, const char *name, const void *data, size_t size);

#endif
