/* Finds read-only segments in the program headers of the executable and of shared objects: see literals.h. */
#include "base/util/literals.h"

#include <link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

enum { LITERALS_MAX_RANGES = 4096, LITERALS_COPY_BYTES = 65536 };

/* The memory of permanent constants. The release store of `size` publishes `from` to the acquire load of a search. */
static struct literals_range {
    uintptr_t from;
    _Atomic size_t size;
} literals_ranges[LITERALS_MAX_RANGES];
/* The number of ranges that were claimed, which may exceed the array's length. It is relaxed, since it only divides the
 * array among threads. */
static _Atomic size_t literals_range_count;

/* The texts of literals_keep, one after the other. */
static char literals_copies[LITERALS_COPY_BYTES];
static size_t literals_copied_bytes;
static pthread_mutex_t literals_copy_lock = PTHREAD_MUTEX_INITIALIZER;

static pthread_once_t literals_once = PTHREAD_ONCE_INIT;

static bool literals_is_in_object(const struct dl_phdr_info *object, const void *address)
{
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < object->dlpi_phdr + object->dlpi_phnum; h++)
        if (h->p_type == PT_LOAD && (uintptr_t)address - (object->dlpi_addr + h->p_vaddr) < h->p_memsz)
            return true;
    return false;
}

/* Records the segments that are read-only after relocation, of the object that contains `address`. NULL stands for the
 * executable. */
static int literals_record_object(struct dl_phdr_info *object, size_t size, void *address)
{
    (void)size;
    if (address != NULL && !literals_is_in_object(object, address))
        return 0;
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < object->dlpi_phdr + object->dlpi_phnum; h++) {
        if (h->p_type != PT_GNU_RELRO && (h->p_type != PT_LOAD || (h->p_flags & PF_W) != 0))
            continue;
        const size_t at = atomic_fetch_add_explicit(&literals_range_count, 1, memory_order_relaxed);
        if (at >= LITERALS_MAX_RANGES)
            break;
        literals_ranges[at].from = object->dlpi_addr + h->p_vaddr;
        atomic_store_explicit(&literals_ranges[at].size, h->p_memsz, memory_order_release);
    }
    return 1;
}

static void literals_find(void)
{
    dl_iterate_phdr(literals_record_object, NULL);
}

bool literals_are_permanent(const void *address)
{
    pthread_once(&literals_once, literals_find);
    const size_t count = atomic_load_explicit(&literals_range_count, memory_order_relaxed);
    for (size_t i = 0; i < count && i < LITERALS_MAX_RANGES; i++) {
        const size_t size = atomic_load_explicit(&literals_ranges[i].size, memory_order_acquire);
        if (size > 0 && (uintptr_t)address - literals_ranges[i].from < size)
            return true;
    }
    return (uintptr_t)address - (uintptr_t)literals_copies < sizeof literals_copies;
}

const char *literals_keep(const char *text)
{
    if (literals_are_permanent(text))
        return text;
    const size_t size = strlen(text) + 1;
    size_t at = 0;
    pthread_mutex_lock(&literals_copy_lock);
    while (at < literals_copied_bytes && strcmp(literals_copies + at, text) != 0)
        at += strlen(literals_copies + at) + 1;
    const bool fits = size <= sizeof literals_copies - at;
    if (fits && at == literals_copied_bytes) {
        memcpy(literals_copies + at, text, size);
        literals_copied_bytes += size;
    }
    pthread_mutex_unlock(&literals_copy_lock);
    return fits ? literals_copies + at : NULL;
}

void literals_add_object(const void *address)
{
    pthread_once(&literals_once, literals_find);
    dl_iterate_phdr(literals_record_object, (void *)address);
}
