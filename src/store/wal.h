/* The -wal file of SQLite, after a crash: whether something in it is damaged.
 *
 * SQLite goes on from the last commit that is whole, and says nothing of what follows it. That is right when the power
 * failed while the last commit was written, since nobody was told of that one. But when a bit has changed, that
 * commit and those behind it are lost, although they were confirmed, or all if it was in the head; and pages that are
 * newer in the database get older ones from here. So this is looked at before SQLite does.
 *
 * The form of the file is SQLite's (https://www.sqlite.org/fileformat2.html#the_write_ahead_log). */
#ifndef STORE_WAL_H
#define STORE_WAL_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Reads a file from its beginning. True: its head is damaged, or a frame, at *offset, and that is not what an
 * interrupted write leaves: one bit of a complete commit is wrong, or behind it stand commits that are whole, and so
 * were there before the last one was written. A last commit that lacks only a write of one changed bit cannot be told
 * from a damaged one, and counts as that. */
bool wal_is_damaged(FILE *file, uint64_t *offset);

/* Writes a damaged file anew, with sums that fit all its frames, so that SQLite reads what stands behind the damage,
 * and what is damaged, too: whoever uses it has sums of its own. False: it cannot be written. */
bool wal_mend(FILE *file, FILE *to);

#endif
