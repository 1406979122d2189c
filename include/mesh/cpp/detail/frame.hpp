// Frames: the messages and results of typed methods in native form, which stand where a term would.
//
// The library defines their format, and turns a frame into its term wherever one is needed. A frame begins with a head
// of four bytes: a tag, and the number of its type. frame_values.hpp writes and reads the rest. A program never
// gets the bytes of a frame.
#ifndef MESH_CPP_DETAIL_FRAME_HPP
#define MESH_CPP_DETAIL_FRAME_HPP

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

// The message that invokes a method; see message_for. It stands for its term, and converts to a mesh::value.
class method_message
{
  public:
    // write(value &) writes the frame or the term. Internal.
    template <class F> method_message(std::in_place_t, F write)
    {
        write(content_);
    }
    method_message(method_message &&other) noexcept
        : content_(std::move(other.content_)), term_(std::exchange(other.term_, nullptr))
    {
    }
    method_message &operator=(method_message &&other) noexcept
    {
        content_ = std::move(other.content_);
        std::swap(term_, other.term_);
        return *this;
    }
    ~method_message()
    {
        delete term_;
    }

    // Returns the term, which is valid while this object exists. Thread-safe.
    term view() const
    {
        if (!detail::is_frame(content_.view()))
            return content_.view();
        value *known = __atomic_load_n(&term_, __ATOMIC_ACQUIRE); // pairs with the release below
        if (known != nullptr)
            return known->view();
        auto made = std::make_unique<value>(detail::term_of_frame(content_.view()));
        if (!__atomic_compare_exchange_n(&term_, &known, made.get(), false, __ATOMIC_RELEASE, __ATOMIC_ACQUIRE))
            return known->view();
        return made.release()->view();
    }
    operator value() const
    {
        value made;
        check(put(&made), "making a term");
        return made;
    }

  private:
    friend struct codec<method_message>;
    friend class detail::outgoing<method_message>;

    int put(mesh_buf *buf) const noexcept
    {
        const term content = content_.view();
        return detail::is_frame(content) ? mesh_cpp_put_frame_term(buf, content) : mesh_put_term(buf, content);
    }

    value content_;
    mutable value *term_ = nullptr; // of a frame, once view has made it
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
    outgoing(mesh_node *node, const method_message &from) noexcept : sent_(from.content_.view())
    {
        if (is_frame(sent_) && !mesh_cpp_frame_fits(node, &from.content_)) {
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
