/* @MODULE@: quotes the price of a quantity, with discounts for packs. Each process represents one product.
 *
 * Messages, in Elixir syntax:
 *     call %{qty: 3}          {:ok, CENTS}, or {:error, :qty} for an invalid quantity
 *     cast %{price: 250}      sets the unit price in cents
 * The init_arg is nil or %{price: CENTS}.
 *
 * This is a sample: replace the state, its fields and the handlers with your own. */
#include <mesh.h>

enum { QTY_MAX = 100000, PRICE_MAX = 1000000, PRICE = 1000 };

static const struct pack {
    int pieces, percent; /* pack price as a percentage of the unit price */
} packs[] = {{1, 100}, {6, 570}, {24, 2160}, {144, 12240}};

enum { PACKS = sizeof packs / sizeof packs[0], LARGEST = 144 };

/* The state of one process. */
struct product {
    int64_t price;
    int64_t quotes; /* number of quotes given */
};

/* The members that are saved: at a checkpoint, when the process moves or is passivated, and when its node stops.
 * List any other one, such as a cache, with MESH_UNSAVED. */
static const mesh_field product_fields[] = {MESH_FIELD(struct product, price),
                                            MESH_DEFAULT(struct product, price, PRICE),
                                            MESH_FIELD(struct product, quotes),
                                            {0}};

/* Returns the lowest price for qty pieces. `best` is a ring buffer of the results for smaller quantities. */
static int64_t best_price(int64_t price, int64_t qty)
{
    int64_t best[LARGEST + 1] = {0};
    for (int64_t n = 1; n <= qty; n++) {
        int64_t lowest = INT64_MAX;
        for (int i = 0; i < PACKS && packs[i].pieces <= n; i++) {
            const int64_t cost = best[(n - packs[i].pieces) % (LARGEST + 1)] + price * packs[i].percent / 100;
            lowest = cost < lowest ? cost : lowest;
        }
        best[n % (LARGEST + 1)] = lowest;
    }
    return best[qty % (LARGEST + 1)];
}

/* Sets the price from a message. Returns an error if it contains no valid price. */
static int set_price(mesh_process *self, struct product *p, mesh_term message)
{
    int64_t price;
    if (mesh_match(message, "%{price: ~i}", &price) != MESH_OK || price < 0 || price > PRICE_MAX)
        return MESH_EINVAL;
    p->price = price;
    return mesh_checkpoint(self); /* saves the change, which a crash or a kill would otherwise lose */
}

/* Runs when a process starts without a saved state. Returning an error aborts the start. With a saved state, `.restore`
 * runs instead, so set timers and subscribe in both. */
static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    return mesh_match(init_arg, "nil") == MESH_OK ? MESH_OK : set_price(self, state, init_arg);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct product *p = state;
    int64_t qty;
    /* Reply to invalid input, because returning an error would crash the process. */
    if (mesh_match(message, "%{qty: ~i}", &qty) != MESH_OK || qty < 1 || qty > QTY_MAX)
        return mesh_replyf(from, "{:error, :qty}");
    p->quotes++;
    mesh_checkpoint(self);
    return mesh_replyf(from, "{:ok, ~i}", best_price(p->price, qty));
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)set_price(self, state, message); /* ignore invalid messages */
    return MESH_OK;
}

/* A checkpoint is saved after the reply, and only in memory unless the node has a store: `mesh run --store FILE`.
 * With a store and `.durable = true`, each change is saved before its reply is sent, and needs no checkpoint.
 * A handler can then undo its changes and refuse the call with mesh_roll_backf.
 * If the module runs on timers, set `.awake = true`, so that its processes restart as soon as their shard moves. */
static const mesh_module module = {.size = sizeof module,
                                   .name = "@MODULE@",
                                   .fields = product_fields,
                                   .init = init,
                                   .handle_call = handle_call,
                                   .handle_cast = handle_cast};

MESH_PLUGIN(&module);
