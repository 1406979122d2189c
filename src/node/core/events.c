/* Queueing of link events (up, down, cluster messages, recalls), and their application to the cluster state machine. */
#include "node/core/events.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/log/log.h"
#include "node/assembly/vitals.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/relay.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/storage/quarantine_store.h"

static size_t event_size(const struct link_event *event)
{
    return sizeof *event + event->capability_len + (event->block != NULL ? event->block->len : 0);
}

int event_check_room(const struct node_link *link)
{
    const struct runtime *rt = link->m->runtime;
    if (link->event_bytes < (uint64_t)EVENT_BYTES_MAX + rt->options.max_message)
        return MESH_OK;
    return limit_refuse(rt->limits, LIMIT_PEER_EVENTS, MESH_ELIMIT);
}

static struct link_event *event_queue(struct node_link *link, enum event_kind kind, struct block *block,
                                      uint64_t number, size_t capability_len)
{
    struct link_event *event = must_calloc(1, sizeof *event + capability_len);
    event->item.kind = RUNNER_EVENT;
    event->kind = kind;
    event->link = link_hold(link);
    event->block = block;
    event->number = number;
    event->capability_len = (uint32_t)capability_len;
    event->queued_ms = clock_boot_ms();
    if (link->m->runner.events++ == 0)
        link->m->runner.events_since_ms = event->queued_ms;
    link->event_bytes += event_size(event);
    list_init(&event->returned);
    list_append(&link->m->runner.queue, &event->item.in);
    runner_wake(link->m);
    return event;
}

void event_enqueue(struct node_link *link, enum event_kind kind, struct block *block, uint64_t number)
{
    assert(kind < EVENT_RECALL);
    if (!node_has_reached(link->m->node, NODE_SENDING_OUTPUT))
        event_queue(link, kind, block, number, 0);
    else
        block_release(block);
}

void event_enqueue_shard(struct node_link *link, enum event_kind kind, mesh_bytes capability, uint32_t shard,
                         uint64_t number)
{
    assert(kind >= EVENT_RECALL);
    if (node_has_reached(link->m->node, NODE_SENDING_OUTPUT))
        return;
    struct link_event *event = event_queue(link, kind, NULL, number, capability.len);
    event->shard = shard;
    memcpy(event->capability, capability.data, capability.len);
}

static void event_free(struct link_event *event)
{
    assert(list_is_empty(&event->returned));
    block_release(event->block);
    link_drop(event->link); // NOLINT(clang-analyzer-unix.Malloc): it is counted, which the analyzer does not follow
    free(event);
}

/* ---- applying; with the lock ---- */

static int event_apply_up(struct membership *m, struct node_link *link)
{
    uint16_t slot = 0;
    if (link->is_down)
        return MESH_OK;
    int rc = cluster_link_up(m->cluster, mesh_str(link->self.node), link->self.creation, link->kind, &slot);
    if (rc != MESH_OK)
        return rc;
    assert(link->slot == 0 && slot != 0 && m->links[slot] == NULL);
    link->slot = slot;
    vitals_note_link(m->node->vitals, link->self.node, link->self.creation);
    m->links[slot] = link_hold(link);
    m->stats.links++;
    if (link->kind != CLUSTER_HIDDEN && !m->closed) {
        struct pending_calls *calls = pending_tables_get(&m->pending, slot, m->runtime->worker_count);
        pending_open(calls, link);
        /* Release: pairs with the acquire in link_pending, and publishes the table's content. */
        atomic_store_explicit(&link->calls, calls, memory_order_release);
    }
    if (link->kind == CLUSTER_C && m->barrier.listed.count > 0)
        event_enqueue(link, EVENT_SEND_STRAGGLERS, NULL, 0);
    if (link->stragglers.listed.count > 0) /* the peer's list of stragglers arrived before its link had a slot */
        m->stragglers.due_ns = 0;
    return MESH_OK;
}

static void event_apply_down(struct membership *m, struct link_event *event)
{
    struct node_link *link = event->link;
    assert(link->is_down);
    stragglers_forget(link);
    if (link->slot == 0)
        return;
    assert(m->links[link->slot] == link && m->stats.links > 0);
    event->drops_link = true;
    event->is_unclean = !m->closed && cluster_may_share_capability(m->cluster, link->slot);
    /* Record the loss now: once the lock is released, processes that were running on the peer may restart here. */
    if (event->is_unclean)
        quarantine_note_unclean(m->runtime);
    if (cluster_peer_serves(m->cluster, link->slot) || atomic_load_explicit(&link->has_crashed, memory_order_relaxed))
        vitals_note_loss(m->node->vitals, link->self.node, link->self.creation);
    cluster_link_down(m->cluster, link->slot);
    recalls_on_link_down(m, link->slot);
    recalls_adopt(m, link);
    m->barrier.has_news = true;
    m->links[link->slot] = NULL;
    link->slot = 0;
    m->stats.links--;
}

static void event_apply_capabilities(struct membership *m, struct node_link *link, const struct block *block,
                                     uint32_t shards)
{
    mesh_bytes *names = must_calloc(block->len + 1, sizeof *names);
    size_t count = 0;
    for (size_t at = 0; at < block->len; at += names[count++].len + 1)
        names[count] = mesh_str((const char *)block->bytes + at);
    cluster_beam_capabilities(m->cluster, link->slot, names, count, shards);
    free(names);
}

void event_apply(struct membership *m, struct link_event *event)
{
    struct node_link *link = event->link;
    int rc = MESH_OK;
    assert(m->runner.events > 0);
    m->runner.events--;
    m->runner.events_since_ms = event->queued_ms;
    assert(link->event_bytes >= event_size(event));
    link->event_bytes -= event_size(event);
    if (event->kind == EVENT_RECALL)
        recalls_collect(m, event);
    if (event->kind >= EVENT_SEND_SYNC)
        return;
    m->runner.changed = true;
    membership_refresh(m);
    if (event->kind == EVENT_UP)
        rc = event_apply_up(m, link);
    else if (event->kind == EVENT_DOWN)
        event_apply_down(m, event);
    else if (event->kind == EVENT_CAPABILITIES && link->slot != 0)
        event_apply_capabilities(m, link, event->block, (uint32_t)event->number);
    else if (event->kind == EVENT_MESSAGE && link->slot != 0)
        rc = cluster_receive(m->cluster, link->slot, (mesh_bytes){event->block->bytes, event->block->len});
    m->stats.malformed += rc != MESH_OK && event->kind != EVENT_UP;
    event->error = rc;
    m->runner.needs_run = true;
}

void event_apply_all(struct membership *m, struct list *applied)
{
    LIST_FOR_EACH_SAFE (struct link_event, event, &m->runner.queue, item.in) {
        if (event->item.kind != RUNNER_EVENT || event->kind >= EVENT_SYNC)
            continue;
        list_remove(&event->item.in);
        event_apply(m, event);
        list_append(applied, &event->item.in);
    }
}

/* ---- finishing; without the lock ---- */

void event_finish(struct membership *m, struct link_event *event)
{
    struct node_link *link = event->link;
    if (event->error != MESH_OK) {
        log_write(&m->runtime->log, MESH_LOG_WARN, "link is unusable", log_name("peer", mesh_str(link->self.node)),
                  log_name("error", mesh_str(mesh_error_name(event->error))));
        m->transport.ops->close(link->peer);
    }
    if (event->kind == EVENT_UP && event->error == MESH_OK)
        quarantine_spread_on_link_up(link);
    if (event->kind == EVENT_SEND_STRAGGLERS)
        barrier_send_list(link);
    if (event->kind == EVENT_SYNC) {         /* everything queued before the SYNC has been executed */
        (void)link_await_reservations(link); /* let sends in progress finish: the peer may stop after this reply */
        barrier_send_parked(link);
        relay_send_sync(m, link, event->number, true);
    }
    if (event->kind == EVENT_SEND_SYNC) {
        (void)link_await_reservations(link); /* a cast is counted before it is sent */
        relay_send_sync(m, link, event->number, false);
    }
    if (event->kind == EVENT_SEND_RECALL) {
        (void)link_await_reservations(link); /* requests that took the old route must be sent before the recall */
        relay_send_recall_op(link, ENVELOPE_RECALL, event_capability(event), event->shard, event->number);
    }
    if (event->kind == EVENT_SEND_REDIRECT)
        relay_send_recall_op(link, ENVELOPE_REDIRECT, event_capability(event), event->shard, event->number);
    if (event->kind == EVENT_RECALL)
        recalls_return(m, event);
    if (event->is_unclean)
        quarantine_store_on_loss(m->node->quarantine_store);
    if (event->drops_link)
        link_drop(link);
    event_free(event);
}

void event_finish_all(struct membership *m, struct list *applied)
{
    LIST_FOR_EACH_SAFE (struct link_event, event, applied, item.in)
        event_finish(m, event);
    list_init(applied);
}
