// Calls in C++: whom to call, the answer, and the duty to answer.
#ifndef MESH_CPP_CALL_HPP
#define MESH_CPP_CALL_HPP

#include <chrono>
#include <memory>
#include <string_view>

#include <mesh/call.h>
#include <mesh/cpp/codec.hpp>
#include <mesh/cpp/suspend.hpp>

namespace mesh
{

// A process by id: started if it is not running. What it points to is the caller's, for as long as it is used.
struct address {
    const char *capability;
    const char *module;
    std::string_view id;
};

struct call_options {
    std::chrono::milliseconds timeout{0};    // until MESH_ETIMEOUT; 0: 5 s. See mesh_request.
    mesh_term init_arg{nullptr, 0, nullptr}; // for the module's init, if the process is not running
    std::string_view key{};                  // not empty: the call is handled once. See mesh_call_once
};

namespace detail
{

// A timeout of C++ as one of C: at least 1 ms unless it is 0, at most MESH_NEVER.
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

inline int call(mesh_node *node, const mesh_request &request, const call_options &options, mesh_result *result) noexcept
{
    if (options.key.empty())
        return mesh_call(node, &request, result);
    return mesh_call_once(node, &request, bytes_of(options.key), result);
}

} // namespace detail

// What a failed call throws. It has the reason that the process gave, after MESH_ECRASHED and MESH_EINIT, or the ring,
// after MESH_ECYCLE; else nil.
class call_error : public error
{
  public:
    call_error(int number, mesh_term reason)
        : error(number, "calling a process"), reason_(std::make_shared<const kept_term>(reason))
    {
    }
    // Valid as long as this or a copy of it.
    term reason() const noexcept
    {
        return reason_->view();
    }

  private:
    std::shared_ptr<const kept_term> reason_; // exceptions are copied, and may not throw meanwhile
};

// The outcome of a call: the reply, or an error. Destroy it in the thread, handler or task of the call.
class answer
{
  public:
    // None: MESH_EINVAL.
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
    // MESH_OK, or a number of mesh/error.h; as an error code.
    int number() const noexcept
    {
        return error_;
    }
    std::error_code code() const noexcept
    {
        return code_of(error_);
    }
    // The reply; after an error the reason, if there is one (mesh_result). Valid as long as this.
    mesh::term view() const noexcept
    {
        return result_.value;
    }
    // Throws call_error unless there is a reply.
    const answer &check() const
    {
        if (error_ != MESH_OK)
            throw call_error(error_, result_.value);
        return *this;
    }
    // The reply, or the exception.
    mesh::term value() const
    {
        return check().view();
    }
    template <class T> T as() const
    {
        return value().template as<T>();
    }
    // The process that answered.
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

    // Calls fn(&result), a function of the library, in place; that sets the result in every case.
    template <class F> explicit answer(F fn) noexcept
    {
        const detail::suspension around;
        error_ = fn(&result_);
    }
    // The same, and reads a reply that needs no answer to stay, all in one suspension; read is what became of that.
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

// The right and duty to answer one call. Destroying it without an answer drops the call: its caller gets MESH_ENOREPLY
// at once. Any thread.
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

    // Whether an answer is owed.
    explicit operator bool() const noexcept
    {
        return owed_;
    }

    // Answers. An error leaves the call open, but for MESH_EREPLIED: the process has ended, or the caller given up.
    // Errors: those of mesh_reply, and MESH_EINVAL for what no term can have.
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
    // The same by an exception, but for MESH_EREPLIED where an answer was owed: that the caller has given up is no
    // error of who answers.
    template <class T> void reply(const T &with)
    {
        const bool owed = owed_;
        const int error = try_reply(with);
        if (error != MESH_EREPLIED || !owed)
            mesh::check(error, "answering a call");
    }

    // Ends the call without an answer. Nothing happens when none is owed.
    void drop() noexcept
    {
        if (std::exchange(owed_, false))
            mesh_from_drop(from_);
    }

    // Gives the duty to C code.
    mesh_from release() noexcept
    {
        owed_ = false;
        return from_;
    }

  private:
    mesh_from from_{nullptr, 0};
    bool owed_ = false;
};

// What handle_call may return.
using reply = value;

} // namespace mesh

#endif
