/* The lists of a gate's pending output. Private to gate*.c and step_failure.c. */
#ifndef ACTOR_DURABLE_GATE_OUTPUT_H
#define ACTOR_DURABLE_GATE_OUTPUT_H

#include "actor/durable/gate.h"

static inline void gate_list_init(struct gate_list *list)
{
    *list = (struct gate_list){.last = &list->first};
}

/* Appends all of `from` to `to`, and empties `from`. */
static inline void gate_move(struct gate_list *to, struct gate_list *from)
{
    if (from->first == NULL)
        return;
    *to->last = from->first;
    to->last = from->last;
    to->bytes += from->bytes;
    gate_list_init(from);
}

static inline void gate_emit_list(struct worker *w, struct gate_list *list)
{
    struct deferred *next;
    for (struct deferred *p = list->first; p != NULL; p = next) {
        next = p->next;
        p->deliver(w, p);
    }
    gate_list_init(list);
}

/* Returns the list that is emitted after all output of finished steps, or NULL if none is pending. Lock held. */
static inline struct gate_list *gate_tail_list(struct gate *g)
{
    return g->queued_save != NULL   ? &g->queued
           : g->active_save != NULL ? &g->in_flight
           : g->emit_scheduled      ? &g->ready
                                    : NULL;
}

/* Adds to the node's unsaved bytes, for gate_is_full. Lock held. */
void gate_count_unsaved(struct gate *g, int64_t bytes);

/* Discards the output of steps that will never be saved. `refused` is the error of the save, or MESH_OK if the replies
 * already have their errors. */
void gate_discard_list(struct gate *g, struct worker *w, struct gate_list *list, int refused, uint64_t effect_step);

/* The deferred callback of a completed save, which owns a reference to the gate. The save is freed here, because
 * freeing it on the store's thread would contend for the worker's malloc arena. */
void gate_on_ready(struct worker *w, struct deferred *p);

#endif
