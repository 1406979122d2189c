// Live clients in C++ (mesh/clients.h). A typed method is public if its first message parameter is one of the two
// classes below; public.hpp has the rules.
#ifndef MESH_CPP_CLIENTS_HPP
#define MESH_CPP_CLIENTS_HPP

#include <mesh/clients.h>
#include <mesh/cpp/containers.hpp>
#include <mesh/cpp/rest.hpp>

namespace mesh
{

// A client that has joined the process, or asks to. It owns its data. As a term it is %{id: id, subject: subject}, so
// that sending it to other clients does not reveal its claims.
struct client {
    std::uint64_t id = 0; // identifies the client's join; 0 in a request
    std::string subject;  // the subject of the client's token; empty if the client is anonymous
    kept_term claims;     // all claims of the token: a map with binary keys

    // Returns a claim, or nothing if it is missing or of another type.
    template <class T> std::optional<T> claim(std::string_view name) const
    {
        static_assert(detail::owns<T>, "a claim cannot be read as a view");
        const term found = claims.empty() ? term() : detail::field_in(claims.view(), name);
        T read{};
        return !found.empty() && found.read(read) == MESH_OK ? std::optional<T>(std::move(read)) : std::nullopt;
    }
};

// A client that need not have joined, such as the sender of a public POST.
struct requester : client {
};

// The payload of a binary frame: {:binary, bytes}.
struct binary {
    std::string bytes;
};

// The setting of MESH_ACTOR with which clients are told who has joined; see mesh_module.presence.
inline void presence(mesh_module &module) noexcept
{
    module.presence = true;
}

template <> struct codec<client> {
    using parts = detail::made_of<client>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "client";
    static int put(mesh_buf *buf, const client &who) noexcept
    {
        int error = mesh_put_map(buf, 2);
        error = error != MESH_OK ? error : detail::put_name(buf, "id");
        error = error != MESH_OK ? error : mesh_put_uint(buf, who.id);
        error = error != MESH_OK ? error : detail::put_name(buf, "subject");
        return error != MESH_OK ? error : mesh_put_binary(buf, detail::bytes_of(who.subject));
    }
    static int get(mesh_reader *r, client &out)
    {
        mesh_reader ahead = *r;
        term map;
        if (mesh_read_type(r) != MESH_TYPE_MAP || mesh_read_term(&ahead, &map) != MESH_OK ||
            detail::field_in(map, "id").read(out.id) != MESH_OK)
            return MESH_ENOMATCH;
        if (detail::field_in(map, "subject").read(out.subject) != MESH_OK)
            out.subject.clear();
        out.claims = kept_term(detail::field_in(map, "claims"));
        *r = ahead;
        return MESH_OK;
    }
};

template <> struct codec<requester> : codec<client> {
};

template <> struct codec<binary> {
    using parts = detail::made_of<binary>;
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "binary frame";
    static int put(mesh_buf *buf, const binary &frame) noexcept
    {
        int error = mesh_put_tuple(buf, 2);
        error = error != MESH_OK ? error : detail::put_name(buf, "binary");
        return error != MESH_OK ? error : mesh_put_binary(buf, detail::bytes_of(frame.bytes));
    }
    static int get(mesh_reader *r, binary &out)
    {
        mesh_reader ahead = *r;
        std::uint32_t arity = 0;
        mesh_bytes content;
        if (mesh_read_tuple(&ahead, &arity) != MESH_OK || arity != 2 ||
            mesh_read_atom_named(&ahead, "binary") != MESH_OK || mesh_read_binary(&ahead, &content) != MESH_OK)
            return MESH_ENOMATCH;
        out.bytes = detail::view_of(content);
        *r = ahead;
        return MESH_OK;
    }
};

namespace detail
{

// A MESH_ETOOBIG for which a client is refused with the reason "join_data_too_large".
struct large_join_data : error {
    using error::error;
};

// Returns false if the client is gone, and throws any other error.
inline bool found_client(int number, const char *doing)
{
    check(number != MESH_ENOPROCESS ? number : MESH_OK, doing);
    return number == MESH_OK;
}

template <class T>
std::optional<T> attached_to(mesh_process *self, std::uint64_t id,
                             int (*get)(mesh_process *, std::uint64_t, mesh_term *))
{
    static_assert(owns<T>, "the data of a join cannot be read as a view");
    term found;
    std::optional<T> read;
    if (!found_client(get(self, id, &found), "reading the data of a join"))
        return std::nullopt;
    mesh_reader r = mesh_reader_of(found);
    reading how(source::lenient); // skips the fields that only an earlier version has
    if (read_as(&r, read, &how) != MESH_OK)
        return std::nullopt;
    return read;
}

// This is a template so that only the programs that use it compile it.
template <class Client> std::vector<Client> clients_of(mesh_process *self)
{
    std::size_t count = 0;
    check(mesh_clients(self, nullptr, 0, &count));
    std::vector<mesh_client> listed(count);
    check(mesh_clients(self, listed.data(), count, &count));
    std::vector<Client> all;
    all.reserve(count);
    for (const mesh_client &each : listed)
        all.push_back({each.id, std::string(view_of(each.subject)), kept_term(each.claims)});
    return all;
}

} // namespace detail

} // namespace mesh

#endif
