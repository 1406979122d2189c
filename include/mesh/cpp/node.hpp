// Nodes in C++.
//
//     node_ref    somebody else's node: what can be done with one. A pointer; copy it freely.
//     node        one's own: started by the constructor, stopped by the destructor.
//
// Functions named try_… do not throw and return the error; the others throw mesh::error or call_error. All of them may
// be called from any thread and inside handlers, unless they say otherwise; errors are those of the C function.
#ifndef MESH_CPP_NODE_HPP
#define MESH_CPP_NODE_HPP

#include <exception>
#include <optional>

#include <mesh/cluster.h>
#include <mesh/cpp/call.hpp>
#include <mesh/groups.h>
#include <mesh/process.h>
#include <mesh/stats.h>

namespace mesh
{

template <class R> class task;

// mesh_node_options with its size set, and defaults for the rest.
struct node_options : mesh_node_options {
    node_options() noexcept : mesh_node_options{}
    {
        size = sizeof(mesh_node_options);
    }
};

class node_ref
{
  public:
    node_ref(mesh_node *node) noexcept : node_(node)
    {
    }
    // For functions of C.
    mesh_node *get() const noexcept
    {
        return node_;
    }
    const char *name() const noexcept
    {
        return mesh_node_name(node_);
    }

    // ---- What the node can do ----

    void add(const mesh_module &module) const
    {
        check(mesh_register_module(node_, &module), "registering a module");
    }
    void add_capability(const char *capability) const
    {
        check(mesh_register_capability(node_, capability, nullptr), "registering a capability");
    }
    // Takes the size from here: options.size may be left 0.
    void add_capability(const char *capability, mesh_capability_options options) const
    {
        options.size = sizeof options;
        check(mesh_register_capability(node_, capability, &options), "registering a capability");
    }
    void remove_capability(const char *capability) const
    {
        check(detail::suspending(mesh_unregister_capabilities, node_, &capability, std::size_t{1}),
              "taking a capability away");
    }
    // Returns how many processes have ended.
    std::uint64_t passivate(const char *capability, std::chrono::milliseconds idle = {}) const
    {
        std::uint64_t count = 0;
        check(detail::suspending(mesh_passivate, node_, capability, detail::timeout_ms(idle), &count), "passivating");
        return count;
    }
    mesh_stats stats() const
    {
        mesh_stats stats{};
        stats.size = sizeof stats;
        check(mesh_stats_read(node_, nullptr, nullptr, &stats), "reading statistics");
        return stats;
    }

    // ---- Calls ----

    // Calls a process and waits for its answer. The message is a term, or any C++ value that has a codec.
    template <class M>
    answer try_call(const address &to, const M &message, const call_options &options = {}) const noexcept
    {
        const detail::message_of<M> encoded(message);
        if (encoded.error() != MESH_OK)
            return answer(encoded.error());
        const mesh_request request = detail::request_of(to, encoded.view(), options);
        return answer([&](mesh_result *result) { return detail::call(node_, request, options, result); });
    }
    // The same; throws call_error. With an R, node.call<int>(…), it returns the reply as that: MESH_ENOMATCH if it is
    // none.
    template <class R = answer, class M>
    R call(const address &to, const M &message, const call_options &options = {}) const
    {
        if constexpr (std::is_same_v<R, answer>) {
            answer got = try_call(to, message, options);
            got.check();
            return got;
        } else {
            const detail::message_of<M> encoded(message);
            check(encoded.error(), "calling a process");
            const mesh_request request = detail::request_of(to, encoded.view(), options);
            return read<R>([&](mesh_result *result) { return detail::call(node_, request, options, result); });
        }
    }

    // Sends a message that nobody waits for.
    template <class M>
    int try_cast(const address &to, const M &message, const call_options &options = {}) const noexcept
    {
        const detail::message_of<M> encoded(message);
        if (encoded.error() != MESH_OK)
            return encoded.error();
        const mesh_request request = detail::request_of(to, encoded.view(), options);
        return mesh_cast(node_, &request);
    }
    template <class M> void cast(const address &to, const M &message, const call_options &options = {}) const
    {
        check(try_cast(to, message, options), "casting to a process");
    }

    // Sends a message to the subscribers of a topic on all nodes: mesh_publish.
    template <class M> void publish(std::string_view topic, const M &message) const
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "publishing");
        check(mesh_publish(node_, detail::bytes_of(topic), encoded.view()), "publishing");
    }

    // Calls a server of any node by pid or name (mesh_server_pid, mesh_server_named, mesh_server_global), as
    // GenServer.call does.
    template <class M>
    answer try_call(const mesh_server &to, const M &message, std::chrono::milliseconds timeout = {}) const noexcept
    {
        const detail::message_of<M> encoded(message);
        if (encoded.error() != MESH_OK)
            return answer(encoded.error());
        return answer([&](mesh_result *result) {
            return mesh_gen_call(node_, &to, encoded.view(), detail::timeout_ms(timeout), result);
        });
    }
    template <class R = answer, class M>
    R call(const mesh_server &to, const M &message, std::chrono::milliseconds timeout = {}) const
    {
        if constexpr (std::is_same_v<R, answer>) {
            answer got = try_call(to, message, timeout);
            got.check();
            return got;
        } else {
            const detail::message_of<M> encoded(message);
            check(encoded.error(), "calling a server");
            return read<R>([&](mesh_result *result) {
                return mesh_gen_call(node_, &to, encoded.view(), detail::timeout_ms(timeout), result);
            });
        }
    }
    template <class M> int try_cast(const mesh_server &to, const M &message) const noexcept
    {
        const detail::message_of<M> encoded(message);
        return encoded.error() != MESH_OK ? encoded.error() : mesh_gen_cast(node_, &to, encoded.view());
    }

    // ---- Processes by pid ----

    template <class M> int try_send(const mesh_pid &to, const M &message) const noexcept
    {
        const detail::message_of<M> encoded(message);
        return encoded.error() != MESH_OK ? encoded.error() : mesh_send(node_, &to, encoded.view());
    }
    template <class M> void send(const mesh_pid &to, const M &message) const
    {
        check(try_send(to, message), "sending to a process");
    }
    template <class M>
    mesh_timer send_after(std::chrono::milliseconds delay, const mesh_pid &to, const M &message) const
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "setting a timer");
        mesh_timer timer{};
        const std::uint64_t delay_ms = delay.count() <= 0 ? 0 : static_cast<std::uint64_t>(delay.count());
        check(mesh_send_later(node_, delay_ms, &to, encoded.view(), &timer), "setting a timer");
        return timer;
    }
    // Whether the timer will not fire any more.
    bool cancel(mesh_timer timer) const noexcept
    {
        return mesh_cancel_timer(node_, timer) == MESH_OK;
    }
    template <class M> void exit(const mesh_pid &which, const M &reason) const
    {
        const detail::message_of<M> encoded(reason);
        check(encoded.error(), "ending a process");
        check(mesh_exit(node_, &which, encoded.view()), "ending a process");
    }

    // ---- Work beside processes: mesh/cpp/task.hpp ----

    // Runs fn(), which may block in the system, on a thread outside the workers and waits for it: its result, or its
    // exception.
    template <class F> auto blocking(F &&fn) const;

    // Starts a task that runs fn(); see mesh::task.
    template <class F> auto spawn(F fn) const;

  private:
    // Makes a call and reads the reply; at once when nothing can throw meanwhile.
    template <class R, class F> static R read(F call)
    {
        static_assert(codec<R>::owns, "the reply ends with the call: ask for an R without views, such as std::string");
        if constexpr (noexcept(codec<R>::get(static_cast<mesh_reader *>(nullptr), std::declval<R &>()))) {
            R out{};
            int error = MESH_OK;
            answer(call, out, error).check();
            check(error, "reading a reply");
            return out;
        } else {
            return answer(call).template as<R>();
        }
    }

    mesh_node *node_;
};

// A node of one's own.
class node : public node_ref
{
  public:
    node() : node_ref(start(nullptr))
    {
    }
    explicit node(const mesh_node_options &options) : node_ref(start(&options))
    {
    }
    node(const node &) = delete;
    node &operator=(const node &) = delete;

    // Stops it, and waits for handlers however long they take, as std::jthread waits for its thread; the node logs
    // those that are late. stop() gives up. Not inside handlers of this node: that is std::terminate, since the node
    // would wait for itself.
    ~node()
    {
        while (!stopped_) {
            int error = try_stop();
            if (error != MESH_OK && error != MESH_ESTUCK)
                std::terminate();
        }
    }

    // Stops it; nothing of it may be used afterwards, and a second stop does nothing. Errors: those of mesh_node_stop;
    // after MESH_ESTUCK it can be called again.
    int try_stop() noexcept
    {
        if (stopped_)
            return MESH_OK;
        int error = mesh_node_stop(get());
        stopped_ = error == MESH_OK;
        return error;
    }
    void stop()
    {
        check(try_stop(), "stopping a node");
    }

  private:
    static mesh_node *start(const mesh_node_options *options)
    {
        mesh_node *started = nullptr;
        check(mesh_node_start(options, &started), "starting a node");
        return started;
    }
    bool stopped_ = false;
};

} // namespace mesh

#endif
