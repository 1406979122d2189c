// Two typed actors with the same methods: Private for typed routes, and Public for live clients.
#include "sample.hpp"

struct boxed {
    std::int64_t value = 0;
};
MESH_FIELDS(boxed, value);

// A type whose codec is hand-written, and so has no description.
struct degrees {
    int count = 0;
};
template <> struct mesh::codec<degrees> {
    static int put(mesh_buf *buf, degrees given) noexcept
    {
        return codec<int>::put(buf, given.count);
    }
    static int get(mesh_reader *r, degrees &out) noexcept
    {
        return codec<int>::get(r, out.count);
    }
};

// Prints its arguments, so that the result has the same form on every route. `Who` is mesh::requester, or empty.
template <class... Who> struct reader {
    template <class T> static std::string print(const T &given)
    {
        return mesh::value(given).view().inspect();
    }
    std::string all(const Who &..., const sample &given)
    {
        return print(given);
    }
    std::string flag(const Who &..., bool given)
    {
        return print(given);
    }
    std::string number(const Who &..., std::int64_t given)
    {
        return print(given);
    }
    std::string text(const Who &..., mesh::bytes given)
    {
        return print(given);
    }
    std::string maybe(const Who &..., std::optional<int> given)
    {
        return print(given);
    }
    std::string box(const Who &..., boxed given)
    {
        return print(given);
    }
    std::string counts(const Who &..., const std::map<std::string, int> &given)
    {
        return print(given);
    }
    std::string turn(const Who &..., degrees given)
    {
        return print(given);
    }
    std::string several(const Who &..., int first, bool second, std::optional<int> third)
    {
        return print(std::tuple(first, second, third));
    }
    int join(mesh::process &self, const Who &..., boxed given)
    {
        self.broadcast("bare", given.value);
        self.broadcast("boxed", given);
        return 1;
    }
    void deny(const Who &..., int code)
    {
        mesh::refuse(code, "no");
    }
    void deny_later(mesh::process &self, mesh::deferred<int> &reply, const Who &..., int code)
    {
        waiting = std::move(reply);
        self.send_after(chrono::milliseconds(1), &reader::answer, code);
    }
    void answer(int code)
    {
        waiting.refuse(code, "no");
    }
    mesh::deferred<int> waiting;
    int unused = 0;
};
MESH_FIELDS(reader<>, unused);
MESH_UNSAVED(reader<>, waiting);
MESH_METHODS(reader<>, all, flag, number, text, maybe, box, counts, turn, several, deny, deny_later, answer);
MESH_ACTOR(reader<>, "Private", mesh::durable);
MESH_UNSAVED(reader<mesh::requester>, waiting, unused);
MESH_METHODS(reader<mesh::requester>, all, flag, number, text, maybe, box, counts, turn, several, join, deny,
             deny_later, answer);
MESH_ACTOR(reader<mesh::requester>, "Public");
