// Typed modules: a class whose snapshots follow from MESH_FIELDS, and whose dispatch follows from MESH_METHODS.
//
//     MESH_ACTOR(cart, "Cart");     // in a plugin; or node.add<cart>("Cart")
//
// Calls, casts, posts, reminders, timers, fetches and other messages all invoke methods. The state's unknown fields are
// kept and written back. A class without MESH_FIELDS is not saved, and lists its data in MESH_UNSAVED. These public
// members are optional:
//
//     void init(mesh::process &self);                       // or with mesh::term init_arg; runs if nothing is saved
//     void after_restore(mesh::process &self);              // runs after the fields are read
//     void handle_returned(mesh::process &self, const mesh::returned_post &post);
//     void conflict(mesh::process &self, const T &other);   // or with mesh::term
//
// So are those of module.hpp. Its handlers receive the messages that name no method, and its snapshot and restore
// replace those of MESH_FIELDS, except for the `other` of a conflict (docs/reference/types.md#saved-fields).
#ifndef MESH_CPP_TYPED_HPP
#define MESH_CPP_TYPED_HPP

#include <mesh/cpp/actor.hpp>
#include <mesh/cpp/describe.hpp>
#include <mesh/cpp/fetch.hpp>
#include <mesh/cpp/module.hpp>
#include <mesh/cpp/public.hpp>
#include <mesh/plugin.h>

// MESH_ACTOR(type, name, setting…) gives a class its module's name and settings, for node.add<type>(). In a plugin it
// also exports the module. Write it after MESH_METHODS, in the same namespace; a header is fine.
#define MESH_ACTOR(type, ...)                                                                                          \
    [[maybe_unused]] MESH_HIDDEN_ inline mesh_module mesh_actor_of(::mesh::detail::tag<type>)                          \
    {                                                                                                                  \
        static_cast<void>(&::mesh::detail::exported<type>::listed);                                                    \
        return ::mesh::typed_module<type>(__VA_ARGS__);                                                                \
    }                                                                                                                  \
    MESH_PLUGIN_NOTE_

namespace mesh
{

// ---- Settings. Each sets the field of mesh_module that it names, and so may any callable that takes mesh_module &
// ----

// mesh::durable demands a store, and mesh::durable(false) keeps the states in memory although the node has one.
struct durable_setting {
    void operator()(mesh_module &module) const noexcept
    {
        module.durable = true;
    }
    auto operator()(bool is_durable) const noexcept
    {
        return [=](mesh_module &module) { module.durable = is_durable; };
    }
};
constexpr durable_setting durable{};

inline void awake(mesh_module &module) noexcept
{
    module.awake = true;
}
inline void short_lived(mesh_module &module) noexcept
{
    module.short_lived = true;
}
inline auto on_purpose(const char *hazards) noexcept
{
    return [=](mesh_module &module) { module.on_purpose = hazards; };
}
inline auto idle_timeout(detail::saturating_ms idle) noexcept
{
    return [=](mesh_module &module) { module.idle_timeout_ms = detail::timeout_ms(idle); };
}
inline auto max_mailbox(std::uint32_t messages) noexcept
{
    return [=](mesh_module &module) { module.max_mailbox = messages; };
}
inline auto keep_keys(detail::saturating_ms at_least) noexcept
{
    return [=](mesh_module &module) { module.key_ms = detail::whole_ms(at_least); };
}
inline auto post_attempts(std::uint32_t attempts, detail::saturating_ms first_delay = {}) noexcept
{
    return [=](mesh_module &module) {
        module.post_attempts = attempts;
        module.post_retry_ms = detail::timeout_ms(first_delay);
    };
}
inline auto reminder_attempts(std::uint32_t attempts, detail::saturating_ms first_delay = {}) noexcept
{
    return [=](mesh_module &module) {
        module.reminder_attempts = attempts;
        module.reminder_retry_ms = detail::timeout_ms(first_delay);
    };
}

// A post that could not be delivered; see mesh_post. The views are valid until the handler returns.
struct returned_post {
    atom reason; // the reason as an atom, such as crashed
    std::string_view capability, module, id;
    term message;

    // Returns the arguments of the post, if it was for a method of this name and they fit its parameters.
    template <class M> auto arguments_of(M method) const
    {
        constexpr typename detail::shape<M>::arguments list{};
        return read(detail::name_of_method<detail::owner_of<M>>(method), list, detail::indexes_of(list));
    }

  private:
    template <class... P, std::size_t... I>
    auto read(std::string_view method, detail::parameters<P...>, std::index_sequence<I...>) const
    {
        std::optional<std::tuple<std::decay_t<P>...>> found;
        detail::arguments<std::index_sequence<I...>, std::decay_t<P>...> given;
        process none(nullptr);
        from nobody;
        detail::invocation in(none, nobody, message);
        std::string_view name;
        if (detail::dispatcher::read_method(in, name) && name == method && detail::read_arguments(in, given) == MESH_OK)
            found.emplace(std::move(static_cast<detail::argument<I, std::decay_t<P>> &>(given).value)...);
        return found;
    }
};

namespace detail
{

template <class T> using plain_init_of = decltype(std::declval<T &>().init(std::declval<process &>()));
template <class T>
using returned_of =
    decltype(std::declval<T &>().handle_returned(std::declval<process &>(), std::declval<const returned_post &>()));
template <class T>
using typed_conflict_of = decltype(std::declval<T &>().conflict(std::declval<process &>(), std::declval<T>()));
template <class T> using after_restore_name = decltype(&T::after_restore);
template <class T> using returned_name = decltype(&T::handle_returned);

// Reads a saved state. A mismatch gives the same reason as it does with a field table in C.
[[gnu::noinline]] inline void restore_fields(process &self, term saved, source origin,
                                             int (*get)(mesh_reader *, void *, rest *, reading *), void *object,
                                             rest *unknown)
{
    reading how(origin);
    mesh_reader r = mesh_reader_of(saved);
    if (const int failed = get(&r, object, unknown, &how)) {
        r = mesh_reader_of(saved);
        mesh_cpp_mismatch(why_of(&how), failed, &r, "map");
        throw_error(mesh_cpp_restore_failed(self.get(), failed, why_of(&how)), nullptr);
    }
}

// If an info is a reminder, replaces it with the reminder's message.
[[gnu::noinline]] inline void open_reminder(process &self, term &message) noexcept
{
    std::uint64_t missed = 0;
    if (self.attempt() == 0)
        return;
    (void)mesh_match(message, "{:reminder, _, _, ~u, ~t}", &missed, &message);
    process_access::set_missed(self, missed);
}

// Whether a message is an atom, or a tuple or list that begins with one.
[[gnu::noinline]] inline bool begins_with_atom(term message) noexcept
{
    mesh_reader r = mesh_reader_of(message);
    mesh_bytes name;
    std::uint32_t count = 0;
    bool is_list;
    return (read_sequence(&r, count, is_list) != MESH_OK || count > 0) && mesh_read_atom(&r, &name) == MESH_OK;
}

inline returned_post returned_post_of(term info)
{
    bytes reason, capability, module, id;
    term message;
    check(mesh_match(info, "{:returned, ~a, {~b, ~b, ~b}, ~t}", &reason, &capability, &module, &id, &message));
    return {atom(reason), capability, module, id, message};
}

// Answers the call of a frame, if it is still open, after its method has refused. Returns the handler's result.
[[gnu::cold, gnu::noinline]] inline int refuse_frame(mesh_process *raw, const mesh_from *owed,
                                                     const refusing &e) noexcept
{
    const bool is_open = owed != nullptr && owed->call != nullptr;
    return guarded(raw, [&](process &) {
        check(mesh_cpp_refuse_with_status(raw, is_open ? owed : nullptr, e.status(), e.reason()), "replying");
    });
}

// Invokes the method of a message that is a frame, or returns `unserved`. After any other error the call stays open,
// for the crash and its reason.
[[gnu::always_inline]] inline int take_frame(mesh_process *raw, void *object, mesh_from *owed, const mesh_term &message,
                                             const dispatcher &all) noexcept
{
    const method *m = is_frame(message) ? all.method_of_type(wire::load<std::uint32_t>(message.data) >> 8) : nullptr;
    try {
        return m != nullptr ? m->take(object, message.data, owed, raw) : unserved;
    } catch (const refusing &e) {
        return refuse_frame(raw, owed, e);
    } catch (...) {
        return crash_with_exception(raw);
    }
}

// Replaces the frame that a process is handling with its term. Returns false without memory.
inline bool find_term(const mesh_process *raw, mesh_term &message) noexcept
{
    return !is_frame(message) || (message = mesh_cpp_message_term(raw)).len > 0;
}

// These run the handler of a term, with the term of any message. They keep that handler out of the path of frames.
[[gnu::noinline]] inline int take_call_term(decltype(mesh_module::handle_call) handle, mesh_process *raw, void *state,
                                            mesh_from call, const mesh_term &message) noexcept
{
    mesh_term given = message;
    return find_term(raw, given) ? handle(raw, state, call, given) : int{MESH_ENOMEM};
}
[[gnu::noinline]] inline int take_term(decltype(mesh_module::handle_cast) handle, mesh_process *raw, void *state,
                                       const mesh_term &message) noexcept
{
    mesh_term given = message;
    return find_term(raw, given) ? handle(raw, state, given) : int{MESH_ENOMEM};
}

// The untyped module that hosts an object of the class T.
template <class T> class host
{
  public:
    static constexpr bool saves_fields = is_detected<fields_of, T> && !is_detected<snapshot_of, T>;

    void init([[maybe_unused]] process &self, [[maybe_unused]] term init_arg)
    {
        if constexpr (is_detected<init_of, T>)
            object_.init(self, init_arg);
        else if constexpr (is_detected<plain_init_of, T>)
            object_.init(self);
    }

    void handle_call(process &self, from &call, term message)
    {
        constexpr std::size_t hook = place_of_hook(static_cast<methods_of<T> *>(nullptr));
        if (is_hook_call(message))
            return dispatch_hook(methods(), hook, std::addressof(object_), self, call, message);
        public_call of_client;
        const bool is_public = is_public_call(message, of_client);
        if (is_public ? serve_public(self, call, of_client)
                      : methods().dispatch(std::addressof(object_), self, call, message))
            return;
        if constexpr (is_detected<call_with_from_of, T>)
            object_.handle_call(self, call, message);
        else if constexpr (is_detected<call_of, T>)
            call.reply(object_.handle_call(self, message));
        else if (is_public)
            reject_public(self, call);
        else
            reject(self, call, message);
    }

    void handle_cast(process &self, term message)
    {
        from none;
        if (methods().dispatch(std::addressof(object_), self, none, message))
            return;
        if constexpr (is_detected<cast_of, T>)
            object_.handle_cast(self, message);
        else
            reject(self, none, message);
    }

    void handle_info(process &self, term info)
    {
        from none;
        term message = info;
        fetch_news news;
        const bool is_news = news.read(info);
        if (is_news)
            message = news.message;
        else
            open_reminder(self, message);
        // A string in a message for the class's own handler is data, which a user may have written.
        const bool may_invoke = !is_detected<info_of, T> || begins_with_atom(message);
        if (may_invoke && methods().dispatch(std::addressof(object_), self, none, message,
                                             is_news && news.first.len > 0 ? &news.first : nullptr))
            return;
        if constexpr (is_detected<info_of, T>)
            object_.handle_info(self, info);
        else if (is_news && news.first.len > 0) // a stream without its events must not succeed
            throw_error(mesh_cpp_crash(self.get(), "unknown_method", &message, nullptr), nullptr);
        else if (!mesh_cpp_is_left(message) && !(is_news && news.is_unwanted_start()))
            reject(self, none, message);
    }

    void restore([[maybe_unused]] process &self, [[maybe_unused]] term saved)
    {
        if constexpr (is_detected<restore_of, T>)
            object_.restore(self, saved);
        else if constexpr (is_detected<fields_of, T>)
            restore_fields(self, saved, source_of_state<T>, &get_fields, std::addressof(object_), &unknown_);
        if constexpr (is_detected<after_restore_of, T>)
            object_.after_restore(self);
    }

    // The handlers of the module. They pass a term on to the members above.
    static int take_call(mesh_process *raw, void *state, mesh_from call, mesh_term message) noexcept
    {
        const int error = take_frame(raw, object_of(state), &call, message, methods());
        return error != unserved ? error : take_call_term(&entries<host>::handle_call, raw, state, call, message);
    }
    static int take_cast(mesh_process *raw, void *state, mesh_term message) noexcept
    {
        const int error = take_frame(raw, object_of(state), nullptr, message, methods());
        return error != unserved ? error : take_term(&entries<host>::handle_cast, raw, state, message);
    }
    static int take_info(mesh_process *raw, void *state, mesh_term message) noexcept
    {
        const int error = take_frame(raw, object_of(state), nullptr, message, methods());
        return error != unserved ? error : take_term(&entries<host>::handle_info, raw, state, message);
    }

    // Called at registration. A peer sends frames only of types that this program has, so it adds those of the methods.
    static bool takes_frames(const mesh_module *module) noexcept
    {
        methods().search_type(0); // no type has this number
        return module->handle_call == &take_call && module->handle_cast == &take_cast &&
               module->handle_info == &take_info;
    }

    static int save(mesh_process *raw, const void *state, mesh_buf *out) noexcept
    {
        const host &of = *std::launder(static_cast<const host *>(state));
        const T *object = std::addressof(of.object_);
        if constexpr (saves_fields) {
            const int error = described<T>::put(out, *object, const_cast<rest *>(&of.unknown_));
            if (error == MESH_OK && of.unknown_.empty())
                mark_snapshot<T>(out);
            return error == MESH_OK ? MESH_OK : mesh_cpp_snapshot_failed(raw, error, &described<T>::value, object);
        } else {
            return entries<T>::snapshot(raw, object, out);
        }
    }

    static int merge(mesh_process *raw, void *state, mesh_term saved) noexcept
    {
        return guarded(raw, [&](process &self) {
            host &own = entries<host>::object(state);
            if constexpr (is_detected<conflict_of, T>) {
                own.object_.conflict(self, saved);
            } else {
                const std::unique_ptr<host> other = read_other(self, saved);
                const rest unknown = *described<T>::rest_of(other->object_, &other->unknown_);
                own.object_.conflict(self, std::move(other->object_));
                struct_access::merge(*described<T>::rest_of(own.object_, &own.unknown_), unknown);
            }
        });
    }

    static int take_back(mesh_process *raw, void *state, mesh_term post) noexcept
    {
        T &object = entries<host>::object(state).object_;
        return guarded(raw, [&](process &self) { object.handle_returned(self, returned_post_of(post)); });
    }

    static int take_leaving(mesh_process *raw, void *state, mesh_term reason) noexcept
    {
        T &object = entries<host>::object(state).object_;
        return guarded(raw, [&](process &self) { object.handle_leaving(self, reason); });
    }

    static void end(mesh_process *raw, void *state, mesh_term reason) noexcept
    {
        host &of = entries<host>::object(state);
        guarded(raw, [&](process &self) { of.object_.terminate(self, reason); });
        of.~host();
    }

  private:
    // Reads the other side of a conflict. A hand-written restore may act on the process, such as by setting a timer, so
    // it runs only for a snapshot that does not fit the fields, or has none of them.
    static std::unique_ptr<host> read_other(process &self, term saved)
    {
        auto other = std::make_unique<host>();
        if constexpr (is_detected<restore_of, T>) {
            reading how(source::saved);
            mesh_reader r = mesh_reader_of(saved);
            const int error = get_fields(&r, std::addressof(other->object_), &other->unknown_, &how);
            if (error != MESH_OK || other->unknown_.view() == saved) {
                other = std::make_unique<host>();
                other->object_.restore(self, saved);
            }
        } else {
            restore_fields(self, saved, source::saved, &get_fields, std::addressof(other->object_), &other->unknown_);
        }
        return other;
    }
    static void *object_of(void *state) noexcept
    {
        return std::addressof(entries<host>::object(state).object_);
    }
    bool serve_public([[maybe_unused]] process &self, [[maybe_unused]] from &call,
                      [[maybe_unused]] const public_call &of)
    {
        using table = public_table<methods_of<T>>;
        if constexpr (table::is_empty)
            return false;
        else
            return dispatch_public(methods(), table::methods, std::addressof(object_), self, call, of);
    }
    static const dispatcher &methods() noexcept
    {
        return dispatch_table<T, (saves_fields && !has_pointer<T>())>::value;
    }
    static int get_fields(mesh_reader *r, void *object, rest *unknown, reading *how)
    {
        return described<T>::get(r, *static_cast<T *>(object), unknown, how);
    }

    T object_ = T();
    rest unknown_;
};

template <class T> constexpr bool has_saved_data() noexcept
{
    if constexpr (host<T>::saves_fields)
        return fields_of<T>::count > 0 || declares_tables<T>;
    else
        return is_detected<snapshot_of, T>;
}

template <class T> constexpr void check_typed_module()
{
    static_assert(is_detected<methods_of, T>, "this class has no MESH_METHODS");
    static_assert(is_detected<after_restore_of, T> || !has_name<T, after_restore_name>(),
                  "after_restore is public and takes (mesh::process &)");
    static_assert(is_detected<returned_of, T> || !has_name<T, returned_name>(),
                  "handle_returned is public and takes (mesh::process &, const mesh::returned_post &)");
    static_assert(is_detected<snapshot_of, T> == is_detected<restore_of, T>,
                  "snapshot and restore come together; after MESH_FIELDS has restored, after_restore runs");
    check_module<T, is_detected<plain_init_of, T>, is_detected<typed_conflict_of, T>>();
}

} // namespace detail

// Returns the mesh_module of a typed class, and makes `name` the module that node.get<T> addresses.
template <class T, class... Settings> mesh_module typed_module(const char *name, Settings... settings)
{
    using host = detail::host<T>;
    constexpr bool saves = detail::is_detected<detail::fields_of, T> || detail::is_detected<detail::snapshot_of, T>;
    detail::check_typed_module<T>();
    static_assert(saves || !(std::is_same_v<Settings, durable_setting> || ...), "a durable class needs MESH_FIELDS");
    mesh_module made = module<host>(name);
    made.handle_call = &host::take_call;
    made.handle_cast = &host::take_cast;
    made.handle_info = &host::take_info;
    made.ignores_init_arg = !detail::is_detected<detail::init_of, T>;
    made.traits = MESH_MODULE_CLASS_;
    if constexpr (host::saves_fields && !detail::is_detected<detail::after_restore_of, T>)
        made.traits |= MESH_MODULE_PLAIN_RESTORE_;
    if constexpr (!detail::is_detected<detail::init_of, T> && !detail::is_detected<detail::plain_init_of, T>)
        made.traits |= MESH_MODULE_NO_INIT_;
    if constexpr (detail::any_defers<detail::methods_of<T>> || detail::is_detected<detail::call_with_from_of, T>)
        made.traits |= MESH_MODULE_DEFERS_;
    if constexpr (detail::has_saved_data<T>())
        made.durable = MESH_DURABLE_UNSET_;
    if constexpr (saves)
        made.snapshot = &host::save;
    else
        made.restore = nullptr;
    if constexpr (detail::is_detected<detail::conflict_of, T> || detail::is_detected<detail::typed_conflict_of, T>)
        made.conflict = &host::merge;
    if constexpr (detail::is_detected<detail::returned_of, T>)
        made.handle_returned = &host::take_back;
    if constexpr (detail::is_detected<detail::leaving_of, T>)
        made.handle_leaving = &host::take_leaving;
    if constexpr (detail::is_detected<detail::terminate_of, T>)
        made.terminate = &host::end;
    using state = std::conditional_t<host::saves_fields, detail::state_of<T>, void>;
    made.shape = &detail::shaped<detail::module_of<T, state>>::value;
    (settings(made), ...);
    detail::record_module_name(detail::newest_module_name<T>, name);
    return made;
}

template <class T, class... Settings> void node_ref::add(const char *name, Settings... settings) const
{
    add(typed_module<T>(name, settings...));
}

template <class T, class... Settings> void node_ref::replace(const char *name, Settings... settings) const
{
    replace(typed_module<T>(name, settings...));
}

template <class T> void node_ref::add() const
{
    add(mesh_actor_of(detail::tag<T>{}));
}

// ---- Exporting the modules of MESH_ACTOR from a plugin ----

namespace detail
{

struct MESH_HIDDEN_ exports {
    static inline const mesh_module *modules[MESH_PLUGIN_MODULES_MAX];
    static inline mesh_plugin table = {MESH_PLUGIN_MAGIC, MESH_PLUGIN_VERSION, sizeof(mesh_plugin), modules, 0};
};

} // namespace detail

} // namespace mesh

// The function that mesh_load_modules looks up. It is compiled only into files that use MESH_ACTOR.
extern "C" MESH_API inline const mesh_plugin *mesh_plugin_actors()
{
    return &mesh::detail::exports::table;
}

namespace mesh
{

namespace detail
{

// Adds the module of T to the table, once, while the program or plugin is loaded.
template <class T> struct MESH_HIDDEN_ exported {
    exported() : module(mesh_actor_of(tag<T>{}))
    {
        if (exports::table.count++ < MESH_PLUGIN_MODULES_MAX) // the loader rejects a higher count
            exports::modules[exports::table.count - 1] = &module;
    }
    mesh_module module;
    const mesh_plugin *(*volatile entry)() = &mesh_plugin_actors; // makes the compiler emit that function
    static exported listed;
};
template <class T> [[gnu::used]] exported<T> exported<T>::listed;

} // namespace detail

} // namespace mesh

#endif
