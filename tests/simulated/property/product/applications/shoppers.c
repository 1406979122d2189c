/* The orders of the shop, and the checks of each listing: see shoppers.h. */
#include "simulated/property/product/applications/shoppers.h"

#include <math.h>

#include <mesh_test.h>

#include "simulated/property/fate.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"

enum { ORDERS_MAX = 400, SHOP_SHARDS = 8, SHOPPING_LENGTH = 12, CAST_BURST = 4, LABEL_BYTES = 24 };

struct order {
    uint32_t cart;
    enum way way;
    bool is_cast;
    uint32_t cast; /* the order's number in casts.h, if it is a cast */
    uint64_t ran_ms;
    uint64_t checkpoint_ms;  /* when a method last asked for a checkpoint of a cart with this order, or 0 */
    uint64_t confirmed;      /* the moment at which a reply or a listing first showed the order in the cart, or 0 */
    uint64_t removed;        /* the moment of the reply to a check-out that was sent after the confirmation, or 0 */
    uint64_t removed_ms;     /* when that check-out was sent */
    bool has_failed;         /* The caller got MESH_EREFUSED or MESH_ECRASHED. */
    bool has_returned_error; /* The method has returned an error. */
    bool is_refused;         /* The caller got an error that means "no effect". */
    bool may_be_gone;        /* A method or a fault has discarded a state with this order. */
};

static struct shoppers {
    struct order orders[ORDERS_MAX]; /* indexed by the order's number, from 1 */
    uint32_t count;
    bool opts_out; /* the modules have .durable = false, which a custom store demands */
    bool is_durable;
    bool has_crashed;
    uint64_t moment; /* a logical clock, which also orders the events within one millisecond */
} shoppers;

static int identity_of_cart(uint32_t cart)
{
    return FIRST_CART + (int)cart;
}

static uint32_t cart_of(const mesh_process *self)
{
    return *(const uint8_t *)mesh_id(self).data;
}

static double price_of(uint32_t number)
{
    static const double unusual[] = {INFINITY, -INFINITY, NAN};
    return number % 16 < 3 ? unusual[number % 16] : number / 4.0;
}

/* Whether a call whose method cannot fail may have the result rc. No fault may make it share the failure of another
 * message. */
static bool allows_error(const struct node *from, int rc)
{
    return plan_allows_error(from, rc) && rc != MESH_ECRASHED && rc != MESH_EREFUSED &&
           (rc != MESH_EBACKOFF || shoppers.has_crashed || run_store_was_down(0));
}

/* ---- Listings ---- */

static void check_line(uint32_t cart, const struct line *line)
{
    char label[LABEL_BYTES];
    const double price = price_of(line->number);
    snprintf(label, sizeof label, SHOP_LABEL, line->number);
    EXPECT(line->number >= 1 && line->number <= shoppers.count && shoppers.orders[line->number].cart == cart,
           "cart %u has the line %u, which nobody has ordered there", cart, line->number);
    EXPECT(strcmp(line->label, label) == 0 && strcmp(line->note, label) == 0,
           "the line %u of cart %u has the texts \"%.40s\" and \"%.40s\"", line->number, cart, line->label, line->note);
    EXPECT(isnan(price) ? isnan(line->price) : line->price == price, "the line %u of cart %u has the price %g",
           line->number, cart, line->price);
}

/* Whether a node's stop since since_ms has given up its hand-off, or may still do so. */
static bool has_stop_run_out_of_time(uint64_t since_ms)
{
    FOR_EACH_NODE (NODE_STOPPED)
        if (node->is_late && (node->life == NODE_STOPPING || node->stopped_ms >= since_ms))
            return true;
    return false;
}

/* Whether a fault since since_ms may have lost a state on its way to another node or a store. A node must still count
 * such a loss. */
static bool may_lose_in_transit(uint64_t since_ms)
{
    return (nodes.killed_ms != 0 && nodes.killed_ms >= since_ms) || nodes_were_split(since_ms) ||
           has_stop_run_out_of_time(since_ms) || run_store_was_down(since_ms);
}

static void on_missing(struct order *o, uint32_t number)
{
    const int who = identity_of_cart(o->cart);
    EXPECT(!shoppers.is_durable, "cart %u has lost the answered order %u, despite its store", o->cart, number);
    EXPECT(custody_excuses(who, o->ran_ms) || may_lose_in_transit(o->ran_ms),
           "cart %u has lost the answered order %u without a fault", o->cart, number);
    custody_on_loss(who, o->ran_ms);
    o->may_be_gone = true;
}

/* A node keeps a snapshot or a deletion while its store is down, but only up to a limit. */
static bool may_have_skipped_save(uint64_t since_ms)
{
    return run.has[TINY_UNSAVED_SNAPSHOTS] && run_store_was_down(since_ms);
}

/* Checks an order that is back after its cart has checked out. A deletion is a change like any other: it is lost only
 * in a fault, and a node must count that. */
static void on_returned(const struct order *o, uint32_t number)
{
    const int who = identity_of_cart(o->cart);
    EXPECT(!shoppers.is_durable, "cart %u has the order %u after its check-out, despite its store", o->cart, number);
    if (custody_excuses(who, o->ran_ms) || may_have_skipped_save(o->ran_ms))
        return;
    EXPECT(may_lose_in_transit(o->removed_ms), "cart %u has the order %u after its check-out", o->cart, number);
    custody_on_loss(who, o->removed_ms);
}

static void on_present(struct order *o, uint32_t number, uint64_t asked)
{
    EXPECT(!shoppers.is_durable || (o->way < FIRST_FAILING_WAY && !o->has_failed),
           "cart %u has saved the order %u, which has failed", o->cart, number);
    EXPECT(!o->is_refused, "cart %u has the order %u, whose error means that it had no effect", o->cart, number);
    if (o->removed != 0 && o->removed < asked)
        on_returned(o, number);
    if (o->confirmed == 0)
        o->confirmed = ++shoppers.moment;
}

/* Compares a cart's listing with the orders. It must show every order that was confirmed before `asked`, the moment at
 * which the listing was requested. */
static void check_listing(uint32_t cart, struct lines lines, uint64_t asked)
{
    bool is_listed[ORDERS_MAX] = {false};
    for (const struct line *line = lines.items; line != NULL && line < lines.items + lines.count; line++) {
        check_line(cart, line);
        EXPECT(!is_listed[line->number], "cart %u has the order %u twice", cart, line->number);
        is_listed[line->number] = true;
    }
    for (uint32_t number = 1; number <= shoppers.count; number++) {
        struct order *o = &shoppers.orders[number];
        if (is_listed[number])
            on_present(o, number, asked);
        else if (o->cart == cart && o->confirmed != 0 && o->confirmed < asked && !o->may_be_gone)
            on_missing(o, number);
    }
}

/* Copies the lines into a list that the calling task owns. A push onto a copy of that list must leave it intact. */
static struct lines gather(struct lines lines)
{
    struct lines own = {0};
    for (size_t i = 0; i < lines.count; i++)
        mesh_push(&own, lines.items[i]);
    struct lines copy = own;
    mesh_push(&copy, (struct line){.label = "gift"});
    return own;
}

static int list_cart(mesh_node *node, uint32_t cart, bool in_task)
{
    const mesh_request to = shop_request_to(cart);
    const uint64_t asked = ++shoppers.moment;
    const bool previews = run_one_in(2);
    struct lines lines = {0};
    mesh_result reply;
    const int rc = previews ? mesh_invoke(node, &to, &reply, cart_preview, &lines)
                            : mesh_invoke(node, &to, &reply, cart_list, &lines);
    run_trace("[cart %u] n%d lists %zu lines: %s", cart, nodes_find(node)->number, lines.count, mesh_error_name(rc));
    EXPECT(allows_error(nodes_find(node), rc), "a listing of cart %u fails with %s", cart, mesh_error_name(rc));
    if (rc == MESH_OK && run.phase != PHASE_OVER) {
        EXPECT(!previews || (lines.count > 0 && lines.items[--lines.count].number == 0), "a preview lacks its line");
        check_listing(cart, in_task ? gather(lines) : lines, asked);
    }
    mesh_result_release(&reply);
    return rc;
}

int shoppers_probe(uint32_t *id)
{
    for (*id = 0; *id < CARTS && run.has[USES_SHOP]; ++*id) {
        const int rc = list_cart(nodes_pick(NODE_SERVING)->handle, *id, false);
        if (rc != MESH_OK)
            return rc;
    }
    return MESH_OK;
}

/* ---- Orders ---- */

/* Picks what cart_add does. Crashes and links are restricted, since a crash makes its id back off, and a link keeps
 * processes from being passivated. */
static enum way draw_way(void)
{
    const enum way way = (enum way)run_below(WAYS);
    const bool is_barred =
        (way == WAY_CRASHES && (!run.has[FAULT_BUGS] || run.phase != PHASE_FAULTS || !run_one_in(4))) ||
        (way == WAY_LINKS && !run.has[USES_LINKS]);
    return is_barred || run_one_in(4) ? WAY_PLAIN : way;
}

static void on_outcome(const struct node *from, struct order *o, int rc)
{
    const uint32_t number = (uint32_t)(o - shoppers.orders);
    const bool has_failed = rc == MESH_EREFUSED || rc == MESH_ECRASHED;
    /* A call that the method makes may be refused. */
    const bool may_be_refused = run.has[USES_TIGHT_PLANS] || !plan_is_smooth();
    const bool may_fail = o->way >= FIRST_FAILING_WAY || (o->has_returned_error && may_be_refused);
    run_trace("[cart %u] n%d gets %s for the order %u", o->cart, from->number, mesh_error_name(rc), number);
    const bool is_interrupted = rc == MESH_ENOREPLY && !shoppers.is_durable && o->has_returned_error && may_be_refused;
    EXPECT(allows_error(from, rc) || (has_failed && may_fail) || is_interrupted, "the order %u fails with %s", number,
           mesh_error_name(rc));
    if (o->is_cast)
        return;
    EXPECT(rc != MESH_OK || o->way < FIRST_FAILING_WAY, "the order %u succeeds, although its method fails", number);
    EXPECT(!has_failed || o->confirmed == 0 || !shoppers.is_durable, "the order %u is saved, and fails", number);
    o->has_failed = has_failed;
    o->is_refused = !has_failed && fate_of(rc) == FATE_REFUSED;
    EXPECT(!o->is_refused || o->confirmed == 0, "the order %u has had an effect, despite its error", number);
    if (rc == MESH_OK && o->confirmed == 0)
        o->confirmed = ++shoppers.moment;
}

static void send_order(mesh_node *node, uint32_t cart, bool is_cast)
{
    const mesh_request to = shop_request_to(cart);
    char label[LABEL_BYTES];
    if (shoppers.count + 1 == ORDERS_MAX)
        return;
    const uint32_t number = ++shoppers.count;
    const struct line line = {number, label, label, price_of(number)};
    struct order *o = &shoppers.orders[number];
    snprintf(label, sizeof label, SHOP_LABEL, number);
    *o = (struct order){.cart = cart, .way = draw_way(), .is_cast = is_cast};
    run_trace("[cart %u] n%d sends the order %u, in the way %d", cart, nodes_find(node)->number, number, (int)o->way);
    if (is_cast)
        o->cast = casts_add(nodes_find(node), identity_of_cart(cart), NULL);
    const int rc = is_cast ? mesh_castf(node, &to, mesh_message(cart_add, line, (int)o->way))
                           : mesh_invoke(node, &to, NULL, cart_add, line, (int)o->way);
    if (is_cast)
        casts_on_result(o->cast, rc);
    on_outcome(nodes_find(node), o, rc);
}

static void check_out(mesh_node *node, uint32_t cart)
{
    const mesh_request to = shop_request_to(cart);
    const uint64_t asked = ++shoppers.moment, asked_ms = mesh_test_now_ms();
    const int rc = mesh_invoke(node, &to, NULL, cart_check_out);
    run_trace("[cart %u] n%d checks out: %s", cart, nodes_find(node)->number, mesh_error_name(rc));
    EXPECT(allows_error(nodes_find(node), rc), "a check-out fails with %s", mesh_error_name(rc));
    for (struct order *o = shoppers.orders + 1; o <= shoppers.orders + shoppers.count && rc == MESH_OK; o++)
        if (o->cart == cart && o->confirmed != 0 && o->confirmed < asked && o->removed == 0) {
            o->removed = ++shoppers.moment;
            o->removed_ms = asked_ms;
        }
}

/* Asks a cart to stop. A cart that is durable by default must say what becomes of its state, so its mesh_stop fails. */
static void leave(mesh_node *node, uint32_t cart)
{
    const mesh_request to = shop_request_to(cart);
    const int rc = mesh_invoke(node, &to, NULL, cart_leave);
    run_trace("[cart %u] n%d leaves: %s", cart, nodes_find(node)->number, mesh_error_name(rc));
    EXPECT(!shoppers.is_durable || rc != MESH_OK, "cart %u has stopped, and kept its state without a word", cart);
    EXPECT(allows_error(nodes_find(node), rc) || (shoppers.is_durable && rc == MESH_ECRASHED),
           "leaving cart %u fails with %s", cart, mesh_error_name(rc));
}

static int shop_from_task(mesh_node *node, void *unused)
{
    const uint32_t cart = run_below(CARTS), choice = run_below(40);
    (void)unused;
    if (choice == 0)
        check_out(node, cart);
    else if (choice == 1)
        leave(node, cart);
    else if (choice < 10)
        (void)list_cart(node, cart, true);
    else if (choice < 14)
        for (int i = 0; i < CAST_BURST; i++)
            send_order(node, cart, true);
    else
        send_order(node, cart, false);
    return MESH_OK;
}

static void stream_to_shop(void *unused)
{
    const uint32_t interval_ms = run_duration(100);
    (void)unused;
    for (int i = 0; i < SHOPPING_LENGTH && run.phase != PHASE_OVER; i++, run_sleep(interval_ms)) {
        const struct node *node = nodes_pick(NODE_DRAINING);
        if (node != NULL)
            (void)mesh_spawn(node->handle, shop_from_task, NULL, NULL);
    }
}

void shoppers_start_stream(void)
{
    if (run.has[USES_SHOP])
        run_spawn(stream_to_shop, NULL);
}

/* ---- Reports from the methods ---- */

void shoppers_on_method(mesh_process *self, const struct cart *cart, uint32_t number)
{
    const uint32_t id = cart_of(self);
    struct order *o = &shoppers.orders[number];
    run_trace("[cart %u] n%d runs the order %u on %zu lines", id, nodes_find(mesh_process_node(self))->number, number,
              cart->lines.count);
    run_note(USES_SHOP);
    custody_on_start(identity_of_cart(id), self);
    for (size_t i = 0; i < cart->recent.count; i++)
        check_line(id, &cart->recent.items[i]);
    o->ran_ms = mesh_test_now_ms();
    if (o->is_cast)
        casts_on_handled(o->cast, true);
}

void shoppers_on_return(uint32_t number, int error)
{
    struct order *o = &shoppers.orders[number];
    o->has_returned_error |= error != MESH_OK;
    if (o->is_cast && error != MESH_OK)
        casts_on_failure(o->cast);
}

void shoppers_on_checkpoint(const struct cart *cart)
{
    for (size_t i = 0; i < cart->lines.count; i++)
        shoppers.orders[cart->lines.items[i].number].checkpoint_ms = mesh_test_now_ms();
}

/* Records that the cart's process ends without a save, so its orders may be lost. */
static void discard_state(const struct cart *cart, bool keeps_checkpoint)
{
    for (size_t i = 0; i < cart->lines.count && !shoppers.is_durable; i++) {
        struct order *o = &shoppers.orders[cart->lines.items[i].number];
        o->may_be_gone |= !keeps_checkpoint || o->checkpoint_ms == 0 || may_have_skipped_save(o->checkpoint_ms);
    }
}

void shoppers_on_crash(const struct cart *cart)
{
    run_note(FAULT_BUGS);
    shoppers.has_crashed = true;
    discard_state(cart, true);
}

/* A custom store cannot tell a later process of a checkpoint. */
void shoppers_on_leave(const struct cart *cart)
{
    discard_state(cart, !run.has[USES_CUSTOM_STORE]);
}

void shoppers_on_check_out(const struct cart *cart)
{
    for (size_t i = 0; i < cart->lines.count; i++)
        shoppers.orders[cart->lines.items[i].number].may_be_gone = true;
}

/* Tells custody.h of a normal end, whatever the reason, because no exit reason excuses the loss of a cart. */
void shoppers_on_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const int who = identity_of_cart(cart_of(self));
    char text[64];
    (void)state;
    mesh_inspect_text(reason, text, sizeof text);
    run_trace("[cart %u] n%d terminates it: %s", cart_of(self), nodes_find(mesh_process_node(self))->number, text);
    custody_on_terminate(who, self, mesh_constant(":normal"));
}

/* ---- Nodes ---- */

void shoppers_begin(void)
{
    shoppers = (struct shoppers){0};
    shoppers.opts_out = run.has[USES_SHOP] && (run.has[USES_CUSTOM_STORE] || run_one_in(5));
    shoppers.is_durable = run_has_built_in_store() && !shoppers.opts_out;
}

void shoppers_deploy(const struct node *node)
{
    mesh_module modules[] = {cart_module, stock_module};
    for (size_t i = 0; i < sizeof modules / sizeof *modules && run.has[USES_SHOP]; i++) {
        if (shoppers.opts_out)
            modules[i].durable = false;
        EXPECT_OK(mesh_register_module(node->handle, &modules[i]));
    }
}

void shoppers_serve(const struct node *node)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = SHOP_SHARDS};
    if (run.has[USES_SHOP])
        EXPECT_OK(mesh_register_capability(node->handle, SHOP, &options));
}
