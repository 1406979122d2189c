// mesh::rest: fields by name, as terms. It holds the fields that this version of a struct does not know.
#ifndef MESH_CPP_REST_HPP
#define MESH_CPP_REST_HPP

#include <mesh/cpp/codec.hpp>

namespace mesh
{

namespace detail
{

struct struct_access;

// Collects the pairs of a map whose size is not known in advance.
class map_builder
{
  public:
    // Appends the header of the map to buf. The caller then appends each pair, and calls count.
    int begin(mesh_buf *buf) noexcept
    {
        buf_ = buf;
        header_at_ = buf->len;
        return mesh_put_map(buf, 0);
    }
    void count() noexcept
    {
        pairs_++;
    }
    // Appends a pair that is already encoded, from `first` to `last`.
    int copy(const mesh_reader &first, const mesh_reader &last) noexcept
    {
        pairs_++;
        return mesh_buf_append(buf_, first.at, static_cast<std::size_t>(last.at - first.at));
    }
    // Writes the number of pairs into the header (MAP_EXT).
    void end() const noexcept
    {
        wire::store32(buf_->data + header_at_ + 1, pairs_);
    }

  private:
    mesh_buf *buf_ = nullptr;
    std::size_t header_at_ = 0;
    std::uint32_t pairs_ = 0;
};

// Returns the value of a field in a map, or an empty term. The map may be an empty term.
[[gnu::noinline]] inline term field_in(term map, std::string_view wanted) noexcept
{
    mesh_reader r = mesh_reader_of(map);
    std::uint32_t pairs = 0;
    mesh_read_map(&r, &pairs);
    for (std::string_view name; pairs > 0; pairs--) {
        const bool named = read_name(&r, name);
        term found;
        if ((!named && mesh_read_skip(&r) != MESH_OK) || mesh_read_term(&r, &found) != MESH_OK)
            break;
        if (named && name == wanted)
            return found;
    }
    return {};
}

} // namespace detail

// A member of this type that is listed in MESH_FIELDS keeps the struct's unknown fields, and writes them back. The hook
// upgrade_fields receives all fields of the term in one. Each operation takes time proportional to the content.
class rest
{
  public:
    bool empty() const noexcept
    {
        mesh_reader r = mesh_reader_of(map_.view());
        std::uint32_t pairs = 0;
        return mesh_read_map(&r, &pairs) != MESH_OK || pairs == 0;
    }
    // Returns all fields as a map, or an empty term. The view is valid until this object changes.
    term view() const noexcept
    {
        return map_.view();
    }
    bool has(std::string_view name) const noexcept
    {
        return !detail::field_in(view(), name).empty();
    }
    // Returns whether the field exists and can be read as a T.
    template <class T> bool holds(std::string_view name) const
    {
        T ignored{};
        mesh_reader r = mesh_reader_of(detail::field_in(view(), name));
        detail::reading how(detail::source::probe);
        return r.at != r.end && detail::read_as(&r, ignored, &how) == MESH_OK && r.at == r.end;
    }

    // Removes a field, and returns its value if it existed. Throws mesh::unreadable if that is not a T.
    template <class T> std::optional<T> take(std::string_view name)
    {
        static_assert(detail::owns<T>, "take needs a type that has a mesh::codec and is not a view");
        std::optional<T> taken;
        mesh_reader r = mesh_reader_of(detail::field_in(view(), name));
        if (r.at == r.end)
            return taken;
        detail::reading how(detail::source::saved);
        if (const int number = detail::read_as(&r, taken.emplace(), &how))
            how.check(mesh_cpp_describe(why_of(&how), number, "%.*s", static_cast<int>(name.size()), name.data()));
        drop(name);
        return taken;
    }
    // Adds a field. Throws mesh::unreadable if it exists with another value, since one of the two would be lost.
    template <class T> void put(std::string_view name, const T &field)
    {
        const detail::message_of<T> encoded(field);
        check(encoded.error(), "adding a field");
        const term existing = detail::field_in(view(), name);
        if (existing.empty())
            return replace(name, encoded.view());
        if (existing != encoded.view())
            throw unreadable((std::string(name) + ": saved in its old and its new form, which differ").c_str());
    }
    // Gives a field another name, if it exists. Throws as put does.
    void rename(std::string_view old_name, std::string_view new_name);
    // Removes a field, if it exists.
    void drop(std::string_view name)
    {
        replace(name, term());
    }

    friend bool operator==(const rest &a, const rest &b) noexcept
    {
        return a.empty() || b.empty() ? a.empty() == b.empty() : a.map_ == b.map_;
    }
    friend bool operator!=(const rest &a, const rest &b) noexcept
    {
        return !(a == b);
    }

  private:
    friend struct detail::struct_access;

    // Removes the first field of this name, and adds one with the value `with` unless that is empty.
    void replace(std::string_view name, term with)
    {
        const term old = detail::field_in(view(), name);
        buffer rebuilt;
        detail::map_builder map;
        check(map.begin(&rebuilt));
        mesh_reader r = mesh_reader_of(view());
        std::uint32_t pairs = 0;
        for (mesh_read_map(&r, &pairs); pairs > 0; pairs--) {
            const mesh_reader first = r;
            check(mesh_read_skip(&r));
            const bool replaced = r.at == old.data;
            check(mesh_read_skip(&r));
            if (!replaced)
                check(map.copy(first, r));
        }
        if (!with.empty()) {
            check(mesh_put_atom(&rebuilt, detail::bytes_of(name)));
            check(mesh_put_term(&rebuilt, with));
            map.count();
        }
        map.end();
        map_ = kept_term(rebuilt.view());
    }

    kept_term map_;
    kept_term absent_; // the defaults of the known fields that the term lacked, if it had unknown ones
};

inline void rest::rename(std::string_view old_name, std::string_view new_name)
{
    const kept_term moved(detail::field_in(view(), old_name));
    if (moved.empty())
        return;
    drop(old_name);
    put(new_name, moved);
}

} // namespace mesh

#endif
