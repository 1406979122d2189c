/* Damage check and index of an SQLite write-ahead log (-wal file), run before SQLite opens it.
 *
 * SQLite recovers up to the last valid commit and silently drops the rest. That is correct for a commit torn by a power
 * cut, which was never acknowledged. But a flipped bit would drop acknowledged commits (all of them, if it is in the
 * header), and replace newer database pages with older ones.
 *
 * File format: https://www.sqlite.org/fileformat2.html#the_write_ahead_log */
#ifndef STORE_FILE_SQLITE_WAL_H
#define STORE_FILE_SQLITE_WAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum { WAL_FRAME_BYTES = 24 }; /* the size of the header in front of each page */

struct wal_frame {
    uint32_t page;
    bool is_valid;
    uint64_t offset; /* the offset of the page's bytes in the file */
};

struct wal_index {
    struct wal_frame *items; /* the frames, malloc'ed; sorted by page, and for each page oldest first */
    size_t count, capacity;
    bool has_head;
    /* The header or the frame at damage_offset is invalid in a way that an interrupted write cannot explain: a complete
     * commit has one flipped bit, or another commit follows it. */
    bool is_damaged;
    /* Set if a crash could also explain the evidence for is_damaged. A lost write can change the linear checksum as a
     * flipped bit does. And unless the file is emptied after an interrupted commit, that commit's frames may lie behind
     * a later, torn one. */
    bool may_be_torn;
    uint64_t damage_offset; /* the offset of the first invalid frame, even if the file is not damaged */
};

/* Lists the frames of the commits that SQLite would recover. In a damaged file it lists all frames that belong to the
 * file's header, and the caller must verify the data by other means. Returns false if memory is exhausted. */
bool wal_read_index(FILE *file, struct wal_index *index);

/* Sets is_damaged, and lists the frames again. For a caller that detects the loss of commits by other means. Returns
 * false if memory is exhausted. */
bool wal_revise_index(FILE *file, struct wal_index *index, bool is_damaged);

/* Returns the number of frames of the pages up to and including `page`. */
size_t wal_count_up_to(const struct wal_index *index, uint32_t page);

#endif
