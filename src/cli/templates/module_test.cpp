// Tests the module. The test kit (mesh_test.hpp) uses no threads, no network, a store in memory and a simulated clock,
// so the test never waits.
#undef NDEBUG
#include <cassert>
#include <cstdio>

#include <mesh_test.hpp>

#include "@NAME@.cpp"

int main()
{
    mesh::test test;
    test.strict(); // mistakes that would lose data fail the test
    test.add<product>();
    test.add_capability("@NAME@");

    const auto tea = test.get<product>("@NAME@", "sku_1");
    assert(tea.call(&product::quote, 3) == 3000);
    assert(tea.call(&product::quote, 6) == 5700);
    assert(tea.try_call(&product::quote, 0).refused());

    tea.call(&product::set_price, 10);
    assert(test.get<product>("@NAME@", "sku_2").call(&product::quote, 3) == 3000);

    test.restart(); // kills the node
    assert(tea.call(&product::quote, 3) == 30);

    std::puts("@MODULE@: all tests passed");
}
