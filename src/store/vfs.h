/* Page checksums for the file store's SQLite databases, stored in each page's reserved bytes.
 *
 * SQLite only detects damage that breaks a page's structure. A flipped bit in a key would hide a state, and one in a
 * value would be served. With the checksum, reading such a page fails with SQLITE_IOERR_DATA.
 *
 *     0  4088  SQLite's page
 *  4088  8     SipHash-1-3 of those bytes, keyed with the page's offset, little-endian; 0: no checksum
 *
 * A page has no checksum if another program checkpointed it, as sqlite3 does when it opens a store that was not closed
 * cleanly. That is the only write that SQLite's own tools may make. */
#ifndef STORE_VFS_H
#define STORE_VFS_H

#define VFS_NAME "mesh"

enum { VFS_PAGE_BYTES = 4096, VFS_SUM_BYTES = 8 };

/* Registers the VFS on top of SQLite's default. Call it once. Returns an SQLite code. */
int vfs_register_checksums(void);

#endif
