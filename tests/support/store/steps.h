/* Test helpers that use a store as a process does: save a state, wait for the outcome, and load it. */
#ifndef TESTS_UNIT_STORE_STEPS_H
#define TESTS_UNIT_STORE_STEPS_H

#include <semaphore.h>

#include "store/store.h"

/* A save of one state, and its outcome. */
struct store_step {
    struct store_save save; /* must be first */
    struct store_row row;
    char id[16], value[32];
    sem_t done;
    int outcome;
};

/* Opens the store at a path or a URL, and fails the test with the reason if it cannot. */
struct store *step_open_store(const char *address);

/* Returns the store id of a process with the capability "cap" and the module "Mod". */
struct store_id step_id(const char *id);

/* Returns the version after `count` saves by one activation. */
struct store_version step_version(uint64_t count);

/* Enqueues a save that expects step_version(follows). */
void step_begin(struct store *store, struct store_step *step, const char *id, uint64_t follows, const char *value);

/* Waits for the save, and returns its outcome. */
int step_await(struct store_step *step);

/* Saves a state and returns the outcome, by calling step_begin and step_await. */
int step_do(struct store *store, const char *id, uint64_t follows, const char *value);

/* Loads the state of a process, and asserts its value and version. A count of 0 asserts that it has no state. */
void step_assert(struct store *store, const char *id, uint64_t count, const char *value);

/* Enqueues step->save, which the caller has filled. */
void step_begin_save(struct store *store, struct store_step *step);

/* Commits any save, and asserts its outcome. */
void step_save(struct store *store, const struct store_save *save, int outcome);

/* Aborts if an invariant of the store is violated. The functions above call it after each operation. */
void step_check(struct store *store);

#endif
