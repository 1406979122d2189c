/* The file of `mesh export` and `mesh import`: JSON Lines, with a record (mesh/transfer.h) on each line, in the exact
 * mapping of base/json/convert.h. Two more lines frame the records, so that a reader notices a file that was cut short:
 *
 *     {"kind":"header","format":"mesh-export","version":1}
 *     {"kind":"end","records":2}
 *
 * They have neither a time nor the store's name, so equal stores give equal files. Files may be concatenated. */
#ifndef CLI_CLIENT_EXPORT_FILE_H
#define CLI_CLIENT_EXPORT_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/term.h>

/* ---- Writing ---- */

/* These write the first and the last line of an export. The caller checks the stream for errors. */
void export_file_write_header(FILE *to);
void export_file_write_end(FILE *to, uint64_t records);

/* Writes one record as a line. `line` is a scratch buffer that can be reused. Errors: those of convert_write_exact. */
int export_file_write_record(FILE *to, mesh_term record, mesh_buf *line);

/* ---- Reading ---- */

struct export_reader {
    FILE *from;
    bool edited;       /* the header and the end may be missing, and the count of records wrong */
    uint64_t line;     /* the number of the last line read */
    uint64_t bytes;    /* the bytes read so far */
    uint64_t records;  /* the records read since the last header */
    bool has_content;  /* a line that is not blank has been read */
    bool in_frame;     /* a header has been read, and its end has not */
    bool miscounted;   /* an end line was refused because its count of records is wrong */
    uint64_t cut_line; /* with `edited`: the last line at which an end was found missing, or 0 */
    mesh_buf text, term;
    mesh_reason why; /* the reason for an error, beginning with its line number if it has one; or "" */
};

/* Initializes a reader, which borrows the stream. */
void export_reader_init(struct export_reader *r, FILE *from, bool edited);
void export_reader_fini(struct export_reader *r);

/* A mesh_record_source, whose context is the reader. It accepts any bytes, and holds one line of at most
 * CONVERT_EXACT_MAX_BYTES. Errors, which fill r->why: MESH_EBADTERM, also if the stream cannot be read. */
int export_reader_next(void *context, mesh_term *record, uint64_t *line);

#endif
