/* A field table describes a struct's members. This file checks tables, sets and frees members, and formats errors. */
#include "base/term/fields/fields.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/fields/memory.h"
#include "base/term/fields/plan.h"
#include "base/util/hot_path.h"
#include "base/util/reason.h"

/* ---- Faults ---- */

int fields_fail(struct fields_fault *fault, int error, const char *format, ...)
{
    REASON_FORMAT(fault->text, format);
    fault->path[0] = '\0';
    return error;
}

int fields_fail_in(struct fields_fault *fault, int error, const char *name)
{
    char path[sizeof fault->path];
    const char *dot = fault->path[0] == '\0' || fault->path[0] == '[' ? "" : ".";
    if (snprintf(path, sizeof path, "%s%s%s", name, dot, fault->path) >= 0) /* a path that is too long is truncated */
        memcpy(fault->path, path, strlen(path) + 1);
    return error;
}

int fields_fail_at(struct fields_fault *fault, int error, size_t index)
{
    char step[24];
    (void)snprintf(step, sizeof step, "[%zu]", index);
    return fields_fail_in(fault, error, step);
}

int fields_explain(const struct fields_fault *fault, int error, mesh_reason *why)
{
    if (error != MESH_OK && why != NULL && fault->path[0] != '\0')
        reason_fail(why, "field %s: %s", fault->path, fault->text);
    else if (error != MESH_OK && why != NULL)
        reason_fail(why, "%s", fault->text);
    return error;
}

/* ---- Rows ---- */

size_t fields_size(const mesh_field *fields)
{
    const mesh_field *row = fields;
    while (row->kind != MESH_FIELD_END_ && row->owner_size == 0)
        row++;
    return row->owner_size;
}

/* Returns the table's first row of a kind, or NULL. MESH_FIELD_END_ finds the row that ends the table. */
static const mesh_field *fields_row_of_kind(const mesh_field *fields, enum mesh_field_kind kind)
{
    const mesh_field *row = fields;
    while (row->kind != MESH_FIELD_END_ && row->kind != kind)
        row++;
    return row->kind == kind ? row : NULL;
}

const char *fields_tag(const mesh_field *fields)
{
    return fields_row_of_kind(fields, MESH_FIELD_END_)->name;
}

mesh_field fields_unsaved_value(const mesh_field *row)
{
    const mesh_field *table = row->details != NULL ? *(const mesh_field *const *)row->details : NULL;
    const uint32_t code = row->name_count; /* see MESH_COPIED_CODE_ */
    if (table != NULL)
        return (mesh_field){.kind = MESH_FIELD_STRUCT_, .size = (uint32_t)fields_size(table), .details = table};
    return (mesh_field){.kind = (uint8_t)(code % 256), .size = code < 256 ? row->size : code / 256};
}

static OFF_PATH unsigned fields_unsaved_pointers(const mesh_field *row)
{
    const mesh_field value = fields_unsaved_value(row);
    const unsigned found = fields_row_pointers(&value);
    return (found & (FIELDS_IN_LIST | FIELDS_OPAQUE)) | ((found & FIELDS_KEPT) != 0 ? FIELDS_CACHED : 0);
}

unsigned fields_row_pointers(const mesh_field *row)
{
    static const uint8_t of_kind[MESH_FIELD_LIST_] = {
        [MESH_FIELD_STRING_] = FIELDS_OWNED,   [MESH_FIELD_TERM_] = FIELDS_OWNED,  [MESH_FIELD_REST_] = FIELDS_OWNED,
        [MESH_FIELD_UNSAVED_] = FIELDS_OPAQUE, [MESH_FIELD_TEXT_] = FIELDS_COPIED, [MESH_FIELD_BYTES_] = FIELDS_COPIED,
        [MESH_FIELD_VIEW_] = FIELDS_COPIED};
    if (row->kind == MESH_FIELD_STRUCT_)
        return fields_pointers(row->details);
    if (row->count_kind != MESH_FIELD_VIEW_)
        return of_kind[row->kind];
    return row->kind == MESH_FIELD_UNSAVED_ ? fields_unsaved_pointers(row) : FIELDS_COPIED;
}

unsigned fields_pointers(const mesh_field *fields)
{
    unsigned found = fields_is_list(fields) ? FIELDS_COPIED | FIELDS_IN_LIST : 0;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        found |= fields_row_pointers(row);
    return found;
}

static bool fields_has_key(const mesh_field *row)
{
    return row->kind != MESH_FIELD_END_ && row->name != NULL && row->kind != MESH_FIELD_REST_ &&
           row->kind != MESH_FIELD_DEFAULT_ && row->kind != MESH_FIELD_UNSAVED_;
}

bool fields_save_something(const mesh_field *fields)
{
    while (fields->kind != MESH_FIELD_END_ && fields->kind != MESH_FIELD_REST_ && !fields_has_key(fields))
        fields++;
    return fields->kind != MESH_FIELD_END_;
}

bool fields_is_named(const mesh_field *row, mesh_bytes name)
{
    return fields_has_key(row) && strlen(row->name) == name.len && memcmp(row->name, name.data, name.len) == 0;
}

bool fields_read_name(mesh_reader *r, mesh_bytes *name)
{
    return mesh_read_atom(r, name) == MESH_OK || mesh_read_binary(r, name) == MESH_OK;
}

/* Copies into the low bytes of the value, which works because both supported architectures are little-endian. */
uint64_t fields_load(const void *at, size_t size, bool is_signed)
{
    const uint64_t sign = is_signed ? UINT64_C(1) << (8 * size - 1) : 0;
    uint64_t value = 0;
    memcpy(&value, at, size);
    return (value ^ sign) - sign;
}

void fields_store(void *at, size_t size, uint64_t value)
{
    memcpy(at, &value, size);
}

uint64_t fields_count(const mesh_field *row, const void *object)
{
    return fields_load((const char *)object + row->count_offset, row->count_size, row->count_kind == MESH_FIELD_INT_);
}

char *fields_values(const mesh_field *row, const void *object, uint64_t *count)
{
    if (fields_is_list(row)) {
        *count = ((const struct fields_list *)object)->count;
        return ((const struct fields_list *)object)->items;
    }
    *count = row->count_size != 0 ? fields_count(row, object) : row->capacity != 0 ? row->capacity : 1;
    return (char *)object + row->offset;
}

/* Returns the row of the scalar member at this offset, or NULL. It searches nested structs, but not arrays. */
static const mesh_field *fields_scalar_at(const mesh_field *fields, size_t offset)
{
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (!fields_is_member(row) || fields_is_array(row) || offset - row->offset >= row->size)
            continue;
        if (row->kind == MESH_FIELD_STRUCT_)
            return fields_scalar_at(row->details, offset - row->offset);
        return offset == row->offset ? row : NULL;
    }
    return NULL;
}

/* ---- Validation ---- */

/* Returns a text that says why a row is invalid, or NULL if it is valid. Does not check the row's nested table. */
static const char *fields_row_problem(const mesh_field *fields, const mesh_field *row, size_t size)
{
    if (row - fields == MESH_FIELDS_MAX_ROWS)
        return "the table has too many rows, or does not end with {0}";
    if (row->kind > MESH_FIELD_REQUESTER_ || (row->name == NULL && row->kind != MESH_FIELD_CONVERT_))
        return "the row is invalid, or the table does not end with {0}";
    if ((row->kind <= MESH_FIELD_DEFAULT_ || row->kind >= MESH_FIELD_UNSAVED_) && row->owner_size != size)
        return "the table is for another struct";
    if (row->kind == MESH_FIELD_RENAMED_ &&
        (row == fields || !(fields_is_member(row - 1) || row[-1].kind == MESH_FIELD_RENAMED_)))
        return "MESH_RENAMED must follow the row of its member";
    if (row->kind >= MESH_FIELD_CLIENT_)
        return "a client lasts only for its message: keep its id or its subject";
    if (row->kind == MESH_FIELD_CONVERT_ && row->convert == NULL)
        return "MESH_CONVERT needs a function";
    if (row->kind == MESH_FIELD_REST_ && row != fields_row_of_kind(fields, MESH_FIELD_REST_))
        return "the table has two MESH_REST rows";
    const unsigned count_bits = 8u * row->count_size - (row->count_kind == MESH_FIELD_INT_);
    if (row->count_size != 0 && count_bits < 32 && row->capacity >> count_bits != 0)
        return "the type of the count is too small for the array";
    return NULL;
}

/* Whether an earlier row of the table has this row's name. A MESH_CONVERT row may share its name with a member. */
static bool fields_repeats_name(const mesh_field *fields, const mesh_field *row)
{
    for (const mesh_field *other = fields; other < row && fields_has_key(row); other++)
        if (fields_is_named(other, mesh_str(row->name)) &&
            (other->kind == MESH_FIELD_CONVERT_) == (row->kind == MESH_FIELD_CONVERT_))
            return true;
    return false;
}

/* Checks a row's reference to another member (an array's count, or a MESH_DEFAULT). Returns an error text, or NULL. */
static const char *fields_reference_problem(const mesh_field *fields, const mesh_field *row)
{
    if (row->count_size != 0 && fields_scalar_at(fields, row->count_offset) != NULL)
        return "the count must not have a row of its own";
    if (row->kind != MESH_FIELD_DEFAULT_)
        return NULL;
    const mesh_field *member = fields_scalar_at(fields, row->offset);
    const bool fits = member != NULL && member->size == row->size && member->kind != MESH_FIELD_TERM_ &&
                      member->kind <= MESH_FIELD_TEXT_;
    return fits ? NULL : "MESH_DEFAULT needs a listed number, bool, enum or string";
}

static int fields_check_unowned(const mesh_field *row, struct fields_fault *fault)
{
    return (fields_row_pointers(row) & FIELDS_OWNED) == 0
               ? MESH_OK
               : fields_fail(fault, MESH_EINVAL,
                             "a struct in a list, an argument or a result cannot own a char * or a term: describe it "
                             "with MESH_FIELDS, and use const char *");
}

static int fields_check_table(const mesh_field *fields, size_t size, bool thorough, unsigned depth,
                              struct fields_fault *fault)
{
    if (depth == MESH_FIELDS_MAX_DEPTH)
        return fields_fail(fault, MESH_EINVAL, "tables nest more than %d deep", MESH_FIELDS_MAX_DEPTH);
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        const char *problem = fields_row_problem(fields, row, size);
        if (problem == NULL && thorough && fields_repeats_name(fields, row))
            problem = "the name is used twice";
        int error = problem != NULL ? fields_fail(fault, MESH_EINVAL, "%s", problem) : MESH_OK;
        if (error == MESH_OK && row->kind == MESH_FIELD_STRUCT_)
            error = fields_check_table(row->details, row->size, thorough, depth + 1, fault);
        if (error == MESH_OK && fields_is_list(row))
            error = fields_check_unowned(row, fault);
        if (error != MESH_OK)
            return row->kind <= MESH_FIELD_REQUESTER_ && row->name != NULL ? fields_fail_in(fault, error, row->name)
                                                                           : error;
    }
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        const char *problem = fields_reference_problem(fields, row);
        if (problem != NULL)
            return fields_fail_in(fault, fields_fail(fault, MESH_EINVAL, "%s", problem), row->name);
    }
    return MESH_OK;
}

int fields_check(const mesh_field *fields, size_t size, bool thorough, struct fields_fault *fault)
{
    return fields_check_table(fields, size, thorough, 0, fault);
}

int fields_check_value(const mesh_field *row, struct fields_fault *fault)
{
    const int error = row->kind == MESH_FIELD_STRUCT_ ? fields_check(row->details, row->size, true, fault) : MESH_OK;
    return error != MESH_OK ? error : fields_check_unowned(row, fault);
}

int fields_check_argument(const mesh_arg *value, bool writable, struct fields_fault *fault)
{
    if (value->type == MESH_ARG_STRUCT && writable)
        return fields_fail(fault, MESH_EINVAL, "the struct is const");
    if (value->type != MESH_ARG_STRUCT && value->type != MESH_ARG_TO_STRUCT)
        return fields_fail(fault, MESH_EINVAL, "the table is for another struct, or a pointer is NULL");
    const mesh_field *fields = value->as.object.fields;
    return fields_plan_of(fields) != NULL ? MESH_OK : fields_check(fields, fields_size(fields), false, fault);
}

/* ---- Owned memory and defaults ---- */

static void fields_clear_value(const mesh_field *row, void *at, bool release)
{
    if (row->kind == MESH_FIELD_STRUCT_) {
        fields_clear(row->details, at, release);
        return;
    }
    if (release && row->kind == MESH_FIELD_STRING_)
        free(*(char **)at);
    else if (release && fields_row_pointers(row) == FIELDS_OWNED)
        mesh_term_release(at);
    memset(at, 0, row->size);
}

static void fields_clear_array(const mesh_field *row, void *object, bool release)
{
    uint64_t count;
    char *first = fields_values(row, object, &count);
    /* If the count exceeds the capacity, nothing is freed: a leak is safer than freeing an unused element's pointer. */
    for (size_t i = 0; release && count <= row->capacity && i < count; i++)
        fields_clear_value(row, first + i * row->size, true);
    memset(first, 0, (size_t)row->capacity * row->size);
}

void fields_clear(const mesh_field *fields, void *object, bool release)
{
    if (fields_is_list(fields)) {
        *(struct fields_list *)object = (struct fields_list){0};
        return;
    }
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        if (fields_is_array(row))
            fields_clear_array(row, object, release);
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (fields_is_array(row)) /* a count is zeroed only after all arrays are cleared, as several may share it */
            fields_store((char *)object + row->count_offset, row->count_size, 0);
        else if (fields_is_member(row) || row->kind == MESH_FIELD_REST_)
            fields_clear_value(row, (char *)object + row->offset, release);
    }
}

static int fields_set_default(const mesh_field *fields, const mesh_field *row, void *at)
{
    if (fields_scalar_at(fields, row->offset)->kind != MESH_FIELD_STRING_) {
        memcpy(at, row->details, row->size);
        return MESH_OK;
    }
    const char *text = *(const char *const *)row->details;
    char **string = at;
    free(*string);
    *string = text != NULL ? strdup(text) : NULL;
    return text != NULL && *string == NULL ? MESH_ENOMEM : MESH_OK;
}

int fields_set_value_default(const mesh_field *row, void *at)
{
    if (row->kind == MESH_FIELD_TEXT_ || row->kind == MESH_FIELD_BYTES_)
        *(const void **)at = "";
    return row->kind == MESH_FIELD_STRUCT_ ? fields_set_defaults(row->details, at) : MESH_OK;
}

int fields_set_defaults(const mesh_field *fields, void *object)
{
    const struct fields_plan *plan = fields_plan_of(fields);
    if (plan == NULL || plan->blank == NULL)
        return fields_set_each_default(fields, object);
    fields_plan_reset(plan, object, object);
    return MESH_OK;
}

int fields_set_each_default(const mesh_field *fields, void *object)
{
    int error = MESH_OK;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_ && error == MESH_OK; row++) {
        uint64_t count = 0;
        char *at = row->kind >= MESH_FIELD_STRUCT_ && fields_is_member(row) ? fields_values(row, object, &count) : NULL;
        for (uint64_t i = 0; i < count && error == MESH_OK; i++)
            error = row->kind == MESH_FIELD_STRUCT_ ? fields_set_each_default(row->details, at + i * row->size)
                                                    : fields_set_value_default(row, at + i * row->size);
    }
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_ && error == MESH_OK; row++)
        if (row->kind == MESH_FIELD_DEFAULT_)
            error = fields_set_default(fields, row, (char *)object + row->offset);
    return error;
}

void mesh_struct_free(mesh_arg value)
{
    struct fields_fault fault;
    if (fields_check_argument(&value, true, &fault) != MESH_OK)
        return;
    fields_release_owned(value.as.object.fields, (void *)value.as.object.data, NULL);
    fields_clear(value.as.object.fields, (void *)value.as.object.data, true);
}
