// Codecs for std::chrono. A term carries its unit, so a change of the C++ type cannot change the meaning of saved data.
//
//     milliseconds                        1500; a plain number is always milliseconds, as everywhere in Mesh
//     nanoseconds to hours, and days      {30, :second}, {2, :hour}
//     any other period                    {90, {1, 60}}, with the period in seconds as a fraction
//     a time of mesh::clock or system_clock   its duration since 1970
//
// In a message, a time may be a DateTime, NaiveDateTime or Date of Elixir, which is rounded down to the unit of its
// type. A duration may be a Time or Duration.
//
// Reading converts between units. It is a mismatch if an integer count would overflow, or would be rounded in any other
// case. The times of other clocks have no codec, because they mean nothing on another node or after a restart.
#ifndef MESH_CPP_DURATIONS_HPP
#define MESH_CPP_DURATIONS_HPP

#include <mesh/cpp/clock.hpp>
#include <mesh/cpp/codec.hpp>

namespace mesh
{

namespace detail
{

// A period of num / den seconds.
struct time_unit {
    std::int64_t num, den;
    const char *name;

    constexpr bool is(const time_unit &other) const noexcept
    {
        return num == other.num && den == other.den;
    }
};

MESH_HIDDEN_ inline constexpr time_unit time_units[] = {{1, 1000, "millisecond"},
                                                        {1, 1000000000, "nanosecond"},
                                                        {1, 1000000, "microsecond"},
                                                        {1, 1, "second"},
                                                        {60, 1, "minute"},
                                                        {3600, 1, "hour"},
                                                        {86400, 1, "day"}};

inline int put_time_unit(mesh_buf *buf, time_unit unit) noexcept
{
    for (const time_unit &named : time_units)
        if (named.is(unit))
            return put_name(buf, named.name);
    int error = mesh_put_tuple(buf, 2);
    error = error != MESH_OK ? error : mesh_put_int(buf, unit.num);
    return error != MESH_OK ? error : mesh_put_int(buf, unit.den);
}

inline bool read_time_unit(mesh_reader *r, time_unit &unit) noexcept
{
    std::string_view name;
    std::uint32_t arity = 0;
    bool is_list = false;
    if (!read_name(r, name))
        return read_sequence(r, arity, is_list) == MESH_OK && arity == 2 && mesh_read_int(r, &unit.num) == MESH_OK &&
               mesh_read_int(r, &unit.den) == MESH_OK && read_sequence_end(r, is_list) == MESH_OK && unit.num > 0 &&
               unit.den > 0;
    for (const time_unit &named : time_units) {
        unit = named;
        if (name == named.name)
            return true;
    }
    return false;
}

// Reads a duration. Sets `count` to a reader at its number, and `factor` to the reduced fraction that converts that
// number to the unit `wanted`.
inline bool read_duration(mesh_reader *r, time_unit wanted, mesh_reader &count, time_unit &factor) noexcept
{
    std::uint32_t arity = 0;
    bool is_list = false;
    time_unit unit = time_units[0];
    const bool has_unit = read_sequence(r, arity, is_list) == MESH_OK;
    count = *r;
    if ((has_unit && arity != 2) || mesh_read_skip(r) != MESH_OK ||
        (has_unit && (!read_time_unit(r, unit) || read_sequence_end(r, is_list) != MESH_OK)))
        return false;
    factor = {1, 1, nullptr};
    if (unit.is(wanted))
        return true;
    if (__builtin_mul_overflow(unit.num, wanted.den, &factor.num) ||
        __builtin_mul_overflow(unit.den, wanted.num, &factor.den))
        return false;
    std::int64_t divisor = factor.num;
    for (std::int64_t other = factor.den; other != 0;)
        divisor = std::exchange(other, divisor % other);
    factor = {factor.num / divisor, factor.den / divisor, nullptr};
    return true;
}

// Reads a duration with an integer count, and rounds it down. Returns false if it is out of range.
template <class Rep, class Period> bool read_floor(mesh_reader *r, std::chrono::duration<Rep, Period> &out) noexcept
{
    mesh_reader at_count = *r;
    time_unit factor{};
    std::int64_t given = 0, whole = 0, part = 0;
    Rep count{};
    if (!read_duration(r, {Period::num, Period::den, nullptr}, at_count, factor) ||
        mesh_read_int(&at_count, &given) != MESH_OK)
        return false;
    const bool borrows = given % factor.den < 0;
    if (__builtin_mul_overflow(given / factor.den - (borrows ? 1 : 0), factor.num, &whole) ||
        __builtin_mul_overflow(given % factor.den + (borrows ? factor.den : 0), factor.num, &part) ||
        __builtin_add_overflow(whole, part / factor.den, &count))
        return false;
    out = std::chrono::duration<Rep, Period>(count);
    return true;
}

// Whether the next term may be a struct of Elixir's calendar.
inline bool may_be_elixir_time(const mesh_reader *r, const reading *how) noexcept
{
    return wire::begins(r, wire::map, 1) && takes_elixir_values(how);
}

// Reads a struct of Elixir's calendar, as the time since 1970 if is_point is true.
template <class Duration>
[[gnu::cold, gnu::noinline]] int read_elixir_time(mesh_reader *r, bool is_point, Duration &out, reading *how) noexcept
{
    buffer converted;
    if (const int error = mesh_cpp_read_time(r, is_point, &converted, why_of(how)))
        return error;
    const mesh_reader exact = mesh_reader_of(converted.view());
    mesh_reader at = exact;
    if constexpr (std::is_integral_v<typename Duration::rep>)
        if (is_point)
            return read_floor(&at, out)
                       ? MESH_OK
                       : mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH, ": ", &exact, " is out of range");
    return default_codec<Duration>::get(&at, out) == MESH_OK
               ? MESH_OK
               : mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH, ": ", &exact,
                                        " is out of range or would be rounded (truncate it to the unit of the type)");
}

template <class Rep, class Period>
struct default_codec<std::chrono::duration<Rep, Period>, std::enable_if_t<is_writable<Rep>>> {
    using duration = std::chrono::duration<Rep, Period>;
    using parts = made_of<duration, Rep>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "duration";
    static int put(mesh_buf *buf, duration value) noexcept
    {
        if constexpr (std::is_same_v<typename Period::type, std::milli>)
            return codec<Rep>::put(buf, value.count());
        int error = mesh_put_tuple(buf, 2);
        error = error != MESH_OK ? error : codec<Rep>::put(buf, value.count());
        return error != MESH_OK ? error : put_time_unit(buf, {Period::num, Period::den, nullptr});
    }
    static int get(mesh_reader *r, duration &out, reading *how = nullptr) noexcept
    {
        if (may_be_elixir_time(r, how))
            return read_elixir_time(r, false, out, how);
        const mesh_reader before = *r;
        mesh_reader at_count = *r;
        time_unit factor{};
        if (!read_duration(r, {Period::num, Period::den, nullptr}, at_count, factor))
            return MESH_ENOMATCH;
        Rep count{};
        std::int64_t given = 0;
        if (std::is_floating_point_v<Rep> || factor.num == factor.den) {
            if (const int error = read_as(&at_count, count, how))
                return error;
        } else if (mesh_read_int(&at_count, &given) != MESH_OK) {
            return MESH_ENOMATCH;
        }
        if constexpr (std::is_floating_point_v<Rep>) {
            count = count * static_cast<Rep>(factor.num) / static_cast<Rep>(factor.den);
        } else if (factor.num != factor.den &&
                   (given % factor.den != 0 || __builtin_mul_overflow(given / factor.den, factor.num, &count))) {
            return mesh_cpp_describe_term(why_of(how), MESH_ENOMATCH, ": ", &before,
                                          " is out of range or would be rounded (a number is milliseconds)");
        }
        out = duration(count);
        return MESH_OK;
    }
};

template <class Clock, class Duration>
struct default_codec<
    std::chrono::time_point<Clock, Duration>,
    std::enable_if_t<std::is_same_v<Clock, clock> || std::is_same_v<Clock, std::chrono::system_clock>>> {
    using time_point = std::chrono::time_point<Clock, Duration>;
    using parts = made_of<time_point, Duration>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "time";
    static int put(mesh_buf *buf, time_point value) noexcept
    {
        return codec<Duration>::put(buf, value.time_since_epoch());
    }
    static int get(mesh_reader *r, time_point &out, reading *how = nullptr)
    {
        Duration since{};
        int error;
        if constexpr (std::is_base_of_v<default_codec<Duration>, codec<Duration>>)
            error = may_be_elixir_time(r, how) ? read_elixir_time(r, true, since, how) : read_as(r, since, how);
        else
            error = read_as(r, since, how);
        if (error == MESH_OK)
            out = time_point(since);
        return error;
    }
};

} // namespace detail

} // namespace mesh

#endif
