/* Pages of memory: 4 KiB on most machines, but 16 or 64 KiB on many with aarch64. */
#ifndef BASE_PAGES_H
#define BASE_PAGES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

static inline size_t pages_bytes(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* Faults in all pages that lie whole in some memory with one system call, since a fault for each can take longer than
 * the work done with the page. Their contents stay. Does nothing where the kernel is older than 5.14. */
static inline void pages_fetch(void *memory, size_t len)
{
    enum { POPULATE_WRITE = 23 };
    const size_t page = pages_bytes(), before = (page - (uintptr_t)memory % page) % page;
    if (len > before)
        (void)madvise((char *)memory + before, (len - before) / page * page, POPULATE_WRITE);
}

#endif
