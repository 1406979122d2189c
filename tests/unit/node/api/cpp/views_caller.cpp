// The part of views_test.cpp that has its own codec. It is linked first, so the linker keeps its definitions.
#include "unit/node/api/cpp/check.hpp"
#include "unit/node/api/cpp/views.hpp"

template <> struct mesh::codec<point> : mesh::codec_by<point, std::tuple<int, int>> {
    static std::tuple<int, int> pack(const point &p)
    {
        return {p.x, p.y};
    }
    static point unpack(const std::tuple<int, int> &t)
    {
        return {std::get<0>(t), std::get<1>(t)};
    }
};

void call_plotter(mesh::node_ref node)
{
    const auto got = node.get<plotter>("tests", "a").try_call(&plotter::where);
    CHECK(got.number() == MESH_ENOMATCH);
    CHECK(mesh_match(got.reason(), "%{x: 1, y: 2}") == MESH_OK);
}
