// Tests of the test kit from C++: the end of a test, and deadlines of std::chrono on the simulated clock.
#include <chrono>
#include <cstdlib>
#include <string>

#include <mesh_test.h>
#include <unistd.h>

#include "unit/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

void a_node_may_outlive_its_test()
{
    mesh_test_begin(1);
    mesh::node node(quiet(1));
    mesh_test_end();
    CHECK(node.try_stop() == MESH_OK);
}

} // namespace

int main()
{
    a_node_may_outlive_its_test();
    return failures != 0;
}
