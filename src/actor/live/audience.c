/* The clients of a process: see audience.h. */
#include "actor/live/audience.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/pending_output.h"
#include "actor/live/clients.h"
#include "actor/live/join_data.h"
#include "actor/live/outlet.h"
#include "actor/live/presence.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"

/* An event that is held for pending clients. */
struct audience_event {
    struct list link;
    uint64_t number;
    uint64_t to; /* the id of the receiving client, or 0 for all clients */
    size_t name_len, payload_len;
    uint8_t bytes[];
};

static struct audience_client *audience_client_at(struct list *link)
{
    return container_of(link, struct audience_client, link);
}

static struct audience_event *audience_event_at(struct list *link)
{
    return container_of(link, struct audience_event, link);
}

/* ---- The audience ---- */

static struct audience *audience_if_any(const struct actor *a)
{
    return a != NULL && actor_has_clients(a) ? a->relations->audience : NULL;
}

struct audience *audience_of(struct actor *a)
{
    if (actor_has_clients(a))
        return a->relations->audience;
    assert(relations_of(a)->parent == NULL);
    struct audience *r = relations_of(a)->audience = must_calloc(1, sizeof *r);
    list_init(&r->pending);
    list_init(&r->joined);
    list_init(&r->departed);
    list_init(&r->outlets);
    list_init(&r->held);
    actor_set_fact(a, ACTOR_HAS_CLIENTS, true);
    return r;
}

static void audience_free_client(struct audience_client *client)
{
    if (client != NULL)
        join_data_destroy(client->data);
    free(client);
}

static void audience_free_clients(struct list *list)
{
    LIST_FOR_EACH_SAFE (struct audience_client, client, list, link)
        audience_free_client(client);
}

void audience_destroy(struct runtime *rt, struct actor *a)
{
    struct audience *r = a->relations->audience;
    atomic_fetch_sub_explicit(&clients_of(rt)->joins, r->by_id.count, memory_order_relaxed);
    hash_table_fini(&r->by_id, NULL);
    audience_free_clients(&r->pending);
    audience_free_clients(&r->joined);
    audience_free_clients(&r->departed);
    audience_free_client(r->leaving);
    presence_destroy(r->presence);
    LIST_FOR_EACH_SAFE (struct outlet, o, &r->outlets, link)
        free(o);
    LIST_FOR_EACH_SAFE (struct audience_event, e, &r->held, link)
        free(e);
    free(r);
    a->relations->audience = NULL;
    actor_set_fact(a, ACTOR_HAS_CLIENTS, false);
}

struct audience_client *audience_find(const struct actor *a, uint64_t id)
{
    const struct audience *r = audience_if_any(a);
    return r != NULL ? (struct audience_client *)hash_table_find(&r->by_id, id) : NULL;
}

const struct audience_client *audience_find_any(const struct actor *a, uint64_t id)
{
    const struct audience *r = audience_if_any(a);
    const struct audience_client *listed = audience_find(a, id);
    if (r == NULL || listed != NULL)
        return listed;
    if (r->leaving != NULL && r->leaving->hashed.hash == id)
        return r->leaving;
    for (struct list *link = r->departed.prev; link != &r->departed; link = link->prev)
        if (audience_client_at(link)->hashed.hash == id)
            return audience_client_at(link);
    return NULL;
}

static struct outlet *audience_find_outlet(const struct actor *a, uint64_t stream, uint64_t monitor,
                                           const mesh_pid *endpoint)
{
    struct audience *r = audience_if_any(a);
    if (r == NULL)
        return NULL;
    LIST_FOR_EACH (struct outlet, o, &r->outlets, link)
        if (o->stream == stream || o->monitor == monitor || (endpoint != NULL && outlet_leads_to(o, endpoint)))
            return o;
    return NULL;
}

struct outlet *audience_find_stream(const struct actor *a, uint64_t stream)
{
    return audience_find_outlet(a, stream, 0, NULL);
}

struct outlet *audience_find_monitor(const struct actor *a, uint64_t monitor)
{
    return audience_find_outlet(a, 0, monitor, NULL);
}

/* ---- Held events ---- */

/* Frees the held events that are older than every pending client. */
static void audience_trim_held(struct audience *r)
{
    const uint64_t needed = list_is_empty(&r->pending) ? UINT64_MAX : audience_client_at(r->pending.next)->first_held;
    LIST_FOR_EACH_SAFE (struct audience_event, e, &r->held, link) {
        if (e->number >= needed)
            break;
        r->held_bytes -= sizeof *e + e->name_len + e->payload_len;
        list_unlink(&e->link);
        free(e);
    }
}

/* Holds an event for the pending client `to`, or for all if that is 0. If the held events exceed their limit, the joins
 * of the oldest pending clients fail. */
static int audience_hold(struct coroutine *c, struct worker *w, uint64_t to, mesh_bytes name, mesh_term payload)
{
    struct audience *r = audience_of(c->self.actor);
    struct audience_event *e = malloc(sizeof *e + name.len + payload.len);
    if (e == NULL)
        return MESH_ENOMEM;
    *e = (struct audience_event){.number = r->next_held++, .to = to, .name_len = name.len, .payload_len = payload.len};
    memcpy(e->bytes, name.data, name.len);
    memcpy(e->bytes + name.len, payload.data, payload.len);
    list_append(&r->held, &e->link);
    r->held_bytes += sizeof *e + name.len + payload.len;
    while (r->held_bytes > CLIENTS_HELD_MAX_BYTES && r->held.next != r->held.prev)
        audience_end(c, w, audience_client_at(r->pending.next),
                     limit_refuse(c->self.runtime->limits, LIMIT_HELD_EVENTS, MESH_EBUSY));
    return MESH_OK;
}

static int audience_build_event(mesh_buf *body, uint64_t to, mesh_bytes name, mesh_term payload)
{
    return mesh_build(body, "{:event, ~u, ~b, ~t}", to, name, payload);
}

static void audience_send_held(struct coroutine *c, struct worker *w, struct audience_client *client, bool is_late)
{
    struct audience *r = audience_of(c->self.actor);
    struct list *link = &r->held;
    LOCAL_BUF(body);
    while (link->prev != &r->held && audience_event_at(link->prev)->number >= client->first_held)
        link = link->prev;
    for (; link != &r->held; link = link->next) {
        const struct audience_event *e = audience_event_at(link);
        if (e->to != client->hashed.hash && (e->to != 0 || !is_late || e->number < client->first_missed))
            continue;
        const mesh_term payload = {.data = e->bytes + e->name_len, .len = e->payload_len};
        const int rc = audience_build_event(&body, client->hashed.hash, (mesh_bytes){e->bytes, e->name_len}, payload);
        outlet_send(c, w, client->outlet, rc, &body);
    }
}

/* ---- Joining ---- */

int audience_add(struct coroutine *c, struct worker *w, uint64_t id, mesh_term term, const mesh_pid *endpoint)
{
    struct runtime *rt = c->self.runtime;
    struct audience *r = audience_of(c->self.actor);
    if (id == 0 || audience_find(c->self.actor, id) != NULL)
        return MESH_EEXISTS;
    if (r->by_id.count >= clients_of(rt)->max_clients)
        return limit_refuse(rt->limits, LIMIT_CLIENTS, MESH_ELIMIT);
    struct audience_client *client = malloc(sizeof *client + term.len);
    if (client == NULL)
        return MESH_ENOMEM;
    struct outlet *o = audience_find_outlet(c->self.actor, 0, 0, endpoint);
    const int rc = o != NULL ? MESH_OK : outlet_open(c, w, endpoint, &o);
    if (rc != MESH_OK) {
        free(client);
        return rc;
    }
    if (o->clients++ == 0)
        list_append(&r->outlets, &o->link);
    *client = (struct audience_client){.hashed.hash = id,
                                       .outlet = o,
                                       .first_held = r->next_held,
                                       .first_missed = UINT64_MAX,
                                       .len = (uint32_t)term.len};
    memcpy(client->bytes, term.data, term.len);
    hash_table_must_add(&r->by_id, &client->hashed);
    list_append(&r->pending, &client->link);
    atomic_fetch_add_explicit(&clients_of(rt)->joins, 1, memory_order_relaxed);
    return MESH_OK;
}

void audience_accept(struct coroutine *c, struct worker *w, struct audience_client *client, mesh_term reply,
                     bool is_late)
{
    struct actor *a = c->self.actor;
    struct audience *r = audience_of(a);
    mesh_pid self;
    assert(client->state == AUDIENCE_PENDING);
    runtime_pid(c->self.runtime, actor_number(a), &self);
    LOCAL_BUF(body);
    int rc =
        mesh_build(&body, "{:joined, ~u, ~p, {~b, ~b, ~b}, ~t}", client->hashed.hash, &self, a->class->capability_name,
                   a->class->module_name, ((mesh_bytes){actor_id(a), a->id_len}), reply);
    if (rc == MESH_OK)
        rc = clients_check_size(c->self.runtime, mesh_buf_term(&body));
    rc = rc == MESH_OK ? presence_track(c, w, client, join_data_get(client, JOIN_DATA_PRESENCE)) : MESH_ENOREPLY;
    if (rc != MESH_OK) {
        audience_end(c, w, client, rc);
    } else {
        outlet_send(c, w, client->outlet, MESH_OK, &body);
        presence_send_state(c, w, client);
        audience_send_held(c, w, client, is_late);
        list_unlink(&client->link);
        list_append(&r->joined, &client->link);
        client->state = AUDIENCE_JOINED;
        client->outlet->joined++;
        r->joined_count++;
        audience_trim_held(r);
    }
}

/* ---- Leaving ---- */

/* Puts a new message at the front of the process's own mailbox, and returns it. Returns NULL if memory runs out. */
static struct message *audience_push_front(struct coroutine *c, struct worker *w, enum message_kind kind)
{
    struct actor *a = c->self.actor;
    struct message *m = message_get(&c->self.runtime->messages, worker_messages(w));
    if (m == NULL)
        return NULL;
    m->kind = (uint8_t)kind;
    m->class_index = class_index_of(a->class);
    m->by_pid = true;
    m->pid = actor_number(a);
    m->code = CLIENTS_DEPARTED;
    actor_put_first(a, m);
    return m;
}

static bool audience_is_unused(const struct audience *r)
{
    return r->by_id.count == 0 && r->watched == 0 && list_is_empty(&r->departed) && r->leaving == NULL;
}

void audience_schedule(struct coroutine *c, struct worker *w)
{
    struct audience *r = audience_of(c->self.actor);
    if (!r->scheduled && (!list_is_empty(&r->departed) || r->leaving != NULL || audience_is_unused(r)))
        r->scheduled = audience_push_front(c, w, MESSAGE_CLIENTS) != NULL;
}

/* Puts {:left, Client} at the front of the mailbox. If there is no memory for that term, the handler gets nil. */
static void audience_push_left(struct coroutine *c, struct worker *w, const struct audience_client *client)
{
    LOCAL_BUF(left);
    struct message *m = audience_push_front(c, w, MESSAGE_INFO);
    if (m != NULL && mesh_build(&left, "{:left, ~t}", audience_term_of(client)) == MESH_OK)
        (void)payload_set(&m->body, m->inline_body, mesh_buf_term(&left));
}

void audience_deliver_left(struct coroutine *c, struct worker *w)
{
    struct audience *r = audience_of(c->self.actor);
    struct audience_client *client = list_is_empty(&r->departed) ? NULL : audience_client_at(r->departed.next);
    r->scheduled = false;
    audience_free_client(r->leaving);
    r->leaving = client; /* keep the client, since the handler of {:left, Client} may read its data */
    if (client != NULL)
        list_unlink(&client->link);
    if (audience_is_unused(r))
        audience_destroy(c->self.runtime, c->self.actor);
    else
        audience_schedule(c, w);
    if (client != NULL && client->state == AUDIENCE_DEPARTED)
        audience_push_left(c, w, client);
}

void audience_remove(struct coroutine *c, struct worker *w, struct audience_client *client, enum audience_state state)
{
    struct audience *r = audience_of(c->self.actor);
    struct outlet *o = client->outlet;
    assert(client->state <= AUDIENCE_JOINED && state >= AUDIENCE_DEPARTED);
    presence_untrack(c, w, client);
    r->joined_count -= client->state == AUDIENCE_JOINED;
    o->joined -= client->state == AUDIENCE_JOINED;
    if (--o->clients == 0) {
        list_unlink(&o->link);
        outlet_close(c, w, o);
    }
    client->outlet = NULL;
    client->state = (uint8_t)state;
    hash_table_remove(&r->by_id, &client->hashed);
    hash_table_shrink(&r->by_id);
    list_unlink(&client->link);
    list_append(&r->departed, &client->link);
    atomic_fetch_sub_explicit(&clients_of(c->self.runtime)->joins, 1, memory_order_relaxed);
    audience_trim_held(r);
    audience_schedule(c, w);
}

/* Tells the endpoint that a client's join has ended. The id 0 stands for all accepted clients of the outlet. */
static void audience_send_end(struct coroutine *c, struct worker *w, struct outlet *o, uint64_t id, int error)
{
    LOCAL_BUF(body);
    outlet_send_end(c, w, o, mesh_build(&body, "{:ended, ~u, ~i}", id, error), &body);
}

void audience_end(struct coroutine *c, struct worker *w, struct audience_client *client, int error)
{
    audience_send_end(c, w, client->outlet, client->hashed.hash, error);
    audience_remove(c, w, client, AUDIENCE_DEPARTED);
}

static void audience_close_list(struct coroutine *c, struct worker *w, struct list *list, uint64_t stream, bool tells)
{
    LIST_FOR_EACH_SAFE (struct audience_client, client, list, link) {
        if (stream != 0 && client->outlet->stream != stream)
            continue;
        if (tells && (client->state == AUDIENCE_PENDING || client->outlet->joined == 1))
            audience_send_end(c, w, client->outlet, client->state == AUDIENCE_PENDING ? client->hashed.hash : 0,
                              MESH_ELOST);
        audience_remove(c, w, client, AUDIENCE_DEPARTED);
    }
}

void audience_close(struct coroutine *c, struct worker *w, struct outlet *only, bool tells)
{
    struct audience *r = audience_of(c->self.actor);
    const uint64_t stream = only != NULL ? only->stream : 0; /* the outlet is freed with its last client */
    audience_close_list(c, w, &r->joined, stream, tells);
    audience_close_list(c, w, &r->pending, stream, tells);
}

/* ---- In user code ---- */

size_t audience_list(const mesh_process *self, mesh_client *clients, size_t max)
{
    struct audience *r = audience_if_any(self->actor);
    if (r == NULL)
        return 0;
    struct list *link = r->joined.next;
    for (size_t i = 0; i < max && link != &r->joined; i++, link = link->next)
        (void)clients_read_client(audience_term_of(audience_client_at(link)), &clients[i]);
    return r->joined_count;
}

static int audience_send_to_all(struct coroutine *c, struct worker *w, mesh_bytes name, mesh_term payload,
                                const mesh_buf *body)
{
    struct audience *r = audience_of(c->self.actor);
    const bool is_missed =
        !list_is_empty(&r->pending) && audience_client_at(r->pending.next)->first_missed != UINT64_MAX;
    const int rc = is_missed ? audience_hold(c, w, 0, name, payload) : MESH_OK;
    LIST_FOR_EACH (struct outlet, o, &r->outlets, link)
        if (rc == MESH_OK && o->joined > 0)
            outlet_send(c, w, o, MESH_OK, body);
    return rc;
}

/* Sends an event to one client, or to all if `client` is NULL. The size is checked even if there are no clients, so
 * that a test without clients finds an event that is too large. */
static int audience_send_event(mesh_process *self, struct audience_client *client, mesh_bytes name, mesh_term payload)
{
    const uint64_t to = client != NULL ? client->hashed.hash : 0;
    LOCAL_BUF(body);
    int rc = audience_build_event(&body, to, name, payload);
    if (rc == MESH_OK)
        rc = clients_check_size(self->runtime, mesh_buf_term(&body));
    if (rc == MESH_OK && self->coroutine->step != NULL)
        rc = output_check_room(self->coroutine->step);
    if (rc == MESH_OK && audience_if_any(self->actor) != NULL) {
        struct worker *w = worker_enter();
        if (client == NULL)
            rc = audience_send_to_all(self->coroutine, w, name, payload, &body);
        else if (client->state == AUDIENCE_PENDING)
            rc = audience_hold(self->coroutine, w, to, name, payload);
        else
            outlet_send(self->coroutine, w, client->outlet, MESH_OK, &body);
        worker_leave(w);
    }
    return rc;
}

int audience_broadcast(mesh_process *self, mesh_bytes name, mesh_term payload)
{
    coroutine_note_send(self->coroutine);
    return audience_send_event(self, NULL, name, payload);
}

int audience_send(mesh_process *self, uint64_t id, mesh_bytes name, mesh_term payload)
{
    struct audience_client *client = audience_find(self->actor, id);
    coroutine_note_send(self->coroutine);
    return client != NULL ? audience_send_event(self, client, name, payload) : MESH_ENOPROCESS;
}

int audience_eject(mesh_process *self, uint64_t id)
{
    struct audience_client *client = audience_find(self->actor, id);
    coroutine_note_send(self->coroutine);
    if (client == NULL)
        return MESH_ENOPROCESS;
    struct worker *w = worker_enter();
    audience_end(self->coroutine, w, client, MESH_OK);
    worker_leave(w);
    return MESH_OK;
}
