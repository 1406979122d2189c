/* Spare copies of the states that a crashed node hands over: see spares.h. */
#include "actor/state/spares.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/state.h"
#include "base/util/bytes.h"

enum { SPARES_TASKS = 1024 }; /* the most tasks that save at a time, and so share the store's commits */

struct spare {
    struct spare *next;
    mesh_store_key key;
    struct saved_state state;
    uint8_t bytes[]; /* the id and the snapshot */
};

/* Removes and returns the next copy. If there is none, returns NULL and counts the calling task as ended. */
static struct spare *spares_take(struct spares *all)
{
    spin_lock(&all->lock);
    assert(all->saving && all->tasks > 0);
    struct spare *s = all->first;
    if (s != NULL)
        all->first = s->next;
    else
        all->tasks--;
    spin_unlock(&all->lock);
    return s;
}

/* A task that saves copies. The store refuses one if the next holder has saved a later state. */
static int spares_run(mesh_node *node, void *arg)
{
    struct runtime *rt = arg;
    (void)node;
    for (struct spare *s; (s = spares_take(&rt->state->spares)) != NULL; free(s))
        (void)state_adopt(rt, &s->key, &s->state, &(bool){false});
    return MESH_OK;
}

/* Starts another task if copies are being saved and there is room for one. Returns whether it did. */
static bool spares_add_task(struct runtime *rt)
{
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    const bool add =
        all->saving && all->first != NULL && all->tasks < SPARES_TASKS && all->tasks <= rt->options.max_suspended / 2;
    all->tasks += add;
    spin_unlock(&all->lock);
    if (add)
        task_start(rt, spares_run, rt);
    return add;
}

void spares_keep(struct runtime *rt, const struct class *class, mesh_bytes id, const struct saved_state *state)
{
    if (!crash_has_happened(rt) || class->state_ops->in_memory || state->snapshot.data == NULL)
        return;
    struct spare *s = malloc(sizeof *s + id.len + state->snapshot.len);
    if (s == NULL) /* no copy is kept; the handover may still succeed */
        return;
    uint8_t *to = s->bytes;
    s->key = (mesh_store_key){.capability = class->capability->name, .module = class->module->ops.name};
    s->key.id = bytes_pack(&to, id);
    const mesh_bytes snapshot = bytes_pack(&to, (mesh_bytes){state->snapshot.data, state->snapshot.len});
    s->state =
        (struct saved_state){.version = state->version, .snapshot = {.data = snapshot.data, .len = snapshot.len}};
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    s->next = all->first;
    all->first = s;
    spin_unlock(&all->lock);
    (void)spares_add_task(rt);
}

void spares_save(struct runtime *rt)
{
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    all->saving = true;
    spin_unlock(&all->lock);
    while (spares_add_task(rt))
        ;
}
