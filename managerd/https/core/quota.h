/* Counts the stored records against Let's Encrypt's limits across names. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_QUOTA_H
#define SKEP_MANAGERD_HTTPS_CORE_QUOTA_H

#include "managerd/https/core/record.h"

struct quota_wait {
    const char *why; /* NULL: the order may begin */
    int64_t until_ns;
};

/* The result lives in the arena, and points into the store. Other directories have no limits. */
struct quota *quota_count(struct arena *a, const struct store *s, int64_t now_ns);
/* In these two, c comes from record_under(), and the order has not begun. */
struct quota_wait quota_wait(const struct quota *q, const char *name, const Skep__Certificate *c);
void quota_add_order(struct quota *q, const char *name, const Skep__Certificate *c);

#endif
