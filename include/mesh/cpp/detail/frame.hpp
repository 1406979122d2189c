// Frames: the messages and results of typed methods in native form, which stand where a term would.
//
// The library defines their format, and turns a frame into its term wherever one is needed. A frame begins with a head
// of four bytes: a tag, and the number of its type. frame_values.hpp writes and reads the rest. A program never
// gets the bytes of a frame.
#ifndef MESH_CPP_DETAIL_FRAME_HPP
#define MESH_CPP_DETAIL_FRAME_HPP

#include <memory>

#include <mesh/cpp/codec.hpp>

namespace mesh
{

namespace detail
{

constexpr std::size_t frame_head_bytes = sizeof(std::uint32_t);

// Whether a valid message or reply is a frame.
inline bool is_frame(const mesh_term &sent) noexcept
{
    return sent.owner == MESH_TERM_SOUND && sent.len >= frame_head_bytes && sent.data[0] <= MESH_CPP_FRAME_CALL;
}

// Returns the head of the frame with which a message may be answered, or 0.
inline std::uint32_t result_head(const mesh_term &message) noexcept
{
    return message.len >= frame_head_bytes && message.data[0] == MESH_CPP_FRAME_CALL
               ? wire::load<std::uint32_t>(message.data) - MESH_CPP_FRAME_CALL + MESH_CPP_FRAME_RESULT
               : 0;
}

// Returns the term of a frame.
[[gnu::cold, gnu::noinline]] inline value term_of_frame(mesh_term frame)
{
    value made;
    check(mesh_cpp_put_frame_term(&made, frame), "making a term");
    return made;
}

template <class M> class outgoing;

} // namespace detail

// The message that invokes a method; see message_for. It is used like the mesh::value of its term. That value is made
// at the first such use, which is thread-safe, and is the message from then on.
class method_message
{
  public:
    // write(value &) writes the frame or the term. Internal.
    template <class F> method_message(std::in_place_t, F write)
    {
        write(written_);
    }
    method_message(method_message &&other) noexcept
        : written_(std::move(other.written_)), term_(std::exchange(other.term_, nullptr))
    {
    }
    method_message &operator=(method_message &&other) noexcept
    {
        if (this != std::addressof(other)) {
            written_ = std::move(other.written_);
            delete std::exchange(term_, std::exchange(other.term_, nullptr));
        }
        return *this;
    }
    method_message &operator=(value &&other)
    {
        as_value() = std::move(other);
        return *this;
    }
    ~method_message()
    {
        delete term_;
    }

    term view() const
    {
        return as_value().view();
    }
    std::string_view content() const
    {
        return as_value().content();
    }
    template <class T> int assign(const T &from)
    {
        return as_value().assign(from);
    }
    value *operator&()
    {
        return &as_value();
    }
    const value *operator&() const
    {
        return &as_value();
    }
    // With volatile, a temporary cannot choose this conversion, whose reference would outlast it. gcc follows that rule
    // only for a template.
    template <class T, class = std::enable_if_t<std::is_base_of_v<T, value>>> operator T &() const volatile &
    {
        return const_cast<const method_message *>(this)->as_value();
    }
    operator value() &&
    {
        return detail::is_frame(current().view()) ? detail::term_of_frame(written_.view()) : std::move(current());
    }

  private:
    friend struct codec<method_message>;
    friend class detail::outgoing<method_message>;

    // Returns the frame or the term that is the message.
    value &current() const noexcept
    {
        value *known = __atomic_load_n(&term_, __ATOMIC_ACQUIRE); // pairs with the release in as_value
        return known != nullptr ? *known : written_;
    }
    value &as_value() const
    {
        if (value &now = current(); !detail::is_frame(now.view()))
            return now;
        auto made = std::make_unique<value>(detail::term_of_frame(written_.view()));
        value *known = nullptr;
        if (!__atomic_compare_exchange_n(&term_, &known, made.get(), false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
            return *known;
        return *made.release();
    }
    int put(mesh_buf *buf) const noexcept
    {
        const term now = current().view();
        return detail::is_frame(now) ? mesh_cpp_put_frame_term(buf, now) : codec<term>::put(buf, now);
    }

    mutable value written_;
    mutable value *term_ = nullptr; // replaces a frame in written_
};

template <> struct codec<method_message> {
    static int put(mesh_buf *buf, const method_message &message) noexcept
    {
        return message.put(buf);
    }
};

namespace detail
{

// Like message_of, for a function of the library that also takes a frame. Without a node, it gives a term.
template <class M> class outgoing : public message_of<M>
{
  public:
    outgoing(mesh_node *, const M &from) noexcept : message_of<M>(from)
    {
    }
};

template <> class outgoing<method_message>
{
  public:
    outgoing(mesh_node *node, const method_message &from) noexcept : sent_(message_of<value>(from.current()).view())
    {
        if (is_frame(sent_) && (sent_ = mesh_cpp_frame_to_send(node, &from.written_)).len == 0) {
            error_ = from.put(&term_);
            sent_ = term_.view();
        }
    }
    int error() const noexcept
    {
        return error_;
    }
    mesh_term view() const noexcept
    {
        return sent_;
    }

  private:
    mesh_term sent_;
    value term_;
    int error_ = MESH_OK;
};

} // namespace detail

} // namespace mesh

#endif
