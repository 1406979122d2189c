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

// The members that are saved.
MESH_FIELDS(product, price, quotes);
MESH_UNSAVED(product); // list each member that is not to be saved, such as a cache
// The methods that can be called.
MESH_METHODS(product, quote, set_price);
MESH_TABLES(product); // list each mesh::table and mesh::log that you add

// With a store (`mesh run --store FILE`), each change is saved before its reply is sent. Add mesh::durable(false) as a
// third argument for a cache, or if Elixir nodes share the capability.
MESH_ACTOR(product, "@MODULE@");
