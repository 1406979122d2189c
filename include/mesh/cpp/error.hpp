// Errors in C++: std::error_code values, and exceptions derived from std::system_error.
//
// The codes are those of mesh/error.h, and convert implicitly to std::error_code: `if (code == MESH_EBUSY)`.
#ifndef MESH_CPP_ERROR_HPP
#define MESH_CPP_ERROR_HPP

#include <string>
#include <system_error>
#include <type_traits>

#include <mesh/error.h>

template <> struct std::is_error_code_enum<::mesh_error> : std::true_type {
};

namespace mesh
{

namespace detail
{

class category final : public std::error_category
{
  public:
    const char *name() const noexcept override
    {
        return "mesh";
    }
    std::string message(int number) const override
    {
        return mesh_strerror(number);
    }
};

} // namespace detail

// Returns the std::error_category of this library's error codes, which is named "mesh". Thread-safe.
inline const std::error_category &category() noexcept
{
    static const detail::category only;
    return only;
}

// Converts the return value of a C function of the library to a std::error_code. MESH_OK gives a zero code.
inline std::error_code code_of(int number) noexcept
{
    return std::error_code(number, category());
}

// The exception thrown where the corresponding C function returns an error. If it escapes from a handler, the effect is
// the same as when a C handler returns its code; see mesh/cpp/module.hpp.
class error : public std::system_error
{
  public:
    [[gnu::cold, gnu::noinline]] explicit error(int number) : std::system_error(code_of(number))
    {
    }
    [[gnu::cold, gnu::noinline]] error(int number, const char *doing) : std::system_error(code_of(number), doing)
    {
    }
    // Returns the error code, as defined in mesh/error.h.
    int number() const noexcept
    {
        return code().value();
    }
};

namespace detail
{

// Not inlined, so that a check is only a comparison and a call. doing may be null.
[[noreturn, gnu::cold, gnu::noinline]] inline void throw_error(int number, const char *doing)
{
    if (doing == nullptr)
        throw error(number);
    throw error(number, doing);
}

} // namespace detail

// Throws mesh::error unless number is MESH_OK, as in mesh::check(mesh_monitor(self.get(), &pid, &ref)). The optional
// text `doing` precedes the error's description in what().
inline void check(int number)
{
    if (number != MESH_OK)
        detail::throw_error(number, nullptr);
}
inline void check(int number, const char *doing)
{
    if (number != MESH_OK)
        detail::throw_error(number, doing);
}

} // namespace mesh

// Converts a mesh_error to a std::error_code, whose constructor finds this function by argument-dependent lookup.
inline std::error_code make_error_code(::mesh_error number) noexcept
{
    return mesh::code_of(number);
}

#endif
