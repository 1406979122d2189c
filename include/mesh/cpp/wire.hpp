// The most frequent terms, read and written without the library's general decoder. Internal.
//
// Each function handles the usual encoding, and leaves all else to the function of mesh/term.h with the same name and
// contract. This makes codecs about as fast as compiled patterns.
#ifndef MESH_CPP_WIRE_HPP
#define MESH_CPP_WIRE_HPP

#include <mesh/cpp/term.hpp>

namespace mesh
{

namespace detail
{

namespace wire
{

// Tags of Erlang's external term format.
enum : std::uint8_t {
    new_float = 70,
    small_integer = 97,
    integer = 98,
    small_tuple = 104,
    empty = 106,
    list = 108,
    binary = 109,
    small_big = 110,
    latin1_atom = 115,
    map = 116,
    long_atom = 118,
    small_atom = 119,
};

[[gnu::visibility("hidden")]] inline constexpr std::uint8_t ok[] = {small_atom, 2, 'o', 'k'};

// Returns whether the next term has this tag, and `size` bytes remain.
inline bool begins(const mesh_reader *r, std::uint8_t tag, std::ptrdiff_t size) noexcept
{
    return r->chars == 0 && r->end - r->at >= size && r->at[0] == tag;
}

// Reads a number in the machine's byte order, at any alignment.
template <class T> T load(const void *at) noexcept
{
    T number;
    std::memcpy(&number, at, sizeof number);
    return number;
}

constexpr bool is_little_endian = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__;

// Converts between the machine's byte order and the big-endian one, in either direction.
inline std::uint64_t big_endian(std::uint64_t number) noexcept
{
    return is_little_endian ? __builtin_bswap64(number) : number;
}

inline std::uint32_t load32(const std::uint8_t *at) noexcept
{
    return is_little_endian ? __builtin_bswap32(load<std::uint32_t>(at)) : load<std::uint32_t>(at);
}

inline void store32(std::uint8_t *at, std::uint32_t number) noexcept
{
    number = is_little_endian ? __builtin_bswap32(number) : number;
    std::memcpy(at, &number, sizeof number);
}

inline bool has_room(const mesh_buf *buf, std::size_t size) noexcept
{
    return buf->cap - buf->len >= size;
}

// Appends `size` bytes, for which there is room, and of which the first is the tag. Returns the address of the second.
inline std::uint8_t *append(mesh_buf *buf, std::uint8_t tag, std::size_t size) noexcept
{
    std::uint8_t *at = buf->data + buf->len;
    buf->len += size;
    at[0] = tag;
    return at + 1;
}

// ---- Numbers. A load or store returns the end of the term, or null if the library must handle it ----

constexpr std::ptrdiff_t longest_number = 11; // a store may overwrite that many bytes

constexpr std::uint64_t float_exponent = std::uint64_t{0x7ff} << 52; // if all are set, the float is NaN or an infinity

// Unlike std::isfinite, this also works with -ffast-math.
inline bool is_finite(double number) noexcept
{
    return (load<std::uint64_t>(&number) & float_exponent) != float_exponent;
}

inline const std::uint8_t *load_number(const std::uint8_t *at, const std::uint8_t *end, std::int64_t &out) noexcept
{
    if (end - at >= 2 && at[0] == small_integer)
        return out = at[1], at + 2;
    if (end - at >= 5 && at[0] == integer)
        return out = static_cast<std::int32_t>(load32(at + 1)), at + 5;
    if (!is_little_endian || end - at < longest_number || at[0] != small_big || at[1] > 7 || at[2] > 1)
        return nullptr;
    const std::int64_t magnitude = load<std::int64_t>(at + 3) & ((std::int64_t{1} << 8 * at[1]) - 1);
    return out = at[2] != 0 ? -magnitude : magnitude, at + 3 + at[1];
}

inline const std::uint8_t *load_number(const std::uint8_t *at, const std::uint8_t *end, double &out) noexcept
{
    if (end - at < 9 || at[0] != new_float)
        return nullptr;
    const std::uint64_t bits = big_endian(load<std::uint64_t>(at + 1));
    if ((bits & float_exponent) == float_exponent)
        return nullptr;
    return out = load<double>(&bits), at + 9;
}

inline std::uint8_t *store_number(std::uint8_t *at, std::int64_t number) noexcept
{
    if (number >= 0 && number <= UINT8_MAX)
        return at[0] = small_integer, at[1] = static_cast<std::uint8_t>(number), at + 2;
    if (number >= INT32_MIN && number <= INT32_MAX)
        return at[0] = integer, store32(at + 1, static_cast<std::uint32_t>(number)), at + 5;
    if (!is_little_endian || number < 0)
        return nullptr;
    const int size = 8 - __builtin_clzll(static_cast<std::uint64_t>(number)) / 8;
    at[0] = small_big;
    at[1] = static_cast<std::uint8_t>(size);
    at[2] = 0;
    std::memcpy(at + 3, &number, sizeof number);
    return at + 3 + size;
}

inline std::uint8_t *store_number(std::uint8_t *at, std::uint64_t number) noexcept
{
    return number <= INT64_MAX ? store_number(at, static_cast<std::int64_t>(number)) : nullptr;
}

inline std::uint8_t *store_number(std::uint8_t *at, double number) noexcept
{
    if (!is_finite(number))
        return nullptr;
    const std::uint64_t bits = big_endian(load<std::uint64_t>(&number));
    at[0] = new_float;
    std::memcpy(at + 1, &bits, sizeof bits);
    return at + 9;
}

// These two return false, and change nothing, if the library must handle the number.
template <class Wide> bool try_read(mesh_reader *r, Wide &out) noexcept
{
    const std::uint8_t *next = r->chars == 0 ? load_number(r->at, r->end, out) : nullptr;
    return next != nullptr && (r->at = next, true);
}

template <class Wide> bool try_put(mesh_buf *buf, Wide number) noexcept
{
    std::uint8_t *const at = buf->data + buf->len;
    const std::uint8_t *next = has_room(buf, longest_number) ? store_number(at, number) : nullptr;
    return next != nullptr && (buf->len += static_cast<std::size_t>(next - at), true);
}

inline int read_int(mesh_reader *r, std::int64_t *out) noexcept
{
    return try_read(r, *out) ? MESH_OK : mesh_read_int(r, out);
}

inline int read_uint(mesh_reader *r, std::uint64_t *out) noexcept
{
    std::int64_t number = 0;
    const std::uint8_t *next = r->chars == 0 ? load_number(r->at, r->end, number) : nullptr;
    if (next == nullptr || number < 0)
        return mesh_read_uint(r, out);
    r->at = next;
    *out = static_cast<std::uint64_t>(number);
    return MESH_OK;
}

inline int read_float(mesh_reader *r, double *out) noexcept
{
    return try_read(r, *out) ? MESH_OK : mesh_read_float(r, out);
}

inline int put_int(mesh_buf *buf, std::int64_t number) noexcept
{
    return try_put(buf, number) ? MESH_OK : mesh_put_int(buf, number);
}

inline int put_uint(mesh_buf *buf, std::uint64_t number) noexcept
{
    return try_put(buf, number) ? MESH_OK : mesh_put_uint(buf, number);
}

inline int put_float(mesh_buf *buf, double number) noexcept
{
    return try_put(buf, number) ? MESH_OK : mesh_put_float(buf, number);
}

// ---- Binaries and containers ----

inline int read_binary(mesh_reader *r, mesh_bytes *out) noexcept
{
    if (!begins(r, binary, 5) || load32(r->at + 1) > static_cast<std::size_t>(r->end - r->at - 5))
        return mesh_read_binary(r, out);
    *out = {r->at + 5, load32(r->at + 1)};
    r->at += 5 + out->len;
    return MESH_OK;
}

inline int put_binary(mesh_buf *buf, mesh_bytes content) noexcept
{
    if (content.len == 0 || content.len > UINT32_MAX || !has_room(buf, 5 + content.len))
        return mesh_put_binary(buf, content);
    std::uint8_t *at = append(buf, binary, 5 + content.len);
    store32(at, static_cast<std::uint32_t>(content.len));
    std::memcpy(at + 4, content.data, content.len);
    return MESH_OK;
}

inline int read_map(mesh_reader *r, std::uint32_t *pairs) noexcept
{
    if (!begins(r, map, 5) || load32(r->at + 1) > static_cast<std::size_t>(r->end - r->at - 5) / 2)
        return mesh_read_map(r, pairs);
    *pairs = load32(r->at + 1);
    r->at += 5;
    return MESH_OK;
}

inline int put_map(mesh_buf *buf, std::uint32_t pairs) noexcept
{
    if (!has_room(buf, 5))
        return mesh_put_map(buf, pairs);
    store32(append(buf, map, 5), pairs);
    return MESH_OK;
}

inline int put_tuple(mesh_buf *buf, std::uint32_t arity) noexcept
{
    if (!has_room(buf, 2) || arity > UINT8_MAX)
        return mesh_put_tuple(buf, arity);
    *append(buf, small_tuple, 2) = static_cast<std::uint8_t>(arity);
    return MESH_OK;
}

inline int put_list(mesh_buf *buf, std::uint32_t count) noexcept
{
    if (!has_room(buf, 5))
        return mesh_put_list(buf, count);
    if (count > 0)
        store32(append(buf, list, 5), count);
    return MESH_OK;
}

inline int put_empty(mesh_buf *buf) noexcept
{
    if (!has_room(buf, 1))
        return mesh_put_empty(buf);
    append(buf, empty, 1);
    return MESH_OK;
}

} // namespace wire

} // namespace detail

} // namespace mesh

#endif
