/* Background check that reports modules which this node lacks, although its store or its peers use them. */
#include "node/core/missing_modules.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/classes.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/modules.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/threads/simulation.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

enum { MISSING_DELAY_MS = 3000, MISSING_CAPABILITIES_MAX = 256, MISSING_PEERS_MAX = 4 };

/* Copies a name. Returns false if the bytes are empty, too long or contain a NUL. */
static bool missing_copy_name(char name[MESH_NAME_SIZE], mesh_bytes bytes)
{
    if (bytes.len == 0 || bytes.len >= MESH_NAME_SIZE || memchr(bytes.data, 0, bytes.len) != NULL)
        return false;
    bytes_to_text(name, bytes);
    return true;
}

/* ---- The store ---- */

struct missing_scan {
    uint32_t count;
    char capabilities[MISSING_CAPABILITIES_MAX][MESH_NAME_SIZE];
    bool found; /* the last listing found a state, whose module and id are in the fields below */
    char module[MESH_NAME_SIZE], id[MESH_ID_MAX];
    size_t id_len;
};

static void missing_on_capability(void *context, mesh_bytes name)
{
    struct missing_scan *scan = context;
    if (scan->count < MISSING_CAPABILITIES_MAX && missing_copy_name(scan->capabilities[scan->count], name))
        scan->count++;
}

static void missing_on_id(void *context, const struct store_id *of)
{
    struct missing_scan *scan = context;
    scan->found = of->id.len <= sizeof scan->id && missing_copy_name(scan->module, of->module);
    scan->id_len = scan->found ? of->id.len : 0;
    copy_bytes(scan->id, of->id.data, scan->id_len);
}

static int missing_list_capability(struct store *store, const char *capability, missing_modules_fn *each, void *context,
                                   struct missing_scan *scan)
{
    const struct store_id like = {.capability = mesh_str(capability), .id = mesh_str("")};
    char module[MESH_NAME_SIZE] = "";
    for (;;) {
        /* The name plus its NUL sorts after all of this module's ids, so the listing continues with the next module. */
        const struct store_id after = {like.capability, {module, strlen(module) + 1}, like.id};
        scan->found = false;
        const int rc = store_list_ids(store, &like, &after, 1, missing_on_id, scan);
        if (rc != MESH_OK || !scan->found)
            return rc;
        memcpy(module, scan->module, sizeof module);
        each(context, capability, module, (mesh_bytes){scan->id, scan->id_len});
    }
}

int missing_modules_list_stored(struct mesh_node *node, const char *capability, missing_modules_fn *each, void *context)
{
    struct store *store = node->durable.store;
    struct missing_scan *scan = calloc(1, sizeof *scan);
    if (scan == NULL)
        return MESH_ENOMEM;
    int rc = capability != NULL ? missing_list_capability(store, capability, each, context, scan)
                                : store_list_capabilities(store, missing_on_capability, scan);
    for (uint32_t i = 0; i < scan->count && rc == MESH_OK; i++)
        rc = missing_list_capability(store, scan->capabilities[i], each, context, scan);
    free(scan);
    return rc;
}

/* Reports a module that has saved states but that this node lacks. Skips a capability that only peers have. */
static void missing_check_stored(void *context, const char *capability, const char *module, mesh_bytes id)
{
    struct mesh_node *node = context;
    struct runtime *rt = &node->runtime;
    if (runtime_capability(rt, capability) != NULL ? runtime_module(rt, module) == NULL
                                                   : !durable_has_peers(&node->durable, mesh_str(capability)))
        hazard_report_named(rt, HAZARD_UNSERVED_STATES, module, log_name("capability", mesh_str(capability)), id);
}

/* ---- The peers ---- */

/* Reports an entry of a peer's mesh_admin:modules() if this node lacks the module. An entry that has only errors is
 * ignored, since a misspelt name in a call causes those. */
static void missing_check_entry(struct mesh_node *node, mesh_term entry)
{
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
    mesh_bytes capability_bytes, module_bytes;
    if (mesh_match(entry, "%{capability: ~b, module: ~b}", &capability_bytes, &module_bytes) != MESH_OK ||
        mesh_match(entry, "%{calls: 0, casts: 0, infos: 0, handler_times: []}") == MESH_OK ||
        !missing_copy_name(capability, capability_bytes) || !missing_copy_name(module, module_bytes))
        return;
    if (capabilities_has(&node->capabilities, capability) && runtime_module(&node->runtime, module) == NULL)
        hazard_report_named(&node->runtime, HAZARD_MISSING_MODULE, module, log_name("capability", mesh_str(capability)),
                            mesh_str(""));
}

/* Asks a peer for its module statistics, since nothing else tells which modules it serves in which capability. */
static int missing_ask_peer(struct mesh_node *node, const char *peer)
{
    mesh_term entries, entry;
    LOCAL_BUF(reply);
    const int rc = node->transport.ops->ask(node->transport.context, peer, "modules", mesh_constant("[]"),
                                            MESH_DEFAULT_TIMEOUT_MS, &reply);
    if (rc == MESH_OK && mesh_match(mesh_buf_term(&reply), "%{modules: ~t}", &entries) == MESH_OK)
        for (struct item_cursor at = items_of(entries); items_next(&at, &entry);)
            missing_check_entry(node, entry);
    return rc;
}

static bool missing_shares_capability(struct membership *m, const struct node_link *link)
{
    bool shares = false;
    pthread_mutex_lock(&m->lock);
    for (const struct capability *cap = m->runtime->capabilities; cap != NULL && !shares; cap = cap->next)
        shares = !link->is_down && cluster_peer_has(m->cluster, mesh_str(cap->name), link->slot);
    pthread_mutex_unlock(&m->lock);
    return shares;
}

static int missing_check_peers(struct membership *m)
{
    int rc = MESH_OK;
    size_t count, asked = 0;
    struct node_link **links = membership_hold_peers(m, &count);
    for (size_t i = 0; i < count && asked < MISSING_PEERS_MAX && rc == MESH_OK; i++) {
        if (!missing_shares_capability(m, links[i]))
            continue;
        rc = missing_ask_peer(m->node, links[i]->self.node);
        asked++;
    }
    membership_drop_peers(links, count);
    return rc;
}

/* ---- The job ---- */

static int missing_run(struct background *job)
{
    struct mesh_node *node = container_of(job, struct mesh_node, missing.job);
    const uint64_t due_ns = atomic_load_explicit(&node->missing.due_ns, memory_order_relaxed);
    int rc = MESH_OK;
    if (clock_now_ns() < due_ns) {
        background_request(job, due_ns);
        return MESH_OK;
    }
    if (node->durable.store != NULL && !store_is_shared(node->durable.store))
        rc = missing_modules_list_stored(node, NULL, missing_check_stored, node);
    /* With access rules the peers are not asked, because one could refuse and log the request as a violation. */
    if (rc == MESH_OK && node->membership != NULL && node->transport.ops->ask != NULL && node->rights == NULL)
        rc = missing_check_peers(node->membership);
    return rc;
}

void missing_modules_init(struct missing_modules *check, struct runtime *rt)
{
    static const struct background_type type = {"missing modules", missing_run,
                                                .retry = {.first_ms = 5000, .max_ms = 60000}};
    if (simulation_here() == NULL)
        background_init(&check->job, rt, &type);
}

void missing_modules_on_hold(struct missing_modules *check)
{
    if (check->job.type == NULL)
        return;
    const uint64_t due_ns = clock_now_ns() + MISSING_DELAY_MS * NS_PER_MS;
    atomic_store_explicit(&check->due_ns, due_ns, memory_order_relaxed);
    background_request(&check->job, due_ns);
}
