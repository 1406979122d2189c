/* The endpoint's callbacks, and the delivery of a room's events to its sockets.
 *
 * The callbacks run on workers, one at a time, and post a notice to each hub concerned. The hub encodes it, since
 * that needs a large stack. Notices keep their order, so a group's members are exactly the joins that a broadcast is
 * for. An event that cannot be posted becomes a gap, which ends those joins with phx_error.
 *
 * In a large room, the endpoint passes the very same presence_state to all clients that join before the next diff. The
 * first gets it like any event. The others share one frame, which has no join_ref and adds nothing to the backlog.
 *
 * A write to each member costs far more than a push. So while a socket's *burst* of pushes is being answered, a large
 * group is *corked*: its broadcasts are queued, but sent only when the burst ends, or with a member's own output. */
#include <assert.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"
#include "gateway/websocket/state.h"

enum {
    WS_ROOM_RESERVE_PARTS = 8, /* the reserve of the backlog is one of this many parts */
    WS_CORK_MIN_MEMBERS = 32,
    WS_CORK_MEMBERS_PER_MS = 10, /* a cork thus lasts at most as long as about ten writes to each member */
    WS_CORK_MAX_MS = 50,
    WS_CORK_TAIL_MS = 2,      /* a burst lasts this long after its last reply, since an event may follow that */
    WS_CORK_QUEUE_PARTS = 16, /* corked frames may fill one of this many parts of a socket's queue */
};

struct ws_room {
    struct list groups;
    _Atomic uint64_t burst_end_ms; /* the time at which the current burst ends; relaxed, and written by the hubs */
    /* The endpoint and each group hold a reference. Acquire-release orders their last uses before the free. */
    atomic_size_t refs;
};

struct ws_group {
    struct ws_hub *hub;
    struct ws_room *room;
    atomic_size_t backlog_bytes; /* the group's own account for posted events; relaxed */

    /* Only the endpoint's callbacks use the following fields. */
    struct list in_room;
    size_t joins;
    mesh_term state; /* the last presence_state; the group owns it, so that no other term gets its address */
    /* The counter to which broadcasts are charged: the tenant's backlog_bytes, or the group's own once it has had joins
     * of two tenants. */
    atomic_size_t *account;
    bool has_gap; /* all joins of the group are being ended, so they need no more events */

    /* Only the hub uses the following fields. It frees the group after the notice of its last join. */
    struct ws_member {
        struct ws_socket *socket;
        struct ws_channel *channel;
    } * members;
    uint32_t count, cap;
    struct stream_block *state_frame; /* the shared frame of a repeated presence_state, or NULL */
    struct list corked;               /* the link in the hub's list of corked groups */
    uint64_t cork_end_ms;
    size_t corked_bytes;

    enum ws_version version;
    uint8_t topic_len;
    char topic[];
};

struct ws_notice {
    struct loop_task task;
    struct ws_hub *hub;
    struct ws_channel *channel;
    struct ws_group *group; /* the group that gets a broadcast or a state; for `ended`, the group to free */
    mesh_join_end how;
    mesh_outcome outcome; /* owns its value, which is the reply or the payload */
    const char *gap;      /* if the value is lost, the reason for that */
    size_t backlog_bytes;
    atomic_size_t *account; /* a further counter that includes backlog_bytes; its owner is freed by a later notice */
    uint8_t name_len;
    char name[];
};

static struct ws_room *ws_room_create(void)
{
    struct ws_room *room = must_calloc(1, sizeof *room);
    list_init(&room->groups);
    atomic_init(&room->refs, 1);
    return room;
}

static void ws_room_release(struct ws_room *room)
{
    if (atomic_fetch_sub_explicit(&room->refs, 1, memory_order_acq_rel) == 1)
        free(room);
}

/* ---- Bursts, on the hub ---- */

void ws_room_note_burst(const struct ws_channel *c, bool is_answered)
{
    const uint64_t end_ms = ws_hub_now_ms(c->hub) + (is_answered ? WS_CORK_TAIL_MS : WS_CORK_MAX_MS);
    if (c->is_member)
        atomic_store_explicit(&c->group->room->burst_end_ms, end_ms, memory_order_relaxed);
}

static bool ws_room_has_burst(const struct ws_group *g)
{
    return ws_hub_now_ms(g->hub) < atomic_load_explicit(&g->room->burst_end_ms, memory_order_relaxed);
}

static void ws_room_uncork(struct ws_group *g)
{
    for (uint32_t i = 0; g->corked_bytes > 0 && i < g->count; i++)
        stream_mark_unsent(g->members[i].socket->stream);
    g->corked_bytes = 0;
    list_remove(&g->corked);
}

void ws_room_uncork_all(struct ws_hub *hub)
{
    while (!list_is_empty(&hub->corked))
        ws_room_uncork(container_of(hub->corked.next, struct ws_group, corked));
}

/* Uncorks the groups whose burst or time is over. It polls, because the burst may be on another hub. */
static void ws_room_uncork_due(struct loop_task *task)
{
    struct ws_hub *hub = container_of(task, struct ws_hub, uncork);
    LIST_FOR_EACH_SAFE (struct ws_group, g, &hub->corked, corked)
        if (!ws_room_has_burst(g) || ws_hub_now_ms(hub) >= g->cork_end_ms)
            ws_room_uncork(g);
    if (!list_is_empty(&hub->corked))
        loop_delay(hub->loop, task);
}

/* Returns whether a broadcast of this size is corked, so that it waits for further broadcasts. */
static bool ws_room_cork(struct ws_group *g, size_t bytes)
{
    struct ws_hub *hub = g->hub;
    if (g->count < WS_CORK_MIN_MEMBERS || !ws_room_has_burst(g) ||
        g->corked_bytes + bytes > hub->server->limits[WS_LIMIT_QUEUE] / WS_CORK_QUEUE_PARTS) {
        ws_room_uncork(g);
        return false;
    }
    if (list_is_empty(&hub->corked)) {
        hub->uncork.run = ws_room_uncork_due;
        loop_delay(hub->loop, &hub->uncork);
    }
    if (g->corked_bytes == 0) {
        g->cork_end_ms = ws_hub_now_ms(hub) + min_u64(g->count / WS_CORK_MEMBERS_PER_MS, WS_CORK_MAX_MS);
        list_append(&hub->corked, &g->corked);
    }
    g->corked_bytes += bytes;
    return true;
}

/* ---- On the hub ---- */

void ws_room_add(struct ws_channel *c)
{
    struct ws_group *g = c->group;
    if (g->count == g->cap)
        ARRAY_MUST_GROW(g->members, g->cap, 1);
    c->is_member = true;
    c->place = g->count++;
    g->members[c->place] = (struct ws_member){c->socket, c};
    ws_hub_count(c->hub, WS_JOINED);
}

void ws_room_remove(struct ws_channel *c)
{
    struct ws_group *g = c->group;
    assert(g->members[c->place].channel == c);
    if (g->corked_bytes > 0)
        stream_mark_unsent(c->socket->stream);
    g->members[c->place] = g->members[--g->count];
    g->members[c->place].channel->place = c->place;
    c->is_member = false;
    ws_hub_count(c->hub, WS_ENDED);
}

static void ws_notice_free(struct ws_notice *n)
{
    atomic_fetch_sub_explicit(&n->hub->backlog_bytes, n->backlog_bytes, memory_order_relaxed);
    if (n->account != NULL)
        atomic_fetch_sub_explicit(n->account, n->backlog_bytes, memory_order_relaxed);
    mesh_term_release(&n->outcome.value);
    free(n);
}

static void ws_notice_run_joined(struct loop_task *task)
{
    struct ws_notice *n = (struct ws_notice *)task;
    if (n->gap != NULL)
        ws_channel_lose(n->channel, n->gap);
    ws_channel_joined(n->channel, n->outcome.value);
    ws_notice_free(n);
}

static struct stream_block *ws_notice_encode(const struct ws_notice *n)
{
    const mesh_bytes topic = {n->group->topic, n->group->topic_len}, name = {n->name, n->name_len};
    enum ws_opcode opcode;
    const int rc =
        ws_message_write_event(n->group->version, NULL, NULL, topic, name, n->outcome.value, &n->hub->output, &opcode);
    return ws_hub_take_output(n->hub, rc, opcode);
}

static void ws_room_drop_state_frame(struct ws_group *g)
{
    if (g->state_frame != NULL)
        stream_block_release(g->state_frame);
    g->state_frame = NULL;
}

/* Walks backwards, because a send can remove its member. A socket has at most one channel in a group. */
static void ws_notice_run_broadcast(struct loop_task *task)
{
    struct ws_notice *n = (struct ws_notice *)task;
    struct ws_group *g = n->group;
    struct stream_block *frame = n->gap == NULL ? ws_notice_encode(n) : NULL;
    if (frame != NULL)
        frame->is_corked = ws_room_cork(g, frame->len);
    for (uint32_t i = g->count; i-- > 0;) {
        if (frame != NULL)
            ws_socket_send(g->members[i].socket, frame);
        else
            ws_channel_lose(g->members[i].channel, n->gap != NULL ? n->gap : mesh_error_name(MESH_ENOMEM));
    }
    if (frame != NULL)
        stream_block_release(frame);
    if (g->state_frame != NULL && bytes_equal_text((mesh_bytes){n->name, n->name_len}, "presence_diff"))
        ws_room_drop_state_frame(g);
    ws_notice_free(n);
}

static void ws_notice_run_message(struct loop_task *task)
{
    struct ws_notice *n = (struct ws_notice *)task;
    if (n->gap != NULL)
        ws_channel_lose(n->channel, n->gap);
    else
        ws_channel_send(n->channel, (mesh_bytes){n->name, n->name_len}, n->outcome.value);
    ws_notice_free(n);
}

static void ws_notice_run_new_state(struct loop_task *task)
{
    ws_room_drop_state_frame(((struct ws_notice *)task)->group);
    ws_notice_run_message(task);
}

static void ws_notice_run_same_state(struct loop_task *task)
{
    struct ws_notice *n = (struct ws_notice *)task;
    struct ws_group *g = n->group;
    if (n->channel->is_member) {
        if (g->state_frame == NULL)
            g->state_frame = ws_notice_encode(n);
        if (g->state_frame != NULL)
            g->state_frame->refs++;
        ws_socket_give(n->channel->socket, g->state_frame);
    }
    ws_notice_free(n);
}

static void ws_notice_run_ended(struct loop_task *task)
{
    struct ws_notice *n = (struct ws_notice *)task;
    ws_channel_ended(n->channel, n->how, &n->outcome);
    if (n->group != NULL) {
        assert(n->group->count == 0);
        ws_room_drop_state_frame(n->group);
        list_remove(&n->group->corked);
        ws_room_release(n->group->room);
        free(n->group->members);
        free(n->group);
    }
    ws_notice_free(n);
}

/* ---- On a worker ---- */

/* Whether the hub's backlog has room for an event of this account. An empty backlog takes an event of any size. */
static bool ws_room_has_backlog_for(const struct ws_hub *hub, const atomic_size_t *account, size_t bytes)
{
    const size_t limit = hub->server->limits[WS_LIMIT_BACKLOG];
    const size_t reserve = ws_server_subjects(hub->server) == WS_SUBJECTS_NONE ? 0 : limit / WS_ROOM_RESERVE_PARTS;
    const struct shares backlog = {.capacity = limit - reserve,
                                   .reserve = reserve,
                                   .total = atomic_load_explicit(&hub->backlog_bytes, memory_order_relaxed)};
    return backlog.total == 0 || shares_allow(&backlog, atomic_load_explicit(account, memory_order_relaxed), bytes);
}

/* Creates a notice for a hub. The notice of an event has a name and an account, and counts toward the backlog. */
static struct ws_notice *ws_notice_create(struct ws_hub *hub, void (*run)(struct loop_task *task), mesh_bytes name,
                                          mesh_term value, atomic_size_t *account)
{
    assert(name.len <= WS_NAME_MAX_BYTES);
    struct ws_notice *n = must_malloc(sizeof *n + name.len);
    *n = (struct ws_notice){.task.run = run, .hub = hub, .name_len = (uint8_t)name.len};
    memcpy(n->name, name.data, name.len);
    if (account != NULL) {
        const size_t bytes = sizeof *n + name.len + value.len;
        if (!ws_room_has_backlog_for(hub, account, bytes)) {
            ws_limit_reached(hub->server, WS_LIMIT_BACKLOG);
            n->gap = ws_limit_name(WS_LIMIT_BACKLOG);
            return n;
        }
        n->backlog_bytes = bytes;
        n->account = account;
        atomic_fetch_add_explicit(account, bytes, memory_order_relaxed);
        atomic_fetch_add_explicit(&hub->backlog_bytes, bytes, memory_order_relaxed);
    }
    if (value.len > 0 && mesh_term_keep(value, &n->outcome.value) != MESH_OK)
        n->gap = mesh_error_name(MESH_ENOMEM);
    return n;
}

static struct ws_group *ws_room_group_for(struct ws_room *room, const struct ws_channel *c)
{
    LIST_FOR_EACH (struct ws_group, g, &room->groups, in_room)
        if (g->hub == c->hub && g->version == c->socket->version)
            return g;
    struct ws_group *g = must_malloc(sizeof *g + c->topic_len);
    *g = (struct ws_group){.hub = c->hub, .room = room, .version = c->socket->version, .topic_len = c->topic_len};
    atomic_fetch_add_explicit(&room->refs, 1, memory_order_relaxed);
    memcpy(g->topic, c->topic, c->topic_len);
    list_append(&room->groups, &g->in_room);
    return g;
}

static void ws_room_on_joined(void *context, void *client, void **room, mesh_term reply)
{
    struct ws_channel *c = client;
    struct ws_notice *n = ws_notice_create(c->hub, ws_notice_run_joined, mesh_str(""), reply, NULL);
    (void)context;
    if (*room == NULL)
        *room = ws_room_create();
    c->group = ws_room_group_for(*room, c);
    atomic_size_t *account = &c->window->tenant->backlog_bytes;
    c->group->account = c->group->joins == 0 || c->group->account == account ? account : &c->group->backlog_bytes;
    c->group->joins++;
    c->group->has_gap = false;
    n->channel = c;
    loop_post(n->hub->loop, &n->task);
}

static void ws_room_on_broadcast(void *context, void *room, mesh_bytes name, mesh_term payload)
{
    (void)context;
    LIST_FOR_EACH (struct ws_group, g, &((struct ws_room *)room)->groups, in_room) {
        if (g->has_gap)
            continue;
        struct ws_notice *n = ws_notice_create(g->hub, ws_notice_run_broadcast, name, payload, g->account);
        n->group = g;
        g->has_gap = n->gap != NULL;
        loop_post(n->hub->loop, &n->task);
    }
}

static struct ws_notice *ws_room_create_state_notice(const struct ws_channel *c, mesh_bytes name, mesh_term state)
{
    struct ws_group *g = c->group;
    struct ws_notice *n;
    if (state.data == g->state.data && state.len == g->state.len) {
        n = ws_notice_create(c->hub, ws_notice_run_same_state, name, g->state, NULL);
    } else {
        n = ws_notice_create(c->hub, ws_notice_run_new_state, name, state, &c->window->tenant->backlog_bytes);
        mesh_term_release(&g->state);
        if (n->gap == NULL)
            (void)mesh_term_keep(n->outcome.value, &g->state); /* only adds a reference */
    }
    n->group = g;
    return n;
}

static void ws_room_on_message(void *context, void *client, mesh_bytes name, mesh_term payload)
{
    struct ws_channel *c = client;
    (void)context;
    if (c->has_gap)
        return;
    struct ws_notice *n =
        bytes_equal_text(name, "presence_state")
            ? ws_room_create_state_notice(c, name, payload)
            : ws_notice_create(c->hub, ws_notice_run_message, name, payload, &c->window->tenant->backlog_bytes);
    n->channel = c;
    c->has_gap = n->gap != NULL;
    loop_post(n->hub->loop, &n->task);
}

static void ws_room_on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    struct ws_channel *c = client;
    struct ws_group *g = c->group;
    struct ws_notice *n = ws_notice_create(c->hub, ws_notice_run_ended, mesh_str(""), outcome->value, NULL);
    (void)context;
    n->channel = c;
    n->how = how;
    n->outcome.error = outcome->error;
    n->outcome.refused = true;
    if (g != NULL && --g->joins == 0) {
        mesh_term_release(&g->state);
        list_unlink(&g->in_room);
        n->group = g;
    }
    loop_post(n->hub->loop, &n->task);
}

static void ws_room_on_emptied(void *context, void *room)
{
    (void)context;
    assert(list_is_empty(&((struct ws_room *)room)->groups));
    ws_room_release(room);
}

int ws_room_open_endpoint(struct ws_server *server)
{
    const mesh_endpoint_options options = {.size = sizeof options,
                                           .joined = ws_room_on_joined,
                                           .broadcast = ws_room_on_broadcast,
                                           .message = ws_room_on_message,
                                           .ended = ws_room_on_ended,
                                           .emptied = ws_room_on_emptied};
    return mesh_endpoint_open(server->node, &options, &server->endpoint);
}
