/* The modules of the soak test. Only the tills last: every other process has a new id, and removes itself.
 *
 *     Order    is placed once, posts its amount to a till, and is closed by a reminder, which posts again
 *     Till     adds up orders and tips, and keeps the latest amounts in a table
 *     Room     numbers the lines of its live clients, and is closed by a reminder
 *     Visit    is not durable, and is ended by a timer
 *
 * SHOP_BUILD distinguishes the two builds that reloads alternate between. */
#include <mesh/actor.h>

enum {
    SHOP_KEY_MS = 60000,
    SHOP_LIFE_MS = 5000, /* the lifetime of an order, a room or a visit */
    SHOP_RECEIPTS = 50   /* rows in the table of a till */
};

struct till {
    uint64_t placed, cents, closed, tips;
};
MESH_FIELDS(till, placed, cents, closed, tips);
MESH_METHODS(till, "Till", (void, credit, (mesh_process *, uint64_t)), (void, settle, (void)), (uint64_t, tip, (void)),
             (struct till, read, (void), const), (int, build, (void), const));

int till_credit(struct till *till, mesh_process *self, uint64_t cents)
{
    const uint64_t number = till->placed++;
    till->cents += cents;
    const int error = mesh_table_putf(self, "receipts", mesh_key_uint(number), "~u", cents);
    if (error != MESH_OK || number < SHOP_RECEIPTS)
        return error;
    return mesh_table_delete(self, "receipts", mesh_key_uint(number - SHOP_RECEIPTS));
}

int till_settle(struct till *till)
{
    till->closed++;
    return MESH_OK;
}

int till_tip(struct till *till, uint64_t *number)
{
    *number = ++till->tips;
    return MESH_OK;
}

int till_read(const struct till *till, struct till *totals)
{
    *totals = *till;
    return MESH_OK;
}

int till_build(const struct till *till, int *build)
{
    (void)till;
    *build = SHOP_BUILD;
    return MESH_OK;
}

MESH_ACTOR(till, .durable = true, .key_ms = SHOP_KEY_MS);

struct order {
    const char *till;
    uint64_t placed;
};
MESH_FIELDS(order, till, placed);
MESH_METHODS(order, "Order", (uint64_t, place, (mesh_process *, const char *, uint64_t)),
             (void, close, (mesh_process *)));

int order_place(struct order *order, mesh_process *self, const char *till, uint64_t cents, uint64_t *placed)
{
    const mesh_request to = {.capability = "shop", .id = mesh_str(till)};
    order->till = till;
    *placed = ++order->placed;
    int error = mesh_tag(self, "till", mesh_str(till));
    error = error ? error : mesh_remind_everyf(self, "close", SHOP_LIFE_MS, mesh_message(order_close));
    return error ? error : mesh_postf(self, &to, mesh_message(till_credit, cents));
}

int order_close(struct order *order, mesh_process *self)
{
    const mesh_request to = {.capability = "shop", .id = mesh_str(order->till)};
    const int error = mesh_postf(self, &to, mesh_message(till_settle));
    return error ? error : mesh_forget(self);
}

/* An order is passivated before its reminder is due. */
MESH_ACTOR(order, .durable = true, .short_lived = true, .key_ms = SHOP_KEY_MS, .idle_timeout_ms = SHOP_LIFE_MS / 2);

struct room {
    uint64_t lines;
};
MESH_FIELDS(room, lines);
MESH_METHODS(room, "Room", (void, join, (mesh_process *, mesh_client)), (void, say, (mesh_process *, mesh_client)),
             (void, close, (mesh_process *)));

int room_join(struct room *room, mesh_process *self, mesh_client who)
{
    (void)room, (void)who;
    return mesh_remind_everyf(self, "close", SHOP_LIFE_MS, mesh_message(room_close));
}

int room_say(struct room *room, mesh_process *self, mesh_client who)
{
    (void)who;
    return mesh_broadcastf(self, "said", "%{line: ~u}", ++room->lines);
}

int room_close(struct room *room, mesh_process *self)
{
    (void)room;
    return mesh_forget(self);
}

MESH_ACTOR(room, .durable = true, .presence = true);

struct visit {
    uint64_t number;
};
MESH_FIELDS(visit, number);
MESH_METHODS(visit, "Visit", (uint64_t, enter, (uint64_t)), (void, leave, (mesh_process *)));

static int visit_start(mesh_process *self, struct visit *visit, mesh_term unused)
{
    mesh_pid pid;
    (void)visit, (void)unused;
    mesh_self(self, &pid);
    const int error = mesh_subscribe(self, mesh_str("visitors"));
    return error ? error
                 : mesh_send_afterf(mesh_process_node(self), SHOP_LIFE_MS, &pid, NULL, mesh_message(visit_leave));
}

int visit_enter(struct visit *visit, uint64_t number, uint64_t *echo)
{
    *echo = visit->number = number;
    return MESH_OK;
}

int visit_leave(struct visit *visit, mesh_process *self)
{
    (void)visit;
    return mesh_stopf(self, ":normal");
}

MESH_ACTOR(visit, .init = visit_start, .restore = visit_start, .awake = true, .durable = false);
