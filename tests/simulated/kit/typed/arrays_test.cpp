// Members that are arrays of arrays have the same terms, errors, JSON and saved data in C (arrays.c) and in C++.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

extern "C" {
#include "base/schema/schema.h"

extern mesh_module game_module, square_module, larger_module, narrow_module, terse_module;
}

namespace
{

struct cell {
    int height = 1;
    std::string owner;
};
MESH_FIELDS(cell, height, owner);

struct position {
    int grid[2][3];
    char names[2][4];
};
MESH_FIELDS(position, grid, names);

struct game {
    position now = {};
    std::vector<position> earlier;
    cell cells[2][1][2];
    std::string notes[2][2];

    position play(const position &next)
    {
        return earlier.emplace_back(std::exchange(now, next));
    }
    void claim(mesh::process &self, const std::string &who)
    {
        cells[0][0][0].owner = self.capability();
        cells[0][0][1].owner = self.id_text();
        cells[1][0][1].owner = who;
        notes[1][1] = "by " + who;
    }
    std::string note() const
    {
        return notes[1][1];
    }
    void spoil()
    {
        std::fill_n(now.names[1], sizeof now.names[1], 'x');
    }
    std::string json(const std::string &given) const
    {
        game copy = *this;
        return mesh::try_from_json(given, copy.now) == mesh::json_status::ok ? write(copy) : "MESH_EBADJSON";
    }
    static std::string write(const game &whole);
};
MESH_FIELDS(game, now, earlier, cells);
MESH_UNSAVED(game, notes);
MESH_METHODS(game, play, claim, note, spoil, json);

std::string game::write(const game &whole)
{
    return mesh::to_json(whole);
}

// Runs one build after another on the same store.
class builds
{
  public:
    builds()
    {
        mesh_test_begin(1);
        store_ = mesh_test_store();
    }
    builds(const builds &) = delete;
    ~builds()
    {
        mesh_test_end();
    }
    void start(const mesh_module &module)
    {
        mesh_node_options options = quiet(0);
        options.store = store_;
        if (node_ != nullptr)
            mesh::check(mesh_node_stop(node_));
        mesh::check(mesh_node_start(&options, &node_));
        mesh::check(mesh_register_module(node_, &module));
        mesh::check(mesh_register_capability(node_, "eu", nullptr));
        name_ = module.name;
    }
    std::string call(const char *message) const
    {
        return mesh_test_call(node_, "eu", name_, "g1", message);
    }
    std::string json(const char *given) const
    {
        return mesh::node_ref(node_).get<game>("eu", "Game", "g1").call(&game::json, given);
    }

  private:
    mesh_store *store_;
    mesh_node *node_ = nullptr;
    const char *name_ = nullptr;
};

bool has(const std::string &text, const char *part)
{
    return text.find(part) != text.npos || (std::fprintf(stderr, "got %s\n", text.c_str()), false);
}

void wrong_values_are_refused(const builds &b)
{
    CHECK(has(b.call("{:play, %{grid: [[1, 2, 3], [4, 5]]}}"), "grid[1]: expected 3 elements, got 2"));
    CHECK(has(b.call("{:play, %{grid: [[1, 2, 3]]}}"), "grid: expected 2 elements, got 1"));
    CHECK(has(b.call("{:play, %{grid: [[1, 2, 3], [4, :x, 6]]}}"), "grid[1][1]: expected integer"));
    CHECK(has(b.call("{:play, %{grid: [1, 2]}}"), "grid[0]: expected list"));
    CHECK(has(b.call(R"({:play, %{names: ["a", "four"]}})"), "names[1]: the string has 4 bytes, and at most 3 fit"));
    CHECK(has(b.call(R"({:play, %{names: [<<0>>, ""]}})"), "names[0]: the string contains a NUL"));
    CHECK(has(b.call(":spoil"), "MESH_ECRASHED"));
    CHECK_TEXT(b.json(R"({"grid": [[1, 2, 3], [4]]})"), "MESH_EBADJSON");
    CHECK_TEXT(b.json(R"({"names": ["a", "four"]})"), "MESH_EBADJSON");
}

void one_language_continues_the_other(const mesh_module &first, const mesh_module &second)
{
    builds b;
    b.start(first);
    CHECK_TEXT(b.call(R"({:play, %{grid: [[1, 2, 3], [4, 5, -6]], names: ["ada", ""]}})"),
               R"(%{grid: [[0, 0, 0], [0, 0, 0]], names: ["", ""]})");
    CHECK_TEXT(b.call(R"({:claim, "bob"})"), ":ok");
    CHECK_TEXT(b.json(R"({"grid": 1})"), "MESH_EBADJSON");
    CHECK_TEXT(b.call(":note"), R"("by bob")");
    wrong_values_are_refused(b);
    b.start(second);
    CHECK_TEXT(b.call("{:play, %{}}"), R"(%{grid: [[1, 2, 3], [4, 5, -6]], names: ["ada", ""]})");
    CHECK_TEXT(
        b.json(R"({"grid": [[9, 8, 7], [6, 5, 4]], "names": ["x", "yz"]})"),
        R"({"now":{"grid":[[9,8,7],[6,5,4]],"names":["x","yz"]},)"
        R"("earlier":[{"grid":[[0,0,0],[0,0,0]],"names":["",""]},{"grid":[[1,2,3],[4,5,-6]],"names":["ada",""]}],)"
        R"("cells":[[[{"height":1,"owner":"eu"},{"height":1,"owner":"g1"}]],)"
        R"([[{"height":1,"owner":""},{"height":1,"owner":"bob"}]]]})");
}

struct square {
    std::array<std::array<int, 2>, 2> grid;
    char names[2][16];
};
MESH_FIELDS(square, grid, names);
MESH_METHODS(square);

// Returns the worst verdict on the change of the state from the module `was` to the module `is`.
schema_verdict judge(const mesh_module &was, const mesh_module &is)
{
    mesh::buffer saved, next;
    mesh::check(schema_of_module(&was, &saved));
    mesh::check(schema_of_module(&is, &next));
    return schema_compare_parts(schema_find(saved.view(), SCHEMA_STATE, mesh_str("")),
                                schema_find(next.view(), SCHEMA_STATE, mesh_str("")), nullptr, nullptr);
}

void each_dimension_may_grow_but_not_shrink()
{
    builds b;
    b.start(square_module);
    CHECK_TEXT(b.call(":count"), R"(%{grid: [[0, 0], [1, 0]], names: ["", "1"]})");
    b.start(larger_module);
    CHECK_TEXT(b.call(":count"), R"(%{grid: [[0, 0, 0], [2, 0, 0], [0, 0, 0]], names: ["", "2", ""]})");
    for (const mesh_module &was : {square_module, mesh::typed_module<square>("Board")}) {
        CHECK(judge(was, square_module) == SCHEMA_SAFE);
        CHECK(judge(was, larger_module) <= SCHEMA_ONE_WAY);
        CHECK(judge(was, narrow_module) == SCHEMA_UNREADABLE);
        CHECK(judge(was, terse_module) == SCHEMA_UNREADABLE);
    }
}

} // namespace

int main()
{
    const mesh_module in_cpp = mesh::typed_module<game>("Game");
    one_language_continues_the_other(game_module, in_cpp);
    one_language_continues_the_other(in_cpp, game_module);
    each_dimension_may_grow_but_not_shrink();
    return failures != 0;
}
