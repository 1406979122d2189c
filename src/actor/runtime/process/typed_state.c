/* Modules with a field table: see typed_state.h. The unknown fields of a restored state are kept in the process's
 * relations, so that a process without any pays nothing. */
#include "actor/runtime/process/typed_state.h"

#include <dlfcn.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/fields/fields.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

static const mesh_module *typed_state_module(const mesh_process *self)
{
    return &actor_module(self->actor)->declared;
}

static void typed_state_release(mesh_process *self, void *state)
{
    state_pins_free_fields(self->runtime, state, typed_state_module(self)->fields);
    relations_drop_unknown_fields(self->actor->relations);
}

static int typed_state_init(mesh_process *self, void *state, mesh_term init_arg)
{
    const mesh_module *module = typed_state_module(self);
    int rc = fields_set_defaults(module->fields, state);
    if (rc == MESH_OK && module->init != NULL)
        rc = module->init(self, state, init_arg);
    if (rc != MESH_OK)
        typed_state_release(self, state);
    return rc;
}

/* In a durable step the failure crashes the process, and its callers get the reason. Elsewhere only the log does. */
void typed_state_report_text(mesh_process *self, int rc, const char *problem)
{
    if (self->coroutine->step != NULL && self->coroutine->ending == NULL) {
        process_blame(self, "snapshot", rc, problem);
        return;
    }
    LOCAL_BUF(reason);
    if (mesh_put_binary(&reason, mesh_str(problem)) == MESH_OK)
        process_log(self->runtime, MESH_LOG_ERROR, "state has an invalid field", self->actor, mesh_buf_term(&reason));
}

bool typed_state_warn(const char *problem)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL)
        return false;
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    log_limited(&rt->log, &rt->log_conversions, clock_now_ns(), MESH_LOG_WARN,
                "value would change when it is read back", log_name("module", a->class->module_name),
                log_name("capability", a->class->capability_name),
                log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_bytes("reason", mesh_str(problem)));
    return true;
}

__attribute__((noinline, cold)) static void typed_state_report(mesh_process *self, int rc,
                                                               const struct fields_fault *fault)
{
    mesh_reason why;
    (void)fields_explain(fault, rc, &why);
    typed_state_report_text(self, rc, why.text);
}

/* Reports the strings of a valid struct that are in a loaded file, as literals are. */
static OFF_PATH void typed_state_check_strings(const mesh_process *self, const mesh_field *fields, const char *object)
{
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        const uint64_t count = row->count_size != 0 ? fields_count(row, object) : 1;
        for (uint64_t i = 0; i < count; i++) {
            const void *at = object + row->offset + i * row->size;
            if (row->kind == MESH_FIELD_STRUCT_)
                typed_state_check_strings(self, row->details, at);
            else if (row->kind == MESH_FIELD_STRING_ && dladdr(*(char *const *)at, &(Dl_info){0}) != 0)
                hazard_report_in(self->coroutine, HAZARD_STATIC_STRING, log_name("member", mesh_str(row->name)), NULL);
        }
    }
}

static int typed_state_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct relations *relations = self->actor->relations;
    const mesh_term unknown =
        relations != NULL && relations->unknown_fields != NULL ? *relations->unknown_fields : (mesh_term){0};
    struct fields_fault fault;
    mesh_buf_clear(out);
    out->sound = ~out->len; /* stays unless a term is copied */
    const int rc = fields_write(typed_state_module(self)->fields, state, unknown, out, &fault);
    out->sound = rc == MESH_OK && out->sound != 0 ? ~out->len : 0;
    if (rc != MESH_OK)
        typed_state_report(self, rc, &fault);
    else if (self->actor->class->is_checked && typed_state_module(self)->terminate == NULL) /* that may clear them */
        typed_state_check_strings(self, typed_state_module(self)->fields, state);
    return rc;
}

/* Not inlined, so that its buffers are off the stack while the module's restore runs. */
__attribute__((noinline)) static int typed_state_read(mesh_process *self, void *state, mesh_term snapshot)
{
    const mesh_field *fields = typed_state_module(self)->fields;
    struct fields_fault fault;
    mesh_reason why;
    mesh_term unknown = {0};
    int rc = fields_set_defaults(fields, state);
    if (rc != MESH_OK)
        return rc;
    rc = fields_read_state(fields, state, snapshot, typed_state_module(self)->restore == NULL, &unknown, &fault);
    if (fields_explain(&fault, rc, &why) != MESH_OK)
        process_blame(self, "restore", rc, why.text);
    if (unknown.len > 0)
        relations_of(self->actor)->unknown_fields = memcpy(must_malloc(sizeof unknown), &unknown, sizeof unknown);
    return rc;
}

static int typed_state_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    const mesh_module *module = typed_state_module(self);
    int rc = typed_state_read(self, state, snapshot);
    if (rc == MESH_OK && module->restore != NULL)
        rc = module->restore(self, state, snapshot);
    if (rc != MESH_OK)
        typed_state_release(self, state);
    return rc;
}

static void typed_state_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const mesh_module *module = typed_state_module(self);
    if (module->terminate != NULL)
        module->terminate(self, state, reason);
    typed_state_release(self, state);
}

int typed_state_check(const mesh_module *module, mesh_reason *why)
{
    struct fields_fault fault;
    if (module->fields == NULL)
        return MESH_OK;
    const size_t size = module->state_size != 0 ? module->state_size : fields_size(module->fields);
    const int rc = module->snapshot != NULL ? fields_fail(&fault, MESH_EINVAL, "it has both fields and snapshot")
                                            : fields_check(module->fields, size, true, &fault);
    return fields_explain(&fault, rc, why);
}

void typed_state_wrap(mesh_module *ops)
{
    if (ops->fields == NULL)
        return;
    if (ops->state_size == 0)
        ops->state_size = fields_size(ops->fields);
    ops->init = typed_state_init;
    ops->snapshot = typed_state_snapshot;
    ops->restore = typed_state_restore;
    ops->terminate = typed_state_terminate;
}
