// Versions of a few C++ types, for the matrix of changes. A struct with MESH_METHODS is also tried as a whole state.
#ifndef MESH_TEST_CHANGES_VERSIONS_HPP
#define MESH_TEST_CHANGES_VERSIONS_HPP

#include "simulated/changes/type.hpp"

using owner_name = std::optional<std::string>; // corresponds to a char * in the C structs

// clang-format off

// ---- A wallet ----

namespace original {
struct wallet { std::int32_t coins; owner_name owner; };
MESH_FIELDS(wallet, coins, owner);
MESH_METHODS(wallet);
}
namespace reordered {
struct purse { owner_name owner; std::int32_t coins; };
MESH_FIELDS(purse, owner, coins);
}
namespace extended {
struct wallet { std::int32_t coins; owner_name owner; int level; };
MESH_FIELDS(wallet, coins, owner, level);
MESH_METHODS(wallet);
}
namespace renamed {
struct wallet { std::int32_t gold; owner_name owner; };
MESH_FIELDS(wallet, gold, owner);
MESH_METHODS(wallet);
}
namespace saved_as {
struct wallet { std::int32_t gold; owner_name owner; };
MESH_FIELDS(wallet, gold, owner);
MESH_SAVED_AS(wallet, gold, coins);
MESH_METHODS(wallet);
}
namespace dropped {
struct wallet { owner_name owner; };
MESH_FIELDS(wallet, owner);
MESH_DROPPED_FIELDS(wallet, coins);
MESH_METHODS(wallet);
}
namespace upgraded {
struct wallet {
    std::int32_t gold;
    owner_name owner;
    static void upgrade_fields(mesh::rest &fields) { fields.rename("coins", "gold"); }
};
MESH_FIELDS(wallet, gold, owner);
MESH_METHODS(wallet);
}

// ---- Structs with a mesh::rest, and recursive ones ----

namespace original {
struct score { std::int32_t coins; mesh::rest rest; };
MESH_FIELDS(score, coins, rest);
struct tree { std::int32_t size; std::vector<tree> children; };
MESH_FIELDS(tree, size, children);
}
namespace extended {
struct score { std::int32_t coins; int level; mesh::rest rest; };
MESH_FIELDS(score, coins, level, rest);
struct tree { std::int64_t size; std::vector<tree> children; };
MESH_FIELDS(tree, size, children);
}

// ---- An enum; see enum_meaning ----

namespace original {
enum class status { open, paid };
MESH_VALUES(status, open, paid);
struct order { status state; std::string means() const { return meaning(state); } };
MESH_FIELDS(order, state);
}
namespace reordered {
enum class phase { paid = 11, open = 0 };
MESH_VALUES(phase, paid, open);
}
namespace extended {
enum class status { open, paid, lost };
MESH_VALUES(status, open, lost, paid);
}
namespace renamed {
enum class status { open, settled };
MESH_VALUES(status, open, settled);
}
namespace saved_as {
enum class status { open, settled };
MESH_VALUES(status, open, settled);
MESH_SAVED_AS(status, settled, paid);
}

// ---- Alternatives of variants, which have the same field but different meanings ----

#define ALTERNATIVE(space, name, label)                                                                                \
    namespace space {                                                                                                  \
    struct name { int cents; std::string means() const { return label + std::to_string(cents); } };                    \
    MESH_FIELDS(name, cents);                                                                                          \
    }

ALTERNATIVE(charges, created, "charge:")
ALTERNATIVE(refunds, created, "refund:")
ALTERNATIVE(billing, created, "charge:")
ALTERNATIVE(renamed, charge, "charge:")
ALTERNATIVE(saved_as, charge, "charge:")
ALTERNATIVE(saved_as, refund, "refund:")
MESH_SAVED_AS(saved_as::charge, created);
MESH_SAVED_AS(saved_as::refund, 1);

using amount = std::variant<std::int64_t, std::uint64_t>;
using swapped_amount = std::variant<std::uint64_t, std::int64_t>;
using small_amount = std::variant<std::int32_t, std::uint32_t>;
using pinned_amount = std::variant<std::uint32_t, std::int32_t>;
MESH_SAVED_AS(pinned_amount, (std::uint32_t), 1);

// ---- A method ----

namespace original {
struct till { void pay(mesh::process &self, int cents) { take_post(self, meaning(cents)); } };
MESH_FIELDS(till);
MESH_METHODS(till, pay);
}
namespace extended {
struct till { void pay(mesh::process &self, int cents, std::optional<int>) { take_post(self, meaning(cents)); } };
MESH_FIELDS(till);
MESH_METHODS(till, pay);
}
namespace renamed {
struct till { void settle(mesh::process &self, int cents) { take_post(self, meaning(cents)); } };
MESH_FIELDS(till);
MESH_METHODS(till, settle);
}
namespace saved_as {
struct till { void settle(mesh::process &self, int cents) { take_post(self, meaning(cents)); } };
MESH_FIELDS(till);
MESH_METHODS(till, settle);
MESH_SAVED_AS(till, settle, pay);
}

// ---- Types with hand-written codecs ----

struct point { int x, y; std::string means() const { return meaning(std::pair(x, y)); } };
template <> struct mesh::codec<point> : mesh::codec_by<point, std::pair<int, int>> {
    static std::pair<int, int> pack(const point &p) { return {p.x, p.y}; }
    static point unpack(const std::pair<int, int> &p) { return {p.first, p.second}; }
};

struct money { std::int64_t cents; std::string means() const { return meaning(cents); } };
template <> struct mesh::codec<money> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, money value) noexcept { return mesh_put_int(buf, value.cents); }
    static int get(mesh_reader *r, money &out) noexcept { return mesh_read_int(r, &out.cents); }
};

// clang-format on

#endif
