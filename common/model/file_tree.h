/* Reads the packed form of a small folder (proto/file_tree.proto). ctl packs it, managers check it,
 * and agents write it for a task. Pure. */
#ifndef SKEP_COMMON_MODEL_FILE_TREE_H
#define SKEP_COMMON_MODEL_FILE_TREE_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/file_tree.pb-c.h"

/* The template driver of a secret or config whose data is a file tree. An older agent refuses a
 * driver that it does not know, whereas it would ignore a new field and mount the packed bytes. */
#define FILE_TREE_DRIVER "files"

enum { FILE_TREE_ENTRIES_MAX = 1000, FILE_TREE_DEPTH_MAX = 32 };

/* Unpacks data into a. Refuses with -ERR_INVALID a tree that breaks a limit, or that has an entry
 * which would lie outside its root. */
int file_tree_read(struct arena *a, const void *data, size_t size, const Skep__FileTree **ret,
                   struct err *e) MUST_CHECK;

#endif
