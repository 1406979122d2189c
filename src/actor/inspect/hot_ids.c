/* Estimates each id's messages and handler time from weighted samples: see hot_ids.h. */
#include "actor/inspect/hot_ids.h"

#include <stdlib.h>
#include <string.h>

#include "actor/live/clients.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"

#define HOT_IDS_PAUSE_NS UINT64_C(100000000)

static size_t hot_ids_known_len(const struct handler_sample *sample)
{
    return sample->id_len < sizeof sample->id ? sample->id_len : sizeof sample->id;
}

/* Orders samples so that those of one id are adjacent. */
static int hot_ids_compare(const void *x, const void *y)
{
    const struct handler_sample *a = x, *b = y;
    if (a->id_hash != b->id_hash)
        return a->id_hash < b->id_hash ? -1 : 1;
    if (a->class != b->class)
        return (uintptr_t)a->class < (uintptr_t)b->class ? -1 : 1;
    if (a->id_len != b->id_len)
        return a->id_len < b->id_len ? -1 : 1;
    return memcmp(a->id, b->id, hot_ids_known_len(a));
}

/* Sums the samples of one id. Returns whether the standard error of its number of messages is at most half of that
 * number. One sample from a million equal ids has a great weight, but is no evidence. */
static bool hot_ids_sum(const struct handler_sample *samples, size_t count, struct hot_id *id)
{
    double total_ns = 0, variance = 0;
    *id = (struct hot_id){.newest = samples[0]};
    for (const struct handler_sample *s = samples; s < samples + count; s++) {
        id->messages += s->weight;
        total_ns += (double)s->weight * (double)s->took_ns;
        variance += (double)s->weight * (s->weight - 1);
        if (s->took_ns > id->max_ns)
            id->max_ns = s->took_ns;
        if (s->ended_ns > id->newest.ended_ns)
            id->newest = *s;
    }
    id->mean_ns = (uint64_t)(total_ns / (double)id->messages);
    return (double)id->messages * (double)id->messages >= 4 * variance;
}

static uint64_t hot_ids_by_messages(const struct hot_id *id)
{
    return id->messages;
}

static uint64_t hot_ids_by_time(const struct hot_id *id)
{
    return id->mean_ns;
}

static void hot_ids_insert(struct hot_id_list *list, const struct hot_id *id, uint64_t (*key)(const struct hot_id *))
{
    size_t at = list->count;
    while (at > 0 && key(&list->at[at - 1]) < key(id))
        at--;
    if (at == HOT_IDS_MAX)
        return;
    list->count += list->count < HOT_IDS_MAX;
    memmove(&list->at[at + 1], &list->at[at], (list->count - 1 - at) * sizeof *id);
    list->at[at] = *id;
}

void hot_ids_rank(struct handler_sample *samples, size_t count, struct hot_ids *hot)
{
    hot->messages = hot->most_called.count = hot->slowest.count = 0;
    for (size_t i = 0; i < count; i++)
        hot->messages += samples[i].weight;
    if (count > 1)
        qsort(samples, count, sizeof *samples, hot_ids_compare);
    for (size_t first = 0, end = 0; first < count; first = end) {
        struct hot_id id;
        while (end < count && hot_ids_compare(&samples[first], &samples[end]) == 0)
            end++;
        if (hot_ids_sum(&samples[first], end - first, &id) && id.messages >= hot->messages / 1000)
            hot_ids_insert(&hot->most_called, &id, hot_ids_by_messages);
        if (end - first > 1 || id.max_ns >= HOT_IDS_PAUSE_NS)
            hot_ids_insert(&hot->slowest, &id, hot_ids_by_time);
    }
}

int hot_ids_read(struct runtime *rt, struct hot_ids *hot)
{
    struct handler_sample *samples = malloc((size_t)rt->worker_count * HANDLER_SAMPLES_MAX * sizeof *samples);
    size_t count = 0, kept = 0;
    if (samples == NULL)
        return MESH_ENOMEM;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        count += handler_sampler_read(&rt->workers[i].sampler, clock_now_ns(), samples + count);
    for (size_t i = 0; i < count; i++)
        if (!clients_is_endpoint(samples[i].class))
            samples[kept++] = samples[i];
    hot_ids_rank(samples, kept, hot);
    free(samples);
    return MESH_OK;
}

mesh_bytes hot_id_text(struct runtime *rt, const struct hot_id *hot, char space[MESH_ID_MAX])
{
    const struct handler_sample *sample = &hot->newest;
    struct process_info info;
    if (sample->id_len > sizeof sample->id && route_inspect(rt, sample->number, &info, space))
        return (mesh_bytes){space, info.id_len};
    return (mesh_bytes){sample->id, hot_ids_known_len(sample)};
}
