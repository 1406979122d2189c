// mesh::selection: a range of the rows of a mesh::table or a mesh::log (mesh/cpp/table.hpp).
#ifndef MESH_CPP_SELECTION_HPP
#define MESH_CPP_SELECTION_HPP

#include <memory>

#include <mesh/cpp/key_bounds.hpp>
#include <mesh/cpp/rows.hpp>

namespace mesh
{

// Selects rows of a table, in order of their keys. Each function returns a narrower selection, and only iterating
// reads rows. A loop may change the table, and sees the changes that are ahead of it.
template <class K, class V> class selection
{
    static_assert(is_key<K>::value, "a table's key is a number, a string, an enum, a time, or a tuple of these");

  public:
    using row = std::pair<K, V>;

    // An input iterator, which is valid until the handler returns.
    class iterator
    {
      public:
        using iterator_category = std::input_iterator_tag; // from <string>; <iterator> is slow to compile
        using value_type = row;
        using difference_type = std::ptrdiff_t;
        using pointer = const row *;
        using reference = const row &;

        iterator() = default;
        const row &operator*() const noexcept
        {
            return *row_;
        }
        const row *operator->() const noexcept
        {
            return &*row_;
        }
        iterator &operator++()
        {
            advance(false);
            return *this;
        }
        iterator operator++(int)
        {
            iterator before = *this;
            ++*this;
            return before;
        }
        bool operator==(const iterator &other) const noexcept
        {
            return scan_ == other.scan_;
        }
        bool operator!=(const iterator &other) const noexcept
        {
            return scan_ != other.scan_;
        }

      private:
        friend class selection;

        void advance(bool is_first)
        {
            mesh_row next;
            if (scan_->next(next))
                row_.emplace(scan_->template decode<K, V>(next, is_first));
            else
                scan_.reset();
        }

        std::shared_ptr<detail::scan> scan_; // null at the end
        std::optional<row> row_;
    };

    // The rows whose keys are >=, >, < and <= the given one, whatever the direction.
    [[nodiscard]] selection from(const detail::sought<K> &key) const
    {
        return with([&](detail::key_range &keys) { keys.start_at(detail::position_of(key)); });
    }
    [[nodiscard]] selection after(const detail::sought<K> &key) const
    {
        return with([&](detail::key_range &keys) { keys.start_at(keys.successor(detail::position_of(key))); });
    }
    [[nodiscard]] selection before(const detail::sought<K> &key) const
    {
        return with([&](detail::key_range &keys) { keys.end_before(detail::position_of(key)); });
    }
    [[nodiscard]] selection through(const detail::sought<K> &key) const
    {
        return with([&](detail::key_range &keys) { keys.end_before(keys.successor(detail::position_of(key))); });
    }
    // The rows whose keys begin with this text, or with these elements of a tuple. It replaces an earlier prefix.
    template <class... P> [[nodiscard]] selection prefix(const P &...parts) const
    {
        return with([&](detail::key_range &keys) {
            if constexpr (std::is_same_v<K, std::string>)
                keys.prefix = std::string_view(parts...);
            else
                keys.prefix = detail::prefix_of<K>(std::index_sequence_for<P...>(), parts...);
        });
    }
    // Reads from the highest key down.
    [[nodiscard]] selection reverse() const
    {
        return with([](detail::key_range &keys) { keys.reverse = true; });
    }
    // Reads at most `count` rows.
    [[nodiscard]] selection limit(std::uint64_t count) const
    {
        return with([&](detail::key_range &keys) { keys.limit = std::min(keys.limit, count); });
    }

    iterator begin() const
    {
        iterator at;
        if (keys_.limit > 0) {
            admit_bounds(MESH_CPP_SEARCH);
            at.scan_ = std::make_shared<detail::scan>(name_, keys_);
            at.advance(true);
        }
        return at;
    }
    iterator end() const noexcept
    {
        return {};
    }
    bool empty() const
    {
        mesh_row any;
        admit_bounds(MESH_CPP_SEARCH);
        return keys_.limit == 0 || !detail::scan(name_, limit(1).keys_).next(any);
    }
    // Returns the row that would be read first, if there is one.
    std::optional<row> first() const
    {
        return limit(1).begin().row_;
    }
    // Return all selected rows, or their values, in the order of reading.
    std::vector<row> rows() const
    {
        return std::vector<row>(begin(), end());
    }
    std::vector<V> values() const
    {
        std::vector<V> all;
        for (iterator at = begin(); at != end(); ++at)
            all.push_back(std::move(at.row_->second));
        return all;
    }

  private:
    template <class, class> friend class table;
    template <class> friend class log;

    // This is a template so that the key in erase({0}) is not taken for a null name.
    template <class Char> explicit selection(const Char *name) noexcept : name_(name)
    {
    }
    template <class F> selection with(F narrow) const
    {
        selection narrowed = *this;
        narrow(narrowed.keys_);
        return narrowed;
    }
    // Bounds select the right rows only among keys of their own encoding.
    void admit_bounds(mesh_cpp_access access) const
    {
        if (keys_.limit > 0 && keys_.is_bounded())
            detail::admit(name_, detail::row_types<K, V>::value, access, keys_.any_bound());
    }

    const char *name_;
    detail::key_range keys_;
};

} // namespace mesh

#endif
