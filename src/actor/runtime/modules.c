/* The list of a node's modules: see modules.h and classes.h. It changes under runtime->lock, and only at its head. */
#include "actor/runtime/modules.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/durable.h>
#include <mesh/pattern.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/guard.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/typed/const_methods.h"
#include "actor/runtime/typed/method_table.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/schema/unlisted.h"
#include "base/term/fields/layout.h"
#include "base/term/fields/method.h"
#include "base/util/alloc.h"
#include "base/util/build_id.h"
#include "base/util/log/limits.h"
#include "base/util/reason.h"

struct module *modules_find(struct runtime *rt, const char *name)
{
    struct module *m = rt->modules;
    while (m != NULL && strcmp(m->ops.name, name) != 0)
        m = m->next;
    return m;
}

const struct module *module_serving(const struct module *m)
{
    return m->versions != NULL ? &version_serving_from(versions_newest(m))->module : m;
}

const struct module *modules_newest(struct runtime *rt)
{
    pthread_mutex_lock(&rt->lock);
    const struct module *newest = rt->modules;
    pthread_mutex_unlock(&rt->lock);
    return newest;
}

const struct module *runtime_module(struct runtime *rt, const char *name)
{
    pthread_mutex_lock(&rt->lock);
    const struct module *m = modules_find(rt, name);
    pthread_mutex_unlock(&rt->lock);
    return m;
}

/* A module with `conflict` is meant to serve on both sides of a partition, which a durable one cannot do. C++ leaves
 * `durable` unset only in a class that saves something. */
bool module_defaults_to_durable(const mesh_module *definition)
{
    return definition->durable == MESH_DURABLE_UNSET_ && definition->conflict == NULL &&
           (definition->fields != NULL ? fields_save_something(definition->fields) : definition->snapshot != NULL);
}

bool module_is_durable(const mesh_module *definition, bool has_store)
{
    return definition->durable == MESH_DURABLE_UNSET_ ? has_store && module_defaults_to_durable(definition)
                                                      : definition->durable != 0;
}

static bool module_equals(const mesh_module *a, const mesh_module *b)
{
    return a->state_size == b->state_size && a->init == b->init && a->handle_call == b->handle_call &&
           a->handle_cast == b->handle_cast && a->handle_info == b->handle_info && a->terminate == b->terminate &&
           a->handle_returned == b->handle_returned && a->handle_leaving == b->handle_leaving &&
           a->snapshot == b->snapshot && a->restore == b->restore && a->conflict == b->conflict &&
           a->idle_timeout_ms == b->idle_timeout_ms && a->max_mailbox == b->max_mailbox && a->durable == b->durable &&
           a->awake == b->awake && a->key_ms == b->key_ms && a->post_attempts == b->post_attempts &&
           a->post_retry_ms == b->post_retry_ms && a->reminder_attempts == b->reminder_attempts &&
           a->reminder_retry_ms == b->reminder_retry_ms && a->short_lived == b->short_lived && a->fields == b->fields &&
           a->methods == b->methods && a->presence == b->presence && a->ignores_init_arg == b->ignores_init_arg &&
           bytes_equal(mesh_str(a->on_purpose), mesh_str(b->on_purpose));
}

/* Whether m was made from an equal definition. */
static bool module_has_definition(const struct module *m, const mesh_module *definition)
{
    mesh_module registered = m->declared;
    registered.durable = m->durable_setting;
    return module_equals(&registered, definition);
}

/* Returns an address in the binary or shared object that has a module's code, or 0. */
static uintptr_t module_code_of(const mesh_module *ops)
{
    if (module_is_typed_c(ops))
        return (uintptr_t)ops->methods;
    const uintptr_t callbacks[] = {(uintptr_t)ops->handle_call, (uintptr_t)ops->handle_cast,
                                   (uintptr_t)ops->handle_info, (uintptr_t)ops->init,
                                   (uintptr_t)ops->restore,     (uintptr_t)ops->terminate};
    for (size_t i = 0; i < sizeof callbacks / sizeof *callbacks; i++)
        if (callbacks[i] != 0)
            return callbacks[i];
    return 0;
}

/* Routes an info to the right callback, since returned posts and the reason for handle_leaving also arrive as infos.
 * Only a saved message can be a returned post, even if another info looks like one. */
static int module_sort_info(mesh_process *self, void *state, mesh_term info)
{
    const struct module *m = actor_module(self->actor);
    if (self->coroutine->current->kind == MESSAGE_LEAVING)
        return m->declared.fields != NULL ? typed_state_handle_leaving(self, state, info)
                                          : m->declared.handle_leaving(self, state, info);
    if (m->declared.handle_returned == NULL || mesh_attempt(self) == 0 ||
        mesh_match(info, "{:returned, _, _, _}") != MESH_OK)
        return m->handle_other_info != NULL ? m->handle_other_info(self, state, info)
                                            : callback_drop_message(self, info);
    return m->declared.fields != NULL ? typed_state_handle_returned(self, state, info)
                                      : m->declared.handle_returned(self, state, info);
}

bool module_takes_returns(const struct module *m)
{
    return m->declared.handle_returned != NULL || (!module_has_typed_methods(m) && m->declared.handle_info != NULL);
}

void module_init(struct module *m, struct runtime *rt, const mesh_module *definition)
{
    m->ops = *definition;
    m->ops.name = must_strdup(definition->name);
    m->ops.durable = module_is_durable(definition, rt->kinds.may_be_durable);
    m->durable_setting = definition->durable;
    const mesh_module_details *details = mesh_module_details_(definition->shape);
    if (details != NULL && details->takes_frames != NULL && details->takes_frames(definition))
        m->ops.traits |= MESH_MODULE_FRAMES_;
    build_init(&m->build, module_code_of(&m->ops));
    m->declared = m->ops;
    m->pointers = m->ops.fields != NULL ? (uint8_t)fields_pointers(m->ops.fields) : 0;
    m->layout = m->ops.fields != NULL ? layout_create(m->ops.fields) : NULL;
    m->const_methods = (m->pointers & FIELDS_IN_LIST) != 0 ? const_methods_create(rt->key) : NULL;
    m->has_unsaved = unlisted_has_unsaved(definition) || hazard_is_listed(definition->on_purpose, UNLISTED_MARKER);
    m->watches_pointers = (m->pointers & FIELDS_CACHED) != 0 || rt->options.guard_states;
    m->is_plain = (m->pointers & FIELDS_KEPT) == 0 && !rt->options.guard_states;
    typed_state_wrap(&m->ops);
    m->methods = method_table_create(m, rt->options.max_message);
    m->takes_frames_directly = m->methods != NULL && !rt->options.guard_states;
    m->handle_other_info = m->ops.handle_info;
    if (m->ops.handle_returned != NULL || m->ops.handle_leaving != NULL)
        m->ops.handle_info = module_sort_info;
    if (rt->kinds.wrap != NULL)
        rt->kinds.wrap(rt, m);
    m->given = m->ops;
    if (rt->options.guard_states)
        guard_wrap(&m->ops);
}

void module_fini(struct module *m)
{
    build_fini(&m->build);
    method_table_destroy(m->methods);
    layout_destroy(m->layout);
    free(m->const_methods);
    free(m->defaults);
    free((char *)m->ops.name);
}

int module_check_row(const struct module *m, const void *identity, enum type_graph_form form, const void *type,
                     const char *function)
{
    const size_t at = hash_table_hash_address(identity) % (sizeof m->complete_rows / sizeof *m->complete_rows);
    const void *_Atomic *cached = &((struct module *)m)->complete_rows[at];
    mesh_reason why;
    if (atomic_load_explicit(cached, memory_order_relaxed) == identity)
        return MESH_OK;
    if (!hazard_is_listed(m->declared.on_purpose, UNLISTED_MARKER) && unlisted_check_type(form, type, &why) != MESH_OK)
        return diagnosis_explain(function, MESH_EINVAL, "%s", why.text);
    atomic_store_explicit(cached, identity, memory_order_relaxed);
    return MESH_OK;
}

/* ---- Registration ---- */

/* Registers a new module. The caller holds runtime->lock. */
static void modules_add(struct runtime *rt, const mesh_module *definition, bool has_versions)
{
    struct module *m = must_calloc(1, sizeof *m);
    module_init(m, rt, definition);
    if (has_versions) {
        versions_add(rt, m, definition);
        instance_wrap(&m->ops);
    }
    m->index = rt->module_count++;
    m->next = rt->modules;
    rt->modules = m;
    atomic_fetch_add_explicit(&rt->known, 1, memory_order_release);
}

void modules_add_builtin(struct runtime *rt, const mesh_module *definition)
{
    pthread_mutex_lock(&rt->lock);
    if (modules_find(rt, definition->name) == NULL)
        modules_add(rt, definition, false);
    pthread_mutex_unlock(&rt->lock);
}

/* Whether the name of modules[at] has a different definition, in the runtime or earlier in the list. */
static bool modules_clash(struct runtime *rt, const mesh_module *const *modules, size_t at)
{
    const struct module *m = modules_find(rt, modules[at]->name);
    bool clash = m != NULL && !module_has_definition(versions_latest(m), modules[at]);
    for (size_t i = 0; i < at && !clash; i++)
        clash = strcmp(modules[i]->name, modules[at]->name) == 0 && !module_equals(modules[i], modules[at]);
    return clash;
}

int runtime_add_modules(struct runtime *rt, const mesh_module *const *modules, size_t count, size_t *clash)
{
    pthread_mutex_lock(&rt->lock);
    size_t i = 0;
    while (i < count && !modules_clash(rt, modules, i))
        i++;
    bool ok = i == count;
    if (!ok && clash != NULL)
        *clash = i;
    for (i = 0; ok && i < count; i++)
        if (modules_find(rt, modules[i]->name) == NULL)
            modules_add(rt, modules[i], rt->reloads != NULL);
    pthread_mutex_unlock(&rt->lock);
    return ok ? MESH_OK : MESH_EEXISTS;
}

void modules_fini(struct runtime *rt)
{
    for (struct module *next, *m = rt->modules; m != NULL; m = next) {
        next = m->next;
        versions_free(m->versions);
        module_fini(m);
        free(m);
    }
}

/* ---- Replacement ---- */

/* If the definition changes a setting that a reload must keep, returns a phrase that names it; otherwise NULL. These
 * settings decide how states are kept, so the classes and the rows in the store depend on them. */
static const char *module_fixed_change(const struct runtime *rt, const struct module *m, const mesh_module *definition)
{
    const mesh_module *old = &m->given;
    mesh_module ops = *definition;
    typed_state_wrap(&ops);
    if (module_is_durable(definition, rt->kinds.may_be_durable) != (old->durable != 0))
        return "is durable";
    if (ops.awake != old->awake)
        return "is awake";
    if (ops.short_lived != old->short_lived)
        return "is short_lived";
    if ((ops.snapshot != NULL) != (old->snapshot != NULL) || (ops.restore != NULL) != (old->restore != NULL))
        return "has snapshots";
    const bool has_snapshots = ops.snapshot != NULL || ops.restore != NULL;
    return !has_snapshots && (ops.conflict != NULL) != (old->conflict != NULL) ? "has conflict" : NULL;
}

/* Whether a definition makes a new version of m. An unchanged definition does too if the latest version has refused a
 * process's state, so that the processes try it again. */
static bool module_is_replaced_by(const struct module *m, const mesh_module *definition)
{
    return !module_has_definition(versions_latest(m), definition) || versions_have_refusal(m);
}

/* Checks that modules[at] may be installed, and sets *replaces if it makes a new version of a registered module. */
static int modules_check_replacement(struct runtime *rt, const mesh_module *const *modules, size_t at, bool *replaces,
                                     mesh_reason *why)
{
    const char *name = modules[at]->name;
    const struct module *m = modules_find(rt, name);
    for (size_t i = 0; i < at; i++)
        if (strcmp(modules[i]->name, name) == 0 && !module_equals(modules[i], modules[at]))
            return reason_set(why, MESH_EINVAL, "module %s has two definitions", name);
    const char *change = m != NULL ? module_fixed_change(rt, m, modules[at]) : NULL;
    if (change != NULL)
        return reason_set(why, MESH_EINVAL, "module %s: only a restart can change whether it %s", name, change);
    *replaces = *replaces || (m != NULL && module_is_replaced_by(m, modules[at]));
    return MESH_OK;
}

/* Adds a module, or a new version of it. Adds a version only if may_replace, which says that the reload was counted. */
static void modules_install(struct runtime *rt, const mesh_module *definition, bool may_replace)
{
    struct module *m = modules_find(rt, definition->name);
    if (m == NULL) {
        modules_add(rt, definition, true);
    } else if (may_replace && module_is_replaced_by(m, definition)) {
        versions_add(rt, m, definition);
        classes_update_limits(rt, m);
    }
}

int modules_replace(struct runtime *rt, const mesh_module *const *modules, size_t count, mesh_reason *why)
{
    bool replaces = false;
    int rc = MESH_OK;
    pthread_mutex_lock(&rt->lock);
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = modules_check_replacement(rt, modules, i, &replaces, why);
    if (rc == MESH_OK && replaces && rt->reloads->count == MESH_RELOADS_MAX) {
        reason_fail(why, "the node has been reloaded %d times, and needs a restart", MESH_RELOADS_MAX);
        rc = limit_refuse(rt->limits, LIMIT_RELOADS, MESH_ELIMIT);
    }
    if (rc == MESH_OK && replaces)
        rt->reloads->count++;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        modules_install(rt, modules[i], replaces);
    pthread_mutex_unlock(&rt->lock);
    if (rc == MESH_OK && replaces)
        reload_start_sweep(rt);
    return rc;
}
