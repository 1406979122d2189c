// Tests of recursive types with the smallest stack_bytes: whatever was saved loads, and a codec refuses what does not
// fit the stack.
#include <mesh_test.hpp>

#include "support/record.h"
#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

// A recursive type with one struct for each level of the term, and as many stack frames as possible between two levels.
struct chain {
    std::optional<std::shared_ptr<chain>> next;
    static void upgrade_fields(mesh::rest &)
    {
    }
    chain &grow()
    {
        return *next.emplace(std::make_shared<chain>());
    }
};
MESH_FIELDS(chain, next);

// A recursive type so large that a few dozen values of it would fill a stack.
struct wide {
    char cache[32 << 10];
    std::vector<wide> list;
    std::map<int, wide> map;
};
MESH_FIELDS(wide, list, map);
MESH_UNSAVED(wide, cache);

struct packed {
    char cache[32 << 10];
    std::vector<packed> list;
};

// A recursive type whose hand-written codec has a large stack frame.
struct greedy {
    std::vector<greedy> list;
};

} // namespace

template <> struct mesh::codec<packed> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const packed &from) noexcept
    {
        return codec<std::vector<packed>>::put(buf, from.list);
    }
    static int get(mesh_reader *r, packed &out)
    {
        return codec_by<packed, std::vector<packed>>::get(r, out);
    }
    static packed unpack(std::vector<packed> list)
    {
        return {{}, std::move(list)};
    }
};

template <> struct mesh::codec<greedy> {
    static int put(mesh_buf *buf, const greedy &from) noexcept
    {
        return codec<std::vector<greedy>>::put(buf, from.list);
    }
    [[gnu::noinline, gnu::no_sanitize_address]] static int get(mesh_reader *r, greedy &out)
    {
        mesh_reader readers[(16 << 10) / sizeof *r] = {*r};
        const int error = codec<std::vector<greedy>>::get(readers, out.list);
        *r = readers[0];
        return error;
    }
};

namespace
{

constexpr int deepest = MESH_TERM_MAX_DEPTH;

chain chain_of(int levels)
{
    chain first;
    for (chain *last = &first; levels > 1; levels--)
        last = &last->grow();
    return first;
}

int levels_of(const chain &first)
{
    int levels = 1;
    for (const chain *at = &first; at->next; at = at->next->get())
        levels++;
    return levels;
}

template <class T> void nest(T &first, int levels)
{
    for (T *last = &first; levels > 1; levels--)
        last = &last->list.emplace_back();
}

int encode_cycle()
{
    chain first;
    chain &second = first.grow();
    second.next = first.next;
    const int error = mesh::value().assign(first);
    second.next.reset();
    return error;
}

struct keeper {
    chain kept;
    wide tree;
    packed pack;
    mesh::table<int, chain> rows{"rows"};

    void set(const chain &given)
    {
        kept = given;
    }
    void grow(int levels)
    {
        kept = chain_of(levels);
    }
    chain get() const
    {
        return kept;
    }
    void widen(int levels)
    {
        nest(pack, levels);
        nest(tree, levels);
        for (wide *last = &tree; levels > 1; levels--)
            last = &last->map[0];
    }
    void save_row(int levels)
    {
        rows.put(0, chain_of(levels));
    }
    chain row()
    {
        return *rows.get(0);
    }
    void send(mesh::process &self, int levels);
    void take(const greedy &)
    {
    }
    void offer(const mesh::requester &, const greedy &)
    {
    }
    int cycle()
    {
        return encode_cycle();
    }
};
MESH_FIELDS(keeper, kept, tree, pack);
MESH_TABLES(keeper, rows);
MESH_METHODS(keeper, set, grow, get, widen, save_row, row, send, take, offer, cycle);

void keeper::send(mesh::process &self, int levels)
{
    self.node().get<keeper>("c", "b").post(&keeper::set, chain_of(levels));
    self.remind("set", 1min, &keeper::set, chain_of(levels));
}

mesh::node_options smallest_stacks()
{
    mesh::node_options options = quiet(1);
    options.stack_bytes = 16 << 10;
    return options;
}

struct fixture : mesh::test {
    fixture() : test({1, 1, smallest_stacks()})
    {
        add<keeper>("Keeper", mesh::durable);
        add_capability("c");
    }
    mesh::actor<keeper> at(const char *id)
    {
        return server().get<keeper>("c", id);
    }
};

std::uint64_t times_reached(mesh::node_ref node, std::string_view limit)
{
    const char *name = "";
    std::uint64_t count = 0;
    for (std::size_t i = 0; name != limit; i++)
        mesh::check(mesh_limit_read(node.get(), i, &name, &count));
    return count;
}

void the_deepest_state_row_and_reply_load_again()
{
    fixture test;
    test.at("a").call(&keeper::set, chain_of(deepest - 1));
    test.at("a").call(&keeper::save_row, deepest);
    test.at("a").with_key("k").call(&keeper::row);
    CHECK(!test.at("a").try_call(&keeper::grow, deepest));
    test.restart();
    CHECK(levels_of(test.at("a").call(&keeper::get)) == deepest - 1);
    CHECK(levels_of(test.at("a").call(&keeper::row)) == deepest);
    CHECK(levels_of(test.at("a").with_key("k").call(&keeper::row)) == deepest);
}

void the_deepest_post_and_reminder_arrive()
{
    fixture test;
    test.at("a").call(&keeper::send, deepest - 1);
    test.restart();
    test.advance(2min);
    CHECK(levels_of(test.at("a").call(&keeper::get)) == deepest - 1);
    CHECK(levels_of(test.at("b").call(&keeper::get)) == deepest - 1);
}

void the_size_of_a_struct_does_not_limit_its_depth()
{
    fixture test;
    test.at("a").call(&keeper::widen, deepest / 2 - 1);
    test.restart();
    CHECK(bool(test.at("a").try_call(&keeper::get)));
}

void an_argument_that_does_not_fit_is_refused()
{
    fixture test;
    greedy deep;
    nest(deep, 400);
    CHECK(test.at("a").try_call(&keeper::take, deep).refused());
    CHECK(test.connect("ada").request(test.at("a"), "offer", deep).refused);
    CHECK(times_reached(test.server(), "stack_bytes") == 2);
    CHECK(bool(test.at("a").try_call(&keeper::take, greedy{})));
    signal_record("recovery", "stack_bytes");
}

void a_cycle_is_refused_in_a_handler_and_in_a_thread()
{
    fixture test;
    CHECK(test.at("a").call(&keeper::cycle) == MESH_ETOOBIG);
    CHECK(encode_cycle() == MESH_ETOOBIG);
}

} // namespace

int main()
{
    the_deepest_state_row_and_reply_load_again();
    the_deepest_post_and_reminder_arrive();
    the_size_of_a_struct_does_not_limit_its_depth();
    an_argument_that_does_not_fit_is_refused();
    a_cycle_is_refused_in_a_handler_and_in_a_thread();
    return failures != 0;
}
