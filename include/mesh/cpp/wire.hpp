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
    latin1_atom = 115,
    map = 116,
    long_atom = 118,
    small_atom = 119,
};

// Returns whether the next term has this tag, and `size` bytes remain.
inline bool begins(const mesh_reader *r, std::uint8_t tag, std::ptrdiff_t size) noexcept
{
    return r->chars == 0 && r->end - r->at >= size && r->at[0] == tag;
}

inline std::uint32_t load32(const std::uint8_t *at) noexcept
{
    return std::uint32_t{at[0]} << 24 | std::uint32_t{at[1]} << 16 | std::uint32_t{at[2]} << 8 | at[3];
}

inline void store32(std::uint8_t *at, std::uint32_t number) noexcept
{
    at[0] = static_cast<std::uint8_t>(number >> 24);
    at[1] = static_cast<std::uint8_t>(number >> 16);
    at[2] = static_cast<std::uint8_t>(number >> 8);
    at[3] = static_cast<std::uint8_t>(number);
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

inline int read_int(mesh_reader *r, std::int64_t *out) noexcept
{
    if (begins(r, small_integer, 2)) {
        *out = r->at[1];
        r->at += 2;
    } else if (begins(r, integer, 5)) {
        *out = static_cast<std::int32_t>(load32(r->at + 1));
        r->at += 5;
    } else {
        return mesh_read_int(r, out);
    }
    return MESH_OK;
}

inline int read_uint(mesh_reader *r, std::uint64_t *out) noexcept
{
    if (!begins(r, small_integer, 2) && !(begins(r, integer, 5) && r->at[1] < 0x80))
        return mesh_read_uint(r, out);
    std::int64_t number = 0;
    const int error = read_int(r, &number);
    *out = static_cast<std::uint64_t>(number);
    return error;
}

inline int put_int(mesh_buf *buf, std::int64_t number) noexcept
{
    if (!has_room(buf, 5) || number < INT32_MIN || number > INT32_MAX)
        return mesh_put_int(buf, number);
    if (number >= 0 && number <= UINT8_MAX)
        *append(buf, small_integer, 2) = static_cast<std::uint8_t>(number);
    else
        store32(append(buf, integer, 5), static_cast<std::uint32_t>(number));
    return MESH_OK;
}

inline int put_uint(mesh_buf *buf, std::uint64_t number) noexcept
{
    return number <= INT32_MAX ? put_int(buf, static_cast<std::int64_t>(number)) : mesh_put_uint(buf, number);
}

constexpr std::uint64_t float_exponent = std::uint64_t{0x7ff} << 52; // all set: NaN or an infinity

// Unlike std::isfinite, this also works with -ffast-math.
inline bool is_finite(double number) noexcept
{
    std::uint64_t bits;
    std::memcpy(&bits, &number, sizeof bits);
    return (bits & float_exponent) != float_exponent;
}

inline int read_float(mesh_reader *r, double *out) noexcept
{
    if (!begins(r, new_float, 9))
        return mesh_read_float(r, out);
    const std::uint64_t bits = std::uint64_t{load32(r->at + 1)} << 32 | load32(r->at + 5);
    if ((bits & float_exponent) == float_exponent)
        return mesh_read_float(r, out);
    std::memcpy(out, &bits, sizeof bits);
    r->at += 9;
    return MESH_OK;
}

inline int put_float(mesh_buf *buf, double number) noexcept
{
    std::uint64_t bits;
    std::memcpy(&bits, &number, sizeof bits);
    if (!has_room(buf, 9) || (bits & float_exponent) == float_exponent)
        return mesh_put_float(buf, number);
    std::uint8_t *at = append(buf, new_float, 9);
    store32(at, static_cast<std::uint32_t>(bits >> 32));
    store32(at + 4, static_cast<std::uint32_t>(bits));
    return MESH_OK;
}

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
