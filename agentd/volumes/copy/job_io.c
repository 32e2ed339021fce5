/* Waits, reads and writes on a job's thread in such a way that the job can be canceled. */
#include "agentd/volumes/copy/internal.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "common/text.h"

enum { MESSAGE_BYTES_MAX = 1 << 20, WAIT_MS = 200 };

int job_pause_expired(uint32_t pause_ms, struct err *e)
{
    char limit[TEXT_SHORT_MAX];

    return err_set(e, ERR_TIMEOUT,
                   "the last changes could not be copied within %s, so the containers were resumed",
                   text_format_duration(limit, pause_ms * TEXT_NS_PER_MS));
}

int job_wait(struct volumes_job *job, int fd, short events, int ms, struct err *e)
{
    struct pollfd fds[] = { { job->cancel_fd, POLLIN, 0 }, { fd, events, 0 } };

    if (poll(fds, ARRAY_LEN(fds), ms) < 0 && errno != EINTR)
        return err_errno(e, errno, "poll");
    if (fds[0].revents != 0)
        return err_set(e, ERR_CANCELED, "the work was canceled");
    for (size_t i = 0; i < job->used_count; i++) {
        if (!mirrors_is_usable(job->v->o.mirrors, job->used[i].s))
            return err_set(e, ERR_UNAVAILABLE, "mirror %.12s has left this host", job->used[i].s);
    }
    if (job->pause_end_ms != 0 && clock_now_ms() >= job->pause_end_ms)
        return job_pause_expired(job->pause_ms, e);
    return fds[1].revents != 0;
}

int job_check(struct volumes_job *job, struct err *e)
{
    return job_wait(job, -1, 0, 0, e);
}

int job_use_mirror(struct volumes_job *job, const struct id *mirror, struct err *e)
{
    size_t at = 0;

    while (at < job->used_count && !id_equal(&job->used[at], mirror))
        at++;
    if (at == job->used_count && at < JOB_MIRRORS_MAX) {
        job->used[at] = *mirror;
        job->used_count++;
    }
    return place_check(job->v->o.mirrors, mirror->s, e);
}

/* Reads (POLLIN) or writes (POLLOUT) exactly `size` bytes. */
static int move_bytes(struct volumes_job *job, const struct pollfd *how, void *mem, size_t size,
                      struct err *e)
{
    for (size_t at = 0; at < size;) {
        int rc = job_wait(job, how->fd, how->events, WAIT_MS, e);

        if (rc < 0)
            return rc;
        uint8_t *rest = (uint8_t *)mem + at;
        ssize_t n = how->events == POLLIN
                        ? recv(how->fd, rest, size - at, MSG_DONTWAIT)
                        : send(how->fd, rest, size - at, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n > 0)
            at += (size_t)n;
        else if (n == 0 || (errno != EAGAIN && errno != EINTR))
            return err_set(e, ERR_UNAVAILABLE, "the other node ended the transfer");
    }
    return 0;
}

int job_send(struct volumes_job *job, int fd, const ProtobufCMessage *m, struct err *e)
{
    const struct pollfd how = { fd, POLLOUT, 0 };
    size_t size = protobuf_c_message_get_packed_size(m);
    const uint32_t header = htobe32((uint32_t)size);
    CLEANUP_FREE uint8_t *mem = xmalloc(sizeof(header) + size);

    memcpy(mem, &header, sizeof(header));
    (void)protobuf_c_message_pack(m, mem + sizeof(header));
    return move_bytes(job, &how, mem, sizeof(header) + size, e);
}

ProtobufCMessage *job_receive(struct volumes_job *job, int fd,
                              const ProtobufCMessageDescriptor *type, struct err *e)
{
    const struct pollfd how = { fd, POLLIN, 0 };
    ProtobufCMessage *m = NULL;
    uint32_t header = 0;

    if (move_bytes(job, &how, &header, sizeof(header), e) < 0)
        return NULL;
    size_t size = be32toh(header);
    if (size <= MESSAGE_BYTES_MAX) {
        CLEANUP_FREE uint8_t *mem = xmalloc(size + 1);

        if (move_bytes(job, &how, mem, size, e) < 0)
            return NULL;
        m = protobuf_c_message_unpack(type, NULL, size, mem);
    }
    if (m == NULL)
        (void)err_set(e, ERR_PROTO, "the other node sent an invalid message");
    return m;
}
