/* A fixed sequence of saves for tests of the file store on the disk of disk.h. It drives the engine directly and waits
 * for each merge, so that the order of writes and syncs is the same each time. One process has a table and a tag,
 * and deletes a range and a generation in turn, which takes sweeps. */
#ifndef TESTS_UNIT_STORE_WORKLOAD_H
#define TESTS_UNIT_STORE_WORKLOAD_H

#include "store/file/file.h"
#include "support/store/history.h"

enum { IDS = 3, VALUE_BYTES = 700, SAVES_PER_MERGE = 4, TRIES = 3 };

extern char story[256];    /* a description of the faults injected so far, for failure messages */
extern bool has_old_saves; /* the store began as one of those in tests/support/vectors */
/* An existing store is opened without an upgrade, as by a command, and its processes use no tables. */
extern bool keeps_format;
extern size_t forked_at; /* saves from this number on have other values */

/* The setup function for cmocka. */
int set_up(void **state);

/* Returns a random number. SEED=n changes the sequence. */
uint64_t draw(void);

/* Opens a store, and tries again if an injected fault makes that fail. */
struct file *open_store(const char *name);

void await_merge(struct file *f);

/*
 * Commit the n-th save with up to TRIES attempts, and record in the disk's history that it was confirmed. save_nth
 * asserts that this succeeds.
 */
int try_save_nth(struct file *f, size_t n, store_reason *why);
void save_nth(struct file *f, size_t n);

/* Checks that the store has the first saves without a gap, and at least `promised` of them. Returns their number. */
size_t count_saves(struct file *f, size_t promised);

/*
 * Returns false if this test case has already asked about a store with exactly these files and this number of promised
 * saves. Many crashes leave the same bytes, which the caller then need not check again.
 */
bool is_new_image(const char *name, size_t promised);

/*
 * Opens a.db, checks that it has the `promised` saves, adds `saves` more, and closes it. Returns the history of the
 * disk.
 */
struct history run(size_t promised, size_t saves);

/* Does what `sqlite3 NAME 'PRAGMA integrity_check'` does, if the file exists. */
void check_integrity(const char *name);

#endif
