// Processes in C++: the handle passed to handlers, and the exception for crashing deliberately.
#ifndef MESH_CPP_PROCESS_HPP
#define MESH_CPP_PROCESS_HPP

#include <mesh/cpp/clients.hpp>
#include <mesh/cpp/clock.hpp>
#include <mesh/cpp/cron.hpp>
#include <mesh/cpp/key.hpp>
#include <mesh/cpp/methods.hpp>
#include <mesh/cpp/replies.hpp>
#include <mesh/cpp/task.hpp>
#include <mesh/durable.h>
#include <mesh/fetch.h>
#include <mesh/reload.h>

namespace mesh
{

// An exception that, when it escapes from a handler, crashes the process with a chosen exit reason.
class crash : public std::exception
{
  public:
    // Stores the exit reason, which is a term or any C++ value with a codec.
    template <class T, class = std::enable_if_t<is_writable<T> && !std::is_base_of_v<crash, T>>>
    explicit crash(const T &reason)
    {
        const detail::message_of<T> encoded(reason);
        check(encoded.error(), "encoding an exit reason");
        reason_ = std::make_shared<const kept_term>(encoded.view());
    }
    const char *what() const noexcept override
    {
        return "deliberate crash of a process";
    }
    // Returns the exit reason, valid as long as this exception or a copy of it exists.
    term reason() const noexcept
    {
        return reason_->view();
    }

  private:
    std::shared_ptr<const kept_term> reason_;
};

// The time at which a reminder is due, and its repeat interval. It converts from a delay, or a time of any clock.
struct schedule {
    template <class When, class = decltype(detail::due_ms(std::declval<When>()))>
    schedule(When first) noexcept : at_ms(detail::due_ms(first))
    {
    }
    std::uint64_t at_ms, every_ms = 0;
    // The at_ms that every(interval) has chosen, or 0.
    std::uint64_t default_at_ms = 0;
};

// Returns a schedule that repeats, and is first due after one interval or at `first`. Without `first`, a reminder that
// is set again when its process starts keeps its times; see mesh_remind_every.
template <class Rep, class Period> schedule every(std::chrono::duration<Rep, Period> interval, schedule first)
{
    first.default_at_ms = 0;
    first.every_ms = detail::whole_ms(interval);
    check(first.every_ms > 0 ? MESH_OK : MESH_EINVAL, "the interval of a reminder is not positive");
    return first;
}
template <class Rep, class Period> schedule every(std::chrono::duration<Rep, Period> interval)
{
    schedule repeating = every(interval, interval);
    repeating.default_at_ms = repeating.at_ms;
    return repeating;
}

namespace detail
{
struct fetch_call;
// The name of a fetch or a reminder, which is often computed. One with a NUL becomes the invalid name "".
struct fetch_name {
    fetch_name(const char *name) noexcept : text(name)
    {
    }
    fetch_name(const std::string &name) noexcept : text(name.find('\0') == std::string::npos ? name.c_str() : "")
    {
    }
    const char *text;
};
template <class T>
using if_string = std::enable_if_t<std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>>;
struct process_access;
} // namespace detail
namespace http
{
class attempt;
class outgoing;
struct event;
struct response;
} // namespace http

// The handle of the process whose handler is running. It, and any views that it returns, may be used only in that
// handler, until the handler returns.
class process
{
  public:
    explicit process(mesh_process *self) noexcept : self_(self)
    {
    }
    process(const process &) = delete;
    process &operator=(const process &) = delete;

    // Returns the underlying handle, for use with the C API.
    mesh_process *get() const noexcept
    {
        return self_;
    }
    node_ref node() const noexcept
    {
        return mesh_process_node(self_);
    }
    // Returns a reference to a typed actor; see node_ref::get.
    template <class T, class... Names> actor<T> get(const char *capability, const Names &...module_and_id) const
    {
        return node().template get<T>(capability, module_and_id...);
    }
    mesh_pid pid() const noexcept
    {
        mesh_pid own;
        mesh_self(self_, &own);
        return own;
    }
    std::string_view id() const noexcept
    {
        return detail::view_of(mesh_id(self_));
    }
    // Returns the id as a C string, or "" if it contains a NUL; see mesh_id_text.
    const char *id_text() const noexcept
    {
        return mesh_id_text(self_);
    }
    const char *capability() const noexcept
    {
        return mesh_capability(self_);
    }
    std::uint32_t shard() const noexcept
    {
        return mesh_shard(self_);
    }
    std::uint64_t epoch() const noexcept
    {
        return mesh_epoch(self_);
    }
    // Raises the fencing token, epoch(), above a token that an external system has reported; see mesh_raise_epoch.
    void raise_epoch(std::uint64_t above)
    {
        check(mesh_raise_epoch(self_, above), "raising the epoch");
    }

    // Stops the process when the current handler returns, by default with the reason :normal; see mesh_stop.
    void stop()
    {
        check(mesh_stop(self_, mesh_term{nullptr, 0, nullptr}), "stopping");
    }
    template <class T> void stop(const T &reason)
    {
        const detail::message_of<T> encoded(reason);
        check(encoded.error(), "stopping");
        check(mesh_stop(self_, encoded.view()), "stopping");
    }
    // Saves a snapshot when the current handler returns; see mesh_checkpoint.
    void checkpoint()
    {
        check(mesh_checkpoint(self_), "saving a snapshot");
    }

    // Stops the process when the current handler returns, and deletes its saved state and reminders; see mesh_forget.
    void forget()
    {
        check(mesh_forget(self_), "deleting the state of a process");
    }

    // ---- Durable processes ----

    // Saves what the current handler has done so far, and sends its messages; see mesh_commit.
    void commit()
    {
        check(detail::suspending(mesh_commit, self_), "committing a step");
    }

    // Declares that the current handler does not change the state, so no snapshot is taken; see mesh_read_only.
    void read_only()
    {
        check(mesh_read_only(self_), "declaring a step read-only");
    }

    // Lets the running call follow the process while its reply is deferred, and run again; see mesh_allow_repeat.
    void allow_repeat()
    {
        check(mesh_allow_repeat(self_), "allowing a repeat");
    }

    // Sends a cast that the receiving durable process handles exactly once; see mesh_post.
    template <class M> void post(const address &to, const M &message)
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "posting to a process");
        const mesh_request request = detail::request_of(to, encoded.view(), {});
        check(mesh_post(self_, &request), "posting to a process");
    }

    // Schedules a persistent reminder that repeats at the interval `every` (0 for once); see mesh_remind. `when` is a
    // delay, or a time of any std::chrono clock. In the test kit it follows the simulated clock.
    template <class M, class When, class = decltype(detail::due_ms(std::declval<When>()))>
    void remind(const char *name, When when, detail::saturating_ms every, const M &message)
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "setting a reminder");
        check(mesh_remind(self_, name, detail::due_ms(when), static_cast<std::uint64_t>(every.count()), encoded.view()),
              "setting a reminder");
    }
    template <class M>
    void remind(const char *name, std::chrono::system_clock::time_point at, detail::saturating_ms every,
                const M &message)
    {
        remind(name, std::chrono::floor<clock::duration>(at), every, message);
    }
    // Schedules a persistent reminder that invokes a method of this process. It replaces a reminder of the same name,
    // which by default is the method's. One with arguments needs a name, since it would replace those with others.
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    void remind(const char *name, schedule when, M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
    {
        const value message = detail::invocation_of<detail::owner_of<M>>(method, std::forward<Args>(args)...);
        set_reminder(name, when, message.view());
    }
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    void remind(schedule when, M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
    {
        remind(default_name<M, Args...>(method), when, method, std::forward<Args>(args)...);
    }
    // The same for a reminder that repeats by the calendar; see mesh_remind_cron.
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    void remind(const char *name, const cron &when, M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
    {
        const value message = detail::invocation_of<detail::owner_of<M>>(method, std::forward<Args>(args)...);
        when.set(self_, name, message.view());
    }
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    void remind(const cron &when, M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
    {
        remind(default_name<M, Args...>(method), when, method, std::forward<Args>(args)...);
    }
    // The same with any message, for the handle_info of an untyped module.
    template <class M, class = std::enable_if_t<is_writable<M>>>
    void remind(const char *name, const cron &when, const M &message)
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "setting a reminder");
        when.set(self_, name, encoded.view());
    }
    // Each form with a name also takes it as a std::string or a std::string_view.
    template <class Name, class... Rest, class = detail::if_string<Name>> void remind(const Name &name, Rest &&...rest)
    {
        remind(detail::fetch_name(std::string(name)).text, std::forward<Rest>(rest)...);
    }
    template <class Name, class = detail::if_string<Name>> void cancel_reminder(const Name &name)
    {
        cancel_reminder(detail::fetch_name(std::string(name)).text);
    }
    void cancel_reminder(const char *name)
    {
        check(mesh_cancel_reminder(self_, name), "cancelling a reminder");
    }
    template <class M, class Owner = detail::owner_of<M>> void cancel_reminder(M method)
    {
        cancel_reminder(detail::name_of_method<Owner>(method).data());
    }
    // The repeats that were skipped, in a method that a repeating reminder invokes; otherwise 0.
    std::uint64_t missed() const noexcept
    {
        return missed_;
    }
    // The time for which the reminder was due, in a method that a reminder invokes; otherwise the start of 1970.
    clock::time_point due() const noexcept
    {
        return clock::time_point(clock::duration(static_cast<clock::rep>(mesh_reminder_due_ms(self_))));
    }

    // Sets or removes a tag, by which node.find finds the process. The value is any key of mesh/cpp/key.hpp.
    template <class V> void tag(const char *name, const V &with)
    {
        check(mesh_tag(self_, name, detail::bytes_of(encode_key(with))), "setting a tag");
    }
    void untag(const char *name)
    {
        check(mesh_untag(self_, name), "removing a tag");
    }

    // Whether the running restore, after_restore or terminate is part of a reload; see mesh_is_reloading.
    bool is_reloading() const noexcept
    {
        return mesh_is_reloading(self_);
    }

    // The number of the attempt, from 1, in the handler of a saved message, such as a post; otherwise 0.
    std::uint32_t attempt() const noexcept
    {
        return mesh_attempt(self_);
    }

    // A key that is the same in every attempt of that message, for outside effects; see mesh_attempt_key.
    std::string attempt_key()
    {
        char key[MESH_ATTEMPT_KEY_SIZE];
        check(mesh_attempt_key(self_, key), "reading the attempt key");
        return key;
    }

    // Asks for that message to be delivered again later, without using up an attempt; see mesh_retry_after.
    void retry_after(detail::saturating_ms delay)
    {
        const auto ms = delay.count() < 0 ? 0 : delay.count();
        check(mesh_retry_after(self_, ms < UINT32_MAX ? static_cast<std::uint32_t>(ms) : UINT32_MAX),
              "requesting a retry");
    }

    // ---- Fetches; see mesh/cpp/fetch.hpp ----

    // Starts a fetch, whose outcome invokes a method. The method's further arguments follow, and then on_start and
    // on_event for a stream. In place of the method, an untyped class passes the message of mesh_fetch_request.
    template <class M, class... Rest>
    void fetch(detail::fetch_name name, const http::outgoing &request, M method, Rest &&...rest);
    void cancel_fetch(detail::fetch_name name)
    {
        check(mesh_cancel_fetch(self_, name.text), "cancelling a fetch");
    }
    bool is_fetching(detail::fetch_name name) const noexcept
    {
        return mesh_is_fetching(self_, name.text);
    }

    // ---- Live clients; see mesh/clients.h ----

    // Sends an event to all clients.
    template <class M> void broadcast(const char *name, const M &payload)
    {
        const detail::message_of<M> encoded(payload);
        check(encoded.error(), "broadcasting an event");
        check(mesh_broadcast(self_, name, encoded.view()), "broadcasting an event");
    }
    // These send an event to one client, or end its join. They return false if the client is gone.
    template <class M> bool send(std::uint64_t client_id, const char *name, const M &payload)
    {
        const detail::message_of<M> encoded(payload);
        check(encoded.error(), "sending an event");
        return detail::found_client(mesh_client_send(self_, client_id, name, encoded.view()), "sending an event");
    }
    template <class M> bool send(const client &to, const char *name, const M &payload)
    {
        return send(to.id, name, payload);
    }
    bool eject(std::uint64_t client_id)
    {
        return detail::found_client(mesh_client_eject(self_, client_id), "ejecting a client");
    }
    bool eject(const client &who)
    {
        return eject(who.id);
    }
    // Returns the clients whose joins are accepted, oldest first. The client of a running `join` is not among them.
    template <class Client = client> std::vector<Client> clients() const
    {
        return detail::clients_of<Client>(self_);
    }
    std::size_t client_count() const
    {
        std::size_t count = 0;
        check(mesh_clients(self_, nullptr, 0, &count));
        return count;
    }
    // These attach a value to a join: private data, or presence metadata, which is a struct or map that all clients
    // see. They return false if the client is gone. A value that is too large throws MESH_ETOOBIG.
    template <class T> bool set_data(const client &who, const T &data)
    {
        return attach(mesh_client_set_data, who, data, "setting the data of a join");
    }
    template <class T> bool set_presence(const client &who, const T &metadata)
    {
        return attach(mesh_client_set_presence, who, metadata, "setting presence metadata, which must be a map");
    }
    // These return that value, also in `left`, or nothing if there is none that can be read as a T.
    template <class T> std::optional<T> data(const client &who) const
    {
        return detail::attached_to<T>(self_, who.id, mesh_client_data);
    }
    template <class T> std::optional<T> presence(const client &who) const
    {
        return detail::attached_to<T>(self_, who.id, mesh_client_presence);
    }

    // ---- Monitors, links, topics and timers ----

    mesh_ref monitor(const mesh_pid &other)
    {
        mesh_ref made;
        check(mesh_monitor(self_, &other, &made), "monitoring a process");
        return made;
    }
    void demonitor(const mesh_ref &made)
    {
        check(mesh_demonitor(self_, &made), "removing a monitor");
    }
    void link(const mesh_pid &other)
    {
        check(mesh_link(self_, &other), "linking");
    }
    void unlink(const mesh_pid &other)
    {
        check(mesh_unlink(self_, &other), "unlinking");
    }
    void trap_exits(bool trap) noexcept
    {
        mesh_trap_exits(self_, trap);
    }

    // Returns a secret of this node, or throws MESH_ENOSECRET; see mesh_secret.
    std::string secret(const char *name) const
    {
        return detail::filled_string(name, [&](mesh_buf *value) { return mesh_secret(self_, name, value); });
    }

    // Subscribes to a topic, whose messages then arrive in handle_info; see mesh_subscribe.
    void subscribe(std::string_view topic)
    {
        check(mesh_subscribe(self_, detail::bytes_of(topic)), "subscribing");
    }
    void unsubscribe(std::string_view topic)
    {
        check(mesh_unsubscribe(self_, detail::bytes_of(topic)), "unsubscribing");
    }

    // Sends a message to this process's own handle_info after a delay. The result converts to mesh_timer.
    template <class M, class = std::enable_if_t<!std::is_member_function_pointer_v<M>>>
    detail::new_timer send_after(detail::saturating_ms delay, const M &message)
    {
        return node().send_after(delay, pid(), message);
    }
    // Invokes a method of this process after a delay. In a typed actor, the timer is saved with the state.
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    detail::new_timer send_after(detail::saturating_ms delay, M method, Args &&...args)
        MESH_IF_LISTED_(detail::owner_of<M>)
    {
        return send_after(delay, message_for(method, std::forward<Args>(args)...));
    }
    // The same at each multiple of an interval, until node().cancel or the end of the process; see mesh_send_every.
    template <class M, class = std::enable_if_t<!std::is_member_function_pointer_v<M>>>
    detail::new_timer every(detail::saturating_ms interval, const M &message)
    {
        return node().send_every(interval, pid(), message);
    }
    template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
    detail::new_timer every(detail::saturating_ms interval, M method, Args &&...args)
        MESH_IF_LISTED_(detail::owner_of<M>)
    {
        return every(interval, message_for(method, std::forward<Args>(args)...));
    }

  private:
    friend struct detail::process_access;

    template <class M, class... Args> static const char *default_name(M method)
    {
        static_assert(sizeof...(Args) == 0,
                      "a reminder with arguments needs a name, or each would cancel the one before: write "
                      "self.remind(name, when, method, arguments...), with another name for each that must stay");
        return detail::name_of_method<detail::owner_of<M>>(method).data();
    }

    void set_reminder(const char *name, const schedule &when, term message)
    {
        const bool keeps_phase = when.every_ms != 0 && when.at_ms != 0 && when.at_ms == when.default_at_ms;
        check(keeps_phase ? mesh_remind_every(self_, name, when.every_ms, message)
                          : mesh_remind(self_, name, when.at_ms, when.every_ms, message),
              "setting a reminder");
    }

    template <class T>
    bool attach(int (*set)(mesh_process *, std::uint64_t, mesh_term), const client &who, const T &what,
                const char *doing)
    {
        const detail::message_of<T> encoded(what);
        const int number = encoded.error() != MESH_OK ? encoded.error() : set(self_, who.id, encoded.view());
        if (number == MESH_ETOOBIG)
            throw detail::large_join_data(number, doing);
        return detail::found_client(number, doing);
    }

    mesh_process *self_;
    std::uint64_t missed_ = 0;
};

struct detail::process_access {
    static void set_missed(process &self, std::uint64_t missed) noexcept
    {
        self.missed_ = missed;
    }
};

} // namespace mesh

#endif
