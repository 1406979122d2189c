// Tests of C++ classes as modules on a real node: member detection, object lifetime, every way to reply, snapshots,
// tasks and blocking functions.
#include "unit/node/api/cpp/check.hpp"

using namespace mesh::literals;

namespace
{

// ---- Checked at compile time: the callbacks that a class lacks are null ----

struct nothing {
};
struct everything {
    void init(mesh::process &, mesh::term)
    {
    }
    void handle_call(mesh::process &, mesh::from &, mesh::term)
    {
    }
    void handle_cast(mesh::process &, mesh::term)
    {
    }
    void handle_info(mesh::process &, mesh::term)
    {
    }
    void terminate(mesh::process &, mesh::term)
    {
    }
    int snapshot(mesh::process &) const
    {
        return 0;
    }
    void restore(mesh::process &, mesh::term)
    {
    }
    void conflict(mesh::process &, mesh::term)
    {
    }
};
struct owner final {
    std::string text;
};

template <class... F> constexpr bool none_set(F *...functions)
{
    return ((functions == nullptr) && ...);
}

constexpr mesh::module<nothing> bare("Bare");
static_assert(bare.size == sizeof(mesh_module) && bare.state_size == sizeof(nothing));
static_assert(none_set(bare.handle_call, bare.handle_cast, bare.handle_info, bare.terminate, bare.snapshot,
                       bare.restore, bare.conflict));
static_assert(bare.idle_timeout_ms == 0 && bare.max_mailbox == 0 && bare.ignores_init_arg);

// The callbacks that a class has are checked at run time, because gcc cannot compare their addresses with null at
// compile time under -fno-delete-null-pointer-checks.

template <class... F> bool all_set(F *...functions)
{
    return ((functions != nullptr) && ...);
}

void detected_members()
{
    constexpr mesh::module<everything> full("Full");
    CHECK(all_set(full.init, full.handle_call, full.handle_cast, full.handle_info, full.terminate, full.snapshot,
                  full.restore, full.conflict));
    CHECK(all_set(bare.init));
    CHECK(all_set(mesh::module<owner>("Owner").terminate)); // The object's destructor has to run.
}

// ---- The life of an object ----

std::atomic<int> alive{0}, terminated{0};

class account
{
  public:
    account()
    {
        alive++;
    }
    ~account()
    {
        alive--;
    }
    account(const account &) = delete;
    account &operator=(const account &) = delete;

    void init(mesh::process &self, mesh::term init_arg)
    {
        if (self.id() == "refused")
            throw mesh::crash("not this one");
        if (init_arg != mesh::value(mesh::nil).view())
            cents_ = init_arg.as<std::int64_t>();
    }
    mesh::reply handle_call(mesh::process &self, mesh::term message)
    {
        std::int64_t amount = 0;
        mesh::bytes what;
        if (mesh_match(message, "{:add, ~i, ~b}", &amount, &what) == MESH_OK) {
            cents_ += amount;
            log_.push_back(what.str());
            return std::tuple("ok"_atom, cents_);
        }
        if (message == mesh::value("log"_atom).view())
            return log_;
        if (message == mesh::value("stop"_atom).view()) {
            self.stop("enough"_atom);
            return {}; // An empty reply is nil.
        }
        if (message == mesh::value("whoami"_atom).view())
            return self.pid();
        throw mesh::error(MESH_ENOMATCH);
    }
    void handle_cast(mesh::process &, mesh::term message)
    {
        cents_ += message.as<int>();
    }
    void terminate(mesh::process &, mesh::term)
    {
        terminated++;
        throw std::runtime_error("nobody hears this");
    }
    std::tuple<mesh::atom, std::int64_t, std::vector<std::string>> snapshot(mesh::process &) const
    {
        return {"account"_atom, cents_, log_};
    }
    void restore(mesh::process &, mesh::term snapshot)
    {
        mesh::atom tag;
        std::tie(tag, cents_, log_) = snapshot.as<std::tuple<mesh::atom, std::int64_t, std::vector<std::string>>>();
        if (cents_ == 13)
            throw mesh::error(MESH_ENOPROCESS);
    }

  private:
    std::int64_t cents_ = 0;
    std::vector<std::string> log_;
};

using added = std::tuple<mesh::kept_atom, std::int64_t>;

constexpr mesh::address apples = {"bank", "Account", "apples"};

void calls_and_casts(mesh::node_ref node)
{
    mesh::call_options options;
    const mesh::value hundred(100);
    options.init_arg = hundred.view();
    CHECK(node.call<added>(apples, std::tuple("add"_atom, 5, "first"), options) == added{{"ok"}, 105});
    node.cast(apples, 20);
    const mesh::answer answer = node.call(apples, std::tuple("add"_atom, 1, "second"));
    std::int64_t cents = 0;
    CHECK(mesh_match(answer.view(), "{:ok, ~i}", &cents) == MESH_OK && cents == 126);
    CHECK(answer && answer.number() == MESH_OK && !answer.code());
    CHECK(node.call<std::vector<std::string>>(apples, "log"_atom) == std::vector<std::string>{"first", "second"});
    CHECK(node.call<mesh::pid>(apples, "whoami"_atom) == answer.pid());
    CHECK(node.call<mesh::pid>(mesh_server_pid(&answer.pid()), "whoami"_atom) == answer.pid());
    CHECK(error_of([&] { node.call<int>(apples, "log"_atom); }) == MESH_ENOMATCH);
}

void failed_calls(mesh::node_ref node)
{
    // The try_ functions report errors without exceptions.
    const mesh::answer none = node.try_call({"bank", "Nothing", "x"}, 1);
    CHECK(!none && none.code() == MESH_ENOMODULE);
    CHECK(node.try_call(apples, mesh::atom("\xff")).number() == MESH_EINVAL);
    CHECK(node.try_cast({"none", "Account", "x"}, 1) == MESH_ENOCAPABILITY);
    CHECK(mesh::answer().number() == MESH_EINVAL);
    // The other functions throw them.
    CHECK(error_of([&] { node.cast({"bank", "Account", ""}, 1); }) == MESH_EBADID);
    try {
        node.call({"bank", "Account", "refused"}, 1);
        CHECK(false);
    } catch (const mesh::call_error &e) {
        CHECK(e.number() == MESH_EINIT && e.reason().as<std::string>() == "not this one");
    }
    try {
        node.call({"bank", "Account", "strange"}, "what"_atom);
        CHECK(false);
    } catch (const mesh::call_error &e) {
        CHECK(e.number() == MESH_ECRASHED && e.reason().inspect() == ":MESH_ENOMATCH");
    }
    // Only `apples` is alive. The process that crashed has terminated, and the one whose init failed has not.
    CHECK(alive == 1 && terminated == 1);
}

// Passivates the account. It retries, because a process that has just replied may still be in its handler.
bool passivate(mesh::node_ref node)
{
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    std::uint64_t ended = 0;
    while (ended == 0 && std::chrono::steady_clock::now() < end)
        ended = node.passivate("bank");
    return ended == 1;
}

void object_lifetimes(mesh::node_ref node)
{
    // The object is destroyed by a passivation, and restored by the next call.
    CHECK(passivate(node) && alive == 0);
    CHECK(node.call<added>(apples, std::tuple("add"_atom, 4, "third")) == added{{"ok"}, 130});
    CHECK(node.call<std::vector<std::string>>(apples, "log"_atom).size() == 3);
    // A process that stops itself starts again without its state.
    CHECK(node.call<mesh::nil_type>(apples, "stop"_atom) == mesh::nil);
    CHECK(node.call<added>(apples, std::tuple("add"_atom, 13, "again")) == added{{"ok"}, 13});
    // A restore that fails is a failed start, also with the error that means "no snapshot".
    CHECK(passivate(node));
    CHECK(node.try_call(apples, "log"_atom).number() == MESH_EINIT && alive == 0);
}

// ---- Answering later, from elsewhere, or not at all ----

class gate
{
  public:
    void handle_call(mesh::process &, mesh::from &from, mesh::term message)
    {
        if (message == mesh::value("wait"_atom).view())
            return waiting_.push_back(std::move(from));
        if (message == mesh::value("count"_atom).view())
            return from.reply(waiting_.size());
        if (message == mesh::value("open"_atom).view()) {
            for (mesh::from &each : waiting_)
                each.reply("opened"_atom);
            waiting_.clear();
            from.reply("ok"_atom);
            CHECK(!from && from.try_reply(1) == MESH_EREPLIED);
        }
        if (message == mesh::value("bad"_atom).view()) {
            CHECK(from.try_reply(mesh::atom("\xff")) == MESH_EINVAL && from);
            const std::uint8_t broken[] = {104, 9};
            CHECK(from.try_reply(mesh_term{broken, sizeof broken, nullptr}) == MESH_EBADTERM && from);
            from.reply("good"_atom);
        }
        if (message == mesh::value("forget"_atom).view())
            waiting_.clear();
        // A mesh::from that is destroyed without a reply drops its call.
    }

  private:
    std::vector<mesh::from> waiting_;
};

constexpr mesh::address door = {"bank", "Gate", "door"};

int wait_at_door(mesh::node_ref node)
{
    const mesh::answer answer = node.try_call(door, "wait"_atom);
    return answer ? static_cast<int>(answer.view() == mesh::value("opened"_atom).view()) : -answer.number();
}

// Polls the door with calls until `count` callers are waiting at it.
void until_waiting(mesh::node_ref node, std::size_t count)
{
    while (node.call<std::size_t>(door, "count"_atom) != count)
        ;
}

void answers(mesh::node_ref node)
{
    std::vector<mesh::task<int>> waiting;
    for (int i = 0; i < 3; i++)
        waiting.push_back(node.spawn([node] { return wait_at_door(node); }));
    until_waiting(node, 3);
    node.call(door, "open"_atom);
    for (mesh::task<int> &each : waiting)
        CHECK(each.get() == 1 && !each);
    mesh::task<int> dropped = node.spawn([node] { return wait_at_door(node); });
    until_waiting(node, 1);
    CHECK(node.try_call(door, "forget"_atom).number() == MESH_ENOREPLY);
    CHECK(dropped.get() == -MESH_ENOREPLY);
    CHECK(node.call<mesh::kept_atom>(door, "bad"_atom) == "good"_atom);
}

// ---- Infos, timers, monitors ----

class watcher
{
  public:
    void handle_call(mesh::process &self, mesh::from &from, mesh::term message)
    {
        mesh::pid other;
        if (mesh_match(message, "{:watch, ~p}", &other) == MESH_OK) {
            ref_ = self.monitor(other);
            self.node().exit(other, "go"_atom);
        } else {
            CHECK(self.node().cancel(self.send_after(std::chrono::hours(1), "never"_atom)));
            self.send_after(std::chrono::milliseconds(1), "later"_atom);
        }
        from_ = std::move(from);
    }
    void handle_info(mesh::process &, mesh::term message)
    {
        mesh::ref ref;
        mesh::term reason;
        if (mesh_match(message, "{:DOWN, ~r, :process, _, ~t}", &ref, &reason) == MESH_OK && ref == ref_)
            from_.reply(reason);
        else
            from_.reply(message);
    }

  private:
    mesh::ref ref_{};
    mesh::from from_;
};

void infos(mesh::node_ref node)
{
    const mesh::address eye = {"bank", "Watcher", "eye"};
    const mesh::pid other = node.call(door, "count"_atom).pid();
    CHECK(node.call<mesh::kept_atom>(eye, std::tuple("watch"_atom, other)) == "go"_atom);
    CHECK(node.call<mesh::kept_atom>(eye, "timer"_atom) == "later"_atom);
    CHECK(node.try_send(other, 1) == MESH_ENOPROCESS);
}

// ---- Tasks and blocking functions ----

class blocker
{
  public:
    mesh::reply handle_call(mesh::process &self, mesh::term)
    {
        const mesh::node_ref node = self.node();
        const int sum = node.blocking([] { return 40; }) + node.spawn([] { return 2; }).get();
        std::string caught;
        try {
            node.blocking([]() -> int { throw std::out_of_range("blocked"); });
        } catch (const std::out_of_range &e) {
            caught = e.what();
        }
        try {
            node.spawn([] { throw std::runtime_error(" and spawned"); }).get();
        } catch (const std::runtime_error &e) {
            caught += e.what();
        }
        return std::tuple(sum, caught);
    }
};

void tasks(mesh::node_ref node)
{
    using both = std::tuple<int, std::string>;
    CHECK(node.call<both>({"bank", "Blocker", "b"}, mesh::nil) == both(42, "blocked and spawned"));
    CHECK(error_of([] { mesh::task<int>().get(); }) == MESH_EINVAL);
    std::atomic<bool> ran{false};
    {
        const mesh::task<void> awaited_by_destructor = node.spawn([&ran] { ran = true; });
    }
    CHECK(ran);
    const auto text = std::make_unique<std::string>("moved");
    mesh::task<std::unique_ptr<std::string>> moves =
        node.spawn([&text] { return std::make_unique<std::string>(*text); });
    CHECK(*moves.get() == "moved");
}

void nodes()
{
    mesh::node_options bad;
    bad.name = "no at sign";
    CHECK(error_of([&] { const mesh::node refused(bad); }) == MESH_EBADNAME);
    mesh::node node(quiet(1));
    CHECK(std::string(node.name()) == "nonode@nohost");
    node.add(bare);
    node.add(bare); // Adding the same module again succeeds.
    CHECK(error_of([&] { node.add(mesh::module<everything>("Bare")); }) == MESH_EEXISTS);
    node.add_capability("some");
    CHECK(node.try_call({"some", "Bare", "x"}, 1).number() == MESH_ENOREPLY);
    CHECK(node.stats().processes == 1);
    node.remove_capability("some");
    int error = MESH_ESTOPPING; // Calls fail with this error as long as the process is still leaving its handler.
    while (error == MESH_ESTOPPING)
        error = node.try_call({"some", "Bare", "x"}, 1).number();
    CHECK(error == MESH_ENOCAPABILITY);
    node.stop();
    node.stop();
}

// ---- Topics ----

struct listener {
    int heard = 0;
    int handle_call(mesh::process &self, mesh::term listens) const
    {
        listens.as<bool>() ? self.subscribe("news") : self.unsubscribe("news");
        return heard;
    }
    void handle_info(mesh::process &, mesh::term news)
    {
        heard += news.as<int>();
    }
};

void topics(mesh::node &node)
{
    const mesh::address ear{"bank", "Listener", "ear"};
    node.add(mesh::module<listener>("Listener"));
    CHECK(node.call<int>(ear, true) == 0);
    node.publish("news", 3);
    CHECK(node.call<int>(ear, false) == 3);
    node.publish("news", 4);
    CHECK(node.call<int>(ear, false) == 3);
}

} // namespace

int main()
{
    detected_members();
    {
        mesh::node node(quiet(2));
        node.add(mesh::module<account>("Account"));
        node.add(mesh::module<gate>("Gate"));
        node.add(mesh::module<watcher>("Watcher"));
        node.add(mesh::module<blocker>("Blocker"));
        node.add_capability("bank");
        calls_and_casts(node);
        failed_calls(node);
        object_lifetimes(node);
        answers(node);
        infos(node);
        tasks(node);
        topics(node);
        node.cast({"bank", "Account", "last"}, 1);
    }
    CHECK(alive == 0); // The node's destructor has ended the remaining processes.
    nodes();
    return failures != 0;
}
