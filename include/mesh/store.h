/* Stores: persisting the state of processes in SQLite or PostgreSQL.
 *
 *   mesh_store *store;
 *   mesh_reason why;
 *   if (mesh_store_open("bank.db", &store, &why) != MESH_OK)
 *       fprintf(stderr, "%s\n", why.text);
 *   const mesh_node_options options = {.size = sizeof options, .store = store};
 *
 * A `durable` module saves each change before its reply is sent. Other modules with a `snapshot` callback save their
 * state when the process ends. See docs/stores.md. */
#ifndef MESH_STORE_H
#define MESH_STORE_H

#include <mesh/error.h>
#include <mesh/export.h>
#include <mesh/module.h>
#include <mesh/node.h>
#include <mesh/stats.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Opens a SQLite or PostgreSQL store, for use in mesh_node_options. Thread-safe. Blocks while it recovers from
 * an unclean shutdown, usually for under a second.
 *
 * A file path selects SQLite 3.34 or newer. The file is created if missing, together with a second one whose name
 * ends in ".journal". Only one program can have them open at a time.
 *
 * A libpq URL, postgresql://USER@HOST/DATABASE (or ecto://), or libpq's keywords, "host=HOST dbname=DATABASE", select a
 * PostgreSQL database (libpq.so.5), which the nodes of a cluster can share, also through a pooler such as pgbouncer.
 * Its tables, prefixed mesh_, are created if missing. A new file whose name resembles such an address needs "./" before
 * it. One with an unexpanded variable, such as $(NAME), is refused. where: the file path or address. store: receives
 * the store, which the caller closes with mesh_store_close. why: may be NULL. Unless another argument is NULL, a
 * failure sets it to the file's name, the problem and the remedy. Errors: MESH_EINVAL (NULL, or an invalid path or
 * URL), MESH_ESYSTEM (the library is missing; the file is not writable, corrupt, already open, from a newer version or
 * not a Mesh store; the database is unreachable or rejects the connection). */
MESH_API int mesh_store_open(const char *where, mesh_store **store, mesh_reason *why);

/* Closes and frees a store opened by mesh_store_open. NULL is ignored.
 * Errors: MESH_ESTUCK (a node that uses the store has not stopped; the store stays open), MESH_EINVAL (the store is not
 * from mesh_store_open), MESH_ETIMEOUT (the disk or database made no progress for the drain_ms of the last node, and at
 * least a second; the store is freed and its files are released in the background, and no confirmed save is lost),
 * MESH_ESYSTEM (the store is closed and nothing is lost, but a write has failed, so its main file is not complete
 * without the files beside it). */
MESH_API int mesh_store_close(mesh_store *store);

/* Backs up a SQLite store, which may be in use, to a new self-contained file at the path `to`. The copy is consistent
 * and includes everything saved before the call. This blocks, so a handler must wrap it in mesh_blocking.
 * why: may be NULL; receives an explanation if copying fails.
 * Errors: MESH_EINVAL (NULL; the store is not from mesh_store_open; the file exists, or its journal with commits;
 * the store is PostgreSQL, for which pg_dump exists), MESH_ESYSTEM (no file was created). */
MESH_API int mesh_store_copy(const mesh_store *store, const char *to, mesh_reason *why);

/* Copies all intact data from the SQLite store at the path `from`, which is corrupt or lacks matching files, into a new
 * store at `to` with the same permissions. The source is not modified. If a process's newest state is corrupt, the
 * previous one is used if it exists. Blocks.
 * whole: may be NULL; receives the number of intact states and commits.
 * damaged: may be NULL; receives the number of corrupt ones, at least one for each unreadable page or for a missing,
 * stale or foreign file. It is 0 only if nothing was lost.
 * why: may be NULL; receives an explanation if the rescue fails. Otherwise it names a file that does not fit, or is "".
 * Errors: MESH_EINVAL (NULL, the source does not exist, or the destination or its journal with commits does),
 * MESH_ESYSTEM (also: it is open). */
MESH_API int mesh_store_rescue(const char *from, const char *to, uint64_t *whole, uint64_t *damaged, mesh_reason *why);

/* The health and counters of a store, since it was opened. Set size to sizeof(mesh_store_stats). */
typedef struct mesh_store_stats {
    size_t size;
    uint64_t waiting;          /* states queued for saving, whose callers are still waiting for their replies */
    uint64_t saved;            /* states saved */
    uint64_t not_saved;        /* states rejected: another node had changed the process, or a permanent error */
    uint64_t commits;          /* commits; each saves all states that were queued when it began */
    uint64_t failures;         /* failed commits, which are retried */
    uint64_t failing_since_ms; /* time since which the store has been failing or stalled, in ms since 1970; or 0 */
    mesh_reason why;           /* the failure or stall, if failing_since_ms is not 0 */

    /* A store is stalled when saves have waited 3 s without a successful commit, or a load has run for 3 s. */
    uint64_t oldest_unsaved_ms; /* age of the oldest change that is queued, being committed or kept for a retry; or 0 */
    uint64_t oldest_load_ms;    /* age of the oldest load that is running; or 0 */
    mesh_times commit_times;    /* durations of successful commits, including their failed attempts */
} mesh_store_stats;

/* Reads the statistics of a node's store. Set stats->size first. Thread-safe, and never waits for the store.
 * Errors: MESH_EINVAL (NULL, or wrong size field), MESH_ENOSTORE (the node has no store from mesh_store_open). */
MESH_API int mesh_store_stats_read(mesh_node *node, mesh_store_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
