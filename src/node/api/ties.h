/* Converts between the arguments of the public functions and the subjects of ties (actor/runtime/ties/ties.h). */
#ifndef NODE_API_TIES_H
#define NODE_API_TIES_H

#include "actor/runtime/ties/ties.h"

/* These are like ties_note: the first for a topic or a local name, the second for a group. After MESH_ENOMEM, the
 * change will not be saved. */
int api_ties_note_text(struct coroutine *c, enum tie_type type, mesh_bytes text, bool is_made);
int api_ties_note_group(struct coroutine *c, const char *scope, mesh_term group, bool is_made);

extern const struct tie_hooks api_ties_hooks;

#endif
