/* Finds, checks and writes the members of JSON objects as Docker's Go code does. Pure. */
#ifndef SKEP_CTL_MODEL_MEMBERS_H
#define SKEP_CTL_MODEL_MEMBERS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/types.pb-c.h"

/* Finds a member case-insensitively, as Go does: docker-py writes "replicated". */
json_t *json_member(const json_t *o, const char *key);

/* Tells whether a value holds more than null, false, zero and empty strings, at any depth. */
bool json_is_set(const json_t *value);
/* Refuses o's member `name` if it is set and json_member(o, key) does not find it. key is NULL for
 * a member that the reader does not know. */
int json_check_member(const json_t *o, const char *name, const char *key, struct err *e) MUST_CHECK;
/* Refuses every member of o that is set and not among keys, which are separated by spaces. o may be
 * NULL or null. */
int json_check_members(const json_t *o, const char *keys, struct err *e) MUST_CHECK;
/* Works like json_check_members() on o's member `part`, and names that in the error. */
int json_check_part(const json_t *o, const char *part, const char *keys, struct err *e) MUST_CHECK;
/* Works like json_check_member() with the word of keys that matches name. */
int json_check_listed(const json_t *o, const char *name, const char *keys,
                      struct err *e) MUST_CHECK;

/* Members that are left out when they are empty, and those that never are. */
void json_set_string(json_t *o, const char *key, const char *value);
void json_set_integer(json_t *o, const char *key, int64_t value);
void json_set_time(json_t *o, const char *key, int64_t ns);
void json_set_true(json_t *o, const char *key, bool value);
void json_set_strings(json_t *o, const char *key, size_t count, char *const *items);
void json_set_map(json_t *o, const char *key, size_t count, Skep__KeyValue *const *items);
json_t *json_map(size_t count, Skep__KeyValue *const *items);
/* Takes list; leaves an empty one out. */
void json_set_list(json_t *o, const char *key, json_t *list);

#endif
