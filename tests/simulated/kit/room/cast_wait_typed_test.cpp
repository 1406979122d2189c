// Tests of cast_wait in C++.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct tally {
    int last = 0;

    void add(int number)
    {
        CHECK(number == ++last);
    }
    int read() const
    {
        return last;
    }
};
MESH_METHODS(tally, add, read);
MESH_UNSAVED(tally, last);

void casts_wait_for_room()
{
    auto options = quiet(1);
    options.max_mailbox = 2;
    mesh::node node(options);
    node.add<tally>("Tally");
    node.add_capability("c");
    auto ada = node.get<tally>("c", "ada");
    int number = 0;
    ada.cast(&tally::add, ++number);
    ada.cast(&tally::add, ++number);
    CHECK(error_of([&] { ada.cast(&tally::add, 0); }) == MESH_EBUSY);
    while (number < 20)
        ada.cast_wait(&tally::add, ++number);
    while (number < 40)
        node.cast_wait(ada.address(), std::make_tuple(mesh::atom("add"), ++number));
    mesh_test_settle();
    CHECK(ada.call(&tally::read) == 40);
    CHECK(node.try_cast_wait({"c", "None", "ada"}, 1) != MESH_OK);
}

} // namespace

int main()
{
    mesh_test_begin(1);
    casts_wait_for_room();
    mesh_test_end();
    return failures != 0;
}
