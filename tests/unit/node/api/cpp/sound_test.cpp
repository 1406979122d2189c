// Tests of sound types: which encodings skip validation, and that no other invalid snapshot is saved.
#include <chrono>
#include <deque>
#include <filesystem>
#include <set>
#include <string>

#include <unistd.h>

#include "unit/node/api/cpp/check.hpp"

extern "C" const mesh_module note_module;

namespace
{

enum class size { small, large };
MESH_VALUES(size, small, large);

struct line {
    std::string sku;
    std::optional<double> price;
    std::map<size, std::vector<bool>> stock;
    std::variant<std::monostate, std::chrono::seconds, std::pair<int, mesh::kept_atom>> extra;
};
MESH_FIELDS(line, sku, price, stock, extra);

struct tree {
    std::map<int, std::vector<tree>> children;
};
MESH_FIELDS(tree, children);

struct open_line {
    int qty = 0;
    mesh::rest others;
};
MESH_FIELDS(open_line, qty, others);

struct renamed {
    int width = 0;
};
MESH_FIELDS(renamed, width);
MESH_SAVED_AS(renamed, width, größe);

// The codecs of these types write an invalid byte if `is_spoiled` is set. With ClaimsSoundness, the codec claims that
// it only writes valid terms.
template <bool ClaimsSoundness> struct spoilable {
    bool is_spoiled = false;
};

struct numbers : std::vector<int> {
};

} // namespace

template <bool ClaimsSoundness> struct mesh::codec<spoilable<ClaimsSoundness>> {
    using parts = std::conditional_t<ClaimsSoundness, mesh::detail::made_of<spoilable<true>>, void>;
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, spoilable<ClaimsSoundness> value) noexcept
    {
        return value.is_spoiled ? mesh_buf_append(buf, "\1", 1) : mesh_put_nil(buf);
    }
    static int get(mesh_reader *r, spoilable<ClaimsSoundness> &) noexcept
    {
        return mesh_read_skip(r);
    }
};

template <> struct mesh::codec<numbers> : mesh::codec<std::vector<int>> {
};

namespace
{

using mesh::detail::is_sound;

static_assert(is_sound<std::vector<line>> && is_sound<std::unordered_map<std::string, std::deque<line>>>);
static_assert(is_sound<std::set<std::pair<int, int>>> && is_sound<std::array<std::unique_ptr<line>, 2>>);
static_assert(!is_sound<tree> && !is_sound<std::vector<open_line>> && !is_sound<std::vector<mesh::kept_term>>);
static_assert(!is_sound<std::optional<spoilable<false>>> && !is_sound<numbers> && !is_sound<renamed>);
static_assert(!is_sound<std::map<double, int>> && !is_sound<std::map<std::pair<int, int>, int>>);
static_assert(!is_sound<std::map<std::optional<mesh::kept_atom>, int>>);
static_assert(!is_sound<std::map<int, int, std::less_equal<int>>>);

bool is_marked(const mesh::value &encoded)
{
    return mesh_buf_term(&encoded).owner == MESH_TERM_SOUND;
}

int validate(const mesh::value &encoded)
{
    return mesh_term_check(encoded.data, encoded.len, nullptr, nullptr);
}

// The prefix moves every term across the end of the buffer, where the codecs take another path.
void marked_values_are_valid()
{
    for (std::size_t prefix = 0; prefix < 2 * sizeof mesh_buf::local; prefix++) {
        const line first{std::string(prefix, 'x'), std::nullopt, {{size::small, {true, false}}, {size::large, {}}}, {}};
        const line second{"", 1.5, {}, std::pair(1, mesh::kept_atom{"é"})};
        const mesh::value encoded(std::vector<line>{first, second});
        CHECK(is_marked(encoded) && validate(encoded) == MESH_OK);
        CHECK(mesh::value(encoded.view().as<std::vector<line>>()).view() == encoded.view());
    }
}

void values_without_a_term_fail()
{
    mesh::value encoded;
    CHECK(encoded.assign(std::vector<mesh::kept_atom>{{"\xff"}}) == MESH_EINVAL);
    CHECK(encoded.assign(std::map<size, int>{{static_cast<size>(7), 1}}) == MESH_EINVAL);
}

void a_message_with_too_many_elements_is_not_marked()
{
    const mesh::value encoded{std::vector<bool>(MESH_TERM_MAX_ELEMENTS)};
    CHECK(!is_marked(encoded) && validate(encoded) == MESH_ETOOBIG);
}

template <bool ClaimsSoundness> struct holder {
    std::vector<spoilable<ClaimsSoundness>> held{1};
    void spoil()
    {
        held[0].is_spoiled = true;
    }
};
using honest = holder<false>;
using lying = holder<true>;
MESH_FIELDS(honest, held);
MESH_METHODS(honest, spoil);
MESH_FIELDS(lying, held);
MESH_METHODS(lying, spoil);

void only_marked_snapshots_skip_validation(const std::string &path, bool is_checking)
{
    mesh::store store(path.c_str());
    mesh::node_options options = quiet(1);
    options.store = store.get();
    options.check_read_only = is_checking;
    mesh::node node(options);
    node.add<honest>("Honest", mesh::durable);
    node.add<lying>("Lying", mesh::durable);
    node.add(note_module);
    node.add_capability("c");
    const mesh::atom spoil("spoil");
    CHECK(node.try_call({"c", "Honest", "1"}, spoil).number() == MESH_ECRASHED);
    CHECK(node.try_call({"c", "Lying", "1"}, spoil).number() == (is_checking ? MESH_ECRASHED : MESH_OK));
    CHECK(node.call<int>({"c", "Note", "1"}, 0) == 1);
    CHECK(node.try_call({"c", "Note", "1"}, spoil).number() == MESH_ECRASHED);
}

} // namespace

int main()
{
    char folder[] = "/tmp/mesh-cpp-sound-XXXXXX";
    if (!CHECK(mkdtemp(folder) != nullptr))
        return 1;
    marked_values_are_valid();
    values_without_a_term_fail();
    a_message_with_too_many_elements_is_not_marked();
    only_marked_snapshots_skip_validation(std::string(folder) + "/trusting.db", false);
    only_marked_snapshots_skip_validation(std::string(folder) + "/checking.db", true);
    std::filesystem::remove_all(folder);
    return failures != 0;
}
