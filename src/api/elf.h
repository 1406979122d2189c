/* ELF header checks that tell whether a file is a complete shared object for this architecture.
 *
 * dlopen maps segments without checking the file's length, so a partly copied plugin would kill the program with
 * SIGBUS. These pure functions reject it first, and accept any bytes as input. All other defects are left to dlopen,
 * which runs the file's code anyway. */
#ifndef API_ELF_H
#define API_ELF_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/plugin.h>

#define ELF_HEADER_BYTES 64u
#define ELF_SEGMENT_BYTES 56u
#define ELF_SEGMENTS_MAX 256u

/* The position of the segment table (program headers) in the file. */
struct elf_table {
    uint64_t offset;
    size_t bytes; /* at most ELF_SEGMENTS_MAX * ELF_SEGMENT_BYTES; the table lies within the file */
};

/* Checks the first ELF_HEADER_BYTES of a file (or all of a shorter one) whose length is file_bytes. Returns
 * MESH_PLUGIN_FINE and sets *table, or returns MESH_PLUGIN_NOT_ELF, _NOT_SHARED or _TRUNCATED. */
mesh_plugin_problem elf_check_header(mesh_bytes header, uint64_t file_bytes, struct elf_table *table);

/* Checks that every loadable segment lies within the file. Returns MESH_PLUGIN_FINE or MESH_PLUGIN_TRUNCATED. */
mesh_plugin_problem elf_check_segments(mesh_bytes segments, uint64_t file_bytes);

#endif
