/* The work of a lane for all its sockets: deadlines, the memory of queues, the batches of a drain, and frames. Runs
 * on the loop's thread.
 *
 * The deadlines are in a timing wheel, so a sweep visits only the sockets that may be due. A message does not move its
 * socket: the visit finds the deadline extended, and schedules the next one. */
#include <string.h>

#include "base/util/alloc.h"
#include "gateway/websocket/state.h"

enum { WS_LANE_KEPT_BYTES = 1 << 16 /* of scratch space */, WS_LANE_REPORT_STEPS = 1024 /* up to the limit */ };

_Static_assert(WS_RECHECK_MS / 1000 + 1 < WS_WHEEL_SLOTS, "the wheel holds the longest interval");

struct ws_lane_task {
    struct loop_task task;
    struct ws_lane *lane;
    enum ws_order order;
    size_t count;
};

void ws_lane_unschedule(struct ws_socket *s)
{
    if (s->link == NULL)
        return;
    *s->link = s->next;
    if (s->next != NULL)
        s->next->link = s->link;
    s->link = NULL;
}

void ws_lane_schedule(struct ws_socket *s, uint64_t due_ms)
{
    const uint64_t now_ms = ws_lane_now_ms(s->lane);
    due_ms = due_ms < now_ms ? now_ms : due_ms > now_ms + WS_RECHECK_MS ? now_ms + WS_RECHECK_MS : due_ms;
    ws_lane_unschedule(s);
    s->link = &s->lane->wheel[(due_ms / 1000 + 1) % WS_WHEEL_SLOTS];
    s->next = *s->link;
    if (s->next != NULL)
        s->next->link = &s->next;
    *s->link = s;
}

/* Updates the node's total, unless it would change by less than `step`. Returns true if the total is over its limit,
 * and this lane over its share. */
static bool ws_lane_report_queues(struct ws_lane *lane, size_t step)
{
    struct ws_server *server = lane->server;
    const size_t bytes = lane->loop->queued_bytes, limit = server->limits[WS_LIMIT_ALL_QUEUES];
    if (bytes < lane->reported_bytes + step && lane->reported_bytes < bytes + step)
        return false;
    const size_t change = bytes - lane->reported_bytes; /* modular */
    const size_t total = atomic_fetch_add_explicit(&server->queued_bytes, change, memory_order_relaxed) + change;
    lane->reported_bytes = bytes;
    return total > limit && bytes > limit / atomic_load_explicit(&server->lane_count, memory_order_relaxed);
}

/* The task runs in the next turn, when the kernel has taken what it can. */
static void ws_lane_watch_queues(struct ws_lane *lane, size_t step)
{
    if (!ws_lane_report_queues(lane, step) || lane->is_shedding)
        return;
    lane->is_shedding = true;
    ws_lane_order(lane, WS_ORDER_SHED, 0);
}

/* Sets the queued_bytes of the lane's holders, and returns the largest. */
static size_t ws_lane_weigh_holders(struct ws_lane *lane)
{
    size_t most_bytes = 0;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++)
        for (struct ws_socket *s = lane->wheel[i]; s != NULL; s = s->next)
            s->holder->queued_bytes = 0;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = lane->wheel[i]; s != NULL; s = s->next) {
            s->holder->queued_bytes += stream_own_bytes(s->stream);
            most_bytes = s->holder->queued_bytes > most_bytes ? s->holder->queued_bytes : most_bytes;
        }
    }
    return most_bytes;
}

/* Returns 0 unless the socket's holder has more than spared_bytes. */
static uint64_t ws_lane_stall_ms(const struct ws_socket *s, uint64_t now_ms, size_t spared_bytes)
{
    return stream_has_blocks(s->stream) && s->holder->queued_bytes > spared_bytes ? now_ms - s->queued_ms : 0;
}

/* Considers the holders with over half as much memory as the largest. Of their sockets, it closes those that have been
 * behind for over half as long as the worst, since a client that reads well may be receiving a large frame. */
static void ws_lane_shed(struct ws_lane *lane)
{
    const uint64_t now_ms = ws_lane_now_ms(lane);
    uint64_t worst_ms = 0;
    ws_room_uncork_all(lane); /* a corked socket is not behind */
    stream_flush_all(lane->loop);
    if (!ws_lane_report_queues(lane, 0))
        return;
    const size_t spared_bytes = ws_lane_weigh_holders(lane) / 2;
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++)
        for (const struct ws_socket *s = lane->wheel[i]; s != NULL; s = s->next)
            if (ws_lane_stall_ms(s, now_ms, spared_bytes) > worst_ms)
                worst_ms = ws_lane_stall_ms(s, now_ms, spared_bytes);
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = lane->wheel[i], *next; s != NULL; s = next) {
            next = s->next;
            if (ws_lane_stall_ms(s, now_ms, spared_bytes) > worst_ms / 2)
                ws_socket_shed(s);
        }
    }
}

/* Each check schedules its socket again, possibly in the same slot. */
static void ws_lane_check(struct ws_lane *lane, struct ws_socket **slot)
{
    lane->due = *slot;
    *slot = NULL;
    if (lane->due != NULL)
        lane->due->link = &lane->due;
    while (lane->due != NULL)
        ws_socket_check(lane->due);
}

static void ws_lane_sweep(struct ws_lane *lane)
{
    const uint64_t now_s = ws_lane_now_ms(lane) / 1000;
    if (now_s - lane->swept_s > WS_WHEEL_SLOTS)
        lane->swept_s = now_s - WS_WHEEL_SLOTS;
    while (lane->swept_s < now_s)
        ws_lane_check(lane, &lane->wheel[++lane->swept_s % WS_WHEEL_SLOTS]);
    lane->abandoned = 0;
    ws_lane_watch_queues(lane, 0);
    if (lane->input.cap > WS_LANE_KEPT_BYTES)
        mesh_buf_fini(&lane->input);
    if (lane->output.cap > WS_LANE_KEPT_BYTES)
        mesh_buf_fini(&lane->output);
}

/* A socket that closes moves to the front of a slot, so the walk does not meet it again as open. */
static void ws_lane_end_sockets(struct ws_lane *lane, size_t count, bool at_once)
{
    for (size_t i = 0; i < WS_WHEEL_SLOTS; i++) {
        for (struct ws_socket *s = lane->wheel[i], *next; s != NULL && count > 0; s = next) {
            next = s->next;
            count -= s->phase == WS_OPEN;
            if (at_once)
                ws_socket_close(s, WS_CLOSE_GOING_AWAY, "the node is stopping");
            else
                ws_socket_finish(s);
        }
    }
}

static void ws_lane_run(struct loop_task *task)
{
    struct ws_lane_task *t = (struct ws_lane_task *)task;
    if (t->order == WS_ORDER_SWEEP)
        ws_lane_sweep(t->lane);
    else if (t->order == WS_ORDER_SHED)
        ws_lane_shed(t->lane);
    else if (t->order == WS_ORDER_EVICT)
        for (struct ws_socket *s; (s = ws_server_take_evicted(t->lane)) != NULL;)
            ws_socket_evict(s);
    else
        ws_lane_end_sockets(t->lane, t->count, t->order == WS_ORDER_CLOSE);
    if (t->order == WS_ORDER_SHED)
        t->lane->is_shedding = false;
    if (t->order == WS_ORDER_CLOSE) {
        t->lane->is_closed = true;
        atomic_fetch_sub_explicit(&t->lane->server->closing_lanes, 1, memory_order_release);
    }
    free(t);
}

void ws_lane_order(struct ws_lane *lane, enum ws_order order, size_t count)
{
    struct ws_lane_task *t = must_malloc(sizeof *t);
    *t = (struct ws_lane_task){{.run = ws_lane_run}, lane, order, count};
    loop_post(lane->loop, &t->task);
}

struct stream_block *ws_lane_frame(struct ws_lane *lane, enum ws_opcode opcode, mesh_bytes payload)
{
    uint8_t head[WS_FRAME_MAX_HEAD_BYTES];
    const size_t head_len = ws_frame_write_head(opcode, payload.len, head);
    struct stream_block *frame = stream_block_create(lane->loop, head_len + payload.len);
    if (frame != NULL)
        memcpy(mempcpy(frame->bytes, head, head_len), payload.data, payload.len);
    ws_lane_watch_queues(lane, lane->server->limits[WS_LIMIT_ALL_QUEUES] / WS_LANE_REPORT_STEPS);
    return frame;
}

struct stream_block *ws_lane_take_output(struct ws_lane *lane, int rc, enum ws_opcode opcode)
{
    return rc == MESH_OK ? ws_lane_frame(lane, opcode, mesh_buf_bytes(&lane->output)) : NULL;
}
