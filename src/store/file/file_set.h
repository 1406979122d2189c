/* Inspection of a file store's files before SQLite opens them: do they belong to one moment of one store? It changes no
 * file. file.c describes the stored format. Call sqlite_init first. */
#ifndef STORE_FILE_FILE_SET_H
#define STORE_FILE_FILE_SET_H

#include "store/file/rescue/image.h"
#include "store/reason.h"

/* A version of a database's `store` row. It is all zeros if unreadable, and so are the columns that it lacks. */
struct file_row {
    uint64_t id, merged;
    uint64_t open, next_run; /* the third column: `open` in the table, `next_run` in the journal */
    uint64_t run, stamp, parent;
};

/* The kinds of mismatch between a main file and its side files. */
enum file_fault {
    FILE_CONSISTENT,
    FILE_MAIN_MISSING,
    FILE_MAIN_TRUNCATED, /* the main file ends within a page, which SQLite would fill up with zeros */
    FILE_ROLLBACK_FOREIGN,
    FILE_WAL_DAMAGED,
    FILE_WAL_FOREIGN,
    FILE_WAL_OLDER,
    FILE_WAL_UNRELATED, /* the -wal file continues another version of the main file */
    FILE_WAL_LOST,      /* a checkpoint was interrupted, and the -wal file cannot complete it */
};

struct file_database {
    struct image image;
    uint32_t store_page;     /* the page of the `store` row, which depends on the format */
    bool is_blank;           /* the database is missing, empty or half created */
    bool is_in_transaction;  /* the pages mean nothing until SQLite has rolled back a transaction */
    bool is_unfinished;      /* a checkpoint that has not ended wrote the main file's `store` row */
    bool uses_wal;           /* the header says that the database is in WAL mode */
    struct file_row in_main; /* the `store` row as the main file alone has it */
    struct file_row row;     /* the newest version of the `store` row */
    enum file_fault fault;
};

struct file_set {
    struct file_database table, journal;
    uint64_t first, last; /* numbers of the journal's oldest and newest commit; 0 if there is none, or it is damaged */
    bool has_no_commits;
    bool needs_wal; /* the journal's main file may lack commits (journal.c) */
};

/* Reads the store at `path`, and keeps it from being opened until file_set_close. Returns MESH_ESYSTEM if the store is
 * open, or a file is unreadable. */
int file_set_open(const char *path, struct file_set **result, store_reason *why);
void file_set_close(struct file_set *set);

/* Returns NULL if the files belong together, or if there are none. If one is missing, stale or foreign, fills `problem`
 * and returns the remedy, to be appended to it. */
const char *file_set_verify(const struct file_set *set, store_reason *problem);

/* Returns the commit in a record of the journal, or no bytes if it is damaged. */
mesh_bytes file_set_read_commit(mesh_bytes record, uint64_t number);

#endif
