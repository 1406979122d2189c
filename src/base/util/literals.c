/* Finds the executable's read-only segments in its program headers: see literals.h. */
#include "base/util/literals.h"

#include <link.h>
#include <pthread.h>
#include <stdint.h>

enum { LITERALS_PAGE_BYTES = 4096 }; /* segments less than a page apart have no other mapping between them */

static pthread_once_t literals_once = PTHREAD_ONCE_INIT;
static uintptr_t literals_from, literals_to;

/* Records the address range of the read-only segments that precede the first writable one. It returns 1, so that
 * dl_iterate_phdr stops after the first object, which is the executable. */
static int literals_record_range(struct dl_phdr_info *object, size_t size, void *context)
{
    (void)size;
    (void)context;
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < object->dlpi_phdr + object->dlpi_phnum; h++) {
        const uintptr_t from = object->dlpi_addr + h->p_vaddr;
        if (h->p_type != PT_LOAD)
            continue;
        if ((h->p_flags & PF_W) != 0 || (literals_to != 0 && from - literals_to >= LITERALS_PAGE_BYTES))
            break;
        if (literals_to == 0)
            literals_from = from;
        literals_to = from + h->p_memsz;
    }
    return 1;
}

static void literals_find(void)
{
    dl_iterate_phdr(literals_record_range, NULL);
}

bool literals_contain(const char *text)
{
    pthread_once(&literals_once, literals_find);
    return (uintptr_t)text >= literals_from && (uintptr_t)text < literals_to;
}
