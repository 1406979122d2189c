/* Reports the capabilities that have durable processes to the cluster: see durable_capabilities.h. */
#include "node/storage/durable_capabilities.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/modules.h"
#include "base/util/container_of.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* Tells the cluster that a capability has durable processes. Also implements durable->on_first_load. */
static void durable_capabilities_mark(void *context, mesh_bytes capability, bool by_default)
{
    struct membership *m = context;
    pthread_mutex_lock(&m->lock);
    if (!m->closed && cluster_mark_durable(m->cluster, capability, by_default))
        runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

bool durable_capabilities_is_all(struct runtime *rt, bool by_default)
{
    const struct module *first = modules_newest(rt), *module = first;
    bool has_default = false;
    for (; module != NULL && module->ops.durable; module = module->next)
        has_default = has_default || module_is_durable_by_default(module_serving(module));
    return first != NULL && module == NULL && has_default == by_default;
}

static void durable_capabilities_on_id(void *context, const struct store_id *of)
{
    (void)of;
    *(bool *)context = true;
}

/* Marks the capability if the store has a durable process of it. */
static int durable_capabilities_look_up(struct membership *m, const char *capability)
{
    int rc = MESH_OK;
    for (const struct module *at = modules_newest(m->runtime); at != NULL && rc == MESH_OK; at = at->next) {
        bool found = false;
        const struct store_id like = {mesh_str(capability), mesh_str(at->ops.name), mesh_str("")};
        if (at->ops.durable)
            rc = store_list_ids(m->node->durable.store, &like, NULL, 1, durable_capabilities_on_id, &found);
        if (found)
            durable_capabilities_mark(m, mesh_str(capability), module_is_durable_by_default(module_serving(at)));
    }
    return rc;
}

static int durable_capabilities_run(struct background *job)
{
    struct membership *m = container_of(job, struct membership, search);
    int rc = MESH_OK;
    for (struct capability *cap = m->runtime->capabilities; cap != NULL && rc == MESH_OK; cap = cap->next)
        if (!atomic_load(&m->runtime->stopping) && atomic_exchange(&cap->needs_search, false) &&
            (rc = durable_capabilities_look_up(m, cap->name)) != MESH_OK)
            atomic_store(&cap->needs_search, true);
    return rc;
}

void durable_capabilities_init(struct membership *m)
{
    static const struct background_type type = {"durable capabilities", durable_capabilities_run,
                                                .retry = {.first_ms = 500, .max_ms = 30000}};
    background_init(&m->search, m->runtime, &type);
    m->node->durable.on_first_load = durable_capabilities_mark;
}

void durable_capabilities_search(struct membership *m, struct capability *cap)
{
    atomic_store(&cap->needs_search, true);
    background_request(&m->search, 0);
}
