/* Finds read-only segments in the program headers of the executable and of shared objects: see literals.h. */
#include "base/util/literals.h"

#include <link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

enum { LITERALS_MAX_RANGES = 4096 };

/* The memory of permanent constants. The release store of `size` publishes `from` to the acquire load of a search. */
static struct literals_range {
    uintptr_t from;
    _Atomic size_t size;
} literals_ranges[LITERALS_MAX_RANGES];
static _Atomic size_t literals_range_count; /* relaxed, since it only divides the array; it may exceed its length */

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
    return false;
}

void literals_add_object(const void *address)
{
    pthread_once(&literals_once, literals_find);
    dl_iterate_phdr(literals_record_object, (void *)address);
}
