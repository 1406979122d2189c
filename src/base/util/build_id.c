/* Finds an object's build id in its loaded segments: see build_id.h. Source: the ELF specification, "Note Section". */
#include "base/util/build_id.h"

#include <inttypes.h>
#include <limits.h>
#include <link.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/quote.h"

#define BUILD_ID_FNV_BASIS UINT64_C(0xcbf29ce484222325)
#define BUILD_ID_FNV_PRIME UINT64_C(0x100000001b3)

struct build_id_search {
    uintptr_t address;
    struct build *build;
};

/* Adds bytes to an FNV-1a hash. The result is part of the key of a quarantine record, which nodes store and exchange,
 * so the function must not change. ASan is off here, because hashing a whole segment also reads ASan's red zones. */
__attribute__((no_sanitize_address)) static uint64_t build_id_hash(uint64_t hash, const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++)
        hash = (hash ^ bytes[i]) * BUILD_ID_FNV_PRIME;
    return hash;
}

static const uint8_t *build_id_segment(const struct dl_phdr_info *object, const Elf64_Phdr *h)
{
    return (const uint8_t *)(object->dlpi_addr + h->p_vaddr);
}

static bool build_id_contains(const struct dl_phdr_info *object, uintptr_t address)
{
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < object->dlpi_phdr + object->dlpi_phnum; h++)
        if (h->p_type == PT_LOAD && address - (uintptr_t)build_id_segment(object, h) < h->p_memsz)
            return true;
    return false;
}

/* Reads the build id from the ELF notes in a segment. Returns false if the segment has none. */
static bool build_id_read_note(const struct dl_phdr_info *object, const Elf64_Phdr *h, struct build *build)
{
    const uint8_t *notes = build_id_segment(object, h);
    const size_t mask = h->p_align == 8 ? 7 : 3;
    Elf64_Nhdr note;
    for (size_t at = 0; at + sizeof note <= h->p_filesz;) {
        memcpy(&note, notes + at, sizeof note);
        const size_t name_at = at + sizeof note, value_at = (name_at + note.n_namesz + mask) & ~mask;
        if (value_at + note.n_descsz > h->p_filesz)
            return false;
        if (note.n_type == NT_GNU_BUILD_ID && note.n_namesz == 4 && memcmp(notes + name_at, "GNU", 4) == 0) {
            build->hash = build_id_hash(BUILD_ID_FNV_BASIS, notes + value_at, note.n_descsz);
            build->id[quote_hex(notes + value_at, min_u64(note.n_descsz, BUILD_ID_MAX), build->id).len] = '\0';
            return true;
        }
        at = (value_at + note.n_descsz + mask) & ~mask;
    }
    return false;
}

/* Returns a copy of the object's path. The loader has no name for the program itself, so /proc supplies that one. */
static char *build_id_copy_path(const struct dl_phdr_info *object)
{
    if (object->dlpi_name[0] != '\0')
        return must_strdup(object->dlpi_name);
    char *path = must_calloc(PATH_MAX, 1);
    const ssize_t len = readlink("/proc/self/exe", path, PATH_MAX);
    char *copy = must_copy(path, len > 0 ? (size_t)len : 0);
    free(path);
    return copy;
}

static int build_id_visit(struct dl_phdr_info *object, size_t size, void *context)
{
    const struct build_id_search *search = context;
    struct build *build = search->build;
    const Elf64_Phdr *end = object->dlpi_phdr + object->dlpi_phnum;
    (void)size;
    if (!build_id_contains(object, search->address))
        return 0;
    build->file = build_id_copy_path(object);
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < end; h++)
        if (h->p_type == PT_NOTE && build_id_read_note(object, h, build))
            return 1;
    build->hash = BUILD_ID_FNV_BASIS;
    for (const Elf64_Phdr *h = object->dlpi_phdr; h < end; h++)
        if (h->p_type == PT_LOAD && (h->p_flags & (PF_R | PF_W)) == PF_R)
            build->hash = build_id_hash(build->hash, build_id_segment(object, h), h->p_filesz);
    snprintf(build->id, sizeof build->id, "%016" PRIx64, build->hash);
    return 1;
}

void build_init(struct build *build, uintptr_t address)
{
    *build = (struct build){.hash = 0};
    if (dl_iterate_phdr(build_id_visit, &(struct build_id_search){address, build}) == 0)
        build->file = must_strdup("");
}

void build_fini(struct build *build)
{
    free(build->file);
}
