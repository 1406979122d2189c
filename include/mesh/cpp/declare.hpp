// The machinery that MESH_FIELDS, MESH_VALUES and MESH_METHODS share. Internal.
//
// Each of those macros defines a function that returns a list of members, and whose parameter is tag<T>. Argument-
// dependent lookup finds it in the namespace of T, in the global namespace, or in T itself if `friend` precedes the
// macro. The lists keep both names and types, so anything that describes a type can be derived from them.
#ifndef MESH_CPP_DECLARE_HPP
#define MESH_CPP_DECLARE_HPP

#include <cstddef>

#include <mesh/cpp/codec.hpp>

struct mesh_global_tag {
};

namespace mesh
{

namespace detail
{

template <class T> struct tag : mesh_global_tag {
};

// A member of a class or a value of an enum. Mutable: a data member that a const method can change. Align:
// that of a data member, which an alignas may raise above that of its type.
template <auto Value, bool Mutable = false, std::size_t Align = 1> struct member {
    static constexpr std::size_t align = Align;
    static constexpr auto value = Value;
    static constexpr bool is_mutable = Mutable;
    const char *name;
};

template <class... Members> struct members {
    static constexpr std::size_t count = sizeof...(Members);
    const char *type_name; // the name of the type, without its namespace
    const char *names[count + 1];
};

template <class... Members> constexpr members<Members...> members_of(const char *type_name, Members... each) noexcept
{
    const char *unqualified = type_name;
    for (const char *at = type_name; *at != '\0' && *at != '<'; at++)
        if (*at == ':')
            unqualified = at + 1;
    return {unqualified, {each.name..., nullptr}};
}

// Used to detect whether a class has a member of some name, with any signature or access: the name is then ambiguous in
// a class derived from both it and every_name. Final classes cannot be tested this way.
struct every_name {
    void init();
    void handle_call();
    void handle_cast();
    void handle_info();
    void terminate();
    void snapshot();
    void restore();
    void conflict();
    void after_restore();
    void handle_returned();
    void handle_leaving();
    void upgrade_fields();
};
template <class T> struct with_every_name : T, every_name {
};

template <class T, template <class...> class Name> constexpr bool has_name()
{
    if constexpr (std::is_final_v<T> || std::is_union_v<T>)
        return false;
    else
        return !is_detected<Name, with_every_name<T>>;
}

constexpr bool same_name(const char *a, const char *b) noexcept
{
    for (; *a == *b; a++, b++)
        if (*a == '\0')
            return true;
    return false;
}

} // namespace detail

} // namespace mesh

// In a system header, gcc does not list each step of these macros below an error.
#pragma GCC system_header

// Expands to f(x) for each of up to 64 identifiers after the first argument. The arguments are padded with MESH_END_,
// which keeps the expansion shallow, and with it the compiler's notes about an error.
#define MESH_EACH_(f, ...)                                                                                             \
    MESH_EACH_PADDED_(f, __VA_ARGS__, MESH_EACH_PAD_, MESH_EACH_PAD_, MESH_EACH_PAD_, MESH_EACH_PAD_)
#define MESH_EACH_PAD_                                                                                                 \
    MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_,      \
        MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_, MESH_END_
#define MESH_EACH_PADDED_(f, ...) MESH_EACH_1_(f, __VA_ARGS__)
// clang-format off
#define MESH_EACH_1_(f, type, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                     \
    MESH_EACH_16_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_EACH_2_(f, __VA_ARGS__)
#define MESH_EACH_2_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                           \
    MESH_EACH_16_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_EACH_3_(f, __VA_ARGS__)
#define MESH_EACH_3_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                           \
    MESH_EACH_16_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_EACH_4_(f, __VA_ARGS__)
#define MESH_EACH_4_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, extra, ...)                                    \
    MESH_EACH_16_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_EACH_IF_(MESH_EACH_EXTRA_, extra)
#define MESH_EACH_16_(f, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q)                                               \
    MESH_EACH_IF_(f, a) MESH_EACH_IF_(f, b) MESH_EACH_IF_(f, c) MESH_EACH_IF_(f, d) MESH_EACH_IF_(f, e)                \
    MESH_EACH_IF_(f, g) MESH_EACH_IF_(f, h) MESH_EACH_IF_(f, i) MESH_EACH_IF_(f, j) MESH_EACH_IF_(f, k)                \
    MESH_EACH_IF_(f, l) MESH_EACH_IF_(f, m) MESH_EACH_IF_(f, n) MESH_EACH_IF_(f, o) MESH_EACH_IF_(f, p)                \
    MESH_EACH_IF_(f, q)
// clang-format on
#define MESH_EACH_IF_(f, x) MESH_EACH_SECOND_(MESH_EACH_IS_##x, f, 0)(x)
#define MESH_EACH_IS_MESH_END_ 0, MESH_EACH_SKIP_
#define MESH_EACH_SECOND_(...) MESH_EACH_PICK_(__VA_ARGS__)
#define MESH_EACH_PICK_(first, second, ...) second
#define MESH_EACH_SKIP_(x)
#define MESH_EACH_EXTRA_(x) , a_mesh_declaration_lists_at_most_64_names

// Defines `function` for the type that is the first of the arguments. It returns list(…), with one f(x) for
// each of the others.
#define MESH_DECLARE_(function, list, f, ...)                                                                          \
    constexpr __attribute__((unused)) auto function(::mesh::detail::tag<MESH_FIRST_(__VA_ARGS__, 0)>) noexcept         \
    {                                                                                                                  \
        using mesh_declared [[maybe_unused]] = MESH_FIRST_(__VA_ARGS__, 0);                                            \
        return ::mesh::detail::list(MESH_FIRST_TEXT_(__VA_ARGS__, 0) MESH_EACH_(f, __VA_ARGS__));                      \
    }                                                                                                                  \
    static_assert(true, "")
#define MESH_FIRST_TEXT_(first, ...) #first

#endif
