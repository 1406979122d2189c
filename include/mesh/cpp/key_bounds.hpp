// The arguments of a table's lookups and ranges, which may have another type than its key. Internal.
//
// C++ would convert 2.5 to the key 2, and -1 to the highest unsigned key, so that erase(before(-1)) would delete every
// row. A place keeps what the conversion loses: it is a key, or the gap just below or above one.
#ifndef MESH_CPP_KEY_BOUNDS_HPP
#define MESH_CPP_KEY_BOUNDS_HPP

#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/key.hpp>

namespace mesh
{

namespace detail
{

template <class T> constexpr bool is_key_number = is_integer<T> || std::is_floating_point_v<T>;
template <class T> constexpr bool is_key_time = false;
template <class Rep, class Period> constexpr bool is_key_time<std::chrono::duration<Rep, Period>> = is_key_number<Rep>;
template <class Clock, class D> constexpr bool is_key_time<std::chrono::time_point<Clock, D>> = is_key_time<D>;
template <class T> constexpr bool is_key_tuple = false;
template <class... E> constexpr bool is_key_tuple<std::tuple<E...>> = sizeof...(E) > 0;
template <class A, class B> constexpr bool is_key_tuple<std::pair<A, B>> = true;

template <class K, bool = is_key_tuple<K>> struct place;

// The type of a parameter that is compared with keys of the type K.
template <class K>
using sought = std::conditional_t<is_key_number<K> || is_key_time<K> || is_key_tuple<K>, place<K>, K>;

// ---- Numbers and times ----

// Where a value lies among the values of T.
template <class T> struct nearest {
    T key;        // a value of T such that no other lies between it and the given value
    int side = 0; // the sign of value - key
    // The key that a lookup uses, if any. Apart from an equal one, that is the key under which `put` saves a rounded
    // float, or an unsigned hash in a signed key of its size.
    bool is_named = true;
    T named = key;

    template <class U> nearest<U> as() const
    {
        return {U(key), side, is_named, U(named)};
    }
};

template <class T> nearest<T> beyond(bool is_above) noexcept
{
    return {is_above ? std::numeric_limits<T>::max() : std::numeric_limits<T>::lowest(), is_above ? 1 : -1, false};
}

// Throws MESH_EINVAL for NaN. A long double holds every integer of 64 bits.
template <class T, class B> nearest<T> nearest_number(B number)
{
    if constexpr (std::is_same_v<T, B>) {
        return {number};
    } else if constexpr (std::is_integral_v<T> && std::is_integral_v<B>) {
        T key = 0;
        if (!__builtin_add_overflow(+number, 0, &key))
            return {key};
        const nearest<T> end = beyond<T>(+number > 0);
        return {end.key, end.side, std::is_signed_v<T> && sizeof(T) == sizeof(B), key};
    } else {
        using wide = long double;
        const auto exact = static_cast<wide>(number);
        check(std::isnan(exact) ? MESH_EINVAL : MESH_OK, "encoding a key");
        if (exact < static_cast<wide>(std::numeric_limits<T>::lowest()) ||
            exact > static_cast<wide>(std::numeric_limits<T>::max()))
            return beyond<T>(exact > 0);
        const auto key = static_cast<T>(exact);
        const int side = (exact > static_cast<wide>(key)) - (exact < static_cast<wide>(key));
        return {key, side, side == 0 || std::is_floating_point_v<T>};
    }
}

// std::chrono converts to an integer count only from a multiple of its unit, so the one loss is an overflow.
template <class D, class Rep, class Period> nearest<D> nearest_time(std::chrono::duration<Rep, Period> length)
{
    using rep = typename D::rep;
    if constexpr (std::is_floating_point_v<rep>) {
        const std::chrono::duration<std::common_type_t<rep, Rep>, typename D::period> converted = length;
        return nearest_number<rep>(converted.count()).template as<D>();
    } else {
        rep count = 0;
        if (__builtin_mul_overflow(length.count(), std::ratio_divide<Period, typename D::period>::num, &count))
            return beyond<rep>(length.count() > 0).template as<D>();
        return {D(count)};
    }
}

template <class T, class Clock, class D> nearest<T> nearest_time(std::chrono::time_point<Clock, D> time)
{
    return nearest_time<typename T::duration>(time.time_since_epoch()).template as<T>();
}

template <class K> K implicitly(K key)
{
    return key;
}

template <class B> constexpr bool is_plain_bound = std::is_arithmetic_v<B> || std::is_enum_v<B> || is_key_time<B>;

template <class K> struct place<K, false> {
    place(K key = K()) : at{key}
    {
    }
    // The argument is passed by value, because a static constant may have no address.
    template <class B, std::enable_if_t<is_plain_bound<B> && std::is_convertible_v<B, K>, int> = 0>
    place(B bound) : at(locate(bound))
    {
    }
    template <class B, std::enable_if_t<!is_plain_bound<std::decay_t<B>> && std::is_convertible_v<B, K>, int> = 0>
    place(B &&other) : at{detail::implicitly<K>(std::forward<B>(other))}
    {
    }
    template <class B> static nearest<K> locate(B bound)
    {
        if constexpr (is_key_time<B>)
            return detail::nearest_time<K>(bound);
        else if constexpr (std::is_enum_v<B>)
            return nearest_number<K>(static_cast<std::underlying_type_t<B>>(bound));
        else
            return nearest_number<K>(bound);
    }

    nearest<K> at;
};

// ---- Tuples ----

// Return the key that a lookup uses, whether there is one, and whether the argument equals it.
template <class K> const K &named_key(const K &key) noexcept
{
    return key;
}
template <class K> const K &named_key(const place<K> &of) noexcept
{
    return of.at.named;
}
template <class K> bool names_key(const K &) noexcept
{
    return true;
}
template <class K> bool names_key(const place<K> &of) noexcept
{
    return of.at.is_named;
}
template <class K> bool is_exact(const K &) noexcept
{
    return true;
}
template <class K> bool is_exact(const place<K> &of) noexcept
{
    return of.at.side == 0;
}

// Turns the bytes of a key, or of a tuple's first elements, into those of the gap below or above all keys that begin
// with them. No element begins with the byte 0xff.
[[gnu::noinline]] inline void move_to_gap(std::string &position, int side)
{
    if (side > 0) {
        position += '\xff';
    } else if (side < 0) {
        position.erase(position.find_last_not_of('\0') + 1);
        position.back() = static_cast<char>(position.back() - 1);
        position.resize(MESH_TABLE_KEY_MAX + 1, '\xff');
    }
}

// Append an element to the position of a tuple. They return its side; unless that is 0, no later element matters.
template <class E> int append_element(std::string &position, const E &element)
{
    buffer alone, encoded;
    check(mesh_put_tuple(&alone, 1), "encoding a key");
    check(detail::is_finite_key(element) ? codec<E>::put(&alone, element) : MESH_EINVAL, "encoding a key");
    check(mesh_key_for_lookup(alone.view(), &encoded), "encoding a key");
    position += view_of(mesh_buf_bytes(&encoded)).substr(1);
    return 0;
}
template <class E> int append_element(std::string &position, const place<E> &element)
{
    if constexpr (!is_key_tuple<E>)
        detail::append_element(position, element.at.key);
    else if (element.at.side == 0)
        detail::append_element(position, element.at.named);
    else
        position += element.at.stem;
    return element.at.side;
}

template <template <class...> class Tuple, class... E> struct place<Tuple<E...>, true> {
    using K = Tuple<E...>;

    place() : at{K(), true, 0, {}}
    {
    }
    place(const sought<E> &...each) : at{K(detail::named_key(each)...), (detail::names_key(each) && ...), 0, {}}
    {
        if constexpr (std::is_base_of_v<tuple_codec<K, E...>, codec<K>>) {
            if (!(detail::is_exact(each) && ...)) {
                at.stem = key_bytes(std::tuple<>());
                static_cast<void>((((at.side = detail::append_element(at.stem, each)) == 0) && ...));
            }
        }
    }
    template <class B, class = std::enable_if_t<std::is_convertible_v<B, K>>>
    place(B &&other) : at(locate(std::forward<B>(other), std::index_sequence_for<E...>()))
    {
    }

    struct location {
        K named;
        bool is_named;
        int side;
        std::string stem; // unless side is 0: the bytes up to the end of the first element that is not exact
    } at;

  private:
    template <class B, std::size_t... I> static location locate(B &&other, std::index_sequence<I...>)
    {
        if constexpr (sizeof...(E) == 1 && (std::is_convertible_v<B, E> && ...))
            return place(static_cast<const sought<E> &>(detail::implicitly<sought<E>>(std::forward<B>(other)))...).at;
        else if constexpr (is_key_tuple<std::decay_t<B>> && !std::is_same_v<std::decay_t<B>, K>)
            return place(std::get<I>(other)...).at;
        else
            return {detail::implicitly<K>(std::forward<B>(other)), true, 0, {}};
    }
};

// ---- Bytes ----

// Returns the bytes that sort among the keys as the argument does. Those of a gap equal no key.
template <class K> std::string position_of(const K &key)
{
    return detail::key_bytes(key);
}
template <class K> std::string position_of(const place<K> &of)
{
    std::string position;
    if constexpr (is_key_tuple<K>)
        position = of.at.side == 0 ? detail::key_bytes(of.at.named) : of.at.stem;
    else
        position = detail::key_bytes(of.at.key);
    move_to_gap(position, of.at.side);
    return position;
}

// Returns the bytes of the key that the argument names, or bytes that are too long for any key.
template <class S> std::string lookup_of(const S &key)
{
    return detail::names_key(key) ? detail::key_bytes(detail::named_key(key))
                                  : std::string(MESH_TABLE_KEY_MAX + 1, '\xff');
}

// A part of a prefix may also convert explicitly, such as a std::string_view to a std::string.
template <class E, class P> sought<E> prefix_part(const P &part)
{
    if constexpr (std::is_convertible_v<const P &, E>)
        return part;
    else
        return E(part);
}

// Like lookup_of, for the first elements of the tuple or pair K.
template <class K, class... P, std::size_t... I> std::string prefix_of(std::index_sequence<I...>, const P &...parts)
{
    static_assert(sizeof...(P) <= std::tuple_size_v<K>, "a prefix has at most as many elements as the key");
    using leading = sought<std::tuple<std::tuple_element_t<I, K>...>>;
    if constexpr ((std::is_constructible_v<std::tuple_element_t<I, K>, const P &> && ...))
        return detail::lookup_of(leading(detail::prefix_part<std::tuple_element_t<I, K>>(parts)...));
    else
        return detail::lookup_of(leading(parts...));
}

} // namespace detail

} // namespace mesh

#endif
