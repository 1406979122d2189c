// Tests of exceptions in C++ handlers. Each kind crashes only its own process, and processes that share a thread do not
// see each other's exceptions when they suspend in a catch block or during unwinding.
#include <exception>
#include <stdexcept>

#include "unit/node/api/cpp/check.hpp"

using namespace mesh::literals;

namespace
{

// ---- Exceptions that crash a process ----

struct odd {
};

struct thrower {
    int calls = 0;

    mesh::reply handle_call(mesh::process &, mesh::term message)
    {
        calls++;
        switch (message.as<int>()) {
        case 0:
            return calls;
        case 1:
            throw std::runtime_error("out of luck");
        case 2:
            throw mesh::crash(std::tuple("because"_atom, 7));
        case 3:
            throw mesh::error(MESH_EBUSY, "doing this");
        case 4:
            throw 42;
        case 5:
            throw odd();
        case 6:
            throw std::runtime_error(std::string(100000, 'x'));
        default:
            return mesh::atom("\xff"); // This is not a valid atom.
        }
    }
};

// Returns the crash reason for the exception `what`. Each case uses its own id, so that none backs off.
std::string reason_of(mesh::node_ref node, int what)
{
    const std::string id = "thrower " + std::to_string(what);
    const mesh::address to = {"cpp", "Thrower", id};
    CHECK(node.call<int>(to, 0) == 1);
    const mesh::answer crashed = node.try_call(to, what);
    CHECK(crashed.number() == MESH_ECRASHED);
    CHECK(node.call<int>(to, 0) == 1); // The process has restarted with a new state.
    return crashed.view().inspect();
}

void crashes(mesh::node_ref node)
{
    CHECK(reason_of(node, 1) == "{:cpp_exception, \"out of luck\"}");
    CHECK(reason_of(node, 2) == "{:because, 7}");
    CHECK(reason_of(node, 3) == ":MESH_EBUSY");
    CHECK(reason_of(node, 4) == "{:cpp_exception, \"int\"}");
    CHECK(reason_of(node, 5).find("odd\"}") != std::string::npos);
    CHECK(reason_of(node, 6) == "{:cpp_exception, \"" + std::string(1024, 'x') + "\"}");
    CHECK(reason_of(node, 7) == ":MESH_EINVAL");
}

// ---- While waiting ----

// Holds its callers until as many are waiting as the message says, and then answers them in order of arrival. That is
// the opposite of the order in which C++ expects the exceptions of one thread to end.
class turnstile
{
  public:
    void handle_call(mesh::process &, mesh::from &from, mesh::term message)
    {
        const auto many = message.as<std::size_t>();
        waiting_.push_back(std::move(from));
        if (waiting_.size() < many)
            return;
        for (mesh::from &each : waiting_)
            each.reply("go"_atom);
        waiting_.clear();
    }

  private:
    std::vector<mesh::from> waiting_;
};

constexpr mesh::address entrance = {"cpp", "Turnstile", "entrance"};

// An object whose destructor waits at the turnstile, while an exception is unwinding the stack.
struct waits_at_end {
    mesh::node_ref node;
    std::size_t many;
    int seen = -1;
    int *out;

    ~waits_at_end()
    {
        const int before = std::uncaught_exceptions();
        const mesh::answer answer = node.try_call(entrance, many);
        *out = answer && std::uncaught_exceptions() == before ? before : -1;
    }
};

class sufferer
{
  public:
    mesh::reply handle_call(mesh::process &self, mesh::term message)
    {
        mesh::bytes how;
        std::size_t many = 0;
        mesh::check(mesh_match(message, "{~b, ~u}", &how, &many));
        CHECK(std::uncaught_exceptions() == 0 && std::current_exception() == nullptr);
        const std::string own(self.id());
        try {
            if (how == std::string_view("catch"))
                in_catch(self, own, many);
            else if (how == std::string_view("unwind"))
                while_unwinding(self, own, many);
            else
                self.node().call(entrance, many); // This handler has no exception, and must not see another's.
        } catch (const std::runtime_error &e) {
            CHECK(own == e.what());
            CHECK(std::uncaught_exceptions() == 0);
            return std::string(e.what());
        }
        CHECK(std::uncaught_exceptions() == 0 && std::current_exception() == nullptr);
        return "none";
    }

  private:
    static void in_catch(mesh::process &self, const std::string &own, std::size_t many)
    {
        try {
            throw std::runtime_error(own);
        } catch (const std::exception &) {
            try {
                throw std::logic_error("inner " + own);
            } catch (const std::logic_error &inner) {
                self.node().call(entrance, many);
                CHECK("inner " + own == inner.what());
            }
            const std::exception_ptr current = std::current_exception();
            CHECK(current != nullptr);
            self.node().call(entrance, many);
            CHECK(current == std::current_exception());
            throw; // This must rethrow the handler's own exception.
        }
    }
    static void while_unwinding(mesh::process &self, const std::string &own, std::size_t many)
    {
        int seen = -1;
        try {
            const waits_at_end first{self.node(), many, -1, &seen};
            throw std::runtime_error(own);
        } catch (const std::exception &) {
            CHECK(seen == 1); // Only this handler's exception was in flight.
            const waits_at_end second{self.node(), many, -1, &seen};
            throw;
        }
    }
};

// All handlers wait at the same time on the only worker, and each does so twice.
void interleaved(mesh::node_ref node)
{
    const std::vector<std::pair<std::string, std::string>> all = {{"a", "catch"},  {"b", "catch"}, {"c", "unwind"},
                                                                  {"d", "unwind"}, {"e", "catch"}, {"f", "unwind"}};
    for (int round = 0; round < 20; round++) {
        std::vector<mesh::task<std::string>> tasks;
        for (const auto &one : all)
            tasks.push_back(node.spawn([node, &id = one.first, &how = one.second, many = all.size()] {
                return node.call<std::string>({"cpp", "Sufferer", id}, std::tuple(how, many));
            }));
        for (std::size_t i = 0; i < tasks.size(); i++)
            CHECK(tasks[i].get() == all[i].first);
    }
}

// One handler waits in a catch block, while another on the same thread has never had an exception.
void no_exception_leaks_to_others(mesh::node_ref node)
{
    mesh::task<std::string> has = node.spawn([node] {
        return node.call<std::string>({"cpp", "Sufferer", "g"}, std::tuple("catch", 2));
    });
    for (int i = 0; i < 2; i++)
        CHECK(node.call<std::string>({"cpp", "Sufferer", "h"}, std::tuple("none", 2)) == "none");
    CHECK(has.get() == "g");
}

// An actor whose handler suspends on each cast, so that the senders fill its mailbox.
struct slow {
    void handle_cast(mesh::process &self, mesh::term)
    {
        CHECK(std::uncaught_exceptions() == 0 && std::current_exception() == nullptr);
        self.node().call(entrance, 1);
    }
};

void waiting_for_room_keeps_the_exception(mesh::node_ref node)
{
    std::vector<mesh::task<void>> senders;
    for (const std::string own : {"a", "b", "c"})
        senders.push_back(node.spawn([node, own] {
            try {
                throw std::runtime_error(own);
            } catch (const std::exception &) {
                const std::exception_ptr current = std::current_exception();
                for (int i = 0; i < 10; i++)
                    node.cast_wait({"cpp", "Slow", "s"}, i);
                CHECK(current == std::current_exception());
            }
        }));
    for (mesh::task<void> &sender : senders)
        sender.get();
}

// ---- In another thread ----

std::atomic<bool> other_ran{false};

// This handler computes in a catch block until the only worker has been given to another thread. It then suspends, and
// resumes on that thread.
struct late {
    mesh::reply handle_call(mesh::process &self, mesh::term)
    {
        try {
            throw std::runtime_error("late");
        } catch (const std::exception &) {
            self.node().cast({"cpp", "Early", "e"}, mesh::nil);
            const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
            while (!other_ran && std::chrono::steady_clock::now() < deadline)
                ;
            CHECK(other_ran);
            self.node().call(entrance, 1);
            try {
                throw;
            } catch (const std::runtime_error &e) {
                return std::string(e.what());
            }
        }
    }
};

struct early {
    void handle_cast(mesh::process &, mesh::term)
    {
        CHECK(std::uncaught_exceptions() == 0 && std::current_exception() == nullptr);
        try {
            throw std::logic_error("another");
        } catch (const std::logic_error &) {
            other_ran = true;
        }
    }
};

} // namespace

int main()
{
    mesh::node node(quiet(1));
    node.add(mesh::module<thrower>("Thrower"));
    node.add(mesh::module<turnstile>("Turnstile"));
    node.add(mesh::module<sufferer>("Sufferer"));
    node.add(mesh::module<late>("Late"));
    node.add(mesh::module<early>("Early"));
    mesh::module<slow> narrow("Slow");
    narrow.max_mailbox = 1;
    node.add(narrow);
    node.add_capability("cpp");
    crashes(node);
    interleaved(node);
    no_exception_leaks_to_others(node);
    waiting_for_room_keeps_the_exception(node);
    CHECK(node.call<std::string>({"cpp", "Late", "l"}, mesh::nil) == "late");
    node.stop();
    return failures != 0;
}
