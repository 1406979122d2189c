/* The work of a hub for all its sockets: deadlines, the memory of queues, the batches of a drain, and frames. Runs
 * on the loop's thread.
 *
 * The deadlines are in a timing wheel, so a sweep visits only the sockets that may be due. A message does not move its
 * socket: the visit finds the deadline extended, and schedules the next one. */
#include <string.h>

#include "base/util/alloc.h"
#include "gateway/http/stream.h"
#include "gateway/websocket/state.h"

enum {
    WS_HUB_KEPT_BYTES = 1 << 16, /* the most scratch space that a hub keeps between uses */
    WS_HUB_REPORT_STEPS = 1024   /* a hub reports its queues when they change by this part of the limit */
};

_Static_assert(WS_RECHECK_MS / 1000 + 1 < WS_WHEEL_SLOTS, "the wheel holds the longest interval");

struct ws_hub_task {
    struct loop_task task;
    struct ws_hub *hub;
    enum ws_order order;
    size_t count;
};

void ws_hub_unschedule(struct ws_socket *s)
{
    if (s->link == NULL)
        return;
    *s->link = s->next;
    if (s->next != NULL)
        s->next->link = s->link;
    s->link = NULL;
}

void ws_hub_schedule(struct ws_socket *s, uint64_t due_ms)
{
    const uint64_t now_ms = ws_hub_now_ms(s->hub);
    due_ms = due_ms < now_ms ? now_ms : due_ms > now_ms + WS_RECHECK_MS ? now_ms + WS_RECHECK_MS : due_ms;
    ws_hub_unschedule(s);
    s->link = &s->hub->wheel[(due_ms / 1000 + 1) % WS_WHEEL_SLOTS];
    s->next = *s->link;
    if (s->next != NULL)
        s->next->link = &s->next;
    *s->link = s;
}

/* Updates the node's total, unless it would change by less than `step`. Returns true if the total is over its limit,
 * and this hub over its share. */
static bool ws_hub_report_queues(struct ws_hub *hub, size_t step)
{
    struct ws_server *server = hub->server;
    const size_t bytes = hub->loop->queued_bytes, limit = server->limits[WS_LIMIT_ALL_QUEUES];
    if (bytes < hub->reported_bytes + step && hub->reported_bytes < bytes + step)
        return false;
    const size_t change = bytes - hub->reported_bytes; /* wraps around for a decrease */
    const size_t total = atomic_fetch_add_explicit(&server->queued_bytes, change, memory_order_relaxed) + change;
    hub->reported_bytes = bytes;
    return total > limit && bytes > limit / atomic_load_explicit(&server->hub_count, memory_order_relaxed);
}

/* Reports the hub's queues, and posts a task to shed sockets if they are too large. That task runs in the next turn,
 * after the kernel has taken what it can. */
static void ws_hub_watch_queues(struct ws_hub *hub, size_t step)
{
    if (!ws_hub_report_queues(hub, step) || hub->is_shedding)
        return;
    hub->is_shedding = true;
    ws_hub_order(hub, WS_ORDER_SHED, 0);
}

/* Sets the queued_bytes of the hub's tenants, and returns the largest. */
static size_t ws_hub_weigh_tenants(struct ws_hub *hub)
{
    size_t most_bytes = 0;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++)
        for (struct ws_socket *s = hub->wheel[i]; s != NULL; s = s->next)
            s->tenant->queued_bytes = 0;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = hub->wheel[i]; s != NULL; s = s->next) {
            s->tenant->queued_bytes += stream_own_bytes(s->stream);
            most_bytes = s->tenant->queued_bytes > most_bytes ? s->tenant->queued_bytes : most_bytes;
        }
    }
    return most_bytes;
}

/* Returns how long a socket has had queued output, or 0 unless its tenant's queues take more than spared_bytes. */
static uint64_t ws_hub_stall_ms(const struct ws_socket *s, uint64_t now_ms, size_t spared_bytes)
{
    return stream_has_blocks(s->stream) && s->tenant->queued_bytes > spared_bytes ? now_ms - s->queued_ms : 0;
}

/* Closes slow sockets to free the memory of their queues. It considers only the tenants with over half as much memory
 * as the largest. Of their sockets, it closes those that have been behind for over half as long as the worst one, since
 * a client that reads well may just be receiving a large frame. */
static void ws_hub_shed(struct ws_hub *hub)
{
    const uint64_t now_ms = ws_hub_now_ms(hub);
    uint64_t worst_ms = 0;
    ws_room_uncork_all(hub); /* otherwise a corked socket would seem to be behind */
    stream_flush_all(hub->loop);
    if (!ws_hub_report_queues(hub, 0))
        return;
    const size_t spared_bytes = ws_hub_weigh_tenants(hub) / 2;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++)
        for (const struct ws_socket *s = hub->wheel[i]; s != NULL; s = s->next)
            if (ws_hub_stall_ms(s, now_ms, spared_bytes) > worst_ms)
                worst_ms = ws_hub_stall_ms(s, now_ms, spared_bytes);
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = hub->wheel[i], *next; s != NULL; s = next) {
            next = s->next;
            if (ws_hub_stall_ms(s, now_ms, spared_bytes) > worst_ms / 2)
                ws_socket_shed(s);
        }
    }
}

/* Checks the sockets in one slot of the wheel. The slot is emptied first, because each check schedules its socket
 * again, possibly in the same slot. */
static void ws_hub_check(struct ws_hub *hub, struct ws_socket **slot)
{
    hub->due = *slot;
    *slot = NULL;
    if (hub->due != NULL)
        hub->due->link = &hub->due;
    while (hub->due != NULL)
        ws_socket_check(hub->due);
}

static void ws_hub_sweep(struct ws_hub *hub)
{
    const uint64_t now_s = ws_hub_now_ms(hub) / 1000;
    if (now_s - hub->swept_s > WS_WHEEL_SLOTS)
        hub->swept_s = now_s - WS_WHEEL_SLOTS;
    while (hub->swept_s < now_s)
        ws_hub_check(hub, &hub->wheel[++hub->swept_s % WS_WHEEL_SLOTS]);
    hub->left_joins = 0;
    ws_hub_watch_queues(hub, 0);
    if (hub->input.cap > WS_HUB_KEPT_BYTES)
        mesh_buf_fini(&hub->input);
    if (hub->output.cap > WS_HUB_KEPT_BYTES)
        mesh_buf_fini(&hub->output);
}

/* A socket that closes moves to the front of a slot, so the walk does not meet it again as open. */
static void ws_hub_end_sockets(struct ws_hub *hub, size_t count, bool at_once)
{
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = hub->wheel[i], *next; s != NULL && count > 0; s = next) {
            next = s->next;
            count -= s->phase == WS_OPEN;
            if (at_once)
                ws_socket_close(s, WS_CLOSE_GOING_AWAY, "the node is stopping");
            else
                ws_socket_finish(s);
        }
    }
}

static void ws_hub_run(struct loop_task *task)
{
    struct ws_hub_task *t = (struct ws_hub_task *)task;
    if (t->order == WS_ORDER_SWEEP)
        ws_hub_sweep(t->hub);
    else if (t->order == WS_ORDER_SHED)
        ws_hub_shed(t->hub);
    else if (t->order == WS_ORDER_EVICT)
        for (struct ws_socket *s; (s = ws_server_take_evicted(t->hub)) != NULL;)
            ws_socket_evict(s);
    else
        ws_hub_end_sockets(t->hub, t->count, t->order == WS_ORDER_CLOSE);
    if (t->order == WS_ORDER_SHED)
        t->hub->is_shedding = false;
    if (t->order == WS_ORDER_CLOSE) {
        t->hub->is_closed = true;
        atomic_fetch_sub_explicit(&t->hub->server->closing_hubs, 1, memory_order_release);
    }
    free(t);
}

void ws_hub_order(struct ws_hub *hub, enum ws_order order, size_t count)
{
    struct ws_hub_task *t = must_malloc(sizeof *t);
    *t = (struct ws_hub_task){{.run = ws_hub_run}, hub, order, count};
    loop_post(hub->loop, &t->task);
}

struct stream_block *ws_hub_frame(struct ws_hub *hub, enum ws_opcode opcode, mesh_bytes payload)
{
    uint8_t head[WS_FRAME_MAX_HEAD_BYTES];
    const size_t head_len = ws_frame_write_head(opcode, payload.len, head);
    struct stream_block *frame = stream_block_create(hub->loop, head_len + payload.len);
    if (frame != NULL)
        memcpy(mempcpy(frame->bytes, head, head_len), payload.data, payload.len);
    ws_hub_watch_queues(hub, hub->server->limits[WS_LIMIT_ALL_QUEUES] / WS_HUB_REPORT_STEPS);
    return frame;
}

struct stream_block *ws_hub_take_output(struct ws_hub *hub, int rc, enum ws_opcode opcode)
{
    return rc == MESH_OK ? ws_hub_frame(hub, opcode, mesh_buf_bytes(&hub->output)) : NULL;
}
