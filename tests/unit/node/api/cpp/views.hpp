// The class of views_test.cpp and views_caller.cpp.
#ifndef TESTS_UNIT_NODE_API_CPP_VIEWS_HPP
#define TESTS_UNIT_NODE_API_CPP_VIEWS_HPP

#include <mesh.hpp>

struct point {
    int x = 0, y = 0;
};
MESH_FIELDS(point, x, y);

struct plotter {
    point where()
    {
        return {1, 2};
    }
};
MESH_METHODS(plotter, where);

void call_plotter(mesh::node_ref node);

#endif
