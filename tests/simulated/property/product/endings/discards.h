/* The counts of mesh_discard_read, and the promise that each lost state is among them. The test has its own list of
 * the causes that are losses, from docs/reference/stopping.md. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_DISCARDS_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_DISCARDS_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* The discards of one node, since it started. */
struct discard_counts {
    uint64_t lost_states, lost_casts, lost_replies;
    uint64_t conflicts;   /* the lost states whose cause is "conflict" */
    uint64_t last_states; /* the states that have ended with the last node */
    uint64_t casts;       /* the discarded casts, whatever the cause */
};

void discards_begin(void);

/* Reads the counts of a node. For a node that has ended, returns its final counts. */
struct discard_counts discards_of(const struct node *node);
struct discard_counts discards_of_all(void);

static inline uint64_t discards_count_losses(struct discard_counts c)
{
    return c.lost_states + c.lost_casts + c.lost_replies;
}

/* Records that a stop has reported this many changes as unconfirmed, besides its discards. */
void discards_on_report(uint64_t unconfirmed);

/* Reports that a state lacks a change made at changed_ms. The test fails unless a node has counted a lost state since
 * then that no other loss accounts for, or a stop in progress goes on to count one. */
void discards_on_lost_state(const char *name, uint64_t changed_ms);

/* Repeats the check of discards_on_lost_state, which is postponed while a stop is in progress. */
void discards_check_states(void);

bool discards_have_lost_states(uint64_t since_ms);

#endif
