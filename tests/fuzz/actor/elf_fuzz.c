/* Fuzz target for the decoder of shared objects. Every range and text that it returns must lie inside the file. */
#include <stdlib.h>
#include <string.h>

#include "actor/loader/elf.h"
#include "fuzz/fuzz.h"

static void check_text(const uint8_t *data, size_t size, const char *text)
{
    const uintptr_t at = (uintptr_t)text - (uintptr_t)data;
    if (at >= size || memchr(text, '\0', size - at) == NULL)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct elf_object object;
    uint64_t offset;
    const char *function = elf_find_function((mesh_bytes){data, size}, size, &offset);
    if (function != NULL)
        check_text(data, size, function);
    if (elf_read((mesh_bytes){data, size}, &object) != MESH_PLUGIN_FINE)
        return 0;
    if (object.loaded_bytes > size || object.needed_count > ELF_NEEDED_MAX)
        abort();
    for (size_t i = 0; i < object.needed_count; i++)
        check_text(data, size, object.needed[i]);
    if (object.soname != NULL)
        check_text(data, size, object.soname);
    if (object.unique != NULL)
        check_text(data, size, object.unique);
    const char *binding = elf_find_binding(&object, &object);
    if (binding != NULL)
        check_text(data, size, binding);
    return 0;
}
