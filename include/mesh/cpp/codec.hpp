// Codecs: conversion between C++ types and terms, without patterns.
//
//     C++                                             term
//     bool                                            true, false
//     integers                                        an integer; no match if out of the type's range
//     float, double                                   a float, :infinity, :neg_infinity or :nan;
//                                                     an integer is read too, if a double holds it exactly
//     std::string, std::string_view, bytes            a binary
//     const char *                                    a binary; encoding only
//     atom, kept_atom                                 an atom
//     nil_type                                        nil
//     pid, ref                                        a pid, a reference
//     term                                            any term; decoded as a view
//     kept_term                                       any term; decoded as an owned copy
//
// Beside this header, containers.hpp covers the standard containers, fields.hpp structs, choices.hpp enums and
// variants, and durations.hpp the types of std::chrono.
//
// For another encoding or another type, specialize mesh::codec:
//
//     template <> struct mesh::codec<point> : mesh::codec_by<point, std::tuple<int, int>> {
//         static std::tuple<int, int> pack(const point &p) { return {p.x, p.y}; }
//         static point unpack(const std::tuple<int, int> &t) { return {std::get<0>(t), std::get<1>(t)}; }
//     };
//
// Or write put and get yourself, as the codecs in this header do. put appends exactly one term, returns an error of
// mesh/error.h, and must not throw. get reads exactly one term, and may throw std::bad_alloc. The constant owns is true
// if a decoded T does not point into the term.
//
// get is safe on untrusted bytes: its time and memory are bounded by their length.
//
// Codecs recurse to the depth of a value. Those of the library return MESH_ETOOBIG before the stack runs out, for
// example in a cycle of pointers.
#ifndef MESH_CPP_CODEC_HPP
#define MESH_CPP_CODEC_HPP

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include <mesh/cpp/reading.hpp>

namespace mesh
{

namespace detail
{

// The codec of a type for which mesh::codec is not specialized. The library's codecs for whole families of types, such
// as enums, specialize this template instead, so that they never conflict with a program's own.
template <class T, class = void> struct default_codec {
};

} // namespace detail

template <class T, class = void> struct codec : detail::default_codec<T> {
};

namespace detail
{

// Like std::void_t, with which clang 14 takes two partial specializations for the same.
template <class...> struct make_void {
    using type = void;
};
template <class... T> using void_of = typename make_void<T...>::type;

template <class, template <class...> class Op, class... Args> struct detector : std::false_type {
};
template <template <class...> class Op, class... Args>
struct detector<void_of<Op<Args...>>, Op, Args...> : std::true_type {
};
// True if Op<Args...> is a valid type, like std::experimental::is_detected.
template <template <class...> class Op, class... Args> constexpr bool is_detected = detector<void, Op, Args...>::value;

template <class T> using put_of = decltype(codec<T>::put(static_cast<mesh_buf *>(nullptr), std::declval<const T &>()));
template <class T> using get_of = decltype(codec<T>::get(static_cast<mesh_reader *>(nullptr), std::declval<T &>()));
template <class T>
using get_with_reading_of =
    decltype(codec<T>::get(static_cast<mesh_reader *>(nullptr), std::declval<T &>(), static_cast<reading *>(nullptr)));

// True if T has a codec whose decoded values do not point into the term.
template <class T, class = void> constexpr bool owns = false;
template <class T> constexpr bool owns<T, void_of<decltype(codec<T>::owns)>> = codec<T>::owns;

// The name of T in error messages and in the tags of variants; empty if its codec has none.
template <class T, class = void> constexpr const char *kind_of = "";
template <class T> constexpr const char *kind_of<T, void_of<decltype(codec<T>::term_kind)>> = codec<T>::term_kind;

template <class T>
constexpr bool is_integer = std::is_integral_v<T> && !std::is_same_v<T, bool> && !std::is_same_v<T, char> &&
                            !std::is_same_v<T, wchar_t> && !std::is_same_v<T, char16_t> && !std::is_same_v<T, char32_t>;

// ---- Sound types, whose every value encodes to a valid term or fails, so that the library can skip validation ----

// A codec of the library declares `using parts = made_of<T, Parts...>` if it writes a valid term for a T whenever the
// codecs of Parts do. It names T, so that a program's codec for another type does not inherit the promise.
template <class T, class... Parts> struct made_of;

// A part that stands for the names in Names::value, which put_name does not check.
template <class Names> struct names_in {
};

template <std::size_t N> constexpr bool are_ascii(const char *const (&names)[N]) noexcept
{
    for (const char *name : names)
        for (; name != nullptr && *name != '\0'; name++)
            if (static_cast<unsigned char>(*name) > 0x7f)
                return false;
    return true;
}

// Levels counts down the nesting of types, which keeps a term far below MESH_TERM_MAX_DEPTH, and excludes recursion.
template <class T, int Levels = 24, class = void> constexpr bool is_sound = false;
template <class T, class Parts, int Levels> constexpr bool has_sound_parts = false;
template <class T, class... Parts, int Levels>
constexpr bool has_sound_parts<T, made_of<T, Parts...>, Levels> = (is_sound<Parts, Levels - 1> && ...);
template <class T, int Levels>
constexpr bool is_sound<T, Levels, void_of<std::enable_if_t<(Levels > 0)>, typename codec<T>::parts>> =
    has_sound_parts<T, typename codec<T>::parts, Levels>;
template <class Names, int Levels> constexpr bool is_sound<names_in<Names>, Levels> = are_ascii(Names::value);

// True if T has no list, map or pointer, so that it cannot contain itself and has few elements.
template <class T, class = void> constexpr bool is_flat_declared = false;
template <class T>
constexpr bool is_flat = is_flat_declared<T> || std::is_arithmetic_v<T> || std::is_same_v<T, std::string> ||
                         std::is_same_v<T, std::string_view> || std::is_same_v<T, atom> ||
                         std::is_same_v<T, kept_atom> || std::is_same_v<T, nil_type>;
template <class T> constexpr bool is_flat<std::optional<T>> = is_flat<T>;
template <class A, class B> constexpr bool is_flat<std::pair<A, B>> = is_flat<A> &&is_flat<B>;
template <class... T> constexpr bool is_flat<std::tuple<T...>> = (is_flat<T> && ...);

// The size up to which the encoding of these types is a valid message. An element takes at least one byte.
template <class... T>
constexpr std::size_t sound_bytes = !(is_sound<T> && ...) ? 0
                                    : (is_flat<T> && ...) ? SIZE_MAX
                                                          : MESH_TERM_MAX_ELEMENTS;

inline void mark_message(mesh_buf *buf, std::size_t max_bytes) noexcept
{
    buf->sound = buf->len <= max_bytes ? buf->len : 0;
}

// A snapshot may have any number of elements, so it is not marked like a message.
template <class T> void mark_snapshot(mesh_buf *buf) noexcept
{
    buf->sound = is_sound<T> ? ~buf->len : 0;
}

// ---- Nested values. Only a type that is not flat checks the stack ----

// Reads one term with the codec of T, and describes a mismatch in `how`, which may be null.
template <class T> int read_as(mesh_reader *r, T &out, reading *how)
{
    if constexpr (!is_flat<T>)
        if (const int full = mesh_cpp_check_stack(0, why_of(how)))
            return full;
    const mesh_reader before = *r;
    int error;
    if constexpr (is_detected<get_with_reading_of, T>)
        error = codec<T>::get(r, out, how);
    else
        error = codec<T>::get(r, out);
    return error == MESH_OK ? MESH_OK : mesh_cpp_mismatch(why_of(how), error, &before, kind_of<T>);
}

// Appends one term with the codec of T.
template <class T, class From> int write_as(mesh_buf *buf, const From &from) noexcept
{
    if constexpr (!is_flat<T>)
        if (const int full = mesh_cpp_check_stack(0, nullptr))
            return full;
    return codec<T>::put(buf, from);
}

// True if a T must stay out of the frames that decode, so that the depth which fits a stack does not depend on the
// type.
template <class T> constexpr bool is_large = sizeof(T) > 256;

// A temporary to decode into.
template <class T, bool = is_large<T>> struct scratch {
    T value{};
};
template <class T> struct scratch<T, true> {
    [[gnu::noinline]] scratch() : held(new scratch<T, false>), value(held->value)
    {
    }
    std::unique_ptr<scratch<T, false>> held;
    T &value;
};

template <class F> [[gnu::noinline]] int in_own_frame(F &fn)
{
    return fn();
}

// Returns fn(), which gets a T from a function that may hold another one, or MESH_ETOOBIG if they do not fit the stack.
template <class T, class F> int with_room_for([[maybe_unused]] reading *how, F fn)
{
    if constexpr (is_large<T>) {
        const int full = mesh_cpp_check_stack(2 * sizeof(T), why_of(how));
        return full != MESH_OK ? full : in_own_frame(fn);
    } else {
        return fn();
    }
}

// The pattern for a term that is a single integer, which is twice as fast as put and get. The text and its caches are
// variables rather than a literal in an inline function, because the library identifies a pattern by its address, which
// must be the same in all translation units.
template <class T> struct integer_pattern {
    static constexpr char text[] = {'~', std::is_signed_v<T> ? 'i' : 'u', '\0'};
    static inline mesh_pattern build{};
    static inline mesh_pattern match{};
};

} // namespace detail

// True if T has a codec that encodes it as a term (is_writable) or decodes it from one (is_readable).
template <class T> constexpr bool is_writable = detail::is_detected<detail::put_of, std::decay_t<T>>;
template <class T> constexpr bool is_readable = detail::is_detected<detail::get_of, std::decay_t<T>>;

template <> struct codec<bool> {
    using parts = detail::made_of<bool>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "bool";
    static int put(mesh_buf *buf, bool value) noexcept
    {
        return value ? detail::put_name(buf, "true") : detail::put_name(buf, "false");
    }
    static int get(mesh_reader *r, bool &out) noexcept
    {
        return mesh_read_bool(r, &out);
    }
};

template <class T> struct codec<T, std::enable_if_t<detail::is_integer<T> && sizeof(T) <= 8>> {
    using parts = detail::made_of<T>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "integer";
    using wide = std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>;
    static bool holds(std::int64_t number) noexcept
    {
        return static_cast<std::int64_t>(static_cast<T>(number)) == number && (std::is_signed_v<T> || number >= 0);
    }
    static int put(mesh_buf *buf, T value) noexcept
    {
        if constexpr (std::is_signed_v<T>)
            return detail::wire::put_int(buf, value);
        else
            return detail::wire::put_uint(buf, value);
    }
    static int get(mesh_reader *r, T &out) noexcept
    {
        const mesh_reader before = *r;
        wide value = 0;
        int error;
        if constexpr (std::is_signed_v<T>)
            error = detail::wire::read_int(r, &value);
        else
            error = detail::wire::read_uint(r, &value);
        if (error != MESH_OK)
            return error;
        out = static_cast<T>(value);
        if (static_cast<wide>(out) == value)
            return MESH_OK;
        *r = before;
        return MESH_ENOMATCH;
    }
};

template <class T> struct codec<T, std::enable_if_t<std::is_same_v<T, double> || std::is_same_v<T, float>>> {
    using parts = detail::made_of<T>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "float";
    using wide = double;
    // Whether a finite number fits without rounding.
    static bool holds(double number) noexcept
    {
        return std::is_same_v<T, double> || (std::fabs(number) <= static_cast<double>(std::numeric_limits<T>::max()) &&
                                             !std::islessgreater(static_cast<double>(static_cast<T>(number)), number));
    }
    static int put(mesh_buf *buf, T value) noexcept
    {
        return detail::wire::put_float(buf, static_cast<double>(value));
    }
    static int get(mesh_reader *r, T &out, detail::reading *how = nullptr) noexcept
    {
        const mesh_reader before = *r;
        double value = 0;
        int error = detail::wire::read_float(r, &value);
        if (error == MESH_ENOMATCH)
            error = detail::read_whole_double(r, value);
        if (error != MESH_OK)
            return error;
        if (!holds(value) && detail::wire::is_finite(value) &&
            (detail::is_saved(how) || std::fabs(value) > static_cast<double>(std::numeric_limits<T>::max()))) {
            *r = before;
            return MESH_ENOMATCH;
        }
        out = static_cast<T>(value);
        return MESH_OK;
    }
};

template <> struct codec<bytes> {
    using parts = detail::made_of<bytes>;
    static constexpr bool owns = false;
    static int put(mesh_buf *buf, mesh_bytes value) noexcept
    {
        return detail::wire::put_binary(buf, value);
    }
    static int get(mesh_reader *r, bytes &out) noexcept
    {
        return detail::wire::read_binary(r, &out);
    }
};

template <> struct codec<std::string_view> {
    using parts = detail::made_of<std::string_view>;
    static constexpr bool owns = false;
    static constexpr const char *term_kind = "string";
    static int put(mesh_buf *buf, std::string_view value) noexcept
    {
        return detail::wire::put_binary(buf, detail::bytes_of(value));
    }
    static int get(mesh_reader *r, std::string_view &out) noexcept
    {
        mesh_bytes found;
        int error = detail::wire::read_binary(r, &found);
        if (error == MESH_OK)
            out = detail::view_of(found);
        return error;
    }
};

template <> struct codec<std::string> {
    using parts = detail::made_of<std::string>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "string";
    static int put(mesh_buf *buf, const std::string &value) noexcept
    {
        return detail::wire::put_binary(buf, detail::bytes_of(value));
    }
    static int get(mesh_reader *r, std::string &out)
    {
        std::string_view found;
        int error = codec<std::string_view>::get(r, found);
        if (error == MESH_OK)
            detail::assign(out, found);
        return error;
    }
};

template <class T> struct codec<T, std::enable_if_t<std::is_same_v<T, const char *> || std::is_same_v<T, char *>>> {
    static int put(mesh_buf *buf, const char *value) noexcept
    {
        return detail::wire::put_binary(buf, mesh_str(value));
    }
};

template <> struct codec<atom> {
    using parts = detail::made_of<atom>;
    static constexpr bool owns = false;
    static constexpr const char *term_kind = "atom";
    static int put(mesh_buf *buf, atom value) noexcept
    {
        return mesh_put_atom(buf, detail::bytes_of(value.name()));
    }
    static int get(mesh_reader *r, atom &out) noexcept
    {
        mesh_bytes found;
        int error = mesh_read_atom(r, &found);
        if (error == MESH_OK)
            out = atom(detail::view_of(found));
        return error;
    }
};

template <> struct codec<kept_atom> {
    using parts = detail::made_of<kept_atom>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "atom";
    static int put(mesh_buf *buf, const kept_atom &value) noexcept
    {
        return mesh_put_atom(buf, detail::bytes_of(value.name));
    }
    static int get(mesh_reader *r, kept_atom &out)
    {
        atom found;
        int error = codec<atom>::get(r, found);
        if (error == MESH_OK)
            out.name.assign(found.name());
        return error;
    }
};

template <> struct codec<nil_type> {
    using parts = detail::made_of<nil_type>;
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, nil_type) noexcept
    {
        return mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, nil_type &) noexcept
    {
        return mesh_read_atom_named(r, "nil");
    }
};

template <> struct codec<mesh_pid> {
    using parts = detail::made_of<mesh_pid>;
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const mesh_pid &value) noexcept
    {
        return mesh_put_pid(buf, &value);
    }
    static int get(mesh_reader *r, mesh_pid &out) noexcept
    {
        return mesh_read_pid(r, &out);
    }
};

template <> struct codec<mesh_ref> {
    using parts = detail::made_of<mesh_ref>;
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const mesh_ref &value) noexcept
    {
        return mesh_put_ref(buf, &value);
    }
    static int get(mesh_reader *r, mesh_ref &out) noexcept
    {
        return mesh_read_ref(r, &out);
    }
};

// The codec for raw terms. An empty term is encoded as nil, as everywhere in the library.
template <> struct codec<mesh_term> {
    static constexpr bool owns = false;
    static int put(mesh_buf *buf, mesh_term value) noexcept
    {
        return value.len != 0 ? mesh_put_term(buf, value) : mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, mesh_term &out) noexcept
    {
        return mesh_read_term(r, &out);
    }
};
template <> struct codec<term> : codec<mesh_term> {
};

template <class T> struct codec<T, std::enable_if_t<std::is_base_of_v<buffer, T>>> {
    static int put(mesh_buf *buf, const buffer &value) noexcept
    {
        return codec<mesh_term>::put(buf, value.view());
    }
};

template <> struct codec<kept_term> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const kept_term &value) noexcept
    {
        return codec<mesh_term>::put(buf, value.view());
    }
    static int get(mesh_reader *r, kept_term &out)
    {
        mesh_term found;
        int error = mesh_read_term(r, &found);
        if (error == MESH_OK)
            out = kept_term(found);
        return error;
    }
};

// A base class for codec<T> that converts T through another encodable type, As. The derived codec provides pack, which
// converts a T to an As and must not throw, and unpack, which converts back.
template <class T, class As> struct codec_by {
    static constexpr bool owns = detail::owns<As>;
    static int put(mesh_buf *buf, const T &value) noexcept
    {
        return detail::with_room_for<As>(nullptr, [&] { return detail::write_as<As>(buf, codec<T>::pack(value)); });
    }
    static int get(mesh_reader *r, T &out, detail::reading *how = nullptr)
    {
        detail::scratch<As> as;
        if (const int error = detail::read_as(r, as.value, how))
            return error;
        using larger = std::conditional_t<(sizeof(As) > sizeof(T)), As, T>; // unpack may take its argument by value
        return detail::with_room_for<larger>(how, [&]() -> int {
            out = codec<T>::unpack(std::move(as.value));
            return MESH_OK;
        });
    }
};

class method_message; // a method_message converts itself to a value

// A term encoded from a C++ value, in a buffer that it owns. Handlers return it, and requests can carry it.
class value : public buffer
{
  public:
    // Constructs an empty value, which means nil. Fill it with assign or mesh_build(&value, …).
    value() noexcept = default;

    // Encodes a C++ value. Throws mesh::error with MESH_EINVAL if no term can represent it (an atom over 255
    // characters), MESH_ETOOBIG or MESH_ENOMEM.
    template <class T, class = std::enable_if_t<is_writable<T> && !std::is_base_of_v<value, std::decay_t<T>> &&
                                                !std::is_same_v<T, method_message>>>
    value(const T &from)
    {
        check(assign(from), "making a term");
    }

    // Replaces the content with the encoding of from, which must not point into this value. Returns MESH_OK, or
    // MESH_EINVAL, MESH_ETOOBIG or MESH_ENOMEM, after which the value is empty.
    template <class T> int assign(const T &from) noexcept
    {
        static_assert(is_writable<T>, "this type has no mesh::codec");
        if constexpr (detail::is_integer<T>) {
            using pattern = detail::integer_pattern<T>;
            using wide = typename codec<T>::wide;
            return mesh_build_site(&pattern::build, nullptr, this, pattern::text, static_cast<wide>(from));
        }
        mesh_buf_clear(this);
        int error = codec<std::decay_t<T>>::put(this, from);
        if (error != MESH_OK)
            mesh_buf_clear(this);
        else
            detail::mark_message(this, detail::sound_bytes<std::decay_t<T>>);
        return error;
    }
};

template <class T> int term::read(T &out) const
{
    static_assert(is_readable<T>, "this type has no mesh::codec that reads");
    if constexpr (detail::is_integer<T>) {
        using pattern = detail::integer_pattern<T>;
        return mesh_match_site(&pattern::match, nullptr, *this, pattern::text, &out);
    }
    mesh_reader r = mesh_reader_of(*this);
    int error = codec<T>::get(&r, out);
    return error == MESH_OK && r.at != r.end ? MESH_ENOMATCH : error;
}

template <class T> T term::as() const
{
    T out{};
    check(read(out));
    return out;
}

// Decodes saved data, such as a state or a table's value. Unlike term::as, it never rounds a number, and its exception,
// mesh::unreadable, names the field that does not fit.
template <class T> T from_saved(term saved)
{
    static_assert(is_readable<T>, "this type has no mesh::codec that reads");
    T out{};
    detail::reading how(detail::source::saved);
    mesh_reader r = mesh_reader_of(saved);
    how.check(detail::read_as(&r, out, &how));
    return out;
}

namespace detail
{

// Adapts a message argument to a mesh_term: a term is passed through, and any other value is encoded into this object.
template <class T, class = void> class message
{
  public:
    template <class From> explicit message(const From &from) noexcept : error_(encoded_.assign(from))
    {
    }
    int error() const noexcept
    {
        return error_;
    }
    mesh_term view() const noexcept
    {
        return encoded_.view();
    }

  private:
    value encoded_;
    int error_;
};

template <class T> constexpr bool is_term = std::is_base_of_v<mesh_term, T>;
template <class T> constexpr bool holds_term = std::is_base_of_v<buffer, T> || std::is_same_v<kept_term, T>;

template <class T> class message<T, std::enable_if_t<is_term<T> || holds_term<T>>>
{
  public:
    explicit message(const T &from) noexcept : term_(of(from))
    {
    }
    static constexpr int error() noexcept
    {
        return MESH_OK;
    }
    mesh_term view() const noexcept
    {
        return term_;
    }

  private:
    static mesh_term of(const T &from) noexcept
    {
        if constexpr (is_term<T>)
            return from;
        else
            return from.view().empty() ? term() : from.view(); // an empty buffer means nil
    }
    mesh_term term_;
};

template <class T> using message_of = message<std::decay_t<T>>;

} // namespace detail

} // namespace mesh

#endif
