/* Preloaded clock_gettime that adds an offset to the wall clock. See wall_clock.h. Thread-safe. */
#include "wall_clock.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const _Atomic int64_t *offset_s;

/* Maps the file with the offset. Aborts if it is missing, since the scenario would then check nothing. */
__attribute__((constructor)) static void map_offset(void)
{
    const char *path = getenv(WALL_CLOCK_VARIABLE);
    const int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof *offset_s, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED)
        abort();
    close(fd);
    offset_s = mapped;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *now)
{
    const int rc = (int)syscall(SYS_clock_gettime, clock, now);
    if (rc == 0 && offset_s != NULL && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += atomic_load_explicit(offset_s, memory_order_relaxed); /* relaxed: no other data depends on it */
    return rc;
}
