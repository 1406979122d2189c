// Tables and logs in C++: state of a durable process that is saved by the row (mesh/table.h).
//
//     mesh::table<std::int64_t, order> orders{"orders"};
//     mesh::log<message> history{"history", mesh::keep_last(10000)};
//
//     orders.put(7, order{"tea", 2});
//     for (const auto &[number, one] : orders.from(5).reverse().limit(50))
//         total += one.qty;
//
// These objects hold no rows, and act on the table of the running process. They are members of its class, listed in
// MESH_TABLES. Reads return copies and may suspend the handler. So may the changes of a log and `update`, which read
// first. Errors are thrown as mesh::error, with the codes of mesh/table.h. A row that does not fit its types, and an
// access that would misread the rows of other types, throw mesh::unreadable.
//
// A parameter of the type sought<K> takes anything that converts to K, and compares it with the keys by value.
#ifndef MESH_CPP_TABLE_HPP
#define MESH_CPP_TABLE_HPP

#include <mesh/cpp/selection.hpp>

namespace mesh
{

namespace detail
{

// The functions that a table and a log share. Table::all() selects every row.
template <class Table, class K, class V> class table_reads
{
  public:
    using is_mesh_table = std::true_type;

    const char *name() const noexcept
    {
        return name_;
    }
    // Returns the value of a key, if the table has it.
    std::optional<V> get(const detail::sought<K> &key) const
    {
        const std::string encoded = detail::lookup_of(key);
        const found_row found(name_, encoded);
        admit(name_, row_types<K, V>::value, found.exists() ? MESH_CPP_DECODE : MESH_CPP_SEARCH, encoded);
        if (!found.exists())
            return std::nullopt;
        return std::optional<V>(std::in_place, value_of_row<V>(name_, encoded, found.value()));
    }
    // Like get, but throws MESH_ENOROW for a missing key.
    V at(const detail::sought<K> &key) const
    {
        std::optional<V> value = get(key);
        check_table(value ? MESH_OK : MESH_ENOROW, name_);
        return std::move(*value);
    }
    bool contains(const detail::sought<K> &key) const
    {
        const std::string encoded = detail::lookup_of(key);
        const bool exists = found_row(name_, encoded).exists();
        if (!exists)
            admit(name_, row_types<K, V>::value, MESH_CPP_SEARCH, encoded);
        return exists;
    }
    bool empty() const
    {
        return everything().empty();
    }

    // See mesh::selection.
    [[nodiscard]] selection<K, V> from(const detail::sought<K> &key) const
    {
        return everything().from(key);
    }
    [[nodiscard]] selection<K, V> after(const detail::sought<K> &key) const
    {
        return everything().after(key);
    }
    [[nodiscard]] selection<K, V> before(const detail::sought<K> &key) const
    {
        return everything().before(key);
    }
    [[nodiscard]] selection<K, V> through(const detail::sought<K> &key) const
    {
        return everything().through(key);
    }
    [[nodiscard]] selection<K, V> reverse() const
    {
        return everything().reverse();
    }
    [[nodiscard]] selection<K, V> limit(std::uint64_t count) const
    {
        return everything().limit(count);
    }
    auto begin() const
    {
        return everything().begin();
    }
    auto end() const noexcept
    {
        return typename selection<K, V>::iterator();
    }

  protected:
    constexpr explicit table_reads(const char *name) noexcept : name_(name)
    {
    }

  private:
    selection<K, V> everything() const
    {
        return static_cast<const Table *>(this)->all();
    }

    const char *name_;
};

} // namespace detail

// An ordered map whose rows are saved individually.
template <class K, class V> class table : public detail::table_reads<table<K, V>, K, V>
{
  public:
    // The name is not copied, so it is usually a literal.
    constexpr explicit table(const char *name) noexcept : detail::table_reads<table, K, V>(name)
    {
    }

    // Inserts or replaces a row.
    void put(const K &key, const V &value)
    {
        if constexpr (detail::is_integer<K> && std::is_signed_v<K>)
            detail::put_row<K, V>(this->name(), mesh_key_int(key), value);
        else if constexpr (detail::is_integer<K>)
            detail::put_row<K, V>(this->name(), mesh_key_uint(key), value);
        else
            detail::put_row<K, V>(this->name(), detail::bytes_of(detail::key_bytes(key)), value);
    }
    // Calls change(V &) with the value of a key, or with V{} if it is missing. Saves and returns the result.
    template <class F> V update(const K &key, F change)
    {
        V value = this->get(key).value_or(V{});
        change(value);
        put(key, value);
        return value;
    }
    // Deletes a row, if it exists.
    void erase(const detail::sought<K> &key)
    {
        const std::string encoded = detail::lookup_of(key);
        detail::admit(this->name(), detail::row_types<K, V>::value, MESH_CPP_ERASE, encoded);
        detail::erase_row(this->name(), encoded);
    }
    // Deletes rows without reading them, as in orders.erase(orders.before(100)). Throws MESH_EINVAL if the selection
    // has a limit, or is of another table.
    void erase(const selection<K, V> &rows)
    {
        detail::check_table(std::string_view(rows.name_) == this->name() ? MESH_OK : MESH_EINVAL, this->name());
        rows.admit_bounds(MESH_CPP_ERASE_RANGE);
        detail::erase_rows(this->name(), rows.keys_);
    }
    // Deletes all rows, whatever types have written them.
    void clear()
    {
        detail::erase_rows(this->name(), {});
    }

    std::uint64_t size() const
    {
        return detail::count_rows(this->name());
    }
    [[nodiscard]] selection<K, V> all() const
    {
        return selection<K, V>(this->name());
    }
    template <class... P> [[nodiscard]] selection<K, V> prefix(const P &...parts) const
    {
        return all().prefix(parts...);
    }
    // Return the rows with the lowest and the highest key.
    std::optional<std::pair<K, V>> first() const
    {
        return all().first();
    }
    std::optional<std::pair<K, V>> last() const
    {
        return all().reverse().first();
    }
};

// The number of newest entries that a log keeps.
struct keep_last {
    constexpr explicit keep_last(std::uint64_t count_) noexcept : count(count_)
    {
    }
    std::uint64_t count;
};

// A table whose entries are appended, and numbered from 1. A number is not used twice, unless the process is forgotten:
// while the log is empty, a row with an empty key holds the last number.
template <class V> class log : public detail::table_reads<log<V>, std::uint64_t, V>
{
  public:
    // name: not copied, so usually a literal. kept: older entries are deleted by append; at least 1.
    constexpr explicit log(const char *name, keep_last kept = keep_last(UINT64_MAX)) noexcept
        : detail::table_reads<log, std::uint64_t, V>(name), kept_(kept.count)
    {
    }

    // Adds an entry, and returns its number.
    std::uint64_t append(const V &value)
    {
        detail::check_table(kept_ > 0 ? MESH_OK : MESH_EINVAL, this->name());
        const tail end = find_tail();
        const std::uint64_t number = end.number + 1;
        detail::put_row<std::uint64_t, V>(this->name(), mesh_key_uint(number), value);
        if (end.is_marker)
            detail::erase_row(this->name(), "");
        if (number > kept_)
            trim(number - kept_);
        return number;
    }
    // Deletes the entries whose numbers are lower.
    void erase_before(const detail::sought<std::uint64_t> &number)
    {
        const std::uint64_t last = last_number();
        detail::erase_rows(this->name(), all().before(number).keys_);
        if (last > 0 && detail::position_of(number) > encode_key(last))
            detail::check_table(
                mesh_table_put(mesh_process_here(), this->name(), mesh_str(""), mesh::value(last).view()),
                this->name());
    }
    void clear()
    {
        erase_before(UINT64_MAX);
    }

    // Returns the number of the entry that was appended last, or 0.
    std::uint64_t last_number() const
    {
        return find_tail().number;
    }
    // Returns the newest entries, oldest first.
    std::vector<V> last(std::uint64_t count) const
    {
        std::vector<V> newest = all().reverse().limit(count).values();
        std::reverse(newest.begin(), newest.end());
        return newest;
    }
    std::uint64_t size() const
    {
        const std::uint64_t count = detail::count_rows(this->name());
        return count == 1 && find_tail().is_marker ? 0 : count;
    }
    [[nodiscard]] selection<std::uint64_t, V> all() const
    {
        return selection<std::uint64_t, V>(this->name()).from(1);
    }

  private:
    struct tail {
        std::uint64_t number;
        bool is_marker;
    };

    // Throws unless the last key is an integer. Integers sort first, so the deletions of a log need no other check.
    tail find_tail() const
    {
        detail::key_range newest;
        newest.reverse = true;
        newest.limit = 1;
        detail::scan rows(this->name(), newest);
        mesh_row row;
        if (!rows.next(row))
            return {0, false};
        if (row.key.len == 0)
            return {term(row.value).as<std::uint64_t>(), true};
        const mesh_cpp_row_types &types = detail::row_types<std::uint64_t, V>::value;
        return {detail::key_of_row<std::uint64_t>(this->name(), types, detail::view_of(row.key)), false};
    }
    // Deletes the entries up to `number`. The first time it deletes a range, in case the log has kept more before.
    void trim(std::uint64_t number)
    {
        if (number == trimmed_ + 1)
            detail::erase_row(this->name(), encode_key(number));
        else
            detail::erase_rows(this->name(), all().through(number).keys_);
        trimmed_ = number;
    }

    std::uint64_t kept_;
    std::uint64_t trimmed_ = 0; // no entry up to this number exists
};

} // namespace mesh

#endif
