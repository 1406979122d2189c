/* A decoder for 64-bit little-endian shared objects. Source: the ELF specification, "Object File Format". */
#include "actor/loader/elf.h"

#include <elf.h>
#include <string.h>

#if defined(__x86_64__)
enum { ELF_MACHINE = EM_X86_64 };
#elif defined(__aarch64__)
enum { ELF_MACHINE = EM_AARCH64 };
#endif

/* Sets *part to a range of the file. False: the range does not lie within it. */
static bool elf_slice(mesh_bytes file, uint64_t offset, uint64_t bytes, mesh_bytes *part)
{
    if (offset > file.len || bytes > file.len - offset)
        return false;
    *part = (mesh_bytes){(const uint8_t *)file.data + offset, bytes};
    return true;
}

/* Copies an entry of a table, which need not be aligned. False: the table has no such entry. */
static bool elf_entry(mesh_bytes table, size_t index, void *entry, size_t size)
{
    if (index >= table.len / size)
        return false;
    memcpy(entry, (const uint8_t *)table.data + index * size, size);
    return true;
}

static bool elf_contains(mesh_bytes bytes, const char *text)
{
    return memmem(bytes.data, bytes.len, text, strlen(text)) != NULL;
}

static bool elf_contains_origin(mesh_bytes bytes)
{
    return elf_contains(bytes, "$ORIGIN") || elf_contains(bytes, "${ORIGIN}");
}

static uint64_t elf_pad_note(uint32_t bytes)
{
    return ((uint64_t)bytes + 3) & ~UINT64_C(3);
}

/* Reads the plugin's version from a segment of notes. Each object file with modules has a note of its own. The walk
 * ends at a note that exceeds the segment. */
static void elf_read_notes(mesh_bytes notes, struct elf_object *object)
{
    static const char owner[] = MESH_PLUGIN_NOTE_OWNER_;
    Elf64_Nhdr note;
    mesh_bytes header, name;
    for (uint64_t at = 0; elf_slice(notes, at, sizeof note, &header);
         at += sizeof note + elf_pad_note(note.n_namesz) + elf_pad_note(note.n_descsz)) {
        memcpy(&note, header.data, sizeof note);
        const bool is_ours = note.n_namesz == sizeof owner && elf_slice(notes, at + sizeof note, sizeof owner, &name) &&
                             memcmp(name.data, owner, sizeof owner) == 0;
        if (is_ours && (object->version == 0 || note.n_type != MESH_PLUGIN_VERSION))
            object->version = note.n_type;
    }
}

/* Reads the program headers. Returns false if a loadable segment does not lie within the file. */
static bool elf_read_segments(mesh_bytes file, mesh_bytes table, struct elf_object *object)
{
    Elf64_Phdr segment;
    mesh_bytes loaded, notes;
    for (size_t i = 0; elf_entry(table, i, &segment, sizeof segment); i++) {
        if (segment.p_type == PT_NOTE && elf_slice(file, segment.p_offset, segment.p_filesz, &notes))
            elf_read_notes(notes, object);
        if (segment.p_type != PT_LOAD)
            continue;
        if (!elf_slice(file, segment.p_offset, segment.p_filesz, &loaded))
            return false;
        if (object->loaded_bytes < segment.p_offset + segment.p_filesz)
            object->loaded_bytes = segment.p_offset + segment.p_filesz;
    }
    return true;
}

/* Sets *strings to the contents of a string table. Returns false if the section is not a string table, or its last
 * string is not terminated. */
static bool elf_find_strings(mesh_bytes file, mesh_bytes sections, size_t index, mesh_bytes *strings)
{
    Elf64_Shdr section;
    return elf_entry(sections, index, &section, sizeof section) && section.sh_type == SHT_STRTAB &&
           elf_slice(file, section.sh_offset, section.sh_size, strings) && strings->len > 0 &&
           ((const char *)strings->data)[strings->len - 1] == '\0';
}

/* Finds the first section of a type, and the string table that it refers to. */
static bool elf_find_table(mesh_bytes file, mesh_bytes sections, uint32_t type, mesh_bytes *table, mesh_bytes *strings)
{
    Elf64_Shdr section;
    for (size_t i = 0; elf_entry(sections, i, &section, sizeof section); i++)
        if (section.sh_type == type)
            return elf_slice(file, section.sh_offset, section.sh_size, table) &&
                   elf_find_strings(file, sections, section.sh_link, strings);
    return false;
}

static void elf_read_needed(mesh_bytes table, mesh_bytes strings, struct elf_object *object)
{
    Elf64_Dyn entry;
    for (size_t i = 0; elf_entry(table, i, &entry, sizeof entry) && entry.d_tag != DT_NULL; i++) {
        const char *name = entry.d_un.d_val < strings.len ? (const char *)strings.data + entry.d_un.d_val : NULL;
        if (entry.d_tag == DT_SONAME)
            object->soname = name;
        if (entry.d_tag == DT_NEEDED && name != NULL && object->needed_count < ELF_NEEDED_MAX)
            object->needed[object->needed_count++] = name;
    }
}

/* Whether a mangled name belongs to the headers of libstdc++ or of Mesh, whose visible statics are safe to share
 * between builds. That includes the cache of a pattern in a user's function, which is used only for the same text.
 * It excludes the tables of std::visit, which point to the code of the user's visitors. */
static bool elf_is_safe_to_share(const char *name)
{
    if (strncmp(name, "_Z", 2) != 0 || strstr(name, "9_S_vtableE") != NULL)
        return false;
    name += strncmp(name, "_ZGV", 4) == 0 ? 4 : 2; /* _ZGV marks the guard of a static variable */
    for (int i = 0; i < 3 && *name != '\0' && strchr("ZNK", *name) != NULL; i++)
        name++; /* skip the marks for a local name, a nested name and a const method */
    return strncmp(name, "St", 2) == 0 || strncmp(name, "9__gnu_cxx", 10) == 0 || strncmp(name, "4mesh", 5) == 0 ||
           strstr(name, "E10mesh_site_") != NULL;
}

static bool elf_is_actor(const char *name)
{
    return strncmp(name, MESH_PLUGIN_ACTOR_PREFIX_, strlen(MESH_PLUGIN_ACTOR_PREFIX_)) == 0;
}

static void elf_read_symbols(mesh_bytes table, mesh_bytes strings, struct elf_object *object)
{
    Elf64_Sym symbol;
    object->symbols = table;
    object->symbol_names = strings;
    object->is_library = true;
    for (size_t i = 0; elf_entry(table, i, &symbol, sizeof symbol); i++) {
        if (symbol.st_shndx == SHN_UNDEF || symbol.st_name >= strings.len)
            continue;
        const char *name = (const char *)strings.data + symbol.st_name;
        if (strcmp(name, MESH_PLUGIN_SYMBOL) == 0 || strcmp(name, MESH_PLUGIN_ACTORS_SYMBOL) == 0 || elf_is_actor(name))
            object->is_library = false;
        if (ELF64_ST_BIND(symbol.st_info) == STB_GNU_UNIQUE && !elf_is_safe_to_share(name) && object->unique == NULL)
            object->unique = name;
    }
}

mesh_plugin_problem elf_read(mesh_bytes file, struct elf_object *object)
{
    Elf64_Ehdr h;
    struct elf_object found = {.loaded_bytes = 0};
    mesh_bytes segments, sections, table, strings;
    if (file.len < SELFMAG || memcmp(file.data, ELFMAG, SELFMAG) != 0)
        return MESH_PLUGIN_NOT_ELF;
    if (!elf_entry(file, 0, &h, sizeof h))
        return MESH_PLUGIN_TRUNCATED;
    if (h.e_ident[EI_CLASS] != ELFCLASS64 || h.e_ident[EI_DATA] != ELFDATA2LSB || h.e_machine != ELF_MACHINE ||
        h.e_type != ET_DYN || h.e_phentsize != sizeof(Elf64_Phdr) || h.e_phnum == 0 || h.e_phnum > ELF_SEGMENTS_MAX)
        return MESH_PLUGIN_NOT_SHARED;
    if (!elf_slice(file, h.e_phoff, h.e_phnum * sizeof(Elf64_Phdr), &segments) ||
        !elf_slice(file, h.e_shoff, h.e_shoff != 0 ? (uint64_t)h.e_shnum * h.e_shentsize : 0, &sections) ||
        !elf_read_segments(file, segments, &found))
        return MESH_PLUGIN_TRUNCATED;
    found.unfinished = sections.len > 0 && !elf_find_strings(file, sections, h.e_shstrndx, &strings);
    const mesh_bytes loaded = {file.data, found.loaded_bytes};
    found.uses_origin = elf_contains_origin(loaded);
    if (elf_find_table(file, sections, SHT_DYNAMIC, &table, &strings)) {
        elf_read_needed(table, strings, &found);
        if (found.uses_origin && !elf_contains_origin(strings))
            found.uses_origin = elf_contains(loaded, "dlopen") || elf_contains(loaded, "dlmopen");
    }
    if (elf_find_table(file, sections, SHT_DYNSYM, &table, &strings))
        elf_read_symbols(table, strings, &found);
    *object = found;
    return MESH_PLUGIN_FINE;
}

static const char *elf_symbol_name(const struct elf_object *object, const Elf64_Sym *symbol)
{
    return symbol->st_name < object->symbol_names.len ? (const char *)object->symbol_names.data + symbol->st_name : "";
}

/* Whether `library` needs the symbol `name`, or has a weak default that a strong definition would override. Two weak
 * definitions are copies of one inline function or template, so neither is a default for the other. */
static bool elf_binds_to(const struct elf_object *library, const char *name, bool is_strong)
{
    Elf64_Sym symbol;
    for (size_t i = 0; elf_entry(library->symbols, i, &symbol, sizeof symbol); i++)
        if ((symbol.st_shndx == SHN_UNDEF || (is_strong && ELF64_ST_BIND(symbol.st_info) == STB_WEAK)) &&
            strcmp(elf_symbol_name(library, &symbol), name) == 0)
            return true;
    return false;
}

const char *elf_next_actor(const struct elf_object *object, size_t *index)
{
    Elf64_Sym symbol;
    while (elf_entry(object->symbols, (*index)++, &symbol, sizeof symbol))
        if (symbol.st_shndx != SHN_UNDEF && elf_is_actor(elf_symbol_name(object, &symbol)))
            return elf_symbol_name(object, &symbol);
    return NULL;
}

const char *elf_find_binding(const struct elf_object *library, const struct elf_object *module)
{
    Elf64_Sym symbol;
    for (size_t i = 0; elf_entry(module->symbols, i, &symbol, sizeof symbol); i++) {
        const char *name = elf_symbol_name(module, &symbol);
        if (symbol.st_shndx != SHN_UNDEF && name[0] != '\0' && !elf_is_safe_to_share(name) &&
            elf_binds_to(library, name, ELF64_ST_BIND(symbol.st_info) == STB_GLOBAL))
            return name;
    }
    return NULL;
}

const char *elf_find_function(mesh_bytes file, uint64_t address, uint64_t *offset)
{
    Elf64_Ehdr h;
    Elf64_Sym symbol;
    mesh_bytes sections, table, strings;
    if (!elf_entry(file, 0, &h, sizeof h) || !elf_slice(file, h.e_shoff, h.e_shnum * sizeof(Elf64_Shdr), &sections) ||
        !elf_find_table(file, sections, SHT_SYMTAB, &table, &strings))
        return NULL;
    for (size_t i = 0; elf_entry(table, i, &symbol, sizeof symbol); i++)
        if (ELF64_ST_TYPE(symbol.st_info) == STT_FUNC && address - symbol.st_value < symbol.st_size &&
            symbol.st_name < strings.len) {
            *offset = address - symbol.st_value;
            return (const char *)strings.data + symbol.st_name;
        }
    return NULL;
}
