/* Buffers: the memory of payloads, arenas and every mesh_buf, which is reused by size class.
 *
 * malloc takes hundreds of instructions for a kilobyte. From about 60 KB, glibc also returns the pages after each
 * message, and faulting them in again costs ten times as much as filling them. So freed buffers are kept:
 *
 *      a thread's cache   small buffers, without a lock. Each thread that runs a worker has one.
 *      the depot          large buffers, and batches of small ones on their way between threads. A program has one.
 *
 * Both are bounded, and trims empty them (actor/runtime/scheduler/trim.h). The depot keeps nothing while no thread has
 * a cache, since nothing would trim it. No function waits: if another thread has locked a class of the depot, malloc
 * and free take its place. Any thread may call these functions, and may free a buffer that another one has got. */
#ifndef BASE_CONTAINERS_BUFFERS_H
#define BASE_CONTAINERS_BUFFERS_H

#include <stddef.h>

enum {
    BUFFERS_CACHED_MAX_BYTES = 32 << 10, /* the largest buffer in a thread's cache */
    BUFFERS_MAX_BYTES = 20 << 20,        /* the largest buffer in the depot; it holds the largest default message */
    BUFFERS_DEPOT_BYTES = 48 << 20,      /* the most that the depot holds */
};

/* Returns the usable size of a buffer for `size` bytes. It exceeds `size` by at most a quarter, or by 16 bytes. */
size_t buffers_capacity(size_t size);

/* Returns uninitialized memory that is aligned for any type, or NULL if memory is exhausted. size is not 0, and may be
 * untrusted. buffers_get_spare returns only a freed buffer that has been kept for reuse, and otherwise NULL. */
void *buffers_get(size_t size);
void *buffers_get_spare(size_t size);

/* Frees a buffer. size is the one that was requested, or any other with the same capacity. */
void buffers_put(void *buffer, size_t size);

/* Replaces a buffer of `size` bytes with one of new_size, and preserves its first `kept` bytes. If memory is exhausted,
 * it returns NULL and leaves the buffer unchanged. */
void *buffers_resize(void *buffer, size_t size, size_t new_size, size_t kept);

/* These give the calling thread a cache, and free that cache with its buffers. Under ASan and Memcheck both do nothing,
 * so that these tools still find a program's use of a freed argument or result. */
void buffers_open_cache(void);
void buffers_close_cache(void);

/* These free all buffers of the calling thread's cache, and all of the depot. */
void buffers_trim_cache(void);
void buffers_trim_depot(void);

/* Frees the depot's buffers that were not needed since the previous call. */
void buffers_expire(void);

#endif
