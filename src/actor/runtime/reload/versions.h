/* The versions of a module on a reloadable node, and the counts of the processes that run them.
 *
 * On such a node, the registered module only identifies the name: its callbacks forward to the version that each
 * process runs (instance.h). A version is a module of its own, and lives as long as the node. Classes, routes and
 * statistics therefore stay as they are at a reload. A node that is not reloadable has none of this.
 *
 * A version is *rejected* while its restore has refused a snapshot that an earlier version could read, and has accepted
 * none. The *serving* version is the newest that is not rejected: it runs init, and describes the module.
 *
 * Unless noted, the functions are thread-safe. */
#ifndef ACTOR_RUNTIME_RELOAD_VERSIONS_H
#define ACTOR_RUNTIME_RELOAD_VERSIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/reload.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/sweep.h"
#include "base/util/list.h"
#include "base/util/log/log.h"
#include "base/util/threads/lock.h"

struct version_refusal;

struct module_version {
    struct module module;
    struct module_version *previous; /* the version before this one, or NULL for the first; constant */
    uint64_t reload;                 /* the number of the reload that has added this version; constant */
    _Atomic bool has_accepted, has_refused;
    _Atomic bool has_saved; /* this version's snapshot callback has succeeded in a switch */
    /* The processes that run this version. module_versions.lock guards this field and the next two. */
    uint64_t processes;
    uint64_t switched;               /* the processes that have ever switched to this version */
    uint64_t refusing;               /* the processes whose last attempt to switch to this version has failed */
    struct version_refusal *refusal; /* the first refusal, or NULL; under runtime->lock */
};

struct module_versions {
    _Atomic(struct module_version *) newest; /* written under runtime->lock and `lock` */
    struct spin lock;                        /* a leaf lock */
    uint64_t processes;                      /* the processes of all versions */
};

/* The reloads of a node. */
struct reloads {
    uint64_t count;    /* the number of reloads so far; under runtime->lock, like the next field */
    uint64_t refusals; /* numbers the first refusals of the versions */
    struct log_limit log_refusals;
    struct spin lock;     /* a leaf lock; guards the next field */
    struct list switches; /* the switches that are running, oldest first: reload.c */

    /* The pass over all processes: reload.c. */
    struct sweep_job job;
    _Atomic uint32_t requests; /* requests for a pass since the job began; 0: the job is not running */
    uint32_t served;           /* the requests that the running pass serves. Job only, like the cursor below */
    struct capability *capability;
    uint32_t shard, place;
};

/* Returns the state of a reloadable node, to be released with free. */
struct reloads *reloads_create(void);

/* Makes a definition the newest version of a module, or its first. The caller holds runtime->lock. */
void versions_add(struct runtime *rt, struct module *m, const mesh_module *definition);

/* Frees a module's versions. NULL is ignored. */
void versions_free(struct module_versions *versions);

/* Returns the newest version of a module. Acquire: pairs with the release in versions_add. */
static inline struct module_version *versions_newest(const struct module *m)
{
    return atomic_load_explicit(&m->versions->newest, memory_order_acquire);
}

/* Returns v if it is not rejected, or else the latest earlier version that is not. */
struct module_version *version_serving_from(struct module_version *v);

/* Returns the newest version as a module, or m itself if it has no versions. */
const struct module *versions_latest(const struct module *m);

/* Whether the processes of a module can switch while they run. All its versions agree on that. */
bool versions_can_switch(const struct module *m);

/* Whether the newest version is rejected, or a running process has refused it. */
bool versions_have_refusal(const struct module *m);

/* How one process is counted in the versions of its module. Both fields are NULL while it has not started. */
struct version_use {
    struct module_version *runs;
    struct module_version *refused; /* the last version to which the process could not switch, or NULL */
};

/* Changes *use to `to`, and the counts with it. Owner of the process only. Returns the newest version; if a later one
 * is added, its sweep finds the process. */
struct module_version *versions_count(const struct module *m, struct version_use *use, struct version_use to);

/* Logs that a process stays on old code instead of the version v, and keeps the first such report. */
void versions_note_refusal(struct runtime *rt, struct module_version *v, struct actor *a, mesh_term reason);

/* Fills all fields of a reload report but `size`. The caller must not hold runtime->lock. */
void versions_report(struct runtime *rt, mesh_reload_report *report);

#endif
