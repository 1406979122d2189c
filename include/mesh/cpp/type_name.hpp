// The qualified name of a type, as a constant that is the same under gcc and clang. Internal.
//
// The name comes from __PRETTY_FUNCTION__, because RTTI may be off. The compilers disagree about spaces, integers,
// default template arguments, anonymous namespaces and the standard library's inline ones, so those are omitted or
// spelled here. A program's own inline namespace is not recognized, and appears only under gcc.
#ifndef MESH_CPP_TYPE_NAME_HPP
#define MESH_CPP_TYPE_NAME_HPP

#include <ratio>

#include <mesh/cpp/codec.hpp>

// This is in the global namespace, because gcc omits the function's own namespace from the type.
template <class T> constexpr const char *mesh_signature_with_() noexcept
{
    return __PRETTY_FUNCTION__;
}

namespace mesh
{

namespace detail
{

// Writes a name, and measures the part that does not fit.
struct name_writer {
    char *out;
    std::size_t size, len;

    constexpr void put(char c) noexcept
    {
        if (len < size)
            out[len] = c;
        len++;
    }
    constexpr void put(const char *text) noexcept
    {
        for (; *text != '\0'; text++)
            put(*text);
    }
    // Writes the type of a signature, which ends with "T = type]". is_template: without its last argument list.
    constexpr void put_type_of(const char *at, bool is_template) noexcept
    {
        const char *end = at + __builtin_strlen(at) - 1;
        for (int depth = 0; is_template && end != at; is_template = depth > 0) {
            end--;
            depth += int{*end == '>'} - int{*end == '<'};
        }
        while (*at != '=')
            at++;
        while (++at < end) {
            if (skip(at, "{anonymous}::") || skip(at, "<unnamed>::") || skip(at, "(anonymous namespace)::") ||
                skip(at, "__cxx11::") || skip(at, "__1::") || skip(at, "_V2::") || put_integer(at) || put_word(at))
                at--;
            else if (*at != ' ')
                put(*at);
        }
    }

  private:
    static constexpr bool is_in_word(char c) noexcept
    {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
    }
    // Moves past `text` if that comes next, and does not end within a word.
    static constexpr bool skip(const char *&at, const char *text) noexcept
    {
        const char *next = at;
        for (; *text != '\0'; text++, next++)
            if (*next != *text)
                return false;
        if (is_in_word(next[-1]) && is_in_word(*next))
            return false;
        at = next;
        return true;
    }
    // Both "long unsigned int" and "unsigned long" become uint64_t.
    constexpr bool put_integer(const char *&at) noexcept
    {
        const char *const start = at, *type = "int32_t";
        for (bool more = true; more;) {
            if (skip(at, "unsigned"))
                put('u');
            else if (skip(at, "long"))
                type = "int64_t";
            else if (skip(at, "short"))
                type = "int16_t";
            else if (at != start && skip(at, "char"))
                type = "int8_t";
            else
                more = skip(at, "int") || skip(at, "signed") || (at != start && skip(at, " "));
        }
        put(at != start ? type : "");
        return at != start;
    }
    // Writes the next word of a name. A number is written without its suffix.
    constexpr bool put_word(const char *&at) noexcept
    {
        const char *const start = at;
        for (; is_in_word(*at); at++)
            if (*start > '9' || *at <= '9')
                put(*at);
        if (at != start && at[0] == ' ' && is_in_word(at[1]))
            put(' ');
        return at != start;
    }
};

template <class T> struct spelling {
    static constexpr void write(name_writer &to) noexcept
    {
        to.put_type_of(mesh_signature_with_<T>(), false);
    }
};
template <> struct spelling<std::string> {
    static constexpr void write(name_writer &to) noexcept
    {
        to.put("std::string");
    }
};

// The allocator of a container has no effect on its terms.
template <class A> constexpr bool is_allocator = false;
template <class T> constexpr bool is_allocator<std::allocator<T>> = true;

template <template <class...> class C, class First, class... A> struct spelling<C<First, A...>> {
    static constexpr void write(name_writer &to) noexcept
    {
        to.put_type_of(mesh_signature_with_<C<First, A...>>(), true);
        to.put('<');
        spelling<First>::write(to);
        ((is_allocator<A> ? void() : (to.put(','), spelling<A>::write(to))), ...);
        to.put('>');
    }
};
template <std::intmax_t Num> struct spelling<std::ratio<Num, 1>> {
    static constexpr void write(name_writer &to) noexcept
    {
        to.put(Num < 0 ? "std::ratio<-" : "std::ratio<");
        for (std::intmax_t place = 1000000000000000000; place > 0; place /= 10)
            if (Num / place != 0 || place == 1)
                to.put("9876543210123456789"[9 + Num / place % 10]);
        to.put('>');
    }
};

template <class T> constexpr std::size_t write_name(char *out, std::size_t size) noexcept
{
    name_writer to{out, size, 0};
    spelling<T>::write(to);
    return to.len;
}

template <class T> struct name_text {
    constexpr name_text() noexcept
    {
        write_name<T>(text, sizeof text);
    }
    char text[write_name<T>(nullptr, 0) + 1] = {};
};

template <class T> struct MESH_HIDDEN_ qualified_name {
    static constexpr name_text<T> value{};
};

} // namespace detail

} // namespace mesh

#endif
