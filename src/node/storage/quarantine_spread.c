/* Spreads the quarantine (actor/runtime/crash/quarantine.h) to a node's C peers and its store.
 *
 * A node sends a record to all peers when it imposes or lifts a quarantine, or first learns of that from a peer, and
 * sends all its records on a new link. They travel in the order of the cluster's messages and are merged on arrival, so
 * a peer has them before any shard that is granted to it afterwards. Older nodes ignore the message. */
#include "actor/durable/delivery/due.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "base/term/block.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/services/rights.h"
#include "node/storage/quarantine_message.h"
#include "node/storage/quarantine_store.h"

/* ---- Sending ---- */

/* Returns the message of a record, or NULL without memory. */
static struct block *quarantine_spread_encode(const struct quarantine_record *r)
{
    LOCAL_BUF(message);
    const int rc = quarantine_message_write(r, quarantine_now().now_ms, &message);
    return rc == MESH_OK ? block_copy(message.data, message.len) : NULL;
}

/* A peer that has no rights to the capability does not learn its ids. A link that cannot carry the record is closed,
 * as for a message of the cluster: the next link gets all records. */
static void quarantine_spread_send(struct node_link *const *links, size_t count, const struct quarantine_record *r)
{
    struct block *block = quarantine_spread_encode(r);
    for (size_t i = 0; i < count; i++) {
        const struct membership *m = links[i]->m;
        const mesh_bytes peer = mesh_str(links[i]->self.node);
        if (!rights_may_serve(m->node->rights, peer, r->key.capability) &&
            !rights_may_call(m->node->rights, peer, r->key.capability))
            continue;
        if (block != NULL)
            action_send_message(links[i], block);
        else
            m->transport.ops->close(links[i]->peer);
    }
    block_release(block);
}

void quarantine_spread_on_link_up(struct node_link *link)
{
    struct mesh_node *node = link->m->node;
    struct quarantine_table copy;
    if (link->kind != CLUSTER_C)
        return;
    quarantine_copy(&node->runtime, &copy);
    for (uint32_t i = 0; i < copy.count; i++)
        quarantine_spread_send(&link, 1, copy.records[i]);
    quarantine_table_fini(&copy);
    quarantine_store_on_peer(node->quarantine_store, link->hash);
}

int quarantine_spread_receive(struct node_link *link, mesh_bytes message)
{
    struct mesh_node *node = link->m->node;
    struct quarantine_record r;
    const int rc = quarantine_message_read(message, quarantine_now().now_ms, &r);
    /* A peer that may only call also forwards records, which is no violation. */
    if (rc == MESH_OK && rights_may_serve(node->rights, mesh_str(link->self.node), r.key.capability))
        quarantine_learn(&node->runtime, &r, link->self.node);
    return rc;
}

/* ---- The runtime's hooks ---- */

/* The saved messages of a durable process would notice the lift only at their next check. */
static void quarantine_spread_wake(struct runtime *rt, const struct quarantine_key *key)
{
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
    struct class *class;
    bytes_to_text(capability, key->capability);
    bytes_to_text(module, key->module);
    if (runtime_class_here(rt, module, capability, &class) == MESH_OK && class->durable)
        due_add(rt, class, key->id, 0);
}

static void quarantine_spread_on_change(void *context, const struct quarantine_record *r, enum quarantine_change change,
                                        enum quarantine_source source)
{
    struct mesh_node *node = context;
    const bool is_news = source == QUARANTINE_HERE || (source == QUARANTINE_PEER && change != QUARANTINE_UPDATED);
    if (is_news && node->membership != NULL) {
        size_t count;
        struct node_link **links = membership_hold_peers(node->membership, &count);
        quarantine_spread_send(links, count, r);
        membership_drop_peers(links, count);
    }
    if (source != QUARANTINE_STORE)
        quarantine_store_request(node->quarantine_store);
    if (change == QUARANTINE_LIFTED)
        quarantine_spread_wake(&node->runtime, &r->key);
}

static bool quarantine_spread_await(void *context, uint64_t until_ns)
{
    struct mesh_node *node = context;
    const bool told = node->membership == NULL || membership_confirm(node->membership, until_ns);
    return quarantine_store_await(node->quarantine_store, until_ns) && told;
}

void quarantine_spread_init(struct mesh_node *node)
{
    node->quarantine_store = quarantine_store_create(node);
    quarantine_set_hooks(&node->runtime, (struct quarantine_hooks){.context = node,
                                                                   .changed = quarantine_spread_on_change,
                                                                   .await = quarantine_spread_await});
}

int quarantine_spread_lift(struct mesh_node *node, const struct quarantine_key *key)
{
    if (node->membership != NULL && !rights_may_serve_here(node->rights, key->capability))
        return MESH_EDENIED;
    return quarantine_lift(&node->runtime, key, node->runtime.options.drain_ms);
}
