/* The handles of methods that reply later: see handles.h. */
#include "base/term/fields/handles.h"

#include <string.h>

#include <mesh/describe.h>

#include "base/term/fields/fields.h"

/* Returns the table of a row's struct, list or elements, whether they are saved or not; or NULL. */
static const mesh_field *handles_table_of(const mesh_field *row)
{
    if (row->kind == MESH_FIELD_UNSAVED_)
        return fields_unsaved_value(row).details;
    return row->kind == MESH_FIELD_STRUCT_ ? row->details : NULL;
}

static bool handles_is_handle(const mesh_field *fields)
{
    return fields->kind == MESH_FIELD_UNSAVED_ && fields->count_kind == MESH_FIELD_HANDLE_;
}

bool handles_are_in(const mesh_field *row)
{
    const mesh_field *fields = handles_table_of(row);
    for (row = fields; row != NULL && row->kind != MESH_FIELD_END_; row++)
        if (handles_is_handle(row) || handles_are_in(row))
            return true;
    return false;
}

int handles_check_state(const mesh_field *fields, struct fields_fault *fault)
{
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (row->kind != MESH_FIELD_STRUCT_ || !handles_are_in(row))
            continue;
        const int rc = fields_is_array(row) || fields_is_list(row->details) || handles_is_handle(row->details)
                           ? fields_fail(fault, MESH_EINVAL,
                                         "a waiting call cannot be saved: write (MESH_UNSAVED, %.64s)", row->name)
                           : handles_check_state(row->details, fault);
        if (rc != MESH_OK)
            return fields_fail_in(fault, rc, row->name);
    }
    return MESH_OK;
}

/* ---- Pruning ---- */

/* Flags for the handles that a struct contains: one outside its lists whose call is waiting, one outside its lists
 * whose call has ended, and one in a list whose call has ended. */
enum { HANDLES_WAIT = 1, HANDLES_ENDED = 2, HANDLES_ENDED_IN_LIST = 4 };

static unsigned handles_visit(const mesh_field *fields, char *object, bool (*is_waiting)(mesh_from from));

/* Removes the elements of a list whose calls have all ended. Returns HANDLES_ENDED_IN_LIST if a remaining element still
 * has the handle of an ended call, and otherwise 0. */
static unsigned handles_prune_list(const mesh_field *row, struct fields_list *list, bool (*is_waiting)(mesh_from from))
{
    char *items = list->items;
    size_t kept = 0;
    unsigned left = 0;
    for (size_t i = 0; items != NULL && i < list->count; i++) {
        const unsigned found = handles_visit(row->details, items + i * row->size, is_waiting);
        if ((found & (HANDLES_WAIT | HANDLES_ENDED)) == HANDLES_ENDED)
            continue;
        left |= found;
        if (kept != i)
            memcpy(items + kept * row->size, items + i * row->size, row->size);
        kept++;
    }
    if (items != NULL && kept != list->count)
        list->count = kept;
    return (left & (HANDLES_ENDED | HANDLES_ENDED_IN_LIST)) != 0 ? HANDLES_ENDED_IN_LIST : 0;
}

/* Prunes the lists in a struct, and returns the HANDLES_ flags for the handles that remain. */
static unsigned handles_visit(const mesh_field *fields, char *object, bool (*is_waiting)(mesh_from from))
{
    unsigned found = 0;
    if (handles_is_handle(fields)) {
        mesh_handle_ handle;
        memcpy(&handle, object, sizeof handle);
        return handle.caller == MESH_CALLER_UNSET_ ? 0 : is_waiting(handle.from) ? HANDLES_WAIT : HANDLES_ENDED;
    }
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (!handles_are_in(row))
            continue;
        if (fields_is_list(row)) {
            found |= handles_prune_list(row, (struct fields_list *)(void *)object, is_waiting);
            continue;
        }
        const mesh_field *table = handles_table_of(row);
        const size_t size = fields_size(table);
        uint64_t count;
        char *values = fields_values(row, object, &count);
        if (row->kind == MESH_FIELD_UNSAVED_)
            count = row->size / size;
        else if (row->count_size != 0 && count > row->capacity)
            count = row->capacity;
        for (uint64_t i = 0; i < count; i++)
            found |= handles_visit(table, values + i * size, is_waiting);
    }
    return found;
}

bool handles_prune(const mesh_field *fields, void *object, bool (*is_waiting)(mesh_from from))
{
    return (handles_visit(fields, object, is_waiting) & (HANDLES_ENDED | HANDLES_ENDED_IN_LIST)) != 0;
}
