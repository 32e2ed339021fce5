/* Takes an image's files from the engine's push, as a registry on a loopback port. It gives out
 * only the image's id, and keeps only uploads that have a wanted digest, so other local users can
 * at most cause a save, after a limited time. The engine pushes the upper layers first, then the
 * configuration, then the manifest, which is never accepted. */
#include "agentd/images/sharing/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#define ZLIB_CONST
#include <zlib.h>

#include "agentd/engine/docker/http_answer.h"
#include "common/assert.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/text.h"
#include "common/tls/crypto.h"

enum {
    REQUESTS_MAX = 32, /* at a time; an engine uploads five layers at once by default */
    UPLOADS_MAX = 2 * EXPORT_LAYERS_MAX,
    REQUEST_LINE_BYTES_MAX = 1024,
    BLOCK_BYTES = 32 << 10,
    POLL_MS = 200,
    GZIP_WINDOW = MAX_WBITS + 16,
    GZIP_FIRST_BYTE = 0x1f,
};
#define DIGEST_PREFIX "sha256:"
#define MANIFEST_TYPE "application/vnd.docker.distribution.manifest.v2+json"

/* One connection. */
struct request {
    struct sink *sink;
    int fd;
    char line[REQUEST_LINE_BYTES_MAX];
    size_t line_size;
    bool has_line;
    bool ignored;            /* it gets no answer */
    struct http_answer rest; /* after their first lines, requests and answers look the same */
    struct sha256 *hash;     /* set for an upload, like the following */
    bool is_plain;           /* as a configuration is */
    z_stream gzip;
    struct export_part part;
};

struct sink {
    const struct sink_options *o;
    struct export_spool spool;
    struct export *x;
    struct request *requests[REQUESTS_MAX];
    size_t upload_count, missing;
    bool done;
    uint64_t bytes; /* that were read or written */
    uint64_t heard_ms;
    struct buf committed; /* the digests by which the engine has named its uploads */
    struct buf progress;  /* the rest of the engine's answer */
    uint64_t upload_sizes[EXPORT_LAYERS_MAX];
    int rc;
    struct err *e;
};

static int listen_on(uint16_t *port, struct err *e)
{
    struct sockaddr_in at = { .sin_family = AF_INET,
                              .sin_port = htons(*port),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
        bind(fd, (struct sockaddr *)&at, size) < 0 || listen(fd, REQUESTS_MAX) < 0 ||
        getsockname(fd, (struct sockaddr *)&at, &size) < 0) {
        int rc = err_errno(e, errno, "listen on a loopback port");

        mem_cleanup_close(&fd);
        return rc;
    }
    *port = ntohs(at.sin_port);
    return fd;
}

int sink_listen(uint16_t *port, struct err *e)
{
    int fd = listen_on(port, NULL);

    if (fd >= 0)
        return fd;
    *port = 0;
    return listen_on(port, e);
}

static bool takes_files(const struct sink *s)
{
    return s->o->goal == SINK_CONFIG || s->o->goal == SINK_LAYERS;
}

static void format_digest(const uint8_t digest[SHA256_BYTES], char *ret_name)
{
    memcpy(ret_name, DIGEST_PREFIX, sizeof(DIGEST_PREFIX));
    text_format_hex(ret_name + strlen(DIGEST_PREFIX), digest, SHA256_BYTES);
}

/* ---- uploads ---- */

static void count_bytes(struct sink *s, size_t size)
{
    s->bytes += size;
    s->heard_ms = clock_now_ms();
    if (s->rc == 0 && s->bytes > s->o->bytes_max)
        s->rc = err_set(s->e, ERR_TOO_BIG, "the layers are larger than expected");
}

static void store(struct request *r, const char *data, size_t size)
{
    struct sink *s = r->sink;

    count_bytes(s, size);
    if (s->rc == 0 && lseek(s->spool.fd, (off_t)(r->part.offset + r->part.size), SEEK_SET) < 0)
        s->rc = err_errno(s->e, errno, "seek in the exported image");
    if (s->rc == 0)
        s->rc = export_spool_write(&s->spool, data, size, s->e);
    sha256_add(r->hash, data, size);
    r->part.size += size;
}

/* Ignores what it cannot unpack, because such an upload has no wanted digest. */
static void on_body(void *ctx, const char *data, size_t size)
{
    struct request *r = ctx;
    char block[BLOCK_BYTES];

    if (r->hash == NULL || size == 0)
        return;
    r->is_plain |= r->gzip.total_in == 0 && data[0] != GZIP_FIRST_BYTE;
    if (r->is_plain) {
        store(r, data, size);
        return;
    }
    r->gzip.next_in = (const Bytef *)data;
    r->gzip.avail_in = (uInt)size;
    for (int status = Z_OK; r->sink->rc == 0 && status == Z_OK;) {
        r->gzip.next_out = (Bytef *)block;
        r->gzip.avail_out = sizeof(block);
        status = inflate(&r->gzip, Z_NO_FLUSH);
        store(r, block, sizeof(block) - r->gzip.avail_out);
    }
}

static void begin_upload(struct request *r)
{
    struct sink *s = r->sink;
    int status = inflateInit2(&r->gzip, GZIP_WINDOW);

    ASSERT(status == Z_OK);
    r->hash = sha256_new();
    r->part.offset = s->upload_count++ * s->o->bytes_max; /* the gaps take no room on the disk */
    if (s->upload_count > UPLOADS_MAX)
        s->rc =
            err_set(s->e, ERR_TOO_BIG, "the engine has pushed more than %d layers", UPLOADS_MAX);
}

static int take_config(struct sink *s, struct export_part part)
{
    struct buf *config = &s->x->config;
    uint8_t *data = part.size <= config->size_max ? buf_reserve(config, part.size) : NULL;
    int rc = data != NULL ? export_read(s->x, part.offset, data, part.size, s->e)
                          : err_set(s->e, ERR_TOO_BIG, "the image's description is too large");

    if (rc == 0)
        buf_commit(config, part.size);
    s->done = true;
    return rc;
}

/* Returns whether it is a wanted layer. */
static bool end_upload(struct request *r)
{
    struct sink *s = r->sink;
    bool is_wanted = false;
    uint8_t digest[SHA256_BYTES];
    char name[sizeof(DIGEST_PREFIX) + IMAGE_HEX_CHARS];

    sha256_finish(TAKE_PTR(r->hash), digest);
    format_digest(digest, name);
    if (s->rc == 0 && s->o->goal == SINK_CONFIG && strcmp(name, s->o->id) == 0)
        s->rc = take_config(s, r->part);
    for (size_t i = s->x->first_layer; i < s->x->layer_count; i++) {
        const char *wanted = json_string_value(json_array_get(s->o->layers, i));

        if (r->part.size == 0 || wanted == NULL || strcmp(wanted, name) != 0)
            continue;
        is_wanted = true;
        s->missing -= s->x->layers[i].size == 0;
        s->x->layers[i] = r->part;
    }
    s->done |= s->o->goal == SINK_LAYERS && s->missing == 0;
    return is_wanted;
}

/* ---- requests ---- */

static bool has_method(const struct request *r, const char *method)
{
    return strncmp(r->line, method, strlen(method)) == 0 && r->line[strlen(method)] == ' ';
}

/* Returns the digest at the end of the request's path or query, to be freed, or NULL. */
static char *named_digest(const struct request *r)
{
    const char *end = strrchr(r->line, ' ');

    return end - r->line > IMAGE_HEX_CHARS ? xstrndup(end - IMAGE_HEX_CHARS, IMAGE_HEX_CHARS)
                                           : NULL;
}

static bool names_manifest(const struct request *r)
{
    return strstr(r->line, "/manifests/") != NULL;
}

/* A digest is that of a compressed layer, and does not tell which layer is meant. */
static bool has_blob(const struct sink *s, const char *digest)
{
    if (s->o->goal == SINK_LAYERS)
        return strstr(buf_str(&s->committed), digest) != NULL;
    return s->o->goal == SINK_NOTHING || strstr(s->o->id, digest) == NULL;
}

static const char *choose_status(struct request *r)
{
    if (has_method(r, "GET"))
        return "200 OK";
    if (has_method(r, "POST") || has_method(r, "PATCH"))
        return "202 Accepted";
    if ((!has_method(r, "PUT") && !has_method(r, "HEAD")) || names_manifest(r))
        return "400 Bad Request";
    CLEANUP_FREE char *digest = named_digest(r);

    if (digest != NULL && has_method(r, "PUT"))
        return buf_printf(&r->sink->committed, "%s ", digest) == 0 ? "201 Created"
                                                                   : "400 Bad Request";
    return digest != NULL && has_blob(r->sink, digest) ? "200 OK" : "404 Not Found";
}

/* Returns an answer, to be freed. The engine looks no further if it has the configuration. */
static char *describe_image(const struct request *r)
{
    CLEANUP_FREE char *manifest =
        xasprintf("{\"schemaVersion\":2,\"mediaType\":\"" MANIFEST_TYPE "\",\"layers\":[],"
                  "\"config\":{\"mediaType\":\"application/vnd.docker.container.image.v1+json\","
                  "\"digest\":\"%s\"}}",
                  r->sink->o->id);
    uint8_t digest[SHA256_BYTES];
    char name[sizeof(DIGEST_PREFIX) + IMAGE_HEX_CHARS];

    sha256_of(manifest, strlen(manifest), digest);
    format_digest(digest, name);
    return xasprintf("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %zu\r\n"
                     "Content-Type: " MANIFEST_TYPE "\r\nDocker-Content-Digest: %s\r\n\r\n%s",
                     strlen(manifest), name, has_method(r, "HEAD") ? "" : manifest);
}

/* The engine reads the size of an upload from the range, and needs it only for the manifest. */
static void answer(struct request *r)
{
    CLEANUP_FREE char *text =
        r->sink->o->goal == SINK_NAME && names_manifest(r)
            ? describe_image(r)
            : xasprintf("HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: 0\r\nRange: 0-0\r\n"
                        "Docker-Distribution-API-Version: registry/2.0\r\nDocker-Upload-UUID: 1\r\n"
                        "Location: /v2/" SINK_REPOSITORY "/blobs/uploads/1\r\n\r\n",
                        choose_status(r));

    (void)fd_send_all(r->fd, text, strlen(text));
}

static void on_head(void *ctx, unsigned status, const struct http_header *headers, size_t count)
{
    (void)ctx, (void)status, (void)headers, (void)count;
}

static int begin_request(struct request *r)
{
    static const struct http_answer_ops ops = { on_head, on_body };
    static const char first[] = "HTTP/1.1 200 OK\r\n";

    r->has_line = true;
    http_answer_init(&r->rest, !has_method(r, "PATCH"), &ops, r);
    if (has_method(r, "PATCH") && takes_files(r->sink))
        begin_upload(r);
    return http_answer_feed(&r->rest, first, strlen(first), NULL);
}

/* Returns whether the request goes on. */
static bool read_request(struct request *r)
{
    char data[BLOCK_BYTES];
    ssize_t n = fd_read(r->fd, data, sizeof(data));
    size_t at = 0;
    int rc = 0;

    if (n <= 0)
        return n < 0 && errno == EAGAIN;
    count_bytes(r->sink, (size_t)n);
    while (rc == 0 && !r->has_line && at < (size_t)n) {
        r->line[r->line_size++] = data[at++];
        /* The engine tries TLS first, and a refusal in plain text makes it do without. */
        if (r->line[0] < 'A' || r->line_size == sizeof(r->line) - 1)
            rc = -ERR_PROTO;
        else if (data[at - 1] == '\n')
            rc = begin_request(r);
    }
    if (rc == 0 && r->has_line)
        rc = http_answer_feed(&r->rest, data + at, (size_t)n - at, NULL);
    if (rc == 0 && r->rest.state != HTTP_DONE)
        return true;
    if (rc < 0)
        r->line[0] = '\0';
    else if (r->hash != NULL)
        r->ignored = !end_upload(r) && r->sink->o->goal == SINK_LAYERS;
    r->sink->done |= r->sink->o->goal == SINK_NOTHING && names_manifest(r);
    /* After an answer the engine would pack the next lower layer. At the goal it would go on too.
     */
    if (r->ignored || r->sink->done)
        return true;
    answer(r);
    return false;
}

static void request_free(struct request *r)
{
    if (r == NULL)
        return;
    (void)inflateEnd(&r->gzip); /* also takes a stream that has not begun */
    sha256_free(r->hash);
    http_answer_deinit(&r->rest);
    (void)close(r->fd);
    free(r);
}

/* ---- waiting ---- */

static void accept_request(struct sink *s, struct request **slot)
{
    int fd = accept4(s->o->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd < 0 && errno != EAGAIN && errno != ECONNABORTED)
        s->rc = err_errno(s->e, errno, "accept the engine's connection");
    if (fd < 0)
        return;
    *slot = xcalloc(1, sizeof(**slot));
    (*slot)->sink = s;
    (*slot)->fd = fd;
}

/* Gives up as soon as the engine begins to compress too much. It names a layer by a short digest.
 */
static void note_upload(struct sink *s, const char *id, uint64_t size)
{
    size_t lowest = s->o->goal == SINK_LAYERS ? s->x->first_layer : 0;
    uint64_t sum = 0;
    bool has_lower = false;

    for (size_t i = s->x->layer_count; i-- > lowest;) {
        const char *layer = json_string_value(json_array_get(s->o->layers, i));

        if (layer != NULL && id[0] != '\0' && strstr(layer, id) != NULL)
            s->upload_sizes[i] = size;
        sum += s->upload_sizes[i];
        has_lower |= i < s->x->first_layer && s->upload_sizes[i] > 0;
    }
    s->heard_ms = clock_now_ms();
    if (sum > s->o->upload_bytes && has_lower)
        s->rc = err_set(s->e, ERR_BUSY, "the engine has yet to compress the lower layers once");
    else if (sum > s->o->upload_bytes)
        s->rc = -ERR_UNSUPPORTED;
}

/* The lines of the answer's head are not JSON, and have no effect. */
static void note_progress(struct sink *s, const char *line, size_t size)
{
    json_t *o = json_loadb(line, size, 0, NULL);
    const json_t *failure = docker_json_get(o, "errorDetail");
    const char *why = docker_json_str(failure != NULL ? failure : o, "message");
    int64_t total = docker_json_int(docker_json_get(o, "progressDetail"), "total");

    if (why[0] != '\0')
        s->rc = err_set(s->e, ERR_IO, "the engine's push has failed: %s", why);
    else if (total > 0)
        note_upload(s, docker_json_str(o, "id"), (uint64_t)total);
    json_decref(o);
}

static void read_progress(struct sink *s)
{
    char data[BLOCK_BYTES];
    ssize_t n = fd_read(s->o->call, data, sizeof(data));
    const char *end;

    if (n > 0 && buf_append(&s->progress, data, (size_t)n) < 0)
        s->rc = err_set(s->e, ERR_PROTO, "the engine's answer has too long a line");
    while (s->rc == 0 && (end = memchr(buf_str(&s->progress), '\n', s->progress.size)) != NULL) {
        size_t size = (size_t)(end - buf_str(&s->progress)) + 1;

        note_progress(s, buf_str(&s->progress), size);
        buf_consume(&s->progress, size);
    }
    s->done = n == 0 && s->o->goal == SINK_NAME;
    if (s->rc == 0 && n <= 0 && !s->done)
        s->rc = err_set(s->e, ERR_IO, "the engine's push has ended early");
}

static void take_turn(struct sink *s)
{
    struct pollfd fds[REQUESTS_MAX + 2];
    struct pollfd *listener = &fds[REQUESTS_MAX], *call = listener + 1;
    struct request **vacant = NULL;

    for (size_t i = 0; i < REQUESTS_MAX; i++) {
        fds[i] = (struct pollfd){ s->requests[i] != NULL ? s->requests[i]->fd : -1, POLLIN, 0 };
        vacant = s->requests[i] == NULL ? &s->requests[i] : vacant;
    }
    *listener = (struct pollfd){ vacant != NULL ? s->o->listener : -1, POLLIN, 0 };
    *call = (struct pollfd){ s->o->call, POLLIN, 0 };
    if (poll(fds, ARRAY_LEN(fds), POLL_MS) <= 0)
        return;
    for (size_t i = 0; s->rc == 0 && !s->done && i < REQUESTS_MAX; i++) {
        if (s->requests[i] != NULL && fds[i].revents != 0 && !read_request(s->requests[i]))
            request_free(TAKE_PTR(s->requests[i]));
    }
    if (s->rc == 0 && vacant != NULL && listener->revents != 0)
        accept_request(s, vacant);
    if (s->rc == 0 && !s->done && call->revents != 0)
        read_progress(s);
}

int sink_serve(const struct sink_options *o, struct export *x, struct err *e)
{
    struct sink s = { .o = o,
                      .x = x,
                      .missing = x->layer_count - x->first_layer,
                      .committed = BUF_INIT((size_t)UPLOADS_MAX * (IMAGE_HEX_CHARS + 1)),
                      .progress = BUF_INIT(2 * (size_t)BLOCK_BYTES),
                      .heard_ms = clock_now_ms(),
                      .e = e };
    uint64_t until_ms = s.heard_ms + o->limit_ms;

    if (takes_files(&s)) {
        mem_cleanup_close(&x->fd);
        memset(x->layers, 0, sizeof(x->layers));
        s.rc = export_spool_open(&s.spool, o->host->state_dir, e);
        x->fd = s.spool.fd;
    }
    while (s.rc == 0 && !s.done) {
        if (o->host->stop)
            s.rc = err_set(e, ERR_CANCELED, "the agent stops");
        else if (clock_now_ms() > s.heard_ms + o->silence_ms)
            s.rc = err_set(e, ERR_TIMEOUT, "the engine's push sends nothing");
        else if (clock_now_ms() > until_ms)
            s.rc = err_set(e, ERR_TIMEOUT, "the engine's push is too slow");
        else
            take_turn(&s);
    }
    /* The engine would repeat the open uploads if they ended before the push. */
    (void)shutdown(o->call, SHUT_RDWR);
    for (size_t i = 0; i < REQUESTS_MAX; i++)
        request_free(s.requests[i]);
    buf_deinit(&s.committed);
    buf_deinit(&s.progress);
    return s.rc;
}
