/* The const methods of a state with lists: see const_methods.h. */
#include "actor/runtime/typed/const_methods.h"

#include <stdatomic.h>
#include <stddef.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/digest.h"
#include "base/term/fields/kept.h"
#include "base/util/alloc.h"

_Static_assert(offsetof(mesh_process, has_only_read) == 0, "MESH_METHODS sets the first byte of a process");

enum { CONST_METHODS_MAX = 64 }; /* the same limit as that of MESH_METHODS */

/* The worst behaviour that a const method has shown so far. */
enum const_conduct {
    CONST_UNSEEN,
    CONST_PROVEN,
    CONST_OPAQUE,  /* a call has had no proof that it only reads */
    CONST_WRITING, /* a call has failed its check */
};

struct const_methods {
    struct digest_key key;
    _Atomic uint8_t conduct[CONST_METHODS_MAX]; /* relaxed: a stale value only chooses between a check and a copy */
};

struct const_methods *const_methods_create(struct siphash_key secret)
{
    struct const_methods *methods = must_calloc(1, sizeof *methods);
    digest_key_init(&methods->key, secret);
    return methods;
}

static ON_PATH _Atomic uint8_t *const_methods_conduct(const struct module *module, const mesh_method *method)
{
    return &module->const_methods->conduct[(size_t)(method - module->declared.methods) % CONST_METHODS_MAX];
}

/* Declares the running handler as read-only, like mesh_read_only, and returns true. It needs no checks, because a
 * method always runs in a handler. */
static ON_PATH bool const_methods_declare(mesh_process *self)
{
    if (self->requests.access == ACCESS_UNDECLARED)
        self->requests.access = ACCESS_READS;
    return true;
}

static ON_PATH bool const_methods_wants_check(const mesh_process *self, enum const_conduct conduct)
{
    if (conduct == CONST_UNSEEN || (conduct == CONST_OPAQUE && self->actor->class->durable))
        return true;
    return conduct != CONST_WRITING && (self->actor->class->is_checked || self->runtime->options.check_read_only);
}

/* Returns a digest of the state's lists, or 0 if a digest would prove nothing. That is so if the state exposes unsaved
 * lists, which a digest omits, or if a task may change the lists at any time. */
static OFF_PATH uint64_t const_methods_hash(const mesh_process *self, const void *state)
{
    const struct module *module = actor_module(self->actor);
    return module->layout->exposes_unsaved || state_pins_has(self->runtime, state)
               ? 0
               : kept_hash_lists(module->layout, state, &module->const_methods->key);
}

void const_methods_begin(mesh_process *self, void *state, const mesh_method *method)
{
    const struct module *module = actor_module(self->actor);
    if (module->const_methods == NULL) { /* without lists, const protects the state */
        (void)const_methods_declare(self);
        return;
    }
    struct kept_block *b = kept_block_of(module->layout, state);
    self->has_only_read = false;
    if (const_methods_wants_check(self,
                                  atomic_load_explicit(const_methods_conduct(module, method), memory_order_relaxed)) &&
        kept_has_lists(b) && b->digest == 0)
        b->digest = const_methods_hash(self, state);
}

/* Returns whether a call without a proof is known to have left the lists as they were. */
static OFF_PATH bool const_methods_check(mesh_process *self, void *state, const mesh_method *method)
{
    const struct module *module = actor_module(self->actor);
    const struct kept_block *b = kept_block_of(module->layout, state);
    if (!kept_has_lists(b))
        return !module->layout->exposes_unsaved;
    _Atomic uint8_t *conduct = const_methods_conduct(module, method);
    const enum const_conduct before = atomic_load_explicit(conduct, memory_order_relaxed);
    if (before < CONST_OPAQUE)
        atomic_store_explicit(conduct, CONST_OPAQUE, memory_order_relaxed);
    const uint64_t after =
        b->digest != 0 && const_methods_wants_check(self, before) ? const_methods_hash(self, state) : 0;
    if (after == 0 || after == b->digest)
        return after != 0;
    atomic_store_explicit(conduct, CONST_WRITING, memory_order_relaxed);
    hazard_report_in(self->coroutine, HAZARD_CONST_WRITE, log_name("method", mesh_str(method->name)), NULL);
    return false;
}

bool const_methods_end(mesh_process *self, void *state, const mesh_method *method)
{
    const struct module *module = actor_module(self->actor);
    if (module->const_methods == NULL)
        return true;
    if (!self->has_only_read)
        return const_methods_check(self, state, method) && const_methods_declare(self);
    _Atomic uint8_t *conduct = const_methods_conduct(module, method);
    if (__builtin_expect(atomic_load_explicit(conduct, memory_order_relaxed) == CONST_UNSEEN, 0))
        atomic_store_explicit(conduct, CONST_PROVEN, memory_order_relaxed);
    return const_methods_declare(self);
}
