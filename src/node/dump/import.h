/* Internal state of an import, shared by import.c, which reads records into a batch of processes, and import_saves.c,
 * which writes the batch.
 *
 * A process is normally one save, so it is imported whole or not at all. One that is too large for that is imported
 * *in steps*: its state is replaced by STORE_IMPORTING, which no node serves, its rows are deleted and written in
 * several saves, and the last save has the state.
 *
 * Nothing records how far an import has come. Each process is compared with the stored one by a digest of its rows, so
 * a repeated import skips what is done, and replaces only its own placeholders.
 *
 * Tables and tags are written under a new generation (store/tables.h), which also discards the stored ones. Tags are
 * part of the last save, so no query finds a process before it is complete.
 *
 * A process's count of its posts (the mark without a name) is never lowered. Receivers that are not part of the import
 * would take its next posts for duplicates, and drop them. */
#ifndef NODE_DUMP_IMPORT_H
#define NODE_DUMP_IMPORT_H

#include "base/util/siphash.h"
#include "node/dump/dump.h"
#include "node/dump/fingerprints.h"
#include "node/dump/records.h"
#include "node/dump/serving.h"

/* A batch is written when it reaches one of these limits. A process that reaches one alone is imported in steps. */
enum { IMPORT_BATCH_PROCESSES = 4096, IMPORT_BATCH_BYTES = 8 << 20 };
extern uint32_t import_batch_rows; /* the limit on a batch's rows; a variable so that tests can lower it */

/* The most tags that are held back for a process's last save, so that no query finds the process earlier. Further tags
 * are saved like other rows, since a process can collect any number of them over its activations. */
enum { IMPORT_TAGS_HELD = 4096 };

/* Copies of rows. A zeroed list is empty. */
struct import_rows {
    struct store_row *at; /* each row's name.data is one allocation with its name and its value */
    uint32_t count, capacity;
    size_t bytes;
};

/* A summary of a process's stored or given rows, for comparing the two. */
struct import_summary {
    uint64_t digest; /* a hash of all rows except the count of posts, independent of their order */
    uint64_t sent;   /* the process's count of its posts */
};

enum import_action { IMPORT_UNDECIDED, IMPORT_ADD, IMPORT_REPLACE, IMPORT_SKIP };

struct import_process {
    struct store_save save; /* save.of.capability.data is one allocation with all the names */
    uint64_t line;          /* the input line of the process's first record */
    uint64_t version;
    struct import_rows rows;  /* the rows that are not yet written */
    struct import_rows last;  /* the rows for the last save: the state, then the tags and the count of posts */
    uint32_t tag_count;       /* the number of tags in `last` */
    uint64_t generation;      /* the new generation of its tables and tags; 0 until a given or stored row needs one */
    uint64_t post, post_line; /* the highest number among the process's posts, and that post's input line */
    struct import_summary given, stored;
    struct store_version stored_version;
    bool is_placeholder; /* the stored state is STORE_IMPORTING */
    bool in_steps;
    bool has_anchor;      /* the given rows include the anchor */
    uint32_t given_count; /* `rows` begins with this many given rows, sorted; deletions follow */
    enum import_action action;
};

struct import {
    struct store *store; /* NULL in a dry run without a store */
    const mesh_transfer_options *options;
    mesh_transfer_result *result;
    mesh_reason *why;
    struct siphash_key key;
    uint64_t draws; /* the number of random activations and generations drawn so far */
    struct serving serving;
    struct fingerprints seen;
    struct records_space space;

    struct import_process *batch; /* room for IMPORT_BATCH_PROCESSES; only the last process may be incomplete */
    uint32_t count;
    size_t rows, bytes; /* the number of rows in the batch, and their size */
};

/* Appends a copy of a row. Errors: MESH_ENOMEM. */
int import_rows_add(struct import_rows *rows, const struct store_row *row);
void import_rows_truncate(struct import_rows *rows, uint32_t count);
void import_rows_fini(struct import_rows *rows);

/* Whether these numbers of rows and bytes reach the limits of a batch. */
static inline bool import_is_full(size_t rows, size_t bytes)
{
    return rows >= import_batch_rows || bytes >= IMPORT_BATCH_BYTES;
}

/* Whether the row is a process's count of its posts. */
static inline bool import_is_sent(const struct store_row *row)
{
    return row->part == STORE_MARK && row->name.len == 0;
}

/* Whether the row belongs to a generation. */
static inline bool import_has_generation(const struct store_row *row)
{
    return row->part == STORE_TABLE_ROW || row->part == STORE_TAG;
}

/* Chooses the process's new generation if a given or stored row needs one. */
void import_choose_generation(struct import *im, struct import_process *p, const struct store_row *row);

void import_summarize(const struct import *im, const struct store_row *row, struct import_summary *summary);

/* Writes complete processes, and counts them. After import_save_step, a process must be passed alone. */
int import_save_complete(struct import *im, struct import_process *processes, uint32_t count);

/* Writes and frees the rows that were read so far for an incomplete process. From then on, the process is imported in
 * steps. */
int import_save_step(struct import *im, struct import_process *p);

#endif
