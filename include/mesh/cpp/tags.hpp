// Finding typed actors by their tags (mesh/find.h).
//
//     self.tag("status", status::offline);
//
//     for (const mesh::actor<device> &one : node.find<device>("iot", "status").equal(status::offline))
//         one.cast(&device::ping);
//
// A value is any key of key.hpp. Numbers and times compare by value, whatever their types and units, but the enum value
// offline and the string "offline" differ. Results are read a page at a time, and are not a snapshot.
#ifndef MESH_CPP_TAGS_HPP
#define MESH_CPP_TAGS_HPP

#include <mesh/cpp/actor.hpp>
#include <mesh/cpp/key.hpp>
#include <mesh/find.h>

namespace mesh
{

// A reference to a process that a query has found, and the value of its tag.
template <class T> class tagged : public actor<T>
{
  public:
    tagged(node_ref node, const mesh::address &to, std::string_view value) : actor<T>(node, to), value_(value)
    {
    }
    // Converts between units. Throws MESH_ENOMATCH if V cannot hold the value.
    template <class V> V tag_value() const
    {
        static_assert(codec<V>::owns, "a tag that is read needs a type without views, such as std::string");
        buffer decoded;
        check(mesh_key_to_term(detail::bytes_of(value_), &decoded), "reading a tag");
        return term(decoded.view()).as<V>();
    }

  private:
    std::string value_;
};

// Selects the processes that have a tag, in order of its values. Each function returns a changed query, and only
// iterating asks the store. A second call of the same function replaces the argument of the first.
template <class T> class tag_query
{
  public:
    // An input iterator, which compares only with end().
    class iterator
    {
      public:
        iterator(const iterator &) = delete;
        iterator &operator=(const iterator &) = delete;
        ~iterator()
        {
            mesh_found_release(&page_);
        }
        tagged<T> operator*() const
        {
            const mesh_tagged &match = page_.match[at_];
            return {node_, {capability_, module_, detail::view_of(match.id)}, detail::view_of(match.value)};
        }
        iterator &operator++()
        {
            if (--left_ > 0 && ++at_ == page_.count) {
                check(detail::suspending(mesh_find_next, node_.get(), &page_), "finding processes");
                at_ = 0;
            }
            return *this;
        }
        bool operator!=(std::nullptr_t) const noexcept
        {
            return left_ > 0 && at_ < page_.count;
        }

      private:
        friend class tag_query;
        explicit iterator(const tag_query &of)
            : node_(of.node_), capability_(of.capability_), module_(of.module_), left_(of.limit_)
        {
            const mesh_query query = of.get();
            if (left_ > 0)
                check(detail::suspending(mesh_find, node_.get(), &query, &page_), "finding processes");
        }

        node_ref node_;
        const char *capability_, *module_;
        std::uint64_t left_;
        mesh_found page_{};
        std::size_t at_ = 0;
    };

    // The names are not copied.
    tag_query(node_ref node, const char *capability, const char *module, const char *tag) noexcept
        : node_(node), capability_(capability), module_(module), tag_(tag)
    {
    }

    // The values that are ==, >= and < the given one, whatever the direction.
    template <class V> [[nodiscard]] tag_query equal(const V &value) const
    {
        return with(&tag_query::equal_, detail::key_bytes(value));
    }
    template <class V> [[nodiscard]] tag_query from(const V &value) const
    {
        return with(&tag_query::lower_, detail::key_bytes(value));
    }
    template <class V> [[nodiscard]] tag_query before(const V &value) const
    {
        return with(&tag_query::upper_, detail::key_bytes(value));
    }
    // The values that begin with this text, or with the elements of this tuple.
    template <class V> [[nodiscard]] tag_query prefix(const V &value) const
    {
        return with(&tag_query::prefix_, detail::key_bytes(value));
    }
    [[nodiscard]] tag_query reverse() const
    {
        return with(&tag_query::reverse_, true);
    }
    [[nodiscard]] tag_query limit(std::uint64_t count) const
    {
        return with(&tag_query::limit_, count);
    }

    iterator begin() const
    {
        return iterator(*this);
    }
    std::nullptr_t end() const noexcept
    {
        return nullptr;
    }
    std::vector<std::string> ids() const
    {
        std::vector<std::string> all;
        for (const tagged<T> &one : *this)
            all.push_back(one.id());
        return all;
    }

  private:
    using bound = std::optional<std::string>;

    template <class F, class V> tag_query with(F tag_query::*field, V value) const
    {
        tag_query narrowed = *this;
        narrowed.*field = std::move(value);
        return narrowed;
    }
    mesh_query get() const noexcept
    {
        const auto bytes_or_none = [](const bound &key) { return key ? detail::bytes_of(*key) : mesh_bytes{}; };
        mesh_query query{};
        query.capability = capability_;
        query.module = module_;
        query.tag = tag_;
        query.equal = bytes_or_none(equal_);
        query.from = bytes_or_none(reverse_ ? upper_ : lower_);
        query.to = bytes_or_none(reverse_ ? lower_ : upper_);
        query.prefix = bytes_or_none(prefix_);
        query.limit = static_cast<std::uint32_t>(std::min<std::uint64_t>(limit_, MESH_FIND_LIMIT_MAX));
        query.reverse = reverse_;
        return query;
    }

    node_ref node_;
    const char *capability_, *module_, *tag_;
    bound equal_, lower_, upper_, prefix_;
    std::uint64_t limit_ = UINT64_MAX;
    bool reverse_ = false;
};

template <class T> tag_query<T> node_ref::find(const char *capability, const char *tag) const
{
    return {*this, capability, detail::module_name_in(detail::newest_module_name<T>), tag};
}

template <class T> tag_query<T> node_ref::find(const char *capability, const char *module, const char *tag) const
{
    return {*this, capability, module, tag};
}

} // namespace mesh

#endif
