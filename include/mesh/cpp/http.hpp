// HTTP in handlers (mesh/http.h): headers, the request and reply of a hook, and signatures.
//
//     mesh::http::reply paid(mesh::process &self, const mesh::http::request &r)
//     {
//         if (!mesh::hmac_matches(key, r.header("x-signature"), {r.body}))
//             return {401, "bad signature"};
//         return {204};
//     }
//
// The hooks of a typed class invoke its one listed method that takes a request. If it has none, the sender gets 404.
#ifndef MESH_CPP_HTTP_HPP
#define MESH_CPP_HTTP_HPP

#include <initializer_list>
#include <vector>

#include <mesh/cpp/containers.hpp>
#include <mesh/http.h>

namespace mesh
{

namespace http
{

// Headers in their order, with names in lower case. A name may occur several times.
class headers
{
  public:
    using value_type = std::pair<std::string, std::string>;
    using const_iterator = std::vector<value_type>::const_iterator;

    headers() noexcept = default;
    headers(std::initializer_list<value_type> list)
    {
        for (const value_type &each : list)
            add(each.first, each.second);
    }
    // Appends a header.
    headers &add(std::string_view name, std::string_view value)
    {
        list_.emplace_back(lowered(name), value);
        return *this;
    }
    // Appends a header in place of all others of that name.
    headers &set(std::string_view name, std::string_view value)
    {
        value_type made(lowered(name), value);
        const auto is_replaced = [&](const value_type &each) { return each.first == made.first; };
        list_.erase(std::remove_if(list_.begin(), list_.end(), is_replaced), list_.end());
        list_.push_back(std::move(made));
        return *this;
    }
    // Returns the first value of a name in any case. The view is valid until the headers change.
    std::optional<std::string_view> get(std::string_view name) const
    {
        const std::string wanted = lowered(name);
        for (const value_type &each : list_)
            if (each.first == wanted)
                return each.second;
        return std::nullopt;
    }
    const_iterator begin() const noexcept
    {
        return list_.begin();
    }
    const_iterator end() const noexcept
    {
        return list_.end();
    }
    std::size_t size() const noexcept
    {
        return list_.size();
    }
    bool empty() const noexcept
    {
        return list_.empty();
    }

  private:
    static std::string lowered(std::string_view name)
    {
        std::string made(name);
        for (char &c : made)
            c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        return made;
    }

    std::vector<value_type> list_;
};

// Returns a view of an item of a header's value, such as "17" for "t" in "t=17,v1=5f"; see mesh_http_item.
inline std::optional<std::string_view> item(std::string_view value, const char *name) noexcept
{
    const mesh_bytes found = mesh_http_item(detail::bytes_of(value), name);
    return found.data != nullptr ? std::optional(detail::view_of(found)) : std::nullopt;
}

// A request to a hook; see mesh_hook_request. It owns its data. As a term, it is the hook's whole message.
struct request {
    std::string method = "POST", path = "/", query, route;
    http::headers headers;
    std::string body;

    // Returns the first value of a header, or "" if there is none.
    std::string_view header(std::string_view name) const
    {
        return headers.get(name).value_or("");
    }
};

// The reply of a hook. A status of 400 or more is a refusal.
struct reply {
    reply(int status_ = 200, std::string body_ = {}, http::headers headers_ = {}) noexcept
        : status(status_), body(std::move(body_)), headers(std::move(headers_))
    {
    }
    int status;
    std::string body;
    http::headers headers;
};

} // namespace http

// ---- Signatures: HMAC-SHA256 of the concatenation of the pieces. These throw MESH_EINVAL for an empty key ----

namespace detail
{

template <class F, class Signature>
int with_hmac(F function, std::string_view key, Signature signature, std::initializer_list<std::string_view> pieces)
{
    std::vector<mesh_bytes> all;
    for (const std::string_view piece : pieces)
        all.push_back(bytes_of(piece));
    const int error = function(bytes_of(key), signature, all.data(), all.size());
    check(error != MESH_EDENIED ? error : MESH_OK, key.empty() ? "signing with an empty key" : "signing");
    return error;
}

} // namespace detail

inline std::string hmac_hex(std::string_view key, std::initializer_list<std::string_view> pieces)
{
    char signature[MESH_HMAC_SIZE];
    detail::with_hmac(mesh_hmac_hex, key, signature, pieces);
    return signature;
}
inline std::string hmac_base64(std::string_view key, std::initializer_list<std::string_view> pieces)
{
    char signature[MESH_HMAC_SIZE];
    detail::with_hmac(mesh_hmac_base64, key, signature, pieces);
    return signature;
}
// Checks a signature, or a header's list of them, in constant time; see mesh_hmac_check.
[[nodiscard]] inline bool hmac_matches(std::string_view key, std::string_view signatures,
                                       std::initializer_list<std::string_view> pieces)
{
    return detail::with_hmac(mesh_hmac_check, key, detail::bytes_of(signatures), pieces) == MESH_OK;
}

// Decodes a text such as a key; see mesh_base64_decode. Throws MESH_EINVAL if it is not base64.
inline std::string base64_decoded(std::string_view text)
{
    buffer out;
    check(mesh_base64_decode(detail::bytes_of(text), &out), "decoding base64");
    return std::string(detail::view_of(mesh_buf_bytes(&out)));
}

// ---- Codecs. They read only tuples, which the JSON of a live client cannot give ----

template <> struct codec<http::headers> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "HTTP headers";
    static int put(mesh_buf *buf, const http::headers &all) noexcept
    {
        int error = all.empty() ? MESH_OK : mesh_put_list(buf, static_cast<std::uint32_t>(all.size()));
        for (const auto &[name, value] : all) {
            error = error != MESH_OK ? error : mesh_put_tuple(buf, 2);
            error = error != MESH_OK ? error : mesh_put_binary(buf, detail::bytes_of(name));
            error = error != MESH_OK ? error : mesh_put_binary(buf, detail::bytes_of(value));
        }
        return error != MESH_OK ? error : mesh_put_empty(buf);
    }
    static int get(mesh_reader *r, http::headers &out)
    {
        mesh_reader ahead = *r;
        http::headers read;
        std::uint32_t left = 0, arity = 0;
        if (mesh_read_list(&ahead, &left) != MESH_OK)
            left = 0;
        for (mesh_bytes name, value; left > 0; left--) {
            if (mesh_read_tuple(&ahead, &arity) != MESH_OK || arity != 2 ||
                mesh_read_binary(&ahead, &name) != MESH_OK || mesh_read_binary(&ahead, &value) != MESH_OK)
                return MESH_ENOMATCH;
            read.add(detail::view_of(name), detail::view_of(value));
        }
        if (mesh_read_empty(&ahead) != MESH_OK)
            return MESH_ENOMATCH;
        out = std::move(read);
        *r = ahead;
        return MESH_OK;
    }
};

template <> struct codec<http::request> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "HTTP request";
    static int put(mesh_buf *buf, const http::request &of) noexcept
    {
        using detail::bytes_of;
        buffer headers, whole;
        int error = codec<http::headers>::put(&headers, of.headers);
        if (error == MESH_OK)
            error =
                mesh_build(&whole, "{:\"$hook\", %{method: ~b, path: ~b, query: ~b, route: ~b, headers: ~t, body: ~b}}",
                           bytes_of(of.method), bytes_of(of.path), bytes_of(of.query), bytes_of(of.route),
                           headers.view(), bytes_of(of.body));
        return error != MESH_OK ? error : mesh_put_term(buf, whole.view());
    }
    static int get(mesh_reader *r, http::request &out)
    {
        mesh_reader ahead = *r;
        term whole;
        mesh_hook_request read;
        if (mesh_read_term(&ahead, &whole) != MESH_OK || mesh_hook_read(whole, &read) != MESH_OK)
            return MESH_ENOMATCH;
        mesh_reader headers = mesh_reader_of(read.headers);
        if (const int error = codec<http::headers>::get(&headers, out.headers))
            return error;
        out.method = detail::view_of(read.method);
        out.path = detail::view_of(read.path);
        out.query = detail::view_of(read.query);
        out.route = detail::view_of(read.route);
        out.body = detail::view_of(read.body);
        *r = ahead;
        return MESH_OK;
    }
};

template <> struct codec<http::reply> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "HTTP reply";
    static int put(mesh_buf *buf, const http::reply &of) noexcept
    {
        int error = mesh_put_tuple(buf, 4);
        error = error != MESH_OK ? error : detail::put_name(buf, "http");
        error = error != MESH_OK ? error : mesh_put_int(buf, of.status);
        error = error != MESH_OK ? error : codec<http::headers>::put(buf, of.headers);
        return error != MESH_OK ? error : mesh_put_binary(buf, detail::bytes_of(of.body));
    }
    static int get(mesh_reader *r, http::reply &out)
    {
        mesh_reader ahead = *r;
        std::uint32_t arity = 0;
        if (mesh_read_tuple(&ahead, &arity) != MESH_OK || arity != 4 ||
            mesh_read_atom_named(&ahead, "http") != MESH_OK || codec<int>::get(&ahead, out.status) != MESH_OK ||
            codec<http::headers>::get(&ahead, out.headers) != MESH_OK ||
            codec<std::string>::get(&ahead, out.body) != MESH_OK)
            return MESH_ENOMATCH;
        *r = ahead;
        return MESH_OK;
    }
};

} // namespace mesh

#endif
