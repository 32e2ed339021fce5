/* Caches answers, because most repeated requests find nothing changed. An answer is stored with the
 * kinds of objects that it was made from, and reused while none of these kinds has changed.
 * Requests that arrive while their answer is being built wait for it. Thread safe. */
#ifndef SKEP_CTL_API_CACHE_RESPONSE_CACHE_H
#define SKEP_CTL_API_CACHE_RESPONSE_CACHE_H

#include "ctl/api/http/api.h"
#include "ctl/api/cache/confirm.h"

enum {
    KEPT_BYTES_MAX = 32 << 20,      /* the cache is emptied at this size */
    KEPT_COPY_BYTES_MAX = 64 << 10, /* longer answers are lent (api_answer.shared), not copied */
};

struct kept;

struct kept *kept_new(void);
void kept_free(struct kept *k);
/* Answers r from the cache, or else calls handler. Caches the handler's answer if it was made from
 * the store alone. */
int kept_answer(struct api_request *r, struct api_answer *a, api_handler *handler,
                struct err *e) MUST_CHECK;
/* Returns the number of requests that wait for another one's answer. */
size_t kept_waiting(struct kept *k);
/* Forgets a connection that has closed. */
void kept_forget_asker(struct kept *k, const void *asker);

#endif
