// Nodes in C++.
//
//     node_ref    a non-owning, copyable pointer to a node, with all of its operations
//     node        an owned node: the constructor starts it, and the destructor stops it
//
// Functions named try_… return errors; the others throw mesh::error or call_error. The errors are those of the
// corresponding C function. Unless noted, all functions are thread-safe and allowed in handlers.
#ifndef MESH_CPP_NODE_HPP
#define MESH_CPP_NODE_HPP

#include <exception>
#include <initializer_list>
#include <memory>
#include <optional>

#include <mesh/cluster.h>
#include <mesh/cpp/call.hpp>
#include <mesh/cpp/clock.hpp>
#include <mesh/cpp_support.h>
#include <mesh/groups.h>
#include <mesh/process.h>
#include <mesh/reload.h>
#include <mesh/services.h>
#include <mesh/stats.h>

namespace mesh
{

template <class R> class task;
template <class T> class actor;
template <class T> class tag_query;

// A mesh_node_options with size already set, and all other fields at their defaults.
struct node_options : mesh_node_options {
    node_options() noexcept : mesh_node_options{}
    {
        size = sizeof(mesh_node_options);
    }
};

// A mesh_service_options with size and url already set, and all other fields at their defaults.
struct service_options : mesh_service_options {
    service_options(const char *base_url) noexcept : mesh_service_options{}
    {
        size = sizeof(mesh_service_options);
        url = base_url;
    }
};

namespace detail
{

// Returns the bytes that fill(mesh_buf *) writes, or throws its error.
template <class F> std::string filled_string(const char *doing, F fill)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    const std::unique_ptr<mesh_buf, void (*)(mesh_buf *)> owner(&buf, mesh_buf_fini);
    check(fill(&buf), doing);
    return std::string(reinterpret_cast<const char *>(buf.data), buf.len);
}

// A timer that has just been set. The conversion to mesh_timer takes its handle, as described at mesh_send_after.
class new_timer
{
  public:
    template <class M>
    new_timer(mesh_node *node, saturating_ms time, bool repeats, const mesh_pid &to, const M &message) : node_(node)
    {
        const outgoing<M> encoded(node, message);
        check(encoded.error(), "setting a timer");
        const std::uint64_t ms = time.count() <= 0 ? 0 : static_cast<std::uint64_t>(time.count());
        check(mesh_cpp_start_timer(node, ms, repeats, &to, encoded.view(), &timer_), "setting a timer");
    }
    new_timer(const new_timer &) = delete; // to keep a timer, convert it to mesh_timer
    new_timer &operator=(const new_timer &) = delete;

    operator mesh_timer() const
    {
        check(mesh_cpp_take_timer(node_, timer_), "taking the handle of a timer");
        return timer_;
    }

  private:
    mesh_node *node_;
    mesh_timer timer_{};
};

} // namespace detail

// Percent-encodes text for a segment of a path, or a name or value in a query or a form; see mesh_url_encode.
inline std::string url_encoded(std::string_view text)
{
    return detail::filled_string("encoding a URL",
                                 [&](mesh_buf *out) { return mesh_url_encode(detail::bytes_of(text), out); });
}

// A non-owning, copyable reference to a node, which provides its operations.
class node_ref
{
  public:
    node_ref(mesh_node *node) noexcept : node_(node)
    {
    }
    // Returns the underlying handle, for use with the C API.
    mesh_node *get() const noexcept
    {
        return node_;
    }
    const char *name() const noexcept
    {
        return mesh_node_name(node_);
    }

    // ---- Modules and capabilities ----

    void add(const mesh_module &module) const
    {
        check(mesh_register_module(node_, &module), "registering a module");
    }
    // Registers a typed class, with this name and these settings or with those of its MESH_ACTOR (mesh/cpp/typed.hpp).
    template <class T, class... Settings> void add(const char *name, Settings... settings) const;
    template <class T> void add() const;
    // Replaces the code of a module on a reloadable node; see mesh_replace_modules. The exception has the reason.
    void replace(const mesh_module &module) const
    {
        const mesh_module *const list[] = {&module};
        mesh_reason why;
        check(detail::suspending(mesh_replace_modules, node_, list, std::size_t{1}, &why), why.text);
    }
    template <class T, class... Settings> void replace(const char *name, Settings... settings) const;
    // Waits for the processes to switch, and reports on them. A timeout is no error: `waiting` is then not 0.
    mesh_reload_report await_reload(detail::saturating_ms timeout = std::chrono::seconds(5)) const
    {
        mesh_reload_report report = {};
        report.size = sizeof report;
        const int error = detail::suspending(mesh_await_reload, node_, detail::timeout_ms(timeout), &report);
        check(error != MESH_ETIMEOUT ? error : MESH_OK, "waiting for a reload");
        return report;
    }
    void add_capability(const char *capability) const
    {
        check(mesh_register_capability(node_, capability, nullptr), "registering a capability");
    }
    // Registers a capability with options. options.size is set here, so it may be left 0.
    void add_capability(const char *capability, mesh_capability_options options) const
    {
        options.size = sizeof options;
        check(mesh_register_capability(node_, capability, &options), "registering a capability");
    }
    void remove_capability(const char *capability) const
    {
        check(detail::suspending(mesh_unregister_capabilities, node_, &capability, std::size_t{1}),
              "unregistering a capability");
    }
    // Passivates the capability's processes that have been idle for at least `idle`, and returns their number.
    std::uint64_t passivate(const char *capability, detail::saturating_ms idle = {}) const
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

    // ---- Services and secrets (see mesh/services.h). The exceptions have the reason. ----

    void add_secret_file(const char *name, const char *path) const
    {
        mesh_reason why;
        check(mesh_add_secret_file(node_, name, path, &why), why.text);
    }
    void set_secret(const char *name, std::string_view value) const
    {
        mesh_reason why;
        check(mesh_set_secret(node_, name, detail::bytes_of(value), &why), why.text);
    }
    // Adds a service, given its options or only its URL.
    void add_service(const char *name, const service_options &options) const
    {
        mesh_reason why;
        check(mesh_add_service(node_, name, &options, &why), why.text);
    }
    void allow_fetch_ranges(std::initializer_list<const char *> ranges) const
    {
        mesh_reason why;
        check(mesh_allow_fetch_ranges(node_, ranges.begin(), ranges.size(), &why), why.text);
    }

    // ---- Typed actors (defined in mesh/cpp/actor.hpp and tags.hpp) ----
    //
    // Without a module's name, these use the one that the program has last given T, in MESH_ACTOR or with add. If there
    // is none, they throw MESH_ENOMODULE.

    // Returns a reference to a process of the class T.
    template <class T> actor<T> get(const char *capability, std::string_view id) const;
    template <class T> actor<T> get(const char *capability, const char *module, std::string_view id) const;

    // Returns the query for all processes of the class T that have a tag.
    template <class T> tag_query<T> find(const char *capability, const char *tag) const;
    template <class T> tag_query<T> find(const char *capability, const char *module, const char *tag) const;

    // ---- Calls ----

    // Calls a process and waits for the reply or an error, without throwing. message is a term or any value with a
    // codec.
    template <class M>
    answer try_call(const address &to, const M &message, const call_options &options = {}) const noexcept
    {
        const detail::outgoing<M> encoded(options.key.empty() ? node_ : nullptr, message);
        if (encoded.error() != MESH_OK)
            return answer(encoded.error());
        const mesh_request request = detail::request_of(to, encoded.view(), options);
        return answer([&](mesh_result *result) { return detail::call(node_, request, options.key, result); });
    }
    // Calls a process and waits for the reply; throws call_error on failure. With a type argument, as in
    // node.call<int>(…), returns the reply decoded as that type, and throws MESH_ENOMATCH if it does not match.
    template <class R = answer, class M>
    R call(const address &to, const M &message, const call_options &options = {}) const
    {
        if constexpr (std::is_same_v<R, answer>) {
            answer got = try_call(to, message, options);
            got.check();
            return got;
        } else {
            const detail::outgoing<M> encoded(options.key.empty() ? node_ : nullptr, message);
            check(encoded.error(), "calling a process");
            const mesh_request request = detail::request_of(to, encoded.view(), options);
            return read<R>([&](mesh_result *result) { return detail::call(node_, request, options.key, result); });
        }
    }

    // Sends a cast, a message that expects no reply, and returns the error of mesh_cast.
    template <class M>
    int try_cast(const address &to, const M &message, const call_options &options = {}) const noexcept
    {
        const detail::outgoing<M> encoded(node_, message);
        if (encoded.error() != MESH_OK)
            return encoded.error();
        const mesh_request request = detail::request_of(to, encoded.view(), options);
        return mesh_cast(node_, &request);
    }
    template <class M> void cast(const address &to, const M &message, const call_options &options = {}) const
    {
        check(try_cast(to, message, options), "casting to a process");
    }

    // Casts, and waits for room if the mailbox or link is full; see mesh_cast_wait.
    template <class M>
    int try_cast_wait(const address &to, const M &message, const call_options &options = {}) const noexcept
    {
        const detail::outgoing<M> encoded(node_, message);
        if (encoded.error() != MESH_OK)
            return encoded.error();
        const mesh_request request = detail::request_of(to, encoded.view(), options);
        return detail::suspending(mesh_cast_wait, node_, &request);
    }
    template <class M> void cast_wait(const address &to, const M &message, const call_options &options = {}) const
    {
        check(try_cast_wait(to, message, options), "casting to a process");
    }

    // Publishes a message to a topic's subscribers on all nodes; see mesh_publish.
    template <class M> void publish(std::string_view topic, const M &message) const
    {
        const detail::outgoing<M> encoded(node_, message);
        check(encoded.error(), "publishing");
        check(mesh_publish(node_, detail::bytes_of(topic), encoded.view()), "publishing");
    }

    // Calls a process on any node by pid or name, like GenServer.call, without throwing. Create `to` with
    // mesh_server_pid, mesh_server_named or mesh_server_global.
    template <class M>
    answer try_call(const mesh_server &to, const M &message, detail::saturating_ms timeout = {}) const noexcept
    {
        const detail::outgoing<M> encoded(node_, message);
        if (encoded.error() != MESH_OK)
            return answer(encoded.error());
        return answer([&](mesh_result *result) {
            return mesh_gen_call(node_, &to, encoded.view(), detail::timeout_ms(timeout), result);
        });
    }
    template <class R = answer, class M>
    R call(const mesh_server &to, const M &message, detail::saturating_ms timeout = {}) const
    {
        if constexpr (std::is_same_v<R, answer>) {
            answer got = try_call(to, message, timeout);
            got.check();
            return got;
        } else {
            const detail::outgoing<M> encoded(node_, message);
            check(encoded.error(), "calling a server");
            return read<R>([&](mesh_result *result) {
                return mesh_gen_call(node_, &to, encoded.view(), detail::timeout_ms(timeout), result);
            });
        }
    }
    template <class M> int try_cast(const mesh_server &to, const M &message) const noexcept
    {
        const detail::outgoing<M> encoded(node_, message);
        return encoded.error() != MESH_OK ? encoded.error() : mesh_gen_cast(node_, &to, encoded.view());
    }

    // ---- Processes by pid ----

    template <class M> int try_send(const mesh_pid &to, const M &message) const noexcept
    {
        const detail::outgoing<M> encoded(node_, message);
        return encoded.error() != MESH_OK ? encoded.error() : mesh_send(node_, &to, encoded.view());
    }
    template <class M> void send(const mesh_pid &to, const M &message) const
    {
        check(try_send(to, message), "sending to a process");
    }
    // Starts a timer; see mesh_send_after. The result converts to mesh_timer, which takes the handle.
    template <class M>
    detail::new_timer send_after(detail::saturating_ms delay, const mesh_pid &to, const M &message) const
    {
        return {node_, delay, false, to, message};
    }
    // Starts a repeating timer; see mesh_send_every.
    template <class M>
    detail::new_timer send_every(detail::saturating_ms interval, const mesh_pid &to, const M &message) const
    {
        check(interval.count() > 0 ? MESH_OK : MESH_EINVAL, "the interval of a timer is not positive");
        return {node_, interval, true, to, message};
    }
    // Cancels a timer. Returns false if it has fired its only time, or has been cancelled.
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

    // ---- Tasks and blocking functions (defined in mesh/cpp/task.hpp) ----

    // Runs fn() on a helper thread, where it may block, and waits for it. Returns its result or rethrows its exception.
    template <class F> auto blocking(F &&fn) const;

    // Starts a task that runs fn(), and returns the mesh::task from which to get its result.
    template <class F> auto spawn(F fn) const;

  private:
    // Makes a call and decodes the reply as R. If decoding cannot throw, both happen within one suspension guard.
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

// An owned node: the constructor starts it, and the destructor stops it.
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

    // Stops the node, waiting for its handlers without limit, as std::jthread waits for its thread. Overdue handlers
    // are logged; use stop() to give up on them instead. Destroying a node from one of its own handlers would deadlock,
    // and calls std::terminate.
    ~node()
    {
        while (!stopped_) {
            int error = try_stop();
            if (error != MESH_OK && error != MESH_ESTUCK)
                std::terminate();
        }
    }

    // Stops the node, which must not be used afterwards; a second stop does nothing. Returns the errors of
    // mesh_node_stop. After MESH_ESTUCK it may be called again. A node that mesh_test_end has stopped is no error.
    int try_stop() noexcept
    {
        if (stopped_)
            return MESH_OK;
        int error = mesh_node_stop(get());
        stopped_ = error == MESH_OK || error == MESH_ESTOPPED;
        return stopped_ ? MESH_OK : error;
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
