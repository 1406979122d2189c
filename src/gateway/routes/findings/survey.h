/* The replies of all nodes to the functions of mesh_admin, from which findings are derived (findings.h). */
#ifndef GATEWAY_ROUTES_FINDINGS_SURVEY_H
#define GATEWAY_ROUTES_FINDINGS_SURVEY_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#include "gateway/routes/admin_client.h"

/* X(function, whether it reads the store), in the order of the calls. Every release has the first two. */
#define SURVEY_FUNCTIONS(X)                                                                                            \
    X(info, false)                                                                                                     \
    X(stats, false)                                                                                                    \
    X(health, false)                                                                                                   \
    X(vitals, false)                                                                                                   \
    X(capabilities, false)                                                                                             \
    X(waits, false)                                                                                                    \
    X(busy, false)                                                                                                     \
    X(hot_ids, false)                                                                                                  \
    X(crashes, false)                                                                                                  \
    X(builds, false)                                                                                                   \
    X(reload_status, false)                                                                                            \
    X(quarantined, false)                                                                                              \
    X(letter_counts, true)                                                                                             \
    X(largest_tables, true)

/* Each view is empty, or lists the nodes of `info` in the same order. A zeroed struct is an empty survey. */
struct survey {
#define SURVEY_FIELD(function, reads_store) struct view function;
    SURVEY_FUNCTIONS(SURVEY_FIELD)
    /* The offset of this program's wall clock from the monotonic clock of the replies' at_ns. */
    int64_t clock_offset_ms;
};

/* Calls the nodes that the caller has listed in survey->info, with the request's function and arguments replaced. A
 * node is skipped after its first timeout, and so is a store that is known to fail. Blocks. */
void survey_take(struct survey *survey, const struct admin_request *request);
void survey_fini(struct survey *survey);

/* Returns the i-th view and sets the name of its function, or returns NULL after the last. */
struct view *survey_view(const struct survey *survey, size_t i, const char **function);

/* Returns the reply of the i-th node, or nil if there is none. */
mesh_term survey_reply(const struct view *view, size_t i);

/* Returns the i-th node's state of /health, or nothing if it is unknown. */
mesh_bytes survey_state(const struct survey *survey, size_t i);

#endif
