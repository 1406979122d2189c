/* Moving the contents of a store: the functions behind `mesh export` and `mesh import`.
 *
 * The contents are a sequence of *records*. A record is a map with atom keys. Its `kind`, `capability`, `module` and
 * `id` are binaries, and docs/reference/export.md lists the other members of each kind. The records of a process are
 * consecutive, and its "state", "raw_state" or "stateless" record is the first.
 *
 * Both functions open and close the store, need neither a node nor the modules, and block. Their memory use does not
 * depend on the number of records. */
#ifndef MESH_TRANSFER_H
#define MESH_TRANSFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/export.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The version of the records' format. A later one may have kinds and members that this one refuses. */
#define MESH_RECORD_VERSION 1

/* The import's policy for a process that the store already has, with other contents. */
typedef enum mesh_existing {
    MESH_EXISTING_REFUSE, /* end the import with MESH_EEXISTS */
    MESH_EXISTING_KEEP,   /* leave the stored process as it is */
    /* Replace it, and delete the rows that the records lack. Only a higher count of its posts stays, because their
     * receivers would drop posts with lower numbers. */
    MESH_EXISTING_OVERWRITE,
} mesh_existing;

/* Options of an export or import. Set size to sizeof(mesh_transfer_options). */
typedef struct mesh_transfer_options {
    size_t size;
    const char *store;      /* a path or address, as for mesh_store_open; required */
    const char *capability; /* selects the processes of this capability; NULL: of any */
    const char *module;     /* selects the processes of this module; NULL: of any */
    mesh_bytes id;          /* selects the processes with this id; data NULL: with any */

    /* For an import only: */
    mesh_existing existing;
    bool assume_stopped; /* do not check whether nodes serve the processes */
    bool dry_run;        /* check and count, but neither change nor create the store */
    uint32_t timeout_ms; /* how long one commit is retried; 0: a minute */

    /* For an export without a selection only: */
    bool with_types; /* add the records of types, as processes of the capability "mesh:types" */
} mesh_transfer_options;

/* The progress of an export or import, which its callback may read. Set size to sizeof(mesh_transfer_result). */
typedef struct mesh_transfer_result {
    size_t size;
    uint64_t processes, records; /* the numbers of processes and records that were selected */
    bool nodes_connected;        /* export: nodes use the database, so it may have changed since */

    /* The processes that an import has finished: */
    uint64_t added, replaced;
    uint64_t unchanged; /* processes that the store already had with the same contents */
    uint64_t kept;      /* processes that MESH_EXISTING_KEEP has left as they were */
    uint64_t line;      /* the line of the record that an import has refused; otherwise 0 */
} mesh_transfer_result;

/* Receives a record, which is valid during the call. An error ends the export, which returns it. */
typedef int (*mesh_record_sink)(void *context, mesh_term record);

/* Sets *record to the next record, which must stay valid until the next call, and *line to its position for errors. At
 * the end it leaves *record empty. An error ends the import, which returns it and omits the process that it was
 * reading. */
typedef int (*mesh_record_source)(void *context, mesh_term *record, uint64_t *line);

/* Passes the records of the selected processes to `sink`, in byte order of capability, module and id. They are those of
 * one moment, even if nodes are writing to a PostgreSQL store. A file store must not be open. The quarantine is not
 * exported.
 * result: receives the counts, also after an error.
 * why: may be NULL; receives an explanation of any error but the sink's.
 * Errors: MESH_EINVAL (NULL, a wrong size field, or no such store), MESH_ESYSTEM (those of mesh_store_open, a read
 * error, or a process whose import is unfinished), and those of the sink. */
MESH_API int mesh_store_export(const mesh_transfer_options *options, mesh_record_sink sink, void *context,
                               mesh_transfer_result *result, mesh_reason *why);

/* Writes the selected processes from `source` to a store, which is created if it is missing. The processes may come in
 * any order. The records are validated. Beyond about a million, finding duplicates needs a file in TMPDIR.
 *
 * An error, or the end of the program, leaves the processes that are finished. To resume, repeat the import: it skips
 * them. A process is saved whole or not at all, unless it has tens of thousands of rows; then no node loads it until
 * its import is finished. So use a dry run first, lest a bad record interrupt the overwriting of such a process.
 * result: receives the counts, also after an error.
 * why: may be NULL; receives an explanation of any error but the source's.
 * Errors: MESH_EINVAL (NULL, a wrong size field or option, or an invalid path or address), MESH_EBADTERM (an invalid,
 * misplaced or duplicate record), MESH_EEXISTS, MESH_ESTUCK (nodes serve one of the capabilities, or may),
 * MESH_ENOTSAVED (another program has changed a process meanwhile), MESH_ESYSTEM (those of mesh_store_open, or a read
 * or write error), MESH_ENOMEM, and those of the source. */
MESH_API int mesh_store_import(const mesh_transfer_options *options, mesh_record_source source, void *context,
                               mesh_transfer_result *result, mesh_reason *why);

#ifdef __cplusplus
}
#endif

#endif
