// Tests the module. The test kit (mesh_test.hpp) uses no threads, no network, a store in memory and a simulated clock,
// so the test never waits.
#include <cstdio>
#include <cstdlib>

#include <mesh_test.hpp>

#include "@NAME@.cpp"

// Unlike assert, CHECK also runs with NDEBUG, so its condition may have effects.
#define CHECK(ok)                                                                                                      \
    ((ok) ? (void)0 : (std::fprintf(stderr, "%s:%d: check failed: %s\n", __FILE__, __LINE__, #ok), std::abort()))

int main()
{
    mesh::test test;
    test.strict(); // mistakes that would lose data fail the test
    test.add<product>();
    test.add_capability("@NAME@");

    const auto tea = test.get<product>("@NAME@", "sku_1");
    CHECK(tea.call(&product::quote, 3) == 3000);
    CHECK(tea.call(&product::quote, 6) == 5700);
    CHECK(tea.try_call(&product::quote, 0).refused());

    tea.call(&product::set_price, 10);
    CHECK(test.get<product>("@NAME@", "sku_2").call(&product::quote, 3) == 3000);

    test.restart(); // kills the node
    CHECK(tea.call(&product::quote, 3) == 30);

    std::puts("@MODULE@: all tests passed");
}
