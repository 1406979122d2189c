/* The functions of mesh/table.h for tables and tags. They validate their arguments and forward to src/actor/durable. */
#include <mesh/table.h>

#include "actor/durable/tables/tables.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "node/api/check.h"

/* Succeeds if self is the durable process that this thread runs in a step. A stale self is not dereferenced. */
static int api_table_check_step(const mesh_process *self)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || self != &c->self || self->actor == NULL)
        return MESH_ECONTEXT;
    if (!self->actor->class->durable)
        return MESH_ENOTDURABLE;
    return c->step == NULL || !callback_may(self, OPERATION_TABLE) ? MESH_ECONTEXT : tables_check_step(c);
}

static int api_table_check_key(mesh_bytes key)
{
    return key.data == NULL && key.len > 0 ? MESH_EINVAL : MESH_OK;
}

static int api_table_check(const mesh_process *self, const char *name, mesh_bytes key)
{
    int rc = api_table_check_step(self);
    if (rc == MESH_OK)
        rc = check_name(name);
    return rc == MESH_OK ? api_table_check_key(key) : rc;
}

/* Replaces a NULL *range with the whole table. */
static int api_table_check_range(const mesh_process *self, const char *table, const mesh_range **range)
{
    static const mesh_range all;
    const mesh_range *r = *range = *range != NULL ? *range : &all;
    int rc = api_table_check(self, table, r->from);
    if (rc != MESH_OK)
        return rc;
    diagnosis_check_bytes(self->coroutine, "from", r->from);
    diagnosis_check_bytes(self->coroutine, "to", r->to);
    diagnosis_check_bytes(self->coroutine, "prefix", r->prefix);
    rc = api_table_check_key(r->to);
    return rc ? rc : api_table_check_key(r->prefix);
}

static inline int api_table_put(mesh_process *self, const char *table, const mesh_cpp_row_types *types, mesh_bytes key,
                                mesh_term value)
{
    size_t offset;
    int rc = api_table_check(self, table, key);
    if (rc != MESH_OK)
        return rc;
    if (key.len > MESH_TABLE_KEY_MAX)
        return MESH_ETOOBIG;
    rc = check_term(value, MESH_TABLE_VALUE_MAX, &offset);
    if (rc != MESH_OK) {
        log_rejected_term(self->runtime, "mesh_table_put", "value", rc, offset);
        return rc;
    }
    if (value.data == NULL)
        value = term_nil();
    return tables_write_row(self->coroutine, mesh_str(table), types, key, (mesh_bytes){value.data, value.len});
}

int mesh_table_put(mesh_process *self, const char *table, mesh_bytes key, mesh_term value)
{
    return diagnosis_effect_result(__func__, api_table_put(self, table, NULL, key, value));
}

int mesh_cpp_table_put(const char *table, const mesh_cpp_row_types *types, mesh_bytes key, mesh_term value)
{
    const int rc = api_table_put(mesh_process_here(), table, types, key, value);
    return rc == MESH_ENOMATCH ? rc : diagnosis_durable_result("mesh_table_put", rc);
}

int mesh_cpp_table_admit(mesh_process *self, const char *table, const mesh_cpp_row_types *types,
                         enum mesh_cpp_access access, mesh_bytes key, mesh_reason *why)
{
    if (table != NULL && api_table_check_step(self) == MESH_OK &&
        tables_is_admitted(self->coroutine->step->gate, table, types, access))
        return MESH_OK;
    const int rc = api_table_check(self, table, key);
    return rc == MESH_OK
               ? tables_admit(self->coroutine, &(struct tables_access){mesh_str(table), key, types, access}, why)
               : diagnosis_durable_result("mesh::table", rc);
}

int mesh_table_putf_args(struct mesh_pattern *site, mesh_process *self, const char *table, mesh_bytes key,
                         const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(value);
    int rc = mesh_build_compiled(site, NULL, &value, pattern, args, count);
    for (size_t i = 0; rc == MESH_OK && i < count && api_table_check_step(self) == MESH_OK; i++)
        if (args[i].type == MESH_ARG_STRUCT || args[i].type == MESH_ARG_TO_STRUCT)
            rc = module_check_row(actor_module(self->actor), args[i].as.object.fields, TYPE_GRAPH_TABLE,
                                  args[i].as.object.fields, "mesh_table_putf");
    rc = rc ? rc : mesh_table_put(self, table, key, mesh_buf_term(&value));
    return scratch_note_effect(rc);
}

int mesh_table_get(mesh_process *self, const char *table, mesh_bytes key, mesh_result *result)
{
    if (result == NULL)
        return MESH_EINVAL;
    result_clear(result);
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    const int rc = api_table_check(self, table, key);
    if (rc == MESH_OK && key.len > MESH_TABLE_KEY_MAX)
        return MESH_ENOROW;
    return diagnosis_durable_result(__func__, rc ? rc : tables_get_row(self->coroutine, mesh_str(table), key, result));
}

int mesh_table_delete(mesh_process *self, const char *table, mesh_bytes key)
{
    const int rc = api_table_check(self, table, key);
    return diagnosis_effect_result(__func__,
                                   rc == MESH_OK && key.len <= MESH_TABLE_KEY_MAX
                                       ? tables_write_row(self->coroutine, mesh_str(table), NULL, key, (mesh_bytes){0})
                                       : rc);
}

int mesh_table_count(mesh_process *self, const char *table, uint64_t *count)
{
    const int rc = count != NULL ? api_table_check(self, table, (mesh_bytes){0}) : MESH_EINVAL;
    return diagnosis_durable_result(__func__, rc ? rc : tables_count_rows(self->coroutine, mesh_str(table), count));
}

int mesh_table_delete_range(mesh_process *self, const char *table, const mesh_range *range)
{
    int rc = api_table_check_range(self, table, &range);
    if (rc == MESH_OK && range->limit != 0)
        rc = MESH_EINVAL;
    return diagnosis_effect_result(__func__, rc ? rc : tables_delete_range(self->coroutine, mesh_str(table), range));
}

int mesh_table_scan(mesh_process *self, const char *table, const mesh_range *range, mesh_cursor *cursor)
{
    if (cursor == NULL)
        return MESH_EINVAL;
    *cursor = (mesh_cursor){0};
    const int rc = api_table_check_range(self, table, &range);
    return diagnosis_durable_result(__func__,
                                    rc ? rc : tables_open_cursor(self->coroutine, mesh_str(table), range, cursor));
}

int mesh_table_next(mesh_process *self, const mesh_cursor *cursor, mesh_row *row)
{
    const int rc = cursor != NULL && row != NULL ? api_table_check_step(self) : MESH_EINVAL;
    return rc == MESH_OK ? tables_next_row(self->coroutine, cursor, row) : rc;
}

void mesh_table_close(mesh_process *self, const mesh_cursor *cursor)
{
    if (cursor != NULL && api_table_check_step(self) == MESH_OK)
        tables_close_cursor(self->coroutine, cursor);
}

int mesh_tag(mesh_process *self, const char *tag, mesh_bytes value)
{
    const int rc = api_table_check(self, tag, value);
    if (rc == MESH_OK && value.len > MESH_TABLE_KEY_MAX)
        return diagnosis_effect_result(__func__, MESH_ETOOBIG);
    return diagnosis_effect_result(
        __func__, rc ? rc : tables_write_tag(self->coroutine, mesh_str(tag), value.len > 0 ? value : mesh_str("")));
}

int mesh_untag(mesh_process *self, const char *tag)
{
    const int rc = api_table_check(self, tag, (mesh_bytes){0});
    return diagnosis_effect_result(__func__,
                                   rc ? rc : tables_write_tag(self->coroutine, mesh_str(tag), (mesh_bytes){0}));
}
