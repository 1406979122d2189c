// A minimal Mesh program in C++: a counter process. The first call to its id starts it.
#include <cinttypes>
#include <cstdio>
#include <exception>
#include <string>
#include <tuple>

#include <mesh.hpp>

using namespace mesh::literals;

namespace
{

class counter
{
  public:
    mesh::reply handle_call(mesh::process &, mesh::term message)
    {
        std::int64_t by = 0;
        if (mesh_match(message, "%{action: :increment, by: ~i}", &by) != MESH_OK)
            return std::tuple("error"_atom, "unknown"_atom);
        count_ += by;
        return std::tuple("ok"_atom, count_);
    }

    // These keep the count, for example when the process moves to another node.
    std::int64_t snapshot(mesh::process &) const
    {
        return count_;
    }
    void restore(mesh::process &, mesh::term saved)
    {
        count_ = saved.as<std::int64_t>();
    }

  private:
    std::int64_t count_ = 0;
};

void increment(mesh::node_ref node, const char *id, int by)
{
    mesh::value message;
    mesh::check(mesh_build(&message, "%{action: :increment, by: ~i}", by));
    const mesh::answer answer = node.call({"counters", "Counter", id}, message);
    std::printf("%-6s %-10s from process %" PRIu64 " on %s\n", id, answer.view().inspect().c_str(), answer.pid().number,
                answer.pid().node);
}

} // namespace

int main()
try {
    mesh::node_options options;
    options.name = "demo@127.0.0.1";
    options.crash_reports = true;
    mesh::node node(options);
    node.add(mesh::module<counter>("Counter"));
    node.add_capability("counters");
    increment(node, "apples", 1);
    increment(node, "pears", 10);
    increment(node, "apples", 2);
    node.stop();
} catch (const std::exception &e) {
    std::fprintf(stderr, "counter: %s\n", e.what());
    return 1;
}
