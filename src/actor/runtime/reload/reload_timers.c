/* The timers that the restore of a switch sets: see reload.h. */
#include "actor/runtime/reload/reload.h"

#include <stdlib.h>

#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "base/term/nil.h"
#include "base/util/array.h"

struct reload_timer {
    uint64_t hash;         /* of its message, with the node's secret key */
    uint64_t first_serial; /* of its trial */
    mesh_timer timer;
};

/* A trial's list is in the order of setting, and a process's is sorted by hash. There, entries with the same hash are
 * from the same trial. */
struct reload_timers {
    size_t count, capacity;
    struct reload_timer at[];
};

static uint64_t reload_timers_hash(const struct runtime *rt, mesh_term message)
{
    message = term_or_nil(message);
    return siphash13(rt->key, message.data, message.len);
}

static int reload_timers_compare(const void *a, const void *b)
{
    const uint64_t x = ((const struct reload_timer *)a)->hash, y = ((const struct reload_timer *)b)->hash;
    return (x > y) - (x < y);
}

static const struct reload_timer *reload_timers_find(const struct reload_timer *sorted, size_t count, uint64_t hash)
{
    return bsearch(&(struct reload_timer){.hash = hash}, sorted, count, sizeof *sorted, reload_timers_compare);
}

static void reload_timers_append(struct reload_timers **list, struct reload_timer timer)
{
    const size_t capacity = *list != NULL ? (*list)->capacity : 0;
    if (*list == NULL || (*list)->count == capacity) {
        const size_t grown = ARRAY_DOUBLED(capacity, 1), bytes = sizeof **list + capacity * sizeof timer;
        *list = array_must_resize(*list, *list != NULL ? bytes : 0, sizeof **list + grown * sizeof timer, 1);
        (*list)->capacity = grown;
    }
    (*list)->at[(*list)->count++] = timer;
}

int reload_timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term message,
                             mesh_timer *timer)
{
    const struct coroutine *c = coroutine_here();
    mesh_timer set = {0};
    int rc = MESH_OK;
    if (reload_phase_of(rt, number) != RELOAD_TERMINATE)
        rc = timers_send_after(rt, delay, number, message, &set);
    if (rc != MESH_OK)
        return rc;
    if (c != NULL && c->trial != NULL && signal_running(rt) == number)
        reload_timers_append(&c->trial->timers,
                             (struct reload_timer){reload_timers_hash(rt, message), c->trial->first_serial, set});
    if (timer != NULL)
        *timer = set;
    return MESH_OK;
}

bool reload_timers_cancel(struct runtime *rt, struct reload_trial *trial)
{
    bool has_all = true;
    for (size_t i = 0; trial->timers != NULL && i < trial->timers->count; i++)
        has_all = timers_cancel(rt, trial->timers->at[i].timer) == MESH_OK && has_all;
    return has_all;
}

/* The timers of earlier switches are cancelled, so that many reloads do not fill the limit on timers. */
void reload_timers_replace(struct runtime *rt, struct actor *a, struct reload_trial *trial)
{
    struct reload_timers *list = trial->timers;
    if (list == NULL)
        return;
    struct reload_timers *old = relations_of(a)->timers;
    const size_t count = list->count;
    qsort(list->at, count, sizeof *list->at, reload_timers_compare);
    for (size_t i = 0; old != NULL && i < old->count; i++) {
        if (reload_timers_find(list->at, count, old->at[i].hash) != NULL)
            (void)timers_cancel(rt, old->at[i].timer);
        else
            reload_timers_append(&list, old->at[i]);
    }
    qsort(list->at, list->count, sizeof *list->at, reload_timers_compare);
    free(old);
    trial->timers = NULL;
    a->relations->timers = list;
}

bool reload_timers_end_replaced(const struct runtime *rt, const struct actor *a, const struct message *m)
{
    const struct reload_timers *list = a->relations != NULL ? a->relations->timers : NULL;
    if (list == NULL || m->kind != MESSAGE_INFO || !m->expired || m->ref == 0)
        return false;
    const struct reload_timer *later =
        reload_timers_find(list->at, list->count, reload_timers_hash(rt, payload_term(&m->body)));
    const bool is_replaced = later != NULL && m->ref < later->first_serial;
    if (is_replaced)
        timers_end_series(m);
    return is_replaced;
}
