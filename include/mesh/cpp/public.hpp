// Dispatching the calls of live clients to typed methods. Internal; it runs in the handlers of typed.hpp.
//
//     method                          is invoked by
//     join(client, …)                 a join. Returning accepts it, and mesh::refuse refuses it
//     left(client)                    the end of a join
//     name(client, …)                 the event `name` of a client that has joined
//     name(requester, …)              that event, and the request `name`, which needs no join
//     name(http::request)             a hook (http.hpp)
//     any other                       nothing that a client sends
//
// The payload is the one further argument, or a list of them if there are several. It is ignored if there is none.
// If the codecs refuse it, the library converts it as for a typed route, and they read it again.
#ifndef MESH_CPP_PUBLIC_HPP
#define MESH_CPP_PUBLIC_HPP

#include <mesh/cpp/describe.hpp>
#include <mesh/cpp/dispatch.hpp>
#include <mesh/cpp/http.hpp>

namespace mesh
{

namespace detail
{

enum class audience : std::uint8_t { internal, clients, requesters };

struct public_method {
    audience open_to;
    std::uint8_t arity; // the number of parameters, not counting the client
    const mesh_shape *type;
};

constexpr public_method public_method_of(parameters<>, const mesh_shape *type = nullptr) noexcept
{
    return {audience::internal, 0, type};
}
template <class First, class... More>
constexpr public_method public_method_of(parameters<First, More...>, const mesh_shape *type = nullptr) noexcept
{
    using first = std::decay_t<First>;
    static_assert(!(std::is_base_of_v<client, std::decay_t<More>> || ...) || std::is_base_of_v<client, first>,
                  "a mesh::client as the first parameter makes a method public, so that any client may invoke it; an "
                  "internal method, such as that of a timer, takes the client's id or subject instead");
    return {std::is_same_v<first, requester> ? audience::requesters
            : std::is_same_v<first, client>  ? audience::clients
                                             : audience::internal,
            sizeof...(More), type};
}

template <class M> constexpr audience audience_of = public_method_of(typename shape<M>::arguments()).open_to;

// The public_method entries of a class, in the order of its dispatch_table.
template <class List> struct MESH_HIDDEN_ public_table;
template <class... Members> struct MESH_HIDDEN_ public_table<members<Members...>> {
    static constexpr bool is_empty = ((audience_of<decltype(Members::value)> == audience::internal) && ...);
    static constexpr public_method methods[] = {
        public_method_of(typename shape<decltype(Members::value)>::arguments(),
                         &shaped<signature_of<shape<decltype(Members::value)>>>::value)...,
        {}};
};

using public_call = mesh_cpp_client_call;

// Most messages are told apart by their first bytes: the library writes a tuple of 3 or 4, an atom and a map.
inline bool is_public_call(term message, public_call &out) noexcept
{
    return message.len > 16 && (message.data[1] == 3 || message.data[1] == 4) && message.data[3] <= 7 &&
           message.data[4 + message.data[3]] == wire::map && mesh_cpp_read_client_call(message, &out);
}

// Refuses a call whose arguments have this problem, or that names no public method if that is null.
[[gnu::cold, gnu::noinline]] inline void reject_public(process &self, from &call, const char *problem = nullptr)
{
    refuse_with(mesh_cpp_reject_client, self.get(), call, problem);
}

// Invokes a method with the client and the next `count` terms. Returns the error of reading them.
inline int invoke_public(const method &to, void *object, invocation &in, term who, mesh_reader r, std::uint32_t count)
{
    buffer given;
    check(mesh_put_term(&given, who));
    for (std::uint32_t i = 0; i < count; i++) {
        term each;
        check(mesh_read_element(&r, &each) == MESH_OK ? mesh_put_term(&given, each) : MESH_EBADTERM);
    }
    in.r = mesh_reader_of(mesh_term{given.data, given.len, nullptr});
    in.count = count + 1;
    in.how.forget();
    return to.serve(object, in);
}

// Returns the kind of a method's first parameter after the client, whether or not that is optional.
inline std::uint32_t first_kind_of(const mesh_shape *method_type) noexcept
{
    const mesh_shape *first = method_type->parts[1];
    while (first->kind == MESH_SHAPE_OPTIONAL_)
        first = first->parts[0];
    return first->kind;
}

// Returns x for {"value": x} if no object fits the method, and otherwise the payload. This only saves time: the library
// would unwrap it too.
inline term without_wrapper(const public_method &to, mesh_term payload) noexcept
{
    if (payload.data[0] != wire::map || to.arity == 0)
        return payload;
    const std::uint32_t kind = first_kind_of(to.type);
    if (kind != MESH_SHAPE_STRUCT_ && kind != MESH_SHAPE_MAP_ && kind != MESH_SHAPE_ANY_)
        mesh_cpp_unwrap_payload(payload, &payload);
    return payload;
}

// Like invoke_public, for a payload that has not fitted as it stands.
[[gnu::noinline]] inline int invoke_converted(const method &to, const mesh_shape *type, void *object, invocation &in,
                                              const public_call &of)
{
    buffer converted;
    std::uint32_t count = 0;
    mesh_term value;
    if (const int error = mesh_cpp_convert_payload(type, of.payload, &converted, why_of(&in.how)))
        return error;
    mesh_reader r = mesh_reader_of(converted.view());
    check(mesh_read_tuple(&r, &count));
    const int error = invoke_public(to, object, in, of.who, r, count);
    // The library cannot know whether a hand-written codec reads objects.
    if (error == MESH_ENOMATCH && count == 1 && first_kind_of(type) == MESH_SHAPE_ANY_ &&
        mesh_cpp_unwrap_payload(of.payload, &value))
        return invoke_public(to, object, in, of.who, mesh_reader_of(value), 1);
    return error;
}

inline bool may_invoke(const public_call &of, audience open_to) noexcept
{
    if (of.kind != MESH_CPP_JOIN && (view_of(of.name) == "join" || view_of(of.name) == "left"))
        return false;
    return of.kind == MESH_CPP_REQUEST ? open_to == audience::requesters : open_to != audience::internal;
}

// Invokes the public method that a call names. Returns false, and does nothing, if there is none.
[[gnu::noinline]] inline bool dispatch_public(const dispatcher &all, const public_method *methods, void *object,
                                              process &self, from &call, const public_call &of)
{
    std::size_t at = 0;
    while (at < all.count && (all.methods[at].name != view_of(of.name) || !may_invoke(of, methods[at].open_to)))
        at++;
    if (at == all.count)
        return false;
    invocation in(self, call, without_wrapper(methods[at], of.payload), source::client);
    in.is_public = true;
    std::uint32_t count = methods[at].arity;
    try {
        int error = count > 1 && mesh_read_list(&in.r, &count) != MESH_OK
                        ? MESH_ENOMATCH
                        : invoke_public(all.methods[at], object, in, of.who, in.r, count);
        if (error == MESH_ENOMATCH)
            error = invoke_converted(all.methods[at], methods[at].type, object, in, of);
        if (error == MESH_ENOMATCH || error == MESH_ETOOBIG)
            reject_public(self, call, in.how.problem());
        else
            check(error, "reading arguments");
    } catch (const refusing &e) {
        refuse_with(mesh_cpp_reply_to_client, self.get(), call, e.status(), e.reason());
    }
    return true;
}

// ---- Hooks ----

template <class M, class... P> constexpr bool is_hook_method(parameters<P...>) noexcept
{
    constexpr bool is_hook = sizeof...(P) == 1 && is_one_of<http::request, std::decay_t<P>...>;
    static_assert(!is_hook || std::is_same_v<std::decay_t<typename shape<M>::returned>, http::reply>,
                  "the method of a hook returns mesh::http::reply, or takes mesh::deferred<mesh::http::reply> &");
    static_assert(audience_of<M> == audience::internal || !is_one_of<http::request, std::decay_t<P>...>,
                  "a hook has no mesh::client, and a live client cannot send a mesh::http::request");
    return is_hook;
}

// Returns the place of the hook's method in the class's dispatch_table, or the number of methods if it has none.
template <class... Members> constexpr std::size_t place_of_hook(members<Members...> *) noexcept
{
    constexpr bool is_hook[] = {
        is_hook_method<decltype(Members::value)>(typename shape<decltype(Members::value)>::arguments())..., true};
    static_assert(
        (0 + ... + is_hook_method<decltype(Members::value)>(typename shape<decltype(Members::value)>::arguments())) <=
            1,
        "only one listed method may take a mesh::http::request alone; its `route` tells the hooks apart");
    std::size_t at = 0;
    while (!is_hook[at])
        at++;
    return at;
}

// Returns whether a message calls a hook. The library writes such a call as a pair with an atom that begins with $.
inline bool is_hook_call(term message) noexcept
{
    mesh_hook_request ignored;
    return message.len > 16 && message.data[4] == '$' && mesh_hook_read(message, &ignored) == MESH_OK;
}

// Invokes the method of a hook, with the whole message as its argument.
[[gnu::noinline]] inline void dispatch_hook(const dispatcher &all, std::size_t at, void *object, process &self,
                                            from &call, term message)
{
    if (at == all.count)
        return reject_public(self, call);
    invocation in(self, call, message);
    in.is_public = true;
    in.count = 1;
    try {
        check(all.methods[at].serve(object, in), "reading the request of a hook");
    } catch (const refusing &e) {
        refuse_with(mesh_cpp_reply_to_client, self.get(), call, e.status(), e.reason());
    }
}

} // namespace detail

} // namespace mesh

#endif
