// The context of decoding a term: where it comes from, and the description of a mismatch.
//
// A description is built only after a failure, from the inside out: the innermost codec states the problem, and each
// container prepends its part of the path, as in `items[2].qty: expected integer, got "two"`.
#ifndef MESH_CPP_READING_HPP
#define MESH_CPP_READING_HPP

#include <cstdio>

#include <mesh/cpp/wire.hpp>
#include <mesh/cpp_support.h>

// Marks the static data that describes a program's types. Without it, gcc shares such data between all loaded plugins,
// even between two versions of one.
#define MESH_HIDDEN_ __attribute__((visibility("hidden")))

namespace mesh
{

// The exception for saved data that does not fit its C++ type. Its code is MESH_ENOMATCH.
class unreadable : public error
{
  public:
    explicit unreadable(const char *problem) : error(MESH_ENOMATCH, problem)
    {
        std::snprintf(problem_, sizeof problem_, "%s", problem);
    }
    // Returns the path of the field and its problem, as in "items[2].qty: 300 is out of range".
    const char *problem() const noexcept
    {
        return problem_;
    }

  private:
    char problem_[sizeof(mesh_reason)];
};

namespace detail
{

enum class source {
    message, // an unknown field is a mismatch
    lenient, // an unknown field is skipped
    reply,   // like lenient beside a known field, so that a newer version may return more; nil may stand for a default
    saved,   // an unknown field is a mismatch, and so is a float that would be rounded
    final,   // like saved, for a state that may be saved again just as it was read
    client,  // a message that may come from JSON, whose [] is no keyword list and whose objects are no sets
    probe,   // a message without the values of Elixir, for rest::holds
};

class reading
{
  public:
    explicit reading(source from) noexcept : from_(from)
    {
        forget();
    }
    source from() const noexcept
    {
        return from_;
    }
    void forget() noexcept
    {
        why_.text[0] = '\0';
    }
    const char *problem() const noexcept
    {
        return why_.text + (why_.text[0] == ':' ? 2 : why_.text[0] == '.' ? 1 : 0);
    }
    // Throws unreadable after a mismatch, and mesh::error after any other error.
    void check(int number) const
    {
        if (number == MESH_ENOMATCH)
            throw unreadable(problem());
        mesh::check(number);
    }
    // Returns the description, for mesh_cpp_describe. how may be null.
    friend mesh_reason *why_of(reading *how) noexcept
    {
        return how != nullptr ? &how->why_ : nullptr;
    }

  private:
    mesh_reason why_;
    source from_;
};

inline bool is_saved(const reading *how) noexcept
{
    return how != nullptr && (how->from() == source::saved || how->from() == source::final);
}

// Whether keyword lists, sets and times are read in the forms of Elixir. Saved data is read only as Mesh writes it, so
// that an empty list of one version is no struct in the next.
inline bool takes_elixir_values(const reading *how) noexcept
{
    return how == nullptr || (!is_saved(how) && how->from() != source::probe);
}

inline bool is_reply(const reading *how) noexcept
{
    return how != nullptr && how->from() == source::reply;
}

inline bool skips_unknown_fields(const reading *how) noexcept
{
    return how != nullptr && (how->from() == source::lenient || how->from() == source::reply);
}

inline bool is_from_client(const reading *how) noexcept
{
    return how != nullptr && how->from() == source::client;
}

// Reads the header of a keyword list. Call mesh_cpp_enter_keyword before each pair, and end_keywords after the last.
[[gnu::cold]] inline bool begin_keywords(mesh_reader *r, std::uint32_t &pairs, const reading *how) noexcept
{
    mesh_reader ahead = *r;
    if (!takes_elixir_values(how) || mesh_read_list(&ahead, &pairs) != MESH_OK)
        return false;
    mesh_reader first = ahead;
    if (pairs > 0 ? mesh_cpp_enter_keyword(&first, nullptr) != MESH_OK : is_from_client(how))
        return false;
    *r = ahead;
    return true;
}

inline int end_keywords(mesh_reader *r, reading *how) noexcept
{
    return mesh_read_empty(r) == MESH_OK
               ? MESH_OK
               : mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ": the keyword list is improper");
}

// Reads an integer that a double holds exactly. JSON does not distinguish 3 from 3.0.
[[gnu::noinline]] inline int read_whole_double(mesh_reader *r, double &out) noexcept
{
    mesh_reader ahead = *r;
    std::int64_t whole = 0;
    if (const int error = mesh_read_int(&ahead, &whole))
        return error;
    const double converted = static_cast<double>(whole);
    if (converted >= 0x1p63 || static_cast<std::int64_t>(converted) != whole)
        return MESH_ENOMATCH;
    out = converted;
    *r = ahead;
    return MESH_OK;
}

// ---- Names of fields, methods and enum values ----

// Reads a name, which is an atom or, as JSON sends it, a binary.
inline bool read_name(mesh_reader *r, std::string_view &name) noexcept
{
    if (wire::begins(r, wire::small_atom, 2) && r->end - r->at - 2 >= r->at[1]) {
        name = std::string_view(reinterpret_cast<const char *>(r->at + 2), r->at[1]);
        r->at += 2 + name.size();
        return true;
    }
    if (wire::begins(r, wire::long_atom, 3) && r->at[1] == 0 && r->end - r->at - 3 >= r->at[2]) { // from a typed route
        name = std::string_view(reinterpret_cast<const char *>(r->at + 3), r->at[2]);
        r->at += 3 + name.size();
        return true;
    }
    mesh_bytes found;
    if (wire::read_binary(r, &found) != MESH_OK && mesh_read_atom(r, &found) != MESH_OK)
        return false;
    name = view_of(found);
    return true;
}

// Appends an identifier of the program as an atom. It need not be validated as UTF-8.
inline int put_name(mesh_buf *buf, std::string_view name) noexcept
{
    if (name.size() > UINT8_MAX)
        return MESH_EINVAL;
    if (!wire::has_room(buf, 2 + name.size()))
        return mesh_put_atom(buf, bytes_of(name));
    std::uint8_t *at = wire::append(buf, wire::small_atom, 2 + name.size());
    at[0] = static_cast<std::uint8_t>(name.size());
    std::memcpy(at + 1, name.data(), name.size());
    return MESH_OK;
}

// Reads the header of a tuple or, as JSON sends it, of a list. After the elements, call read_sequence_end.
inline int read_sequence(mesh_reader *r, std::uint32_t &count, bool &is_list) noexcept
{
    is_list = false;
    if (wire::begins(r, wire::small_tuple, 2)) {
        count = r->at[1];
        r->at += 2;
        return MESH_OK;
    }
    const int error = mesh_read_tuple(r, &count);
    is_list = error == MESH_ENOMATCH;
    return is_list ? mesh_read_list(r, &count) : error;
}

inline int read_sequence_end(mesh_reader *r, bool is_list) noexcept
{
    return is_list ? mesh_read_empty(r) : MESH_OK;
}

} // namespace detail

} // namespace mesh

#endif
