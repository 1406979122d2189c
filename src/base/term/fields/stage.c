/* Reads a term into a program's struct, all or nothing: first into a copy, which then replaces the struct. */
#include <stdlib.h>
#include <string.h>

#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/plan_read.h"
#include "base/util/bytes.h"

/* Makes a copy of the struct in which the listed members have their defaults. The copy is not put on the stack if the
 * table has a conversion: that gets the copy, and may push to its lists, whose memory would then end too early. */
static int fields_begin_copy(const mesh_arg *value, union fields_space *space, struct fields_staged *staged)
{
    const mesh_field *fields = value->as.object.fields;
    const struct fields_plan *plan = fields_plan_of(fields);
    const size_t size = plan != NULL ? plan->size : fields_size(fields);
    const bool fits = space != NULL && plan != NULL && !plan->converts && size <= sizeof *space;
    *staged =
        (struct fields_staged){.copy = fits ? (void *)space : malloc(size + 1), .plan = plan, .is_allocated = !fits};
    if (staged->copy == NULL)
        return MESH_ENOMEM;
    if (plan != NULL && plan->blank != NULL) {
        fields_plan_reset(plan, staged->copy, value->as.object.data);
        return MESH_OK;
    }
    memcpy(staged->copy, value->as.object.data, size); /* keeps the members that the table does not list */
    fields_clear(fields, staged->copy, false);
    return fields_set_each_default(fields, staged->copy);
}

int fields_stage(const mesh_arg *value, mesh_term term, enum fields_source source, union fields_space *space,
                 struct fields_staged *staged, struct fields_fault *fault)
{
    struct fields_input in = {.source = source, .memory = &staged->memory};
    mesh_reader r = mesh_reader_of(term);
    int error = fields_begin_copy(value, space, staged);
    if (error != MESH_OK)
        (void)fields_fail(fault, error, "%s", mesh_strerror(error));
    else
        error = fields_read_table(staged->plan, value->as.object.fields, staged->copy, &r, NULL, &in, fault);
    if (error != MESH_OK && staged->copy != NULL)
        fields_settle(value, staged, false);
    return error;
}

void fields_settle(const mesh_arg *value, struct fields_staged *staged, bool commit)
{
    const mesh_field *fields = value->as.object.fields;
    const struct fields_plan *plan = staged->plan;
    void *object = (void *)value->as.object.data;
    const unsigned pointers = plan != NULL ? plan->pointers : fields_pointers(fields);
    const bool has_copied = commit && (pointers & FIELDS_COPIED) != 0;
    struct arena **temporary = has_copied ? fields_host_memory(object) : NULL;
    const bool owns = has_copied && temporary == NULL;
    const struct pieces_place place = owns ? fields_host_place(object) : (struct pieces_place){0};
    if (owns && !place.is_local) /* the earlier values of a task's own variable end with the task anyway */
        fields_release_owned(fields, object, place.scope);
    if ((pointers & FIELDS_OWNED) != 0)
        fields_clear(fields, commit ? object : staged->copy, true);
    if (commit)
        copy_bytes(object, staged->copy, plan != NULL ? plan->size : fields_size(fields));
    if (owns)
        fields_own(fields, object, place);
    if (staged->memory != NULL && temporary != NULL)
        arena_join(temporary, staged->memory);
    else if (staged->memory != NULL)
        arena_free(staged->memory);
    if (staged->is_allocated)
        free(staged->copy);
    staged->copy = NULL;
}

int mesh_struct_read(mesh_term term, mesh_arg value, mesh_reason *why)
{
    struct fields_fault fault;
    struct fields_staged staged;
    union fields_space space;
    int error = fields_check_argument(&value, true, &fault);
    if (error == MESH_OK)
        error = fields_stage(&value, term, FIELDS_MESSAGE, &space, &staged, &fault);
    if (error != MESH_OK)
        return fields_explain(&fault, error, why);
    fields_settle(&value, &staged, true);
    return MESH_OK;
}
