/* Writes and reads the lines of an export: see export_file.h. */
#include "cli/client/export_file.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include <mesh/transfer.h>

#include "base/json/convert.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

#define EXPORT_FILE_FORMAT "mesh-export"
#define EXPORT_FILE_IF_EDITED "; if you have filtered or edited it, add --edited"

/* ---- Writing ---- */

void export_file_write_header(FILE *to)
{
    fprintf(to, "{\"kind\":\"header\",\"format\":\"" EXPORT_FILE_FORMAT "\",\"version\":%d}\n", MESH_RECORD_VERSION);
}

void export_file_write_end(FILE *to, uint64_t records)
{
    fprintf(to, "{\"kind\":\"end\",\"records\":%" PRIu64 "}\n", records);
}

int export_file_write_record(FILE *to, mesh_term record, mesh_buf *line)
{
    mesh_buf_clear(line);
    int rc = convert_write_exact(record, line);
    rc = rc == MESH_OK ? convert_put_raw(line, "\n") : rc;
    if (rc == MESH_OK)
        fwrite(line->data, 1, line->len, to);
    return rc;
}

/* ---- Lines ---- */

void export_reader_init(struct export_reader *r, FILE *from, bool edited)
{
    *r = (struct export_reader){.from = from, .edited = edited};
    mesh_buf_init(&r->text);
    mesh_buf_init(&r->term);
}

void export_reader_fini(struct export_reader *r)
{
    mesh_buf_fini(&r->text);
    mesh_buf_fini(&r->term);
}

static bool export_reader_fail(struct export_reader *r, const char *text)
{
    return reason_fail(&r->why, "line %" PRIu64 ": %s", r->line, text);
}

/* Reads a line without its line feed. *last receives the terminator: a line feed or EOF. */
static bool export_reader_read_line(struct export_reader *r, int *last)
{
    mesh_buf *text = &r->text;
    bool fits = true;
    mesh_buf_clear(text);
    r->line++;
    while (fits && (*last = getc_unlocked(r->from)) != EOF && *last != '\n') {
        fits = text->len <= CONVERT_EXACT_MAX_BYTES && (text->len < text->cap || mesh_buf_reserve(text, 1) == MESH_OK);
        if (fits)
            text->data[text->len++] = (uint8_t)*last;
    }
    r->bytes += text->len + 1;
    if (ferror(r->from))
        return reason_fail(&r->why, "%s", strerror(errno));
    return fits || reason_fail(&r->why, "line %" PRIu64 ": longer than %d MiB, or out of memory", r->line,
                               CONVERT_EXACT_MAX_BYTES >> 20);
}

/* Returns the line without the blanks at its end. */
static mesh_bytes export_reader_trim(const mesh_buf *text)
{
    size_t end = text->len;
    while (end > 0 && (text->data[end - 1] == ' ' || text->data[end - 1] == '\t' || text->data[end - 1] == '\r'))
        end--;
    return (mesh_bytes){text->data, end};
}

/* Returns the hint for an invalid line that is not empty. */
static const char *export_reader_hint_cut(mesh_bytes json, bool is_last)
{
    return is_last && ((const char *)json.data)[json.len - 1] != '}' ? "; the input seems to be cut short" : "";
}

static bool export_reader_parse(struct export_reader *r, mesh_bytes json, bool is_last)
{
    static const char position[] = CONVERT_LINE("1");
    const char *text = json.data;
    mesh_reason why;
    if (text[0] == '[' || (json.len == 1 && text[0] == '{' && !is_last))
        return export_reader_fail(r, "expected JSON Lines, with one whole object on each line, as from jq -c");
    if (convert_read_exact(json, &r->term, &why) == MESH_OK)
        return true;
    if (memmem(text, json.len, "}\r{", 3) != NULL)
        return export_reader_fail(r, "the lines end with a carriage return alone: convert them with tr '\\r' '\\n'");
    const bool has_column = strncmp(why.text, position, strlen(position)) == 0;
    return reason_fail(&r->why, "line %" PRIu64 "%s %s%s", r->line, has_column ? "," : ":",
                       why.text + (has_column ? strlen(position) : 0), export_reader_hint_cut(json, is_last));
}

/* ---- The frame ---- */

static bool export_reader_has_size(mesh_term map, uint32_t size)
{
    mesh_reader reader = mesh_reader_of(map);
    uint32_t pairs;
    return mesh_read_map(&reader, &pairs) == MESH_OK && pairs == size;
}

/* The version is judged first, because a newer header may have other members. */
static bool export_reader_on_header(struct export_reader *r, mesh_term header)
{
    uint64_t version = 0;
    const bool ours = mesh_match(header, "%{format: \"" EXPORT_FILE_FORMAT "\", version: ~u}", &version) == MESH_OK;
    if (ours && version > MESH_RECORD_VERSION)
        return reason_fail(&r->why,
                           "line %" PRIu64 ": the export has version %" PRIu64
                           ", and this program reads version %d: use a newer Mesh",
                           r->line, version, MESH_RECORD_VERSION);
    if (!ours || version == 0 || !export_reader_has_size(header, 3))
        return export_reader_fail(r, "expected a header with only \"kind\", \"format\":\"" EXPORT_FILE_FORMAT
                                     "\" and a whole number as \"version\"");
    if (r->in_frame && !r->edited)
        return export_reader_fail(r, "the export before this header is cut short" EXPORT_FILE_IF_EDITED);
    if (r->in_frame)
        r->cut_line = r->line;
    r->in_frame = true;
    r->records = 0;
    return true;
}

static bool export_reader_on_end(struct export_reader *r, mesh_term end)
{
    uint64_t records;
    if (mesh_match(end, "%{records: ~u}", &records) != MESH_OK || !export_reader_has_size(end, 2))
        return export_reader_fail(r, "expected an end with only \"kind\" and the number of \"records\"");
    r->in_frame = false;
    r->miscounted = !r->edited && records != r->records;
    return !r->miscounted || reason_fail(&r->why,
                                         "line %" PRIu64 ": the export had %" PRIu64
                                         " records, but the input has %" PRIu64 "" EXPORT_FILE_IF_EDITED,
                                         r->line, records, r->records);
}

/* Sets *record unless the line belongs to the frame. */
static bool export_reader_on_line(struct export_reader *r, mesh_term *record)
{
    const mesh_term term = mesh_buf_term(&r->term);
    if (mesh_match(term, "%{kind: \"header\"}") == MESH_OK)
        return export_reader_on_header(r, term);
    if (!r->in_frame && !r->edited)
        return export_reader_fail(r, "expected the header of an export" EXPORT_FILE_IF_EDITED);
    if (mesh_match(term, "%{kind: \"end\"}") == MESH_OK)
        return export_reader_on_end(r, term);
    r->records++;
    *record = term;
    return true;
}

static bool export_reader_on_eof(struct export_reader *r, uint64_t last_line)
{
    if (!r->has_content)
        return reason_fail(&r->why, "the input is empty");
    if (r->in_frame)
        r->cut_line = last_line;
    return !r->in_frame || r->edited ||
           reason_fail(&r->why,
                       "line %" PRIu64 ": the input is cut short: its \"end\" line is missing" EXPORT_FILE_IF_EDITED,
                       last_line);
}

int export_reader_next(void *context, mesh_term *record, uint64_t *line)
{
    struct export_reader *r = context;
    const uint64_t last_line = r->line;
    bool ok = true;
    *record = (mesh_term){0};
    while (ok && record->len == 0 && !feof(r->from)) {
        int last = EOF;
        ok = export_reader_read_line(r, &last);
        mesh_bytes json = export_reader_trim(&r->text);
        if (ok && !utf8_take_text(&json, NULL)) /* any line may begin a file, since files may be concatenated */
            ok = reason_fail(&r->why, "line %" PRIu64 ": " UTF8_REFUSAL "%s", r->line,
                             export_reader_hint_cut(json, last == EOF && r->has_content));
        if (ok && json.len > 0) {
            r->has_content = true;
            ok = export_reader_parse(r, json, last == EOF) && export_reader_on_line(r, record);
        }
    }
    *line = r->line;
    ok = ok && (record->len > 0 || export_reader_on_eof(r, last_line > 0 ? last_line : 1));
    return ok ? MESH_OK : MESH_EBADTERM;
}
