/* Converts between the arguments of the public functions and the subjects of ties (actor/runtime/process/ties.h). All
 * functions run as user code of the process. */
#ifndef NODE_API_TIES_H
#define NODE_API_TIES_H

#include "actor/runtime/process/ties.h"

/* Like ties_note, for a topic or a local name, and for a group. MESH_ENOMEM: the change will not be saved. */
int api_ties_note_text(struct coroutine *c, enum tie_type type, mesh_bytes text, bool is_made);
int api_ties_note_group(struct coroutine *c, const char *scope, mesh_term group, bool is_made);

/* Implements runtime.apply_tie. The subject may be any valid term. Returns the error of the public function, or
 * MESH_ENOMATCH. */
int api_ties_apply(mesh_process *self, enum tie_type type, mesh_term subject, bool is_made);

#endif
