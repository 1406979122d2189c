// Typed references to actors.
//
//     const mesh::actor<cart> ada = node.get<cart>("shop", "ada");
//     int count = ada.call(&cart::add, item{"tea", 2});
//     ada.with_key("order-17").with_timeout(1s).call(&cart::buy);
//
// A reference is an address: getting one starts nothing, and it stays valid while its process stops or moves. Its
// functions are thread-safe, and throw what those of node_ref throw.
#ifndef MESH_CPP_ACTOR_HPP
#define MESH_CPP_ACTOR_HPP

#include <mesh/cpp/process.hpp>

namespace mesh
{

namespace detail
{

// A name under which a class was declared or added. References point to its text, so it is never freed.
struct module_name {
    const module_name *older;
    const char *text; // a constant, which the library recognizes by its address, or else the copy
    char copy[MESH_NAME_SIZE];
};

template <class T> inline const module_name *newest_module_name = nullptr;

// Release: pairs with the acquire in module_name_in, so that the text is visible there.
inline void record_module_name(const module_name *&newest, const char *name)
{
    const module_name *older = __atomic_load_n(&newest, __ATOMIC_ACQUIRE);
    if (name == nullptr || (older != nullptr && std::strcmp(older->text, name) == 0))
        return;
    module_name *made = new module_name{older, mesh_cpp_keep_name(name), {}};
    std::snprintf(made->copy, sizeof made->copy, "%s", name);
    if (made->text == nullptr)
        made->text = made->copy;
    while (!__atomic_compare_exchange_n(&newest, &made->older, made, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED)) {
    }
}

inline const char *module_name_in(const module_name *const &newest)
{
    const module_name *found = __atomic_load_n(&newest, __ATOMIC_ACQUIRE);
    check(found != nullptr ? MESH_OK : MESH_ENOMODULE,
          "the class has no module name here: use MESH_ACTOR or node.add, or pass the name to get");
    return found->text;
}

// The part of a reference that does not depend on the class.
class reference
{
  public:
    reference(node_ref node, const mesh::address &to)
        : node_(node), capability_(to.capability), module_(to.module), id_(to.id)
    {
    }
    const std::string &id() const noexcept
    {
        return id_;
    }
    // Returns the address, for untyped messages. It is valid while this reference exists.
    mesh::address address() const noexcept
    {
        return {capability_, module_, id_};
    }

  protected:
    // A call with a key is saved, and so is a term. mesh_cpp_call and mesh_cpp_cast check the size of a frame
    // themselves.
    framing for_call(const mesh_node *limits = nullptr) const noexcept
    {
        return {key_.empty() ? std::uint8_t{MESH_CPP_FRAME_CALL} : std::uint8_t{0}, limits};
    }
    static constexpr framing for_cast = {MESH_CPP_FRAME_MESSAGE, nullptr};

    // Returns a request without a payload. For an initializer, gcc would clear it with a slow string instruction.
    mesh_request request() const noexcept
    {
        mesh_request made;
        made.module = module_;
        made.id = bytes_of(id_);
        made.payload = mesh_term{nullptr, 0, nullptr};
        made.capability = capability_;
        made.init_arg = init_arg_.view();
        made.timeout_ms = timeout_ms_;
        made.reserved = 0;
        return made;
    }
    mesh_request request(const value &message) const noexcept
    {
        mesh_request made = request();
        made.payload = message.view();
        return made;
    }
    // Makes a call, and consumes the message. plain_head: as for mesh_cpp_call.
    [[gnu::always_inline]] answer ask(value &message, std::uint32_t plain_head, bool &needs_guard) const noexcept
    {
        return {[&](mesh_result *result) {
                    const mesh_request sent = key_.empty() ? request() : request(message);
                    return key_.empty() ? mesh_cpp_call(node_.get(), &sent, &message, plain_head, result)
                                        : mesh_call_once(node_.get(), &sent, bytes_of(key_), result);
                },
                needs_guard};
    }
    // Makes a call, and throws as actor::call does. Returns true if a plain reply has replaced the message. Any other
    // is decoded into `out` with `read`.
    [[gnu::noinline]] bool ask(value &message, std::uint32_t plain_head, reply_reader read, void *out) const
    {
        bool needs_guard;
        answer got = ask(message, plain_head, needs_guard);
        if (__builtin_expect(got.number() == MESH_CPP_PLAIN_REPLY, 1))
            return true;
        decode(got.check().raw(), plain_head, read, out);
        if (!needs_guard)
            mesh_result_release(&got.result_);
        return false;
    }
    [[gnu::noinline]] static void decode(const mesh_result &reply, std::uint32_t head, reply_reader read, void *out)
    {
        reading how(source::reply);
        if (const int misfit = read(reply.value, head, out, how))
            open_reply_or_throw(reply, misfit, read, out, how);
    }
    [[gnu::cold, gnu::noinline]] static void decode_frame_as_term(const value &reply, reply_reader read, void *out)
    {
        decode({{reply.data, reply.len, MESH_TERM_SOUND}, {}, nullptr, 0, false}, 0, read, out);
    }
    template <class R> R ask_for(value &message) const
    {
        using type = reply_type<R>;
        type out{};
        if (ask(message, plain_reply_head<type>(message), &read_reply<type>, std::addressof(out)) &&
            !read_plain_reply(message, out))
            decode_frame_as_term(message, &read_reply<type>, std::addressof(out));
        if constexpr (!std::is_void_v<R>)
            return out;
    }
    void check_no_key(const char *doing) const
    {
        check(!key_.empty() ? MESH_EINVAL : MESH_OK, doing);
    }

    node_ref node_;
    std::uint32_t timeout_ms_ = 0;
    std::string key_;
    kept_term init_arg_;

  private:
    const char *capability_, *module_;
    std::string id_;
};

} // namespace detail

// A copyable reference to a process of the class T. It copies the id, but not the names of the capability and module.
template <class T> class actor : public detail::reference
{
  public:
    using reference::reference;

    // Calls a method and waits for its result. Throws mesh::refusal, or mesh::call_error if the call failed.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    detail::result_of<M> call(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        value message = detail::message_as<T>(for_call(), method, std::forward<Args>(args)...);
        return ask_for<detail::result_of<M>>(message);
    }
    // Like call, but returns a refusal or an error in its result. It still throws for arguments that no term can hold.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    result<detail::result_of<M>> try_call(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        value message = detail::message_as<T>(for_call(), method, std::forward<Args>(args)...);
        const std::uint32_t head = detail::result_head(message.view());
        bool ignored;
        const answer got = ask(message, 0, ignored);
        return {got.number(), got.raw(), head};
    }
    // Makes the call in a task, whose get() returns or throws what call would. Such calls may overtake each other.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    task<detail::result_of<M>> call_async(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        return node_.spawn(
            [to = *this, message = detail::message_as<T>(for_call(), method, std::forward<Args>(args)...)]() mutable {
                return to.template ask_for<detail::result_of<M>>(message);
            });
    }
    // Makes the call without waiting, and passes its mesh::result to done, which runs on a worker and must not block,
    // call or throw; see mesh_call_async. If this function throws, done is never called.
    template <class F, class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    void call_then(F done, M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        const value message = detail::message_as<T>(for_call(node_.get()), method, std::forward<Args>(args)...);
        const mesh_request sent = request(message);
        const mesh_bytes key = detail::bytes_of(key_);
        using waiting = std::pair<F, std::uint32_t>; // with the head of the result
        const mesh_done_fn complete = [](void *context, int number, const mesh_result *outcome) noexcept {
            const std::unique_ptr<waiting> callback(static_cast<waiting *>(context));
            callback->first(result<detail::result_of<M>>(number, *outcome, callback->second));
        };
        waiting *callback = new waiting(std::move(done), detail::result_head(sent.payload));
        const int number = key.len == 0 ? mesh_call_async(node_.get(), &sent, complete, callback)
                                        : mesh_call_once_async(node_.get(), &sent, key, complete, callback);
        if (number != MESH_OK)
            delete callback;
        check(number, "calling a process");
    }

    // Invokes a method without waiting, at most once, and discards its result.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    void cast(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        check_no_key("casting with an idempotency key");
        value message = detail::message_as<T>(for_cast, method, std::forward<Args>(args)...);
        const mesh_request sent = request();
        check(mesh_cpp_cast(node_.get(), &sent, &message, false), "casting to a process");
    }
    // Like cast, but waits for room if the mailbox or link is full; see mesh_cast_wait.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    void cast_wait(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        check_no_key("casting with an idempotency key");
        value message = detail::message_as<T>(for_cast, method, std::forward<Args>(args)...);
        const mesh_request sent = request();
        check(detail::suspending(mesh_cpp_cast, node_.get(), &sent, &message, true), "casting to a process");
    }
    // Invokes a method exactly once, from the running durable process; see mesh_post. Elsewhere: MESH_ECONTEXT.
    template <class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    void post(M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        check_no_key("posting with an idempotency key");
        const value message = detail::invocation_of<T>(method, std::forward<Args>(args)...);
        const mesh_request sent = request(message);
        mesh_process *self = mesh_process_here();
        check(self != nullptr ? mesh_post(self, &sent) : MESH_ECONTEXT, "posting to a process");
    }

    // Each of these returns a copy whose calls have an option of call_options.
    [[nodiscard]] actor with_key(std::string_view key) const
    {
        check(key.empty() ? MESH_EINVAL : MESH_OK, "an idempotency key is empty");
        actor changed = *this;
        changed.key_ = key;
        return changed;
    }
    [[nodiscard]] actor with_timeout(detail::saturating_ms timeout) const
    {
        actor changed = *this;
        changed.timeout_ms_ = detail::timeout_ms(timeout);
        return changed;
    }
    template <class V> [[nodiscard]] actor with_init_arg(const V &init_arg) const
    {
        actor changed = *this;
        changed.init_arg_ = kept_term(value(init_arg).view());
        return changed;
    }
};

template <class T> actor<T> node_ref::get(const char *capability, std::string_view id) const
{
    return actor<T>(*this, {capability, detail::module_name_in(detail::newest_module_name<T>), id});
}

template <class T> actor<T> node_ref::get(const char *capability, const char *module, std::string_view id) const
{
    return actor<T>(*this, {capability, module, id});
}

} // namespace mesh

#endif
