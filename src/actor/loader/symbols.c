/* Looks an address up in the symbol table of its file: see symbols.h. */
#include "actor/loader/symbols.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

#include "actor/loader/plugin_image.h"

enum { SYMBOLS_HEAD_BYTES = 1024 }; /* covers the sizes of an object's segments, and its build id */

static void symbols_set_function(struct symbols_place *place, const char *name, uintptr_t offset)
{
    memcpy(place->function, name, strnlen(name, sizeof place->function - 1));
    place->offset = offset;
}

/* Searches a file for the function, unless the file's first bytes differ from the loaded object's: a later build would
 * give wrong names. */
static void symbols_search(int fd, const void *loaded, struct symbols_place *place)
{
    struct stat status;
    uint64_t offset = 0;
    if (fd < 0 || fstat(fd, &status) != 0 || status.st_size < SYMBOLS_HEAD_BYTES)
        return;
    const size_t len = (size_t)status.st_size;
    void *file = mmap(NULL, len, PROT_READ, MAP_PRIVATE, fd, 0);
    if (file == MAP_FAILED)
        return;
    if (memcmp(file, loaded, SYMBOLS_HEAD_BYTES) == 0) {
        const char *name = elf_find_function((mesh_bytes){file, len}, place->in_file, &offset);
        if (name != NULL)
            symbols_set_function(place, name, offset);
    }
    munmap(file, len);
}

void symbols_find(uintptr_t address, enum symbols_source source, struct symbols_place *place)
{
    Dl_info info;
    void *found = NULL;
    *place = (struct symbols_place){.file = NULL};
    if (dladdr1((const void *)address, &info, &found, RTLD_DL_LINKMAP) == 0)
        return;
    const struct link_map *map = found;
    const bool is_program = map->l_name[0] == '\0';
    place->file = is_program ? (const char *)getauxval(AT_EXECFN) : info.dli_fname;
    place->offset = place->in_file = address - map->l_addr;
    if (info.dli_sname != NULL) {
        symbols_set_function(place, info.dli_sname, address - (uintptr_t)info.dli_saddr);
        return;
    }
    symbols_search(plugin_image_borrow_copy(info.dli_fname), info.dli_fbase, place);
    plugin_image_return_copy();
    if (place->function[0] != '\0' || source != SYMBOLS_OF_FILES)
        return;
    const int fd = open(is_program ? "/proc/self/exe" : info.dli_fname, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    symbols_search(fd, info.dli_fbase, place);
    if (fd >= 0)
        close(fd);
}
