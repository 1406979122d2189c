// Codecs: conversion between C++ types and terms, without patterns.
//
//     C++                                             term
//     bool                                            true, false
//     integers                                        an integer; no match if out of the type's range
//     float, double                                   a float
//     std::string, std::string_view, bytes            a binary
//     const char *                                    a binary; encoding only
//     atom, kept_atom                                 an atom
//     nil_type                                        nil
//     std::optional<T>                                nil, or as T
//     std::pair, std::tuple                           a tuple
//     std::vector<T>                                  a list
//     std::map<K, V>, std::unordered_map<K, V>        a map
//     pid, ref                                        a pid, a reference
//     term                                            any term; decoded as a view
//     kept_term                                       any term; decoded as an owned copy
//
// To support your own type, specialize mesh::codec:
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
#ifndef MESH_CPP_CODEC_HPP
#define MESH_CPP_CODEC_HPP

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include <mesh/cpp/term.hpp>

namespace mesh
{

template <class T, class = void> struct codec;

namespace detail
{

template <class...> using void_of = void;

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
constexpr bool is_integer = std::is_integral_v<T> && !std::is_same_v<T, bool> && !std::is_same_v<T, char> &&
                            !std::is_same_v<T, wchar_t> && !std::is_same_v<T, char16_t> && !std::is_same_v<T, char32_t>;

// True if every value of T encodes to a valid term, so that the library can skip validation. Lists and maps do not
// qualify, because they can be too long or have duplicate keys; nor do user codecs and foreign terms.
template <class T>
constexpr bool is_sound =
    std::is_arithmetic_v<T> || std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view> ||
    std::is_same_v<T, atom> || std::is_same_v<T, kept_atom> || std::is_same_v<T, nil_type>;
template <class T> constexpr bool is_sound<std::optional<T>> = is_sound<T>;
template <class A, class B> constexpr bool is_sound<std::pair<A, B>> = is_sound<A> &&is_sound<B>;
template <class... T> constexpr bool is_sound<std::tuple<T...>> = (is_sound<T> && ...);

// The pattern for a term that is a single integer, which is twice as fast as put and get. The text and its caches are
// variables rather than a literal in an inline function, because the library identifies a pattern by its address, which
// must be the same in all translation units.
template <class T> struct integer_pattern {
    static constexpr char text[] = {'~', std::is_signed_v<T> ? 'i' : 'u', '\0'};
    static inline mesh_pattern build{};
    static inline mesh_pattern match{};
};

// Returns how many list elements to reserve: count, but no more than the remaining bytes could encode.
inline std::size_t room_for(const mesh_reader *r, std::uint32_t count) noexcept
{
    return std::min<std::size_t>(count, static_cast<std::size_t>(r->end - r->at));
}

} // namespace detail

// True if T has a codec that encodes it as a term (is_writable) or decodes it from one (is_readable).
template <class T> constexpr bool is_writable = detail::is_detected<detail::put_of, std::decay_t<T>>;
template <class T> constexpr bool is_readable = detail::is_detected<detail::get_of, std::decay_t<T>>;

template <> struct codec<bool> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, bool value) noexcept
    {
        return mesh_put_bool(buf, value);
    }
    static int get(mesh_reader *r, bool &out) noexcept
    {
        return mesh_read_bool(r, &out);
    }
};

template <class T> struct codec<T, std::enable_if_t<detail::is_integer<T> && sizeof(T) <= 8>> {
    static constexpr bool owns = true;
    using wide = std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>;
    static int put(mesh_buf *buf, T value) noexcept
    {
        if constexpr (std::is_signed_v<T>)
            return mesh_put_int(buf, value);
        else
            return mesh_put_uint(buf, value);
    }
    static int get(mesh_reader *r, T &out) noexcept
    {
        const mesh_reader before = *r;
        wide value = 0;
        int error;
        if constexpr (std::is_signed_v<T>)
            error = mesh_read_int(r, &value);
        else
            error = mesh_read_uint(r, &value);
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
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, T value) noexcept
    {
        return mesh_put_float(buf, static_cast<double>(value));
    }
    static int get(mesh_reader *r, T &out) noexcept
    {
        const mesh_reader before = *r;
        double value = 0;
        int error = mesh_read_float(r, &value);
        if (error != MESH_OK)
            return error;
        if (std::fabs(value) > static_cast<double>(std::numeric_limits<T>::max())) {
            *r = before;
            return MESH_ENOMATCH;
        }
        out = static_cast<T>(value);
        return MESH_OK;
    }
};

template <> struct codec<bytes> {
    static constexpr bool owns = false;
    static int put(mesh_buf *buf, mesh_bytes value) noexcept
    {
        return mesh_put_binary(buf, value);
    }
    static int get(mesh_reader *r, bytes &out) noexcept
    {
        return mesh_read_binary(r, &out);
    }
};

template <> struct codec<std::string_view> {
    static constexpr bool owns = false;
    static int put(mesh_buf *buf, std::string_view value) noexcept
    {
        return mesh_put_binary(buf, detail::bytes_of(value));
    }
    static int get(mesh_reader *r, std::string_view &out) noexcept
    {
        mesh_bytes found;
        int error = mesh_read_binary(r, &found);
        if (error == MESH_OK)
            out = detail::view_of(found);
        return error;
    }
};

template <> struct codec<std::string> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const std::string &value) noexcept
    {
        return mesh_put_binary(buf, detail::bytes_of(value));
    }
    static int get(mesh_reader *r, std::string &out)
    {
        std::string_view found;
        int error = codec<std::string_view>::get(r, found);
        if (error == MESH_OK)
            out.assign(found);
        return error;
    }
};

template <class T> struct codec<T, std::enable_if_t<std::is_same_v<T, const char *> || std::is_same_v<T, char *>>> {
    static int put(mesh_buf *buf, const char *value) noexcept
    {
        return mesh_put_binary(buf, mesh_str(value));
    }
};

template <> struct codec<atom> {
    static constexpr bool owns = false;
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
    static constexpr bool owns = true;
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

template <> struct codec<std::nullopt_t> {
    static int put(mesh_buf *buf, std::nullopt_t) noexcept
    {
        return mesh_put_nil(buf);
    }
};

template <class T> struct codec<std::optional<T>, std::enable_if_t<is_writable<T>>> {
    static constexpr bool owns = codec<T>::owns;
    static int put(mesh_buf *buf, const std::optional<T> &value) noexcept
    {
        return value ? codec<T>::put(buf, *value) : mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, std::optional<T> &out)
    {
        if (mesh_read_atom_named(r, "nil") == MESH_OK) {
            out.reset();
            return MESH_OK;
        }
        return codec<T>::get(r, out.emplace());
    }
};

namespace detail
{

// The codec for std::pair and std::tuple.
template <class Tuple, class... Elements> struct tuple_codec {
    static constexpr bool owns = (codec<Elements>::owns && ...);
    static int put(mesh_buf *buf, const Tuple &value) noexcept
    {
        int error = mesh_put_tuple(buf, sizeof...(Elements));
        std::apply(
            [&](const Elements &...elements) {
                ((error = error != MESH_OK ? error : codec<Elements>::put(buf, elements)), ...);
            },
            value);
        return error;
    }
    static int get(mesh_reader *r, Tuple &out)
    {
        std::uint32_t arity = 0;
        int error = mesh_read_tuple(r, &arity);
        if (error != MESH_OK)
            return error;
        if (arity != sizeof...(Elements))
            return MESH_ENOMATCH;
        std::apply(
            [&](Elements &...elements) {
                ((error = error != MESH_OK ? error : codec<Elements>::get(r, elements)), ...);
            },
            out);
        return error;
    }
};

template <class Map> struct map_codec {
    using key = typename Map::key_type;
    using mapped = typename Map::mapped_type;
    static constexpr bool owns = codec<key>::owns && codec<mapped>::owns;
    static int put(mesh_buf *buf, const Map &map) noexcept
    {
        if (map.size() > std::numeric_limits<std::uint32_t>::max())
            return MESH_ETOOBIG;
        int error = mesh_put_map(buf, static_cast<std::uint32_t>(map.size()));
        for (auto at = map.begin(); error == MESH_OK && at != map.end(); ++at) {
            error = codec<key>::put(buf, at->first);
            error = error != MESH_OK ? error : codec<mapped>::put(buf, at->second);
        }
        return error;
    }
    static int get(mesh_reader *r, Map &out)
    {
        std::uint32_t pairs = 0;
        int error = mesh_read_map(r, &pairs);
        if (error == MESH_OK)
            out.clear();
        for (std::uint32_t i = 0; error == MESH_OK && i < pairs; i++) {
            key k{};
            mapped v{};
            error = codec<key>::get(r, k);
            error = error != MESH_OK ? error : codec<mapped>::get(r, v);
            if (error == MESH_OK && !out.emplace(std::move(k), std::move(v)).second)
                error = MESH_ENOMATCH; // two distinct keys of the term decode to the same C++ key
        }
        return error;
    }
};

} // namespace detail

template <class... T> struct codec<std::tuple<T...>> : detail::tuple_codec<std::tuple<T...>, T...> {
};
template <class A, class B> struct codec<std::pair<A, B>> : detail::tuple_codec<std::pair<A, B>, A, B> {
};
template <class K, class V, class C, class A>
struct codec<std::map<K, V, C, A>> : detail::map_codec<std::map<K, V, C, A>> {
};
template <class K, class V, class H, class E, class A>
struct codec<std::unordered_map<K, V, H, E, A>> : detail::map_codec<std::unordered_map<K, V, H, E, A>> {
};

template <class T, class A> struct codec<std::vector<T, A>> {
    static constexpr bool owns = codec<T>::owns;
    static int put(mesh_buf *buf, const std::vector<T, A> &list) noexcept
    {
        if (list.size() > std::numeric_limits<std::uint32_t>::max())
            return MESH_ETOOBIG;
        int error = mesh_put_list(buf, static_cast<std::uint32_t>(list.size()));
        for (std::size_t i = 0; error == MESH_OK && i < list.size(); i++)
            error = codec<T>::put(buf, list[i]);
        return error != MESH_OK ? error : mesh_put_empty(buf);
    }
    static int get(mesh_reader *r, std::vector<T, A> &out)
    {
        std::uint32_t count = 0;
        int error = mesh_read_list(r, &count);
        if (error != MESH_OK)
            return error;
        out.clear();
        out.reserve(detail::room_for(r, count));
        for (std::uint32_t i = 0; error == MESH_OK && i < count; i++) {
            T element{};
            error = codec<T>::get(r, element);
            if (error == MESH_OK)
                out.push_back(std::move(element));
        }
        return error != MESH_OK ? error : mesh_read_empty(r);
    }
};

// A base class for codec<T> that converts T through another encodable type, As. The derived codec provides pack, which
// converts a T to an As and must not throw, and unpack, which converts back.
template <class T, class As> struct codec_by {
    static constexpr bool owns = codec<As>::owns;
    static int put(mesh_buf *buf, const T &value) noexcept
    {
        return codec<As>::put(buf, codec<T>::pack(value));
    }
    static int get(mesh_reader *r, T &out)
    {
        As as{};
        int error = codec<As>::get(r, as);
        if (error == MESH_OK)
            out = codec<T>::unpack(std::move(as));
        return error;
    }
};

// A term encoded from a C++ value, in a buffer that it owns. Handlers return it, and requests can carry it.
class value : public buffer
{
  public:
    // Constructs an empty value, which means nil. Fill it with assign or mesh_build(&value, …).
    value() noexcept = default;

    // Encodes a C++ value. Throws mesh::error with MESH_EINVAL if no term can represent it (NaN, an atom over 255
    // characters), MESH_ETOOBIG or MESH_ENOMEM.
    template <class T, class = std::enable_if_t<is_writable<T> && !std::is_base_of_v<value, std::decay_t<T>>>>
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
        else if constexpr (detail::is_sound<std::decay_t<T>>)
            sound = len;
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
