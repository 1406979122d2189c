// Tasks and blocking functions in C++, which run any callable and pass on its result or exception.
#ifndef MESH_CPP_TASK_HPP
#define MESH_CPP_TASK_HPP

#include <atomic>
#include <exception>
#include <memory>
#include <optional>
#include <type_traits>

#include <mesh/cpp/node.hpp>
#include <mesh/cpp_support.h>

namespace mesh
{

namespace detail
{

[[gnu::cold, gnu::noinline]] inline void log_task_failure(mesh_node *node, const std::exception_ptr &failed) noexcept
{
    try {
        std::rethrow_exception(failed);
    } catch (const std::exception &e) {
        mesh_cpp_task_failed(node, e.what());
    } catch (...) {
        mesh_cpp_task_failed(node, "not a std::exception");
    }
}

// Stores the result of a callable, or the exception that it threw.
template <class R> class outcome
{
  public:
    template <class F> void run(F &fn) noexcept
    {
        try {
            if constexpr (std::is_void_v<R>)
                fn();
            else
                result_.emplace(fn());
        } catch (...) {
            failed_ = std::current_exception();
        }
    }
    R take()
    {
        if (failed_)
            std::rethrow_exception(std::exchange(failed_, nullptr));
        if constexpr (!std::is_void_v<R>)
            return std::move(*result_);
    }
    // Returns the exception, unless take() has thrown it.
    const std::exception_ptr &failure() const noexcept
    {
        return failed_;
    }

  private:
    std::optional<std::conditional_t<std::is_void_v<R>, char, R>> result_;
    std::exception_ptr failed_;
};

} // namespace detail

// The move-only handle of a running task; empty if default-constructed. Like std::jthread, its destructor waits for the
// task, so the callable may refer to local variables. Only one thread, handler or task may use it at a time.
// An exception that get() does not rethrow is logged, once the task has ended and its handle is gone.
template <class R> class task
{
  public:
    task() noexcept = default;
    task(task &&other) noexcept : state_(std::move(other.state_)), raw_(std::exchange(other.raw_, nullptr))
    {
    }
    task &operator=(task &&other) noexcept
    {
        if (this != &other) {
            join();
            state_ = std::move(other.state_);
            raw_ = std::exchange(other.raw_, nullptr);
        }
        return *this;
    }
    ~task()
    {
        join();
    }

    // Returns whether this handle has a task whose result has not been taken yet.
    explicit operator bool() const noexcept
    {
        return raw_ != nullptr;
    }

    // Waits for the task, and returns its result or rethrows its exception. Call it only once. Throws mesh::error if it
    // cannot wait, with MESH_ESTOPPING if the calling process must end; the task then continues, and the destructor
    // waits for it.
    R get()
    {
        if (raw_ == nullptr)
            throw error(MESH_EINVAL, "awaiting a task");
        check(detail::suspending(mesh_await, raw_, 0u, static_cast<int *>(nullptr)), "awaiting a task");
        raw_ = nullptr;
        const state_ptr ended = std::move(state_);
        return ended->outcome.take();
    }

    // Lets the task continue alone, and empties this handle. The task may then outlive the calling handler and its
    // process, so the callable must own all that it uses. Its result is discarded. Does nothing if the handle is empty.
    void detach() noexcept
    {
        mesh_detach(std::exchange(raw_, nullptr));
        state_.reset();
    }

  private:
    friend class node_ref;

    struct state {
        virtual ~state()
        {
            if (outcome.failure())
                detail::log_task_failure(node, outcome.failure());
        }
        virtual void run() noexcept = 0;
        detail::outcome<R> outcome;
        mesh_node *node = nullptr;
        std::atomic<bool> is_shared{false}; // true while both the handle and the running task refer to this object
    };
    // The owner that lets go last deletes the state. The two exchanges order the other's accesses before that.
    struct release {
        void operator()(state *shared) const noexcept
        {
            if (!shared->is_shared.exchange(false, std::memory_order_acq_rel))
                delete shared;
        }
    };
    using state_ptr = std::unique_ptr<state, release>;
    template <class F> struct state_of final : state {
        explicit state_of(F &&given) : fn(std::move(given))
        {
        }
        void run() noexcept override
        {
            this->outcome.run(fn);
        }
        F fn;
    };

    template <class F> task(mesh_node *node, F &&fn)
    {
        std::unique_ptr<state> made = std::make_unique<state_of<F>>(std::move(fn));
        made->node = node;
        made->is_shared.store(true, std::memory_order_relaxed); // mesh_spawn publishes it
        check(mesh_spawn(node, &main, made.get(), &raw_), "starting a task");
        state_.reset(made.release());
    }
    static int main(mesh_node *, void *arg) noexcept
    {
        state_ptr(static_cast<state *>(arg))->run();
        return MESH_OK;
    }
    // Waits for the task, retrying after MESH_ESTOPPING, which is reported only once. In snapshot or a completion
    // callback, where waiting is impossible, it terminates the program.
    void join() noexcept
    {
        if (raw_ == nullptr)
            return;
        int error;
        do
            error = detail::suspending(mesh_await, raw_, 0u, static_cast<int *>(nullptr));
        while (error == MESH_ESTOPPING);
        if (error != MESH_OK)
            std::terminate();
        raw_ = nullptr;
    }

    state_ptr state_;
    mesh_task *raw_ = nullptr;
};

template <class F> auto node_ref::spawn(F fn) const
{
    return task<std::invoke_result_t<F &>>(node_, std::move(fn));
}

template <class F> auto node_ref::blocking(F &&fn) const
{
    using result = std::invoke_result_t<F &>;
    struct job {
        std::remove_reference_t<F> &fn;
        detail::outcome<result> outcome;
    } work{fn, {}};
    void (*const run)(void *) = [](void *arg) {
        job *mine = static_cast<job *>(arg);
        mine->outcome.run(mine->fn);
    };
    check(detail::suspending(mesh_blocking, node_, run, static_cast<void *>(&work)), "running a blocking function");
    return work.outcome.take();
}

} // namespace mesh

#endif
