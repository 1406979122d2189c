// An exception of a typed C++ actor fails its message, and only mesh::crash ends its process.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct purse {
    int coins = 0;

    int add(int more)
    {
        return coins += more;
    }
    void decline()
    {
        mesh::refuse(mesh::atom("empty"));
    }
    void fail(mesh::process &self, const std::string &how)
    {
        coins += 100;
        if (how == "callee")
            self.node().get<purse>("c", "bob").call(&purse::decline);
        if (how == "library")
            throw mesh::error(MESH_ETIMEOUT);
        if (how == "standard")
            throw std::out_of_range("no such coin");
        if (how == "crash")
            throw mesh::crash(mesh::atom("broken"));
        throw 7;
    }
};
MESH_FIELDS(purse, coins);
MESH_METHODS(purse, add, decline, fail);

std::string reason_of(mesh::actor<purse> &ada, const char *how)
{
    char text[128] = "";
    try {
        ada.call(&purse::fail, how);
    } catch (const mesh::call_error &e) {
        CHECK(e.number() == MESH_ECRASHED);
        mesh_inspect_text(e.reason(), text, sizeof text);
    }
    return text;
}

void only_a_crash_discards_the_state(bool is_durable)
{
    auto options = quiet(1);
    options.store = is_durable ? mesh_test_store() : nullptr;
    mesh::node node(options);
    if (is_durable)
        node.add<purse>("Purse", mesh::durable);
    else
        node.add<purse>("Purse");
    node.add_capability("c");
    auto ada = node.get<purse>("c", "ada");
    CHECK(ada.call(&purse::add, 5) == 5);
    CHECK_TEXT(reason_of(ada, "callee"), "{:refused, :empty}");
    CHECK_TEXT(reason_of(ada, "library"), ":MESH_ETIMEOUT");
    CHECK_TEXT(reason_of(ada, "standard"), "{:cpp_exception, \"no such coin\"}");
    CHECK_TEXT(reason_of(ada, "number"), "{:cpp_exception, \"int\"}");
    ada.cast(&purse::fail, "standard");
    ada.cast(&purse::add, 1);
    CHECK(ada.call(&purse::add, 0) == (is_durable ? 6 : 506));

    ada.cast(&purse::fail, "crash");
    ada.cast(&purse::add, 1);
    CHECK(ada.call(&purse::add, 0) == (is_durable ? 7 : 1));
    CHECK_TEXT(reason_of(ada, "crash"), ":broken");
}

} // namespace

int main()
{
    for (const bool is_durable : {false, true}) {
        mesh_test_begin(1);
        only_a_crash_discards_the_state(is_durable);
        mesh_test_end();
    }
    return failures != 0;
}
