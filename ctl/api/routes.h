/* Routes requests to their handlers. */
#ifndef SKEP_CTL_API_ROUTES_H
#define SKEP_CTL_API_ROUTES_H

#include "ctl/api/http/api.h"

/* Tells whether api_begin_request() needs a manager connection, which it does when the
 * body may be streamed to an engine. */
bool api_asks_first(struct api_request *r);

/* Routes a request once its headers have arrived. Returns true when the body is to be streamed to
 * an engine with api_send_body(), or when a already holds the answer; false when the caller must
 * collect the body first. */
bool api_begin_request(struct api_request *r, struct api_answer *a);

/* Sends a piece of the body to the engine. Returns false when sending more is useless; the answer
 * then says why. */
bool api_send_body(struct api_request *r, const void *data, size_t size);

/* Answers r once its body is complete. Always fills a, also on errors. */
void api_answer_request(struct api_request *r, struct api_answer *a);

#endif
