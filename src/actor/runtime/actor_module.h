/* The module and the state of a process, for code that need not know whether the node is reloadable. */
#ifndef ACTOR_RUNTIME_ACTOR_MODULE_H
#define ACTOR_RUNTIME_ACTOR_MODULE_H

#include <mesh/describe.h>

#include "actor/runtime/modules.h"
#include "actor/runtime/reload/instance.h"
#include "base/util/hot_path.h"

/* Returns the module whose code a process runs, or would start with, whether or not it is reloadable. Owner only. */
static inline const struct module *actor_module(const struct actor *a)
{
    if (__builtin_expect(!a->class->reloadable, 1))
        return a->class->module;
    const struct module_version *v = instance_version(a);
    return v != NULL ? &v->module : module_serving(a->class->module);
}

/* Like actor_module, for a started process of a reloadable class. */
static ON_PATH const struct module *actor_version(const struct actor *a)
{
    return &instance_version(a)->module;
}

/* Whether a started process runs the newest code of its module, as one that is not reloadable always does. */
static ON_PATH bool actor_runs_newest(const struct actor *a)
{
    return __builtin_expect(!a->class->reloadable || instance_version(a) == versions_newest(a->class->module), 1);
}

/* Returns the state that the process's callbacks get, whether or not it is reloadable. Owner only. */
static ON_PATH void *actor_module_state(struct actor *a)
{
    return a->class->reloadable ? instance_of(a)->state : actor_state(a);
}

/* Whether a module has typed methods, in C or C++. */
static inline bool module_has_typed_methods(const struct module *module)
{
    return (module->declared.traits & MESH_MODULE_TYPED_) != 0 || mesh_shape_is_typed_(module->declared.shape);
}

static inline bool actor_is_typed(struct actor *a)
{
    return module_has_typed_methods(actor_module(a));
}

#endif
