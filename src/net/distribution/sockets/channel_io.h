/* Byte stream between two nodes: a socket, optionally with TLS. Return values are as in socket_io.h. A channel may be
 * copied by value, but only one copy may be used and closed. Not thread-safe. */
#ifndef NET_DISTRIBUTION_SOCKETS_CHANNEL_IO_H
#define NET_DISTRIBUTION_SOCKETS_CHANNEL_IO_H

#include "net/distribution/sockets/socket_io.h"
#include "net/distribution/sockets/tls_io.h"

struct channel {
    int fd;          /* the socket, or -1 if the channel is closed */
    struct tls *tls; /* the TLS session, or NULL without TLS */
    uint64_t sent;   /* the bytes written so far; counted only without TLS */
    bool shut;       /* channel_end_output has shut down writing */
};

#define CHANNEL_NONE ((struct channel){.fd = -1})

static inline bool channel_is_open(const struct channel *channel)
{
    return channel->fd >= 0;
}

static inline ssize_t channel_write(struct channel *channel, const mesh_bytes *segments, uint32_t count)
{
    if (channel->tls != NULL)
        return tls_write(channel->tls, channel->fd, segments, count);
    const ssize_t n = socket_write(channel->fd, segments, count);
    channel->sent += n > 0 ? (size_t)n : 0;
    return n;
}

static inline size_t channel_read_min_bytes(const struct channel *channel)
{
    return channel->tls != NULL ? TLS_READ_MIN_BYTES : 1;
}

/* Returns the bytes read, 0 at EOF, or a negative errno. size must be at least channel_read_min_bytes. */
static inline ssize_t channel_read(const struct channel *channel, void *into, size_t size)
{
    return channel->tls != NULL ? tls_read(channel->tls, channel->fd, into, size)
                                : socket_read(channel->fd, into, size);
}

/* Whether more input may be available after a read that returned n of size bytes. */
static inline bool channel_has_more(const struct channel *channel, ssize_t n, size_t size)
{
    return channel->tls != NULL ? channel->tls->more || channel->tls->ended : (size_t)n == size;
}

/* Whether TLS has seen the end of the stream or an error. The next read reports it, even if the socket is idle. */
static inline bool channel_has_ended(const struct channel *channel)
{
    return channel->tls != NULL && channel->tls->ended;
}

/* Sends output that TLS has buffered. Returns 0 if none remains, else a negative errno. */
static inline int channel_flush(const struct channel *channel)
{
    return channel->tls != NULL ? tls_flush(channel->tls, channel->fd) : 0;
}

/* Whether TLS has buffered output. */
static inline bool channel_has_output(const struct channel *channel)
{
    return channel->tls != NULL && tls_has_output(channel->tls);
}

/* channel_offset returns the TCP stream offset at which all output ends, and channel_taken that of the part which TCP
 * has acknowledged. */
static inline uint64_t channel_offset(const struct channel *channel)
{
    const struct tls *t = channel->tls;
    return t != NULL ? t->sent + (t->out.len - t->out_at) : channel->sent;
}

static inline uint64_t channel_taken(const struct channel *channel)
{
    const uint64_t sent = (channel->tls != NULL ? channel->tls->sent : channel->sent) + channel->shut;
    const size_t unacknowledged = socket_unacknowledged(channel->fd);
    return sent > unacknowledged ? sent - unacknowledged : 0;
}

/* Sends buffered output, and then shuts down writing. Returns 0, or a negative errno if output remains. Idempotent. */
static inline int channel_end_output(struct channel *channel)
{
    if (channel->tls != NULL)
        tls_end_output(channel->tls);
    const int error = channel_flush(channel);
    if (error == 0 && !channel->shut)
        channel->shut = shutdown(channel->fd, SHUT_WR) == 0;
    return error;
}

static inline enum refusal channel_refusal(const struct channel *channel)
{
    return channel->tls != NULL ? channel->tls->refusal : REFUSAL_NONE;
}

/* Closes the channel, unless it is closed already. */
static inline void channel_close(struct channel *channel)
{
    if (channel->tls != NULL)
        tls_destroy(channel->tls, channel->fd);
    if (channel->fd >= 0)
        socket_close(channel->fd);
    *channel = CHANNEL_NONE;
}

#endif
