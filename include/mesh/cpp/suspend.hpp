// Exception safety for handlers that suspend.
//
// The C++ runtime keeps two things per thread: the stack of caught exceptions, and the count of uncaught ones. But
// handlers and tasks share threads, and a suspended one may resume on another thread. This state must therefore move
// with the handler. Otherwise two processes that suspend inside catch blocks would destroy each other's exceptions.
//
// The C++ API wraps every suspending function in a `suspension` guard, which removes the handler's exception state from
// the thread and restores it afterwards. So a thread has no exception state whenever a handler starts or resumes.
// mesh_call and the other suspending C functions have no guard: in a catch block, or in a destructor that may run
// during unwinding, use their C++ forms.
#ifndef MESH_CPP_SUSPEND_HPP
#define MESH_CPP_SUSPEND_HPP

#include <cxxabi.h>

#include <utility>

namespace mesh
{

namespace detail
{

// The per-thread exception state that __cxa_get_globals returns, as laid out by the Itanium C++ ABI, section 2.2.2.
struct eh_globals {
    void *caught;
    unsigned int uncaught;
#ifdef __ARM_EABI_UNWINDER__
    void *propagating;
#endif
};

// Returns the current thread's exception state. __cxa_get_globals is declared const, so the compiler could reuse its
// result across a suspension that changed threads. Calling it through an opaque pointer prevents that.
inline eh_globals *current_eh_globals() noexcept
{
    auto get = reinterpret_cast<eh_globals *(*)()>(&abi::__cxa_get_globals);
    __asm__ volatile("" : "+r"(get) : : "memory");
    return get();
}

class suspension
{
  public:
    suspension() noexcept
    {
        eh_globals *now = current_eh_globals();
        if (now->caught != nullptr || now->uncaught != 0)
            taken_ = std::exchange(*now, eh_globals{});
    }
    ~suspension()
    {
        if (is_needed())
            *current_eh_globals() = taken_;
    }
    // Returns whether the handler has exception state. Without it, the guard does nothing.
    bool is_needed() const noexcept
    {
        return taken_.caught != nullptr || taken_.uncaught != 0;
    }
    suspension(const suspension &) = delete;
    suspension &operator=(const suspension &) = delete;

  private:
    eh_globals taken_{};
};

// Calls a C function that may suspend, inside a suspension guard.
template <class F, class... Args> auto suspending(F fn, Args... args) noexcept
{
    const suspension around;
    return fn(args...);
}

} // namespace detail

} // namespace mesh

#endif
