/* Pages of new memory, found by the system before they are written: a fault for each can take longer than what is done
 * with the page. */
#ifndef BASE_PAGES_H
#define BASE_PAGES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>

/* Fetches the pages that lie whole in some memory, at once; what they hold stays. Does nothing where the kernel is
 * older than 5.14. */
static inline void pages_fetch(void *memory, size_t len)
{
    enum { PAGE = 4096, POPULATE_WRITE = 23 }; /* where pages are larger the kernel may refuse the address */
    size_t before = (PAGE - (uintptr_t)memory % PAGE) % PAGE;
    if (len > before)
        (void)madvise((char *)memory + before, (len - before) / PAGE * PAGE, POPULATE_WRITE);
}

#endif
