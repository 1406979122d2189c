// A codec that only one file of a program sees causes a mismatch, and never a frame that is read as another type.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"
#include "unit/node/api/cpp/views.hpp"

int main()
{
    mesh::test test({1, 1, quiet(1)});
    test.on_start([](mesh::node_ref node) {
        node.add<plotter>("Plotter");
        node.add_capability("tests");
    });
    call_plotter(test.server());
    return failures != 0;
}
