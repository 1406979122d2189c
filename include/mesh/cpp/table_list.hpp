// MESH_TABLES: the tables of a module's class, so that their types are compared when the module is loaded.
//
//     MESH_TABLES(shop, orders, history);
//     MESH_DROPPED_TABLES(shop, carts, "old-orders");
//
// Write these macros beside MESH_FIELDS, with `friend` inside the class for private members. A table that is not listed
// works too, but is compared only at its first use. As a member, it then belongs in MESH_UNSAVED.
//
// A table's name is an argument of its constructor. To learn the names, the library constructs and destroys an object
// of the class, outside any process.
#ifndef MESH_CPP_TABLE_LIST_HPP
#define MESH_CPP_TABLE_LIST_HPP

#include <mesh/cpp/detail/members.hpp>
#include <mesh/cpp/table.hpp>

// MESH_TABLES(type, member…) lists up to 64 members that are a mesh::table or a mesh::log.
#define MESH_TABLES(...) MESH_DECLARE_(mesh_tables_of, checked_tables, MESH_FIELDS_ONE_, __VA_ARGS__)

// MESH_DROPPED_TABLES(type, name…) lists former tables, whose rows are no longer wanted. It deletes nothing. A name is
// an identifier, or a string literal without escapes.
#define MESH_DROPPED_TABLES(type, ...)                                                                                 \
    constexpr __attribute__((unused)) const char *mesh_dropped_tables_of(::mesh::detail::tag<type>) noexcept           \
    {                                                                                                                  \
        return #__VA_ARGS__;                                                                                           \
    }                                                                                                                  \
    static_assert(true, "")

namespace mesh
{

namespace detail
{

template <class T> using dropped_tables_of = decltype(mesh_dropped_tables_of(tag<T>{}));

template <class... Members> constexpr auto checked_tables(const char *type_name, Members... each) noexcept
{
    static_assert((is_detected<table_trait_of, type_of<Members>> && ...),
                  "MESH_TABLES lists only a mesh::table or a mesh::log");
    return members_of(type_name, each...);
}

template <class K, class V, bool IsLog>
[[gnu::cold]] int try_row(mesh_bytes key, [[maybe_unused]] mesh_term value, mesh_reason *why) noexcept
{
    if (IsLog && key.len == 0) // the last number of an empty log
        return MESH_OK;
    return trial(why, [&] {
        if constexpr (owns<K> && is_readable<K>) {
            const std::optional<K> decoded = try_decode_key<K>(view_of(key));
            if (!decoded || !encodes_back(*decoded, view_of(key)))
                throw unreadable("the key is of another type");
        }
        if constexpr (is_readable<V>)
            from_saved<V>(value);
    });
}

// The arguments of a mesh_tables_fn.
struct table_visitor {
    void (*each)(void *context, const mesh_table_shape *table);
    void *context;

    template <class Table, class K, class V> void visit(const table_reads<Table, K, V> &one) const
    {
        const mesh_cpp_row_types &types = row_types<K, V>::value;
        const mesh_table_shape found = {one.name(), types.key, types.value,
                                        &try_row<K, V, std::is_same_v<Table, log<V>>>};
        if (found.name != nullptr)
            each(context, &found);
    }
    template <class T, class... Members> void visit_members(const members<Members...> &) const
    {
        const auto object = std::make_unique<T>();
        (visit((*object).*Members::value), ...);
    }
    // names: the text of the arguments of MESH_DROPPED_TABLES.
    void visit_dropped(const char *names) const
    {
        while (*(names += std::strspn(names, ", ")) != '\0') {
            const bool is_quoted = *names == '"';
            names += is_quoted;
            const std::string name(names, std::strcspn(names, is_quoted ? "\"" : ", "));
            const mesh_table_shape dropped = {name.c_str(), nullptr, nullptr, nullptr};
            each(context, &dropped);
            names += name.size() + (names[name.size()] == '"');
        }
    }
};

template <class T>
[[gnu::cold]] MESH_HIDDEN_ int list_tables(void (*each)(void *, const mesh_table_shape *), void *context)
{
    const table_visitor visitor = {each, context};
    try {
        if constexpr (is_detected<tables_of, T>)
            visitor.visit_members<T>(mesh_tables_of(tag<T>{}));
        if constexpr (is_detected<dropped_tables_of, T>)
            visitor.visit_dropped(mesh_dropped_tables_of(tag<T>{}));
        return MESH_OK;
    } catch (...) {
        return MESH_EINIT;
    }
}

template <class T>
constexpr mesh_tables_fn
    declared_tables<T, std::enable_if_t<is_detected<tables_of, T> || is_detected<dropped_tables_of, T>>> =
        &list_tables<T>;

} // namespace detail

} // namespace mesh

#endif
