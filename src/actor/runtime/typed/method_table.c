/* The methods of a typed C module: see method_table.h. */
#include "actor/runtime/typed/method_table.h"

#include <stdlib.h>

#include "base/term/fields/method.h"
#include "base/util/alloc.h"

/* Returns a result with its defaults, which own no memory, or NULL if they are all zero. */
static void *method_table_make_defaults(const mesh_field *result)
{
    if (result->kind == MESH_FIELD_END_)
        return NULL;
    uint8_t *value = must_calloc(1, result->size + 1);
    (void)fields_set_value_default(result, value);
    for (uint32_t i = 0; i < result->size; i++)
        if (value[i] != 0)
            return value;
    free(value);
    return NULL;
}

struct method_table *method_table_create(const mesh_module *module)
{
    if (!module_is_typed_c(module))
        return NULL;
    size_t count = 0;
    while (module->methods[count].name != NULL)
        count++;
    struct method_table *table = must_calloc(1, sizeof *table + count * sizeof *table->entries);
    table->count = count;
    for (size_t i = 0; i < count; i++) {
        const mesh_method *method = &module->methods[i];
        const mesh_typed_method_ *type = method_type_of(method);
        const struct native_plan *plan = native_plan_of(type);
        const struct method_entry **bucket = &table->buckets[plan->number % METHOD_TABLE_BUCKETS];
        table->entries[i] = (struct method_entry){.serve = method->dispatcher->select(type),
                                                  .type = type,
                                                  .method = method,
                                                  .next = *bucket,
                                                  .defaults = method_table_make_defaults(&type->result),
                                                  .result_has_pointers = fields_row_pointers(&type->result) != 0};
        table->entries[i].plan.number = plan->number;
        table->entries[i].plan.arguments = plan->arguments;
        table->entries[i].plan.result = plan->result;
        *bucket = &table->entries[i];
    }
    return table;
}

void method_table_destroy(struct method_table *table)
{
    for (size_t i = 0; table != NULL && i < table->count; i++)
        free(table->entries[i].defaults);
    free(table);
}
