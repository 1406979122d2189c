/* Page checksums for the file store's SQLite databases, stored in each page's reserved bytes.
 *
 * SQLite only detects damage that breaks a page's structure. A flipped bit in a key would hide a state, and one in a
 * value would be served. With the checksum, reading such a page fails with SQLITE_IOERR_DATA.
 *
 *     0  4088  SQLite's page
 *  4088  8     SipHash-1-3 of those bytes, keyed with the page's offset, little-endian; 0: no checksum
 *
 * A page has no checksum if another program checkpointed it, as sqlite3 does when it opens a store that was not closed
 * cleanly. That is the only write that SQLite's own tools may make. journal.c removes one checksum on purpose.
 *
 * A main file is inconsistent during a checkpoint, and only its -wal file can complete it. To make the loss of that
 * file detectable, a checkpoint can write pages 1 to 3 with their checksums inverted, and sync them before it writes
 * any other. When all pages are synced, it corrects the checksums. Any program that repeats the checkpoint overwrites
 * these marked pages, because they are in the -wal file.
 *
 * A sync can wait for the large sync of another file on its disk. So the writes of a database can be *paced*: its main
 * and -wal files then pass them to the disk in small parts, and leave little to their syncs. */
#ifndef STORE_FILE_SQLITE_VFS_H
#define STORE_FILE_SQLITE_VFS_H

#include <stdbool.h>
#include <stdint.h>

struct sqlite3_file;

#define VFS_NAME "mesh"

enum { VFS_PAGE_BYTES = 4096, VFS_SUM_BYTES = 8, VFS_MARKED_PAGES = 3, VFS_PACE_BYTES = 512 << 10 };

enum vfs_page {
    VFS_PAGE_INTACT,
    VFS_PAGE_UNCHECKED,  /* the page has no checksum */
    VFS_PAGE_UNFINISHED, /* the page is intact, and marked by a checkpoint that has not ended */
    VFS_PAGE_DAMAGED,
};

/* Verifies a page as it is stored at this offset of a main file. */
enum vfs_page vfs_verify_page(const uint8_t page[VFS_PAGE_BYTES], int64_t offset);

/* Makes the checkpoints of a main file mark pages while they run, and paces that file and the -wal file that is opened
 * afterwards. The file must belong to this VFS. Pacing opens further descriptors, and closing one drops the program's
 * locks on its file. So the program's other connections to the database must be closed before this one. */
void vfs_mark_and_pace(struct sqlite3_file *file);

/* Adds or removes the checksum of a page in a main file of this VFS, without a sync. A torn write leaves either state.
 * Returns an SQLite code. */
int vfs_set_checked(struct sqlite3_file *file, uint32_t number, bool checked);

/* Registers the VFS on top of SQLite's default. Call it once. Returns an SQLite code. */
int vfs_register_checksums(void);

#endif
