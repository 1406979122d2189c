// The places of a struct's listed members, from which the library finds one that is not listed. Internal.
#ifndef MESH_CPP_DETAIL_MEMBERS_HPP
#define MESH_CPP_DETAIL_MEMBERS_HPP

#include <mesh/cpp/fields.hpp>
#include <mesh/cpp/type_name.hpp>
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

// The number of initializers that a member of T takes, which is one for each element of an array. More than
// initializers_max cost too much to count, and that number also stands for an unknown one.
constexpr std::size_t initializers_max = 1024;
template <class T, class Type, class Leaf = std::remove_all_extents_t<Type>>
constexpr std::size_t initializers_of = std::is_base_of_v<Leaf, T> ? initializers_max : 1;
template <class T, class Type, class Leaf> constexpr std::size_t initializers_of<T, Type[], Leaf> = initializers_max;
template <class T, class Type, std::size_t N, class Leaf>
constexpr std::size_t initializers_of<T, Type[N], Leaf> = initializers_of<T, Type> *N;

template <class T, class... Others> constexpr bool is_one_of = (std::is_same_v<T, Others> || ...);

// ---- The places of the listed members ----

template <class T, class Member> using own_pointer = type_of<Member> T::*;
template <class T, class Member>
constexpr bool is_own = std::is_same_v<decltype(Member::value), const own_pointer<T, Member>>;
template <class T, class Member> // false for a member of a virtual or a private base
constexpr bool has_offset = std::is_convertible_v<decltype(Member::value), own_pointer<T, Member>>;

// ---- The bytes that belong to no member, found by deriving from the class ----

template <class T> constexpr bool is_derivable = !std::is_final_v<T> && !std::is_union_v<T>;

template <class T> struct with_virtual : T {
    virtual void mesh_virtual_function_();

  protected:
    ~with_virtual();
};

// Whether T begins with a pointer to a virtual table, as it also does if it has a virtual base.
template <class T> constexpr bool has_virtual_table() noexcept
{
    if constexpr (std::is_polymorphic_v<T> || std::is_trivially_copyable_v<T> || !is_derivable<T>)
        return std::is_polymorphic_v<T>;
    else
        return sizeof(with_virtual<T>) == sizeof(T);
}

// The ABI puts the member right after the last one of T, unless T is laid out as in C. Virtual bases come later.
template <class T> struct with_last : T {
    char mesh_last_;

  protected:
    ~with_last();
};

// An empty base moves a first member that begins with an object of the same type. A container begins with its own.
template <class F> using allocator_of = typename F::allocator_type;
template <class F> constexpr bool may_be_displaced = std::is_class_v<F> && !is_detected<allocator_of, F>;

// ---- The rows ----

// Appends rows to a field table, as copies of the first one, which stands for what precedes the members.
struct member_rows {
    // pointer: to a pointer to a data member, which the ABI defines as its offset.
    [[gnu::cold, gnu::noinline]] void add(const char *name, const void *pointer, std::uint32_t size,
                                          std::uint32_t align, bool may_move = false) noexcept
    {
        std::ptrdiff_t offset;
        std::memcpy(&offset, pointer, sizeof offset);
        *++last = *first;
        last->name = name;
        last->offset = static_cast<std::uint32_t>(offset);
        last->size = size;
        last->align = align > first->align ? align : first->align;
        if (may_move && last->offset == last->align && first->size == 0)
            first->size = 1;
    }
    template <class T, class... Members> void add_all([[maybe_unused]] const members<Members...> &list) noexcept
    {
        [[maybe_unused]] const char *const *name = list.names;
        (add(*name++, &static_cast<const own_pointer<T, Members> &>(own_pointer<T, Members>(Members::value)),
             sizeof(type_of<Members>), Members::align, may_be_displaced<type_of<Members>>),
         ...);
    }
    // Any number of base classes may each begin with a pointer to a virtual table.
    [[gnu::cold, gnu::noinline]] void skip_bases(bool has_inherited) noexcept
    {
        first->size = first->owner_size;
        for (const mesh_field *row = last; row != first && !has_inherited; row--)
            first->size = row->offset < first->size ? row->offset : first->size;
    }
    mesh_field *first, *last;
};

template <class T, class... Fields, class... Tables, class... Unsaved>
bool write_members(const char *type_name, [[maybe_unused]] mesh_field *rows,
                   [[maybe_unused]] const members<Fields...> &fields, [[maybe_unused]] const members<Tables...> &tables,
                   [[maybe_unused]] const members<Unsaved...> &unsaved) noexcept
{
    rows->owner_name = type_name;
    if constexpr ((has_offset<T, Fields> && ...) && (has_offset<T, Tables> && ...) && (has_offset<T, Unsaved> && ...)) {
        // The end of a base class adds padding that the types of the members do not show.
        constexpr bool is_plain =
            (is_own<T, Fields> && ...) && (is_own<T, Tables> && ...) && (is_own<T, Unsaved> && ...);
        rows->name = "";
        rows->kind = MESH_FIELD_UNSAVED_;
        rows->size = std::is_empty_v<T> ? sizeof(T) : 0;
        rows->align = is_plain ? 1 : alignof(T);
        rows->owner_size = sizeof(T);
        rows->owner_align = alignof(T);
        member_rows all = {rows, rows};
        all.add_all<T>(fields);
        all.add_all<T>(tables);
        all.add_all<T>(unsaved);
        if constexpr (is_derivable<T> && !std::is_empty_v<T>) {
            const auto end = &with_last<T>::mesh_last_;
            all.add("", &end, 0, 1);
            all.last->size = static_cast<std::uint32_t>(sizeof(T)) - all.last->offset;
        }
        if constexpr (has_virtual_table<T>())
            all.skip_bases(!is_plain);
    }
    constexpr std::size_t others = (sizeof...(Tables) + ... + initializers_of<T, type_of<Unsaved>>);
    constexpr std::size_t listed =
        (others + ... + (is_one_of<Fields, Tables..., Unsaved...> ? 0 : initializers_of<T, type_of<Fields>>));
    if constexpr (std::is_aggregate_v<T> && listed < initializers_max)
        return takes_initializers<T, std::make_index_sequence<listed + 1>>;
    else
        return false;
}

template <class T> [[gnu::cold]] MESH_HIDDEN_ bool list_members(mesh_field *rows) noexcept
{
    return write_members<T>(field_labels<T>::list.type_name, rows, field_labels<T>::list, listed_tables<T>(),
                            listed_unsaved<T>());
}

// Lists the members of a class without MESH_FIELDS.
template <class T> [[gnu::cold]] MESH_HIDDEN_ bool list_unsaved_members(mesh_field *rows) noexcept
{
    return write_members<T>(qualified_name<T>::value.text, rows, members<>{}, listed_tables<T>(), listed_unsaved<T>());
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
