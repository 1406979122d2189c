/* The scratch of a callback or task: see scratch.h. */
#include "actor/runtime/typed/scratch.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/containers/arena.h"
#include "base/term/fields/memory.h"

struct scratch *scratch_of(struct coroutine *c)
{
    if (c->scratch == NULL) {
        struct arena *memory = NULL;
        c->scratch = arena_must_allocate(&memory, sizeof *c->scratch);
        *c->scratch = (struct scratch){.memory = memory};
    }
    return c->scratch;
}

/* Whether an address is in the process's state, and that state has no members that are copied after a callback. */
static bool scratch_is_in_uncopied_state(struct actor *a, const void *address)
{
    const struct module *module = actor_module(a);
    return (module->pointers & FIELDS_COPIED) == 0 &&
           fields_is_within((mesh_bytes){actor_module_state(a), module->ops.state_size}, address);
}

struct arena **scratch_memory_for(const void *owner)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller(); /* also finds c from its blocking function */
    if (c == NULL || (owner != NULL && (c->self.actor == NULL || scratch_is_in_uncopied_state(c->self.actor, owner))))
        return NULL;
    return &scratch_of(c)->memory;
}

mesh_term scratch_copy(struct coroutine *c, mesh_term term)
{
    uint8_t *copy = arena_must_allocate(&scratch_of(c)->memory, term.len);
    bytes_put(copy, term.data, term.len);
    return (mesh_term){.data = copy, .len = term.len};
}

int scratch_note_effect(int rc)
{
    struct coroutine *c = rc != MESH_OK ? coroutine_here() : NULL;
    if (c != NULL && c->self.callback == IN_HANDLER && scratch_of(c)->failure == MESH_OK)
        c->scratch->failure = rc;
    return rc;
}

int scratch_note_send(int rc)
{
    const bool is_of_arguments = rc == MESH_EINVAL || rc == MESH_EBADTERM || rc == MESH_ETOOBIG || rc == MESH_EBADID ||
                                 rc == MESH_EBADNAME || rc == MESH_ENOMODULE;
    return is_of_arguments ? scratch_note_effect(rc) : rc;
}

void scratch_release(struct coroutine *c)
{
    if (c->scratch != NULL)
        arena_free(c->scratch->memory);
    c->scratch = NULL;
}
