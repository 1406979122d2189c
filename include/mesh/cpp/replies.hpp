// The replies of typed methods: deferred replies, refusals, and a caller's result.
//
// A method replies with its return value, or with :ok if it returns void. A refusal is the reply {:error, Reason}. A
// caller first reads a reply as the method's return type. Only if it does not fit, the caller looks for a refusal or
// for the {:ok, value} of a GenServer (docs/reference/types.md#replies).
#ifndef MESH_CPP_REPLIES_HPP
#define MESH_CPP_REPLIES_HPP

#include <mesh/cpp/call.hpp>
#include <mesh/cpp/detail/frame_values.hpp>

namespace mesh
{

namespace detail
{

// Special values that are passed in place of an HTTP status.
constexpr int no_status = 0, accepts = MESH_CPP_ACCEPTS;

// The exception that mesh::refuse throws. It is no std::exception, so that handlers for those let it pass.
class refusing
{
  public:
    explicit refusing(mesh_term reason, int status = no_status) : reason_(reason), status_(status)
    {
    }
    int status() const noexcept
    {
        return status_;
    }
    term reason() const noexcept
    {
        return reason_.view();
    }

  private:
    kept_term reason_;
    int status_;
};

// The exception that mesh::roll_back throws. The dispatch of methods lets it pass, so it ends the handler.
struct rolling_back {
    refusing refusal;
};

// Runs a function such as mesh_cpp_reject. The call, which may be empty, stays open if that fails.
template <class F, class... Args> void refuse_with(F refuser, mesh_process *self, from &call, Args... args)
{
    const bool owed = static_cast<bool>(call);
    const mesh_from raw = call.release();
    const int error = refuser(self, owed ? &raw : nullptr, args...);
    if (error != MESH_OK && owed)
        call = from(raw);
    check(error, "replying");
}

// In the place of an error: a reply must be a term, or only the term of a reply can tell the outcome.
constexpr int needs_term = INT32_MAX;

// Replies with a result's frame, like mesh_reply, or returns needs_term. head: that of the call's frame, or 0.
template <class R>
[[gnu::always_inline]] inline int reply_with_frame([[maybe_unused]] mesh_from call, [[maybe_unused]] std::uint32_t head,
                                                   [[maybe_unused]] const R &result) noexcept
{
    if constexpr (is_framed_result<R>()) {
        buffer frame;
        if (static_cast<std::uint8_t>(head) == MESH_CPP_FRAME_CALL &&
            begin_frame(frame, head - MESH_CPP_FRAME_CALL + MESH_CPP_FRAME_RESULT) && form_of<R>::put(&frame, result))
            return mesh_cpp_reply_with_frame(call, &frame);
    }
    return needs_term;
}

// Throws after mesh_reply has failed, unless the caller has only stopped waiting.
inline void check_reply(int error)
{
    if (error != MESH_EREPLIED)
        check(error, "answering a call");
}

// Answers a live client with {:ok, value} if the status is `accepts`, and otherwise with a refusal.
[[gnu::noinline]] inline void reply_to_client(from &call, int status, mesh_term value)
{
    refuse_with(mesh_cpp_reply_to_client, nullptr, call, status, value);
}

} // namespace detail

// Leaves the running method, and gives its caller {:error, reason}. A durable step is undone, back to its last
// self.commit(), and any other process keeps its changes. For a post or a reminder it is a failed attempt, and for a
// cast it is logged.
// status: the HTTP status for a live client or a typed route, from 400 to 599. Other callers do not see it. With 429
// or 503 the refusal is temporary: it is not saved under the call's idempotency key, so a retry is handled anew.
template <class T> [[noreturn]] void refuse(int status, const T &reason)
{
    const detail::message_of<T> encoded(reason);
    check(encoded.error(), "refusing a call");
    throw detail::refusing(encoded.view(), status);
}
template <class T> [[noreturn]] void refuse(const T &reason)
{
    refuse(detail::no_status, reason);
}

// Like refuse, for a method that relies on the undoing of its changes, which is therefore not logged. A process that is
// not durable cannot undo them. See mesh_roll_back.
template <class T> [[noreturn]] void roll_back(int status, const T &reason)
{
    const detail::message_of<T> encoded(reason);
    check(encoded.error(), "rolling a step back");
    throw detail::rolling_back{detail::refusing(encoded.view(), status)};
}
template <class T> [[noreturn]] void roll_back(const T &reason)
{
    roll_back(detail::no_status, reason);
}

// The exception of a typed call that was refused, with the code MESH_EINVAL. reason() is that of mesh::refuse, or
// {:unknown_method, name}, or {:bad_argument, method, "the argument and its problem"}.
class refusal : public call_error
{
  public:
    [[gnu::cold, gnu::noinline]] explicit refusal(mesh_term reason)
        : call_error(MESH_EINVAL, reason, describe(reason).text)
    {
    }

  private:
    static mesh_reason describe(mesh_term reason) noexcept
    {
        constexpr std::size_t used = sizeof "refused with";
        mesh_reason made = {"refused with "};
        mesh_inspect_text(reason, made.text + used, sizeof made.text - used);
        return made;
    }
};

// The move-only handle with which a method replies later, from any thread. Destroying it without replying gives the
// caller MESH_ENOREPLY. If the method was invoked by a cast or a post, nobody waits, and replies are discarded.
template <class R> class deferred
{
  public:
    deferred() noexcept = default;
    explicit deferred(from call, bool is_public = false, std::uint32_t head = 0) noexcept
        : call_(std::move(call)), is_public_(is_public), head_(head)
    {
    }
    // Returns whether this handle has a call that it has not answered.
    explicit operator bool() const noexcept
    {
        return static_cast<bool>(call_);
    }
    // Returns whether that call still waits, and its caller has not gone; see mesh_is_waiting.
    bool is_waiting() const noexcept
    {
        return call_.is_waiting();
    }
    // These do nothing if no reply is owed. They throw the errors of from::reply.
    void reply(const std::conditional_t<std::is_void_v<R>, atom, R> &with)
    {
        if (is_public_)
            detail::reply_to_client(call_, detail::accepts, encoded(with).view());
        else if (call_ && !reply_with_frame(with))
            call_.reply(with);
    }
    void reply()
    {
        static_assert(std::is_void_v<R>, "this reply needs a value");
        reply(atom(is_public_ ? "nil" : "ok"));
    }
    template <class T> void refuse(const T &reason)
    {
        refuse(detail::no_status, reason);
    }
    template <class T> void refuse(int status, const T &reason)
    {
        if (is_public_)
            detail::reply_to_client(call_, status, encoded(reason).view());
        else if (call_)
            detail::refuse_with(mesh_cpp_refuse_with_status, nullptr, call_, status, encoded(reason).view());
    }
    // Returns the untyped handle, and leaves this one empty.
    from release() noexcept
    {
        return std::move(call_);
    }

  private:
    // Returns false, and does nothing, if the reply must be a term. The call stays open after an exception.
    template <class T> bool reply_with_frame(const T &with)
    {
        const mesh_from raw = call_.release();
        const int error = detail::reply_with_frame(raw, head_, with);
        if (error != MESH_OK && error != MESH_EREPLIED)
            call_ = from(raw);
        if (error != detail::needs_term)
            detail::check_reply(error);
        return error != detail::needs_term;
    }
    // Unlike the constructor of mesh::value, this also takes a mesh::value.
    template <class T> static value encoded(const T &what)
    {
        value made;
        check(made.assign(what), "making a term");
        return made;
    }

    from call_;
    bool is_public_ = false; // the caller is a live client
    std::uint32_t head_ = 0; // the head of the call's frame, if the call was a frame
};

namespace detail
{

// Stands for the reply of a method that returns void.
struct done {
};

template <class R> using reply_type = std::conditional_t<std::is_void_v<R>, done, R>;

// True if :error fits a result of this type, although the type does not name that atom.
template <class R> constexpr bool takes_any_atom = std::is_same_v<R, kept_term> || std::is_same_v<R, kept_atom>;
template <class R> constexpr bool takes_any_atom<std::optional<R>> = takes_any_atom<R>;

using reply_reader = int (*)(const mesh_term &reply, std::uint32_t head, void *out, reading &how);

// Returns the first four bytes of the replies to a message that read_plain_reply reads, or 0.
template <class R> std::uint32_t plain_reply_head([[maybe_unused]] const mesh_buf &message) noexcept
{
    if constexpr (std::is_same_v<R, done>)
        return wire::load<std::uint32_t>(wire::ok);
    else
        return is_framed_result<R>() ? result_head(mesh_buf_term(&message)) : 0;
}

// Returns false if the reply needs read_reply after all.
template <class R> bool read_plain_reply([[maybe_unused]] const mesh_buf &reply, [[maybe_unused]] R &out)
{
    if constexpr (is_framed_result<R>()) {
        frame_cursor at = reply.data + frame_head_bytes;
        return form_of<R>::get(at, out);
    } else {
        return std::is_same_v<R, done>;
    }
}

// Returns MESH_OK if a reply is simply the result, and otherwise the `misfit` for open_reply. head: see result_head; a
// peer may have sent a frame of another type.
template <class R>
int read_reply(const mesh_term &reply, [[maybe_unused]] std::uint32_t head, [[maybe_unused]] void *out,
               [[maybe_unused]] reading &how)
{
    if (is_frame(reply)) {
        if constexpr (is_framed_result<R>()) {
            frame_cursor at = reply.data + frame_head_bytes;
            if (wire::load<std::uint32_t>(reply.data) == head && form_of<R>::get(at, *static_cast<R *>(out)))
                return MESH_OK;
        }
        return needs_term;
    }
    if constexpr (std::is_same_v<R, done>) {
        using wire::ok;
        return reply.len == sizeof ok && std::memcmp(reply.data, ok, sizeof ok) == 0 ? int{MESH_OK} : MESH_CPP_FOR_VOID;
    } else {
        static_assert(is_readable<R> && owns<R>, "the result of this method has no mesh::codec, or contains views");
        mesh_reader r = mesh_reader_of(reply);
        const int error = read_as(&r, *static_cast<R *>(out), &how);
        return takes_any_atom<R> && error == MESH_OK && mesh_cpp_may_be_error(reply) ? MESH_CPP_FOR_ANY : error;
    }
}

// Goes on after `read` has returned `misfit` for a reply. Returns MESH_OK if `out` has the result, MESH_EREFUSED if
// `content` is the reason of a refusal, or else the error of a mismatch, which `how` describes. If the reply is a
// frame, its term is made in `space`.
[[gnu::cold, gnu::noinline]] inline int open_reply(mesh_result reply, int misfit, reply_reader read, void *out,
                                                   reading &how, term &content, value &space)
{
    if (misfit == needs_term) {
        space = term_of_frame(reply.value);
        reply.value = space.view();
        if ((misfit = read(reply.value, 0, out, how)) == MESH_OK)
            return MESH_OK;
    }
    const int number = mesh_cpp_open_reply(&reply, misfit, &content);
    if (misfit == MESH_CPP_FOR_VOID && number == MESH_ENOMATCH) {
        const mesh_reader r = mesh_reader_of(reply.value);
        return mesh_cpp_mismatch(why_of(&how), number, &r, ":ok");
    }
    if (number != MESH_OK || misfit == MESH_CPP_FOR_VOID || misfit == MESH_CPP_FOR_ANY)
        return number;
    how.forget();
    const int error = read(content, 0, out, how);
    return error == MESH_CPP_FOR_ANY ? int{MESH_OK} : error; // {:ok, :error} is no refusal
}

// Like open_reply, but throws the refusal or the mismatch.
[[gnu::cold, gnu::noinline]] inline void open_reply_or_throw(const mesh_result &reply, int misfit, reply_reader read,
                                                             void *out, reading &how)
{
    term content;
    value space;
    const int number = open_reply(reply, misfit, read, out, how, content, space);
    if (number == MESH_EREFUSED)
        throw refusal(content);
    if (number != MESH_OK)
        throw_error(mesh_cpp_describe(why_of(&how), number, "the reply"), how.problem());
}

} // namespace detail

// The outcome of a typed call: a value, a refusal or an error.
template <class R> class result
{
  public:
    // Decodes the outcome of a call, as mesh_call gives it. head is internal.
    result(int number, const mesh_result &outcome, std::uint32_t head = 0) : number_(number)
    {
        constexpr detail::reply_reader read = &detail::read_reply<decltype(value_)>;
        detail::reading how(detail::source::reply);
        if (number == MESH_OK && (number_ = read(outcome.value, head, std::addressof(value_), how)) == MESH_OK)
            return;
        term content;
        mesh::value space;
        if (number == MESH_OK && (number_ = detail::open_reply(outcome, number_, read, std::addressof(value_), how,
                                                               content, space)) == MESH_OK)
            return;
        refused_ = number == MESH_OK && number_ == MESH_EREFUSED;
        number_ = refused_ ? MESH_EINVAL : number_;
        reason_ = kept_term(refused_ ? content : space.len > 0 ? space.view() : term(outcome.value));
    }
    // The same without the rest of the mesh_result, so that the reply is taken for that of a typed method.
    result(int number, term given) : result(number, mesh_result{given, {}, nullptr, 0, false})
    {
    }
    explicit operator bool() const noexcept
    {
        return number_ == MESH_OK;
    }
    bool refused() const noexcept
    {
        return refused_;
    }
    // Returns MESH_OK, the call's error, MESH_EINVAL for a refusal, or MESH_ENOMATCH for a reply of another type.
    int number() const noexcept
    {
        return number_;
    }
    std::error_code code() const noexcept
    {
        return code_of(number_);
    }
    // Returns the reason of a refusal or an error, or the reply of another type. Valid while this object exists.
    term reason() const noexcept
    {
        return reason_.view();
    }
    // Returns the value, or throws mesh::refusal or mesh::call_error.
    const detail::reply_type<R> &value() const &
    {
        if (refused_)
            throw refusal(reason());
        if (number_ != MESH_OK)
            throw call_error(number_, reason());
        return value_;
    }
    detail::reply_type<R> value() &&
    {
        std::as_const(*this).value();
        return std::move(value_);
    }

  private:
    int number_;
    bool refused_ = false;
    kept_term reason_;
    detail::reply_type<R> value_{};
};

} // namespace mesh

#endif
