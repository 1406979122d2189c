/* Maps and unmaps regions: large blocks of memory that are aligned to their size. */
#include "base/containers/region.h"

#include <stddef.h>
#include <sys/mman.h>

#include "base/containers/context.h"

#if defined(CONTEXT_ASAN)
#include <sanitizer/lsan_interface.h>
#endif

/* Maps twice the size, and unmaps both ends to leave an aligned region. */
void *region_map(void)
{
    const size_t size = REGION_BYTES;
    char *mapped = mmap(NULL, 2 * size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (mapped == MAP_FAILED)
        return NULL;
    const size_t before = (size - (uintptr_t)mapped % size) % size;
    if (before > 0)
        munmap(mapped, before);
    munmap(mapped + before + size, size - before);
#if defined(CONTEXT_ASAN)
    __lsan_register_root_region(mapped + before, size); /* objects in the region may point to heap memory */
#endif
    return mapped + before;
}

void region_unmap(void *region)
{
#if defined(CONTEXT_ASAN)
    __lsan_unregister_root_region(region, REGION_BYTES);
#endif
    munmap(region, REGION_BYTES);
}
