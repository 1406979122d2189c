/* The list of quarantined ids that operators see (mesh/quarantine.h). */
#ifndef ACTOR_RUNTIME_CRASH_QUARANTINE_LIST_H
#define ACTOR_RUNTIME_CRASH_QUARANTINE_LIST_H

#include <mesh/quarantine.h>

#include "actor/runtime/crash/quarantine_table.h"

struct runtime;

/* List the active quarantines of a table, or of a node. Release *ids with free. May return MESH_ENOMEM. */
int quarantine_list_table(const struct quarantine_table *t, int64_t now_ms, mesh_quarantined_ids **ids);
int quarantine_list(struct runtime *rt, mesh_quarantined_ids **ids);

#endif
