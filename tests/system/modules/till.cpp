// Two versions of the same classes, for cli_check_test.sh.
#include <mesh.hpp>

struct owner {
    std::string name, nickname;
    mesh::rest rest;
};

#if VERSION == 1
using age = std::chrono::seconds;
using note = std::string;
MESH_FIELDS(owner, name, nickname, rest);
#else
using age = std::chrono::hours;
using note = std::int64_t;
MESH_FIELDS(owner, name, rest);
MESH_UNSAVED(owner, nickname);
#endif

struct label {
    note text{};
#if VERSION == 2
    static void upgrade_fields(mesh::rest &fields)
    {
        if (fields.take<std::string>("text")) // a deliberate bug: this throws if the field is a number
            fields.put("text", 0);
    }
#endif
};
MESH_FIELDS(label, text);

struct seal {
};

template <> struct mesh::codec<seal> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const seal &) noexcept
    {
        return mesh_put_atom(buf, mesh_str(VERSION == 1 ? "wax" : "lead"));
    }
    static int get(mesh_reader *r, seal &)
    {
        return mesh_read_atom_named(r, VERSION == 1 ? "wax" : "lead");
    }
};

struct till {
    std::int64_t euros = 0, cents = 0;
    owner keeper;
    mesh::table<age, std::int64_t> sales{"sales"};
    mesh::table<std::int64_t, note> notes{"notes"}, drafts{"drafts"};
    mesh::table<int, seal> seals{"seals"};
    mesh::table<int, label> labels{"labels"};

    void fill(mesh::process &self);
    void empty()
    {
        sales.clear();
    }
    void ring(note)
    {
    }
    void forward(note)
    {
    }
    void unsaved(note)
    {
    }
#if VERSION == 2
    static void upgrade_fields(mesh::rest &fields)
    {
        if (const auto whole = fields.take<std::int64_t>("euros"))
            fields.put("cents", *whole * 100);
    }
    void after_restore(mesh::process &)
    {
        std::abort(); // a check must never run this callback
    }
#endif
};

#if VERSION == 1
MESH_FIELDS(till, euros, keeper);
MESH_TABLES(till, sales, notes, seals, labels, drafts);
MESH_UNSAVED(till, cents);
#else
MESH_FIELDS(till, cents, keeper);
MESH_TABLES(till, sales, notes, seals, labels);
MESH_UNSAVED(till, euros, drafts);
#endif
MESH_METHODS(till, fill, empty, ring, forward, unsaved);
MESH_ACTOR(till, "Till", mesh::durable);

void till::fill(mesh::process &self)
{
    sales.put(age(5), ++euros);
    notes.put(1, note());
    seals.put(1, seal());
    labels.put(1, label());
    drafts.put(1, note());
    self.remind("ring", std::chrono::hours(24), &till::ring, note());
    self.get<till>("nowhere", "other").post(&till::forward, note());
}
