// Tests the module. The test kit (mesh_test.hpp) uses no threads, no network, a store in memory and a simulated clock,
// so the test never waits. Its clients stand in for browsers.
#undef NDEBUG
#include <cassert>
#include <cstdio>

#include <mesh_test.hpp>

#include "@NAME@.cpp"

using object = std::map<std::string, int>;

int main()
{
    mesh::test test;
    test.strict(); // mistakes that would lose data fail the test
    test.add<counter>();
    test.add_capability("@NAME@");

    const auto shared = test.get<counter>("@NAME@", "main");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    assert(ada.join(shared) && bob.join(shared));
    assert(ada.push("add", object{{"value", 2}}));
    const counter heard = bob.next().value().as<counter>();
    assert(heard.total == 2 && heard.last == "ada");
    assert(bob.push("add", object{{"value", 0}}).status == 422);

    test.restart(); // kills the node
    assert(shared.call(&counter::read) == 2);

    std::puts("@MODULE@: all tests passed");
}
