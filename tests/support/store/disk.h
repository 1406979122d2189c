/* Fault-injecting disk between SQLite and a test's files: disk full, failed or hanging sync, kill and power cut.
 *
 * The files are real, in the test's directory (folder.h). Changes to those whose names begin with "a" are recorded
 * (history.h). The disk observes writes and syncs as SQLite's VFS, names by listing the directory, and directory syncs
 * by interposing fsync and fdatasync. */
#ifndef TESTS_UNIT_STORE_DISK_H
#define TESTS_UNIT_STORE_DISK_H

#include <stdbool.h>
#include <stdint.h>

#include "support/store/history.h"

/* Any thread may set these while stores are open. */
extern struct disk {
    _Atomic bool full;            /* writes that would make a file longer fail */
    _Atomic uint64_t capacity;    /* bytes for all recorded files, which statvfs reports too; 0: unlimited */
    _Atomic bool read_only;       /* files cannot be written or created */
    _Atomic uint32_t sync_fails;  /* number of syncs that fail */
    _Atomic uint32_t write_fails; /* number of writes that fail without effect */
    _Atomic uint32_t any_fails;   /* number of writes, truncations and syncs that fail */
    _Atomic uint32_t spared;      /* number of operations that succeed before the failures begin */
    _Atomic bool journal_hangs;   /* syncs of the journal do not return while this is set */
    _Atomic bool table_hangs;     /* like journal_hangs, for the table file, which a merge writes */
    _Atomic uint32_t hanging;     /* number of threads that wait in a hanging sync */
} disk;

/* Installs the disk as SQLite's default VFS. Call it before opening any store. */
void disk_install(void);

/* Clears all faults and begins a new history, in which the files that exist are synced. No store may be open. */
void disk_reset(void);

/* Records that the program has promised this many saves. */
void disk_promise(size_t saves);

/* Ends the recording until disk_reset or disk_restart, and returns its history, which the caller finishes. */
struct history disk_take_history(void);

/* Like disk_take_history, but discards the history. */
void disk_stop_recording(void);

/* Replaces the files by their state after `count` steps of a history and a crash, and records from there. After a kill,
 * unsynced changes remain unsynced. No store may be open. */
void disk_restart(const struct history *h, size_t count, uint64_t crash);

/* Writes the state that a crash in this moment would leave to files whose names begin with "b" instead of "a". */
void disk_copy_crashed(uint64_t crash);

/* Returns a checksum of the names and contents of the files whose names have this prefix. */
uint64_t disk_checksum(const char *prefix);

#endif
