// Tests the checkout on the test kit, and kills its node after each step of a purchase.
#include <mesh_test.hpp>

#include "../support/check.h"
#include "checkout.cpp" // NOLINT(bugprone-suspicious-include): the test needs its classes

static std::map<std::string, std::int64_t> charges; // by key
static int responses_to_lose;

// The provider charges once for each key.
static void provide(mesh::test_fetch request)
{
    const charge due = request.json<charge>();
    if (due.customer.rfind("broke", 0) == 0)
        return request.respond(402);
    charges.emplace(request.header("idempotency-key"), due.cents);
    if (responses_to_lose-- > 0)
        request.end(MESH_TEST_CUT);
    else
        request.respond(201);
}

// Buys 2 jam and some tea, of which 10 are in stock, and kills the node after this many steps. Returns whether the
// purchase had that many.
static bool purchase(mesh::test &test, const char *customer, std::uint16_t teas, int steps, stage expected)
{
    const std::string id = customer + std::to_string(steps);
    charges.clear();
    responses_to_lose = 1;

    const auto jam = test.get<stock>("shop", "jam-" + id), tea = test.get<stock>("shop", "tea-" + id);
    const auto order = test.get<cart>("shop", id);
    jam.call(&stock::supply, 10, 200u);
    tea.call(&stock::supply, 10, 350u);
    CHECK(order.try_call(&cart::buy).reason().inspect() == ":empty");
    order.call(&cart::add, jam.id(), 2);
    order.call(&cart::add, tea.id(), teas);

    order.cast(&cart::buy);
    while (steps > 0 && mesh_test_step())
        steps--;
    test.restart();
    order.try_call(&cart::buy); // refused, unless the kill has lost the cast
    test.advance(8s);

    const bool paid = expected == stage::paid;
    CHECK(order.call(&cart::status) == expected && order.try_call(&cart::add, jam.id(), 1).refused());
    CHECK(jam.call(&stock::left) == (paid ? 8 : 10) && tea.call(&stock::left) == (paid ? 10 - teas : 10));
    CHECK(paid ? charges.size() == 1 && charges.begin()->second == 400 + 350 * teas : charges.empty());
    return steps == 0;
}

int main()
{
    mesh::test_options options;
    options.node.log_level = MESH_LOG_ERROR;
    mesh::test test(options);
    test.strict();
    test.add_service("payments", "https://payments.test");
    test.serve(provide);
    test.add<stock>();
    test.add<cart>();
    test.add_capability("shop");

    int steps = 0;
    while (purchase(test, "ada", 3, steps, stage::paid))
        steps++;
    for (int at = 0; at < steps; at += 4) {
        purchase(test, "greedy", 11, at, stage::sold_out);
        purchase(test, "broke", 3, at + 2, stage::declined);
    }
    std::printf("a purchase survived a kill at each of %d steps\n", steps);
    CHECK(steps > 10);
}
