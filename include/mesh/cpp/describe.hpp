// The description of a typed actor (mesh/describe.h). Internal.
//
// A type is described by the codec that it has, so a codec_by is described as the type that it converts to, and a
// hand-written codec as any term. Types instantiate only constants; the library does the rest.
#ifndef MESH_CPP_DESCRIBE_HPP
#define MESH_CPP_DESCRIBE_HPP

#include <mesh/cpp/choices.hpp>
#include <mesh/cpp/detail/members.hpp>
#include <mesh/cpp/dispatch.hpp>
#include <mesh/cpp/durations.hpp>
#include <mesh/cpp/fields.hpp>
#include <mesh/cpp/methods.hpp>
#include <mesh/cpp/type_name.hpp>
#include <mesh/describe.h>

namespace mesh
{

struct client;
struct requester;

namespace detail
{

// A mesh_shape with functions that set its details.
struct detailed_shape : mesh_shape {
    constexpr detailed_shape &flag(std::uint32_t bits, bool is_set = true) noexcept
    {
        details.flags |= is_set ? bits : 0;
        return *this;
    }
    constexpr detailed_shape &named(const char *type_name) noexcept
    {
        details.type_name = type_name;
        return *this;
    }
    constexpr detailed_shape &declares(const char *const *names) noexcept
    {
        details.declared = names;
        return *this;
    }
    constexpr detailed_shape &listed_by(mesh_members_fn lister) noexcept
    {
        details.list_members = lister;
        return *this;
    }
};

// The definition of `value` is instantiated at the end of the file, so a type may contain itself.
template <class T> struct MESH_HIDDEN_ shaped {
    static const detailed_shape value;
};

template <class... T> struct MESH_HIDDEN_ shapes {
    static constexpr const mesh_shape *value[] = {&shaped<T>::value..., nullptr};
};

template <class... T> struct MESH_HIDDEN_ qualified_names {
    static constexpr const char *value[] = {qualified_name<T>::value.text...};
};

constexpr detailed_shape shape_with(mesh_shape_kind kind, std::size_t count = 0,
                                    const mesh_shape *const *parts = nullptr, std::int64_t min = 0,
                                    std::uint64_t max = 0, const char *name = nullptr,
                                    const char *const *labels = nullptr,
                                    const mesh_cpp_layout *layout = nullptr) noexcept
{
    return {{kind, static_cast<std::uint32_t>(count), parts, min, max, name, labels, layout, {}}};
}

// ---- Types, by the base class of their codec ----

// Detects a set with unique elements, whose insert reports success. A multiset's insert cannot fail.
template <class Set>
using inserted_of = decltype(std::declval<Set &>().insert(std::declval<key_type_of<Set>>()).second);

template <class T> constexpr detailed_shape shape_of_codec(const codec<std::optional<T>> *) noexcept
{
    return shape_with(MESH_SHAPE_OPTIONAL_, 1, shapes<T>::value);
}
template <class P, class T> constexpr detailed_shape shape_of_codec(const pointer_codec<P, T> *) noexcept
{
    return shape_with(MESH_SHAPE_OPTIONAL_, 1, shapes<T>::value);
}
template <class List, class T> constexpr detailed_shape shape_of_codec(const list_codec<List, T> *) noexcept
{
    return shape_with(is_detected<key_type_of, List> ? MESH_SHAPE_SET_ : MESH_SHAPE_LIST_, 1, shapes<T>::value)
        .flag(MESH_SHAPE_REPEATS_, is_detected<key_type_of, List> && !is_detected<inserted_of, List>);
}
template <class Array, class T, std::size_t N>
constexpr detailed_shape shape_of_codec(const array_codec<Array, T, N> *) noexcept
{
    return shape_with(MESH_SHAPE_LIST_, 1, shapes<T>::value, N, N);
}
template <std::size_t N> constexpr detailed_shape shape_of_codec(const default_codec<char[N]> *) noexcept
{
    return shape_with(MESH_SHAPE_STRING_, 0, nullptr, 0, N - 1);
}
template <class Tuple, class... T> constexpr detailed_shape shape_of_codec(const tuple_codec<Tuple, T...> *) noexcept
{
    return shape_with(MESH_SHAPE_TUPLE_, sizeof...(T), shapes<std::decay_t<T>...>::value);
}
template <class Map, class... Compare>
constexpr detailed_shape shape_of_codec(const map_codec<Map, Compare...> *) noexcept
{
    return shape_with(MESH_SHAPE_MAP_, 2, shapes<typename Map::key_type, typename Map::mapped_type>::value);
}
template <class V, class I, class... T>
constexpr detailed_shape shape_of_codec(const variant_codec<V, I, T...> *) noexcept
{
    detailed_shape made = shape_with(MESH_SHAPE_VARIANT_, sizeof...(T), shapes<T...>::value, 0, 0, nullptr,
                                     variant_tags<V>::value.labels);
    made.details.alternatives = qualified_names<T...>::value;
    return made;
}
template <class Rep, class Period>
constexpr detailed_shape shape_of_codec(const default_codec<std::chrono::duration<Rep, Period>> *) noexcept
{
    return shape_with(MESH_SHAPE_DURATION_, 1, shapes<Rep>::value, Period::num, Period::den);
}
template <class Clock, class D>
constexpr detailed_shape shape_of_codec(const default_codec<std::chrono::time_point<Clock, D>> *) noexcept
{
    return shape_with(MESH_SHAPE_TIME_, 1, shapes<typename D::rep>::value, D::period::num, D::period::den)
        .flag(MESH_SHAPE_SYSTEM_CLOCK_, !std::is_same_v<Clock, clock>);
}
template <class T> using known_codec_of = decltype(shape_of_codec(static_cast<const codec<T> *>(nullptr)));

template <class T, class As> As *converted_by(const codec_by<T, As> *);
template <class T> using converted_of = decltype(converted_by(static_cast<codec<T> *>(nullptr)));

template <class T, class... Members> constexpr detailed_shape shape_of_struct(const members<Members...> &list) noexcept
{
    constexpr bool is_open = described<T>::rests > 0 || is_detected<dropped_of, T> || is_detected<upgrade_name, T>;
    return shape_with(MESH_SHAPE_STRUCT_, sizeof...(Members),
                      shapes<std::conditional_t<is_field<type_of<Members>>, type_of<Members>, void>...>::value, is_open,
                      0, list.type_name, nullptr, &described<T>::value)
        .flag(MESH_SHAPE_KEEPS_, described<T>::rests > 0)
        .flag(MESH_SHAPE_UPGRADES_, is_detected<upgrade_name, T>)
        .flag(MESH_SHAPE_UNSAVED_, is_detected<unsaved_of, T>)
        .named(qualified_name<T>::value.text)
        .declares(field_labels<T>::list.names)
        .listed_by(member_lister<T>(list));
}

template <class T> constexpr detailed_shape shape_of_type(T *) noexcept
{
    if constexpr (std::is_void_v<T>)
        return shape_with(MESH_SHAPE_VOID_);
    else if constexpr (is_integer<T>)
        return shape_with(MESH_SHAPE_INTEGER_, 0, nullptr, std::numeric_limits<T>::min(),
                          std::numeric_limits<T>::max());
    else if constexpr (is_one_of<T, std::string, std::string_view, bytes, const char *, char *>)
        return shape_with(MESH_SHAPE_STRING_);
    else if constexpr (is_one_of<T, bool, float, double>)
        return shape_with(std::is_same_v<T, bool> ? MESH_SHAPE_BOOL_ : MESH_SHAPE_FLOAT_)
            .flag(MESH_SHAPE_SINGLE_, std::is_same_v<T, float>);
    else if constexpr (is_one_of<T, atom, kept_atom>)
        return shape_with(MESH_SHAPE_ATOM_);
    else if constexpr (is_one_of<T, nil_type, std::monostate, std::nullopt_t>)
        return shape_with(MESH_SHAPE_NIL_);
    else if constexpr (is_detected<converted_of, T>)
        return shape_of_type(converted_of<T>()).flag(MESH_SHAPE_CONVERTED_).named(qualified_name<T>::value.text);
    else if constexpr (is_detected<fields_of, T> && std::is_base_of_v<default_codec<T>, codec<T>>)
        return shape_of_struct<T>(mesh_fields_of(tag<T>{}));
    else if constexpr (is_detected<values_of, T> && std::is_base_of_v<default_codec<T>, codec<T>>)
        return shape_with(MESH_SHAPE_ENUM_, values_of<T>::count, nullptr, 0, 0, enumerated<T>::list.type_name,
                          saved_values<T>::value)
            .named(qualified_name<T>::value.text)
            .declares(enumerated<T>::list.names);
    else if constexpr (is_detected<known_codec_of, T>)
        return shape_of_codec(static_cast<const codec<T> *>(nullptr));
    else if constexpr (is_term<T> || holds_term<T>)
        return shape_with(MESH_SHAPE_ANY_);
    else
        return shape_with(MESH_SHAPE_ANY_).flag(MESH_SHAPE_HAND_WRITTEN_).named(qualified_name<T>::value.text);
}

// ---- Methods and modules ----

template <class T>
using cast_of = decltype(std::declval<T &>().handle_cast(std::declval<process &>(), std::declval<term>()));
template <class T>
using info_of = decltype(std::declval<T &>().handle_info(std::declval<process &>(), std::declval<term>()));
template <class T> using snapshot_of = decltype(std::declval<const T &>().snapshot(std::declval<process &>()));
template <class T> using after_restore_of = decltype(std::declval<T &>().after_restore(std::declval<process &>()));
template <class T> constexpr source source_of_state = is_detected<after_restore_of, T> ? source::saved : source::final;

template <bool Const, class R, class Parameters> struct signature;
template <class T> struct state_of;
template <class T, class State, class List = methods_of<T>> struct module_of;
template <class T> struct untyped_module_of;

template <bool Const, class R, class... P>
constexpr detailed_shape shape_of_type(signature<Const, R, parameters<P...>> *) noexcept
{
    return shape_with(MESH_SHAPE_METHOD_, 1 + sizeof...(P), shapes<std::decay_t<R>, std::decay_t<P>...>::value, Const,
                      1);
}

template <bool Const, class R, class First, class... P,
          class = std::enable_if_t<is_one_of<std::decay_t<First>, client, requester>>>
constexpr detailed_shape shape_of_type(signature<Const, R, parameters<First, P...>> *) noexcept
{
    return shape_with(MESH_SHAPE_CLIENTS_, 1 + sizeof...(P), shapes<std::decay_t<R>, std::decay_t<P>...>::value, Const);
}

// The state is saved by its fields, even if its class has another codec.
template <class T> constexpr detailed_shape shape_of_type(state_of<T> *) noexcept
{
    return shape_of_struct<T>(mesh_fields_of(tag<T>{})).flag(MESH_SHAPE_KEEPS_);
}

template <class Of> using signature_of = signature<Of::is_const, typename Of::returned, typename Of::arguments>;

// Describes the exception that is being handled, and returns its code.
[[gnu::cold, gnu::noinline]] inline int failed_trial(mesh_reason *why) noexcept
{
    why->text[0] = '\0';
    try {
        throw;
    } catch (const unreadable &e) {
        return mesh_cpp_describe(why, MESH_ENOMATCH, "%s", e.problem());
    } catch (const std::exception &e) {
        return mesh_cpp_describe(why, MESH_ENOMATCH, "%s", e.what());
    } catch (...) {
        return mesh_cpp_describe(why, MESH_ENOMATCH, "an unknown exception");
    }
}

// Runs read() as the body of a mesh_trial_fn.
template <class F> int trial(mesh_reason *why, F read) noexcept
{
    try {
        read();
        return MESH_OK;
    } catch (...) {
        return failed_trial(why);
    }
}

template <class T> struct trial_state {
    T object = T();
    rest unknown;
};

template <class T> [[gnu::cold]] int write_defaults(mesh_buf *out) noexcept
{
    mesh_reason why;
    return trial(&why, [&] {
        scratch<trial_state<T>> made;
        check(described<T>::put(out, made.value.object, &made.value.unknown));
    });
}

template <class T> [[gnu::cold]] int try_state(mesh_term saved, mesh_reason *why) noexcept
{
    return trial(why, [&] {
        scratch<trial_state<T>> read;
        reading how(source_of_state<T>);
        const mesh_reader start = mesh_reader_of(saved);
        mesh_reader r = start;
        if (const int error = described<T>::get(&r, read.value.object, &read.value.unknown, &how))
            how.check(mesh_cpp_mismatch(why_of(&how), error, &start, "map"));
    });
}

template <class T> constexpr bool has_own_handlers = is_detected<cast_of, T> || is_detected<info_of, T>;

template <class T, bool SavesFields> [[gnu::cold]] int try_message(mesh_term saved, mesh_reason *why) noexcept
{
    using methods = dispatch_table<T, (SavesFields && !has_pointer<T>())>;
    return trial(why, [&] { methods::value.try_message(saved, has_own_handlers<T>); });
}

// True if a hand-written snapshot has a type that can be compared.
template <class T> constexpr bool has_typed_snapshot() noexcept
{
    if constexpr (is_detected<snapshot_of, T>)
        return is_detected<fields_of, T> ||
               !(is_term<std::decay_t<snapshot_of<T>>> || holds_term<std::decay_t<snapshot_of<T>>>);
    else
        return false;
}

// Specialized for the classes that declare tables.
template <class T, class = void> constexpr mesh_tables_fn declared_tables = nullptr;
template <class T>
constexpr bool declares_tables = !std::is_same_v<member<declared_tables<T>>, member<mesh_tables_fn{}>>;

template <class T> class host; // in typed.hpp

template <class T, bool Typed> constexpr mesh_module_details details_of_module() noexcept
{
    mesh_module_details made = {nullptr, nullptr, nullptr, declared_tables<T>, nullptr, nullptr};
    if constexpr (is_detected<snapshot_of, T>) {
        // An untyped class lists its fields in order to return itself as a term.
        using written = std::decay_t<snapshot_of<T>>;
        made.state =
            &shaped<std::conditional_t<!Typed && holds_term<written> && is_detected<fields_of, T>, T, written>>::value;
    } else if constexpr (Typed && is_detected<fields_of, T>) {
        made.state = &shaped<state_of<T>>::value;
        made.try_state = &try_state<T>;
        made.write_defaults = &write_defaults<T>;
    }
    if constexpr (Typed)
        made.try_message = &try_message < T, is_detected<fields_of, T> && !is_detected < snapshot_of, T >> ;
    if constexpr (Typed)
        made.takes_frames = &host<T>::takes_frames;
    return made;
}

template <class T, bool Typed> struct MESH_HIDDEN_ module_details {
    static constexpr mesh_module_details value = details_of_module<T, Typed>();
};

template <class T, bool Typed, class... Parts>
constexpr detailed_shape shape_of_module(const char *const *labels) noexcept
{
    detailed_shape made =
        shape_with(MESH_SHAPE_MODULE_, sizeof...(Parts), shapes<Parts...>::value, 0, 0, nullptr, labels);
    made.details.module = &module_details<T, Typed>::value;
    if constexpr (Typed && !std::is_empty_v<T> && !is_detected<fields_of, T> && !is_detected<snapshot_of, T>)
        made.details.list_members = &list_unsaved_members<T>;
    return made.named(qualified_name<T>::value.text)
        .flag(MESH_SHAPE_UNTYPED_, !Typed)
        .flag(MESH_SHAPE_UNSAVED_, is_detected<unsaved_of, T>)
        .flag(MESH_SHAPE_OWN_RESTORE_, is_detected<snapshot_of, T>)
        .flag(MESH_SHAPE_OWN_HANDLERS_, has_own_handlers<T>);
}

template <class T> constexpr detailed_shape shape_of_type(untyped_module_of<T> *) noexcept
{
    return shape_of_module<T, false, void>(nullptr);
}

template <class T, class State, class... Members>
constexpr detailed_shape shape_of_type(module_of<T, State, members<Members...>> *) noexcept
{
    return shape_of_module<T, true, signature_of<shape<decltype(Members::value)>>..., State>(saved_methods<T>::value)
        .declares(method_labels<T>::list.names);
}

template <class T> const detailed_shape shaped<T>::value = shape_of_type(static_cast<T *>(nullptr));

} // namespace detail

} // namespace mesh

#endif
