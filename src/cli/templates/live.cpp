// @MODULE@: a counter that browsers watch. Each id has its own. Replace the fields and methods with yours.
#include <mesh.hpp>

struct counter {
    std::int64_t total = 0;
    std::string last; // the user who added last

    // Browsers can invoke only the methods that take a client or a requester. A join returns the current state.
    counter join(const mesh::client &) const
    {
        return *this;
    }
    // A client sends {"value": 1}. For a struct, it would send the fields.
    void add(mesh::process &self, const mesh::requester &who, int amount)
    {
        if (amount < 1 || amount > 100)
            mesh::refuse(422, "The amount must be from 1 to 100.");
        total += amount;
        last = who.subject;
        self.broadcast("changed", *this);
    }
    std::int64_t read() const
    {
        return total;
    }
};

// Each change to these is saved before its reply and its events are sent.
MESH_FIELDS(counter, total, last);
MESH_METHODS(counter, join, add, read);
MESH_ACTOR(counter, "@MODULE@");
