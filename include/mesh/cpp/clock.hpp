// Time in C++: a wall clock that the test kit simulates.
#ifndef MESH_CPP_CLOCK_HPP
#define MESH_CPP_CLOCK_HPP

#include <chrono>
#include <cstdint>
#include <type_traits>

#include <mesh/process.h>

namespace mesh
{

// The clock of mesh_now_ms, as a std::chrono clock: the system's wall clock, or the simulated one in the test kit. Use
// it instead of std::chrono::system_clock wherever a handler stores or compares times.
struct clock {
    using duration = std::chrono::milliseconds;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<clock>; // since 1970 (UTC)
    static constexpr bool is_steady = false;

    static time_point now() noexcept
    {
        return time_point(duration(static_cast<rep>(mesh_now_ms())));
    }
};

namespace detail
{

// Returns the milliseconds of a duration, rounded up and limited to the range from 0 to 2^62.
template <class Rep, class Period> std::uint64_t whole_ms(std::chrono::duration<Rep, Period> length) noexcept
{
    constexpr std::uint64_t longest = std::uint64_t{1} << 62;
    const double about = std::chrono::duration<double, std::milli>(length).count();
    if (!(about > 0) || about >= static_cast<double>(longest))
        return about > 0 ? longest : 0;
    return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(length).count());
}

// Converts a delay, or a time of any clock, to a time of mesh_now_ms.
template <class Rep, class Period> std::uint64_t due_ms(std::chrono::duration<Rep, Period> delay) noexcept
{
    return mesh_now_ms() + whole_ms(delay);
}
template <class Clock, class Duration> std::uint64_t due_ms(std::chrono::time_point<Clock, Duration> at) noexcept
{
    if constexpr (std::is_same_v<Clock, clock>)
        return whole_ms(at.time_since_epoch());
    else if constexpr (std::is_same_v<Clock, std::chrono::system_clock>)
        return mesh_from_system_ms(whole_ms(std::chrono::floor<clock::duration>(at.time_since_epoch())));
    else
        return due_ms(at - Clock::now());
}

} // namespace detail

} // namespace mesh

#endif
