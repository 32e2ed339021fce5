/* Reads the data for the commands of secrets and configs. */
#ifndef SKEP_CTL_CMD_SECRET_SECRET_H
#define SKEP_CTL_CMD_SECRET_SECRET_H

#include "common/buf.h"

/* More than managers take, so that they say what is too much. */
enum { FILE_DATA_BYTES_MAX = 2 << 20 };

/* The path "-" is standard input. */
int file_read_data(struct buf *b, const char *path, struct err *e) MUST_CHECK;

#endif
