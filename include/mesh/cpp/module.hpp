// Modules as C++ classes. Each process is one object, constructed when the process starts and destroyed when it ends.
//
//     void          init(mesh::process &self, mesh::term init_arg);
//     mesh::reply   handle_call(mesh::process &self, mesh::term message);                   // returns the reply, or:
//     void          handle_call(mesh::process &self, mesh::from &from, mesh::term message); // replies through from
//     void          handle_cast(mesh::process &self, mesh::term message);
//     void          handle_info(mesh::process &self, mesh::term message);
//     void          handle_leaving(mesh::process &self, mesh::term reason);
//     void          terminate(mesh::process &self, mesh::term reason);
//     mesh::value   snapshot(mesh::process &self) const;
//     void          restore(mesh::process &self, mesh::term snapshot);
//     void          conflict(mesh::process &self, mesh::term snapshot);
//
// All members are optional; a missing one behaves like a NULL callback in mesh_module. handle_call and snapshot may
// return any type that has a codec. A member with one of these names but another signature is a compile error.
//
// The object is stored in the process's state. Its default constructor runs before init or restore. If either of those
// throws, the destructor runs but terminate does not. To reply later, move `from` elsewhere; otherwise an unanswered
// call is dropped when handle_call returns.
//
// An exception that escapes from a member crashes only that process. In a typed class, any but mesh::crash fails only
// its message (docs/lifecycle.md). The reason is:
//
//     mesh::crash        the reason that it carries
//     mesh::refusal      {:refused, reason}, from a typed call; the same for mesh::refuse outside a typed call or cast
//     mesh::unreadable   {:unreadable, <<"the field and its problem">>}
//     mesh::bad_json     {:bad_json, <<"the place and its problem">>}
//     mesh::error        the code's name, such as :MESH_ENOMATCH, as if a C handler had returned the code;
//                        MESH_ESTOPPING from a call, in a process that must end, is not a crash
//     std::exception     {:cpp_exception, <<"what()">>}, truncated to a kilobyte
//     anything else      {:cpp_exception, <<"the name of its type">>}
//
// A durable step that fails over a client's value is undone instead: see docs/reference/sockets.md.
//
// An exception from terminate is ignored, and one from snapshot makes the snapshot fail. A `from` that was moved into a
// local variable is dropped during unwinding, so its caller gets MESH_ENOREPLY instead of the reason. No exception
// propagates into C code.
#ifndef MESH_CPP_MODULE_HPP
#define MESH_CPP_MODULE_HPP

#include <cstddef>
#include <cstdlib>
#include <new>

#include <mesh/cpp/describe.hpp>
#include <mesh/cpp/json.hpp>
#include <mesh/cpp/process.hpp>
#include <mesh/messages.h>
#include <mesh/module.h>

namespace mesh
{

namespace detail
{

// ---- Detecting a class's members ----

template <class T> using init_of = decltype(std::declval<T &>().init(std::declval<process &>(), std::declval<term>()));
template <class T>
using call_of = decltype(std::declval<T &>().handle_call(std::declval<process &>(), std::declval<term>()));
template <class T>
using call_with_from_of =
    decltype(std::declval<T &>().handle_call(std::declval<process &>(), std::declval<from &>(), std::declval<term>()));
template <class T>
using leaving_of = decltype(std::declval<T &>().handle_leaving(std::declval<process &>(), std::declval<term>()));
template <class T>
using terminate_of = decltype(std::declval<T &>().terminate(std::declval<process &>(), std::declval<term>()));
template <class T>
using restore_of = decltype(std::declval<T &>().restore(std::declval<process &>(), std::declval<term>()));
template <class T>
using conflict_of = decltype(std::declval<T &>().conflict(std::declval<process &>(), std::declval<term>()));

template <class T> using init_name = decltype(&T::init);
template <class T> using call_name = decltype(&T::handle_call);
template <class T> using cast_name = decltype(&T::handle_cast);
template <class T> using info_name = decltype(&T::handle_info);
template <class T> using leaving_name = decltype(&T::handle_leaving);
template <class T> using terminate_name = decltype(&T::terminate);
template <class T> using snapshot_name = decltype(&T::snapshot);
template <class T> using restore_name = decltype(&T::restore);
template <class T> using conflict_name = decltype(&T::conflict);

// ---- Converting exceptions to crashes ----

// Crashes with the type name of the current exception.
inline int crash_unknown(mesh_process *self) noexcept
{
    const std::type_info *type = abi::__cxa_current_exception_type();
    const char *mangled = type != nullptr ? type->name() : "unknown exception";
    int failed = 0;
    char *name = abi::__cxa_demangle(mangled, nullptr, nullptr, &failed);
    const int error = mesh_cpp_crash(self, "cpp_exception", nullptr, name != nullptr ? name : mangled);
    std::free(name);
    return error;
}

// Converts the exception that is being handled to a C handler's error code, which is never MESH_OK.
[[gnu::cold, gnu::noinline]] inline int crash_with_exception(mesh_process *self) noexcept
{
    term reason;
    try {
        throw;
    } catch (const crash &e) {
        return mesh_crash(self, e.reason());
    } catch (const rolling_back &e) {
        return mesh_roll_back(self, e.refusal.status(), e.refusal.reason());
    } catch (const refusing &e) {
        return mesh_cpp_crash(self, "refused", &(reason = e.reason()), nullptr);
    } catch (const refusal &e) {
        return mesh_cpp_crash(self, "refused", &(reason = e.reason()), nullptr);
    } catch (const unreadable &e) {
        return mesh_cpp_crash(self, "unreadable", nullptr, e.problem());
    } catch (const bad_json &e) {
        mesh_cpp_crash(self, "bad_json", nullptr, e.problem());
        return MESH_EBADJSON; // this code tells the library that a client's value may be the cause
    } catch (const large_join_data &) {
        mesh_cpp_crash(self, nullptr, &(reason = mesh_constant(":join_data_too_large")), nullptr);
        return MESH_ETOOBIG;
    } catch (const error &e) {
        return mesh_cpp_explain(self, e.number() != MESH_OK ? e.number() : MESH_EINVAL, e.what());
    } catch (const std::exception &e) {
        return mesh_cpp_crash(self, "cpp_exception", nullptr, e.what());
    } catch (...) {
        return crash_unknown(self);
    }
}

// Runs fn(process &), and returns MESH_OK or the error code for its exception.
template <class F> int guarded(mesh_process *raw, F &&fn) noexcept
{
    try {
        process self(raw);
        fn(self);
        return MESH_OK;
    } catch (...) {
        return crash_with_exception(raw);
    }
}

// ---- The mesh_module callbacks, instantiated for each class ----

template <class T> struct entries {
    static T &object(void *state) noexcept
    {
        return *std::launder(static_cast<T *>(state));
    }

    // Constructs the object in state and calls fn(process &, object). If fn throws, the object is destroyed.
    template <class F> static int begin(mesh_process *raw, void *state, F &&fn) noexcept
    {
        return guarded(raw, [&](process &self) {
            T *made = ::new (state) T();
            try {
                fn(self, *made);
            } catch (...) {
                made->~T();
                throw;
            }
        });
    }

    static int init(mesh_process *raw, void *state, mesh_term init_arg) noexcept
    {
        return begin(raw, state, [&](process &self, T &made) {
            (void)self;
            (void)made;
            (void)init_arg;
            if constexpr (is_detected<init_of, T>)
                made.init(self, init_arg);
        });
    }

    // Reports MESH_ENOPROCESS as MESH_EINIT, because the runtime would read it as "no snapshot" and run init instead.
    static int restore(mesh_process *raw, void *state, mesh_term snapshot) noexcept
    {
        const int error = begin(raw, state, [&](process &self, T &made) { made.restore(self, snapshot); });
        return error == MESH_ENOPROCESS ? MESH_EINIT : error;
    }

    static int handle_call(mesh_process *raw, void *state, mesh_from call, mesh_term message) noexcept
    {
        from owed(call);
        const int error = guarded(raw, [&](process &self) {
            if constexpr (is_detected<call_with_from_of, T>)
                object(state).handle_call(self, owed, message);
            else
                owed.reply(object(state).handle_call(self, message));
        });
        if (error != MESH_OK)
            owed.release(); // leave the call open, so that the crash fails it with its reason
        return error;
    }

    static int handle_cast(mesh_process *raw, void *state, mesh_term message) noexcept
    {
        return guarded(raw, [&](process &self) { object(state).handle_cast(self, message); });
    }

    static int handle_info(mesh_process *raw, void *state, mesh_term message) noexcept
    {
        return guarded(raw, [&](process &self) { object(state).handle_info(self, message); });
    }

    static int handle_leaving(mesh_process *raw, void *state, mesh_term reason) noexcept
    {
        return guarded(raw, [&](process &self) { object(state).handle_leaving(self, reason); });
    }

    static int conflict(mesh_process *raw, void *state, mesh_term snapshot) noexcept
    {
        return guarded(raw, [&](process &self) { object(state).conflict(self, snapshot); });
    }

    static int snapshot(mesh_process *raw, const void *state, mesh_buf *out) noexcept
    {
        return guarded(raw, [&](process &self) {
            using written = std::decay_t<snapshot_of<T>>;
            const T &of = *std::launder(static_cast<const T *>(state));
            check(codec<written>::put(out, of.snapshot(self)), "writing a snapshot");
            mark_snapshot<written>(out);
        });
    }

    static void terminate(mesh_process *raw, void *state, mesh_term reason) noexcept
    {
        (void)raw;
        (void)reason;
        if constexpr (is_detected<terminate_of, T>)
            guarded(raw, [&](process &self) { object(state).terminate(self, reason); });
        object(state).~T();
    }
};

template <class T>
constexpr std::uint32_t traits_of = MESH_MODULE_CLASS_ | (std::is_empty_v<T> ? 0u : unsigned{MESH_MODULE_HAS_STATE_});

// Rejects at compile time the mistakes in a module's class that would otherwise go unnoticed. A typed class may have
// another form of init or conflict.
template <class T, bool OtherInit = false, bool OtherConflict = false> constexpr void check_module()
{
    static_assert(std::is_default_constructible_v<T>, "a module's class needs a default constructor");
    static_assert(std::is_nothrow_destructible_v<T>, "a module's destructor may not throw");
    static_assert(alignof(T) <= alignof(std::max_align_t), "a process's state is aligned as by malloc, and not more");
    static_assert(sizeof(T) <= std::size_t{16} << 20, "a process's state has at most 16 MiB");
    static_assert(OtherInit || is_detected<init_of, T> || !has_name<T, init_name>(),
                  "init takes (mesh::process &, mesh::term)");
    static_assert(is_detected<call_of, T> || is_detected<call_with_from_of, T> || !has_name<T, call_name>(),
                  "handle_call takes (mesh::process &, mesh::term) or (mesh::process &, mesh::from &, mesh::term)");
    static_assert(!(is_detected<call_of, T> && is_detected<call_with_from_of, T>), "one handle_call is enough");
    static_assert(is_detected<cast_of, T> || !has_name<T, cast_name>(),
                  "handle_cast takes (mesh::process &, mesh::term)");
    static_assert(is_detected<info_of, T> || !has_name<T, info_name>(),
                  "handle_info takes (mesh::process &, mesh::term)");
    static_assert(is_detected<leaving_of, T> || !has_name<T, leaving_name>(),
                  "handle_leaving takes (mesh::process &, mesh::term)");
    static_assert(is_detected<terminate_of, T> || !has_name<T, terminate_name>(),
                  "terminate takes (mesh::process &, mesh::term)");
    static_assert(is_detected<snapshot_of, T> || !has_name<T, snapshot_name>(),
                  "snapshot is const and takes (mesh::process &)");
    static_assert(is_detected<restore_of, T> || !has_name<T, restore_name>(),
                  "restore takes (mesh::process &, mesh::term)");
    static_assert(OtherConflict || is_detected<conflict_of, T> || !has_name<T, conflict_name>(),
                  "conflict takes (mesh::process &, mesh::term)");
    if constexpr (is_detected<call_of, T>)
        static_assert(is_writable<call_of<T>>, "handle_call returns mesh::reply, or a type that has a mesh::codec");
    if constexpr (is_detected<snapshot_of, T>)
        static_assert(is_writable<snapshot_of<T>>, "snapshot returns mesh::value, or a type that has a mesh::codec");
}

} // namespace detail

// The mesh_module for the class T: use node.add(mesh::module<counter>("Counter")), or a static instance for
// MESH_PLUGIN. You may set the fields idle_timeout_ms, max_mailbox, durable, awake, short_lived, key_ms, on_purpose and
// those for retries. node.add copies the name.
template <class T> struct module : mesh_module {
    constexpr explicit module(const char *name_) noexcept : mesh_module{}
    {
        detail::check_module<T>();
        using e = detail::entries<T>;
        size = sizeof(mesh_module);
        name = name_;
        state_size = sizeof(T);
        traits = detail::traits_of<T>;
        init = &e::init;
        ignores_init_arg = !detail::is_detected<detail::init_of, T>;
        if constexpr (detail::is_detected<detail::call_of, T> || detail::is_detected<detail::call_with_from_of, T>)
            handle_call = &e::handle_call;
        if constexpr (detail::is_detected<detail::cast_of, T>)
            handle_cast = &e::handle_cast;
        if constexpr (detail::is_detected<detail::info_of, T>)
            handle_info = &e::handle_info;
        if constexpr (detail::is_detected<detail::leaving_of, T>)
            handle_leaving = &e::handle_leaving;
        if constexpr (detail::is_detected<detail::terminate_of, T> || !std::is_trivially_destructible_v<T>)
            terminate = &e::terminate;
        if constexpr (detail::is_detected<detail::snapshot_of, T>)
            snapshot = &e::snapshot;
        if constexpr (detail::is_detected<detail::restore_of, T>)
            restore = &e::restore;
        if constexpr (detail::is_detected<detail::conflict_of, T>)
            conflict = &e::conflict;
        if constexpr (detail::has_typed_snapshot<T>() || detail::declares_tables<T>)
            shape = &detail::shaped<detail::untyped_module_of<T>>::value;
    }
};

} // namespace mesh

#endif
