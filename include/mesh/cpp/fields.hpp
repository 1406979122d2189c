// MESH_FIELDS: the codec of a struct, which is a map with one atom key for each field.
//
//     struct item {
//         std::string sku;
//         int qty = 0;
//     };
//     MESH_FIELDS(item, sku, qty);     // %{sku: "tea", qty: 2}
//
// Write the macros of this header in the namespace of the struct or in the global one, before the first use of the
// codec. For private members, write `friend MESH_FIELDS(…);` inside the class.
//
// List every member in MESH_FIELDS, MESH_UNSAVED or MESH_TABLES: a module that uses a struct with any other cannot be
// registered (docs/reference/types.md#unlisted-members).
//
// Reading accepts binary keys too, and in a message a keyword list. A missing field keeps its default. An unknown field
// goes to the struct's mesh::rest if it lists one, and is otherwise a mismatch, except beside a known one in a reply.
// A struct may convert older forms of itself with
//
//     static void upgrade_fields(mesh::rest &fields);
//
// which receives all fields of each term before they are read. It must leave the current form as it is.
//
// Only two small functions are instantiated for each field. The loops over the fields are shared by all structs, which
// keeps compilation fast.
#ifndef MESH_CPP_FIELDS_HPP
#define MESH_CPP_FIELDS_HPP

#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/rest.hpp>
#include <mesh/cpp/saved_as.hpp>

// MESH_FIELDS(type, member…) lists up to 64 data members of a struct.
#define MESH_FIELDS(...) MESH_DECLARE_(mesh_fields_of, checked_fields, MESH_FIELDS_ONE_, __VA_ARGS__)
#define MESH_FIELDS_ONE_(x)                                                                                            \
    , ::mesh::detail::member<&mesh_declared::x,                                                                        \
                             ::mesh::detail::is_mutable<decltype((::std::declval<const mesh_declared &>().x))>,        \
                             __alignof__(::std::declval<const mesh_declared &>().x)>                                   \
    {                                                                                                                  \
#x                                                                                                             \
    }

// MESH_UNSAVED(type, member…) lists up to 64 data members that are left out on purpose, such as caches and timers. They
// have their default values again after each restore.
#define MESH_UNSAVED(...) MESH_DECLARE_(mesh_unsaved_of, members_of, MESH_FIELDS_ONE_, __VA_ARGS__)

// MESH_DROPPED_FIELDS(type, name…) lists former fields, whose values are discarded when they are read.
#define MESH_DROPPED_FIELDS(...) MESH_DECLARE_(mesh_dropped_of, members_of, MESH_DROPPED_FIELDS_ONE_, __VA_ARGS__)
#define MESH_DROPPED_FIELDS_ONE_(x)                                                                                    \
    , ::mesh::detail::member<0>                                                                                        \
    {                                                                                                                  \
#x                                                                                                             \
    }

namespace mesh
{

namespace detail
{

template <class Reference> constexpr bool is_mutable = !std::is_const_v<std::remove_reference_t<Reference>>;

template <class T> using fields_of = decltype(mesh_fields_of(tag<T>{}));
template <class T> using dropped_of = decltype(mesh_dropped_of(tag<T>{}));
template <class T> using upgrade_name = decltype(&T::upgrade_fields);
template <class T> using upgrade_of = decltype(static_cast<void (*)(rest &)>(&T::upgrade_fields));
template <class T> using table_trait_of = typename T::is_mesh_table;

template <class F, class C> F *pointee_of(F C::*);
template <class Member> using type_of = std::remove_pointer_t<decltype(pointee_of(Member::value))>;

// True if a listed member is saved under its name, unlike a table or a mesh::rest.
template <class F> constexpr bool is_field = !is_detected<table_trait_of, F> && !std::is_same_v<F, rest>;

// ---- The description of a struct, without its type ----

// The name of a field as an atom, and 0xff for each of its bytes. If the name is too long, the mask is zero, and
// so no term matches.
struct field_key {
    std::uint8_t bytes[16], mask[16];
};

struct layout : mesh_cpp_layout {
    const field_key *keys;
};

struct struct_access {
    // Appends the fields of an object, and the unknown ones, which may be null.
    [[gnu::noinline]] static int put(mesh_buf *buf, const layout &of, const void *object, const rest *unknown) noexcept
    {
        if (unknown != nullptr && !unknown->map_.empty()) {
            const mesh_cpp_rest kept = {unknown->map_.view(), unknown->absent_.view()};
            return mesh_cpp_put_fields(buf, &of, object, &kept);
        }
        const std::size_t header = buf->len;
        if (const int error = wire::put_map(buf, static_cast<std::uint32_t>(of.count)))
            return error;
        const field_key *key = of.keys;
        for (const mesh_cpp_field *f = of.fields, *const end = f + of.count; f != end; f++, key++) {
            int error = put_key(buf, *key, *f);
            error = error != MESH_OK ? error : f->put(buf, object);
            if (__builtin_expect(error != MESH_OK, 0))
                if (const int failure = mesh_cpp_omit_field(buf, header, f, end, error))
                    return failure;
        }
        return MESH_OK;
    }

    // Reads a map or a keyword list into an object. Its unknown fields replace *unknown, if that is not null.
    [[gnu::noinline]] static int get(mesh_reader *r, const layout &of, void *object, rest *unknown, reading *how)
    {
        const std::uint8_t *const map = r->at;
        std::uint32_t pairs = 0;
        if (const int error = wire::read_map(r, &pairs))
            return error == MESH_ENOMATCH ? get_keywords(r, of, object, unknown, how) : error;
        const field_key *key = of.keys, *const last = key + std::min<std::size_t>(pairs, of.count);
        for (const mesh_cpp_field *f = of.fields; key != last; key++, f++) {
            const std::uint8_t *const pair = r->at;
            if (!skip_key(r, *key))
                break;
            if (const int error = f->get(r, object, how))
                if (field_failed(error, f->name, pair, r, how) != MESH_OK)
                    return error;
        }
        const auto done = static_cast<std::uint32_t>(key - of.keys);
        return done == pairs && unknown == nullptr
                   ? MESH_OK
                   : get_pairs<false>(r, {map, r->end, 0}, pairs - done, done, of, object, unknown, how);
    }

    [[gnu::noinline]] static int get_keywords(mesh_reader *r, const layout &of, void *object, rest *unknown,
                                              reading *how)
    {
        const mesh_reader list = *r;
        std::uint32_t pairs = 0;
        return begin_keywords(r, pairs, how) ? get_pairs<true>(r, list, pairs, 0, of, object, unknown, how)
                                             : MESH_ENOMATCH;
    }

    // Reads the remaining pairs of `map`, in any order. The fields before `next` have been read.
    template <bool IsKeywords>
    [[gnu::noinline]] static int get_pairs(mesh_reader *r, const mesh_reader &map, std::uint32_t pairs,
                                           std::size_t next, const layout &of, void *object, rest *unknown,
                                           reading *how)
    {
        std::uint64_t seen = next < 64 ? (std::uint64_t{1} << next) - 1 : UINT64_MAX;
        bool has_others = unknown != nullptr && !unknown->map_.empty();
        for (; pairs > 0; pairs--) {
            if (IsKeywords && mesh_cpp_enter_keyword(r, why_of(how)) != MESH_OK)
                return MESH_ENOMATCH;
            const mesh_reader first = *r;
            std::string_view name;
            const std::size_t at = read_name(r, name) ? index_of(of, name, next) : of.count;
            if (at == of.count) {
                const bool refuse = unknown == nullptr && !skips_unknown_fields(how);
                *r = first;
                if (pairs == 1 && seen == 0 && unknown == nullptr && is_reply(how) && is_foreign(map, of))
                    return mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH,
                                                  ": the map has only unknown fields, such as ", r, "");
                if (const int error = mesh_cpp_skip_field(r, &of, is_saved(how), refuse, why_of(how)))
                    return error;
                has_others = unknown != nullptr;
                continue;
            }
            const std::uint64_t bit = std::uint64_t{1} << at;
            if ((seen & bit) != 0)
                return mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ".%s: duplicate field", of.fields[at].name);
            if (const int error = of.fields[at].get(r, object, how))
                if (field_failed(error, of.fields[at].name, first.at, r, how) != MESH_OK)
                    return error;
            seen |= bit;
            next = at + 1;
        }
        if (IsKeywords && end_keywords(r, how) != MESH_OK)
            return MESH_ENOMATCH;
        return has_others ? keep_unknown(map, of, object, *unknown, how) : MESH_OK;
    }

    // Like get, after the struct's hook has converted the fields.
    static int upgrade_and_get(void (*upgrade)(rest &), mesh_reader *r, const layout &of, void *object, rest *unknown,
                               reading *how)
    {
        const std::uint8_t *const start = r->at;
        rest fields;
        if (const int error = read_upgraded(upgrade, r, fields, how))
            return error;
        const term given = mesh_term{start, static_cast<std::size_t>(r->at - start), nullptr}; // a map, if it is saved
        mesh_reader upgraded = mesh_reader_of(fields.view());
        const int error = get(&upgraded, of, object, unknown, how);
        const term once = fields.view();
        if (error != MESH_OK || !is_saved(how) ||
            (once.len == given.len && std::memcmp(once.data, given.data, given.len) == 0))
            return error;
        const char *name = converted_again(upgrade, of, object, unknown, given, once);
        return name == nullptr ? MESH_OK : report_conversion(name, how);
    }

    // Adds the fields of `other` that `own` lacks.
    static void merge(rest &own, const rest &other)
    {
        mesh_reader r = mesh_reader_of(other.view());
        std::uint32_t pairs = 0;
        std::string_view name;
        term found;
        for (mesh_read_map(&r, &pairs); pairs > 0; pairs--) {
            const bool named = read_name(&r, name);
            check(named ? MESH_OK : mesh_read_skip(&r));
            check(mesh_read_term(&r, &found));
            if (named && !own.has(name))
                own.replace(name, found);
        }
    }

  private:
    static int put_key(mesh_buf *buf, const field_key &key, const mesh_cpp_field &f) noexcept
    {
        if (key.mask[0] == 0 || !wire::has_room(buf, sizeof key.bytes))
            return put_name(buf, {f.name, f.name_len});
        std::uint8_t *to = buf->data + buf->len;
        buf->len += 2 + f.name_len;
        std::memcpy(to, key.bytes, sizeof key.bytes);
        return MESH_OK;
    }

    // Moves r past a key, if that comes next in its usual encoding. r must not be inside an Erlang string.
    static bool skip_key(mesh_reader *r, const field_key &key) noexcept
    {
        const auto differs_at = [&](int at) {
            using wire::load;
            return (load<std::uint64_t>(r->at + at) & load<std::uint64_t>(key.mask + at)) !=
                   load<std::uint64_t>(key.bytes + at);
        };
        if (r->end - r->at < 16 || differs_at(0) || differs_at(8))
            return false;
        r->at += 2 + key.bytes[1];
        return true;
    }

    // Handles the error of a field whose pair begins at `pair`.
    [[gnu::cold]] static int field_failed(int error, const char *name, const std::uint8_t *pair, mesh_reader *r,
                                          reading *how) noexcept
    {
        return skip_nil({pair, r->end, 0}, r, how) ? MESH_OK : mesh_cpp_describe(why_of(how), error, ".%s", name);
    }

    // Whether a reply's map, none of whose keys is a field, is of another type. It may instead be that of an earlier
    // version, if it has a dropped field, or that of a later one, if this struct has no fields yet.
    [[gnu::cold, gnu::noinline]] static bool is_foreign(mesh_reader r, const layout &of) noexcept
    {
        term map;
        buffer converted;
        if (read_as_map(&r, converted, map, nullptr) != MESH_OK)
            return true;
        for (const char *const *dropped = of.dropped; *dropped != nullptr; dropped++)
            if (!field_in(map, *dropped).empty())
                return false;
        return of.count > 0;
    }

    // Moves r past a pair that its field has failed to read, if that is in a reply and its value is nil. The field then
    // keeps its default, since an Elixir struct has nil in each field that is not set.
    [[gnu::cold, gnu::noinline]] static bool skip_nil(mesh_reader pair, mesh_reader *r, reading *how) noexcept
    {
        if (!is_reply(how) || mesh_read_skip(&pair) != MESH_OK || mesh_read_atom_named(&pair, "nil") != MESH_OK)
            return false;
        how->forget();
        *r = pair;
        return true;
    }

    // Sets `map` to a view of the next term, or for a keyword list of its pairs in `converted`.
    [[gnu::noinline]] static int read_as_map(mesh_reader *r, buffer &converted, term &map, reading *how) noexcept
    {
        if (mesh_read_type(r) == MESH_TYPE_MAP)
            return mesh_read_term(r, &map) == MESH_OK ? MESH_OK : MESH_ENOMATCH;
        mesh_reader ahead = *r;
        std::uint32_t pairs = 0;
        const int error =
            begin_keywords(&ahead, pairs, how) ? mesh_cpp_read_keywords(r, &converted, why_of(how)) : MESH_ENOMATCH;
        map = converted.view();
        return error;
    }

    // Sets `fields` to those of the next term, after the hook. Not inlined, so that the recursion omits its frame.
    [[gnu::noinline]] static int read_upgraded(void (*upgrade)(rest &), mesh_reader *r, rest &fields, reading *how)
    {
        term given;
        buffer converted;
        if (const int error = read_as_map(r, converted, given, how))
            return error;
        fields.map_ = kept_term(given);
        try {
            upgrade(fields);
        } catch (const unreadable &e) {
            return mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ".%s", e.problem());
        }
        return MESH_OK;
    }

    // Replaces `unknown` with the unknown fields of the term at r, which has been read into the object.
    [[gnu::noinline]] static int keep_unknown(mesh_reader r, const layout &of, const void *object, rest &unknown,
                                              reading *how) noexcept
    {
        term map;
        buffer converted;
        if (const int error = read_as_map(&r, converted, map, how))
            return error;
        r = mesh_reader_of(map);
        mesh_cpp_rest kept;
        const int error = mesh_cpp_keep_fields(&r, &of, is_saved(how), object, &kept);
        unknown.map_ = kept_term::adopt(kept.unknown);
        unknown.absent_ = kept_term::adopt(kept.absent);
        return error;
    }

    static bool differs(const char *name, term a, term b) noexcept
    {
        const term in_a = field_in(a, name), in_b = field_in(b, name);
        return !in_a.empty() && !in_b.empty() && in_a != in_b;
    }

    // Returns a field that the hook has changed from `given` to `once`, and would change again if the object were saved
    // and read, or null. A failure of that write is left for the real one to report; one of the hook is a warning.
    [[gnu::noinline]] static const char *converted_again(void (*upgrade)(rest &), const layout &of, const void *object,
                                                         const rest *unknown, term given, term once)
    {
        const mesh_cpp_field *f = of.fields, *const end = f + of.count;
        while (f != end && !differs(f->name, given, once))
            f++;
        buffer saved;
        if (f == end || put(&saved, of, object, unknown) != MESH_OK)
            return nullptr;
        rest twice;
        twice.map_ = kept_term(saved.view());
        try {
            upgrade(twice);
        } catch (const std::exception &) {
            mesh_reason why = {};
            mesh_cpp_describe(&why, MESH_OK,
                              "field %s: upgrade_fields would refuse its own result; call holds before take", f->name);
            mesh_cpp_warn(why.text);
            return nullptr;
        }
        // The hook and the member may write one value in two forms, such as two units.
        for (; f != end; f++)
            if (differs(f->name, given, once) && differs(f->name, once, twice.view()) &&
                differs(f->name, saved.view(), twice.view()))
                return f->name;
        return nullptr;
    }

    // Only a final state is refused: elsewhere the program may yet raise a version number that stops the conversion.
    [[gnu::cold]] static int report_conversion(const char *name, reading *how) noexcept
    {
        const char *const problem = "upgrade_fields would convert its own result again; put it under a new name";
        if (how->from() == source::final)
            return mesh_cpp_describe(why_of(how), MESH_ENOMATCH, ".%s: %s", name, problem);
        mesh_reason why = {};
        mesh_cpp_describe(&why, MESH_OK, "field %s: %s", name, problem);
        mesh_cpp_warn(why.text);
        return MESH_OK;
    }

    // Finds a field by name, or returns the count. Fields usually arrive in order, so the search begins at `at`.
    static std::size_t index_of(const layout &of, std::string_view name, std::size_t at) noexcept
    {
        for (std::size_t left = of.count; left > 0; left--, at++) {
            at = at < of.count ? at : 0;
            if (of.fields[at].name_len == name.size() && std::memcmp(of.fields[at].name, name.data(), name.size()) == 0)
                return at;
        }
        return of.count;
    }
};

// ---- The description of each struct ----

template <class T> struct MESH_HIDDEN_ field_labels {
    static constexpr auto list = mesh_fields_of(tag<T>{});
};

// True if a member of this type can be saved and restored.
template <class F>
constexpr bool is_savable = is_detected<put_of, F> &&is_detected<get_of, F> &&owns<F> && !std::is_const_v<F>;

// This is instantiated at the end of the file, so the codec of a field may follow MESH_FIELDS.
template <auto Field, class Type> void check_field() noexcept
{
    static_assert(!std::is_function_v<Type>, "MESH_FIELDS lists data members; list methods in MESH_METHODS");
    if constexpr (is_field<Type> && !std::is_function_v<Type>)
        static_assert(is_savable<Type>, "this field has no mesh::codec, or is a view or const. A struct needs "
                                        "MESH_FIELDS, and an enum MESH_VALUES. Use std::string for a view, or "
                                        "move the member to MESH_UNSAVED");
}

template <class... Members>
constexpr members<Members...> checked_fields(const char *type_name, Members... each) noexcept
{
    (static_cast<void>(&check_field<Members::value, type_of<Members>>), ...);
    return members_of(type_name, each...);
}

template <class T, class List = fields_of<T>> struct MESH_HIDDEN_ described;

template <class T, auto Field, class Type> int put_field(mesh_buf *buf, const void *object) noexcept
{
    if constexpr (is_savable<Type>)
        return write_as<Type>(buf, static_cast<const T *>(object)->*Field);
    else
        return MESH_EINVAL;
}

// Not inlined, so that the usual case of get_field needs no stack frame.
template <class Type> [[gnu::noinline]] int read_field(mesh_reader *r, Type &out, void *how)
{
    return read_as(r, out, static_cast<reading *>(how));
}

template <class T, auto Field, class Type> int get_field(mesh_reader *r, void *object, void *how)
{
    if constexpr (is_savable<Type>) {
        Type &out = static_cast<T *>(object)->*Field;
        if constexpr (is_number<Type>)
            if (const std::uint8_t *next = load_usual(r->at, r->end, out)) // a map's value is in no Erlang string
                return r->at = next, MESH_OK;
        return read_field(r, out, how);
    } else {
        return MESH_EINVAL;
    }
}

template <std::size_t N> struct field_array {
    mesh_cpp_field at[N + 1];
    field_key keys[N + 1];
    std::size_t count;
    bool distinct;
};

constexpr field_key key_for(std::string_view name) noexcept
{
    field_key key = {{wire::small_atom}, {}};
    for (std::size_t i = 0; 2 + name.size() <= sizeof key.bytes && i < 2 + name.size(); i++) {
        key.bytes[i] = i == 0   ? std::uint8_t{wire::small_atom}
                       : i == 1 ? static_cast<std::uint8_t>(name.size())
                                : static_cast<std::uint8_t>(name[i - 2]);
        key.mask[i] = UINT8_MAX;
    }
    return key;
}

template <class T, class Member, std::size_t At, class Array> constexpr void add_field(Array &to) noexcept
{
    using type = type_of<Member>;
    if constexpr (is_field<type> && !std::is_function_v<type>) {
        const char *name = saved_names<T, field_labels<T>>::value[At];
        for (std::size_t i = 0; i < to.count; i++)
            to.distinct = to.distinct && !same_name(to.at[i].name, name);
        to.keys[to.count] = key_for(name);
        to.at[to.count++] = {name, std::string_view(name).size(), &put_field<T, Member::value, type>,
                             &get_field<T, Member::value, type>};
    }
}

template <class T, class... Members, std::size_t... At>
constexpr field_array<sizeof...(At)> field_array_of(members<Members...>, std::index_sequence<At...>) noexcept
{
    field_array<sizeof...(At)> made{{}, {}, 0, true};
    (add_field<T, Members, At>(made), ...);
    return made;
}

template <class T> constexpr auto dropped_names() noexcept
{
    if constexpr (is_detected<dropped_of, T>)
        return mesh_dropped_of(tag<T>{});
    else
        return members<>{};
}

template <class Member, class T> void find_rest(T &object, rest *&found) noexcept
{
    if constexpr (std::is_same_v<type_of<Member>, rest>)
        found = &(object.*Member::value);
}

template <class T, class... Members> struct MESH_HIDDEN_ described<T, members<Members...>> {
    static constexpr auto array = field_array_of<T>(fields_of<T>{}, std::index_sequence_for<Members...>{});
    static constexpr auto dropped = dropped_names<T>();
    static constexpr layout value = {{array.at, array.count, dropped.names}, array.keys};
    static constexpr int rests = (0 + ... + int{std::is_same_v<type_of<Members>, rest>});
    static_assert(array.distinct, "two fields have the same name");
    static_assert(rests <= 1, "a struct has at most one mesh::rest");

    // Unknown fields come from and go to the object's mesh::rest if it has one, or else `unknown`, which may be null.
    static rest *rest_of([[maybe_unused]] T &object, rest *unknown) noexcept
    {
        (find_rest<Members>(object, unknown), ...);
        return unknown;
    }
    static int put(mesh_buf *buf, const T &object, rest *unknown) noexcept
    {
        return struct_access::put(buf, value, std::addressof(object), rest_of(const_cast<T &>(object), unknown));
    }
    static int get(mesh_reader *r, T &object, rest *unknown, reading *how)
    {
        unknown = rest_of(object, unknown);
        if constexpr (has_name<T, upgrade_name>() || is_detected<upgrade_name, T>) {
            static_assert(is_detected<upgrade_of, T>,
                          "declare it as: public: static void upgrade_fields(mesh::rest &)");
            return struct_access::upgrade_and_get(&T::upgrade_fields, r, value, std::addressof(object), unknown, how);
        } else {
            return struct_access::get(r, value, std::addressof(object), unknown, how);
        }
    }
};

// A table is not written, so it is no part. A mesh::rest is one, and is never sound.
template <class T, class... Members>
made_of<T, names_in<saved_names<T, field_labels<T>>>,
        std::conditional_t<is_detected<table_trait_of, type_of<Members>>, nil_type, type_of<Members>>...> *
    parts_of(members<Members...>);

template <class T> struct default_codec<T, void_of<fields_of<T>>> {
    using parts = std::remove_pointer_t<decltype(parts_of<T>(fields_of<T>{}))>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = mesh_fields_of(tag<T>{}).type_name;
    static int put(mesh_buf *buf, const T &value) noexcept
    {
        return described<T>::put(buf, value, nullptr);
    }
    static int get(mesh_reader *r, T &out, reading *how = nullptr)
    {
        return described<T>::get(r, out, nullptr, how);
    }
};

template <class List> constexpr bool all_flat = false;
template <class... Members> constexpr bool all_flat<members<Members...>> = (is_flat<type_of<Members>> && ...);
template <class T>
constexpr bool is_flat_declared<T, void_of<fields_of<T>>> =
    std::is_base_of_v<default_codec<T>, codec<T>> &&all_flat<fields_of<T>>;

} // namespace detail

} // namespace mesh

#endif
