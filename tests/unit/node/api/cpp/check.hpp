// Helpers for the tests of mesh.hpp: a CHECK macro that reports its line, and options for a node that logs nothing.
#ifndef MESH_TEST_CPP_CHECK_HPP
#define MESH_TEST_CPP_CHECK_HPP

#include <atomic>
#include <cstdio>

#include <mesh.hpp>

inline std::atomic<int> failures{0};

inline bool check_at(bool ok, const char *condition, const char *file, int line)
{
    if (!ok) {
        std::fprintf(stderr, "%s:%d: %s\n", file, line, condition);
        failures++;
    }
    return ok;
}
#define CHECK(...) check_at((__VA_ARGS__), #__VA_ARGS__, __FILE__, __LINE__)

inline void check_text_at(const std::string &found, const char *expected, const char *file, int line)
{
    if (!check_at(found == expected, expected, file, line))
        std::fprintf(stderr, "  found: %s\n", found.c_str());
}
#define CHECK_TEXT(found, expected) check_text_at(found, expected, __FILE__, __LINE__)

// Runs fn, and returns the number of the mesh::error that it throws, or -1 if it throws none.
template <class F> int error_of(F &&fn)
{
    try {
        fn();
    } catch (const mesh::error &e) {
        return e.number();
    }
    return -1;
}

inline mesh::node_options quiet(std::uint32_t workers)
{
    mesh::node_options options;
    options.workers = workers;
    options.log = [](void *, const mesh_log_event *) {};
    return options;
}

#endif
