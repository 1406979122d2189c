/* A record of all changes to the files of one folder, from which their state after a crash at any step is computed.
 *
 * A kill keeps every change, because the page cache survives. A power cut keeps the synced changes and any subset of
 * the others: of writes, of their sectors, of truncations, and of new and removed names. A sync of a file covers its
 * contents, and a sync of the folder covers names. As on Linux, the writes before a failed sync stay readable, and no
 * later sync saves them. The caller serializes all calls. */
#ifndef TESTS_UNIT_STORE_HISTORY_H
#define TESTS_UNIT_STORE_HISTORY_H

#include <stddef.h>
#include <stdint.h>

enum { HISTORY_NAMES_MAX = 32, HISTORY_NAME_BYTES = 48 };

enum history_kind {
    HISTORY_NAME,        /* `name` now refers to `file`; 0: it is removed */
    HISTORY_WRITE,       /* `len` bytes are written at `offset` */
    HISTORY_TRUNCATE,    /* the file is truncated to `offset` bytes */
    HISTORY_SYNC,        /* `file` is synced */
    HISTORY_FAILED_SYNC, /* a sync of `file` fails */
    HISTORY_FOLDER_SYNC,
    HISTORY_PROMISE, /* no change: the program has promised `offset` saves */
};

struct history_step {
    enum history_kind kind;
    unsigned file; /* identifies the file, like an inode number */
    char name[HISTORY_NAME_BYTES];
    size_t offset, len;
    uint8_t *bytes;
};

struct history {
    struct history_step *steps;
    size_t count, room;
    size_t first; /* earlier steps are the starting state, in which no crash is tried */
};

/* Appends a copy of the step, and of its `len` bytes. */
void history_add(struct history *h, struct history_step step, const void *bytes);
void history_fini(struct history *h);

/* A crash is one of these, or any other number as the seed of a power cut. */
#define HISTORY_KILL UINT64_MAX
#define HISTORY_CUT_ALL UINT64_C(0) /* a power cut that keeps only the synced changes */

/* Calls `found` for each file that exists after `count` steps and a crash. The bytes are valid during the call. */
typedef void (*history_file_fn)(void *context, const char *name, unsigned file, const uint8_t *bytes, size_t len);
void history_replay(const struct history *h, size_t count, uint64_t crash, history_file_fn found, void *context);

/* Returns the number of saves promised within the first `count` steps, or 0. */
size_t history_promised(const struct history *h, size_t count);

#endif
