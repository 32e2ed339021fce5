/* Finds the program of the API server, skep-api. */
#ifndef SKEP_CTL_OPS_API_PROGRAM_H
#define SKEP_CTL_OPS_API_PROGRAM_H

#include "common/arena.h"
#include "common/err.h"

int api_program_find(struct arena *a, const char **ret, struct err *e) MUST_CHECK;

#endif
