// Dispatching a message to a typed method. Internal; it runs in the handlers of typed.hpp.
//
// A frame invokes the method that has its type. If there is none, or its values do not fit, it is read as a term.
//
// A message that names no method, or whose arguments do not fit, is refused:
//
//     a call                  gets {:error, {:unknown_method, name}} or {:error, {:bad_argument, method, text}}
//     a post or a reminder    has a failed attempt
//     any other message       is logged and dropped
#ifndef MESH_CPP_DISPATCH_HPP
#define MESH_CPP_DISPATCH_HPP

#include <mesh/cpp/fields.hpp>
#include <mesh/cpp/process.hpp>

namespace mesh
{

namespace detail
{

// ---- Whether a const method can change a saved field ----

template <class T> using element_type_of = typename T::element_type;
template <class T, class... Seen> constexpr bool has_pointer() noexcept;

template <class... Seen, class... Members> constexpr bool fields_have_pointer(members<Members...>) noexcept
{
    return ((is_field<type_of<Members>> && (Members::is_mutable || has_pointer<type_of<Members>, Seen...>())) || ...);
}

template <class T, class... Seen> struct arguments_have_pointer : std::false_type {
};
template <template <class...> class C, class... A, class... Seen>
struct arguments_have_pointer<C<A...>, Seen...> : std::bool_constant<(has_pointer<A, Seen...>() || ...)> {
};
template <class T, std::size_t N, class... Seen>
struct arguments_have_pointer<std::array<T, N>, Seen...> : std::bool_constant<has_pointer<T, Seen...>()> {
};

// True if a T contains a pointer or a mutable field at any depth. Seen: the structs that contain it.
template <class T, class... Seen> constexpr bool has_pointer() noexcept
{
    if constexpr (std::is_same_v<T, std::string> || (std::is_same_v<T, Seen> || ...))
        return false;
    else if constexpr (std::is_pointer_v<T> || is_detected<element_type_of, T>)
        return true;
    else if constexpr (std::is_array_v<T>)
        return has_pointer<std::remove_all_extents_t<T>, Seen...>();
    else if constexpr (is_detected<fields_of, T>)
        return fields_have_pointer<T, Seen...>(fields_of<T>{});
    else
        return arguments_have_pointer<T, Seen...>::value;
}

// ---- Invoking a method with a term ----

// A message whose name has been read.
struct invocation {
    invocation(process &self_, from &call_, term message, source origin = source::message) noexcept
        : self(self_), call(call_), r(mesh_reader_of(message)), how(origin)
    {
    }
    // Numbers a parameter for the caller. A live client does not pass the first one.
    std::size_t number_of(std::size_t index) const noexcept
    {
        return is_public ? index : index + 1;
    }
    process &self;
    from &call; // empty unless the message is a call
    mesh_reader r;
    std::uint32_t count = 0; // the number of arguments
    bool is_list = false;
    bool is_public = false;     // true if the caller is a live client; see public.hpp
    bool is_trial = false;      // the arguments are only read, and there is no object
    const term *news = nullptr; // a fetch's message, which replaces the first argument; see fetch.hpp
    reading how;
};

// In the place of a handler's result: no method can take the frame, so its term must be handled.
constexpr int unserved = INT32_MIN;

struct method {
    std::string_view name;
    int (*serve)(void *object, invocation &in); // returns the error of reading the arguments
    int (*take)(void *object, const std::uint8_t *frame, mesh_from *owed, mesh_process *raw); // see take_with
    std::size_t arity;
    const char *types; // see types_of
};

template <std::size_t I, class A> struct argument {
    A value{};
};
template <class Indexes, class... A> struct arguments;
template <std::size_t... I, class... A> struct arguments<std::index_sequence<I...>, A...> : argument<I, A>... {
};

// How the first argument is read from the event or response of a fetch: by its codec, as the event's data, or else as
// JSON. on_event sets the reader for that, so that other types instantiate no code for JSON.
template <class A>
constexpr bool is_term_news =
    std::is_same_v<A, http::response> || std::is_same_v<A, http::event> || std::is_same_v<A, http::attempt>;
template <class A> constexpr bool is_text_news = std::is_same_v<A, std::string> || std::is_same_v<A, std::string_view>;
template <class A> struct MESH_HIDDEN_ event_reader {
    static inline int (*value)(invocation &in, A &out) = nullptr;
};

template <class A> [[gnu::cold]] int read_news(invocation &in, A &out)
{
    mesh_reader r = mesh_reader_of(*in.news);
    mesh_bytes data;
    if (mesh_read_atom_named(&in.r, "nil") != MESH_OK)
        return mesh_cpp_describe(why_of(&in.how), MESH_ENOMATCH, "the fetch's message has no place for its result");
    if (in.is_trial && (is_term_news<A> || is_text_news<A> || event_reader<A>::value != nullptr))
        return MESH_OK;
    if constexpr (is_term_news<A>) {
        if constexpr (std::is_same_v<A, http::attempt>)
            out = A(in.self);
        if (codec<A>::get(&r, out) == MESH_OK)
            return MESH_OK;
    } else if constexpr (is_text_news<A>) {
        if (mesh_match(*in.news, "%{data: ~b}", &data) == MESH_OK)
            return out = view_of(data), MESH_OK;
    } else if (event_reader<A>::value != nullptr) {
        return event_reader<A>::value(in, out);
    }
    return (void)r, (void)data,
           mesh_cpp_describe(why_of(&in.how), in.is_trial ? MESH_ENOMATCH : MESH_EINVAL, // MESH_EINVAL crashes
                             "the method cannot take this result of a fetch");
}

// Trailing arguments of the type std::optional may be missing, so that a newer version can add them.
template <std::size_t I, class A> int read_argument(invocation &in, argument<I, A> &out)
{
    if (I >= in.count)
        return is_optional<A>
                   ? MESH_OK
                   : mesh_cpp_describe(why_of(&in.how), MESH_ENOMATCH, "argument %zu is missing", in.number_of(I));
    if constexpr (I == 0)
        if (in.news != nullptr)
            return read_news(in, out.value);
    const int error = read_as(&in.r, out.value, &in.how);
    return error == MESH_OK ? MESH_OK : mesh_cpp_describe(why_of(&in.how), error, "argument %zu", in.number_of(I));
}

template <std::size_t... I, class... A>
[[gnu::noinline]] int read_arguments(invocation &in, arguments<std::index_sequence<I...>, A...> &out)
{
    if (in.count > sizeof...(A))
        return mesh_cpp_describe(why_of(&in.how), MESH_ENOMATCH, "expected %zu arguments, got %u", sizeof...(A),
                                 in.count);
    int error = MESH_OK;
    ((error = error != MESH_OK ? error : read_argument<I, A>(in, out)), ...);
    (void)out;
    if (error == MESH_OK && read_sequence_end(&in.r, in.is_list) != MESH_OK)
        return mesh_cpp_describe(why_of(&in.how), MESH_ENOMATCH, "the arguments are an improper list");
    return error;
}

// Lends the call to a method that replies later, and takes it back unless the method has moved or answered it.
template <class R> struct lent_call {
    explicit lent_call(invocation &in) noexcept : owner(in.call), reply(std::move(in.call), in.is_public)
    {
    }
    ~lent_call()
    {
        owner = reply.release();
    }
    from &owner;
    deferred<R> reply;
};

template <auto Method, class T, class... Args> decltype(auto) invoke(T &object, process &self, Args &&...args)
{
    if constexpr (shape<decltype(Method)>::takes_process)
        return (object.*Method)(self, std::forward<Args>(args)...);
    else
        return (void)self, (object.*Method)(std::forward<Args>(args)...);
}

// The result of a method, for a reply that is a term. Only `put` is instantiated for each type of result.
struct any_result {
    int (*put)(mesh_buf *, const void *);
    const void *value;
    std::size_t max_sound_bytes;

    void encode(mesh_process *raw, buffer &out) const
    {
        if (const int error = put(&out, value))
            throw_error(mesh_cpp_crash(raw, "bad_result", nullptr, mesh_error_name(error)), nullptr);
        mark_message(&out, max_sound_bytes);
    }
};

[[gnu::noinline]] inline void reply_with(invocation &in, const any_result &result)
{
    buffer encoded;
    result.encode(in.self.get(), encoded);
    if (in.is_public)
        reply_to_client(in.call, accepts, encoded.view());
    else
        in.call.reply(encoded);
}

template <class R> int put_result(mesh_buf *buf, const void *result) noexcept
{
    return codec<R>::put(buf, *static_cast<const R *>(result));
}

template <class R> void reply_to(invocation &in, const R &result)
{
    if (in.call)
        reply_with(in, {&put_result<R>, std::addressof(result), sound_bytes<R>});
}

// Replies to the call of a method that returns void.
[[gnu::noinline]] inline void reply_done(invocation &in)
{
    if (in.is_public)
        reply_to_client(in.call, accepts, term());
    else
        in.call.reply(term(mesh_term{wire::ok, sizeof wire::ok, MESH_TERM_SOUND}));
}

template <class P>
constexpr bool is_parameter = is_readable<P> &&
                              (!std::is_lvalue_reference_v<P> || std::is_const_v<std::remove_reference_t<P>> ||
                               std::is_same_v<P, http::attempt &>);

template <class T, auto Method, bool ReadOnly, class... P, std::size_t... I>
int serve_with(T *object, invocation &in, parameters<P...>, std::index_sequence<I...>)
{
    using of = shape<decltype(Method)>;
    using returned = typename of::returned;
    arguments<std::index_sequence<I...>, std::decay_t<P>...> given;
    if (const int error = read_arguments(in, given); error != MESH_OK || in.is_trial)
        return error;
    if constexpr (ReadOnly)
        mesh_read_only(in.self.get());
    if constexpr (of::defers) {
        lent_call<returned> lent(in);
        invoke<Method>(*object, in.self, lent.reply, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...);
    } else if constexpr (std::is_void_v<returned>) {
        invoke<Method>(*object, in.self, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...);
        if (in.call)
            reply_done(in);
    } else {
        reply_to(in, invoke<Method>(*object, in.self, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...));
    }
    return MESH_OK;
}

template <class... P> constexpr bool are_parameters(parameters<P...>) noexcept
{
    return (is_parameter<P> && ...);
}
template <class... P> constexpr std::index_sequence_for<P...> indexes_of(parameters<P...>) noexcept
{
    return {};
}

// Constant is true if a const method of T cannot change the saved state.
template <class T, auto Method, bool Constant> int serve(void *object, invocation &in)
{
    static_assert(std::is_member_function_pointer_v<decltype(Method)>, "MESH_METHODS lists non-static methods");
    using of = shape<decltype(Method)>;
    constexpr typename of::arguments list{};
    constexpr bool reads = are_parameters(list);
    constexpr bool writes = std::is_void_v<typename of::returned> || is_writable<typename of::returned>;
    static_assert(reads, "a parameter of this method has no mesh::codec, or is a non-const reference. Only "
                         "mesh::process & and then mesh::deferred<R> &, in a void method, may precede the parameters");
    static_assert(writes, "the result of this method has no mesh::codec");
    if constexpr (reads && writes)
        return serve_with<T, Method, (Constant && of::is_const)>(static_cast<T *>(object), in, list, indexes_of(list));
    else
        return MESH_EINVAL;
}

// ---- Invoking a method with a frame. `owed` is null unless the message is a call ----

// Like lent_call. Afterwards the handle is empty, unless an exception leaves the call to its catcher.
template <class R> struct lent_handle {
    lent_handle(mesh_from *owed_, std::uint32_t head) noexcept
        : owed(owed_), reply(owed != nullptr ? from(*owed) : from(), false, is_framed_result<R>() ? head : 0)
    {
    }
    ~lent_handle()
    {
        const bool is_open = static_cast<bool>(reply);
        if (const mesh_from raw = reply.release().release(); owed != nullptr)
            *owed = is_open ? raw : mesh_from{};
    }
    mesh_from *owed;
    deferred<R> reply;
};

[[gnu::noinline]] inline int reply_with(mesh_process *raw, mesh_from owed, const any_result &result)
{
    buffer encoded;
    result.encode(raw, encoded);
    return mesh_reply(owed, encoded.view());
}

template <class R>
[[gnu::always_inline]] inline void reply_to(mesh_process *raw, const mesh_from *owed, const std::uint8_t *frame,
                                            const R &result)
{
    if (owed == nullptr)
        return;
    int error = reply_with_frame(*owed, wire::load<std::uint32_t>(frame), result);
    if (error == needs_term)
        error = reply_with(raw, *owed, {&put_result<R>, std::addressof(result), sound_bytes<R>});
    check_reply(error);
}

// Returns MESH_OK or `unserved`, or throws what the method throws.
template <class T, auto Method, bool ReadOnly, class... P, std::size_t... I>
[[gnu::always_inline]] inline int take_with([[maybe_unused]] T &object, [[maybe_unused]] const std::uint8_t *frame,
                                            [[maybe_unused]] mesh_from *owed, [[maybe_unused]] mesh_process *raw,
                                            parameters<P...>, std::index_sequence<I...>)
{
    using of = shape<decltype(Method)>;
    using returned = typename of::returned;
    if constexpr (!are_framed<std::decay_t<P>...>) {
        return unserved;
    } else {
        [[maybe_unused]] arguments<std::index_sequence<I...>, std::decay_t<P>...> given;
        [[maybe_unused]] frame_cursor at = frame + frame_head_bytes;
        process self(raw);
        if (!(form_of<std::decay_t<P>>::get(at, given.argument<I, std::decay_t<P>>::value) && ...))
            return unserved;
        if constexpr (ReadOnly)
            mesh_read_only(raw);
        if constexpr (of::defers) {
            lent_handle<returned> lent(owed, wire::load<std::uint32_t>(frame));
            invoke<Method>(object, self, lent.reply, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...);
            lent.reply.release().drop();
        } else if constexpr (std::is_void_v<returned>) {
            invoke<Method>(object, self, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...);
            if (owed != nullptr)
                check_reply(mesh_reply(*owed, mesh_term{wire::ok, sizeof wire::ok, MESH_TERM_SOUND}));
        } else {
            reply_to(raw, owed, frame,
                     invoke<Method>(object, self, static_cast<P &&>(given.argument<I, std::decay_t<P>>::value)...));
        }
        return MESH_OK;
    }
}

// Invokes a method with the arguments in a frame. The static assertions about the method are in `serve`.
template <class T, auto Method, bool Constant>
int take(void *object, const std::uint8_t *frame, mesh_from *owed, mesh_process *raw)
{
    using of = shape<decltype(Method)>;
    constexpr typename of::arguments list{};
    if constexpr (are_parameters(list) && (std::is_void_v<typename of::returned> || is_writable<typename of::returned>))
        return take_with<T, Method, (Constant && of::is_const)>(*static_cast<T *>(object), frame, owed, raw, list,
                                                                indexes_of(list));
    else
        return unserved;
}

// ---- Finding the method ----

// Refuses a message whose arguments have this problem, or that names no method if that is null.
[[gnu::cold, gnu::noinline]] inline void reject(process &self, from &call, term message, const char *problem = nullptr)
{
    refuse_with(mesh_cpp_reject, self.get(), call, message, problem);
}

// The methods of a class.
struct dispatcher {
    const method *methods;
    std::size_t count;
    std::uint32_t *numbers; // the numbers of the methods' types, for frame_number; has count + 1 entries
    std::uint8_t *hints;    // for each number modulo hint_count, the place of a method that may have it
    static constexpr std::size_t hint_count = 256;

    // Returns the method whose frames have this number, or null. A hint is checked, so the accesses are relaxed.
    const method *method_of_type(std::uint32_t number) const noexcept
    {
        const std::size_t hint = __atomic_load_n(&hints[number % hint_count], __ATOMIC_RELAXED);
        return __builtin_expect(__atomic_load_n(&numbers[hint], __ATOMIC_RELAXED) == number, 1) ? &methods[hint]
                                                                                                : search_type(number);
    }
    // The same without a hint. It adds the types of the methods that it passes.
    [[gnu::noinline]] const method *search_type(std::uint32_t number) const noexcept
    {
        for (std::size_t at = 0; at < count; at++) {
            if (frame_number(numbers[at], methods[at].name.data(), methods[at].arity, methods[at].types) != number)
                continue;
            if (std::uint8_t *hint = &hints[number % hint_count]; __atomic_load_n(hint, __ATOMIC_RELAXED) == 0)
                __atomic_store_n(hint, static_cast<std::uint8_t>(at), __ATOMIC_RELAXED);
            return &methods[at];
        }
        return nullptr;
    }

    // Invokes the method that a message names. Returns false, and does nothing, if it names none.
    [[gnu::noinline]] bool dispatch(void *object, process &self, from &call, term message,
                                    const term *news = nullptr) const
    {
        invocation in(self, call, message);
        in.news = news;
        std::string_view name;
        if (!read_method(in, name))
            return false;
        for (const method *m = methods; m != methods + count; m++) {
            if (m->name != name)
                continue;
            try {
                const int error = m->serve(object, in);
                if (error == MESH_ENOMATCH || error == MESH_ETOOBIG)
                    reject(self, call, message, in.how.problem());
                else
                    check(error, "reading arguments");
            } catch (const refusing &e) {
                refuse_with(mesh_cpp_refuse_with_status, self.get(), call, e.status(), e.reason());
            }
            return true;
        }
        return false;
    }

    // Reads a message without invoking its method. Throws mesh::unreadable if it would be refused.
    [[gnu::cold]] void try_message(term message, bool takes_others) const
    {
        process none(nullptr);
        from nobody;
        const bool is_event =
            mesh_match(message, "{:fetch_event, nil, nil, ~t}", &message) == MESH_OK; // of a saved fetch
        invocation in(none, nobody, message);
        in.is_trial = true;
        in.news = is_event ? &message : nullptr; // a trial does not read it
        std::string_view name;
        read_method(in, name);
        for (const method *m = methods; m != methods + count; m++)
            if (m->name == name)
                return in.how.check(m->serve(nullptr, in));
        if (!takes_others)
            throw unreadable("unknown method");
    }

    // Reads the name of the method, and the number of arguments.
    [[gnu::always_inline]] static bool read_method(invocation &in, std::string_view &name) noexcept
    {
        if (read_sequence(&in.r, in.count, in.is_list) != MESH_OK)
            in.is_list = false; // a name alone
        else if (in.count-- == 0)
            return false;
        return read_name(&in.r, name);
    }
};

template <class T, bool Constant, class List = methods_of<T>, class = std::make_index_sequence<List::count>>
struct MESH_HIDDEN_ dispatch_table;
template <class T, bool Constant, class... Members, std::size_t... I>
struct MESH_HIDDEN_ dispatch_table<T, Constant, members<Members...>, std::index_sequence<I...>> {
    static constexpr method methods[] = {{saved_methods<T>::value[I], &serve<T, Members::value, Constant>,
                                          &take<T, Members::value, Constant>,
                                          indexes_of(typename shape<decltype(Members::value)>::arguments()).size(),
                                          types_of<typename shape<decltype(Members::value)>::returned>(
                                              typename shape<decltype(Members::value)>::arguments())}...,
                                         {}};
    static inline std::uint8_t hints[dispatcher::hint_count];
    static inline std::uint32_t numbers[sizeof...(I) + 1];
    static constexpr dispatcher value = {methods, sizeof...(I), numbers, hints};
};

} // namespace detail

} // namespace mesh

#endif
