/* The Depot in C. Only `language` tells it from its twin, depot.cpp. */
#include "depot.h"

int depot_language(const struct depot *d, const char **name)
{
    (void)d;
    *name = "C";
    return MESH_OK;
}

int depot_look(const struct depot *d, struct depot *out)
{
    *out = *d;
    return MESH_OK;
}

int depot_echo(const struct depot *d, struct parcel parcel, struct parcel *out)
{
    (void)d;
    *out = parcel;
    return MESH_OK;
}

int depot_reverse(const struct depot *d, struct numbers numbers, struct numbers *out)
{
    (void)d;
    while (numbers.count > 0)
        mesh_push(out, numbers.items[--numbers.count]);
    return MESH_OK;
}

int depot_add(struct depot *d, struct item item, uint64_t *count)
{
    if (item.qty < 1)
        return mesh_refusef(422, "{:bad_quantity, ~i}", item.qty);
    mesh_push(&d->items, item);
    *count = d->items.count;
    return MESH_OK;
}

int depot_move(struct depot *d, struct place place)
{
    d->place = place;
    return MESH_OK;
}

int depot_stack(struct depot *d, uint8_t shelf, int32_t height, int32_t *before)
{
    if (shelf >= 3)
        return mesh_refusef(0, ":no_shelf");
    *before = d->shelves[shelf];
    d->shelves[shelf] = height;
    return MESH_OK;
}

int depot_burn(struct depot *d, mesh_process *self)
{
    d->items.count = 0;
    return mesh_roll_backf(self, 409, ":insured");
}

/* ---- Posts and reminders ---- */

int depot_receive(struct depot *d, struct item item)
{
    mesh_push(&d->items, item);
    d->arrivals++;
    return MESH_OK;
}

/* The post is pending until a node has the capability `abroad`. */
int depot_ship(struct depot *d, mesh_process *self, mesh_bytes id, struct item item)
{
    const mesh_request to = {.capability = "abroad", .id = id};
    (void)d;
    return mesh_postf(self, &to, mesh_message(depot_receive, item));
}

int depot_expect(struct depot *d, mesh_process *self, uint32_t delay_ms, struct item item)
{
    (void)d;
    return mesh_remindf(self, "delivery", mesh_now_ms() + delay_ms, 0, mesh_message(depot_receive, item));
}

/* ---- Public methods ---- */

int depot_join(struct depot *d, mesh_client who, struct place *place)
{
    if (who.subject.len == 0)
        return mesh_refusef(401, "~s", "Sign in first.");
    d->visitor = mesh_textf("%.*s", (int)who.subject.len, (const char *)who.subject.data);
    *place = d->place;
    return MESH_OK;
}

int depot_left(struct depot *d, mesh_process *self, mesh_client who)
{
    (void)d;
    return mesh_broadcastf(self, "left", "~b", who.subject);
}

int depot_say(struct depot *d, mesh_process *self, mesh_client who, mesh_bytes text)
{
    (void)d;
    return mesh_broadcastf(self, "said", "[~b, ~b]", who.subject, text);
}

int depot_restack(struct depot *d, mesh_client who, uint8_t shelf, int32_t height, int32_t *before)
{
    (void)who;
    return depot_stack(d, shelf, height, before);
}

int depot_order(struct depot *d, mesh_process *self, mesh_requester who, struct item item, uint64_t *count)
{
    (void)who;
    const int error = depot_add(d, item, count);
    return error ? error : mesh_broadcastf(self, "ordered", "~m", mesh_struct(item_fields, &item));
}

int depot_sum(const struct depot *d, mesh_requester who, struct numbers numbers, int64_t *sum)
{
    (void)d;
    (void)who;
    *sum = 0;
    for (size_t i = 0; i < numbers.count; i++)
        *sum += numbers.items[i];
    return MESH_OK;
}

MESH_ACTOR(depot, .durable = true);
