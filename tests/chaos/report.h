/* Result of a chaos scenario: the verdict on its guarantees, printed as a JSON line or in a table. */
#ifndef CHAOS_REPORT_H
#define CHAOS_REPORT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/error.h>

#include "scenarios.h"

enum { REPORT_BROKEN_SIZE = 1024 };

/* Mirrors enum mesh_error, so that REPORT_ERRORS is the number of error codes. */
enum report_error {
    REPORT_OK,
#define REPORT_ERROR(name, text) REPORT_##name,
    MESH_ERRORS(REPORT_ERROR)
#undef REPORT_ERROR
        REPORT_ERRORS
};

struct report {
    const struct scenario *scenario;
    bool played;
    uint32_t workers; /* workers per node */
    uint64_t calls, failed[REPORT_ERRORS], failed_all;
    uint64_t unanswered; /* calls without an outcome */
    uint64_t missing;    /* acknowledged updates that were lost; counted only if the scenario forbids that */
    uint64_t doubled, stale, excess, contradictions, disagreements, late;
    uint64_t false_refusals;
    /* Each of these is counted only if the scenario forbids it. */
    uint64_t unlinearizable, overtaken, below_saved, superseded, stuck;
    uint64_t casts, direct;            /* casts that were handled, and direct calls that were answered */
    uint64_t faults;                   /* programs that ended by themselves */
    uint64_t repeats, changed_replies; /* answered repeats of a key, and those whose reply differed */
    uint64_t posts, failed_audits;
    uint64_t tags, wrong_tags;
    struct tally_faults tallies;
    bool wrong_data; /* a durable process has lost, doubled or gone back on an update */
    struct event_count events[RUN_EVENT_KINDS_MAX];
    size_t event_kinds;
    struct moves moves;
    size_t outages;                      /* the number of outages measured */
    double outage_ms_p50, outage_ms_p99; /* 0 if no outage was measured */
    double doubled_ms;                   /* how long after a fault duplicate processes still existed, or 0 */
    double stall_ms;                     /* the longest time in which this machine did not let the callers run */
    char broken[REPORT_BROKEN_SIZE];     /* a description of the violated guarantees, or "" */
};

/* Completes the history and fills the report. Call it after the load has ended. `played` is scenario_play's result. */
void report_make(struct report *p, const struct scenario *s, struct run *r, bool played);

/* Writes the changes of the cluster, and the first calls that failed or were late, to the run's FOLDER/story.tsv. */
void report_write_timeline(const struct run *r);

/* If the load has keys and posts, writes every call with its answer to FOLDER/calls.tsv. Call it before report_make,
 * which merges the repeats of a key. */
void report_write_calls(const struct run *r);

/* Prints the report as a JSON object on one line. */
void report_json(const struct report *p, FILE *to);

/* Prints a table of all reports, a table of events for each report that has any, and the violated guarantees. */
void report_table(const struct report *reports, size_t count, FILE *to);

#endif
