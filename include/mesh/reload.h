/* Reloading: replacing the code of a running node's modules, while their processes keep running.
 *
 * The node must have been started with the option `reloadable`. A process switches to the new code before its next
 * message, and an idle one soon after the replacement: the old snapshot writes the state, the new restore reads it into
 * fresh memory, and the old terminate runs with the reason :reload. The process keeps its pid, mailbox, timers,
 * subscriptions, monitors, links, live clients, tables, tags and reminders. docs/reference/reloading.md has the rules.
 */
#ifndef MESH_RELOAD_H
#define MESH_RELOAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    MESH_RELOADS_MAX = 500,    /* replacements per node, because the code of old versions is never freed */
    MESH_RELOAD_ID_SIZE = 256, /* bytes of an id in a mesh_reload_report, with a NUL */
};

/* Replaces registered modules with new definitions of the same names, and registers those whose name is new: either all
 * of them or none. It returns without waiting for processes, and every message that is sent afterwards is handled after
 * its process has tried to switch, unless the process owes a reply. Deferred calls that delay a switch for twice
 * drain_ms fail with MESH_ENOREPLY.
 *
 * The structs are copied. The callbacks of all versions must stay valid until the node has stopped. A definition that
 * equals the current one changes nothing, unless a process has refused it: it is then tried again. Thread-safe, and
 * allowed in handlers. If saved types have changed, it waits for the store's records of them, as in mesh_blocking.
 * reason: may be NULL; receives the reason for a refusal.
 * Errors: MESH_EINVAL (NULL, the node is not reloadable, a name has two definitions, or a module changes durable, awake
 * or short_lived, or gains or loses its snapshots), MESH_ELIMIT (MESH_RELOADS_MAX is reached), MESH_ESTOPPING,
 * MESH_ENOMATCH (the new types would misread saved data, or rename it), MESH_ESYSTEM or MESH_ETIMEOUT (the store has
 * failed), and those of mesh_register_module and mesh_blocking. */
MESH_API int mesh_replace_modules(mesh_node *node, const mesh_module *const *modules, size_t count,
                                  mesh_reason *reason);

/* A difference between the types of new code and those of saved data (docs/changes.md). */
typedef struct mesh_type_difference {
    size_t size;
    const char *verdict; /* "advice", "unchecked", "one-way", "orphans data", "unreadable" or "misreads" */
    const char *module, *path;
    const char *effect, *remedy; /* what would happen, and what to write */
    const char *text;            /* all of the above in one line */
    bool is_new;                 /* false: the running code has this difference too */
    bool refuses;                /* true if the reload fails because of this difference */
} mesh_type_difference;

/* How a reload treats such differences. Set size to sizeof(mesh_reload_options). */
typedef struct mesh_reload_options {
    size_t size;
    bool strict;  /* also refuses code to which saved data is unreadable */
    bool dry_run; /* only compares, even unchanged types, and replaces nothing */
    bool quiet;   /* logs neither the differences nor a failure */
    /* May be NULL. Gets each difference before any process switches, on any thread, and must not use the node.
     * The difference is valid during the call. */
    void (*report)(void *context, const mesh_type_difference *difference);
    void *context;
} mesh_reload_options;

/* mesh_replace_modules and mesh_reload_files (mesh/plugin.h) with options, which may be NULL. A wrong size field is
 * MESH_EINVAL. */
MESH_API int mesh_replace_modules_with(mesh_node *node, const mesh_module *const *modules, size_t count,
                                       const mesh_reload_options *options, mesh_reason *reason);
MESH_API int mesh_reload_files_with(mesh_node *node, uint32_t timeout_ms, const mesh_reload_options *options,
                                    size_t *changed, mesh_reason *reason);

/* The progress of a node's processes towards the current definitions of their modules. Set size to
 * sizeof(mesh_reload_report). */
typedef struct mesh_reload_report {
    size_t size;
    uint64_t reloads;    /* calls of mesh_replace_modules that have replaced a module, since the node started */
    uint64_t switched;   /* processes that have switched since the last of these calls */
    uint64_t waiting;    /* processes that have yet to try: they owe a reply, run a handler, or are not yet reached */
    uint64_t refused;    /* processes that run old code, because a snapshot or the new restore has failed */
    uint64_t next_start; /* processes that run old code until they end, because their module has no snapshots */
    /* The new restore of a module has refused a snapshot and accepted none. Until it accepts one, new processes of that
     * module start on the old code too. */
    bool rejected;

    /* The first refusal of a current definition; all empty if there was none. Its process may have ended. */
    char module[MESH_NAME_SIZE];
    char capability[MESH_NAME_SIZE];
    char id[MESH_RELOAD_ID_SIZE]; /* truncated to fit, and followed by a NUL; it may contain any bytes */
    size_t id_len;
    mesh_reason reason; /* a printed term, such as {:restore, :MESH_ENOMATCH} */
} mesh_reload_report;

/* Waits until no process is waiting to switch, and fills in *report, also on MESH_ETIMEOUT. Refusals are no error. A
 * calling handler is suspended meanwhile, and its own process cannot switch before it returns. Thread-safe.
 * timeout_ms: MESH_NO_WAIT reports at once, which is cheap enough for metrics.
 * Errors: MESH_EINVAL (NULL, wrong size field, or the node is not reloadable), MESH_ETIMEOUT (report->waiting is not
 * 0), MESH_ECRASHED (the node is exiting after a fatal signal; not with MESH_NO_WAIT), and those of mesh_blocking. */
MESH_API int mesh_await_reload(mesh_node *node, uint32_t timeout_ms, mesh_reload_report *report);

/* Returns whether the running restore or terminate is part of a switch. Such a restore belongs to a process that still
 * has its monitors and tasks, so it should not set them up again. False if self is NULL. */
MESH_API bool mesh_is_reloading(const mesh_process *self);

#ifdef __cplusplus
}
#endif

#endif
