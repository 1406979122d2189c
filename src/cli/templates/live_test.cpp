// Tests the module. The test kit (mesh_test.hpp) uses no threads, no network, a store in memory and a simulated clock,
// so the test never waits. Its clients stand in for browsers.
#include <cstdio>
#include <cstdlib>

#include <mesh_test.hpp>

#include "@NAME@.cpp"

// Unlike assert, CHECK also runs with NDEBUG, so its condition may have effects.
#define CHECK(ok)                                                                                                      \
    ((ok) ? (void)0 : (std::fprintf(stderr, "%s:%d: check failed: %s\n", __FILE__, __LINE__, #ok), std::abort()))

using object = std::map<std::string, int>;

int main()
{
    mesh::test test;
    test.strict(); // mistakes that would lose data fail the test
    test.add<counter>();
    test.add_capability("@NAME@");

    const auto shared = test.get<counter>("@NAME@", "main");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    CHECK(ada.join(shared) && bob.join(shared));
    CHECK(ada.push("add", object{{"value", 2}}));
    const counter heard = bob.next().value().as<counter>();
    CHECK(heard.total == 2 && heard.last == "ada");
    CHECK(bob.push("add", object{{"value", 0}}).status == 422);

    test.restart(); // kills the node
    CHECK(shared.call(&counter::read) == 2);

    std::puts("@MODULE@: all tests passed");
}
