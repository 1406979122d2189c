/* ---- at the receiver of a request ---- */
#include "node/returns.h"

#include <string.h>

#include "node/events.h"
#include "node/links.h"
#include "node/membership.h"
#include "node/relay.h"
#include "node/requests.h"
#include "runtime/runtime.h"

bool returns_is_recallable(const struct membership *m, const struct request *q)
{
    return q->direct && q->from->slot != 0 && cluster_knows(m->cluster, q->from->slot, CLUSTER_RECALLS);
}

void returns_redirect(struct membership *m, struct request *q, uint16_t peer)
{
    q->hint = peer;
    request_enlist(m, q, REQUEST_PARKED);
    if (!q->redirected)
        event_put_shard(q->from, EVENT_SEND_REDIRECT, q->capability, q->shard, ++m->last_number);
    q->redirected = true;
}

void returns_collect(struct membership *m, struct link_event *recall)
{
    const mesh_bytes capability = event_capability(recall);
    struct list *parked = request_bucket(m, capability, recall->shard);
    for (struct list *at = parked->next, *next; at != parked; at = next) {
        struct request *q = (struct request *)at;
        next = at->next;
        if (q->from != recall->link || !q->direct || !request_is_in(q, capability, recall->shard))
            continue;
        request_delist(m, q);
        list_append(&recall->returned, at);
        m->stats.moved += !q->cast;
    }
}

void returns_adopt(struct membership *m, struct node_link *link)
{
    for (struct list *parked = m->requests.parked; parked < m->requests.parked + REQUEST_BUCKETS; parked++) {
        bool any = false;
        for (struct list *at = parked->next; at != parked; at = at->next) {
            struct request *q = (struct request *)at;
            if (q->from == link && q->direct && q->cast) {
                request_make_own(q);
                any = true;
            }
        }
        while (any && !list_is_empty(parked)) {
            const struct request *first = (struct request *)parked->next;
            request_wake(m, first->capability, first->shard);
        }
    }
}

/* Names the node that a returned request belongs at, or its origin if that is unknown. */
static void returns_name_node(struct membership *m, const struct request *q, char name[MESH_NAME_SIZE])
{
    pthread_mutex_lock(&m->lock);
    const struct node_link *to = q->hint != 0 && m->links[q->hint] != NULL ? m->links[q->hint] : q->from;
    memcpy(name, q->behind_release ? m->runtime->name : to->self.node, MESH_NAME_SIZE);
    pthread_mutex_unlock(&m->lock);
}

void returns_send(struct membership *m, struct link_event *recall)
{
    for (struct list *at = recall->returned.next, *next; at != &recall->returned; at = next) {
        struct request *q = (struct request *)at;
        char node[MESH_NAME_SIZE];
        next = at->next;
        returns_name_node(m, q, node);
        if (!q->cast)
            relay_moved(m, q->from, q->from_number, q->trace, mesh_str(node));
        else if (relay_return_cast(m, q, mesh_str(node)) != MESH_OK)
            request_count_dropped(m);
        request_free(q);
    }
    list_init(&recall->returned);
    relay_about_shard(recall->link, ENVELOPE_RECALLED, event_capability(recall), recall->shard, recall->number);
}
