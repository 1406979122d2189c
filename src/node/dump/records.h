/* Conversion between the rows of a store and the records of an export, which are maps with named members
 * (mesh/transfer.h). Pure functions.
 *
 * A table says for each kind of record where in the row each member is kept (records_kinds.c), and drives both
 * directions. A record is used only if it decodes to exactly its row. Any other row becomes a raw record, so a row of
 * an unknown part or form is moved unchanged. */
#ifndef NODE_DUMP_RECORDS_H
#define NODE_DUMP_RECORDS_H

#include <mesh/term.h>

#include "store/store.h"

struct records_row {
    struct store_id of;
    struct store_row row; /* a state's value has data NULL if the process has none */
    uint64_t version;     /* the count of the process's version, for its state row */
    bool is_raw;          /* set by records_decode if the record has the row's value as raw bytes */
};

/* Buffers that are reused from one record to the next. The struct must not be copied. */
struct records_space {
    mesh_buf name, value, members, key;
};

void records_space_init(struct records_space *space);
void records_space_fini(struct records_space *space);

/* Replaces the content of `record` with the record of a row. Errors: those of mesh_buf_reserve. */
int records_encode(const struct records_row *row, struct records_space *space, mesh_buf *record);

/* Decodes a record, which may be any bytes. The row points into `record` and `space`. Errors: MESH_EBADTERM (*why names
 * the member and what is expected of it), and those of mesh_buf_reserve. */
int records_decode(mesh_term record, struct records_space *space, struct records_row *row, mesh_reason *why);

/* Describes a process for a message, in at most 300 bytes, and returns text->text. */
const char *records_describe(const struct store_id *of, mesh_reason *text);

/* ---- The table of kinds ---- */

/* RECORDS_KEY: the bytes of a table key or a tag's value. The record has the term that they encode, or else a binary.
 */
enum records_type { RECORDS_NUMBER, RECORDS_BOOL, RECORDS_BYTES, RECORDS_TERM, RECORDS_SNAPSHOT, RECORDS_KEY };

/* Where a member is kept. Members of the name or the value follow each other in the order of the table. There a number
 * has 8 big-endian bytes, a bool has one byte, and bytes or a term take the rest, unless `len` or `is_text` is set. */
enum records_place {
    RECORDS_IN_NAME,
    RECORDS_IN_VALUE,
    RECORDS_IN_TUPLE, /* the row's value is a tuple, and the member is its next element */
    RECORDS_IN_DUE,
    RECORDS_IN_PART,
    RECORDS_IN_VERSION,
};

enum records_presence {
    RECORDS_REQUIRED,
    RECORDS_DEFAULTED, /* a missing member is taken as `otherwise`, false, "" or nil */
    RECORDS_OPTIONAL,  /* the row may lack the member */
};

struct records_member {
    const char *name;
    enum records_type type;
    enum records_place place;
    enum records_presence presence;
    uint64_t min, max; /* the bounds of a number, or of the length of bytes; a max of 0 is no limit */
    uint64_t otherwise;
    uint8_t len;  /* if not 0, the fixed length of the bytes, unless they have their default */
    bool is_text; /* the bytes contain no NUL, and are stored with a terminating one */
    bool is_utf8; /* the bytes are UTF-8 without a NUL */
};

enum { RECORDS_MEMBERS_MAX = 24 };

struct records_kind {
    const char *name;
    uint8_t part;
    bool is_raw;
    bool has_no_value; /* the row's value has NULL data */
    /* The row, if this kind has only one possible row; otherwise NULL. */
    const struct store_row *only_row;
    struct records_member members[RECORDS_MEMBERS_MAX + 1]; /* ends with a member that has no name */
};

/* The kinds of records, in the order in which they are tried for a row. The last kind fits a row of any part. */
extern const struct records_kind records_kinds[];
extern const size_t records_kind_count;

#endif
