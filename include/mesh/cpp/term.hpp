// Terms in C++: views, owned terms, buffers, and the scalars for which C++ has no type.
//
//     term         a copyable view, valid as long as the bytes it points into
//     kept_term    an owned, reference-counted term
//     buffer       a mesh_buf that frees itself; mesh_build(&buffer, …) writes into it
//     atom, bytes  non-owning views, like std::string_view, of an atom's name and of a binary
//     kept_atom    an atom that owns its name
//     pid, ref     plain values
//     nil          the atom nil
//
// These are thin wrappers around the C types, so mesh_build, mesh_match and the functions of mesh/term.h accept term,
// buffer, bytes, pid and ref directly.
#ifndef MESH_CPP_TERM_HPP
#define MESH_CPP_TERM_HPP

#include <cstring>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include <mesh/cpp/error.hpp>
#include <mesh/term.h>

namespace mesh
{

namespace detail
{

inline std::string_view view_of(mesh_bytes bytes) noexcept
{
    return bytes.len != 0 ? std::string_view(static_cast<const char *>(bytes.data), bytes.len) : std::string_view();
}

// Like out.assign(text), but faster for an empty string, which text cannot overlap.
inline void assign(std::string &out, std::string_view text)
{
    if (out.empty())
        out.append(text.data(), text.size());
    else
        out.assign(text.data(), text.size());
}

inline mesh_bytes bytes_of(std::string_view text) noexcept
{
    return {text.data(), text.size()};
}

} // namespace detail

// A non-owning view of bytes. mesh_build encodes it as a binary, or as an atom for ~a, and mesh_match can fill it.
struct bytes : mesh_bytes {
    constexpr bytes() noexcept : mesh_bytes{nullptr, 0}
    {
    }
    constexpr bytes(mesh_bytes other) noexcept : mesh_bytes(other)
    {
    }
    constexpr bytes(std::string_view text) noexcept : mesh_bytes{text.data(), text.size()}
    {
    }
    operator std::string_view() const noexcept
    {
        return detail::view_of(*this);
    }
    std::string str() const
    {
        return std::string(detail::view_of(*this));
    }
};

// A non-owning view of an atom's name, without the colon. It points into a string literal, or into the term from which
// it was read.
class atom
{
  public:
    constexpr atom() noexcept = default;
    constexpr explicit atom(std::string_view name) noexcept : name_(name)
    {
    }
    constexpr std::string_view name() const noexcept
    {
        return name_;
    }
    friend constexpr bool operator==(atom a, atom b) noexcept
    {
        return a.name_ == b.name_;
    }
    friend constexpr bool operator!=(atom a, atom b) noexcept
    {
        return a.name_ != b.name_;
    }
    friend constexpr bool operator<(atom a, atom b) noexcept
    {
        return a.name_ < b.name_;
    }

  private:
    std::string_view name_;
};

// An atom that owns its name. Decode into this type if the atom must outlive the term.
struct kept_atom {
    std::string name;

    friend bool operator==(const kept_atom &a, const kept_atom &b) noexcept
    {
        return a.name == b.name;
    }
    friend bool operator!=(const kept_atom &a, const kept_atom &b) noexcept
    {
        return a.name != b.name;
    }
    friend bool operator<(const kept_atom &a, const kept_atom &b) noexcept
    {
        return a.name < b.name;
    }
};

inline bool operator==(const kept_atom &a, atom b) noexcept
{
    return a.name == b.name();
}
inline bool operator!=(const kept_atom &a, atom b) noexcept
{
    return a.name != b.name();
}

inline namespace literals
{

// The literal for atoms: "ok"_atom is the atom :ok.
constexpr atom operator""_atom(const char *name, std::size_t len) noexcept
{
    return atom(std::string_view(name, len));
}

} // namespace literals

// The type of mesh::nil, which represents the atom nil.
struct nil_type {
    friend constexpr bool operator==(nil_type, nil_type) noexcept
    {
        return true;
    }
    friend constexpr bool operator!=(nil_type, nil_type) noexcept
    {
        return false;
    }
};
inline constexpr nil_type nil{};

using pid = ::mesh_pid;
using ref = ::mesh_ref;

// A non-owning view of a term, valid as long as the bytes it points into.
struct term : mesh_term {
    constexpr term() noexcept : mesh_term{nullptr, 0, nullptr}
    {
    }
    constexpr term(mesh_term other) noexcept : mesh_term(other)
    {
    }

    // Returns whether the view is empty. As in the C API, an empty term passed as a message means nil.
    constexpr bool empty() const noexcept
    {
        return len == 0;
    }

    // Decodes the term as T, using codec<T> (mesh/cpp/codec.hpp). Views inside a T are valid as long as this term. If
    // the term does not match, as() throws MESH_ENOMATCH and read() returns it. out is then unchanged or, if it is a
    // container or tuple, valid but unspecified.
    template <class T> T as() const;
    template <class T> int read(T &out) const;

    // Returns the term as text, formatted like Elixir's inspect.
    std::string inspect() const;

    // Compares two terms by value, regardless of their encoding; see mesh_term_equal.
    friend bool operator==(const term &a, const term &b) noexcept
    {
        return mesh_term_equal(a, b);
    }
    friend bool operator!=(const term &a, const term &b) noexcept
    {
        return !mesh_term_equal(a, b);
    }
};

// A movable mesh_buf that frees its memory when destroyed. A moved-from buffer is empty and can be reused.
struct buffer : mesh_buf {
    buffer() noexcept
    {
        mesh_buf_init(this);
    }
    buffer(buffer &&other) noexcept
    {
        take(other);
    }
    buffer &operator=(buffer &&other) noexcept
    {
        if (this != &other) {
            mesh_buf_fini(this);
            take(other);
        }
        return *this;
    }
    buffer(const buffer &) = delete;
    buffer &operator=(const buffer &) = delete;
    ~buffer()
    {
        if (data != local)
            mesh_buf_fini(this);
    }

    // Returns the content as a term, valid until the buffer changes or is destroyed.
    mesh::term view() const noexcept
    {
        return mesh_buf_term(this);
    }

    // Returns the content as bytes, valid until the buffer changes or is destroyed.
    std::string_view content() const noexcept
    {
        return std::string_view(reinterpret_cast<const char *>(data), len);
    }

  private:
    void take(buffer &other) noexcept
    {
        mesh_buf_init(this);
        if (other.data == other.local) {
            if (other.len != 0)
                std::memcpy(local, other.local, other.len);
        } else {
            data = other.data;
            cap = other.cap;
        }
        len = other.len;
        sound = other.sound;
        mesh_buf_init(&other);
    }
};

// An owned, reference-counted term. Copies share the bytes, and the last copy frees them.
class kept_term
{
  public:
    kept_term() noexcept = default;

    // Adds a reference to an owned term, or copies a view. Throws mesh::error with MESH_ENOMEM.
    explicit kept_term(mesh_term other)
    {
        keep(other);
    }
    kept_term(const kept_term &other)
    {
        keep(other.term_);
    }
    kept_term(kept_term &&other) noexcept : term_(std::exchange(other.term_, mesh_term{nullptr, 0, nullptr}))
    {
    }
    kept_term &operator=(kept_term other) noexcept
    {
        std::swap(term_, other.term_);
        return *this;
    }
    ~kept_term()
    {
        if (term_.data != nullptr)
            mesh_term_release(&term_);
    }

    // Takes ownership of an owned term from the C API, such as a list tail from mesh_match.
    static kept_term adopt(mesh_term owned) noexcept
    {
        kept_term taken;
        taken.term_ = owned;
        return taken;
    }

    // Returns a view of the term, valid as long as this object or a copy of it exists.
    term view() const noexcept
    {
        return term_;
    }
    bool empty() const noexcept
    {
        return term_.len == 0;
    }
    friend bool operator==(const kept_term &a, const kept_term &b) noexcept
    {
        return mesh_term_equal(a.term_, b.term_);
    }
    friend bool operator!=(const kept_term &a, const kept_term &b) noexcept
    {
        return !(a == b);
    }

  private:
    void keep(mesh_term other)
    {
        if (other.len != 0)
            check(mesh_term_keep(other, &term_), "keeping a term");
    }

    mesh_term term_ = {nullptr, 0, nullptr};
};

inline std::string term::inspect() const
{
    buffer text;
    check(mesh_inspect(*this, &text), "printing a term");
    return std::string(text.content());
}

inline std::ostream &operator<<(std::ostream &out, const term &printed)
{
    return out << printed.inspect();
}

// These overloads let mesh_build and mesh_match accept the C++ term types, through argument-dependent lookup.
inline mesh_arg mesh_arg_of(bytes value)
{
    return mesh_arg_bytes(value);
}
inline mesh_arg mesh_arg_of(bytes *value)
{
    return mesh_arg_to_bytes(value);
}
inline mesh_arg mesh_arg_of(atom value)
{
    return mesh_arg_bytes(detail::bytes_of(value.name()));
}
inline mesh_arg mesh_arg_of(term value)
{
    return mesh_arg_term(value);
}
inline mesh_arg mesh_arg_of(term *value)
{
    return mesh_arg_to_term(value);
}

} // namespace mesh

inline bool operator==(const mesh_pid &a, const mesh_pid &b) noexcept
{
    return mesh_pid_equal(&a, &b);
}
inline bool operator!=(const mesh_pid &a, const mesh_pid &b) noexcept
{
    return !mesh_pid_equal(&a, &b);
}
inline bool operator==(const mesh_ref &a, const mesh_ref &b) noexcept
{
    return mesh_ref_equal(&a, &b);
}
inline bool operator!=(const mesh_ref &a, const mesh_ref &b) noexcept
{
    return !mesh_ref_equal(&a, &b);
}

#endif
