/* Replaces the state of a running process, for a reload, an undone step or a merge. Runs on its coroutine. */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_REPLACE_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_REPLACE_H

#include <mesh/term.h>

#include "actor/runtime/process/process_activation.h"

struct coroutine;
struct module_version;

/* Replaces the state of a running process with one restored from the snapshot, and terminates the old state. The pid,
 * relations, names and timers stay. v is the version to which a reload switches, or else NULL. After an error, a reload
 * leaves the old state in place, and in the other cases the activation must end. */
int process_replace_state(struct coroutine *c, mesh_term snapshot, enum replacement why, struct module_version *v);

#endif
