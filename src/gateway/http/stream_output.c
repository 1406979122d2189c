/* The output of a stream (stream.h): copied bytes, lent bytes and shared blocks. A failed allocation aborts. */
#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/util/alloc.h"
#include "gateway/http/stream_state.h"

enum { STREAM_BLOCK_OVERHEAD_BYTES = 32 /* the cost of a block's header, allocation and queue slot */ };

/* ---- Bytes ---- */

void stream_mark_unsent(struct stream *s)
{
    if (s->unsent || s->closing || (s->events & UV_WRITABLE) != 0)
        return;
    s->unsent = true;
    s->next_unsent = s->loop->unsent;
    s->loop->unsent = s;
}

/* Returns the number of bytes sent, or -1. Closes the stream unless the failure is temporary. */
static ssize_t stream_send(struct stream *s, struct iovec *parts, size_t count)
{
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};
    const ssize_t sent = count == 1 ? send(s->fd, parts[0].iov_base, parts[0].iov_len, MSG_NOSIGNAL)
                                    : sendmsg(s->fd, &message, MSG_NOSIGNAL);
    if (sent >= 0)
        s->sent_bytes += (uint32_t)sent;
    else if (errno != EAGAIN && errno != EINTR)
        stream_close(s);
    return sent;
}

void stream_write(struct stream *s, mesh_bytes bytes)
{
    assert(s->lent.len == 0 && bytes.len > 0);
    if (s->output_cap - s->output_len < bytes.len) {
        s->output_cap = 2 * s->output_len + bytes.len;
        s->output = must_realloc(s->output, s->output_cap);
    }
    memcpy(s->output + s->output_len, bytes.data, bytes.len);
    s->output_len += bytes.len;
    stream_mark_unsent(s);
}

void stream_lend(struct stream *s, mesh_bytes bytes)
{
    assert(s->lent.len == 0);
    s->lent = bytes;
    stream_mark_unsent(s);
}

/* Returns true if no output is left. */
static bool stream_advance(struct stream *s, size_t sent)
{
    const size_t copied = s->output_len - s->output_sent;
    s->output_sent += sent < copied ? sent : copied;
    if (sent > copied)
        s->lent = (mesh_bytes){(const uint8_t *)s->lent.data + (sent - copied), s->lent.len - (sent - copied)};
    return s->output_sent == s->output_len && s->lent.len == 0;
}

/* Returns true if all bytes are sent. After an error, the stream is closing. */
static bool stream_send_bytes(struct stream *s)
{
    struct iovec parts[] = {{s->output != NULL ? s->output + s->output_sent : NULL, s->output_len - s->output_sent},
                            {(void *)(uintptr_t)s->lent.data, s->lent.len}};
    const ssize_t sent = stream_send(s, parts, parts[1].iov_len == 0 ? 1 : 2);
    if (sent < 0 || !stream_advance(s, (size_t)sent))
        return false;
    free(s->output);
    s->output = NULL;
    s->output_len = s->output_cap = s->output_sent = 0;
    return true;
}

/* ---- Shared output ---- */

struct stream_block *stream_block_create(struct loop *loop, size_t len)
{
    struct stream_block *block = malloc(sizeof *block + len);
    if (block == NULL)
        return NULL;
    *block = (struct stream_block){.refs = 1, .len = len, .loop = loop};
    loop->queued_bytes += len + STREAM_BLOCK_OVERHEAD_BYTES;
    return block;
}

void stream_block_release(struct stream_block *block)
{
    if (--block->refs > 0)
        return;
    block->loop->queued_bytes -= block->len + STREAM_BLOCK_OVERHEAD_BYTES;
    free(block);
}

/* Releases the queued blocks and their array. A stream with blocks never moves, so s->loop is the loop that counts
 * them. */
void stream_free_queue(struct stream *s)
{
    if (s->blocks == NULL)
        return;
    for (uint32_t i = s->first_block; i < s->end_block; i++)
        stream_block_release(s->blocks[i]);
    s->loop->queued_bytes -= s->blocks_cap * sizeof(struct stream_block *);
    free(s->blocks);
    s->blocks = NULL;
    s->first_block = s->end_block = s->blocks_cap = 0;
}

/* Moves the queue to the front of its array, and leaves room for as many blocks again. */
static void stream_make_room(struct stream *s)
{
    const size_t size = sizeof(struct stream_block *);
    if (s->first_block > 0)
        memmove(s->blocks, s->blocks + s->first_block, (s->end_block - s->first_block) * size);
    s->end_block -= s->first_block;
    s->first_block = 0;
    s->loop->queued_bytes -= s->blocks_cap * size;
    s->blocks_cap = s->end_block == 0 ? 1 : 2 * s->end_block + 30;
    s->loop->queued_bytes += s->blocks_cap * size;
    s->blocks = must_realloc(s->blocks, s->blocks_cap * size);
}

void stream_share(struct stream *s, struct stream_block *block)
{
    if (s->end_block > 0)
        s->waiting_bytes += block->len + STREAM_BLOCK_OVERHEAD_BYTES;
    if (s->end_block == s->blocks_cap)
        stream_make_room(s);
    s->blocks[s->end_block++] = block;
    block->refs++;
    if (!block->is_corked)
        stream_mark_unsent(s);
}

bool stream_has_blocks(const struct stream *s)
{
    return s->end_block > 0;
}

size_t stream_waiting_bytes(const struct stream *s)
{
    return s->waiting_bytes;
}

size_t stream_own_bytes(const struct stream *s)
{
    size_t bytes = s->blocks_cap * sizeof(struct stream_block *);
    for (uint32_t i = s->first_block; i < s->end_block; i++)
        bytes += (s->blocks[i]->len + STREAM_BLOCK_OVERHEAD_BYTES) / s->blocks[i]->refs;
    return bytes;
}

size_t stream_lag_bytes(const struct stream *s)
{
    return s->waiting_bytes - s->excused_bytes;
}

void stream_lower_lag(struct stream *s, size_t bytes)
{
    if (stream_lag_bytes(s) > bytes)
        s->excused_bytes = s->waiting_bytes - bytes;
}

void stream_drop_waiting(struct stream *s)
{
    if (s->waiting_bytes == 0)
        return;
    while (s->end_block > s->first_block + 1)
        stream_block_release(s->blocks[--s->end_block]);
    s->waiting_bytes = s->excused_bytes = 0;
    stream_make_room(s);
}

static void stream_advance_blocks(struct stream *s, size_t sent)
{
    const size_t lag_bytes = stream_lag_bytes(s);
    s->output_sent += sent;
    while (s->first_block < s->end_block && s->output_sent >= s->blocks[s->first_block]->len) {
        s->output_sent -= s->blocks[s->first_block]->len;
        stream_block_release(s->blocks[s->first_block++]);
        if (s->first_block < s->end_block)
            s->waiting_bytes -= s->blocks[s->first_block]->len + STREAM_BLOCK_OVERHEAD_BYTES;
    }
    s->excused_bytes = 0;
    stream_lower_lag(s, lag_bytes > sent ? lag_bytes - sent : 0);
}

/* Sends the queued blocks. Returns true if all are sent. After an error, the stream is closing. */
static bool stream_send_blocks(struct stream *s)
{
    struct iovec parts[IOV_MAX];
    while (s->first_block < s->end_block) {
        const uint32_t first = s->first_block, count = s->end_block - first < IOV_MAX ? s->end_block - first : IOV_MAX;
        for (uint32_t i = 0; i < count; i++) {
            const size_t skipped = i == 0 ? s->output_sent : 0;
            parts[i] = (struct iovec){s->blocks[first + i]->bytes + skipped, s->blocks[first + i]->len - skipped};
        }
        const ssize_t sent = stream_send(s, parts, count);
        if (s->waiting_bytes == 0 && sent == (ssize_t)parts[0].iov_len) { /* the usual case: one block, sent whole */
            s->output_sent = 0;
            break;
        }
        stream_advance_blocks(s, sent > 0 ? (size_t)sent : 0);
        if (s->first_block < first + count)
            return false;
    }
    assert(s->waiting_bytes == 0 && s->output_sent == 0);
    stream_free_queue(s);
    return true;
}

void stream_send_early(struct stream *s)
{
    if (!s->closing)
        (void)stream_send_blocks(s);
}

/* ---- Sending ---- */

void stream_flush(struct stream *s)
{
    if (s->output != NULL || s->lent.len > 0 ? stream_send_bytes(s) : stream_send_blocks(s)) {
        stream_wait_for(s, s->events & ~UV_WRITABLE);
        s->protocol->sent(s->context);
    } else if (!s->closing) {
        stream_wait_for(s, s->events | UV_WRITABLE);
    }
}

/* Progress is measured in acknowledged bytes. The kernel's buffer can hold many seconds of output, so a successful send
 * says little about the peer. */
bool stream_check_progress(struct stream *s)
{
    int unacknowledged;
    if (ioctl(s->fd, SIOCOUTQ, &unacknowledged) != 0)
        unacknowledged = 0;
    const uint32_t progress_bytes = s->sent_bytes - (uint32_t)unacknowledged - s->acknowledged_bytes;
    const bool was_sending = s->was_sending;
    s->acknowledged_bytes += progress_bytes;
    s->was_sending = unacknowledged > 0 || (s->events & UV_WRITABLE) != 0;
    /* An unacknowledged FIN makes the progress -1, which the addition wraps around to 0. */
    return (was_sending || s->was_sending) && progress_bytes + 1 > STREAM_PROGRESS_BYTES;
}

void stream_shutdown(struct stream *s)
{
    assert(s->output == NULL && s->lent.len == 0 && s->blocks == NULL);
    (void)shutdown(s->fd, SHUT_WR); /* after a failure, the next read fails too */
}
