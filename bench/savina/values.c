/* The workloads whose messages carry more than small integers: structs, doubles, strings and bytes. */
#include <string.h>

#include "savina.h"
#include "support/item.h"

/* ---- carts: each shopper adds N items to a cart like the manual's, and checks out whenever that is full ---- */

MESH_LIST(items, struct item);

struct receipt {
    int64_t lines, letters, cents;
};
MESH_FIELDS(receipt, lines, letters, cents);

struct cart {
    struct items items;
};
MESH_FIELDS(cart, (struct items, items));
MESH_METHODS(cart, "Cart", (size_t, add, (struct item)), (struct receipt, check_out, (void)));

struct shopper {
    int64_t sum;
};
MESH_FIELDS(shopper, sum);
MESH_METHODS(shopper, "Shopper", (void, shop, (int64_t)));

int cart_add(struct cart *c, struct item item, size_t *count)
{
    if (item.qty < 1)
        return mesh_refusef(422, ":bad_quantity");
    mesh_push(&c->items, item);
    *count = c->items.count;
    return MESH_OK;
}

int cart_check_out(struct cart *c, struct receipt *receipt)
{
    for (size_t i = 0; i < c->items.count; i++) {
        const struct item *item = &c->items.items[i];
        receipt->lines++;
        receipt->letters += (int64_t)strlen(item->sku);
        receipt->cents += item->qty * item->cents;
    }
    c->items.count = 0;
    return MESH_OK;
}

int shopper_shop(struct shopper *s, int64_t number)
{
    int64_t seed = number;
    for (int64_t i = 0; i < savina_n; i++) {
        const int64_t drawn = savina_random(&seed);
        const struct item item = {savina_products[drawn / 8 % PRODUCTS], (int)(1 + i % 3), drawn % 1000};
        struct receipt receipt;
        size_t count = 0;
        SAVINA_CALL(number, cart_add, item, &count);
        if (count == CART_LINES || i == savina_n - 1) {
            SAVINA_CALL(number, cart_check_out, &receipt);
            s->sum += receipt.lines + receipt.letters + receipt.cents;
        }
    }
    return savina_done(s->sum);
}

MESH_ACTOR(cart);
MESH_ACTOR(shopper);

static void carts_start(void)
{
    savina_expect(SHOPPERS);
    for (int64_t shopper = 0; shopper < SHOPPERS; shopper++)
        SAVINA_CAST(shopper, shopper_shop, shopper);
}

/* ---- logmap: each series adds up N terms of a logistic map, which the process that knows its rate computes ---- */

struct series {
    int64_t number, terms;
    double sum;
};
MESH_FIELDS(series, number, terms, sum);
MESH_METHODS(series, "Series", (void, start, (int64_t)), (void, add, (double)));

struct rate {
    double value;
};
MESH_FIELDS(rate, value);
MESH_METHODS(rate, "Rate", (void, compute, (double, int64_t)));

int series_start(struct series *s, int64_t number)
{
    s->number = number;
    return SAVINA_CAST(number, rate_compute, savina_first_term(number), number);
}

int series_add(struct series *s, double term)
{
    s->sum += term;
    if (++s->terms == savina_n)
        return savina_done((int64_t)(s->sum * 1000));
    return SAVINA_CAST(s->number, rate_compute, term, s->number);
}

static int rate_init(mesh_process *self, struct rate *r, mesh_term init_arg)
{
    (void)init_arg;
    r->value = savina_rate(savina_number(self));
    return MESH_OK;
}

int rate_compute(struct rate *r, double term, int64_t series)
{
    return SAVINA_CAST(series, series_add, r->value * term * (1 - term));
}

MESH_ACTOR(series);
MESH_ACTOR(rate, .init = rate_init);

static void logmap_start(void)
{
    savina_expect(LOGMAP_SERIES);
    for (int64_t series = 0; series < LOGMAP_SERIES; series++)
        SAVINA_CAST(series, series_start, series);
}

/* ---- filterbank: a source sends N blocks to each channel, a pipeline of filters. A mixer adds up the edges of the
 * blocks that leave them, and asks for another one for each that has left all channels ---- */

struct block {
    double samples[FILTER_SAMPLES];
};
MESH_FIELDS(block, samples);

struct source {
    int64_t sent;
};
MESH_FIELDS(source, sent);
MESH_METHODS(source, "Source", (void, send, (void)));

/* The filter with the number n is in the channel n % FILTER_CHANNELS. */
struct filter {
    int64_t number;
    double previous;
};
MESH_FIELDS(filter, number, previous);
MESH_METHODS(filter, "Filter", (void, apply, (struct block)));

struct mixer {
    int64_t blocks;
    double sum;
};
MESH_FIELDS(mixer, blocks, sum);
MESH_METHODS(mixer, "Mixer", (void, mix, (struct block)));

int source_send(struct source *s)
{
    struct block block;
    if (s->sent == savina_n)
        return MESH_OK;
    savina_fill_block(block.samples, s->sent++);
    for (int64_t channel = 0; channel < FILTER_CHANNELS; channel++)
        SAVINA_CAST(channel, filter_apply, block);
    return MESH_OK;
}

static int filter_init(mesh_process *self, struct filter *f, mesh_term init_arg)
{
    (void)init_arg;
    f->number = savina_number(self);
    return MESH_OK;
}

int filter_apply(struct filter *f, struct block block)
{
    const int64_t next = f->number + FILTER_CHANNELS;
    savina_filter(block.samples, f->number % FILTER_CHANNELS, &f->previous);
    return next / FILTER_CHANNELS < FILTER_STAGES ? SAVINA_CAST(next, filter_apply, block)
                                                  : SAVINA_CAST(0, mixer_mix, block);
}

int mixer_mix(struct mixer *m, struct block block)
{
    m->sum += block.samples[0] + block.samples[FILTER_SAMPLES - 1];
    if (++m->blocks == savina_n * FILTER_CHANNELS)
        return savina_done((int64_t)(m->sum * 512));
    return m->blocks % FILTER_CHANNELS == 0 ? SAVINA_CAST(0, source_send) : MESH_OK;
}

MESH_ACTOR(source);
MESH_ACTOR(filter, .init = filter_init);
MESH_ACTOR(mixer);

static void filterbank_start(void)
{
    for (int i = 0; i < FILTER_WINDOW; i++)
        SAVINA_CAST(0, source_send);
}

/* ---- router: each writer sends N records to a router, which passes each to the archive of its key ---- */

struct record {
    const char *key;
    int64_t writer, step;
    mesh_bytes body;
};
MESH_FIELDS(record, key, writer, step, body);

struct writer {
    int64_t sent;
};
MESH_FIELDS(writer, sent);
MESH_METHODS(writer, "Writer", (void, write, (int64_t)));

struct router {
    int64_t routed;
};
MESH_FIELDS(router, routed);
MESH_METHODS(router, "Router", (void, route, (struct record)));

struct archive {
    int64_t records, sum;
};
MESH_FIELDS(archive, records, sum);
MESH_METHODS(archive, "Archive", (void, store, (struct record)), (void, close, (int64_t)));

int writer_write(struct writer *w, int64_t number)
{
    for (int i = 0; i < ROUTER_BATCH && w->sent < savina_n; i++, w->sent++) {
        const struct record record = {
            savina_keys[(7 * w->sent + number) % ROUTER_KEYS], number, w->sent, {savina_body, sizeof savina_body}};
        SAVINA_CAST(0, router_route, record);
    }
    return MESH_OK;
}

int router_route(struct router *r, struct record record)
{
    const int64_t chosen = savina_archive_of(record.key);
    SAVINA_CAST(chosen, archive_store, record);
    if (++r->routed == savina_n * ROUTER_WRITERS)
        for (int64_t archive = 0; archive < ROUTER_ARCHIVES; archive++)
            SAVINA_CAST(archive, archive_close, archive);
    return MESH_OK;
}

int archive_store(struct archive *a, struct record record)
{
    a->records++;
    a->sum += (int64_t)record.body.len + ((const uint8_t *)record.body.data)[record.step % ROUTER_BODY_BYTES];
    if (record.step % ROUTER_BATCH != ROUTER_BATCH - 1)
        return MESH_OK;
    return SAVINA_CAST(record.writer, writer_write, record.writer);
}

int archive_close(struct archive *a, int64_t number)
{
    return savina_done(a->sum + a->records * number);
}

MESH_ACTOR(writer);
MESH_ACTOR(router);
MESH_ACTOR(archive);

static void router_start(void)
{
    savina_expect(ROUTER_ARCHIVES);
    for (int64_t writer = 0; writer < ROUTER_WRITERS; writer++)
        SAVINA_CAST(writer, writer_write, writer);
}

const struct savina_workload savina_values[] = {
    {"carts", carts_start, {&cart_module, &shopper_module}},
    {"logmap", logmap_start, {&series_module, &rate_module}},
    {"filterbank", filterbank_start, {&source_module, &filter_module, &mixer_module}},
    {"router", router_start, {&writer_module, &router_module, &archive_module}},
    {0},
};
