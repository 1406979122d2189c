/* The methods of a typed C module: see method_table.h. */
#include "actor/runtime/typed/method_table.h"

#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "base/term/fields/method.h"
#include "base/term/wire.h"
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

static void method_table_fill(struct method_entry *e, const struct module *module, const mesh_method *method,
                              size_t max_message)
{
    const mesh_typed_method_ *type = method_type_of(method);
    const struct native_plan *plan = native_plan_of(type);
    const struct native_part *arguments = &plan->arguments, *result = &plan->result;
    *e = (struct method_entry){.plan = {plan->number, *arguments, *result, NULL},
                               .serve = method->dispatcher->select(type),
                               .type = type,
                               .method = method,
                               .module = module,
                               .defaults = method_table_make_defaults(&type->result),
                               .result_has_pointers = fields_row_pointers(&type->result) != 0,
                               .is_const = type->is_const,
                               .is_plain = module->is_plain};
    if (type->result.kind == MESH_FIELD_END_) {
        e->reply_bytes = sizeof e->reply_head;
        e->reply_head = load_le32((const uint8_t[]){TAG_SMALL_ATOM_UTF8, 2, 'o', 'k'});
    } else if (result->is_short && FRAME_HEAD_BYTES + result->fixed_bytes + result->base <= max_message) {
        e->reply_bytes = (uint8_t)(FRAME_HEAD_BYTES + result->fixed_bytes);
        e->reply_head = frame_head(FRAME_TAG_RESULT, plan->number);
    }
    e->is_direct =
        !type->is_later && !module->watches_pointers && e->reply_bytes != 0 && e->defaults == NULL &&
        !e->result_has_pointers &&
        (native_is_flat(arguments) || (arguments->size <= METHOD_TABLE_ARGUMENT_BYTES && !arguments->has_lists));
    e->needs_no_memory =
        e->is_direct && e->is_plain && native_is_flat(arguments) && type->result.kind == MESH_FIELD_END_;
}

struct method_table *method_table_create(const struct module *module, size_t max_message)
{
    const mesh_method *methods = module->declared.methods;
    if (!module_is_typed_c(&module->declared))
        return NULL;
    size_t count = 0;
    while (methods[count].name != NULL)
        count++;
    struct method_table *table = must_calloc(1, sizeof *table + count * sizeof *table->entries);
    table->count = count;
    for (size_t i = 0; i < count; i++) {
        struct method_entry *entry = &table->entries[i];
        method_table_fill(entry, module, &methods[i], max_message);
        table->has_later = table->has_later || entry->type->is_later;
        const struct method_entry **bucket = &table->buckets[entry->plan.number % METHOD_TABLE_BUCKETS];
        entry->next = *bucket;
        *bucket = entry;
    }
    return table;
}

void method_table_destroy(struct method_table *table)
{
    for (size_t i = 0; table != NULL && i < table->count; i++)
        free(table->entries[i].defaults);
    free(table);
}
