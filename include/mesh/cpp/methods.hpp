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
#include <mesh/cpp/detail/frame_values.hpp>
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
template <> struct received<method_message> : received<kept_term> {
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

// The signature of a method after its name, whose parameters are framed. Files that see different codecs for the result
// get different types, and so share neither a text nor a number.
template <class R, class... P>
using frame_signature = method_signature<std::conditional_t<is_framed_result<std::decay_t<R>>(), std::decay_t<R>, void>,
                                         std::decay_t<P>...>;

// For the senders: the numbers of the frame types of those methods that have this signature, each 0 until it is needed.
template <class T, class Signature> struct MESH_HIDDEN_ frame_numbers {
    static inline std::uint32_t value[methods_of<T>::count + 1];
};

// Returns the number that `known` caches, or MESH_CPP_NO_FRAME. Release and acquire order the type before its number.
inline std::uint32_t frame_number(std::uint32_t &known, const char *name, std::size_t arity, const char *types) noexcept
{
    std::uint32_t number = __atomic_load_n(&known, __ATOMIC_ACQUIRE);
    if (__builtin_expect(number == 0, 0))
        __atomic_store_n(&known, number = mesh_cpp_frame_type(name, arity, types), __ATOMIC_RELEASE);
    return number;
}

// Returns the signature of a method after its name, or null if its messages are terms.
template <class R, class... P> constexpr const char *types_of(parameters<P...>) noexcept
{
    if constexpr (are_framed<std::decay_t<P>...>)
        return frame_signature<R, P...>::value.text;
    else
        return nullptr;
}

template <class M, class... Members> std::size_t find_method([[maybe_unused]] M method, members<Members...> *) noexcept
{
    std::size_t at = 0;
    static_cast<void>(((is_method<M, Members>(method) || (at++, false)) || ...));
    return at;
}

// The exception is not a mesh::error, because a crash reason would contain only that error's code.
[[noreturn, gnu::cold, gnu::noinline]] inline void throw_unlisted()
{
    throw std::invalid_argument("the method is not listed in MESH_METHODS");
}

// Returns the place of a method in MESH_METHODS(T, …). Throws for an unlisted method that MESH_IF_LISTED_ has missed.
template <class T, class M> std::size_t place_of_method(M method)
{
    static_assert(is_detected<methods_of, T>, "this class has no MESH_METHODS");
    static_assert(lists_type<M, methods_of<T>>, "this method is not listed in MESH_METHODS");
    const std::size_t at = find_method(method, static_cast<methods_of<T> *>(nullptr));
    if (at == methods_of<T>::count)
        throw_unlisted();
    return at;
}

// Returns the name of a method of T, which ends with a NUL.
template <class T, class M> std::string_view name_of_method(M method)
{
    return saved_methods<T>::value[place_of_method<T>(method)];
}

// Converts an argument for the parameter P, without a copy where it can. An integer is sent as it is, so that the
// receiver refuses one that is out of range.
template <class P, class Given> decltype(auto) argument_for(Given &&given)
{
    using own = std::decay_t<Given>;
    static_assert(is_writable<P>, "a parameter of this method has no mesh::codec");
    if constexpr (std::is_same_v<own, P> || (is_integer<plain<Given>> && is_integer<plain<P>>))
        return static_cast<std::conditional_t<std::is_scalar_v<own>, own, const own &>>(given);
    else if constexpr (std::is_same_v<P, std::string> && std::is_convertible_v<Given, std::string_view>)
        return static_cast<std::string_view>(given);
    else
        return static_cast<P>(std::forward<Given>(given));
}

// Replaces the content of out with the term of a message. args: the results of argument_for.
template <class... P, class... A>
[[gnu::noinline]] void put_term_message(value &out, const char *name, parameters<P...>, const A &...args)
{
    static_assert(sizeof...(P) < UINT8_MAX, "a method has too many parameters");
    mesh_buf_clear(&out);
    if constexpr (sizeof...(P) > 0)
        *wire::append(&out, wire::small_tuple, 2) = sizeof...(P) + 1;
    int error = put_name(&out, name);
    ((error = error != MESH_OK ? error : codec<A>::put(&out, args)), ...);
    check(error, "encoding the arguments of a method");
    mark_message(&out, sound_bytes<std::decay_t<P>...>);
}

template <class... P, class... Args>
void put_invocation(value &out, std::string_view name, parameters<P...> list, Args &&...args)
{
    put_term_message(out, name.data(), list, argument_for<std::decay_t<P>>(std::forward<Args>(args))...);
}

// Returns the term that invokes a method of T.
template <class T, class M, class... Args> value invocation_of(M method, Args &&...args)
{
    value message;
    put_invocation(message, name_of_method<T>(method), typename shape<M>::arguments(), std::forward<Args>(args)...);
    return message;
}

// Appends a result of argument_for to a frame. Returns false if only a term can hold it.
template <class P, class A> bool put_frame_argument([[maybe_unused]] mesh_buf *buf, [[maybe_unused]] const A &given)
{
    if constexpr (std::is_same_v<A, P> || is_text<P>) {
        return form_of<P>::put(buf, given);
    } else if constexpr (is_integer<A> && is_sound<A>) {
        plain<P> fitted{};
        return !__builtin_add_overflow(given, 0, &fitted) && form_of<P>::put(buf, fitted);
    } else {
        return false;
    }
}

// The choice between a frame and a term.
struct framing {
    std::uint8_t tag;      // the frame's tag; 0 for a term
    const mesh_node *node; // the node whose limits a frame must fit; null if they are checked later
};

template <class T, class R, class... P, class... A>
[[gnu::always_inline]] inline void put_converted(value &out, framing as, std::size_t place, parameters<P...> list,
                                                 const A &...args)
{
    const char *name = saved_methods<T>::value[place];
    if constexpr (are_framed<std::decay_t<P>...>) {
        const std::uint32_t number = frame_number(frame_numbers<T, frame_signature<R, P...>>::value[place], name,
                                                  sizeof...(P), types_of<R>(parameters<P...>()));
        if (__builtin_expect(as.tag != 0 && number != MESH_CPP_NO_FRAME && begin_frame(out, as.tag | number << 8) &&
                                 (put_frame_argument<std::decay_t<P>>(&out, args) && ...) &&
                                 (as.node == nullptr || mesh_cpp_frame_to_send(as.node, &out).len > 0),
                             1))
            return void(out.sound = out.len);
    }
    put_term_message(out, name, list, args...);
}

// Writes the frame or the term that invokes a method of T to a new buffer.
template <class T, class M, class... P, class... Args>
void put_message(value &out, framing as, M method, parameters<P...> list, Args &&...args)
{
    put_converted<T, typename shape<M>::returned>(out, as, place_of_method<T>(method), list,
                                                  argument_for<std::decay_t<P>>(std::forward<Args>(args))...);
}

template <class T, class M, class... Args> value message_as(framing as, M method, Args &&...args)
{
    value message;
    put_message<T>(message, as, method, typename shape<M>::arguments(), std::forward<Args>(args)...);
    return message;
}

} // namespace detail

// Returns the message that invokes a method, for functions that take any message, such as node.publish.
template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
method_message message_for(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return {std::in_place, [&](value &out) {
                detail::put_message<detail::owner_of<M>>(out, {MESH_CPP_FRAME_MESSAGE, nullptr}, method,
                                                         typename detail::shape<M>::arguments(),
                                                         std::forward<Args>(args)...);
            }};
}

} // namespace mesh

#endif
