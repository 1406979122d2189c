/* Carts and their stock, written as a beginner would: typed actors without settings, whose methods refuse after a
 * change, pass errors on, and keep the results of tasks. shoppers.h calls them, and has the promises. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_SHOP_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_SHOP_H

#include <mesh/actor.h>

#define SHOP "shop"

/* The ids are one byte. Those of the stock follow those of the carts. */
enum { CARTS = 3, STOCKS = 2 };

/* The behaviour of cart_add after it has added its line. The ways from FIRST_FAILING_WAY on always fail. */
enum way {
    WAY_PLAIN,
    WAY_ASKS,       /* takes the label from a call */
    WAY_ASKS_ALL,   /* takes the label and the note from one mesh_invoke_all */
    WAY_FANS_OUT,   /* takes the label and the note from two tasks */
    WAY_LINKS,      /* links to the stock */
    WAY_LINKS_LATE, /* links to a stock that has ended */
    WAY_CHECKPOINTS,
    WAY_EXPIRES, /* sets a timer whose method fails */
    WAY_REFUSES,
    WAY_ROLLS_BACK,
    WAY_RETURNS_ERROR,
    WAY_PASSES_ON,     /* returns the refusal of the stock */
    WAY_ANNOUNCES,     /* publishes, calls the stock, and then refuses */
    WAY_SENDS_WRONGLY, /* casts to an empty id, and ignores the error */
    WAY_CRASHES,
    WAYS,
    FIRST_FAILING_WAY = WAY_REFUSES
};

struct line {
    uint32_t number;
    const char *label, *note;
    double price;
};
MESH_FIELDS(line, number, label, note, price);
MESH_LIST(lines, struct line);

struct cart {
    struct lines lines;
    struct lines recent; /* the lines that this activation has added */
};
MESH_FIELDS(cart, (struct lines, lines), (MESH_UNSAVED, recent));

/* `preview` returns the lines and one more, with the number 0. `leave` stops the process, and
 * `check_out` forgets the cart. */
MESH_METHODS(cart, "Cart", (void, add, (mesh_process *, struct line, int)),
             (struct lines, list, (mesh_process *), const), (struct lines, preview, (mesh_process *), const),
             (void, expire, (mesh_process *)), (void, leave, (mesh_process *)), (void, check_out, (mesh_process *)));

MESH_METHODS(stock, "Stock", (const char *, take, (uint32_t, bool)), (void, close, (mesh_process *)));

mesh_request shop_request_to(uint32_t id);

/* The label and the note of every line, which is also the result of stock_take. */
#define SHOP_LABEL "item %u"

#endif
