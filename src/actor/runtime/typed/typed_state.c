/* Modules with a field table: see typed_state.h. Fields of a snapshot that the table does not list are kept in the
 * process's relations, so that a process without such fields pays nothing. */
#include "actor/runtime/typed/typed_state.h"

#include <mesh/messages.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/guard.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/const_methods.h"
#include "actor/runtime/typed/method_table.h"
#include "actor/runtime/typed/methods.h"
#include "actor/runtime/typed/pointers.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/fields/handles.h"
#include "base/term/fields/kept.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/reason.h"

static const mesh_module *typed_state_module(const mesh_process *self)
{
    return &actor_module(self->actor)->declared;
}

static void typed_state_release(mesh_process *self, void *state)
{
    state_pins_free_fields(self->runtime, state, typed_state_module(self)->fields);
    relations_drop_unknown_fields(self->actor->relations);
}

const struct kept_block *typed_state_block(const struct module *module, void *state)
{
    return module->layout != NULL ? kept_block_of(module->layout, state) : NULL;
}

static OFF_PATH void typed_state_watch(mesh_process *self, void *state, mesh_bytes argument)
{
    struct scratch *s = scratch_of(self->coroutine);
    s->tracks_views = self->actor->class->is_checked;
    s->block = typed_state_block(actor_module(self->actor), state);
    s->argument = argument;
}

/* This and typed_state_end enclose a callback that may change the state. */
static ON_PATH void typed_state_begin(mesh_process *self, const struct module *module, void *state,
                                      const mesh_term *argument)
{
    self->coroutine->spare_releases = UINT8_MAX;
    if (argument != NULL && module->watches_pointers)
        typed_state_watch(self, state, (mesh_bytes){argument->data, argument->len});
}

static OFF_PATH void typed_state_check_overrun(mesh_process *self, void *state)
{
    const struct module *module = actor_module(self->actor);
    if (scratch_of(self->coroutine)->block != typed_state_block(module, state))
        guard_report_overrun(self->actor, fields_size(module->declared.fields));
}

static ON_PATH void typed_state_end_reading(mesh_process *self, const struct module *module, void *state)
{
    self->coroutine->spare_releases = 0;
    if (module->watches_pointers && self->actor->class->is_checked)
        typed_state_check_overrun(self, state);
}

/* Handles a problem with the copy of the state. A failed copy has cleared the state, which only a crash can repair. A
 * dangling pointer has lost only its own member, so the callback's own reason (MESH_ECRASHED) takes precedence over
 * it. */
static OFF_PATH int typed_state_fail_copy(mesh_process *self, int error, const char *dangling, int rc)
{
    if (error != MESH_OK)
        return mesh_crash(self, process_atom_term(mesh_error_name(error), (uint8_t[MESSAGE_INLINE]){0}));
    return rc == MESH_ECRASHED ? rc : pointers_crash(self->coroutine, dangling);
}

static ON_PATH int typed_state_copy(mesh_process *self, const struct module *module, void *state, mesh_bytes dead,
                                    int rc)
{
    const struct scratch *s = self->coroutine->scratch;
    const char *dangling = NULL;
    if (s != NULL && (s->tracks_views || s->rows.rings != NULL) &&
        pointers_check_state(self->coroutine, module->declared.fields, state, dead) != MESH_OK) {
        kept_empty_state(module->declared.fields, state);
        return MESH_ECRASHED;
    }
    if (module->layout == NULL)
        return rc;
    const int error = kept_copy(module->layout, state, dead, &dangling);
    return error == MESH_OK && dangling == NULL ? rc : typed_state_fail_copy(self, error, dangling, rc);
}

static int typed_state_end(mesh_process *self, void *state, mesh_bytes dead, int rc)
{
    const struct module *module = actor_module(self->actor);
    typed_state_end_reading(self, module, state);
    return typed_state_copy(self, module, state, dead, rc);
}

ON_PATH void typed_state_begin_method(mesh_process *self, void *state, const struct method_entry *entry,
                                      const mesh_term *argument)
{
    if (entry->is_const)
        const_methods_begin(self, state, entry->method);
    typed_state_begin(self, entry->module, state, argument);
}

ON_PATH int typed_state_end_method(mesh_process *self, void *state, const struct method_entry *entry, mesh_bytes dead,
                                   int rc)
{
    typed_state_end_reading(self, entry->module, state);
    return entry->is_const && const_methods_end(self, state, entry->method)
               ? rc
               : typed_state_copy(self, entry->module, state, dead, rc);
}

/* Runs a callback of the module, which may be NULL. */
static OFF_PATH int typed_state_run(mesh_process *self, void *state, mesh_term term,
                                    int (*callback)(mesh_process *, void *, mesh_term))
{
    typed_state_begin(self, actor_module(self->actor), state, &term);
    const int rc = callback != NULL ? callback(self, state, term) : MESH_OK;
    return typed_state_end(self, state, pointers_dead_stack(self->coroutine, __builtin_frame_address(0)), rc);
}

OFF_PATH int typed_state_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    typed_state_begin(self, actor_module(self->actor), state, &message);
    const int rc = typed_state_module(self)->handle_call(self, state, from, message);
    return typed_state_end(self, state, pointers_dead_stack(self->coroutine, __builtin_frame_address(0)), rc);
}

int typed_state_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    return typed_state_run(self, state, message, typed_state_module(self)->handle_cast);
}

int typed_state_handle_info(mesh_process *self, void *state, mesh_term message)
{
    return typed_state_run(self, state, message, typed_state_module(self)->handle_info);
}

int typed_state_handle_returned(mesh_process *self, void *state, mesh_term message)
{
    return typed_state_run(self, state, message, typed_state_module(self)->handle_returned);
}

int typed_state_handle_leaving(mesh_process *self, void *state, mesh_term reason)
{
    return typed_state_run(self, state, reason, typed_state_module(self)->handle_leaving);
}

static int typed_state_conflict(mesh_process *self, void *state, mesh_term snapshot)
{
    return typed_state_run(self, state, snapshot, typed_state_module(self)->conflict);
}

/* Runs init or restore. The start fails if mesh_stop was refused, even if the callback has ignored that refusal. */
static int typed_state_start(mesh_process *self, void *state, mesh_term term,
                             int (*callback)(mesh_process *, void *, mesh_term))
{
    const int rc = typed_state_run(self, state, term, callback);
    return rc == MESH_OK && self->requests.roll_back && self->actor->class->durable ? MESH_EINVAL : rc;
}

static int typed_state_init(mesh_process *self, void *state, mesh_term init_arg)
{
    const mesh_module *module = typed_state_module(self);
    int rc = fields_set_defaults(module->fields, state);
    if (rc == MESH_OK && module->init != NULL)
        rc = typed_state_start(self, state, init_arg, module->init);
    if (rc != MESH_OK)
        typed_state_release(self, state);
    return rc;
}

/* In a durable step the failure fails the message, and its caller gets the reason. Elsewhere it is only logged. */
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

static int typed_state_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct relations *relations = self->actor->relations;
    const mesh_term unknown =
        relations != NULL && relations->unknown_fields != NULL ? *relations->unknown_fields : (mesh_term){0};
    struct fields_fault fault;
    if (self->actor->class->is_checked) /* string literals are allowed only if a terminate could clear them */
        pointers_check_owned(self->coroutine, typed_state_module(self)->fields, state,
                             typed_state_module(self)->terminate == NULL);
    mesh_buf_clear(out);
    out->sound = ~out->len; /* marks the output as a valid term; copying in an unchecked term clears the mark */
    const int rc = fields_write(typed_state_module(self)->fields, state, unknown, out, &fault);
    out->sound = rc == MESH_OK && out->sound != 0 ? ~out->len : 0;
    if (rc != MESH_OK)
        typed_state_report(self, rc, &fault);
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
    if (rc == MESH_OK)
        rc = typed_state_start(self, state, snapshot, module->restore);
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
    int rc = module->snapshot != NULL ? fields_fail(&fault, MESH_EINVAL, "it has both fields and snapshot")
                                      : fields_check(module->fields, size, true, &fault);
    if (rc == MESH_OK && !fields_is_list(module->fields))
        rc = handles_check_state(module->fields, &fault);
    if (fields_explain(&fault, rc, why) == MESH_OK && fields_is_list(module->fields))
        return reason_set(why, MESH_EINVAL, "the state is a list: make that a member of a struct");
    for (const mesh_method *m = module->methods; rc == MESH_OK && module_is_typed_c(module) && m->name != NULL; m++)
        if ((rc = method_check(method_type_of(m), &fault)) != MESH_OK)
            reason_write(why, "method %s: %s", fault.path, fault.text);
    return rc;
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
    if ((fields_pointers(ops->fields) & FIELDS_KEPT) != 0) {
        ops->state_size = fields_size_with_tail(ops->state_size);
        ops->handle_call = ops->handle_call != NULL ? typed_state_handle_call : NULL;
        ops->handle_cast = ops->handle_cast != NULL ? typed_state_handle_cast : NULL;
        ops->handle_info = ops->handle_info != NULL ? typed_state_handle_info : NULL;
        ops->conflict = ops->conflict != NULL ? typed_state_conflict : NULL;
    }
    if (module_is_typed_c(ops)) {
        ops->traits |= MESH_MODULE_FRAMES_;
        ops->handle_call = methods_handle_call;
        ops->handle_cast = methods_handle_cast;
        ops->handle_info = methods_handle_info;
    }
}
