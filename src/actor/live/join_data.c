/* The data of joins: see join_data.h. */
#include "actor/live/join_data.h"

#include <stdlib.h>

#include "actor/durable/gate.h"
#include "actor/live/audience.h"
#include "actor/live/presence.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"

struct join_data {
    struct join_data_slot {
        mesh_term term, before; /* both are owned by the slot */
        bool is_provisional;    /* `term` was set during a reload, and `before` is the previous term */
    } slots[JOIN_DATA_KINDS];
    uint64_t step; /* the durable step that has last set a term, or 0 */
};

mesh_term join_data_get(const struct audience_client *client, enum join_data_kind kind)
{
    return client->data != NULL ? client->data->slots[kind].term : (mesh_term){0};
}

/* Checks and copies a term. It takes no reference instead, since that would keep the term's whole message in memory. */
static int join_data_copy(enum join_data_kind kind, mesh_term term, mesh_term *copy)
{
    static const mesh_limits limits[JOIN_DATA_KINDS] = {
        [JOIN_DATA_PRIVATE] = {.bytes = MESH_CLIENT_DATA_MAX_BYTES},
        [JOIN_DATA_PRESENCE] = {.bytes = MESH_PRESENCE_MAX_BYTES, .elements = MESH_PRESENCE_MAX_ELEMENTS}};
    if (term.data == NULL)
        return MESH_OK;
    const int rc = mesh_term_check(term.data, term.len, &limits[kind], NULL);
    if (rc == MESH_OK && kind == JOIN_DATA_PRESENCE && mesh_match(term, "%{}") != MESH_OK)
        return MESH_EINVAL;
    return rc ? rc : mesh_term_keep((mesh_term){.data = term.data, .len = term.len}, copy);
}

static int join_data_publish(mesh_process *self, struct audience_client *client, mesh_term metadata)
{
    const mesh_term old = join_data_get(client, JOIN_DATA_PRESENCE);
    if (client->entry == NULL ||
        bytes_equal((mesh_bytes){old.data, old.len}, (mesh_bytes){metadata.data, metadata.len}))
        return MESH_OK;
    struct worker *w = worker_enter();
    const int rc = presence_track(self->coroutine, w, client, metadata);
    worker_leave(w);
    return rc == MESH_ELIMIT ? MESH_ETOOBIG : rc;
}

int join_data_set(mesh_process *self, uint64_t id, enum join_data_kind kind, mesh_term term)
{
    struct audience_client *client = audience_find(self->actor, id);
    const bool is_provisional = self->callback == IN_REPLACING_RESTORE;
    mesh_term copy = {0};
    int rc = client != NULL ? join_data_copy(kind, term, &copy) : MESH_ENOPROCESS;
    if (rc == MESH_OK && kind == JOIN_DATA_PRESENCE && !is_provisional)
        rc = join_data_publish(self, client, copy);
    if (rc != MESH_OK) {
        mesh_term_release(&copy);
        return rc;
    }
    if (client->data == NULL)
        client->data = must_calloc(1, sizeof *client->data);
    struct join_data_slot *slot = &client->data->slots[kind];
    if (is_provisional && !slot->is_provisional)
        slot->before = slot->term;
    else
        mesh_term_release(&slot->term);
    slot->is_provisional = is_provisional;
    slot->term = copy;
    client->data->step = self->coroutine->step != NULL ? self->coroutine->step->gate->step : 0;
    return MESH_OK;
}

bool join_data_is_of_step(const struct audience_client *client, uint64_t step)
{
    return client->data != NULL && client->data->step == step;
}

/* Keeps or discards a slot's provisional term. Returns whether the slot's term has thereby changed for good. */
static bool join_data_settle(struct join_data_slot *slot, bool has_switched)
{
    if (!slot->is_provisional)
        return false;
    mesh_term_release(has_switched ? &slot->before : &slot->term);
    *slot = (struct join_data_slot){.term = has_switched ? slot->term : slot->before};
    return has_switched;
}

static void join_data_settle_all(struct coroutine *c, struct list *clients, bool has_switched)
{
    LIST_FOR_EACH_SAFE (struct audience_client, client, clients, link) {
        if (client->data == NULL)
            continue;
        (void)join_data_settle(&client->data->slots[JOIN_DATA_PRIVATE], has_switched);
        if (join_data_settle(&client->data->slots[JOIN_DATA_PRESENCE], has_switched) && client->entry != NULL &&
            presence_track(c, c->worker, client, join_data_get(client, JOIN_DATA_PRESENCE)) != MESH_OK)
            audience_end(c, c->worker, client, MESH_ELOST);
    }
}

void join_data_on_reload(struct coroutine *c, bool has_switched)
{
    struct audience *r = audience_of(c->self.actor);
    join_data_settle_all(c, &r->pending, has_switched);
    join_data_settle_all(c, &r->joined, has_switched);
    join_data_settle_all(c, &r->departed, has_switched);
}

void join_data_destroy(struct join_data *data)
{
    for (size_t i = 0; data != NULL && i < JOIN_DATA_KINDS; i++) {
        mesh_term_release(&data->slots[i].term);
        mesh_term_release(&data->slots[i].before);
    }
    free(data);
}
