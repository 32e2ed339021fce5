/* Serves HTTP/1.1 for the Engine API and for the page, with libmicrohttpd and a thread per
 * connection. It limits the connections and their time, and passes each request to its owner's
 * functions, which run on the connection's thread. */
#ifndef SKEP_CTL_API_HTTP_DAEMON_H
#define SKEP_CTL_API_HTTP_DAEMON_H

#include <pthread.h>

#include "ctl/api/http/api.h"
#include "ctl/api/http/remote_user.h"

/* The state of a request, from its request line to the last byte of the response. */
struct http_call {
    struct http_daemon *daemon;
    struct MHD_Connection *connection; /* NULL: the client speaks HTTP/2 */
    char *uri;
    bool begun;
    struct buf body; /* the owner sets its limit and fills it */
    struct arena arena;
    struct context c;
    struct api_request request; /* begin() finds c, method and fd set */
    struct api_answer answer;
    struct hangup *hangup; /* set while an answer is streamed */
};

struct http_service {
    unsigned connections_max; /* more are closed */
    size_t call_bytes;        /* of the owner's struct, which begins with a struct http_call */
    /* A stream ends when its client stops reading or closes its own direction. Docker's clients do
     * both and still want the rest. */
    bool streams_expire;
    const struct api_header *headers; /* of every response */
    size_t header_count;
    /* If set, a client that begins with HTTP/2 at a listening socket counts as asking for an
     * upgrade at this path. Such a daemon cannot be stopped. */
    const char *http2_path;

    /* The headers have arrived. path is decoded and has no query. */
    void (*begin)(struct http_call *w, const char *path);
    /* These two return false to close the connection. answer() ends with http_call_send(). */
    bool (*take_body)(struct http_call *w, const char *data, size_t size);
    bool (*answer)(struct http_call *w);
    /* Releases what the owner holds. It may be called without begin(). */
    void (*end)(struct http_call *w);
    void (*on_closed)(struct http_daemon *d, const void *connection); /* may be NULL */
};

struct http_daemon {
    const struct http_service *service;
    const char *certificate_pem, *key_pem; /* NULL: no TLS */

    struct MHD_Daemon *mhd;
    bool handed_over; /* its connections come from http_daemon_add() */
    bool listens;     /* libmicrohttpd accepts them itself */
    int listener_fd;
    _Atomic unsigned connection_count, arrival_count, added_count;
    /* The users of those connections, by descriptor. An entry stays until its number is reused. */
    struct remote_user *users;
    size_t user_count;
    pthread_mutex_t users_lock;
};

/* Tells whether libmicrohttpd was built with TLS, which certificate_pem needs. */
bool http_daemon_has_tls(void);
/* The caller sets the first members of d. fd is a listening socket, which d then owns, or -1 when
 * connections are handed over. */
int http_daemon_start(struct http_daemon *d, int fd, struct err *e) MUST_CHECK;
/* Hands over a connected socket of this user, which d then owns. */
void http_daemon_add(struct http_daemon *d, int fd, const struct remote_user *user);
/* Closes all connections and waits for their threads. */
void http_daemon_stop(struct http_daemon *d);

/* Finds the user of a connection that was handed over. Returns false for other connections. */
bool http_call_user(const struct http_call *w, struct remote_user *ret);
/* Returns "" for a header that is absent. */
const char *http_call_header(const struct http_call *w, const char *name);
/* Lists the first count_max headers in w->request. Returns false if there are more. */
bool http_call_list_headers(struct http_call *w, size_t count_max);
/* Stops the timer that closes a connection whose client neither sends nor reads. */
void http_call_stop_timer(const struct http_call *w);
/* Queues w->answer, after which its arena is needed only by a stream. */
bool http_call_send(struct http_call *w);

#endif
