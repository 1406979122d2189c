// MESH_METHODS: the methods of an actor, and the messages that invoke them.
//
// The message of a method is {:add, Item}, or just :total if it has no arguments. A method may take mesh::process &
// first, and then mesh::deferred<R> & if it replies later. Neither is part of the message.
//
// A call is checked in two stages. The arguments are checked during overload resolution, so that the compiler shows the
// caller's line. Everything that needs MESH_METHODS or a codec is checked in function bodies, which are instantiated at
// the end of the file, so that a class can use its own methods before it lists them.
#ifndef MESH_CPP_METHODS_HPP
#define MESH_CPP_METHODS_HPP

#include <stdexcept>

#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/saved_as.hpp>

// MESH_METHODS(type, method…) lists up to 64 methods of a class, none of them overloaded. Write it where MESH_FIELDS
// may stand.
#define MESH_METHODS(...) MESH_DECLARE_(mesh_methods_of, members_of, MESH_METHODS_ONE_, __VA_ARGS__)
#define MESH_METHODS_ONE_(x)                                                                                           \
    , ::mesh::detail::member<&mesh_declared::x>                                                                        \
    {                                                                                                                  \
#x                                                                                                             \
    }

// Follows the parameters of a function that takes a `method` of T. Standard C++ can check only the type of an argument,
// so it cannot tell an unlisted method from a listed one of the same type. Clang can.
#ifdef __clang__
#define MESH_IF_LISTED_(T)                                                                                             \
    _Pragma("clang diagnostic push") _Pragma("clang diagnostic ignored \"-Wgcc-compat\"") __attribute__((              \
        diagnose_if(::mesh::detail::is_unlisted<T>(method, 0), "this method is not listed in MESH_METHODS", "error"))) \
    _Pragma("clang diagnostic pop")
#else
#define MESH_IF_LISTED_(T)
#endif

namespace mesh
{

class process;
template <class R> class deferred;

namespace detail
{

template <class T> using methods_of = decltype(mesh_methods_of(tag<T>{}));

// ---- The parts of a method's type ----

template <class... A> struct parameters {
};

template <class R, class... A> struct reply_shape {
    static constexpr bool defers = false;
    using returned = R;
    using arguments = parameters<A...>;
};
template <class R, class... A> struct reply_shape<void, deferred<R> &, A...> : reply_shape<R, A...> {
    static constexpr bool defers = true;
};

template <class C, bool Const, class R, class... A> struct method_shape : reply_shape<R, A...> {
    static constexpr bool is_const = Const, takes_process = false;
    using owner = C;
};
template <class C, bool Const, class R, class... A>
struct method_shape<C, Const, R, process &, A...> : method_shape<C, Const, R, A...> {
    static constexpr bool takes_process = true;
};

template <class C, class R, class... A> method_shape<C, false, R, A...> shape_from(R (C::*)(A...));
template <class C, class R, class... A> method_shape<C, true, R, A...> shape_from(R (C::*)(A...) const);
template <class M> using shape = decltype(shape_from(std::declval<M>()));
template <class M> using owner_of = typename shape<M>::owner;

template <class List> constexpr bool any_defers = false;
template <class... Members>
constexpr bool any_defers<members<Members...>> = (shape<decltype(Members::value)>::defers || ...);

// The type in which a caller receives an R: the same, unless R is a view.
template <class R> struct received {
    using type = R;
};
template <> struct received<std::string_view> : received<std::string> {
};
template <> struct received<const char *> : received<std::string> {
};
template <> struct received<bytes> : received<std::string> {
};
template <> struct received<atom> : received<kept_atom> {
};
template <> struct received<term> : received<kept_term> {
};
template <> struct received<value> : received<kept_term> {
};
template <class M> using result_of = typename received<std::decay_t<typename shape<M>::returned>>::type;

// ---- Checking a call. The compiler's error names one of these types ----

struct valid_call {
    using is_valid = void;
};
template <class Expected, class Given> struct wrong_argument {
};
template <std::size_t Expected, std::size_t Given> struct wrong_number_of_arguments {
};
template <class T> struct method_of_another_class_than {
};
template <class Method> struct not_listed_in_MESH_METHODS {
};

template <class P> struct without_optional {
    using type = P;
};
template <class P> struct without_optional<std::optional<P>> : without_optional<P> {
};
template <class P> using plain = typename without_optional<std::decay_t<P>>::type;

// An argument must convert implicitly, but not from a fraction or a pointer to an integer or a bool, or from nullptr to
// a string. The same holds inside a std::optional.
template <class Given, class P>
constexpr bool fits =
    std::is_convertible_v<Given, P> &&
    !(std::is_integral_v<plain<P>> && (std::is_floating_point_v<plain<Given>> || std::is_pointer_v<plain<Given>>)) &&
    !(std::is_null_pointer_v<plain<Given>> && std::is_convertible_v<plain<P>, std::string_view>);

constexpr valid_call check_arguments(parameters<>, parameters<>) noexcept
{
    return {};
}
template <class P, class... Ps, class Given, class... More>
constexpr auto check_arguments(parameters<P, Ps...>, parameters<Given, More...>) noexcept
{
    if constexpr (std::is_same_v<std::decay_t<Given>, std::decay_t<P>> || fits<Given, std::decay_t<P>>)
        return check_arguments(parameters<Ps...>(), parameters<More...>());
    else
        return wrong_argument<std::decay_t<P>, std::decay_t<Given>>();
}

template <class M, class List> constexpr bool lists_type = false;
template <class M, class... Members>
constexpr bool lists_type<M, members<Members...>> = (std::is_convertible_v<decltype(Members::value), M> || ...);

// False if MESH_METHODS(T, …) precedes the call and has no method of this type.
template <class T, class M, class = void> constexpr bool may_be_listed = true;
template <class T, class M> constexpr bool may_be_listed<T, M, void_of<methods_of<T>>> = lists_type<M, methods_of<T>>;

template <class T, class M, class... Args, class... P> constexpr auto check_call(parameters<P...> expected) noexcept
{
    if constexpr (!std::is_base_of_v<owner_of<M>, T>)
        return method_of_another_class_than<T>();
    else if constexpr (!may_be_listed<T, M>)
        return not_listed_in_MESH_METHODS<M>();
    else if constexpr (sizeof...(P) != sizeof...(Args))
        return wrong_number_of_arguments<sizeof...(P), sizeof...(Args)>();
    else
        return check_arguments(expected, parameters<Args...>());
}

// Has the member is_valid only if the call is valid. Callers name that member, which saves two lines of gcc's error.
template <class T, class M, class... Args>
using checked_call = decltype(check_call<T, M, Args...>(typename shape<M>::arguments()));

template <class M, class Member> constexpr bool is_method(M method) noexcept
{
    if constexpr (std::is_convertible_v<decltype(Member::value), M>)
        return method == static_cast<M>(Member::value);
    else
        return false;
}

// True if MESH_METHODS(T, …) precedes the call and lacks this method.
template <class T, class M, class... Members>
constexpr bool is_unlisted_in([[maybe_unused]] M method, members<Members...>) noexcept
{
    return !(is_method<M, Members>(method) || ...);
}
template <class T, class M, class List = methods_of<T>> constexpr bool is_unlisted(M method, int) noexcept
{
    return is_unlisted_in<T>(method, List{});
}
template <class T, class M> constexpr bool is_unlisted(M, long) noexcept
{
    return false;
}

// ---- Building the message ----

template <class T> struct MESH_HIDDEN_ method_labels {
    static constexpr auto list = mesh_methods_of(tag<T>{});
};
template <class T> struct MESH_HIDDEN_ saved_methods : saved_names<T, method_labels<T>> {
    static_assert(are_distinct(saved_methods::value, method_labels<T>::list.names),
                  "two methods have the same saved name");
};

template <class T, class List = methods_of<T>> struct MESH_HIDDEN_ method_names;
template <class T, class... Members> struct MESH_HIDDEN_ method_names<T, members<Members...>> {
    template <std::size_t I> static constexpr std::size_t length = std::string_view(saved_methods<T>::value[I]).size();

    template <class M, std::size_t... I>
    static std::string_view of([[maybe_unused]] M method, std::index_sequence<I...>) noexcept
    {
        std::string_view found;
        ((found = is_method<M, Members>(method) ? std::string_view(saved_methods<T>::value[I], length<I>) : found),
         ...);
        return found;
    }
};

// Not a mesh::error, of which the reason of a crash has only the code.
[[noreturn, gnu::cold, gnu::noinline]] inline void throw_unlisted()
{
    throw std::invalid_argument("the method is not listed in MESH_METHODS");
}

// Returns the name of a method of T, which ends with a NUL. Throws for an unlisted method that MESH_IF_LISTED_ has
// missed.
template <class T, class M> std::string_view name_of_method(M method)
{
    static_assert(is_detected<methods_of, T>, "this class has no MESH_METHODS");
    static_assert(lists_type<M, methods_of<T>>, "this method is not listed in MESH_METHODS");
    const std::string_view name = method_names<T>::of(method, std::make_index_sequence<methods_of<T>::count>());
    if (name.empty())
        throw_unlisted();
    return name;
}

// An integer is sent as it is, so that the receiver refuses one that is out of range.
template <class P, class Given> int put_argument(mesh_buf *buf, Given &&given)
{
    static_assert(is_writable<P>, "a parameter of this method has no mesh::codec");
    if constexpr (std::is_same_v<std::decay_t<Given>, P> || (is_integer<plain<Given>> && is_integer<plain<P>>))
        return codec<std::decay_t<Given>>::put(buf, given);
    else if constexpr (std::is_same_v<P, std::string> && std::is_convertible_v<Given, std::string_view>)
        return codec<std::string_view>::put(buf, given);
    else
        return codec<P>::put(buf, static_cast<P>(std::forward<Given>(given)));
}

template <class... P, class... Args>
void put_invocation(value &out, std::string_view name, parameters<P...>, Args &&...args)
{
    static_assert(sizeof...(P) < UINT8_MAX, "a method has too many parameters");
    if constexpr (sizeof...(P) > 0)
        *wire::append(&out, wire::small_tuple, 2) = sizeof...(P) + 1;
    int error = put_name(&out, name);
    ((error = error != MESH_OK ? error : put_argument<std::decay_t<P>>(&out, std::forward<Args>(args))), ...);
    check(error, "encoding the arguments of a method");
    mark_message(&out, sound_bytes<std::decay_t<P>...>);
}

// Returns the message that invokes a method of T.
template <class T, class M, class... Args> value invocation_of(M method, Args &&...args)
{
    value message;
    put_invocation(message, name_of_method<T>(method), typename shape<M>::arguments(), std::forward<Args>(args)...);
    return message;
}

} // namespace detail

// Returns the message that invokes a method, for functions that take any message, such as node.publish.
template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
value message_for(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return detail::invocation_of<detail::owner_of<M>>(method, std::forward<Args>(args)...);
}

} // namespace mesh

#endif
