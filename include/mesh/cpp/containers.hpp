// Codecs for the standard containers.
//
//     C++                                             term
//     std::optional, std::unique_ptr, std::shared_ptr nil, or the value
//     std::pair, std::tuple                           a tuple; a list of the same length is read too
//     std::vector, std::deque, std::list              a list
//     std::array, a member T[N]                       a list of its length; saved data may have fewer elements
//     a member char[N]                                a binary of fewer than N bytes, none of them NUL
//     std::set, std::unordered_set                    a list without duplicates
//     std::map, std::unordered_map                    a map; atom keys are read as strings and integers too
//
// The additional forms are those in which JSON arrives. A message may also have Elixir's: a MapSet for a set, and a
// keyword list for a map. Deques, lists and sets are recognized by their members, so that programs which do not use
// them need not compile their headers.
#ifndef MESH_CPP_CONTAINERS_HPP
#define MESH_CPP_CONTAINERS_HPP

#include <array>
#include <charconv>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include <mesh/cpp/codec.hpp>

namespace mesh
{

namespace detail
{

template <class A> constexpr bool is_optional = false;
template <class A> constexpr bool is_optional<std::optional<A>> = true;

// The content of an optional or a pointer may itself be nil. It then gets an obsolete encoding of that atom, which
// OTP sends only to a peer without UTF-8 atoms. Every other reader sees a plain nil.
template <class T> constexpr bool may_be_nil = !std::is_arithmetic_v<T> && !std::is_same_v<T, std::string>;

// Marks the term from `start` on, if it is nil. It cannot be marked a second time. In a process that is only a
// warning, because a failed snapshot would lose the whole state.
[[gnu::noinline]] inline int mark_inner_nil(mesh_buf *buf, std::size_t start) noexcept
{
    const std::uint8_t marked[] = {wire::latin1_atom, 3, 'n', 'i', 'l'};
    mesh_reader r = mesh_reader_of(mesh_term{buf->data + start, buf->len - start, nullptr});
    if (mesh_read_atom_named(&r, "nil") != MESH_OK)
        return MESH_OK;
    if (buf->data[start] == wire::latin1_atom)
        return mesh_cpp_warn("a nil inside two optionals or pointers loses the inner one") ? MESH_OK : MESH_EINVAL;
    buf->len = start;
    return mesh_buf_append(buf, marked, sizeof marked);
}

template <class T> int put_content(mesh_buf *buf, const T &content) noexcept
{
    const std::size_t start = buf->len, longest_nil = 6;
    const int error = write_as<T>(buf, content);
    return may_be_nil<T> && error == MESH_OK && buf->len - start <= longest_nil ? mark_inner_nil(buf, start) : error;
}

// Reads the content of an optional or a pointer into the T that make() puts there.
template <class T, class Wrapper, class Make> int get_content(mesh_reader *r, Wrapper &out, reading *how, Make make)
{
    const bool is_marked = may_be_nil<T> && wire::begins(r, wire::latin1_atom, 1);
    if (mesh_read_atom_named(r, "nil") != MESH_OK)
        return read_as(r, make(), how);
    mesh_reader plain = mesh_reader_of(mesh_term{reinterpret_cast<const std::uint8_t *>("\x77\x03nil"), 5, nullptr});
    if (!is_marked || read_as(&plain, make(), nullptr) != MESH_OK)
        out.reset();
    return MESH_OK;
}

} // namespace detail

template <> struct codec<std::nullopt_t> {
    static int put(mesh_buf *buf, std::nullopt_t) noexcept
    {
        return mesh_put_nil(buf);
    }
};

template <class T> struct codec<std::optional<T>, std::enable_if_t<is_writable<T>>> {
    using parts = detail::made_of<std::optional<T>, T>;
    static constexpr bool owns = detail::owns<T>;
    static int put(mesh_buf *buf, const std::optional<T> &value) noexcept
    {
        return value ? detail::put_content<T>(buf, *value) : detail::put_name(buf, "nil");
    }
    static int get(mesh_reader *r, std::optional<T> &out, detail::reading *how = nullptr)
    {
        return detail::get_content<T>(r, out, how, [&]() -> T & { return out.emplace(); });
    }
};

namespace detail
{

// The codec for smart pointers. Two pointers to one object are read as two objects.
template <class Pointer, class T> struct pointer_codec {
    using parts = made_of<Pointer, T>;
    static constexpr bool owns = detail::owns<T>;
    static int put(mesh_buf *buf, const Pointer &value) noexcept
    {
        return value ? put_content<T>(buf, *value) : mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, Pointer &out, reading *how = nullptr)
    {
        out.reset();
        std::unique_ptr<T> made;
        const int error = get_content<T>(r, made, how, [&]() -> T & { return *(made = std::unique_ptr<T>(new T())); });
        out = std::move(made);
        return error;
    }
};

// A pointer to a polymorphic class has no codec, because the fields of a derived class would be lost.
template <class T> using if_pointee = std::enable_if_t<is_writable<T> && !std::is_polymorphic_v<T>>;
template <class T>
struct default_codec<std::unique_ptr<T>, if_pointee<T>> : pointer_codec<std::unique_ptr<T>, std::remove_const_t<T>> {
};
template <class T>
struct default_codec<std::shared_ptr<T>, if_pointee<T>> : pointer_codec<std::shared_ptr<T>, std::remove_const_t<T>> {
};

// Like read_as, for a term that may be in a list. An integer in an Erlang string has no encoding of its own, so a codec
// that needs one gets a second attempt. The first decides the alternative of a variant if it can.
template <class T> int read_listed(mesh_reader *r, T &out, reading *how)
{
    if constexpr (is_flat<T>) {
        return read_as(r, out, how);
    } else {
        mesh_reader before = *r;
        const int error = read_as(r, out, how);
        mesh_term number;
        if (error != MESH_ENOMATCH || before.chars < 2 || mesh_read_element(&before, &number) != MESH_OK)
            return error;
        if (how != nullptr)
            how->forget();
        *r = before;
        mesh_reader alone = mesh_reader_of(number);
        return read_as(&alone, out, how);
    }
}

// Reads the element with this index of a list or tuple.
template <class T> int read_element(mesh_reader *r, T &out, std::uint32_t index, reading *how)
{
    const int error = read_listed(r, out, how);
    return error == MESH_OK ? MESH_OK : mesh_cpp_describe(why_of(how), error, "[%u]", index);
}

inline int wrong_length(reading *how, std::size_t expected, std::uint32_t found) noexcept
{
    return mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ": expected %zu elements, got %u", expected, found);
}

// The codec for std::pair and std::tuple.
template <class Tuple, class... Elements> struct tuple_codec {
    using parts = made_of<Tuple, Elements...>;
    static constexpr bool owns = (detail::owns<Elements> && ...);
    static constexpr const char *term_kind = "tuple";
    static int put(mesh_buf *buf, const Tuple &value) noexcept
    {
        int error = wire::put_tuple(buf, sizeof...(Elements));
        std::apply(
            [&](const Elements &...elements) {
                ((error = error != MESH_OK ? error : write_as<Elements>(buf, elements)), ...);
            },
            value);
        return error;
    }
    static int get(mesh_reader *r, Tuple &out, reading *how = nullptr)
    {
        std::uint32_t arity = 0, index = 0;
        bool is_list = false;
        int error = read_sequence(r, arity, is_list);
        if (error != MESH_OK)
            return error;
        if (arity != sizeof...(Elements))
            return wrong_length(how, sizeof...(Elements), arity);
        std::apply(
            [&](Elements &...elements) {
                ((error = error != MESH_OK ? error : read_element(r, elements, index++, how)), ...);
            },
            out);
        return error != MESH_OK ? error : read_sequence_end(r, is_list);
    }
};

// Reads a map's key. The members of a JSON object arrive as atoms, so a name may stand for a string or an integer.
template <class K> int read_key(mesh_reader *r, K &out, reading *how)
{
    [[maybe_unused]] std::string_view name;
    if constexpr (std::is_same_v<K, std::string> || std::is_same_v<K, std::string_view>) {
        if (read_name(r, name)) {
            out = name;
            return MESH_OK;
        }
    } else if constexpr (is_integer<K>) {
        if (mesh_reader ahead = *r; read_name(&ahead, name)) {
            buffer parsed;
            std::int64_t number = 0;
            const auto [end, problem] = std::from_chars(name.data(), name.data() + name.size(), number);
            const int error = problem == std::errc() && end == name.data() + name.size()
                                  ? wire::put_int(&parsed, number)
                                  : mesh_parse(name.data(), name.size(), &parsed, nullptr);
            if (error == MESH_OK && parsed.view().read(out) == MESH_OK) {
                *r = ahead;
                return MESH_OK;
            }
        }
    }
    return read_as(r, out, how);
}

// Keys that differ in C++ then differ as terms, and the validator's search for duplicates stays within its budget,
// which it may exceed for compound keys. Compare are the map's function objects.
template <class K, class... Compare>
constexpr bool are_plain_keys = (std::is_integral_v<K> || std::is_enum_v<K> || std::is_same_v<K, std::string>)&&(
    (std::is_same_v<Compare, std::less<K>> || std::is_same_v<Compare, std::less<>> ||
     std::is_same_v<Compare, std::greater<K>> || std::is_same_v<Compare, std::greater<>> ||
     std::is_same_v<Compare, std::hash<K>> || std::is_same_v<Compare, std::equal_to<K>>)&&...);

template <class Map, class... Compare> struct map_codec {
    using key = typename Map::key_type;
    using mapped = typename Map::mapped_type;
    using parts = std::conditional_t<are_plain_keys<key, Compare...>, made_of<Map, key, mapped>, void>;
    static constexpr bool owns = detail::owns<key> && detail::owns<mapped>;
    static constexpr const char *term_kind = "map";
    static int put(mesh_buf *buf, const Map &map) noexcept
    {
        if (map.size() > std::numeric_limits<std::uint32_t>::max())
            return MESH_ETOOBIG;
        int error = wire::put_map(buf, static_cast<std::uint32_t>(map.size()));
        for (auto at = map.begin(); error == MESH_OK && at != map.end(); ++at) {
            error = write_as<key>(buf, at->first);
            error = error != MESH_OK ? error : write_as<mapped>(buf, at->second);
        }
        return error;
    }
    static int get(mesh_reader *r, Map &out, reading *how = nullptr)
    {
        std::uint32_t pairs = 0;
        int error = mesh_read_map(r, &pairs);
        const bool is_keywords = error == MESH_ENOMATCH && begin_keywords(r, pairs, how);
        if (error != MESH_OK && !is_keywords)
            return error;
        out.clear();
        for (std::uint32_t i = 0; i < pairs; i++) {
            if (is_keywords && mesh_cpp_enter_keyword(r, why_of(how)) != MESH_OK)
                return MESH_ENOMATCH;
            const mesh_reader at_key = *r;
            scratch<key> k;
            scratch<mapped> v;
            error = read_key(r, k.value, how);
            error = error != MESH_OK ? error : read_as(r, v.value, how);
            if (error == MESH_OK && !out.emplace(std::move(k.value), std::move(v.value)).second)
                error = mesh_cpp_describe(why_of(how), MESH_ENOMATCH,
                                          ": duplicate key"); // distinct in the term, but not in C++
            if (error != MESH_OK)
                return mesh_cpp_describe_term(why_of(how), error, "[", &at_key, "]");
        }
        return is_keywords ? end_keywords(r, how) : MESH_OK;
    }
};

// ---- Arrays of numbers. Their loops keep the position in a register, and leave an unusual number to its codec ----

template <class T> constexpr bool is_number = (is_integer<T> || std::is_floating_point_v<T>)&&is_sound<T>;

// The elements of a std::array or a built-in one.
template <class T, std::size_t N> struct array_view {
    using value_type = T;
    const T *first;

    static constexpr std::size_t size() noexcept
    {
        return N;
    }
    const T *data() const noexcept
    {
        return first;
    }
    const T *begin() const noexcept
    {
        return first;
    }
    const T *end() const noexcept
    {
        return first + N;
    }
};

template <class List> constexpr bool is_number_array = false;
template <class T, class A> constexpr bool is_number_array<std::vector<T, A>> = is_number<T>;
template <class T, std::size_t N> constexpr bool is_number_array<array_view<T, N>> = is_number<T>;

template <class T> int put_numbers(mesh_buf *buf, const T *at, std::size_t count) noexcept
{
    const T *const end = at + count;
    int error = mesh_buf_reserve(buf, count * (is_integer<T> ? 2 : 9)); // the minimum size of the elements
    while (error == MESH_OK && at != end) {
        const std::size_t room = (buf->cap - buf->len) / wire::longest_number;
        const T *const stop = at + std::min(room, static_cast<std::size_t>(end - at));
        std::uint8_t *to = buf->data + buf->len, *next;
        for (; at != stop && (next = wire::store_number(to, static_cast<typename codec<T>::wide>(*at))); at++)
            to = next;
        buf->len = static_cast<std::size_t>(to - buf->data);
        if (at != end)
            error = codec<T>::put(buf, *at++);
    }
    return error;
}

// Reads a number in its usual encoding, and returns its end. Otherwise it returns null, and leaves `out` unchanged.
template <class T> const std::uint8_t *load_usual(const std::uint8_t *at, const std::uint8_t *end, T &out) noexcept
{
    std::conditional_t<is_integer<T>, std::int64_t, double> number{};
    const std::uint8_t *next = wire::load_number(at, end, number);
    return next != nullptr && codec<T>::holds(number) ? (out = static_cast<T>(number), next) : nullptr;
}

template <class T> [[gnu::noinline]] int read_numbers(mesh_reader *r, T *const first, std::uint32_t count, reading *how)
{
    const std::uint8_t *const end = r->end;
    for (T *out = first, *const last = first + count; out != last; out++) {
        const std::uint8_t *at = r->at, *next;
        // No number of this stretch can reach the end, which saves checking each.
        const std::ptrdiff_t safe = r->chars == 0 ? std::min((end - at) / wire::longest_number, last - out) : 0;
        for (T *const stop = out + safe; out != stop && (next = load_usual(at, at + wire::longest_number, *out)); out++)
            at = next;
        r->at = at;
        if (out == last)
            break;
        if (const int error = read_element(r, *out, static_cast<std::uint32_t>(out - first), how))
            return error;
    }
    return MESH_OK;
}

// ---- Lists ----

// The container may be the program's own, so its size is checked against its elements.
template <class List> int put_list(mesh_buf *buf, const List &list) noexcept
{
    if (list.size() > std::numeric_limits<std::uint32_t>::max())
        return MESH_ETOOBIG;
    auto left = static_cast<std::uint32_t>(list.size());
    int error = wire::put_list(buf, left);
    if constexpr (is_number_array<List>)
        error = error != MESH_OK ? error : put_numbers(buf, list.data(), std::exchange(left, 0));
    else
        for (auto at = list.begin(); error == MESH_OK && at != list.end(); ++at, left--)
            error = write_as<typename List::value_type>(buf, *at);
    return error != MESH_OK ? error : left != 0 ? MESH_EINVAL : wire::put_empty(buf);
}

template <class T> using capacity_of = decltype(std::declval<T &>().capacity());
template <class T> using key_type_of = typename T::key_type;
template <class T> using pop_front_of = decltype(std::declval<T &>().pop_front(), std::declval<T &>().pop_back());

// True if an element is read in its place, which saves moving it.
template <class List> constexpr bool is_read_in_place = false;
template <class T> constexpr bool is_read_in_place<std::vector<T>> = !std::is_same_v<T, bool>;

// The codec for sequences and sets.
template <class List, class T> struct list_codec {
    using parts = made_of<List, typename List::value_type>;
    static constexpr bool owns = detail::owns<T>;
    static constexpr const char *term_kind = "list";
    static int put(mesh_buf *buf, const List &list) noexcept
    {
        return put_list(buf, list);
    }
    static int get(mesh_reader *r, List &out, reading *how = nullptr)
    {
        constexpr bool is_set = is_detected<key_type_of, List>;
        std::uint32_t count = 0;
        mesh_reader members;
        bool is_map = false; // true if the term is a map whose keys are the elements
        if (const int error = mesh_read_list(r, &count)) {
            is_map = is_set && takes_elixir_values(how) &&
                     mesh_cpp_read_set(r, !is_from_client(how), &members, &count) == MESH_OK;
            if (!is_map)
                return error;
            r = &members;
        }
        out.clear();
        const int error = get_elements(r, out, count, is_map, how);
        return error != MESH_OK || is_map ? error : mesh_read_empty(r);
    }

  private:
    static int get_elements(mesh_reader *r, List &out, std::uint32_t count, [[maybe_unused]] bool is_map, reading *how)
    {
        // An element takes at least one byte, so the last of these fails if the count is higher.
        const std::size_t most = std::min<std::size_t>(count, static_cast<std::size_t>(r->end - r->at) + 1);
        if constexpr (is_number_array<List>) {
            out.resize(most);
            return read_numbers(r, out.data(), static_cast<std::uint32_t>(most), how);
        } else {
            if constexpr (is_detected<capacity_of, List>)
                out.reserve(most);
            int error = MESH_OK;
            for (std::uint32_t i = 0; error == MESH_OK && i < count; i++)
                error = get_element(r, out, i, is_map, how);
            return error;
        }
    }
    static int get_element(mesh_reader *r, List &out, std::uint32_t i, [[maybe_unused]] bool is_map, reading *how)
    {
        if constexpr (is_read_in_place<List>) {
            return read_element(r, out.emplace_back(), i, how);
        } else {
            scratch<T> element;
            if (const int error = read_element(r, element.value, i, how))
                return error;
            if (is_map)
                mesh_read_skip(r);
            if constexpr (is_detected<key_type_of, List>)
                out.insert(out.end(), std::move(element.value));
            else
                out.push_back(std::move(element.value));
            return out.size() != i ? MESH_OK
                                   : mesh_cpp_describe(why_of(how), MESH_ENOMATCH, "[%u]: duplicate element", i);
        }
    }
};

template <template <class...> class List, class T, class A>
struct default_codec<List<T, A>, std::enable_if_t<std::is_same_v<typename List<T, A>::allocator_type, A> &&
                                                  is_detected<pop_front_of, List<T, A>> && is_writable<T>>>
    : list_codec<List<T, A>, T> {
};

template <template <class...> class Set, class T, class A, class B, class... More>
struct default_codec<Set<T, A, B, More...>,
                     std::enable_if_t<std::is_same_v<typename Set<T, A, B, More...>::key_type,
                                                     typename Set<T, A, B, More...>::value_type> &&
                                      is_writable<T>>> : list_codec<Set<T, A, B, More...>, T> {
};

// ---- Arrays of a fixed length ----

template <class Array, class T, std::size_t N> struct array_codec {
    using parts = made_of<Array, T>;
    static constexpr bool owns = detail::owns<T>;
    static constexpr const char *term_kind = "list";
    static int put(mesh_buf *buf, const Array &list) noexcept
    {
        return put_list(buf, array_view<T, N>{std::data(list)});
    }
    static int get(mesh_reader *r, Array &out, reading *how = nullptr)
    {
        std::uint32_t count = 0;
        int error = mesh_read_list(r, &count);
        if (error == MESH_OK && count != N && (count > N || !is_saved(how)))
            return wrong_length(how, N, count);
        if constexpr (is_number<T>)
            error = error != MESH_OK ? error : read_numbers(r, std::data(out), count, how);
        else
            for (std::uint32_t i = 0; error == MESH_OK && i < count; i++)
                error = read_element(r, out[i], i, how);
        return error != MESH_OK ? error : mesh_read_empty(r);
    }
};

// is_writable would take an element that is an array for a pointer.
template <class T> using if_element = std::enable_if_t<std::is_array_v<T> ? is_detected<put_of, T> : is_writable<T>>;
template <class T, std::size_t N>
struct default_codec<std::array<T, N>, if_element<T>> : array_codec<std::array<T, N>, T, N> {
};
template <class T, std::size_t N> struct default_codec<T[N], if_element<T>> : array_codec<T[N], T, N> {
};

// Copies a string into an array, whose remainder it zeroes. Returns false if the string is too long or has a NUL.
template <std::size_t N> bool store_chars(char (&out)[N], std::string_view text) noexcept
{
    if (text.size() >= N || text.find('\0') != text.npos)
        return false;
    std::fill(std::copy(text.begin(), text.end(), out), out + N, '\0');
    return true;
}

// Returns the string in an array, or all its bytes if it lacks a NUL.
template <std::size_t N> std::string_view chars_of(const char (&text)[N]) noexcept
{
    return {text, static_cast<std::size_t>(std::find(text, text + N, '\0') - text)};
}

template <std::size_t N> struct default_codec<char[N]> {
    using parts = made_of<char[N]>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "string";
    static int put(mesh_buf *buf, const char (&value)[N]) noexcept
    {
        const std::string_view text = chars_of(value);
        return text.size() < N ? codec<std::string_view>::put(buf, text) : MESH_EINVAL;
    }
    static int get(mesh_reader *r, char (&out)[N], reading *how = nullptr) noexcept
    {
        std::string_view text;
        const int error = codec<std::string_view>::get(r, text);
        if (error != MESH_OK || store_chars(out, text))
            return error;
        return text.size() < N
                   ? mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ": the string contains a NUL")
                   : mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ": the string has %zu bytes, and at most %zu fit",
                                       text.size(), N - 1);
    }
};

} // namespace detail

template <class... T> struct codec<std::tuple<T...>> : detail::tuple_codec<std::tuple<T...>, T...> {
};
template <class A, class B> struct codec<std::pair<A, B>> : detail::tuple_codec<std::pair<A, B>, A, B> {
};
template <class K, class V, class C, class A>
struct codec<std::map<K, V, C, A>> : detail::map_codec<std::map<K, V, C, A>, C> {
};
template <class K, class V, class H, class E, class A>
struct codec<std::unordered_map<K, V, H, E, A>> : detail::map_codec<std::unordered_map<K, V, H, E, A>, H, E> {
};
template <class T, class A> struct codec<std::vector<T, A>> : detail::list_codec<std::vector<T, A>, T> {
};

} // namespace mesh

#endif
