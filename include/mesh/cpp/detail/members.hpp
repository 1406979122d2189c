// The places of a struct's listed members, from which the library finds one that is not listed. Internal.
#ifndef MESH_CPP_DETAIL_MEMBERS_HPP
#define MESH_CPP_DETAIL_MEMBERS_HPP

#include <mesh/cpp/fields.hpp>
#include <mesh/describe.h>
#include <mesh/fields.h>

namespace mesh
{

namespace detail
{

template <class T> using tables_of = decltype(mesh_tables_of(tag<T>{}));
template <class T> using unsaved_of = decltype(mesh_unsaved_of(tag<T>{}));

template <class T> constexpr auto listed_tables() noexcept
{
    if constexpr (is_detected<tables_of, T>)
        return mesh_tables_of(tag<T>{});
    else
        return members<>{};
}

template <class T> constexpr auto listed_unsaved() noexcept
{
    if constexpr (is_detected<unsaved_of, T>)
        return mesh_unsaved_of(tag<T>{});
    else
        return members<>{};
}

// ---- Counting the members of an aggregate, which finds one that fits into padding ----

// Initializes any member of T. It fits no base class, so the members of those count one by one. The && keeps a
// member's forwarding constructor from being chosen and instantiated; the count then finds nothing.
template <class T, std::size_t> struct any_member {
    template <class U, class = std::enable_if_t<!std::is_base_of_v<U, T>>> operator U() &&
    {
        __builtin_unreachable();
    }
};

template <class T, class Indexes, class = void> constexpr bool takes_initializers = false;
template <class T, std::size_t... I>
constexpr bool takes_initializers<T, std::index_sequence<I...>, void_of<decltype(T{any_member<T, I>()...})>> = true;

template <class T, class... Others> constexpr bool is_one_of = (std::is_same_v<T, Others> || ...);

// ---- The places of the listed members ----

template <class T, class Member> using own_pointer = type_of<Member> T::*;
template <class T, class Member>
constexpr bool is_own = std::is_same_v<decltype(Member::value), const own_pointer<T, Member>>;
template <class T, class Member> // false for a member of a virtual or a private base
constexpr bool has_offset = std::is_convertible_v<decltype(Member::value), own_pointer<T, Member>>;

// Appends rows to a field table, as copies of the first one.
struct member_rows {
    // pointer: to a pointer to a data member, which the ABI defines as its offset.
    [[gnu::cold, gnu::noinline]] void add(const char *name, const void *pointer, std::uint32_t size,
                                          std::uint32_t align) noexcept
    {
        std::ptrdiff_t offset;
        std::memcpy(&offset, pointer, sizeof offset);
        *++last = *first;
        last->name = name;
        last->offset = static_cast<std::uint32_t>(offset);
        last->size = size;
        last->align = align > first->align ? align : first->align;
    }
    template <class T, class... Members> void add_all([[maybe_unused]] const members<Members...> &list) noexcept
    {
        [[maybe_unused]] const char *const *name = list.names;
        (add(*name++, &static_cast<const own_pointer<T, Members> &>(own_pointer<T, Members>(Members::value)),
             sizeof(type_of<Members>), alignof(type_of<Members>)),
         ...);
    }
    mesh_field *first, *last;
};

template <class T, class... Fields, class... Tables, class... Unsaved>
bool write_members([[maybe_unused]] mesh_field *rows, [[maybe_unused]] const members<Fields...> &fields,
                   [[maybe_unused]] const members<Tables...> &tables,
                   [[maybe_unused]] const members<Unsaved...> &unsaved) noexcept
{
    if constexpr ((has_offset<T, Fields> && ...) && (has_offset<T, Tables> && ...) && (has_offset<T, Unsaved> && ...)) {
        // The end of a base class and an alignas add padding that the types of the members do not show.
        constexpr bool is_plain = (is_own<T, Fields> && ...) && (is_own<T, Tables> && ...) &&
                                  (is_own<T, Unsaved> && ...) && ((alignof(type_of<Fields>) == alignof(T)) || ...);
        rows->name = "";
        rows->kind = MESH_FIELD_UNSAVED_;
        rows->size = std::is_polymorphic_v<T> ? sizeof(void *) : std::is_empty_v<T>;
        rows->align = is_plain ? 1 : alignof(T);
        rows->owner_name = fields.type_name;
        rows->owner_size = sizeof(T);
        rows->owner_align = alignof(T);
        member_rows all = {rows, rows};
        all.add_all<T>(fields);
        all.add_all<T>(tables);
        all.add_all<T>(unsaved);
    }
    // Each element of an array would take an initializer.
    if constexpr (std::is_aggregate_v<T> && !(std::is_array_v<type_of<Unsaved>> || ...)) {
        constexpr std::size_t others = sizeof...(Tables) + sizeof...(Unsaved);
        constexpr std::size_t listed = (others + ... + std::size_t{!is_one_of<Fields, Tables..., Unsaved...>});
        return takes_initializers<T, std::make_index_sequence<listed + 1>>;
    } else {
        return false;
    }
}

template <class T> [[gnu::cold]] MESH_HIDDEN_ bool list_members(mesh_field *rows) noexcept
{
    return write_members<T>(rows, field_labels<T>::list, listed_tables<T>(), listed_unsaved<T>());
}

// A struct that its fields fill needs no code. Neither does one that lists a method, which has its own error.
template <class T, class... Fields> constexpr mesh_members_fn member_lister(const members<Fields...> &) noexcept
{
    if constexpr ((std::size_t{0} + ... +
                   sizeof(std::conditional_t<std::is_function_v<type_of<Fields>>, T, type_of<Fields>>)) < sizeof(T))
        return &list_members<T>;
    else
        return nullptr;
}

} // namespace detail

} // namespace mesh

#endif
