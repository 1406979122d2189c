/* @MODULE@: quotes the price of a quantity, with discounts for packs. Each process represents one product.
 *
 * Other languages send its methods as messages, in Elixir syntax:
 *     {:quote, 3}           the price in cents, or {:error, :qty} for an invalid quantity
 *     {:set_price, 250}     sets the unit price in cents
 *     :read                 the state, as a map
 *
 * This is a sample: replace the state and the methods with your own. */
#include <mesh/actor.h>

enum { QTY_MAX = 100000, PRICE_MAX = 1000000 };

struct product {
    int64_t price;
    int64_t quotes; /* number of quotes given */
};

/* With a store (`mesh run --store FILE`), each change to these is saved before its reply is sent. */
MESH_FIELDS(product, price, (MESH_DEFAULT, price, 1000), quotes);

/* Each method is (result, name, (parameters)), with const if it only reads. */
MESH_METHODS(product, "@MODULE@",          /* the name of the module */
             (int64_t, quote, (int64_t)),  /* the result is the reply */
             (void, set_price, (int64_t)), /* a call of a void method gets :ok */
             (struct product, read, (void), const));

static const struct pack {
    int pieces, percent; /* pack price as a percentage of the unit price */
} packs[] = {{1, 100}, {6, 570}, {24, 2160}, {144, 12240}};

enum { PACKS = sizeof packs / sizeof packs[0], LARGEST = 144 };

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

int product_quote(struct product *p, int64_t qty, int64_t *cents)
{
    if (qty < 1 || qty > QTY_MAX)
        return mesh_refusef(0, ":qty");
    p->quotes++;
    *cents = best_price(p->price, qty);
    return MESH_OK;
}

int product_set_price(struct product *p, int64_t cents)
{
    if (cents < 0 || cents > PRICE_MAX)
        return mesh_refusef(0, ":price");
    p->price = cents;
    return MESH_OK;
}

int product_read(const struct product *p, struct product *current)
{
    *current = *p;
    return MESH_OK;
}

/* These optional handlers get the messages that name no method. Here they serve the callers of a GenServer that the
 * module replaces: the call %{qty: 3} gets {:ok, CENTS}, and the cast %{price: 250} sets the price. */
static int other_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t qty, cents;
    (void)self;
    if (mesh_match(message, "%{qty: ~i}", &qty) != MESH_OK || product_quote(state, qty, &cents) != MESH_OK)
        return mesh_replyf(from, "{:error, :qty}");
    return mesh_replyf(from, "{:ok, ~i}", cents);
}

static int other_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t cents;
    (void)self;
    const int error = mesh_match(message, "%{price: ~i}", &cents);
    return error ? error : product_set_price(state, cents);
}

/* Add `.durable = false` for a cache, or if Elixir nodes share the capability. */
MESH_ACTOR(product, .handle_call = other_call, .handle_cast = other_cast);
