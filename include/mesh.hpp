// Mesh for C++17: a header-only wrapper around mesh.h. Include only this header, and link the same library as for C.
//
//     struct counter {
//         std::int64_t count = 0;
//         std::int64_t add(int more) { return count += more; }
//     };
//     MESH_FIELDS(counter, count);
//     MESH_METHODS(counter, add);
//
//     mesh::node node;
//     node.add<counter>("Counter");
//     node.add_capability("counters");
//     std::int64_t count = node.get<counter>("counters", "apples").call(&counter::add, 1);
//
// List each member in MESH_FIELDS, MESH_TABLES or MESH_UNSAVED. Refuse a call with mesh::refuse, which undoes the step
// of a durable process.
//
// The headers in mesh/cpp/ cover:
//
//     typed actors      typed (modules), methods, actor (references), replies, tags, table
//     live clients      clients, public (which methods they reach)
//     values            term, codec, containers, fields, rest, choices, durations, key, json
//     outside world     fetch, http (hooks and signatures)
//     nodes             node, call, task, store, clock, error
//     processes         process, cron, module (untyped classes), suspend (exception safety in suspended handlers)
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
#include <mesh/cpp/cron.hpp>
#include <mesh/cpp/dispatch.hpp>
#include <mesh/cpp/durations.hpp>
#include <mesh/cpp/error.hpp>
#include <mesh/cpp/fetch.hpp>
#include <mesh/cpp/fields.hpp>
#include <mesh/cpp/http.hpp>
#include <mesh/cpp/json.hpp>
#include <mesh/cpp/key.hpp>
#include <mesh/cpp/module.hpp>
#include <mesh/cpp/node.hpp>
#include <mesh/cpp/process.hpp>
#include <mesh/cpp/store.hpp>
#include <mesh/cpp/suspend.hpp>
#include <mesh/cpp/table.hpp>
#include <mesh/cpp/table_list.hpp>
#include <mesh/cpp/tags.hpp>
#include <mesh/cpp/task.hpp>
#include <mesh/cpp/term.hpp>
#include <mesh/cpp/typed.hpp>

#endif
