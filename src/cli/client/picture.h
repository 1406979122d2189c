/* What `mesh top` shows: from two rounds of answers to a text of lines, or to JSON. Pure: answers in, text out.
 *
 * Rates are the differences of two answers of the same node over the time between them. A node that was not in the
 * round before, did not answer then, or has started anew meanwhile, has none. */
#ifndef CLI_CLIENT_PICTURE_H
#define CLI_CLIENT_PICTURE_H

#include <stdio.h>

#include "cli/client/busy.h"
#include "cli/client/view.h"

/* What the nodes answered when they were asked once. The views are of the same nodes in the same order. */
struct answers {
    struct view info, stats, waits, busy, moves;
    mesh_buf capabilities;    /* of the target; empty: it has not answered */
    struct busy_rows busiest; /* made of busy by answers_settle; those worth a place */
};

/* A round of which nothing is known. It stays where it is: a buffer is not moved. */
void answers_init(struct answers *answers);
void answers_fini(struct answers *answers);

/* When all has been answered, once: finds an order for what is busy, near to that of the round before. */
void answers_settle(struct answers *now, const struct answers *before);

/* The places that there are. */
struct size {
    size_t width, height; /* 0: any */
};

/* now: the last round; before: the one before it. Tables without rows are left out. What does not fit is left out:
 * columns from the right, rows of the longest table, and then the text says how many more there are; long texts are
 * cut. colour: headings are bold, and what is a reason to worry is red. The text has at most height lines, each at most
 * width places wide, and each ends in a newline. */
void picture_print(const struct answers *before, const struct answers *now, struct size size, bool colour, FILE *to);

/* All nodes in a line, without a newline: how many there are and are silent, calls a second, processes. */
void picture_print_sum(const struct answers *before, const struct answers *now, FILE *to);

/* The same as an object, with everything there is: {"nodes": [...], "busy": [...], "waiting": [...], "moves": [...],
 * "capabilities": [...]}. */
void picture_print_json(const struct answers *before, const struct answers *now, FILE *to);

/* Events a second in tenths, from two values of a counter; -1: unknown, as for one that has gone back, or on
 * by more than 10^14 a second. */
int64_t picture_rate(uint64_t before, uint64_t before_ns, uint64_t now, uint64_t now_ns);

#endif
