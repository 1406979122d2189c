// A type of the matrix of changes: its sample values, what they mean, and how a build saves them.
//
// The meaning of a value is a text of words, which is computed without Mesh's codecs. Values of different types are
// equal if they have the same words. A number is its digits, a time is its milliseconds, and a struct has the words of
// the members that are not zero.
#ifndef MESH_TEST_CHANGES_TYPE_HPP
#define MESH_TEST_CHANGES_TYPE_HPP

#include <set>

#include <mesh.hpp>

#include "simulated/changes/c_types.h"

using object = std::shared_ptr<void>;

struct type {
    type() = default;
    type(const c_type &);

    std::vector<object> samples;
    object (*create)() = nullptr;
    void (*assign)(void *to, const void *from) = nullptr;
    std::string (*meaning)(const void *) = nullptr;
    int (*put)(mesh_buf *, const void *) = nullptr;
    int (*get)(mesh_reader *, void *, mesh::detail::reading *) = nullptr;
    const mesh::detail::detailed_shape *shape = nullptr;

    mesh_module as_state{}; // the module whose state is this type; set only for a struct with MESH_METHODS

    // The next five members are set only by key_type.
    mesh_module as_key{};
    std::string (*key_bytes)(const void *) = nullptr;
    void (*put_key)(const void *) = nullptr;
    bool (*prune_and_find)(const void *) = nullptr; // erases the rows before a key, and looks that key up
    bool (*first_key)(void *) = nullptr;

    // The next two members are set only by method_type. Such a type can be used only in a post.
    mesh_module as_receiver{};
    void (*post)(mesh::process &) = nullptr;

    const c_type *c = nullptr; // Set only for a C struct. Of the members above, such a type has only `samples`.

    std::string meaning_of(const void *value) const;
    mesh::value term_of(void *value) const;
    void set(void *to, void *from) const;
};

// ---- Meanings ----

std::string number_meaning(long double);
std::string enum_meaning(int value);
std::set<std::string> words_of(const std::string &text);
std::string labelled(const std::string &label, const std::string &words);

template <class T> std::string meaning(const T &value);

template <class T> std::string unless_zero(const T &value)
{
    const std::string words = meaning(value);
    return words != "0" ? words + " " : "";
}
inline std::string unless_zero(const mesh::rest &)
{
    return "";
}
template <class T, class... M> std::string members_meaning(const T &value, mesh::detail::members<M...>)
{
    return (unless_zero(value.*M::value) + ...);
}

template <class Rep, class Period> std::string compound_meaning(std::chrono::duration<Rep, Period> value)
{
    return number_meaning(std::chrono::duration<long double, std::milli>(value).count());
}
template <class Clock, class Duration> std::string compound_meaning(std::chrono::time_point<Clock, Duration> value)
{
    return meaning(value.time_since_epoch());
}
template <class T> std::string compound_meaning(const std::optional<T> &value)
{
    return value ? meaning(*value) : "none";
}
template <class T> std::string compound_meaning(const std::optional<std::optional<T>> &value)
{
    return value && !*value ? "none cleared" : meaning(value.value_or(std::nullopt));
}
template <class... T> std::string compound_meaning(const std::variant<T...> &value)
{
    return ((std::holds_alternative<T>(value)
                 ? (std::is_unsigned_v<T> ? "unsigned:" : "") + meaning(*std::get_if<T>(&value))
                 : "") +
            ...);
}
template <class A, class B> std::string compound_meaning(const std::pair<A, B> &value)
{
    return labelled("0", unless_zero(value.first)) + labelled("1", unless_zero(value.second));
}
template <class A, class B> std::string compound_meaning(const std::tuple<A, B> &value)
{
    return meaning(std::pair<A, B>(std::get<0>(value), std::get<1>(value)));
}
template <class List, class = typename List::iterator> std::string compound_meaning(const List &list)
{
    std::string words;
    int index = 0;
    for (const auto &element : list)
        words += labelled(std::to_string(index++), unless_zero(element));
    return words;
}

template <class T> using own_meaning_of = decltype(&T::means);

template <class T> std::string meaning(const T &value)
{
    if constexpr (std::is_same_v<T, std::string>)
        return value.empty() ? "empty" : value;
    else if constexpr (std::is_same_v<T, bool>)
        return value ? "true" : "false";
    else if constexpr (std::is_arithmetic_v<T>)
        return number_meaning(static_cast<long double>(value));
    else if constexpr (std::is_enum_v<T>)
        return enum_meaning(static_cast<int>(value));
    else if constexpr (mesh::detail::is_detected<own_meaning_of, T>)
        return value.means();
    else if constexpr (mesh::detail::is_detected<mesh::detail::fields_of, T>)
        return members_meaning(value, mesh::detail::fields_of<T>{});
    else
        return compound_meaning(value);
}

// ---- Describing a C++ type ----

object own(void *value, void (*destroy)(void *));

template <class T> type value_type(std::initializer_list<T> samples)
{
    type made;
    made.create = [] { return own(new T{}, [](void *value) { delete static_cast<T *>(value); }); };
    made.assign = [](void *to, const void *from) { *static_cast<T *>(to) = *static_cast<const T *>(from); };
    made.meaning = [](const void *value) { return meaning(*static_cast<const T *>(value)); };
    made.put = [](mesh_buf *buf, const void *value) {
        return mesh::codec<T>::put(buf, *static_cast<const T *>(value));
    };
    made.get = [](mesh_reader *r, void *value, mesh::detail::reading *how) {
        return mesh::detail::read_as(r, *static_cast<T *>(value), how);
    };
    made.shape = &mesh::detail::shaped<T>::value;
    if constexpr (mesh::detail::is_detected<mesh::detail::methods_of, T>)
        made.as_state = mesh::typed_module<T>("Holder");
    for (const T &sample : samples)
        made.assign(made.samples.emplace_back(made.create()).get(), &sample);
    return made;
}

// Describes a plain integer that the application uses as a number of seconds.
type count_of_seconds(std::initializer_list<std::int64_t> samples);

template <class K> struct with_keys {
    mesh::table<K, int> rows{"rows"};
    friend MESH_FIELDS(with_keys);
    friend MESH_METHODS(with_keys);
    friend MESH_TABLES(with_keys, rows);
};

// Describes a type that is also tried as a key and as a tag.
template <class K> type key_type(std::initializer_list<K> samples)
{
    static auto rows = with_keys<K>().rows;
    type made = value_type<K>(samples);
    made.as_key = mesh::typed_module<with_keys<K>>("Holder");
    made.key_bytes = [](const void *key) { return mesh::encode_key(*static_cast<const K *>(key)); };
    made.put_key = [](const void *key) { rows.put(*static_cast<const K *>(key), 1); };
    made.prune_and_find = [](const void *key) {
        rows.erase(rows.before(*static_cast<const K *>(key)));
        return rows.contains(*static_cast<const K *>(key));
    };
    made.first_key = [](void *key) {
        const auto first = rows.begin();
        if (first != rows.end())
            *static_cast<K *>(key) = first->first;
        return first != rows.end();
    };
    return made;
}

// Records the meaning of the current post's argument, and asks for a redelivery, so that the post stays pending.
void take_post(mesh::process &self, const std::string &argument);

// Describes a method that is posted with the arguments 500 and `More`. The method must pass the meaning of its first
// argument to take_post.
template <class T, auto Method, int... More> type method_type()
{
    type made = value_type({500});
    made.as_receiver = mesh::typed_module<T>("Holder");
    made.post = [](mesh::process &self) {
        self.post({"app", "Holder", self.id()}, mesh::message_for(Method, 500, More...));
    };
    return made;
}

#endif
