// The twin of inquirer.c in C++. It makes each call in every way that C++ has, and their outcomes must agree.
#include <atomic>

#include <mesh.hpp>

namespace
{

struct place {
    int floor = 1;
};
MESH_FIELDS(place, floor);

struct balance {
    int cents = 7;
    struct place place;
};
MESH_FIELDS(balance, cents, place);
MESH_DROPPED_FIELDS(balance, amount);

struct empty {
};
MESH_FIELDS(empty);

struct extensible {
    int cents = 0;
    mesh::rest others;
};
MESH_FIELDS(extensible, cents, others);

struct parcel {
    std::string label = "none";
    mesh::kept_term note;
    std::vector<int> sizes;
};
MESH_FIELDS(parcel, label, note, sizes);

struct offer {
    std::optional<int> limit = 5;
    std::variant<int, std::string> price = 3;
};
MESH_FIELDS(offer, limit, price);

enum class verdict { ok, error };
MESH_VALUES(verdict, ok, error);

struct ok {
    int cents = 0;
};
MESH_FIELDS(ok, cents);

struct error {
    int code = 0;
};
MESH_FIELDS(error, code);

using either = std::variant<ok, error, int>;
using tagged = std::pair<mesh::kept_atom, int>;

// The interface of the module Echo, for a caller that expects a result of type R.
template <class R> struct echo_of {
    R echo(mesh::term)
    {
        return R();
    }
    friend MESH_METHODS(echo_of, echo);
};

// Returns the outcome of a function that returns or throws as actor::call does.
template <class R, class F> std::string outcome_of(F call)
{
    try {
        if constexpr (std::is_void_v<R>) {
            call();
            return "done";
        } else {
            return mesh::value(call()).view().inspect();
        }
    } catch (const mesh::refusal &refusal) {
        return "refused " + refusal.reason().inspect();
    } catch (const mesh::error &failure) {
        return failure.number() == MESH_ENOMATCH ? "no match" : mesh_error_name(failure.number());
    }
}

template <class R> std::string outcome_in(const mesh::result<R> &result)
{
    return outcome_of<R>([&] { return result.value(); });
}

// Waits for an asynchronous call, by making further calls behind it. The call's timeout bounds the wait.
template <class F> void wait_until(mesh::node_ref node, const mesh::address &to, F is_done)
{
    while (!is_done())
        (void)node.try_call(to, std::tuple(mesh::atom("echo"), mesh::nil));
}

template <class R>
std::string outcome_of_callback(mesh::node_ref node, const mesh::actor<echo_of<R>> &to, mesh::term wanted)
{
    std::string outcome;
    std::atomic<bool> is_done{false};
    const auto done = [&](const mesh::result<R> &result) {
        outcome = outcome_in(result);
        is_done = true;
    };
    to.call_then(done, &echo_of<R>::echo, wanted);
    wait_until(node, to.address(), [&] { return is_done.load(); });
    return outcome;
}

template <class R> std::string outcome_of_queue(mesh::node_ref node, const mesh::address &to, mesh::term wanted)
{
    const mesh::value message = std::tuple(mesh::atom("echo"), wanted);
    const mesh_request request = {to.module, mesh::bytes(to.id), message.view(), to.capability, {}, 0, 0};
    mesh_queue *queue = nullptr;
    mesh_completion done;
    mesh::check(mesh_queue_create(node.get(), &queue));
    mesh::check(mesh_call_queued(node.get(), &request, queue, nullptr));
    wait_until(node, to, [&] { return mesh_queue_take(queue, &done); });
    const mesh::result<R> result(done.error, done.result);
    mesh_result_release(&done.result);
    mesh_queue_destroy(queue);
    return outcome_in(result);
}

template <class R>
std::string outcome_of_call_queued(mesh::node_ref node, const mesh::actor<echo_of<R>> &to, mesh::term wanted)
{
    std::string outcome;
    mesh::queue replies(node);
    const auto done = [&](const mesh::result<R> &result) { outcome = outcome_in(result); };
    to.call_queued(replies, done, &echo_of<R>::echo, wanted);
    wait_until(node, to.address(), [&] { return replies.run() > 0; });
    return outcome;
}

template <class R> std::string inquire_as(mesh::node_ref node, std::string_view id, mesh::term wanted)
{
    const auto to = node.get<echo_of<R>>("echo", "Echo", id);
    const std::string called = outcome_of<R>([&] { return to.call(&echo_of<R>::echo, wanted); });
    const std::pair<const char *, std::string> others[] = {
        {"try_call", outcome_in(to.try_call(&echo_of<R>::echo, wanted))},
        {"call_async", outcome_of<R>([&] { return to.call_async(&echo_of<R>::echo, wanted).get(); })},
        {"call_then", outcome_of_callback(node, to, wanted)},
        {"call_all", outcome_in(mesh::call_all(std::vector{to}, &echo_of<R>::echo, wanted)[0])},
        {"call_queued", outcome_of_call_queued(node, to, wanted)},
        {"a queue", outcome_of_queue<R>(node, to.address(), wanted)}};
    for (const auto &[way, outcome] : others)
        if (outcome != called)
            return called + ", but from " + way + " " + outcome;
    return called;
}

struct cpp_inquirer {
    std::string inquire(mesh::process &self, const std::string &type, std::string_view id, mesh::term wanted)
    {
        const std::map<std::string, std::string (*)(mesh::node_ref, std::string_view, mesh::term)> inquiries = {
            {"void", inquire_as<void>},
            {"int", inquire_as<int>},
            {"string", inquire_as<std::string>},
            {"term", inquire_as<mesh::kept_term>},
            {"list", inquire_as<std::vector<int>>},
            {"balance", inquire_as<balance>},
            {"empty", inquire_as<empty>},
            {"open", inquire_as<extensible>},
            {"parcel", inquire_as<parcel>},
            {"offer", inquire_as<offer>},
            {"atom", inquire_as<mesh::kept_atom>},
            {"optional", inquire_as<std::optional<int>>},
            {"enum", inquire_as<verdict>},
            {"variant", inquire_as<either>},
            {"pair", inquire_as<tagged>}};
        return inquiries.at(type)(self.node(), id, wanted);
    }
};
MESH_METHODS(cpp_inquirer, inquire);

} // namespace

MESH_ACTOR(cpp_inquirer, "CppInquirer");

// Registers the actor, for a C test that links this file.
extern "C" void cpp_inquirer_register(mesh_node *node);
void cpp_inquirer_register(mesh_node *node)
{
    mesh::node_ref(node).add<cpp_inquirer>();
}
