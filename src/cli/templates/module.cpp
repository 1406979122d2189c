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

    std::int64_t quote(mesh::process &self, int qty)
    {
        if (qty < 1 || qty > 100000)
            mesh::refuse("qty"_atom); // keeps the changes made so far, so check first
        quotes++;
        self.checkpoint(); // saves the change, which a crash or a kill would otherwise lose
        return std::int64_t{price} * qty * (qty >= 6 ? 95 : 100) / 100;
    }
    void set_price(mesh::process &self, std::uint32_t cents)
    {
        price = cents;
        self.checkpoint();
    }
};

// The members that are saved: at a checkpoint, when the process moves or is passivated, and when its node stops.
MESH_FIELDS(product, price, quotes);
MESH_UNSAVED(product); // list each member that is not to be saved, such as a cache
// The methods that can be called.
MESH_METHODS(product, quote, set_price);
MESH_TABLES(product); // list each mesh::table and mesh::log that you add, once the actor is durable

// A checkpoint is saved after the reply, and only in memory unless the node has a store: `mesh run --store FILE`.
// With a store and mesh::durable as a third argument, each change is saved before its reply, and needs no checkpoint.
// A method can then undo its changes and refuse the call with mesh::roll_back.
MESH_ACTOR(product, "@MODULE@");
