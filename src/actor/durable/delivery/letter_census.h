/* A node's cached count of the letters (letters.h) in its store, for the metrics and the dashboard.
 *
 * A count reads a bounded number of pages, whatever the store holds. All functions are thread-safe. */
#ifndef ACTOR_DURABLE_DELIVERY_LETTER_CENSUS_H
#define ACTOR_DURABLE_DELIVERY_LETTER_CENSUS_H

#include <stdatomic.h>
#include <stdbool.h>

#include <mesh/admin.h>
#include <mesh/term.h>

#include "actor/durable/delivery/letters.h"

enum {
    LETTER_CENSUS_MAX = 10000, /* the count of a kind ends with the page that reaches this many letters */
    LETTER_CENSUS_PAGES = 40,  /* the most pages that the count of a kind reads */
    LETTER_CENSUS_SAMPLE = 50, /* letters of each kind that are kept for display */
};

struct letter_census;

struct letter_census *letter_census_create(void);
void letter_census_destroy(struct letter_census *census);

/* Counts the letters, and blocks. It uses only is_served and node of the query. If *stop is set, it ends early. The
 * previous count then remains, as it does after an error. */
int letter_census_count(struct letter_census *census, struct store *store, struct letters_query query,
                        const _Atomic bool *stop);

/* Fills the counts of *stats and its time, which is 0 before the first count. */
void letter_census_read(struct letter_census *census, mesh_letter_stats *stats);

/* Whether the last count has found the watermark of reminders (watermark.h) in the future. */
bool letter_census_has_future_watermark(struct letter_census *census);

/* Builds %{counted_ms, last_set_ms, failing, post, reminder, dead, letters}. last_set_ms is the watermark.
 * Each kind is %{count, more, oldest_ms}. The letters are as from letters_build, but each payload is shortened text.
 * Errors: MESH_ENOMEM. */
int letter_census_build(struct letter_census *census, mesh_buf *out);

#endif
