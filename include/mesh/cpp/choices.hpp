// Codecs for enums and variants. Both are written by name, so that their order may change between versions.
//
//     enum class status { open, paid };
//     MESH_VALUES(status, open, paid);            // :open, :paid
//
//     std::variant<card, int, std::string>        // {:card, %{…}}, {:integer, 3}, {:string, "x"}
//
// The tag of an alternative is the name of its struct or enum, or bool, integer, float, string, atom, list, tuple, map,
// duration, time or none (std::monostate). It is the alternative's index if the type has no such name, or an earlier
// alternative has the same. Reading also accepts names as binaries, and a scalar without a tag, which becomes the first
// alternative that it fits. An unknown name is a mismatch. MESH_SAVED_AS overrides a name or a tag.
#ifndef MESH_CPP_CHOICES_HPP
#define MESH_CPP_CHOICES_HPP

#include <variant>

#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/saved_as.hpp>

// MESH_VALUES(type, value…) lists up to 64 values of an enum. Writing any other value fails with MESH_EINVAL.
#define MESH_VALUES(...) MESH_DECLARE_(mesh_values_of, members_of, MESH_VALUES_ONE_, __VA_ARGS__)
#define MESH_VALUES_ONE_(x)                                                                                            \
    , ::mesh::detail::member<mesh_declared::x>                                                                         \
    {                                                                                                                  \
#x                                                                                                             \
    }

namespace mesh
{

namespace detail
{

template <class T> using values_of = decltype(mesh_values_of(tag<T>{}));

template <class T, class List = values_of<T>> struct MESH_HIDDEN_ enumerated;
template <class T, class... Members> struct MESH_HIDDEN_ enumerated<T, members<Members...>> {
    static constexpr auto list = mesh_values_of(tag<T>{});
    static constexpr T values[] = {Members::value...};
};
template <class T> struct MESH_HIDDEN_ saved_values : saved_names<T, enumerated<T>> {
    static_assert(are_distinct(saved_values::value, enumerated<T>::list.names), "two values have the same saved name");
};

template <class T> struct default_codec<T, void_of<values_of<T>>> {
    using parts = made_of<T, names_in<saved_values<T>>>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = mesh_values_of(tag<T>{}).type_name;
    static int put(mesh_buf *buf, T value) noexcept
    {
        for (std::size_t i = 0; i < values_of<T>::count; i++)
            if (enumerated<T>::values[i] == value)
                return put_name(buf, saved_values<T>::value[i]);
        return MESH_EINVAL;
    }
    static int get(mesh_reader *r, T &out, reading *how = nullptr) noexcept
    {
        mesh_reader ahead = *r;
        std::string_view name;
        if (!read_name(&ahead, name))
            return MESH_ENOMATCH;
        for (std::size_t i = 0; i < values_of<T>::count; i++) {
            if (name == saved_values<T>::value[i]) {
                out = enumerated<T>::values[i];
                *r = ahead;
                return MESH_OK;
            }
        }
        return mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH, ": unknown value ", r, "");
    }
};

template <class T>
constexpr bool is_flat_declared<T, void_of<values_of<T>>> = std::is_base_of_v<default_codec<T>, codec<T>>;

template <> struct default_codec<std::monostate> {
    using parts = made_of<std::monostate>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "none";
    static int put(mesh_buf *buf, std::monostate) noexcept
    {
        return mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, std::monostate &) noexcept
    {
        return mesh_read_atom_named(r, "nil");
    }
};

// Reads the tag of an alternative and returns its index, or N if it is unknown. A name is compared with the
// labels, so the digits of a MESH_SAVED_AS select its alternative too.
template <std::size_t N> std::size_t read_variant_tag(mesh_reader *r, const tag_list<N> &tags) noexcept
{
    std::string_view name;
    std::uint64_t number = 0;
    if (mesh_read_uint(r, &number) == MESH_OK ? number == tags.named : !read_name(r, name) || name.empty())
        return N;
    std::size_t index = 0;
    while (index < N && (name.empty() ? number != tags.numbers[index] : name != tags.labels[index]))
        index++;
    return index;
}

template <class Variant> struct MESH_HIDDEN_ variant_labels {
    static constexpr auto &value = variant_tags<Variant>::value.labels;
};

template <class Variant, class Indexes, class... T> struct variant_codec;
template <class Variant, std::size_t... I, class... T> struct variant_codec<Variant, std::index_sequence<I...>, T...> {
    using parts = made_of<Variant, names_in<variant_labels<Variant>>, T...>;
    static constexpr bool owns = (detail::owns<T> && ...);
    static constexpr const char *term_kind = "variant";
    static int put(mesh_buf *buf, const Variant &value) noexcept
    {
        if (value.valueless_by_exception())
            return MESH_EINVAL;
        const auto &tags = variant_tags<Variant>::value;
        const std::uint64_t number = tags.numbers[value.index()];
        int error = wire::put_tuple(buf, 2);
        if (error == MESH_OK)
            error = number == tags.named ? put_name(buf, tags.labels[value.index()]) : mesh_put_uint(buf, number);
        ((error = error == MESH_OK && value.index() == I ? write_as<T>(buf, *std::get_if<I>(&value)) : error), ...);
        return error;
    }
    static int get(mesh_reader *r, Variant &out, reading *how = nullptr)
    {
        std::uint32_t arity = 0;
        bool is_list = false;
        if (mesh_read_type(r) == MESH_TYPE_MAP)
            return MESH_ENOMATCH;
        if (read_sequence(r, arity, is_list) != MESH_OK)
            return (get_untagged<I>(r, out, how) || ...) ? MESH_OK : MESH_ENOMATCH;
        if (arity != 2)
            return MESH_ENOMATCH;
        const mesh_reader at_tag = *r;
        const std::size_t index = read_variant_tag(r, variant_tags<Variant>::value);
        if (index == sizeof...(T))
            return mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH, ": unknown alternative ", &at_tag, "");
        int error = MESH_OK;
        ((error = index == I ? read_listed(r, out.template emplace<I>(), how) : error), ...);
        return error != MESH_OK ? error : read_sequence_end(r, is_list);
    }

  private:
    // Tries a temporary first, so that a variant which the scalar does not fit keeps its default.
    template <std::size_t At> [[gnu::noinline]] static bool get_untagged(mesh_reader *r, Variant &out, reading *how)
    {
        mesh_reader ahead = *r;
        scratch<std::variant_alternative_t<At, Variant>> trial;
        if (read_as(&ahead, trial.value, how) == MESH_OK)
            return read_as(r, out.template emplace<At>(), how) == MESH_OK;
        if (how != nullptr)
            how->forget();
        return false;
    }
};

template <class... T>
struct default_codec<std::variant<T...>, std::enable_if_t<(is_writable<T> && ...)>>
    : variant_codec<std::variant<T...>, std::index_sequence_for<T...>, T...> {
};

} // namespace detail

} // namespace mesh

#endif
