/* Findings: the current faults of a cluster, each with its culprit, reason and remedy. This is the only place with
 * such rules; the dashboard, `mesh top` and `mesh doctor` show its result. docs/reference/findings.md lists the rules.
 *
 * The rules read a survey and do no I/O. They run in the program that asks, so they also judge the nodes of earlier
 * releases, as far as these report. A reply that a rule cannot decode yields no finding. */
#ifndef GATEWAY_ROUTES_FINDINGS_FINDINGS_H
#define GATEWAY_ROUTES_FINDINGS_FINDINGS_H

#include "gateway/routes/admin_client.h"

/* ---- survey.c: the replies of all nodes to the functions of mesh_admin, from which findings are derived ---- */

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
    int64_t clock_offset_ms; /* of this program's wall clock from the at_ns of the replies */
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

/* ---- findings.c ---- */

enum { FINDINGS_PER_KIND_MAX = 20 };

/* Builds %{findings: [Finding], older: [Node]} in an empty buffer. The older nodes lack some of the reports. A Finding
 * is
 *
 *    %{kind, level: "error" | "warn", who, what, remedy, next, node, nodes, process: nil | %{capability, module, id},
 *      screen, alert, runbook, of_kind}
 *
 * Nodes that report the same cause share a finding, which has the figures of the first, `node`. That and alert may be
 * "". of_kind counts the findings of its kind, including those beyond the maximum. All but the names in `process` are
 * UTF-8 without control characters, and `next` is quoted for a shell. Errors: MESH_ENOMEM. */
int findings_build(const struct survey *survey, mesh_buf *out);

#endif
