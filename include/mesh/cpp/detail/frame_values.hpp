// The form of each C++ type in a frame (frame.hpp). Internal.
//
// A form has three functions. `sign` appends the type to a signature, `put` appends a value, and `get` reads one from a
// valid frame. If put or get returns false, the message or reply is a term instead, so only codecs report errors.
//
// Only a sound type has a form, since the library's codecs are known to read what they write. A sound type without a
// native form, such as a map, a set or a variant, is embedded as its term.
#ifndef MESH_CPP_DETAIL_FRAME_VALUES_HPP
#define MESH_CPP_DETAIL_FRAME_VALUES_HPP

#include <mesh/cpp/choices.hpp>
#include <mesh/cpp/detail/frame.hpp>
#include <mesh/cpp/durations.hpp>
#include <mesh/cpp/fields.hpp>

namespace mesh
{

namespace detail
{

// Writes a signature at compile time, or only measures it if `text` is null.
struct signer {
    char *text;
    std::size_t len;

    constexpr void add(char letter) noexcept
    {
        if (text != nullptr)
            text[len] = letter;
        len++;
    }
    // The library refuses a signature with a control character.
    constexpr void add_name(const char *name) noexcept
    {
        add('\'');
        for (; *name != '\0'; name++)
            add(*name != '\'' ? *name : '\n');
        add('\'');
    }
    constexpr void add_number(std::size_t number) noexcept
    {
        if (number >= 10)
            add_number(number / 10);
        add(static_cast<char>('0' + number % 10));
    }
    constexpr bool is_too_long() const noexcept
    {
        return len > MESH_CPP_SIGNATURE_MAX_BYTES;
    }
};

using frame_cursor = const std::uint8_t *;

// Appends `size` bytes, and returns their address, or null.
inline std::uint8_t *extend(mesh_buf *buf, std::size_t size) noexcept
{
    if (__builtin_expect(!wire::has_room(buf, size), 0) && mesh_buf_reserve(buf, size) != MESH_OK)
        return nullptr;
    buf->len += size;
    return buf->data + buf->len - size;
}

// Writes the head of a frame to a buffer that is empty and has no allocation.
inline bool begin_frame(buffer &out, std::uint32_t head) noexcept
{
    std::memcpy(out.local, &head, sizeof head);
    out.len = sizeof head;
    return true;
}

// ---- Scalars ----

template <class T> struct number_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add(std::is_same_v<T, bool> ? '?'
                : std::is_floating_point_v<T>
                    ? (sizeof(T) == sizeof(float) ? 'f' : 'd')
                    : (std::is_signed_v<T> ? "csil" : "CSIL")[__builtin_ctz(unsigned{sizeof(T)})]);
    }
    static bool put(mesh_buf *buf, T number) noexcept
    {
        std::uint8_t *to = extend(buf, sizeof number);
        return to != nullptr && (std::memcpy(to, &number, sizeof number), true);
    }
    static bool get(frame_cursor &at, T &out) noexcept
    {
        out = wire::load<T>(at);
        at += sizeof out;
        return true;
    }
};

inline bool put_count(mesh_buf *buf, std::size_t count) noexcept
{
    return count <= MESH_BUF_MAX_BYTES && number_form<std::uint32_t>::put(buf, static_cast<std::uint32_t>(count));
}

inline std::uint32_t take_count(frame_cursor &at) noexcept
{
    at += sizeof(std::uint32_t);
    return wire::load<std::uint32_t>(at - sizeof(std::uint32_t));
}

struct binary_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('b');
    }
    static bool put(mesh_buf *buf, std::string_view text) noexcept
    {
        const auto len = static_cast<std::uint32_t>(text.size());
        std::uint8_t *to = text.size() <= MESH_BUF_MAX_BYTES ? extend(buf, sizeof len + text.size() + 1) : nullptr;
        if (to == nullptr)
            return false;
        std::memcpy(to, &len, sizeof len);
        to[sizeof len + len] = '\0';
        if (len > 0)
            std::memcpy(to + sizeof len, text.data(), len);
        return true;
    }
    static bool put(mesh_buf *buf, const char *text) noexcept
    {
        return put(buf, view_of(mesh_str(text)));
    }
    template <class T> static bool get(frame_cursor &at, T &out)
    {
        const std::uint32_t len = take_count(at);
        const std::string_view text(reinterpret_cast<const char *>(at), len);
        if constexpr (std::is_same_v<T, std::string>)
            assign(out, text);
        else
            out = text;
        at += len + 1;
        return true;
    }
};

template <std::size_t N> struct chars_form : binary_form {
    static bool put(mesh_buf *buf, const char (&value)[N]) noexcept
    {
        const std::string_view text = chars_of(value);
        return text.size() < N && binary_form::put(buf, text);
    }
    static bool get(frame_cursor &at, char (&out)[N]) noexcept
    {
        std::string_view text;
        return binary_form::get(at, text) && store_chars(out, text);
    }
};

template <class T> struct enum_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('e');
        out.add('(');
        for (std::size_t i = 0; i < values_of<T>::count; i++)
            out.add_name(saved_values<T>::value[i]);
        out.add(')');
    }
    static bool put(mesh_buf *buf, T value) noexcept
    {
        for (std::size_t i = 0; i < values_of<T>::count; i++)
            if (enumerated<T>::values[i] == value)
                return put_count(buf, i);
        return false;
    }
    static bool get(frame_cursor &at, T &out) noexcept
    {
        out = enumerated<T>::values[take_count(at)];
        return true;
    }
    static constexpr bool has_nil() noexcept
    {
        for (std::size_t i = 0; i < values_of<T>::count; i++)
            if (same_name(saved_values<T>::value[i], "nil"))
                return true;
        return false;
    }
};

template <class T> struct embedded_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('t');
    }
    static bool put(mesh_buf *buf, const T &value) noexcept
    {
        const std::size_t first = buf->len + sizeof(std::uint32_t);
        if (!put_count(buf, 0) || write_as<T>(buf, value) != MESH_OK)
            return false;
        const auto len = static_cast<std::uint32_t>(buf->len - first);
        std::memcpy(buf->data + first - sizeof len, &len, sizeof len);
        return number_form<std::uint8_t>::put(buf, 0);
    }
    static bool get(frame_cursor &at, T &out)
    {
        const std::uint32_t len = take_count(at);
        mesh_reader r = mesh_reader_of(mesh_term{at, len, nullptr});
        at += len + 1;
        return read_as(&r, out, nullptr) == MESH_OK;
    }
};

// ---- Choosing the form ----

template <class T> constexpr auto choose_form() noexcept;
template <class T> using form_of = decltype(choose_form<T>());

template <class T> constexpr bool is_embedded = std::is_same_v<form_of<T>, embedded_form<T>>;

// True if the term of a T is never nil, which an optional would have to mark.
template <class T> constexpr bool is_never_nil() noexcept
{
    if constexpr (std::is_same_v<form_of<T>, enum_form<T>>)
        return !enum_form<T>::has_nil();
    else
        return !is_embedded<T> && !is_optional<T>;
}

// ---- Compound types ----

// The term of a duration is a number of milliseconds, or else {count, unit}.
template <class Rep, class Period> struct duration_form {
    static constexpr bool is_bare = std::is_same_v<typename Period::type, std::milli>;
    static constexpr const char *unit() noexcept
    {
        for (const time_unit &named : time_units)
            if (named.is({Period::num, Period::den, nullptr}))
                return named.name;
        return "";
    }
    static constexpr void sign(signer &out) noexcept
    {
        if (is_bare)
            return number_form<Rep>::sign(out);
        out.add('(');
        number_form<Rep>::sign(out);
        out.add('e');
        out.add('(');
        out.add_name(unit());
        out.add(')');
        out.add(')');
    }
    static bool put(mesh_buf *buf, std::chrono::duration<Rep, Period> length) noexcept
    {
        return number_form<Rep>::put(buf, length.count()) && (is_bare || put_count(buf, 0));
    }
    static bool get(frame_cursor &at, std::chrono::duration<Rep, Period> &out) noexcept
    {
        out = std::chrono::duration<Rep, Period>(wire::load<Rep>(at));
        at += sizeof(Rep) + (is_bare ? 0 : sizeof(std::uint32_t));
        return true;
    }
};

template <class T, class Since = form_of<typename T::duration>> struct time_form : Since {
    static bool put(mesh_buf *buf, T time) noexcept
    {
        return Since::put(buf, time.time_since_epoch());
    }
    static bool get(frame_cursor &at, T &out)
    {
        typename T::duration since{};
        const bool fits = Since::get(at, since);
        out = T(since);
        return fits;
    }
};

template <class T> struct optional_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('o');
        form_of<T>::sign(out);
    }
    static bool put(mesh_buf *buf, const std::optional<T> &value) noexcept
    {
        return number_form<bool>::put(buf, value.has_value()) && (!value || form_of<T>::put(buf, *value));
    }
    static bool get(frame_cursor &at, std::optional<T> &out)
    {
        return *at++ != 0 ? form_of<T>::get(at, out.emplace()) : (out.reset(), true);
    }
};

template <class... T> constexpr void sign_tuple(signer &out) noexcept
{
    out.add('(');
    ((out.is_too_long() ? void() : form_of<T>::sign(out)), ...);
    out.add(')');
}

template <class Tuple, class... T> struct tuple_form {
    static constexpr void sign(signer &out) noexcept
    {
        sign_tuple<T...>(out);
    }
    static bool put([[maybe_unused]] mesh_buf *buf, const Tuple &value) noexcept
    {
        return std::apply([&](const T &...each) { return (form_of<T>::put(buf, each) && ...); }, value);
    }
    static bool get([[maybe_unused]] frame_cursor &at, Tuple &out)
    {
        return std::apply([&](T &...each) { return (form_of<T>::get(at, each) && ...); }, out);
    }
};

// The container may be the program's own, so its size is checked against its elements.
template <class List> bool put_elements(mesh_buf *buf, const List &list) noexcept
{
    using element = typename List::value_type;
    std::size_t left = list.size();
    if constexpr (is_number_array<List>) {
        return mesh_buf_append(buf, list.data(), left * sizeof(element)) == MESH_OK;
    } else {
        for (auto at = list.begin(); at != list.end(); ++at, left--)
            if (!form_of<element>::put(buf, *at))
                return false;
        return left == 0;
    }
}

template <class T> bool take_numbers(frame_cursor &at, T *out, std::size_t count) noexcept
{
    if (count > 0)
        std::memcpy(out, at, count * sizeof(T));
    at += count * sizeof(T);
    return true;
}

template <class List, class T> struct list_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('[');
        form_of<T>::sign(out);
        out.add(']');
    }
    static bool put(mesh_buf *buf, const List &list) noexcept
    {
        return put_count(buf, list.size()) && put_elements(buf, list);
    }
    static bool get(frame_cursor &at, List &out)
    {
        std::uint32_t count = take_count(at);
        out.clear();
        if constexpr (is_number_array<List>) {
            out.resize(count);
            return take_numbers(at, out.data(), count);
        } else {
            if constexpr (is_detected<capacity_of, List>)
                out.reserve(count);
            while (count > 0 && get_element(at, out))
                count--;
            return count == 0;
        }
    }

  private:
    static bool get_element(frame_cursor &at, List &out)
    {
        if constexpr (is_read_in_place<List>) {
            return form_of<T>::get(at, out.emplace_back());
        } else {
            const std::size_t before = out.size();
            scratch<T> element;
            return form_of<T>::get(at, element.value) &&
                   (out.push_back(std::move(element.value)), out.size() != before);
        }
    }
};

template <class Array, class T, std::size_t N> struct array_form {
    static constexpr void sign(signer &out) noexcept
    {
        out.add('*');
        out.add_number(N);
        form_of<T>::sign(out);
    }
    static bool put(mesh_buf *buf, const Array &list) noexcept
    {
        return put_elements(buf, array_view<T, N>{std::data(list)});
    }
    static bool get(frame_cursor &at, Array &out)
    {
        if constexpr (is_number<T>) {
            return take_numbers(at, std::data(out), N);
        } else {
            for (T &element : out)
                if (!form_of<T>::get(at, element))
                    return false;
            return true;
        }
    }
};

template <class T, class... Members> struct struct_form {
    static constexpr void sign(signer &out) noexcept
    {
        [[maybe_unused]] const char *const *name = saved_names<T, field_labels<T>>::value;
        out.add('{');
        ((out.is_too_long() ? void() : (out.add_name(*name++), form_of<type_of<Members>>::sign(out))), ...);
        out.add('}');
    }
    static bool put([[maybe_unused]] mesh_buf *buf, [[maybe_unused]] const T &object) noexcept
    {
        return (form_of<type_of<Members>>::put(buf, object.*Members::value) && ...);
    }
    static bool get([[maybe_unused]] frame_cursor &at, [[maybe_unused]] T &out)
    {
        return (form_of<type_of<Members>>::get(at, out.*Members::value) && ...);
    }
};

// ---- The form of a sound type, by the base class of its codec ----

template <class T> embedded_form<T> form_by_codec(const void *);
template <class T, class Content, class = std::enable_if_t<is_never_nil<Content>()>>
optional_form<Content> form_by_codec(const codec<std::optional<Content>> *);
template <class T, class... Elements> tuple_form<T, Elements...> form_by_codec(const tuple_codec<T, Elements...> *);
template <class T, class Element, class = std::enable_if_t<!is_detected<key_type_of, T>>>
list_form<T, Element> form_by_codec(const list_codec<T, Element> *);
template <class T, class Element, std::size_t N, class = std::enable_if_t<(N > 0)>>
array_form<T, Element, N> form_by_codec(const array_codec<T, Element, N> *);
template <class T, std::size_t N> chars_form<N> form_by_codec(const default_codec<char[N]> *);
template <class T, class Rep, class Period,
          class = std::enable_if_t<is_number<Rep> && * duration_form<Rep, Period>::unit() != '\0'>>
duration_form<Rep, Period> form_by_codec(const default_codec<std::chrono::duration<Rep, Period>> *);
template <class T, class Clock, class Since, class = std::enable_if_t<!is_embedded<Since>>>
time_form<T> form_by_codec(const default_codec<std::chrono::time_point<Clock, Since>> *);

// upgrade_fields needs the term, and a table is no field.
template <class T, class... Members>
std::conditional_t<!is_detected<upgrade_name, T> && !has_name<T, upgrade_name>() &&
                       ((is_field<type_of<Members>> && is_savable<type_of<Members>>)&&...),
                   struct_form<T, Members...>, embedded_form<T>>
    form_by_fields(members<Members...>);

template <class T>
constexpr bool is_text = std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view> ||
                         std::is_same_v<T, bytes> || std::is_same_v<T, const char *>;

template <class T> constexpr auto choose_form() noexcept
{
    if constexpr (std::is_arithmetic_v<T>)
        return number_form<T>();
    else if constexpr (is_text<T>)
        return binary_form();
    else if constexpr (is_detected<fields_of, T> && std::is_base_of_v<default_codec<T>, codec<T>>)
        return decltype(form_by_fields<T>(fields_of<T>{}))();
    else if constexpr (is_detected<values_of, T> && std::is_base_of_v<default_codec<T>, codec<T>>)
        return enum_form<T>();
    else
        return decltype(form_by_codec<T>(static_cast<const codec<T> *>(nullptr)))();
}

// ---- Methods ----

template <class... P> constexpr bool are_framed = wire::is_little_endian && (is_sound<P> && ...);

// A result that is only an embedded term would gain nothing.
template <class R> constexpr bool is_framed_result() noexcept
{
    if constexpr (std::is_void_v<R> || !(are_framed<R> || (are_framed<> && is_text<R>)))
        return false;
    else
        return !is_embedded<R>;
}

// Appends the signature of a method, after its name.
template <class R, class... P> constexpr std::size_t sign_method(signer out) noexcept
{
    sign_tuple<P...>(out);
    if constexpr (is_framed_result<R>())
        form_of<R>::sign(out);
    return out.len;
}

template <class R, class... P> struct MESH_HIDDEN_ method_signature {
    struct letters {
        char text[sign_method<R, P...>({nullptr, 0}) + 1];
    };
    static constexpr letters written() noexcept
    {
        letters made{};
        sign_method<R, P...>({made.text, 0});
        return made;
    }
    static constexpr letters value = written();
};

} // namespace detail

} // namespace mesh

#endif
