/* Joins the statistics of a node's own classes with the errors of its calls to absent ones: see reports.h. */
#include "actor/inspect/reports.h"

#include <stdlib.h>
#include <string.h>

#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/runtime.h"

static bool module_stats_is_empty(const mesh_module_stats *entry)
{
    uint64_t any = entry->calls | entry->casts | entry->infos | entry->crashes | entry->dropped |
                   entry->failed_attempts | entry->handlers.count;
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        any |= entry->errors[i];
    return any == 0;
}

/* Appends the statistics of a class index, unless they are all zero. class is NULL for CLASS_UNLISTED. */
static void module_stats_add_index(struct runtime *rt, mesh_module_stats_list *list, uint32_t index,
                                   const struct class *class)
{
    mesh_module_stats *entry = &list->entry[list->count];
    stats_read_class(rt, index, entry);
    entry->capability = class != NULL ? class->capability->name : NULL;
    entry->module = class != NULL ? class->module->ops.name : NULL;
    list->count += !module_stats_is_empty(entry);
}

/* Adds the errors of the calls to an absent class. The node may have gained the class since it called it elsewhere, and
 * the list then has an entry for it already. */
static void module_stats_add_absent(void *context, const char *capability, const char *module, const uint64_t *errors)
{
    mesh_module_stats_list *list = context;
    mesh_module_stats *entry = list->entry, *end = list->entry + list->count;
    while (entry < end && (strcmp(entry->capability, capability) != 0 || strcmp(entry->module, module) != 0))
        entry++;
    if (entry == end)
        list->entry[list->count++] = (mesh_module_stats){.capability = capability, .module = module};
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        entry->errors[i] += errors[i];
}

int module_stats_list(struct runtime *rt, mesh_module_stats_list **list)
{
    const uint32_t classes = atomic_load_explicit(&rt->class_count, memory_order_relaxed);
    mesh_module_stats_list *all = malloc(sizeof *all + (classes + ABSENT_ERRORS_MAX + 1) * sizeof *all->entry);
    if (all == NULL)
        return MESH_ENOMEM;
    *all = (mesh_module_stats_list){.entry = (mesh_module_stats *)(all + 1)};
    pthread_mutex_lock(&rt->lock); /* the lock keeps counts from moving to CLASS_UNLISTED meanwhile */
    for (uint32_t i = 0; i < classes; i++) {
        const struct class *class = runtime_class_at(rt, i);
        if (class != NULL && !clients_is_endpoint(class))
            module_stats_add_index(rt, all, i, class);
    }
    absent_each_errors(rt, module_stats_add_absent, all);
    module_stats_add_index(rt, all, CLASS_UNLISTED, NULL);
    pthread_mutex_unlock(&rt->lock);
    *list = all;
    return MESH_OK;
}

int module_stats_total_errors(struct runtime *rt, uint64_t *total)
{
    mesh_module_stats_list *all;
    const int rc = module_stats_list(rt, &all);
    if (rc != MESH_OK)
        return rc;
    *total = stats_read_counted_errors(rt);
    for (size_t i = 0; i < all->count; i++)
        for (int error = 1; error < MESH_ERROR_SLOTS; error++)
            *total += stats_has_counter(error) ? 0 : all->entry[i].errors[error];
    free(all);
    return MESH_OK;
}
