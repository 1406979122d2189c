// The functions of mesh/table.h as mesh::table and mesh::log use them: with codecs and exceptions. Internal.
//
// Each access that depends on a table's types presents them to the library, which knows the types that have written the
// table. The library also remembers its answer, because a table object may be a temporary or serve many processes.
#ifndef MESH_CPP_ROWS_HPP
#define MESH_CPP_ROWS_HPP

#include <mesh/cpp/describe.hpp>
#include <mesh/cpp/key_forms.hpp>
#include <mesh/cpp/suspend.hpp>

namespace mesh
{

namespace detail
{

// Throws the error of an operation on a table, with the table's name.
inline void check_table(int number, const char *table)
{
    if (number != MESH_OK)
        throw error(number, ("table " + std::string(table != nullptr ? table : "without a name")).c_str());
}

// Throws a mesh::unreadable that names a row.
[[noreturn, gnu::cold, gnu::noinline]] inline void refuse_row(const char *table, std::string_view key,
                                                              const char *problem)
{
    buffer decoded;
    char printed[48];
    check(mesh_key_to_term(bytes_of(key), &decoded));
    mesh_inspect_text(decoded.view(), printed, sizeof printed);
    throw unreadable(("table " + std::string(table) + ", key " + printed + ": " + problem).c_str());
}

// ---- The types of a table ----

template <class K, class V> struct MESH_HIDDEN_ row_types {
    static constexpr mesh_cpp_row_types value = {&shaped<std::decay_t<K>>::value, &shaped<std::decay_t<V>>::value,
                                                 &has_encoding_of<std::decay_t<K>>};
};

// Throws mesh::unreadable if this access would misread the table; see mesh_cpp_table_admit.
[[gnu::noinline]] inline void admit(const char *table, const mesh_cpp_row_types &types, mesh_cpp_access access,
                                    std::string_view key)
{
    mesh_reason why;
    const int number =
        suspending(mesh_cpp_table_admit, mesh_process_here(), table, &types, access, bytes_of(key), &why);
    if (number == MESH_ENOMATCH)
        throw unreadable(why.text);
    check_table(number, table);
}

template <class K> K key_of_row(const char *table, const mesh_cpp_row_types &types, std::string_view key)
{
    std::optional<K> decoded = try_decode_key<K>(key);
    if (decoded && encodes_back(*decoded, key))
        return std::move(*decoded);
    if (decoded) // the records may know which type has written it
        admit(table, types, MESH_CPP_SEARCH, key);
    refuse_row(table, key, "the key is of another type");
}

template <class V> V value_of_row(const char *table, std::string_view key, term value)
{
    try {
        return from_saved<V>(value);
    } catch (const unreadable &e) {
        refuse_row(table, key, e.problem());
    }
}

// ---- Reads ----

// The keys from `lower` up to but not including `upper`, and how they are read.
struct key_range {
    std::string lower, prefix;
    std::optional<std::string> upper;
    std::uint64_t limit = UINT64_MAX;
    bool reverse = false;

    // Returns the smallest key above `key`, if there is one.
    static std::optional<std::string> successor(std::string key)
    {
        if (key.size() != MESH_TABLE_KEY_MAX)
            return key + '\0';
        key.erase(key.find_last_not_of('\xff') + 1);
        if (key.empty())
            return std::nullopt;
        key.back() = static_cast<char>(key.back() + 1);
        return key;
    }
    void start_at(std::optional<std::string> key)
    {
        if (!key)
            upper.emplace();
        else if (*key > lower)
            lower = std::move(*key);
    }
    void end_before(std::optional<std::string> key)
    {
        if (key && (!upper || *key < *upper))
            upper = std::move(key);
    }
    bool is_bounded() const noexcept
    {
        return upper || !lower.empty() || !prefix.empty();
    }
    std::string_view any_bound() const noexcept
    {
        return !prefix.empty() ? prefix : upper ? *upper : lower;
    }
    mesh_range get() const noexcept
    {
        mesh_range range{};
        (reverse ? range.to : range.from) = bytes_of(lower);
        if (upper)
            (reverse ? range.from : range.to) = bytes_of(*upper);
        range.prefix = bytes_of(prefix);
        range.limit = limit != UINT64_MAX ? limit : 0;
        range.reverse = reverse;
        return range;
    }
};

// An open scan.
class scan
{
  public:
    scan(const char *table, const key_range &keys) : table_(table)
    {
        const mesh_range range = keys.get();
        check_table(mesh_table_scan(mesh_process_here(), table, &range, &cursor_), table);
    }
    scan(const scan &) = delete;
    scan &operator=(const scan &) = delete;
    ~scan()
    {
        mesh_table_close(mesh_process_here(), &cursor_);
    }
    template <class K, class V> std::pair<K, V> decode(const mesh_row &row, bool is_first) const
    {
        K key = key_of_row<K>(table_, row_types<K, V>::value, view_of(row.key));
        if (is_first)
            admit(table_, row_types<K, V>::value, MESH_CPP_DECODE, {});
        return {std::move(key), value_of_row<V>(table_, view_of(row.key), row.value)};
    }
    // Returns false at the end.
    bool next(mesh_row &row)
    {
        const int number = suspending(mesh_table_next, mesh_process_here(), &cursor_, &row);
        if (number != MESH_ENOROW)
            check_table(number, table_);
        return number == MESH_OK;
    }

  private:
    const char *table_;
    mesh_cursor cursor_{};
};

// The result of reading one row.
class found_row
{
  public:
    found_row(const char *table, std::string_view key)
    {
        number_ = suspending(mesh_table_get, mesh_process_here(), table, bytes_of(key), &result_);
        if (number_ != MESH_ENOROW)
            check_table(number_, table);
    }
    found_row(const found_row &) = delete;
    found_row &operator=(const found_row &) = delete;
    ~found_row()
    {
        mesh_result_release(&result_);
    }
    bool exists() const noexcept
    {
        return number_ == MESH_OK;
    }
    term value() const noexcept
    {
        return result_.value;
    }

  private:
    mesh_result result_;
    int number_;
};

inline std::uint64_t count_rows(const char *table)
{
    std::uint64_t count = 0;
    check_table(suspending(mesh_table_count, mesh_process_here(), table, &count), table);
    return count;
}

// ---- Changes ----

template <class K, class V> void put_row(const char *table, mesh_bytes key, const V &value)
{
    const message_of<V> encoded(value);
    check_table(encoded.error(), table);
    int number = mesh_cpp_table_put(table, &row_types<K, V>::value, key, encoded.view());
    if (number == MESH_ENOMATCH) {
        admit(table, row_types<K, V>::value, MESH_CPP_PUT, view_of(key));
        number = mesh_cpp_table_put(table, &row_types<K, V>::value, key, encoded.view());
    }
    check_table(number, table);
}

inline void erase_row(const char *table, std::string_view key)
{
    check_table(mesh_table_delete(mesh_process_here(), table, bytes_of(key)), table);
}

inline void erase_rows(const char *table, const key_range &keys)
{
    const mesh_range range = keys.get();
    if (keys.limit > 0)
        check_table(mesh_table_delete_range(mesh_process_here(), table, &range), table);
}

} // namespace detail

} // namespace mesh

#endif
