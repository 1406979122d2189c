/* Fuzz target for the reader of field tables, and for that of the arguments of typed methods. The input is read as a
 * term, even if it is malformed, and as text. A refusal must have a reason and change nothing, and whatever is read
 * from a valid term must be written and read again unchanged. A plan must give the same results as the general code. */
#include <stdlib.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"
#include "fuzz/fuzz.h"
#include "simulated/property/term/agree.h"
#include "simulated/property/term/sample.h"

/* ---- The members that are copied, fixed arrays and lists ---- */

struct entry {
    const char *key;
    int16_t rank;
    mesh_term rest;
};
MESH_FIELDS(entry, key, (MESH_DEFAULT, key, "none"), rank, (MESH_RENAMED, "level"), (MESH_REST, rest));
MESH_LIST(entries, struct entry);
MESH_LIST(words, const char *);
MESH_LIST(numbers, int32_t);
MESH_LIST(matrix, struct numbers);
MESH_LIST(terms, mesh_term);

struct copied {
    const char *text, *pair[2];
    mesh_bytes blob;
    mesh_term any;
    uint8_t board[3];
    struct entry entry, ends[2];
    struct entries entries;
    struct words words;
    struct matrix matrix;
    struct terms terms;
};
MESH_FIELDS(copied, text, pair, blob, any, board, (struct entry, entry), (struct entry, ends),
            (struct entries, entries), (struct words, words), (struct matrix, matrix), (struct terms, terms));

// clang-format off
MESH_METHODS(copied, "Copied",
             (void, none, (void)),
             (void, scalars, (int8_t, uint32_t, int64_t, uint64_t, float, double, bool)),
             (void, views, (const char *, mesh_bytes, mesh_term)),
             (void, whole, (struct copied)),
             (void, lists, (struct numbers, struct entries)),
             (void, event, (mesh_client, struct entry)));
// clang-format on

static void require(bool condition)
{
    if (!condition)
        abort();
}

/* ---- Structs ---- */

static void read_and_write(mesh_term term, bool is_valid, const mesh_field *fields)
{
    const size_t size = fields_size(fields);
    void *object = calloc(2, size); /* the second half stays zero */
    const mesh_arg value = mesh_struct(fields, object);
    mesh_reason why = {""};
    LOCAL_BUF(first);
    LOCAL_BUF(second);
    require(object != NULL);
    if (mesh_struct_read(term, value, &why) != MESH_OK) {
        require(why.text[0] != '\0' && memcmp(object, (char *)object + size, size) == 0);
    } else if (is_valid) {
        require(mesh_struct_build(&first, value, NULL) == MESH_OK);
        require(mesh_term_check(first.data, first.len, NULL, NULL) == MESH_OK);
        require(mesh_match(mesh_buf_term(&first), "~m", value) == MESH_OK);
        require(mesh_build(&second, "~m", value) == MESH_OK);
        require(mesh_term_equal(mesh_buf_term(&first), mesh_buf_term(&second)));
    }
    mesh_struct_free(value);
    free(object);
}

/* ---- Messages ---- */

/* Returns the frame of a message, or NULL if it is refused. */
static mesh_frame_ *read_message(mesh_term term, enum fields_source source, struct arena **memory)
{
    struct method_message message;
    struct fields_input in = {.source = source, .memory = memory};
    mesh_reason why = {""};
    const mesh_method *method =
        method_open_message(term, true, &message) ? method_find(copied_methods_, message.name) : NULL;
    if (method == NULL)
        return NULL;
    const mesh_typed_method_ *type = method_type_of(method);
    mesh_frame_ *frame = arena_must_allocate(memory, type->frame_size);
    *frame = (mesh_frame_){.method = type};
    if (method_read_arguments(type->parameters, &message, &in, frame, &why) == MESH_OK)
        return frame;
    require(why.text[0] != '\0');
    return NULL;
}

/* Writes the message of a frame, and requires it to equal `expected`, unless that is NULL. */
static void write_message(const mesh_frame_ *frame, mesh_buf *out, const mesh_buf *expected)
{
    struct fields_fault fault;
    require(frame != NULL && method_write_message(frame, out, &fault) == MESH_OK);
    require(mesh_term_check(out->data, out->len, NULL, NULL) == MESH_OK);
    require(expected == NULL || mesh_term_equal(mesh_buf_term(out), mesh_buf_term(expected)));
}

/* Each argument that has pointers must survive a copy into a block of exactly its measured size. */
static void relocate_arguments(mesh_frame_ *frame, const mesh_field *row, const mesh_buf *expected)
{
    LOCAL_BUF(written);
    if (row->kind == MESH_FIELD_END_) {
        write_message(frame, &written, expected);
        return;
    }
    void *at = (char *)frame + row->offset;
    const size_t size = (fields_row_pointers(row) & FIELDS_COPIED) != 0 ? fields_measure(row, at) : 0;
    uint8_t *block = size > 0 ? malloc(size) : NULL;
    if (block != NULL)
        fields_relocate(row, at, block, size);
    relocate_arguments(frame, row + 1, expected);
    free(block);
}

static void read_and_write_message(mesh_term term, bool is_valid, enum fields_source source)
{
    struct arena *memory = NULL;
    LOCAL_BUF(first);
    LOCAL_BUF(second);
    mesh_frame_ *frame = read_message(term, source, &memory);
    if (frame != NULL && is_valid) {
        write_message(frame, &first, NULL);
        write_message(read_message(mesh_buf_term(&first), source, &memory), &second, &first);
        relocate_arguments(frame, frame->method->parameters, &first);
    }
    arena_free(memory);
}

static void try_all(mesh_term term, bool is_valid)
{
    for (enum fields_source source = FIELDS_MESSAGE; source <= FIELDS_REPLY; source++)
        require(agree_on_reading(sample_fields, term, source, &(size_t){0}) &&
                agree_on_reading(copied_fields, term, source, &(size_t){0}));
    read_and_write(term, is_valid, sample_fields);
    read_and_write(term, is_valid, copied_fields);
    read_and_write_message(term, is_valid, FIELDS_ARGUMENT);
    read_and_write_message(term, is_valid, FIELDS_PAYLOAD);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    LOCAL_BUF(parsed);
    try_all((mesh_term){data, size, NULL}, mesh_term_check(data, size, NULL, NULL) == MESH_OK);
    if (mesh_parse((const char *)data, size, &parsed, NULL) == MESH_OK)
        try_all(mesh_buf_term(&parsed), true);
    return 0;
}
