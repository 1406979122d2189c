/* The contents of a plugin's file, read once. Checks, the canary and the private copy all use these bytes, so it does
 * not matter what happens to the file afterwards. */
#ifndef ACTOR_LOADER_MODULE_FILE_H
#define ACTOR_LOADER_MODULE_FILE_H

#include <sys/types.h>

#include <mesh/plugin.h>

#include "actor/loader/elf.h"

/* Why a plugin was rejected. The text does not name the file. */
struct plugin_fault {
    mesh_plugin_problem problem;
    mesh_reason reason;
};

/* Sets *fault, and returns MESH_EPLUGIN. */
int plugin_reject(struct plugin_fault *fault, mesh_plugin_problem problem, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Rejects a MESH_PLUGIN_VERSION that is not this library's, with MESH_EPLUGIN and a text that says what to do. */
int plugin_check_version(uint32_t version, struct plugin_fault *fault);

/* Identifies a file and its contents. */
struct module_file_id {
    dev_t device;
    ino_t inode;
    uint64_t hash;
};

struct module_file {
    struct module_file_id id;
    uint8_t *bytes;
    size_t len;
    struct elf_object elf;
};

/* Reads and checks a shared object. It blocks, and fails with MESH_EPLUGIN. Call module_file_fini even on failure. */
int module_file_read(struct module_file *file, const char *path, struct plugin_fault *fault);
void module_file_fini(struct module_file *file);

/* Applies plugin_check_version to a file that was read. One that declares no modules passes. */
int module_file_check_version(const struct module_file *file, struct plugin_fault *fault);

#endif
