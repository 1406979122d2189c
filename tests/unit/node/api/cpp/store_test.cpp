// Tests of mesh::store: process state survives a node restart, and posts, reminders and idempotency keys work from C++.
#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <unistd.h>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct sum {
    std::int64_t all = 0;

    mesh::reply handle_call(mesh::process &, mesh::term message)
    {
        return all += message.as<std::int64_t>();
    }
    std::int64_t snapshot(mesh::process &) const
    {
        return all;
    }
    void restore(mesh::process &, mesh::term snapshot)
    {
        all = snapshot.as<std::int64_t>();
    }
};

std::int64_t add(const std::string &path, int n)
{
    mesh::store store(path.c_str());
    mesh::node_options options = quiet(1);
    options.store = store.get();
    mesh::node node(options);
    node.add(mesh::module<sum>("Sum"));
    node.add_capability("sums");
    return node.call<std::int64_t>({"sums", "Sum", "a"}, n);
}

// Sends each amount to another process as a post, and to itself as a reminder.
struct giver {
    std::int64_t all = 0;

    mesh::reply handle_call(mesh::process &self, mesh::term message)
    {
        const auto n = message.as<std::int64_t>();
        if (n > 0) {
            self.post({"sums", "Giver", "other"}, n);
            self.remind("again", std::chrono::system_clock::now(), std::chrono::milliseconds(0), n);
            self.remind("never", std::chrono::system_clock::now(), std::chrono::milliseconds(0), n);
            self.cancel_reminder("never");
        }
        self.read_only(); // Posts and reminders are still saved.
        return all;
    }
    void handle_cast(mesh::process &, mesh::term message)
    {
        all += message.as<std::int64_t>();
    }
    // Throws in the first attempt, asks for a retry in the second, and then handles the message.
    void handle_info(mesh::process &self, mesh::term message)
    {
        static std::string first_key;
        static bool asked;
        if (self.attempt() == 1) {
            first_key = self.attempt_key();
            throw std::runtime_error("not yet");
        }
        CHECK(self.attempt() == 2 && self.attempt_key() == first_key && first_key.size() == 32);
        if (!std::exchange(asked, true)) {
            self.retry_after(std::chrono::milliseconds(1));
            return;
        }
        using reminder = std::tuple<mesh::atom, std::string_view, std::uint64_t, std::uint64_t, std::int64_t>;
        all += std::get<4>(message.as<reminder>());
    }
    std::int64_t snapshot(mesh::process &) const
    {
        return all;
    }
    void restore(mesh::process &, mesh::term snapshot)
    {
        all = snapshot.as<std::int64_t>();
    }
};

// Whether the process's total reaches n within a minute.
bool comes_to(mesh::node &node, const char *id, std::int64_t n)
{
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (node.call<std::int64_t>({"sums", "Giver", id}, 0) != n)
        if (std::chrono::steady_clock::now() > end)
            return false;
    return true;
}

void post_and_remind(const std::string &path)
{
    mesh::store store(path.c_str());
    mesh::node_options options = quiet(1);
    options.store = store.get();
    mesh::node node(options);
    mesh::module<giver> module("Giver");
    module.durable = true;
    module.reminder_retry_ms = 1;
    node.add(module);
    node.add_capability("sums");
    CHECK(node.call<std::int64_t>({"sums", "Giver", "a"}, 5) == 0);
    CHECK(comes_to(node, "other", 5));
    CHECK(comes_to(node, "a", 5));
}

// A call that is repeated with the same key gets the first reply.
void call_once(const std::string &path)
{
    mesh::store store(path.c_str());
    mesh::node_options options = quiet(1);
    options.store = store.get();
    mesh::node node(options);
    mesh::module<sum> module("Till");
    module.durable = true;
    node.add(module);
    node.add_capability("sums");
    mesh::call_options once;
    once.key = "payment 1";
    const mesh::address till{"sums", "Till", "a"};
    CHECK(node.call<std::int64_t>(till, 5, once) == 5);
    CHECK(node.call<std::int64_t>(till, 5, once) == 5);
    CHECK(node.call<std::int64_t>(till, 5) == 10);
    CHECK(node.try_call(till, 6, once).number() == MESH_EINVAL);
}

} // namespace

int main()
{
    char made[] = "/tmp/mesh-cpp-store-XXXXXX";
    if (!CHECK(mkdtemp(made) != nullptr))
        return 1;
    const std::string folder = made, path = folder + "/a.db", copy = folder + "/b.db";
    CHECK(add(path, 3) == 3);
    CHECK(add(path, 4) == 7);
    mesh::store(path.c_str()).copy(copy.c_str());
    CHECK(add(copy, 1) == 8);
    post_and_remind(folder + "/c.db");
    call_once(folder + "/d.db");
    CHECK(error_of([&] { mesh::store((folder + "/none/a.db").c_str()); }) == MESH_EINVAL);
    for (const char *name : {"/a.db", "/b.db", "/c.db", "/d.db"}) {
        unlink((folder + name).c_str());
        unlink((folder + name + ".journal").c_str());
    }
    CHECK(rmdir(made) == 0);
    return failures != 0;
}
