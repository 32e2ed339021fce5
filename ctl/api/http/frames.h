/* Finds the frame boundaries in the output of `docker exec` and `attach`. Without a terminal the
 * engine sends stdout and stderr as frames, each with a header of eight bytes: the stream's number,
 * three zeros and the length. Such a stream has no end marker, so a break can be reported only by
 * an error frame, which must follow a whole frame. Pure. */
#ifndef SKEP_CTL_API_HTTP_FRAMES_H
#define SKEP_CTL_API_HTTP_FRAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { FRAME_HEAD_BYTES = 8, FRAME_BYTES_MAX = 128 << 10 /* with its header */ };

/* Returns how many bytes at the start of data may be sent on: the whole frames. Sets *raw when the
 * stream turns out not to consist of frames; from then on it returns size. */
size_t frames_whole(const uint8_t *data, size_t size, bool *raw);
/* Writes the frame that makes Docker's clients fail with the message, and returns its size. */
size_t frames_error(const char *message, uint8_t ret[FRAME_BYTES_MAX]);

#endif
