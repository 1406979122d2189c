// @MODULE@: quotes the price of a quantity, with a discount for large ones. Each process represents one product.
//
// Other languages send its methods as messages, in Elixir syntax:
//     {:quote, 3}           the price in cents, or {:error, :qty} for an invalid quantity
//     {:set_price, 250}     sets the unit price in cents
//
// This is a sample: replace the fields and the methods with your own.
#include <mesh.hpp>

using namespace mesh::literals;

struct product {
    std::uint32_t price = 1000;
    std::int64_t quotes = 0; // number of quotes given

    std::int64_t quote(int qty)
    {
        if (qty < 1 || qty > 100000)
            mesh::refuse("qty"_atom);
        quotes++;
        return std::int64_t{price} * qty * (qty >= 6 ? 95 : 100) / 100;
    }
    void set_price(std::uint32_t cents)
    {
        price = cents;
    }
};

// With a store (`mesh run --store FILE`), each change to these is saved before its reply is sent.
MESH_FIELDS(product, price, quotes);
MESH_METHODS(product, quote, set_price);

// Add mesh::durable(false) for a cache, or if Elixir nodes share the capability.
MESH_ACTOR(product, "@MODULE@");
