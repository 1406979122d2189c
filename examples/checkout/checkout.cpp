// A checkout that takes stock once and charges once, wherever its node is killed. In build/release/examples:
//
//     export PATH="$PWD/..:$PATH" MESH_SERVICES=payments,url=http://127.0.0.1:4100
//     python3 ../../../examples/support/stand_in.py &    # the payment provider, which prints and accepts each charge
//     mesh run --name shop@127.0.0.1 --store shop.db --module ./checkout.so --capability shop &
//     mesh call shop Stock tea '{:supply, 10, 350}'
//     mesh call shop Cart ada '{:add, "tea", 2}'
//     mesh call shop Cart ada :buy
//     mesh call shop Cart ada :status                    # :paid
//
// Each stage of a purchase is a reminder or a fetch, which is saved with the stage before it. A stage may run again
// after a kill, so its effects carry a key that is the same in every run: the calls that take stock the attempt key,
// and the request to the service "payments" its Idempotency-Key.
#include <mesh.hpp>

using namespace mesh::literals;
using namespace std::chrono_literals;

// One process for each product.
struct stock {
    std::int64_t available = 0;
    std::uint32_t price = 0;

    void supply(std::uint32_t qty, std::optional<std::uint32_t> cents_each)
    {
        available += qty;
        price = cents_each.value_or(price);
    }
    // Returns the cost, or nothing if too few are left.
    std::optional<std::int64_t> take(std::uint16_t qty)
    {
        if (qty > available)
            return std::nullopt;
        available -= qty;
        return std::int64_t{qty} * price;
    }
    std::int64_t left() const
    {
        return available;
    }
};
MESH_FIELDS(stock, available, price);
MESH_METHODS(stock, supply, take, left);
MESH_ACTOR(stock, "Stock");

enum class stage { open, reserving, paying, paid, sold_out, declined, unknown };
MESH_VALUES(stage, open, reserving, paying, paid, sold_out, declined, unknown);

// The body of POST /charges.
struct charge {
    std::string customer;
    std::int64_t cents = 0;
};
MESH_FIELDS(charge, customer, cents);

// One process for each order.
struct cart {
    std::map<std::string, std::uint16_t> items;
    stage now = stage::open;

    void add(const std::string &sku, std::uint16_t qty)
    {
        if (now != stage::open || sku.empty())
            mesh::refuse(now != stage::open ? "closed"_atom : "no_sku"_atom);
        items[sku] = qty;
    }
    void buy(mesh::process &self)
    {
        if (now != stage::open || items.empty())
            mesh::refuse(now != stage::open ? "closed"_atom : "empty"_atom);
        now = stage::reserving;
        self.remind(0s, &cart::reserve);
    }
    stage status() const
    {
        return now;
    }

    void reserve(mesh::process &self)
    {
        const std::string key = self.attempt_key(); // throws unless a reminder has invoked this method
        std::int64_t cents = 0;
        for (auto at = items.begin(); at != items.end(); ++at) {
            const auto cost = self.get<stock>("shop", at->first).with_key(key).call(&stock::take, at->second);
            if (!cost)
                return cancel(self, stage::sold_out, {items.begin(), at});
            cents += *cost;
        }
        now = stage::paying;
        const charge due{std::string(self.id()), cents};
        self.fetch("charge", mesh::http::post("payments", "/charges").json(due).attempts(30), &cart::charged);
    }
    // If the provider has not answered for hours, it may have charged all the same, and somebody has to ask.
    void charged(mesh::process &self, const mesh::http::response &r)
    {
        if (r.status == 402)
            cancel(self, stage::declined, items);
        else
            now = r.ok() ? stage::paid : stage::unknown;
    }
    // The posts are saved with the new stage, and delivered exactly once.
    void cancel(mesh::process &self, stage why, const std::map<std::string, std::uint16_t> &taken)
    {
        for (const auto &[sku, qty] : taken)
            self.get<stock>("shop", sku).post(&stock::supply, qty, std::nullopt);
        now = why;
    }
};
MESH_FIELDS(cart, items, now);
MESH_METHODS(cart, add, buy, status, reserve, charged);
MESH_ACTOR(cart, "Cart");
