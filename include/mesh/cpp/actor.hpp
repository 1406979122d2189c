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

#include <pthread.h>

#include <mesh/cpp/process.hpp>

namespace mesh
{

// Brings the results of actor::call_queued to an event loop, whose thread then runs their callbacks; see mesh_queue.
// Destroy it before its node stops. That destroys the callbacks which have not run.
class queue
{
  public:
    explicit queue(node_ref node)
    {
        check(mesh_queue_create(node.get(), &raw_), "creating a queue");
    }
    queue(const queue &) = delete;
    queue &operator=(const queue &) = delete;
    ~queue()
    {
        mesh_queue_destroy(raw_);
        while (newest_ != nullptr)
            remove(newest_);
        pthread_mutex_destroy(&lock_);
    }

    // Returns a descriptor that is readable while a callback is due. Poll it, but never read from it.
    int fd() const noexcept
    {
        return mesh_queue_fd(raw_);
    }
    // Returns the number of calls whose callback has not run.
    std::size_t waiting() const noexcept
    {
        return mesh_queue_waiting(raw_);
    }
    // Runs the callbacks that are due, without waiting, and returns their number. That is at most waiting(), so
    // callbacks that call again cannot keep it running. If one throws, the others stay in the queue.
    std::size_t run()
    {
        std::size_t count = 0;
        for (const std::size_t most = waiting(); count < most; count++) {
            taken done;
            if (!mesh_queue_take(raw_, &done))
                break;
            remove(static_cast<callback *>(done.tag))->complete(done.error, done.result);
        }
        return count;
    }

  private:
    template <class> friend class actor;

    struct taken : mesh_completion {
        taken() noexcept : mesh_completion{}
        {
        }
        ~taken()
        {
            detail::suspending(mesh_result_release, &result);
        }
    };
    struct callback {
        virtual ~callback() = default;
        virtual void complete(int number, const mesh_result &outcome) = 0;
        callback *older = nullptr, *newer = nullptr;
    };
    template <class R, class F> struct callback_of final : callback {
        callback_of(F &&given, std::uint32_t of_result) : done(std::move(given)), head(of_result)
        {
        }
        void complete(int number, const mesh_result &outcome) override
        {
            done(result<R>(number, outcome, head));
        }
        F done;
        std::uint32_t head;
    };

    // Consumes the callback.
    void call(mesh_node *node, const mesh_request &request, callback *made)
    {
        pthread_mutex_lock(&lock_);
        if ((made->older = std::exchange(newest_, made)) != nullptr)
            made->older->newer = made;
        pthread_mutex_unlock(&lock_);
        const int number = detail::suspending(mesh_call_queued, node, &request, raw_, static_cast<void *>(made));
        if (number != MESH_OK)
            remove(made);
        check(number, "calling a process");
    }
    std::unique_ptr<callback> remove(callback *listed) noexcept
    {
        pthread_mutex_lock(&lock_);
        (listed->newer != nullptr ? listed->newer->older : newest_) = listed->older;
        if (listed->older != nullptr)
            listed->older->newer = listed->newer;
        pthread_mutex_unlock(&lock_);
        return std::unique_ptr<callback>(listed);
    }

    mesh_queue *raw_ = nullptr;
    pthread_mutex_t lock_ = PTHREAD_MUTEX_INITIALIZER; // guards the list of the callbacks that have not run
    callback *newest_ = nullptr;
};

namespace detail
{

template <class R> class gathering;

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
    template <class> friend class gathering;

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

// Collects the results of call_all. An exception must not pass through the library, so it waits until all have come.
template <class R> class gathering
{
  public:
    // make(framing) returns the message.
    template <class T, class F> static std::vector<result<R>> run(const std::vector<actor<T>> &to, F make)
    {
        if (to.empty())
            return {};
        mesh_node *const node = to.front().node_.get();
        const value message = make(framing{MESH_CPP_FRAME_CALL, node});
        std::vector<mesh_request> requests;
        requests.reserve(to.size());
        for (const reference &each : to) {
            each.check_no_key("calling many processes with an idempotency key");
            check(each.node_.get() == node ? MESH_OK : MESH_EINVAL, "calling through several nodes at once");
            requests.push_back(each.request(message));
        }
        gathering all;
        all.head_ = result_head(message.view());
        all.results_.reserve(to.size());
        check(suspending(mesh_cpp_call_all, node, requests.data(), to.size(), &take, &all), "calling many processes");
        if (all.failed_)
            std::rethrow_exception(all.failed_);
        return std::move(all.results_);
    }

  private:
    static void take(void *context, int number, const mesh_result *outcome) noexcept
    {
        gathering *all = static_cast<gathering *>(context);
        try {
            all->results_.emplace_back(number, *outcome, all->head_);
        } catch (...) {
            all->failed_ = std::current_exception();
        }
    }

    std::vector<result<R>> results_;
    std::exception_ptr failed_;
    std::uint32_t head_ = 0;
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
        using waiting = std::pair<F, std::uint32_t>; // the callback, and the head of the result's frame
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
    // Like call_then, but done runs in replies.run(), where it may block, call and throw. It takes no key.
    template <class F, class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
    void call_queued(queue &replies, F done, M method, Args &&...args) const MESH_IF_LISTED_(T)
    {
        check_no_key("calling through a queue with an idempotency key");
        const value message = detail::message_as<T>(for_call(node_.get()), method, std::forward<Args>(args)...);
        const mesh_request sent = request(message);
        using callback = queue::callback_of<detail::result_of<M>, F>;
        replies.call(node_.get(), sent, new callback(std::move(done), detail::result_head(sent.payload)));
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

// Calls a method with the same arguments on many processes concurrently, and returns for each what try_call would; see
// mesh_invoke_all. The references must be of one node, and have no key.
template <class T, class M, class... Args, class = typename detail::checked_call<T, M, Args...>::is_valid>
std::vector<result<detail::result_of<M>>> call_all(const std::vector<actor<T>> &to, M method, Args &&...args)
    MESH_IF_LISTED_(T)
{
    return detail::gathering<detail::result_of<M>>::run(
        to, [&](detail::framing as) { return detail::message_as<T>(as, method, std::forward<Args>(args)...); });
}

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
