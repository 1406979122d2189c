/* Read-only image of an SQLite database: its main file, overlaid with the commits of its -wal file.
 *
 * SQLite cannot look at a database without changing it. It rolls back whatever -journal file lies beside it, applies
 * whatever -wal file, and gives up at the first damaged page. An image creates and changes nothing, and any of its
 * files may be missing or damaged. Call sqlite_init first. Not thread-safe. */
#ifndef STORE_FILE_RESCUE_IMAGE_H
#define STORE_FILE_RESCUE_IMAGE_H

#include <limits.h>
#include <stdio.h>

#include "store/file/rescue/btree.h"
#include "store/file/sqlite/wal.h"
#include "store/reason.h"

struct sqlite3_file;

struct image {
    char path[PATH_MAX + 16];     /* the main file's path, with symbolic links resolved, as SQLite does */
    struct sqlite3_file *main;    /* NULL if the file is missing */
    bool is_locked;               /* image_open failed because another connection has an exclusive lock */
    uint32_t main_pages;          /* the number of pages in the main file, including a partial one */
    bool ends_in_page;            /* the main file's last page is partial */
    FILE *wal;                    /* NULL if the file is missing */
    struct wal_index frames;      /* the index of the -wal file; empty if that is missing */
    bool skips_wal;               /* the caller sets it to read the main file alone */
    uint32_t rollback_pages;      /* pages in a -journal file that SQLite would roll back */
    int64_t pages_after_rollback; /* the size to which that rollback would cut the main file; -1 without such a file */
};

/* Opens the files that exist, and holds a shared lock. Returns MESH_ESYSTEM if the database is still locked after
 * wait_ms, or a file is unreadable. Call image_close in any case. A zeroed image may be closed too. */
int image_open(struct image *image, const char *path, int wait_ms, store_reason *why);
void image_close(struct image *image);

/* Reads the newest version of a page, numbered from 1. A page that cannot be read is zeros, and VFS_PAGE_DAMAGED. */
enum vfs_page image_read(const struct image *image, uint32_t number, uint8_t page[VFS_PAGE_BYTES]);

/* Like image_read, for the version of a page at this position in image->frames. */
enum vfs_page image_read_frame(const struct image *image, size_t position, uint8_t page[VFS_PAGE_BYTES]);

/* Returns the whole record of a cell in malloc'ed memory. Returns MESH_EINVAL if a page is missing. May return
 * MESH_ENOMEM. */
int image_read_record(const struct image *image, const struct btree_cell *cell, uint8_t **record);

/* Returns the number of *slots*. Slots number the pages that the files contain without gaps, even if a damaged frame
 * claims a huge page number. */
size_t image_slot_count(const struct image *image);

/* These convert between page numbers and slots. image_slot_of returns SIZE_MAX if the files lack the page. */
size_t image_slot_of(const struct image *image, uint32_t number);
uint32_t image_page_at(const struct image *image, size_t slot);

#endif
