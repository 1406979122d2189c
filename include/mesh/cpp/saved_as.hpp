// MESH_SAVED_AS keeps a former name in terms, so that all versions of a program agree.
//
//     MESH_SAVED_AS(item, quantity, qty);          // a field; likewise a value of an enum, or a method
//     MESH_SAVED_AS(refunded, refund);             // the tag of a type in every variant
//     MESH_SAVED_AS(amount, (std::int64_t), 1);    // the tag of an alternative in the variant with this alias
//     MESH_SAVED_AS(amount, (0), 1);               // the same by position, for a type that occurs twice
//
// A tag is a name or a number. Write the macro where MESH_FIELDS may stand; for a variant, that is the namespace of an
// alternative or the global one.
#ifndef MESH_CPP_SAVED_AS_HPP
#define MESH_CPP_SAVED_AS_HPP

#include <variant>

#include <mesh/cpp/declare.hpp>

// The name is taken from the text of the arguments, so that it may also be that of a macro.
#define MESH_SAVED_AS(type, ...)                                                                                       \
    MESH_SAVED_FORM_(__VA_ARGS__, MESH_SAVED_PART_, MESH_SAVED_TYPE_, 0)(type, #__VA_ARGS__, __VA_ARGS__)
#define MESH_SAVED_FORM_(a, b, form, ...) form
#define MESH_SAVED_PART_(type, text, x, name)                                                                          \
    MESH_EACH_SECOND_(MESH_SAVED_IF_PARENTHESES_ x, MESH_SAVED_MEMBER_, 0)(type, text, x)
#define MESH_SAVED_IF_PARENTHESES_(...) 0, MESH_SAVED_ALTERNATIVE_
#define MESH_SAVED_SELECTOR_(...) decltype(::mesh::detail::selector_of<__VA_ARGS__>())

#define MESH_SAVED_TYPE_(type, text, name)                                                                             \
    constexpr __attribute__((unused))                                                                                  \
    const char *mesh_name_of(::mesh::detail::tag<type>, ::mesh::detail::tag<void>) noexcept                            \
    {                                                                                                                  \
        static_assert(::mesh::detail::is_detected<::mesh::detail::saved_name_of, type, ::mesh::detail::tag<void>>,     \
                      "write MESH_SAVED_AS in the namespace of the type, or in the global one");                       \
        return text;                                                                                                   \
    }                                                                                                                  \
    static_assert(true, "")

#define MESH_SAVED_ALTERNATIVE_(type, text, x)                                                                         \
    constexpr __attribute__((unused)) const char *mesh_name_of(::mesh::detail::tag<type>,                              \
                                                               MESH_SAVED_SELECTOR_ x) noexcept                        \
    {                                                                                                                  \
        static_assert(::mesh::detail::selects<type, MESH_SAVED_SELECTOR_ x>, "the variant has no such alternative");   \
        static_assert(::mesh::detail::is_detected<::mesh::detail::saved_name_of, type, MESH_SAVED_SELECTOR_ x>,        \
                      "write MESH_SAVED_AS in the namespace of an alternative, or in the global one");                 \
        return ::mesh::detail::last_argument(text);                                                                    \
    }                                                                                                                  \
    static_assert(true, "")

// No expression fits both a member and an enum's value, so they are identified by name. The lambda checks that name.
#define MESH_SAVED_MEMBER_(type, text, x)                                                                              \
    constexpr __attribute__((unused)) const char *mesh_name_of(                                                        \
        ::mesh::detail::tag<type>,                                                                                     \
        ::mesh::detail::spelled<::mesh::detail::hash_of_name(#x), ::mesh::detail::hash_of_name(#x, true)>) noexcept    \
    {                                                                                                                  \
        [](auto *mesh_none) {                                                                                          \
            using mesh_declared = ::std::remove_pointer_t<decltype(mesh_none)>;                                        \
            if constexpr (::std::is_enum_v<mesh_declared>)                                                             \
                static_cast<void>(mesh_declared::x);                                                                   \
            else                                                                                                       \
                static_cast<void>(&mesh_declared::x);                                                                  \
        }(static_cast<type *>(nullptr));                                                                               \
        return ::mesh::detail::last_argument(text);                                                                    \
    }                                                                                                                  \
    static_assert(true, "")

namespace mesh
{

namespace detail
{

// Returns the second of a macro's two arguments.
constexpr const char *last_argument(const char *text) noexcept
{
    for (int depth = 0; *text != ',' || depth > 0; text++)
        depth += int{*text == '('} - int{*text == ')'};
    return text + (text[1] == ' ' ? 2 : 1);
}

// Returns the FNV-1a hash of a name such as base::id.
constexpr std::uint64_t hash_of_name(const char *name, bool with_qualifiers = false) noexcept
{
    constexpr std::uint64_t basis = 0xcbf29ce484222325, prime = 0x100000001b3;
    std::uint64_t hash = basis;
    for (; *name != '\0'; name++)
        if (*name != ' ')
            hash = *name == ':' && !with_qualifiers ? basis : (hash ^ static_cast<unsigned char>(*name)) * prime;
    return hash;
}

// A member as MESH_SAVED_AS spells it. Its name alone selects it too.
template <std::uint64_t Name, std::uint64_t Qualified> struct spelled {
    spelled() = default;
    constexpr spelled(member<Name>) noexcept
    {
    }
};

template <std::size_t N> constexpr bool is_repeated(const std::uint64_t (&hashes)[N], std::size_t at) noexcept
{
    for (std::size_t i = 0; i < N; i++)
        if (i != at && hashes[i] == hashes[at])
            return true;
    return false;
}

template <class T, class Part> using saved_name_of = decltype(mesh_name_of(tag<T>{}, Part{}));

template <class T, class Part> constexpr const char *saved_name_or([[maybe_unused]] const char *otherwise) noexcept
{
    if constexpr (is_detected<saved_name_of, T, Part>)
        return mesh_name_of(tag<T>{}, Part{});
    else
        return otherwise;
}

// ---- Fields, values and methods ----

// The saved names of the members in Declared::list, followed by null.
template <class T, class Declared, class = std::make_index_sequence<Declared::list.count>>
struct MESH_HIDDEN_ saved_names;
template <class T, class Declared, std::size_t... I>
struct MESH_HIDDEN_ saved_names<T, Declared, std::index_sequence<I...>> {
    static constexpr std::uint64_t hashes[sizeof...(I) + 1] = {hash_of_name(Declared::list.names[I])..., 0};
    // Qualifiers matter only between namesakes, such as the members of two base classes.
    template <std::size_t At>
    using part =
        std::conditional_t<is_repeated(hashes, At), spelled<hashes[At], hash_of_name(Declared::list.names[At], true)>,
                           member<hashes[At]>>;
    static constexpr const char *value[sizeof...(I) + 1] = {saved_name_or<T, part<I>>(Declared::list.names[I])...,
                                                            nullptr};
};

// Returns whether the saved names are distinct. A member that is merely listed twice does not count as a clash.
constexpr bool are_distinct(const char *const *saved, const char *const *declared) noexcept
{
    for (std::size_t i = 0; saved[i] != nullptr; i++)
        if (!same_name(saved[i], declared[i]))
            for (std::size_t k = 0; saved[k] != nullptr; k++)
                if (same_name(saved[i], saved[k]) && !same_name(declared[i], declared[k]))
                    return false;
    return true;
}

// ---- Alternatives ----

template <class Alternative> tag<Alternative> selector_of();
template <std::size_t Position> member<Position> selector_of();

template <class Variant, class Selector> constexpr bool selects = false;
template <class... T, class A> constexpr bool selects<std::variant<T...>, tag<A>> = (std::is_same_v<T, A> || ...);
template <class... T, auto Position>
constexpr bool selects<std::variant<T...>, member<Position>> = Position < sizeof...(T);

// The tags of a variant's alternatives. `kinds` has their usual names, and `saved` those of MESH_SAVED_AS, or "".
template <std::size_t N> struct tag_list {
    static constexpr std::uint64_t named = UINT64_MAX;

    const char *labels[N] = {};    // as in a mesh_shape
    std::uint64_t numbers[N] = {}; // the tag, or `named`
    bool distinct = true, well_formed = true;

    constexpr tag_list(const char *const (&kinds)[N], const char *const (&saved)[N]) noexcept
    {
        for (std::size_t i = 0; i < N; i++) {
            // Of the alternatives with one usual name, the first gets it, unless another one is saved as it.
            bool is_taken = false;
            for (std::size_t k = 0; k < N && !is_taken; k++)
                is_taken = same_name(kinds[k], kinds[i]) && (*saved[k] != '\0' ? same_name(saved[k], kinds[i]) : k < i);
            labels[i] = *saved[i] != '\0' ? saved[i] : is_taken ? "" : kinds[i];
            numbers[i] = *labels[i] != '\0' ? number_in(saved[i]) : i;
            for (std::size_t k = 0; k < i; k++)
                if (numbers[k] == numbers[i] && (numbers[i] != named || same_name(labels[k], labels[i])))
                    distinct = false;
        }
    }

  private:
    constexpr std::uint64_t number_in(const char *text) noexcept
    {
        if (*text < '0' || *text > '9')
            return named;
        std::uint64_t number = 0;
        for (const char *at = text; *at != '\0'; at++) {
            well_formed = well_formed && *at >= '0' && *at <= '9' && at - text < 9 && (at == text || number > 0);
            number = 10 * number + static_cast<std::uint64_t>(*at - '0');
        }
        return number;
    }
};

template <class Variant, class = std::make_index_sequence<std::variant_size_v<Variant>>>
struct MESH_HIDDEN_ variant_tags;
template <class... T, std::size_t... I>
struct MESH_HIDDEN_ variant_tags<std::variant<T...>, std::index_sequence<I...>> {
    using variant = std::variant<T...>;
    static constexpr tag_list<sizeof...(T)> value{
        {kind_of<T>...},
        {saved_name_or<variant, member<I>>(saved_name_or<variant, tag<T>>(saved_name_or<T, tag<void>>("")))...}};
    static_assert(value.distinct, "two alternatives have the same saved name or number");
    static_assert(value.well_formed, "the number of an alternative has at most 9 decimal digits, and no leading zero");
};

} // namespace detail

} // namespace mesh

#endif
