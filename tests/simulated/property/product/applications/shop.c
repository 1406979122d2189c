/* The methods of the carts and the stock: see shop.h. Only the calls of shoppers_on_* are not the application's own. */
#include "simulated/property/product/applications/shop.h"

#include "simulated/property/product/applications/shoppers.h"

enum { EXPIRY_MS = 40 };

mesh_request shop_request_to(uint32_t id)
{
    return (mesh_request){.capability = SHOP, .id = {&"\0\1\2\3\4"[id], 1}, .timeout_ms = SHOPPERS_TIMEOUT_MS};
}

/* ---- The stock ---- */

struct stock {
    uint32_t taken;
};
MESH_FIELDS(stock, taken);

int stock_take(struct stock *s, uint32_t number, bool is_sold_out, const char **label)
{
    s->taken++;
    if (is_sold_out)
        return mesh_refusef(409, ":sold_out");
    *label = mesh_textf(SHOP_LABEL, number);
    return MESH_OK;
}

int stock_close(struct stock *s, mesh_process *self)
{
    (void)s;
    return mesh_forget(self);
}

MESH_ACTOR(stock);

/* ---- The carts ---- */

struct question {
    mesh_request stock;
    uint32_t number;
    const char *answer;
};

static int ask_stock(mesh_node *node, void *arg)
{
    struct question *q = arg;
    return mesh_invoke(node, &q->stock, NULL, stock_take, q->number, false, &q->answer);
}

static int fan_out(mesh_node *node, struct line *line)
{
    struct question questions[STOCKS];
    mesh_task *tasks[STOCKS];
    uint32_t started = 0;
    int error = MESH_OK;
    while (error == MESH_OK && started < STOCKS) {
        questions[started] = (struct question){shop_request_to(CARTS + started), line->number, NULL};
        error = mesh_spawn(node, ask_stock, &questions[started], &tasks[started]);
        started += error == MESH_OK;
    }
    for (uint32_t i = 0; i < started; i++) {
        int outcome = MESH_OK, waited = mesh_await(tasks[i], MESH_NO_TIMEOUT, &outcome);
        if (waited == MESH_ESTOPPING)
            waited = mesh_await(tasks[i], MESH_NO_TIMEOUT, &outcome);
        error = error ? error : waited ? waited : outcome;
    }
    if (error == MESH_OK) {
        line->label = questions[0].answer;
        line->note = questions[1].answer;
    }
    return error;
}

static int ask_all(mesh_node *node, struct line *line)
{
    mesh_request stocks[STOCKS];
    const char *answers[STOCKS];
    for (uint32_t i = 0; i < STOCKS; i++)
        stocks[i] = shop_request_to(CARTS + i);
    const int error = mesh_invoke_all(node, stocks, STOCKS, NULL, NULL, stock_take, line->number, false, answers);
    if (error == MESH_OK) {
        line->label = answers[0];
        line->note = answers[1];
    }
    return error;
}

static int link_to_stock(mesh_process *self, const mesh_request *stock, uint32_t number)
{
    mesh_result reply;
    const int error = mesh_invoke(mesh_process_node(self), stock, &reply, stock_take, number, false, NULL);
    return error ? error : mesh_link(self, &reply.pid);
}

static int link_to_closed_stock(mesh_process *self, const mesh_request *stock)
{
    mesh_result reply;
    const int error = mesh_invoke(mesh_process_node(self), stock, &reply, stock_close);
    return error ? error : mesh_link(self, &reply.pid);
}

static int announce(mesh_node *node, const mesh_request *stock, uint32_t number)
{
    (void)mesh_publishf(node, mesh_str("orders"), "{:added, ~u}", number);
    const int error = mesh_invoke(node, stock, NULL, stock_take, number, true, NULL);
    return error == MESH_EREFUSED ? mesh_refusef(409, ":sold_out") : error;
}

static int finish_line(struct cart *c, mesh_process *self, struct line *line, enum way way)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_request stock = shop_request_to(CARTS + line->number % STOCKS), nobody = {.capability = SHOP};
    mesh_pid me;
    switch (way) {
    case WAY_ASKS:
    case WAY_PASSES_ON:
        return mesh_invoke(node, &stock, NULL, stock_take, line->number, way == WAY_PASSES_ON, &line->label);
    case WAY_ASKS_ALL:
        return ask_all(node, line);
    case WAY_FANS_OUT:
        return fan_out(node, line);
    case WAY_LINKS:
        return link_to_stock(self, &stock, line->number);
    case WAY_LINKS_LATE:
        return link_to_closed_stock(self, &stock);
    case WAY_CHECKPOINTS:
        shoppers_on_checkpoint(c);
        return mesh_checkpoint(self);
    case WAY_EXPIRES:
        mesh_self(self, &me);
        return mesh_send_afterf(node, EXPIRY_MS, &me, NULL, mesh_message(cart_expire));
    case WAY_REFUSES:
        return mesh_refusef(402, ":too_expensive");
    case WAY_ROLLS_BACK:
        return mesh_roll_backf(self, 402, ":too_expensive");
    case WAY_RETURNS_ERROR:
        return MESH_ENOROW;
    case WAY_ANNOUNCES:
        return announce(node, &stock, line->number);
    case WAY_SENDS_WRONGLY:
        (void)mesh_castf(node, &nobody, mesh_message(stock_take, line->number, false));
        return MESH_OK;
    case WAY_CRASHES:
        shoppers_on_crash(c);
        return mesh_crashf(self, ":broken");
    default:
        return MESH_OK;
    }
}

int cart_add(struct cart *c, mesh_process *self, struct line given, int way)
{
    shoppers_on_method(self, c, given.number);
    mesh_push(&c->recent, given);
    mesh_push(&c->lines, given);
    const int error = finish_line(c, self, &c->lines.items[c->lines.count - 1], (enum way)way);
    shoppers_on_return(given.number, error);
    return error;
}

int cart_list(const struct cart *c, mesh_process *self, struct lines *lines)
{
    shoppers_on_method(self, c, 0);
    *lines = c->lines;
    return MESH_OK;
}

int cart_preview(const struct cart *c, mesh_process *self, struct lines *lines)
{
    shoppers_on_method(self, c, 0);
    *lines = c->lines;
    mesh_push(lines, (struct line){.label = "shipping"});
    return MESH_OK;
}

int cart_expire(struct cart *c, mesh_process *self)
{
    shoppers_on_method(self, c, 0);
    return MESH_ENOROW;
}

int cart_leave(struct cart *c, mesh_process *self)
{
    shoppers_on_method(self, c, 0);
    shoppers_on_leave(c);
    return mesh_stop(self, (mesh_term){0});
}

int cart_check_out(struct cart *c, mesh_process *self)
{
    shoppers_on_method(self, c, 0);
    shoppers_on_check_out(c);
    return mesh_forget(self);
}

MESH_ACTOR(cart, .terminate = shoppers_on_terminate);
