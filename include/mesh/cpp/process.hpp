// The process that a handler runs for, and how it crashes on purpose.
#ifndef MESH_CPP_PROCESS_HPP
#define MESH_CPP_PROCESS_HPP

#include <mesh/cpp/task.hpp>
#include <mesh/durable.h>

namespace mesh
{

// Thrown out of a handler, it ends the process with this reason.
class crash : public std::exception
{
  public:
    // reason: a term, or any C++ value that has a codec.
    template <class T, class = std::enable_if_t<is_writable<T> && !std::is_base_of_v<crash, T>>>
    explicit crash(const T &reason)
    {
        const detail::message_of<T> encoded(reason);
        check(encoded.error(), "giving a reason");
        reason_ = std::make_shared<const kept_term>(encoded.view());
    }
    const char *what() const noexcept override
    {
        return "a process crashes on purpose";
    }
    // Valid as long as this or a copy of it.
    term reason() const noexcept
    {
        return reason_->view();
    }

  private:
    std::shared_ptr<const kept_term> reason_;
};

// Valid, like what it points to, until the handler that was given it returns; only there.
class process
{
  public:
    explicit process(mesh_process *self) noexcept : self_(self)
    {
    }
    process(const process &) = delete;
    process &operator=(const process &) = delete;

    // For functions of C.
    mesh_process *get() const noexcept
    {
        return self_;
    }
    node_ref node() const noexcept
    {
        return mesh_process_node(self_);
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
    std::uint32_t shard() const noexcept
    {
        return mesh_shard(self_);
    }
    std::uint64_t epoch() const noexcept
    {
        return mesh_epoch(self_);
    }
    // Makes epoch() greater than a token that another system has reported, as mesh_raise_epoch.
    void raise_epoch(std::uint64_t above)
    {
        check(mesh_raise_epoch(self_, above), "raising the epoch");
    }

    // Ends the process after this handler, as mesh_stop; without a reason :normal.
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
    // Saves a snapshot after this handler.
    void checkpoint()
    {
        check(mesh_checkpoint(self_), "saving a snapshot");
    }

    // ---- Of durable processes ----

    // See mesh_forget.
    void forget()
    {
        check(mesh_forget(self_), "deleting the state of a process");
    }

    // Sends another durable process a message that it handles exactly once, as a cast: mesh_post.
    template <class M> void post(const address &to, const M &message)
    {
        const detail::message_of<M> encoded(message);
        check(encoded.error(), "posting to a process");
        const mesh_request request = detail::request_of(to, encoded.view(), {});
        check(mesh_post(self_, &request), "posting to a process");
    }

    // Sends the process itself a message at a time, and then every so often (0: once): mesh_remind.
    template <class M>
    void remind(const char *name, std::chrono::system_clock::time_point at, std::chrono::milliseconds every,
                const M &message)
    {
        const detail::message_of<M> encoded(message);
        const auto at_ms = std::chrono::duration_cast<std::chrono::milliseconds>(at.time_since_epoch()).count();
        check(encoded.error(), "setting a reminder");
        check(mesh_remind(self_, name, at_ms < 0 ? 0 : static_cast<std::uint64_t>(at_ms),
                          static_cast<std::uint64_t>(every.count()), encoded.view()),
              "setting a reminder");
    }
    void cancel_reminder(const char *name)
    {
        check(mesh_cancel_reminder(self_, name), "cancelling a reminder");
    }

    // ---- Others ----

    mesh_ref monitor(const mesh_pid &other)
    {
        mesh_ref made;
        check(mesh_monitor(self_, &other, &made), "watching a process");
        return made;
    }
    void demonitor(const mesh_ref &made)
    {
        check(mesh_demonitor(self_, &made), "watching no more");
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

    // What is published to a topic comes as infos: mesh_subscribe.
    void subscribe(std::string_view topic)
    {
        check(mesh_subscribe(self_, detail::bytes_of(topic)), "subscribing");
    }
    void unsubscribe(std::string_view topic)
    {
        check(mesh_unsubscribe(self_, detail::bytes_of(topic)), "unsubscribing");
    }

    // Sends the process itself an info later.
    template <class M> mesh_timer send_after(std::chrono::milliseconds delay, const M &message)
    {
        return node().send_after(delay, pid(), message);
    }

  private:
    mesh_process *self_;
};

} // namespace mesh

#endif
