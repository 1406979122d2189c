/* Renderer for `mesh top`: formats two consecutive samples of a cluster as text or JSON. Does no network I/O.
 *
 * A rate is the difference between two replies of one node, divided by the time between them. A node has no rates if it
 * was absent or silent in the previous sample, or has restarted since. */
#ifndef CLI_CLIENT_TOP_RENDER_H
#define CLI_CLIENT_TOP_RENDER_H

#include <stdio.h>

#include "cli/client/busy.h"
#include "cli/text/screen.h"
#include "gateway/routes/findings/findings.h"
#include "gateway/routes/findings/survey.h"

/* The replies from one round of queries. All views list the same nodes in the same order. */
struct top_sample {
    struct survey survey;
    struct view moves;
    mesh_buf findings;        /* set by top_sample_finish */
    mesh_buf capabilities;    /* the target's reply; empty if there was none */
    struct busy_rows busiest; /* the significant rows of `busy`; set by top_sample_finish */
};

/* Initializes an empty sample. It contains a mesh_buf, so it must not be moved afterwards. */
void top_sample_init(struct top_sample *sample);
void top_sample_fini(struct top_sample *sample);

/* Derives the findings, and sorts the busy processes close to the previous order. Call it once, after all replies have
 * arrived. */
void top_sample_finish(struct top_sample *now, const struct top_sample *before);

/* Prints at most size.height newline-terminated lines of at most size.width cells, omitting empty tables. To fit, it
 * drops columns from the right, truncates long strings, and replaces rows of the longest table with a count. `colour`
 * enables bold headings and red warnings. */
void render_text(const struct top_sample *before, const struct top_sample *now, struct size size, bool colour,
                 FILE *to);

/* Prints the cluster's totals without a newline: nodes, unresponsive nodes, calls per second and processes. */
void render_summary(const struct top_sample *before, const struct top_sample *now, FILE *to);

/* Prints all data as one object, with the arrays nodes, most_called, slowest, busy, waiting, moves and capabilities. */
void render_json(const struct top_sample *before, const struct top_sample *now, FILE *to);

/* Returns a counter's rate in tenths per second, or -1 if it decreased or grew by more than 10^14 per second. */
int64_t render_rate(uint64_t before, uint64_t before_ns, uint64_t now, uint64_t now_ns);

#define LATENCY_NONE UINT64_MAX

/* Returns a latency percentile (1 to 99) in ns for the calls between two cumulative histograms, or LATENCY_NONE if
 * there were none. Both are call_times of src/node/admin/functions.h; an empty or malformed term counts as no calls. */
uint64_t render_latency(mesh_term before, mesh_term now, unsigned percent);

#endif
