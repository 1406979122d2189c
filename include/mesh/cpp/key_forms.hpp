// Recognizes saved keys that another type has written. Internal.
//
// Codecs convert as they read: 3 is read as 3.0, and 1500 ms as nanoseconds. Tables compare bytes, so no lookup or
// range finds such a key by the value that it decodes to.
#ifndef MESH_CPP_KEY_FORMS_HPP
#define MESH_CPP_KEY_FORMS_HPP

#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/key.hpp>

namespace mesh
{

namespace detail
{

template <class K> std::optional<K> try_decode_key(std::string_view saved)
{
    try {
        return decode_key<K>(saved);
    } catch (const error &e) {
        if (e.number() != MESH_ENOMATCH)
            throw;
        return std::nullopt;
    }
}

// Returns whether a key that was decoded from these bytes has them as its encoding.
template <class K> bool encodes_back([[maybe_unused]] const K &key, [[maybe_unused]] std::string_view saved)
{
    if constexpr (is_integer<K> || std::is_same_v<K, std::string> || !is_writable<K>)
        return true;
    else
        return detail::key_bytes(key) == saved;
}

inline bool skip_if(mesh_reader *r, mesh_type type) noexcept
{
    return mesh_read_type(r) == type && mesh_read_skip(r) == MESH_OK;
}

[[gnu::noinline]] inline bool are_same_key(mesh_term a, mesh_term b) noexcept
{
    buffer of_a, of_b;
    return mesh_key_for_lookup(a, &of_a) == MESH_OK && mesh_key_for_lookup(b, &of_b) == MESH_OK &&
           view_of(mesh_buf_bytes(&of_a)) == view_of(mesh_buf_bytes(&of_b));
}

// Reads one term of a key, and returns whether K encodes its values in that way. The second argument is K's codec.
template <class K> bool skip_encoded(mesh_reader *r, const void *)
{
    if constexpr (is_integer<K> || std::is_floating_point_v<K>) {
        return skip_if(r, is_integer<K> ? MESH_TYPE_INT : MESH_TYPE_FLOAT);
    } else if constexpr (std::is_enum_v<K> && std::is_base_of_v<default_codec<K>, codec<K>>) {
        return skip_if(r, MESH_TYPE_ATOM);
    } else if constexpr (is_readable<K> && is_writable<K> && std::is_default_constructible_v<K>) {
        term saved;
        K key{};
        value again;
        return mesh_read_term(r, &saved) == MESH_OK && saved.read(key) == MESH_OK && again.assign(key) == MESH_OK &&
               are_same_key(saved, again.view());
    } else {
        return mesh_read_skip(r) == MESH_OK;
    }
}

template <class K, class... E> bool skip_encoded(mesh_reader *r, const tuple_codec<K, E...> *)
{
    std::uint32_t arity = 0;
    return mesh_read_tuple(r, &arity) == MESH_OK && arity == sizeof...(E) &&
           (skip_encoded<E>(r, static_cast<const codec<E> *>(nullptr)) && ...);
}

// See mesh_cpp_row_types. A number that is out of range, or a value that an enum has lost, has the right encoding: its
// row is unreadable, but the others are found.
template <class K> bool has_encoding_of(mesh_term key) noexcept
{
    mesh_reader r = mesh_reader_of(key);
    try {
        if constexpr (std::is_convertible_v<const K &, std::string_view>)
            return skip_if(&r, MESH_TYPE_BINARY);
        else
            return skip_encoded<K>(&r, static_cast<const codec<K> *>(nullptr));
    } catch (...) {
        return false;
    }
}

} // namespace detail

} // namespace mesh

#endif
