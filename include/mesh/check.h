/* Checking a build's types against saved data: the function behind `mesh check` (docs/reference/check.md). */
#ifndef MESH_CHECK_H
#define MESH_CHECK_H

#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* What to check. Set size to sizeof(mesh_check_options). Only `file` is required. Lists end with NULL. */
typedef struct mesh_check_options {
    size_t size;
    const char *file;           /* the new build of a plugin */
    const char *old_file;       /* an earlier build of the plugin; cannot be combined with `store` */
    const char *store;          /* a store's path or address. A file store must not be open in this program */
    const char *const *modules; /* the names of the modules to check; NULL or empty for all */
    const char *const *accept;  /* paths whose records count as retired */
    bool force;                 /* accept the paths in `accept` even if their data remains */
    /* Called for each scanned row, with the counts so far. */
    void (*progress)(void *context, uint64_t processes, uint64_t rows);
    void *context;
    bool strict;               /* a harmful difference behind a conversion fails too */
    const char *const *ignore; /* the "PATH" or "MODULE PATH" of differences that do not fail the check */
} mesh_check_options;

/* Compares the types of a build with those of an earlier one, or with a store, whose data it also decodes. It changes
 * nothing, and blocks. The builds run only in forks of this program, as in mesh_reload_files.
 * report: an initialized buffer, whose content is replaced with the map that `mesh check --json` prints. Its further
 * member `retire` lists the Record arguments for the function `accept` of mesh_store_admin.
 * why: may be NULL; receives an explanation of any error.
 * Errors: MESH_EINVAL (NULL, a wrong size field, both old_file and store, no such store, module or record, or a path
 * that several modules have), MESH_EEXISTS (data of an accepted path remains), MESH_EPLUGIN, MESH_ESYSTEM,
 * MESH_ETOOBIG, MESH_ENOMEM. */
MESH_API int mesh_check_types(const mesh_check_options *options, mesh_buf *report, mesh_reason *why);

#ifdef __cplusplus
}
#endif

#endif
