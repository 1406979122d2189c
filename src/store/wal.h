/* Damage check of an SQLite write-ahead log (-wal file), run before SQLite opens it.
 *
 * SQLite recovers up to the last valid commit and silently drops the rest. That is correct for a commit torn by a power
 * cut, which was never acknowledged. But a flipped bit would drop acknowledged commits (all of them, if it is in the
 * header), and replace newer database pages with older ones.
 *
 * File format: https://www.sqlite.org/fileformat2.html#the_write_ahead_log */
#ifndef STORE_WAL_H
#define STORE_WAL_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Reads the file from its start. Returns true if the header or the frame at *offset is invalid in a way that an
 * interrupted write cannot explain: a complete commit has one flipped bit, or complete commits follow it. A last commit
 * that lacks only a one-bit write is indistinguishable from damage, and counts as damage. */
bool wal_is_damaged(FILE *file, uint64_t *offset);

/* Copies a damaged file with recomputed checksums, so that SQLite reads all its frames, including the damaged ones. The
 * caller must verify the data by other means. Returns false on failure. */
bool wal_repair(FILE *file, FILE *to);

#endif
