// Keys of tables and values of tags in C++: conversion to bytes that sort like the values (mesh/table.h).
//
// A key is a finite number, a bool, a string, an enum (which sorts by name), a std::chrono type, or a pair or tuple of
// keys. For another type whose codec writes one of these, specialize mesh::is_key.
#ifndef MESH_CPP_KEY_HPP
#define MESH_CPP_KEY_HPP

#include <chrono>

#include <mesh/cpp/codec.hpp>
#include <mesh/table.h>

namespace mesh
{

template <class K>
struct is_key : std::bool_constant<std::is_arithmetic_v<K> || std::is_enum_v<K> || std::is_same_v<K, kept_atom> ||
                                   std::is_convertible_v<const K &, std::string_view>> {
};
template <class... K> struct is_key<std::tuple<K...>> : std::conjunction<is_key<K>...> {
};
template <class A, class B> struct is_key<std::pair<A, B>> : std::conjunction<is_key<A>, is_key<B>> {
};
template <class Rep, class Period> struct is_key<std::chrono::duration<Rep, Period>> : std::true_type {
};
template <class Clock, class Duration> struct is_key<std::chrono::time_point<Clock, Duration>> : std::true_type {
};

namespace detail
{

// Whether a key has only finite numbers. The terms of the others are atoms, which would not sort by value.
template <class K> bool is_finite_key(const K &key) noexcept;
template <class Rep, class Period> bool is_finite_key(const std::chrono::duration<Rep, Period> &key) noexcept
{
    return detail::is_finite_key(key.count());
}
template <class Clock, class D> bool is_finite_key(const std::chrono::time_point<Clock, D> &key) noexcept
{
    return detail::is_finite_key(key.time_since_epoch());
}
template <class A, class B> bool is_finite_key(const std::pair<A, B> &key) noexcept;
template <class... K> bool is_finite_key(const std::tuple<K...> &key) noexcept
{
    return std::apply([](const K &...part) { return (detail::is_finite_key(part) && ...); }, key);
}
template <class A, class B> bool is_finite_key(const std::pair<A, B> &key) noexcept
{
    return detail::is_finite_key(key.first) && detail::is_finite_key(key.second);
}
template <class K> bool is_finite_key([[maybe_unused]] const K &key) noexcept
{
    if constexpr (std::is_floating_point_v<K>)
        return wire::is_finite(static_cast<double>(key));
    else
        return true;
}

// By default the result may be too long for a key, and then finds nothing.
template <class K>
std::string key_bytes(const K &key, [[maybe_unused]] int (*encode)(mesh_term, mesh_buf *) = mesh_key_for_lookup)
{
    static_assert(is_key<K>::value, "a key is a number, a string, an enum, a time, or a tuple of these");
    if constexpr (std::is_convertible_v<const K &, std::string_view>) {
        return std::string(std::string_view(key));
    } else if constexpr (detail::is_integer<K> && std::is_signed_v<K>) {
        return std::string(detail::view_of(mesh_key_int(key)));
    } else if constexpr (detail::is_integer<K>) {
        return std::string(detail::view_of(mesh_key_uint(key)));
    } else {
        const detail::message_of<K> encoded(key);
        buffer out;
        check(detail::is_finite_key(key) ? encoded.error() : MESH_EINVAL, "encoding a key");
        check(encode(encoded.view(), &out), "encoding a key");
        return std::string(detail::view_of(mesh_buf_bytes(&out)));
    }
}

} // namespace detail

// Returns the bytes of a key. Throws the errors of mesh_key_from_term.
template <class K> std::string encode_key(const K &key)
{
    return detail::key_bytes(key, mesh_key_from_term);
}

// Returns the key that has these bytes. Throws MESH_ENOMATCH if they are the key of another type.
template <class K> K decode_key(std::string_view key)
{
    if constexpr (std::is_same_v<K, std::string>) {
        return K(key);
    } else {
        static_assert(codec<K>::owns, "a key that is read needs a type without views, such as std::string");
        buffer decoded;
        check(mesh_key_to_term(detail::bytes_of(key), &decoded), "reading a key");
        return term(decoded.view()).as<K>();
    }
}

} // namespace mesh

#endif
