// JSON for any type with a codec, by the mapping of typed routes (docs/reference/json.md).
//
//     const std::string body = mesh::to_json(prompt{"small", history});
//     const chunk next = mesh::from_json<chunk>(data);
//
// The functions need no node, and are thread-safe. The library converts between JSON and the codec's term, so a type
// instantiates little more than its description.
#ifndef MESH_CPP_JSON_HPP
#define MESH_CPP_JSON_HPP

#include <mesh/cpp/describe.hpp>
#include <mesh/json.h>

namespace mesh
{

// The exception for text that is not JSON, or does not fit its type. Its code is MESH_EBADJSON.
class bad_json : public error
{
  public:
    [[gnu::cold]] explicit bad_json(const char *problem) : error(MESH_EBADJSON, problem)
    {
        std::snprintf(problem_, sizeof problem_, "%s", problem);
    }
    // Returns the place and its problem, as in "choices[0].index: expected a number, got true".
    const char *problem() const noexcept
    {
        return problem_;
    }

  private:
    char problem_[sizeof(mesh_reason)];
};

enum class json_status {
    ok,
    not_json, // such as [DONE], an empty text, or a document that is cut off
    mismatch, // JSON that does not fit the type, or is beyond a limit of mesh/json.h
};

// Whether to_json writes the fields of structs that are null, such as an empty std::optional.
enum class json_nulls : unsigned { write = 0, omit = MESH_JSON_OMIT_NULL };

namespace detail
{

template <class T> struct MESH_HIDDEN_ json_site {
    static inline mesh_json_site value{};
};

[[gnu::noinline]] inline std::string json_of(mesh_json_site *site, const mesh_shape *shape, mesh_term encoded,
                                             json_nulls nulls)
{
    buffer json;
    mesh_reason why;
    check(mesh_cpp_to_json(site, shape, encoded, static_cast<unsigned>(nulls), &json, &why), why.text);
    return std::string(view_of(mesh_buf_bytes(&json)));
}

// Reads a document into the object with `get`, which calls its codec.
[[gnu::noinline]] inline json_status read_json(mesh_json_site *site, const mesh_shape *shape, std::string_view json,
                                               int (*get)(mesh_reader *, void *, reading *), void *object,
                                               mesh_reason &why)
{
    buffer converted;
    int number = mesh_cpp_from_json(site, shape, bytes_of(json), &converted, &why);
    if (number == MESH_EBADJSON || number == MESH_ENOMATCH)
        return number == MESH_EBADJSON ? json_status::not_json : json_status::mismatch;
    check(number, why.text);
    reading how(source::lenient); // skips the unknown members that upgrade_fields has left
    mesh_reader r = mesh_reader_of(converted.view());
    if ((number = get(&r, object, &how)) == MESH_OK)
        return json_status::ok;
    check(number == MESH_ENOMEM ? number : MESH_OK);
    const char *problem = *how.problem() != '\0' ? how.problem() : mesh_strerror(number);
    std::snprintf(why.text, sizeof why.text, "%.*s", static_cast<int>(sizeof why.text - 1), problem);
    return json_status::mismatch;
}

template <class T> json_status read_json(std::string_view json, T &fresh, mesh_reason &why)
{
    static_assert(is_readable<T> && owns<T>, "this type has no mesh::codec that reads, or is a view. A struct needs "
                                             "MESH_FIELDS, and an enum MESH_VALUES");
    const auto get = [](mesh_reader *r, void *to, reading *how) { return read_as(r, *static_cast<T *>(to), how); };
    return read_json(&json_site<T>::value, &shaped<T>::value, json, get, std::addressof(fresh), why);
}

} // namespace detail

// Returns compact JSON. Throws mesh::error with MESH_EINVAL if no term can represent the value (an enum value that
// is not listed), MESH_ETOOBIG (it is nested too deeply) or MESH_ENOMEM.
template <class T> std::string to_json(const T &from, json_nulls nulls = json_nulls::write)
{
    using type = std::decay_t<const T>;
    const detail::message_of<type> encoded(from);
    check(encoded.error(), "writing JSON");
    return detail::json_of(&detail::json_site<type>::value, &detail::shaped<type>::value, encoded.view(), nulls);
}

// Reads a document. Unknown members are skipped, and a field that is missing, or null against its type, keeps its
// default. Throws mesh::bad_json.
template <class T> T from_json(std::string_view json)
{
    T read{};
    mesh_reason why;
    if (detail::read_json(json, read, why) != json_status::ok)
        throw bad_json(why.text);
    return read;
}

// Like from_json, but reports a bad document by its result, and in `why` unless that is null. It replaces `out` only on
// success. It throws only if memory is exhausted, or if the program's own codec or constructor does.
template <class T> [[nodiscard]] json_status try_from_json(std::string_view json, T &out, mesh_reason *why = nullptr)
{
    detail::scratch<T> read;
    mesh_reason ignored;
    const json_status status = detail::read_json(json, read.value, why != nullptr ? *why : ignored);
    if (status == json_status::ok)
        out = std::move(read.value);
    return status;
}

} // namespace mesh

#endif
