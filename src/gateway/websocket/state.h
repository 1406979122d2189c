/* Internal state of the WebSocket server.
 *
 *    server -> hubs -> sockets -> channels <- groups <- room
 *
 * A *hub* is the server's part of one event loop, and only that loop's thread uses the hub's sockets. A *channel* is
 * one join of a socket. The channels of a room that share a hub and a protocol version form a *group*, which
 * encodes a broadcast once. The endpoint's callbacks run on workers, and reach a hub as loop tasks, in their order.
 *
 * A *tenant* is a subject, or all anonymous clients together (http/shares.h). */
#ifndef GATEWAY_WEBSOCKET_STATE_H
#define GATEWAY_WEBSOCKET_STATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "gateway/http/loop.h"
#include "gateway/http/shares.h"
#include "gateway/http/stream.h"
#include "gateway/websocket/server.h"

enum { WS_WHEEL_SLOTS = 64 /* each slot covers one second */, WS_RANKS = 32 };

/* The decision whether a join or push is admitted or refused. */
enum ws_verdict { WS_ADMIT, WS_REFUSE_RATE, WS_REFUSE_WAIT };

enum ws_counter { WS_JOINED, WS_ENDED, WS_LOST, WS_RECEIVED, WS_SENT, WS_COUNTERS };

struct ws_server {
    mesh_node *node;
    uint32_t limits[WS_LIMITS_COUNT];

    /* This lock guards the following fields. No other lock is taken under it, except by the node. */
    pthread_mutex_t lock;
    bool is_stopping;
    mesh_endpoint *endpoint; /* opened for the first socket; constant while any hub may use it */
    struct ws_hub *hubs;
    size_t peak;          /* the most sockets that were open at once; see ws_take_usage */
    struct shares shares; /* each tenant's number of sockets, without the evicted ones */
    /* The sockets, indexed by the logarithm of the number of sockets that their tenant had when they were ranked. */
    struct list ranks[WS_RANKS];

    /* The following atomics are relaxed. */
    atomic_size_t sockets;
    _Atomic enum ws_subjects subjects;
    atomic_size_t hub_count, queued_bytes; /* the number of hubs, and the sum of their reported_bytes */
    _Atomic uint64_t reached[WS_LIMITS_COUNT], expired, opened;
    _Atomic uint64_t ahead_ms; /* added to the sockets' clock; only tests change it */

    atomic_size_t closing_hubs; /* a hub's release decrement pairs with the load in ws_close */

    struct refusal_log refusals;
    struct subjects busiest;
};

struct ws_hub {
    struct ws_server *server;
    struct loop *loop;
    struct ws_hub *next;
    struct list evicted; /* sockets to close; guarded by the server's lock */

    /* Only the loop's thread uses the following fields. Each socket is in the wheel, at or before its next deadline. */
    struct ws_socket *wheel[WS_WHEEL_SLOTS];
    struct ws_socket *due; /* the rest of the slot that is being swept */
    uint64_t swept_s;
    void *tenants;                          /* the windows of the tenants, in a tsearch tree */
    uint32_t left_joins;                    /* unanswered joins that were left since the last sweep */
    bool is_closed;                         /* the hub is closed, so the endpoint may be gone */
    size_t reported_bytes;                  /* a recent value of loop->queued_bytes */
    bool is_shedding;                       /* a WS_ORDER_SHED is posted */
    struct list corked;                     /* groups that wait for the end of a burst */
    struct loop_task uncork;                /* a task that stays delayed while any group is corked */
    mesh_buf input, output;                 /* scratch space for one message */
    _Atomic uint64_t counters[WS_COUNTERS]; /* relaxed statistics; other threads only read them */

    /* Workers also write the following fields. */
    _Alignas(64) atomic_size_t backlog_bytes; /* the size of the events posted to this hub; relaxed */
    /* The number of pending calls. Its release decrement, after a completion is posted, pairs with the load in
     * ws_await_calls. */
    atomic_size_t calls;
};

/* Counts a tenant's unanswered calls on one hub: all of them, or those to one room. */
struct ws_window {
    mesh_bytes name;          /* the subject or the room's address; its bytes follow the struct */
    struct ws_window *tenant; /* for a room, the window of all calls; otherwise NULL */
    struct list waiters;      /* the sockets that wait for room in this window, oldest first */
    uint32_t calls, refs;

    /* The following fields are used only in the window of all of a tenant's calls. */
    void *rooms;                 /* the tenant's windows for rooms, in a tsearch tree */
    size_t queued_bytes;         /* the memory of the tenant's queues; valid only while the hub sheds sockets */
    atomic_size_t backlog_bytes; /* the tenant's part of the hub's backlog_bytes; workers also write it */
};

enum ws_phase {
    WS_OPEN,
    WS_FINISHING, /* the socket reads nothing more, and closes when its calls are answered */
    WS_CLOSING,   /* the socket has queued its close frame, and has no channels */
};

struct ws_socket {
    /* The fields that the delivery of a frame needs come first, to share a cache line. */
    struct stream *stream; /* NULL before the upgrade, and once closed */
    struct ws_hub *hub;
    uint64_t expires_ms; /* when the token expires; while closing, when the wait for the client ends */
    uint64_t queued_ms;  /* the time since which the output queue has not been empty */
    enum ws_phase phase;
    bool is_pinged, is_closed_by_client;
    uint8_t inputs;      /* the number of inputs, which wraps around; see ws_socket_on_input */
    bool has_last_frame; /* while closing: the client has answered the close frame */

    struct ws_server *server;
    struct ws_identity *identity;
    struct share *share; /* the tenant's share of sockets, or NULL once evicted; guarded by the server's lock */
    struct list ranked;  /* the link in the server's `ranks` or the hub's `evicted`; guarded by the same lock */
    struct ws_window *tenant;
    struct list waiting;            /* the link in a full window's `waiters`; the reader keeps the message meanwhile */
    struct ws_socket *next, **link; /* the links in a slot of the hub's wheel */
    struct ws_channel *channels;
    /* The protocol version, from the handshake or else from the first message. It is constant once there is a
     * channel. */
    enum ws_version version;
    uint32_t topics, calls;
    uint32_t refs; /* one for the stream, and one for each channel that is not freed */
    uint64_t opened_ms, heard_ms;
    /* The times at which the last call ended and the last join was accepted, or 0. */
    uint64_t answered_ms, joined_ms;
    uint64_t paused_ms; /* the time since which the socket has not been read, or 0 */
    /* The times at which the leaky buckets of the rate limit will be empty: one for admitted frames, and one for
     * refused frames. */
    uint64_t paid_until_ns, excess_until_ns;
    uint64_t spare_frames; /* extra frames that the rate limit allows after long pauses */
    uint32_t fresh_joins;  /* the number of recent joins, each of which excuses one large broadcast */
    struct ws_reader reader;
    mesh_bytes waiting_payload;
    enum ws_opcode waiting_opcode;
    uint8_t *unread; /* input that waits for the end of a pause */
    uint32_t unread_at, unread_len;
    size_t discarded; /* the bytes of input that were discarded while closing */
};

struct ws_channel {
    struct ws_socket *socket;
    struct ws_hub *hub;

    /* Only the endpoint's callbacks use these two fields, except that the hub reads `group` after the task of
     * `joined`. */
    struct ws_group *group;
    bool has_gap;

    /* Only the hub uses the following fields. */
    struct ws_channel *next; /* the next channel of the same socket */
    mesh_join *join;         /* NULL once the channel is detached from its socket */
    mesh_join *leaving;      /* the join of a detached channel, if it is left only once it is answered */
    uint32_t place;          /* the channel's index among the members of its group */
    uint32_t refs;           /* one for the endpoint until `ended`, and one for each push */
    bool is_pending, is_member;
    uint16_t pushes, burst_pushes; /* the unanswered pushes, and those among them that continue a burst */
    uint64_t pushed_ms;

    /* The following fields are constant. */
    struct ws_window *window;
    struct ws_ref join_ref, ref;
    uint8_t topic_len;
    char topic[];
};

static inline void ws_hub_count(struct ws_hub *hub, enum ws_counter counter)
{
    const uint64_t count = atomic_load_explicit(&hub->counters[counter], memory_order_relaxed);
    atomic_store_explicit(&hub->counters[counter], count + 1, memory_order_relaxed);
}

static inline enum ws_subjects ws_server_subjects(const struct ws_server *server)
{
    return atomic_load_explicit(&server->subjects, memory_order_relaxed);
}

/* Returns monotonic time. */
static inline uint64_t ws_hub_now_ms(const struct ws_hub *hub)
{
    return uv_now(&hub->loop->uv) + atomic_load_explicit(&hub->server->ahead_ms, memory_order_relaxed);
}

static inline mesh_bytes ws_channel_topic(const struct ws_channel *c)
{
    return (mesh_bytes){c->topic, c->topic_len};
}

/* ---- Defined in server.c; any thread ---- */

/* Sets the hub of a new socket. Returns false if the server accepts no more sockets. */
bool ws_server_place(struct ws_socket *s, struct loop *loop);

/* Takes a socket out of the limits, and releases its identity. */
void ws_server_remove(struct ws_socket *s);

/* Returns the next socket that the hub must close for WS_LIMIT_SOCKETS, or NULL. */
struct ws_socket *ws_server_take_evicted(struct ws_hub *hub);

/* Writes the metrics of the WebSockets. The context is the server. */
void ws_server_write_metrics(void *context, FILE *to);

/* ---- Defined in hub.c ---- */

enum ws_order { WS_ORDER_SWEEP, WS_ORDER_SHED, WS_ORDER_EVICT, WS_ORDER_FINISH, WS_ORDER_CLOSE };

/* Makes the hub check its deadlines or its queues, close its evicted sockets, finish `count` sockets, or close them
 * all. Any thread may call it. */
void ws_hub_order(struct ws_hub *hub, enum ws_order order, size_t count);

/* ws_hub_schedule moves a socket to the slot of a deadline, and ws_hub_unschedule takes it out of the wheel. */
void ws_hub_schedule(struct ws_socket *s, uint64_t due_ms);
void ws_hub_unschedule(struct ws_socket *s);

/* Returns a frame with one reference, or NULL if memory is exhausted. */
struct stream_block *ws_hub_frame(struct ws_hub *hub, enum ws_opcode opcode, mesh_bytes payload);

/* Like ws_hub_frame, for the message that was written to hub->output. `rc` is the result of that write; if it is an
 * error, returns NULL. */
struct stream_block *ws_hub_take_output(struct ws_hub *hub, int rc, enum ws_opcode opcode);

/* ---- Defined in socket.c ---- */

/* The connection_upgrade_fn of a socket. */
void ws_socket_start(void *context, struct stream *stream, mesh_bytes unread);

/* Queues a frame, or closes the socket if it is over its limit or its token has expired. ws_socket_send is for a
 * broadcast, and ws_socket_give for a frame of this socket alone: it releases the frame, and closes the socket if that
 * is NULL. */
void ws_socket_send(struct ws_socket *s, struct stream_block *frame);
void ws_socket_give(struct ws_socket *s, struct stream_block *frame);

void ws_socket_note_join(struct ws_socket *s);

/* Ends all channels and begins the closing handshake, unless it has begun. `reason` is ASCII. */
void ws_socket_close(struct ws_socket *s, enum ws_close_code code, const char *reason);

/* Closes an open socket for a drain, as soon as its calls are answered. */
void ws_socket_finish(struct ws_socket *s);

/* Frees the socket's queue for WS_LIMIT_ALL_QUEUES, and closes it. */
void ws_socket_shed(struct ws_socket *s);

/* Closes the socket for WS_LIMIT_SOCKETS, without waiting for the client. */
void ws_socket_evict(struct ws_socket *s);

/* Handles the message that waits for a window, and continues with the input. Only a task may call it. */
void ws_socket_retry(struct ws_socket *s, enum ws_verdict verdict);

/* Enforces the deadlines, and schedules the next check. */
void ws_socket_check(struct ws_socket *s);

/* Counts a call as answered, and continues with the input. Only a task may call it, as its last use of a channel. */
void ws_socket_end_call(struct ws_socket *s);

void ws_socket_release(struct ws_socket *s);

/* ---- Defined in channel.c ---- */

/* Handles a client's message. Heartbeats and leaves take effect whatever the verdict. */
void ws_channel_receive(struct ws_socket *s, const struct ws_message *m, enum ws_verdict verdict);

/* The hub's side of the endpoint's callbacks. */
void ws_channel_joined(struct ws_channel *c, mesh_term reply);
void ws_channel_send(struct ws_channel *c, mesh_bytes name, mesh_term payload);
void ws_channel_ended(struct ws_channel *c, mesh_join_end how, const mesh_outcome *outcome);

/* Ends a join that has missed a message, with phx_error. */
void ws_channel_lose(struct ws_channel *c, const char *reason);

/* Ends a join without telling the client, unless it has ended. The channel stays allocated until `ended`. */
void ws_channel_detach(struct ws_channel *c);

/* Finds or adds the window of all of a tenant's calls, and returns a reference. */
struct ws_window *ws_window_of_tenant(struct ws_hub *hub, mesh_bytes subject);
void ws_window_release(struct ws_hub *hub, struct ws_window *w);

/* ---- Defined in room.c ---- */

int ws_room_open_endpoint(struct ws_server *server);

/* These add a channel to its group's members, and remove it. Only the hub may call them. */
void ws_room_add(struct ws_channel *c);
void ws_room_remove(struct ws_channel *c);

/* Notes that a burst of the channel's pushes continues, or has been answered. Only the hub may call it. */
void ws_room_note_burst(const struct ws_channel *c, bool is_answered);

/* Sends the events that wait for the end of a burst. Only the hub may call it. */
void ws_room_uncork_all(struct ws_hub *hub);

#endif
