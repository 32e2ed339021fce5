/* Caches answers, because most repeated requests find nothing changed. An answer is stored with the
 * kinds of objects that it was made from, and reused while none of these kinds has changed.
 * Requests that arrive while their answer is being built wait for it. Thread safe. */
#ifndef SKEP_CTL_API_CACHE_RESPONSE_CACHE_H
#define SKEP_CTL_API_CACHE_RESPONSE_CACHE_H

#include "ctl/api/http/api.h"
#include "ctl/api/cache/confirm.h"

enum {
    RESPONSE_CACHE_BYTES_MAX = 32 << 20, /* the cache is emptied at this size */
    RESPONSE_CACHE_COPY_BYTES_MAX =
        64 << 10, /* longer answers are lent (api_answer.shared), not copied */
};

struct response_cache;

struct response_cache *response_cache_new(void);
void response_cache_free(struct response_cache *k);
/* Answers r from the cache, or else calls handler. Caches the handler's answer if it was made from
 * the store alone. */
int response_cache_answer(struct api_request *r, struct api_answer *a, api_handler *handler,
                          struct err *e) MUST_CHECK;
/* Returns the number of requests that wait for another one's answer. */
size_t response_cache_waiting(struct response_cache *k);
/* Forgets a connection that has closed. */
void response_cache_forget_requester(struct response_cache *k, const void *requester);

#endif
