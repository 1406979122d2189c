// Mesh for C++17: a header-only wrapper around mesh.h. Include only this header, and link the same library as for C.
//
//     class counter
//     {
//       public:
//         mesh::reply handle_call(mesh::process &, mesh::term message)
//         {
//             std::int64_t by = 0;
//             if (mesh_match(message, "{:add, ~i}", &by) != MESH_OK)
//                 throw mesh::crash(message); // ends only this process
//             return count_ += by;
//         }
//       private:
//         std::int64_t count_ = 0;
//     };
//
//     mesh::node node;
//     node.add(mesh::module<counter>("Counter"));
//     node.add_capability("counters");
//     auto count = node.call<std::int64_t>({"counters", "Counter", "apples"}, std::tuple("add"_atom, 1));
//
// The headers in mesh/cpp/ cover terms (term), conversion between C++ types and terms (codec), nodes and calls (node,
// call), tasks (task), stores (store), modules as classes (module, process), errors (error), and exception safety in
// suspended handlers (suspend).
//
// The C functions can be mixed with these classes: mesh_match and mesh_build accept mesh::term, mesh::buffer,
// mesh::bytes and mesh::atom, and get() returns the C handle that a class wraps. However, in a catch block, or in a
// destructor that may run during unwinding, use only the C++ forms of functions that suspend (mesh/cpp/suspend.hpp).
//
// Exceptions must be enabled; RTTI is not needed.
#ifndef MESH_HPP
#define MESH_HPP

#include <mesh.h>
#include <mesh/cpp/actor.hpp>
#include <mesh/cpp/call.hpp>
#include <mesh/cpp/choices.hpp>
#include <mesh/cpp/clock.hpp>
#include <mesh/cpp/codec.hpp>
#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/durations.hpp>
#include <mesh/cpp/error.hpp>
#include <mesh/cpp/fields.hpp>
#include <mesh/cpp/key.hpp>
#include <mesh/cpp/module.hpp>
#include <mesh/cpp/node.hpp>
#include <mesh/cpp/process.hpp>
#include <mesh/cpp/store.hpp>
#include <mesh/cpp/suspend.hpp>
#include <mesh/cpp/table.hpp>
#include <mesh/cpp/tags.hpp>
#include <mesh/cpp/task.hpp>
#include <mesh/cpp/term.hpp>
#include <mesh/cpp/typed.hpp>

#endif
