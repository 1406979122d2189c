/* The fetches of the product test: their model, and the checks of their messages and rows. provider.h plays the server.
 *
 * A process has a few names for fetches. The pending ones of a durable process are part of its version, so an undone or
 * unsaved step takes them back. Those of any other process belong to its activation. */
#ifndef TESTS_PROPERTY_PRODUCT_FETCHES_FETCHES_H
#define TESTS_PROPERTY_PRODUCT_FETCHES_FETCHES_H

#include "simulated/property/product/actions.h"

struct letter_dead;
struct memory_process;
struct store_row;

enum { FETCHES_BUDGET = 200 };

/* The script and the counts of the handler for one kind of message about a fetch. */
struct handler {
    struct script script;
    uint32_t runs, failures;
};

struct fetch {
    uint32_t number;
    int process;
    uint32_t origin; /* the version that has started the fetch */
    uint32_t name;
    mesh_fetch_stream stream;
    uint32_t attempts, events; /* the maximum number of attempts, and the number of events in a complete stream */
    bool is_absolute;
    bool is_signed; /* A handler adds a signature header to each attempt. */
    struct handler outcome, attempt;

    char key[33];
    uint32_t claims; /* the number of attempts in the fetch's saved row */
    bool is_stored;
    bool is_claimed;        /* The saved row says that the last attempt may be in progress. */
    uint32_t sends;         /* the number of requests that the provider has seen */
    uint64_t not_before_ms; /* the earliest time for the next request, according to Retry-After */
    /* The bounds of the time until which the status 409 is retried. They are 0 if that status is final. */
    uint64_t conflicts_at_least_ms, conflicts_at_most_ms;
    uint32_t outcomes;
    uint32_t deaths_before; /* the number of nodes that had died before the fetch started */
    bool is_given_up;
};

void fetches_begin(void);
struct fetch *fetch_at(uint32_t number);

/* The actions of scripts that start and cancel a fetch. */
int fetches_start(struct script_step *s);
int fetches_cancel(struct script_step *s);

/* Returns the fetch that a message is about, or NULL. */
struct fetch *fetches_subject_of(mesh_term message);

/* Checks a message about a fetch, and applies it to the model. Call step_change first. */
void fetches_on_message(const struct script_step *s, struct fetch *f, mesh_term message);

/* Sets the header of the attempt that this message announces. */
void fetches_sign(const struct script_step *s, mesh_term message);

/* Call these when an activation begins and when it ends. */
void fetches_on_start(const struct script_step *s);
void fetches_on_terminate(int process, int node, mesh_term reason);

/* Checks that the process and the model agree on the pending names. */
void fetches_check_names(const struct script_step *s);

void fetches_on_commit(const struct version *v);
void fetches_on_dead_letter(struct fetch *f, const struct letter_dead *dead);

/* Checks that a fetch that only waits is not saved again. Call it for each written row, before fetches_check_rows. */
void fetches_on_write(int node, const struct store_row *row);

/* Checks that the stored fetches are those of the version that the node has saved. stored may be NULL. */
void fetches_check_rows(int process, int node, const struct memory_process *stored);

/* Returns a saved fetch that has no outcome yet, or NULL. */
const struct fetch *fetches_find_pending(void);

#endif
