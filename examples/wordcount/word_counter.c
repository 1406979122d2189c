/* The actor WordCounter, whose state is one number.
 *
 * The methods of a process never overlap, so the state needs no lock or atomic. A new process starts with a zeroed
 * state. The node has no store, so the count is saved only when the process is passivated, and a crash loses what was
 * counted since then. */
#include "word_counter.h"

struct word_counter {
    uint64_t count;
};
MESH_FIELDS(word_counter, count);

int word_counter_add(struct word_counter *w, uint64_t *count)
{
    *count = ++w->count;
    return MESH_OK;
}

int word_counter_count(const struct word_counter *w, uint64_t *count)
{
    *count = w->count;
    return MESH_OK;
}

/* Returning an error would fail only this call, and the process would keep its count. */
int word_counter_crash(struct word_counter *w, mesh_process *self)
{
    (void)w;
    return mesh_crashf(self, "{:told_to_crash, ~b}", mesh_id(self));
}

MESH_ACTOR(word_counter);
