/* Byte format of one commit in the file store's journal. Pure functions.
 *
 *     0  8        checksum: SipHash-1-3 of the rest, keyed with the commit number
 *     8  …        the saves, each:
 *          n      capability, module and id, each as a length and its bytes
 *          8      version: activation
 *          n      version: count
 *          10     only if the save names a generation: the bytes 128 and 0, and the generation
 *          n      number of rows, each:
 *             1   part, plus 128 if the row is due; only then:
 *             n   due time, and n: the shard of the process
 *             n   name, as a length and its bytes
 *             n   0 to delete the row, or the value's length plus 1, and its bytes
 *
 * n is an unsigned LEB128 varint of 1 to 10 bytes, as short as possible, so none begins with 128 and 0. Other numbers
 * are little-endian. Formats 1 and 2 had no generations, and format 1 no due rows. */
#ifndef STORE_FILE_RECORD_H
#define STORE_FILE_RECORD_H

#include "store/store.h"

enum { RECORD_HEAD_BYTES = 8 };

size_t record_size(const struct store_save *save);

/* Encodes a save into record_size(save) bytes, and returns their end. */
uint8_t *record_write(uint8_t *to, const struct store_save *save);

/* Writes the checksum into the first RECORD_HEAD_BYTES of a complete commit. */
void record_seal(uint8_t *commit, size_t len, uint64_t number);

bool record_verify_checksum(mesh_bytes commit, uint64_t number);

struct record_reader {
    const uint8_t *at, *end;
    uint16_t shard; /* the shard of the last due row that was read */
    bool bad;       /* the input is malformed; further reads return empty values */
};

/* A decoded save without its rows. It points into the commit. */
struct record_save {
    struct store_id of;
    struct store_version version;
    uint64_t generation; /* 0 if the save names no generation */
    uint64_t row_count;
};

struct record_reader record_begin(mesh_bytes commit);

/* Decodes the next save; returns false at the end or on malformed input. Read all its rows before calling again. */
bool record_next(struct record_reader *reader, struct record_save *save);

struct store_row record_next_row(struct record_reader *reader);

/* Whether all saves and rows of a commit decode. */
bool record_check(mesh_bytes commit);

#endif
