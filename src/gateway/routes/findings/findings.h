/* Findings: the current faults of a cluster, each with its culprit, reason and remedy. This is the only place with
 * such rules; the dashboard, `mesh top` and `mesh doctor` show its result. docs/reference/findings.md lists the rules.
 *
 * The rules read a survey and do no I/O. They run in the program that asks, so they also judge the nodes of earlier
 * releases, as far as these report. A reply that a rule cannot decode yields no finding. */
#ifndef GATEWAY_ROUTES_FINDINGS_FINDINGS_H
#define GATEWAY_ROUTES_FINDINGS_FINDINGS_H

#include "gateway/routes/admin_client.h"

struct survey;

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
