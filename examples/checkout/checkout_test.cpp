// Tests the checkout on the test kit, and kills its node after each step of a purchase.
#undef NDEBUG
#include <cassert>

#include <mesh_test.hpp>

#include "checkout.cpp" // NOLINT(bugprone-suspicious-include): the test needs its classes

static std::map<std::string, std::int64_t> charges; // by key
static int responses_to_lose;

payment charge(const std::string &key, const std::string &customer, std::int64_t cents)
{
    if (customer == "broke")
        return payment::declined;
    charges.emplace(key, cents);
    return responses_to_lose-- > 0 ? payment::unavailable : payment::approved;
}

// Buys 2 jam and some tea, of which 10 are in stock, and kills the node after this many steps. Returns whether the
// purchase had that many.
static bool purchase(const char *customer, std::uint16_t teas, int steps, stage expected)
{
    mesh::test_options options;
    options.node.log_level = MESH_LOG_ERROR;
    mesh::test test(options);
    test.add<stock>();
    test.add<cart>();
    test.add_capability("shop");
    charges.clear();
    responses_to_lose = 1;

    const auto jam = test.get<stock>("shop", "jam"), tea = test.get<stock>("shop", "tea");
    const auto order = test.get<cart>("shop", customer);
    jam.call(&stock::supply, 10, 200u);
    tea.call(&stock::supply, 10, 350u);
    assert(order.try_call(&cart::buy).reason().inspect() == ":empty");
    order.call(&cart::add, "jam", 2);
    order.call(&cart::add, "tea", teas);

    order.cast(&cart::buy);
    while (steps > 0 && mesh_test_step())
        steps--;
    test.restart();
    order.try_call(&cart::buy); // refused, unless the kill has lost the cast
    test.advance(8s);

    const bool paid = expected == stage::paid;
    assert(order.call(&cart::status) == expected && order.try_call(&cart::add, "jam", 1).refused());
    assert(jam.call(&stock::left) == (paid ? 8 : 10) && tea.call(&stock::left) == (paid ? 10 - teas : 10));
    assert(paid ? charges.size() == 1 && charges.begin()->second == 400 + 350 * teas : charges.empty());
    return steps == 0;
}

int main()
{
    int steps = 0;
    for (bool more = true; more; steps++) {
        more = purchase("ada", 3, steps, stage::paid);
        more = purchase("greedy", 11, steps, stage::sold_out) || more;
        more = purchase("broke", 3, steps, stage::declined) || more;
    }
    std::printf("each purchase survived a kill at each of %d steps\n", steps);
    assert(steps > 10);
}
