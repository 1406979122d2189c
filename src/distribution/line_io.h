/* Byte stream between two nodes: a socket, optionally with TLS. Return values are as in socket_io.h. A channel may be
 * copied by value, but only one copy may be used and closed. Not thread-safe. */
#ifndef DISTRIBUTION_LINE_IO_H
#define DISTRIBUTION_LINE_IO_H

#include "distribution/socket_io.h"
#include "distribution/tls_io.h"

struct line {
    int fd;          /* -1: none */
    struct tls *tls; /* NULL without TLS */
};

#define LINE_NONE                                                                                                      \
    (struct line)                                                                                                      \
    {                                                                                                                  \
        -1, NULL                                                                                                       \
    }

static inline bool line_is_there(const struct line *line)
{
    return line->fd >= 0;
}

static inline ssize_t line_write(const struct line *line, const mesh_bytes *stretches, uint32_t count)
{
    return line->tls != NULL ? tls_write(line->tls, line->fd, stretches, count)
                             : socket_write(line->fd, stretches, count);
}

/* size is at least TLS_READ_MIN_BYTES. */
static inline ssize_t line_read(const struct line *line, void *into, size_t size)
{
    return line->tls != NULL ? tls_read(line->tls, line->fd, into, size) : socket_read(line->fd, into, size);
}

/* Whether more input may be available after a read that returned n of size bytes. */
static inline bool line_has_more(const struct line *line, ssize_t n, size_t size)
{
    return line->tls != NULL ? tls_has_more(line->tls) : (size_t)n == size;
}

/* Sends output that TLS has buffered. Returns 0 if none remains, else a negative errno. */
static inline int line_push(const struct line *line)
{
    return line->tls != NULL ? tls_push(line->tls, line->fd) : 0;
}

/* Whether TLS has buffered output. */
static inline bool line_waits(const struct line *line)
{
    return line->tls != NULL && tls_waits(line->tls);
}

static inline enum refusal line_refusal(const struct line *line)
{
    return line->tls != NULL ? tls_refusal(line->tls) : REFUSAL_NONE;
}

/* Idempotent. */
static inline void line_close(struct line *line)
{
    if (line->tls != NULL)
        tls_destroy(line->tls, line->fd);
    if (line->fd >= 0)
        socket_close(line->fd);
    *line = LINE_NONE;
}

#endif
