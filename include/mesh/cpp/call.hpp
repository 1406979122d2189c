// Calls in C++: addresses, call results, and the handle for replying.
#ifndef MESH_CPP_CALL_HPP
#define MESH_CPP_CALL_HPP

#include <chrono>
#include <memory>
#include <string_view>

#include <mesh/call.h>
#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/detail/frame.hpp>
#include <mesh/cpp/suspend.hpp>

namespace mesh
{

// The address of a process, which is started on demand. The strings are not copied, and must outlive the address.
struct address {
    const char *capability;
    const char *module;
    std::string_view id;
};

// Optional settings for a call or cast.
struct call_options {
    std::chrono::milliseconds timeout{0};    // time until MESH_ETIMEOUT; default 5 s
    mesh_term init_arg{nullptr, 0, nullptr}; // passed to the module's init if the process has to start
    std::string_view key{};                  // idempotency key (see mesh_call_once); empty for none
};

namespace detail
{

class reference;

// Converts a duration to a C timeout. A negative one becomes 1 ms, and the maximum is MESH_NEVER.
inline std::uint32_t timeout_ms(std::chrono::milliseconds timeout) noexcept
{
    constexpr std::uint32_t never = MESH_NEVER;
    if (timeout.count() < 0)
        return 1;
    return timeout.count() > never ? never : static_cast<std::uint32_t>(timeout.count());
}

inline mesh_request request_of(const address &to, mesh_term payload, const call_options &options) noexcept
{
    return {to.module, bytes_of(to.id), payload, to.capability, options.init_arg, timeout_ms(options.timeout), 0};
}

// key: the idempotency key, or empty.
inline int call(mesh_node *node, const mesh_request &request, std::string_view key, mesh_result *result) noexcept
{
    return key.empty() ? mesh_call(node, &request, result) : mesh_call_once(node, &request, bytes_of(key), result);
}

} // namespace detail

// The exception thrown by a failed call. reason() is the exit reason after MESH_ECRASHED or MESH_EINIT, the list of
// deadlocked processes after MESH_ECYCLE, and nil otherwise.
class call_error : public error
{
  public:
    [[gnu::cold, gnu::noinline]] call_error(int number, mesh_term reason, const char *doing = "calling a process")
        : error(number, doing), reason_(std::make_shared<const kept_term>(reason))
    {
    }
    // Returns the reason for the failure, valid as long as this exception or a copy of it exists.
    term reason() const noexcept
    {
        return reason_->view();
    }

  private:
    std::shared_ptr<const kept_term> reason_; // shared, because copying an exception must not throw
};

// The outcome of a call: a reply or an error. Destroy it in the thread, handler or task that made the call.
class answer
{
  public:
    // Constructs an empty answer, whose error is MESH_EINVAL.
    answer() noexcept : result_{}, error_(MESH_EINVAL)
    {
    }
    answer(answer &&other) noexcept : result_(other.result_), error_(other.error_)
    {
        other.result_.held = nullptr;
        other.result_.value = mesh_term{nullptr, 0, nullptr};
    }
    answer &operator=(answer &&other) noexcept
    {
        if (this != &other) {
            release();
            result_ = other.result_;
            error_ = other.error_;
            other.result_.held = nullptr;
            other.result_.value = mesh_term{nullptr, 0, nullptr};
        }
        return *this;
    }
    answer(const answer &) = delete;
    answer &operator=(const answer &) = delete;
    ~answer()
    {
        release();
    }

    explicit operator bool() const noexcept
    {
        return error_ == MESH_OK;
    }
    // Returns MESH_OK or the call's error from mesh/error.h. code() returns the same as a std::error_code.
    int number() const noexcept
    {
        return error_;
    }
    std::error_code code() const noexcept
    {
        return code_of(error_);
    }
    // Returns the reply or, after an error, its reason if any (see mesh_result). The view is valid while this object
    // exists.
    mesh::term view() const noexcept
    {
        return result_.value;
    }
    // Throws call_error if the call failed.
    const answer &check() const
    {
        if (error_ != MESH_OK)
            throw call_error(error_, result_.value);
        return *this;
    }
    // Returns the reply, or throws call_error if the call failed.
    mesh::term value() const
    {
        return check().view();
    }
    template <class T> T as() const
    {
        return value().template as<T>();
    }
    // Returns the pid of the process that replied.
    const mesh_pid &pid() const noexcept
    {
        return result_.pid;
    }
    const mesh_result &raw() const noexcept
    {
        return result_;
    }

  private:
    friend class node_ref;
    friend class detail::reference;

    // Makes the call by running fn(&result_), which must always set the result.
    template <class F> explicit answer(F fn) noexcept
    {
        const detail::suspension around;
        error_ = fn(&result_);
    }
    // The same. If needs_guard is false afterwards, the calling function may release the result without a guard.
    template <class F> answer(F fn, bool &needs_guard) noexcept
    {
        const detail::suspension around;
        needs_guard = around.is_needed();
        error_ = fn(&result_);
    }
    // Makes the call, decodes a successful reply into out and releases it, all within one suspension guard. read
    // receives the decoding error. R must not contain views of the reply.
    template <class F, class R> answer(F fn, R &out, int &read) noexcept
    {
        const detail::suspension around;
        error_ = fn(&result_);
        if (error_ == MESH_OK) {
            read = view().read(out);
            mesh_result_release(&result_);
        }
    }
    explicit answer(int refused) noexcept : answer()
    {
        error_ = refused;
    }
    void release() noexcept
    {
        if (result_.held != nullptr)
            detail::suspending(mesh_result_release, &result_);
    }

    mesh_result result_;
    int error_;
};

// The move-only handle for replying to one call, from any thread. Destroying it without replying drops the call, and
// the caller immediately gets MESH_ENOREPLY.
class from
{
  public:
    from() noexcept = default;
    explicit from(mesh_from owned) noexcept : from_(owned), owed_(true)
    {
    }
    from(from &&other) noexcept : from_(other.from_), owed_(std::exchange(other.owed_, false))
    {
    }
    from &operator=(from &&other) noexcept
    {
        if (this != &other) {
            drop();
            from_ = other.from_;
            owed_ = std::exchange(other.owed_, false);
        }
        return *this;
    }
    from(const from &) = delete;
    from &operator=(const from &) = delete;
    ~from()
    {
        drop();
    }

    // Returns whether this handle has a call that still needs a reply.
    explicit operator bool() const noexcept
    {
        return owed_;
    }
    // Returns whether that call still waits, and its caller has not gone; see mesh_is_waiting.
    bool is_waiting() const noexcept
    {
        return owed_ && mesh_is_waiting(from_);
    }

    // Sends the reply, and returns an error instead of throwing. The call stays open after any error except
    // MESH_EREPLIED, which means that the process has ended or the caller has timed out.
    // Errors: those of mesh_reply, and MESH_EINVAL if no term can represent the value.
    template <class T> int try_reply(const T &with) noexcept
    {
        const detail::message_of<T> message(with);
        int error = !owed_ ? MESH_EREPLIED : message.error();
        if (error == MESH_OK)
            error = mesh_reply(from_, message.view());
        if (error == MESH_OK || error == MESH_EREPLIED)
            owed_ = false;
        return error;
    }
    // Sends the reply, and throws mesh::error on failure, including a second reply. A caller that has timed out does
    // not count as a failure.
    template <class T> void reply(const T &with)
    {
        const bool owed = owed_;
        const int error = try_reply(with);
        if (error != MESH_EREPLIED || !owed)
            mesh::check(error, "answering a call");
    }

    // Ends the call without replying, so that the caller gets MESH_ENOREPLY. Does nothing if no call is open.
    void drop() noexcept
    {
        if (std::exchange(owed_, false))
            mesh_from_drop(from_);
    }

    // Releases ownership of the call and returns its C handle, which the caller must answer or drop.
    mesh_from release() noexcept
    {
        owed_ = false;
        return from_;
    }

  private:
    mesh_from from_{nullptr, 0};
    bool owed_ = false;
};

// A return type for handle_call that converts from any value with a codec.
using reply = value;

} // namespace mesh

#endif
