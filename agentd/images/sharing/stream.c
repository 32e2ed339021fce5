/* Reads and writes bytes and framed messages on a stream between two agents. */
#include "agentd/images/sharing/internal.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/fd.h"

enum { FRAME_BYTES_MAX = EXPORT_CONFIG_BYTES_MAX + (64 << 10) };

static int broken(struct transfer_stream *s, struct err *e)
{
    int rc = transfer_error(s, e);

    return rc < 0 ? rc : err_set(e, ERR_IO, "the other node has ended the transfer");
}

int stream_write(struct transfer_stream *s, const void *data, size_t size, struct err *e)
{
    return fd_send_all(transfer_fd(s), data, size) ? 0 : broken(s, e);
}

ssize_t stream_read(struct transfer_stream *s, void *data, size_t size, struct err *e)
{
    ssize_t n = fd_read(transfer_fd(s), data, size);

    return n > 0 ? n : broken(s, e);
}

static int read_all(struct transfer_stream *s, void *data, size_t size, struct err *e)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = stream_read(s, (char *)data + done, size - done, e);

        if (n < 0)
            return (int)n;
        done += (size_t)n;
    }
    return 0;
}

int stream_send(struct transfer_stream *s, const ProtobufCMessage *m, struct err *e)
{
    size_t size = protobuf_c_message_get_packed_size(m);
    uint32_t head = htonl((uint32_t)size);
    uint8_t *data = xmalloc(size + 1);
    int rc = stream_write(s, &head, sizeof(head), e);

    (void)protobuf_c_message_pack(m, data);
    if (rc == 0)
        rc = stream_write(s, data, size, e);
    free(data);
    return rc;
}

int stream_receive(struct transfer_stream *s, const ProtobufCMessageDescriptor *type,
                   ProtobufCMessage **ret, struct err *e)
{
    uint32_t head = 0;
    int rc = read_all(s, &head, sizeof(head), e);

    if (rc < 0)
        return rc;
    if (ntohl(head) > FRAME_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "the other node sent more than %d bytes in one message",
                       FRAME_BYTES_MAX);
    const ProtobufCBinaryData body = { ntohl(head), xmalloc((size_t)ntohl(head) + 1) };

    rc = read_all(s, body.data, body.len, e);
    if (rc == 0)
        rc = rpc_decode(&body, type, ret, e);
    free(body.data);
    return rc;
}
