// The matrix of changes. A type changes between two builds of an application. Afterwards each saved value must be read
// as an equal value, or Mesh must tell the user.
//
// Each row of the matrix is run in both directions, and in every place where its types can be kept (build.hpp).
// judge.cpp has the rules. The samples of a type include values that its other versions cannot hold. A command-line
// argument selects the rows whose names contain it.
#include <cfloat>

#include "simulated/changes/judge.hpp"
#include "simulated/changes/versions.hpp"

using namespace std::chrono_literals;
using std::int32_t, std::int64_t, std::optional, std::pair, std::string, std::variant, std::vector;
namespace chrono = std::chrono;
using mesh_time = mesh::clock::time_point;
using system_time = chrono::system_clock::time_point;
using system_ms = chrono::time_point<chrono::system_clock, chrono::milliseconds>;
using charge = charges::created;
using refund = refunds::created;

// clang-format off
struct matrix {
    const type int32 = key_type<int32_t>({0, 20, -500, INT32_MIN, INT32_MAX});
    const type int64 = key_type<int64_t>({0, 20, -500, INT64_MIN, INT64_MAX, (1LL << 53) + 1});
    const type uint64 = key_type<std::uint64_t>({0, 20, UINT64_MAX});
    const type single = key_type<float>({0, 20, 0.1F, -FLT_MAX});
    const type real = key_type<double>({0, 20, -500, 0.1, 1234567.89, 0x1p53, DBL_MAX, DBL_MIN});
    const type boolean = value_type<bool>({false, true});
    const type text = key_type<string>({"", "open", "paid", "naïve"});
    const type hand_coded = value_type<money>({{-500}});

    const type millis = key_type<chrono::milliseconds>({0ms, 20ms, -500ms, 1h, chrono::milliseconds::max()});
    const type seconds = key_type<chrono::seconds>({0s, 5s, -1h, 1h, 2h});
    const type plain_seconds = count_of_seconds({0, 5, 3000});
    const type hours = key_type<chrono::hours>({0h, 1h, -1h, 24h});
    const type short_seconds = value_type<chrono::duration<int32_t>>({5s, chrono::duration<int32_t>::min()});
    const type long_seconds = value_type<chrono::seconds>({5s, chrono::seconds::max()});
    const type real_seconds = value_type<chrono::duration<double>>({5s, 0.25s});
    const type time = key_type<mesh_time>({mesh_time(), mesh_time(1800000000001ms)});
    const type time_ns = key_type<system_time>({system_time(1800000000001ms), system_time(1800000000001000001ns)});
    const type time_ms = value_type<system_ms>({system_ms(-1ms), system_ms(1800000000001ms)});

    const type maybe = value_type<optional<int32_t>>({std::nullopt, 0, -500});
    const type patch = value_type<optional<optional<int32_t>>>({std::nullopt, optional<int32_t>(), 5});
    const type list = value_type<vector<int32_t>>({{}, {4, 5}, {4, 4}, {INT32_MIN, 5, 6}});
    const type wide_list = value_type<vector<int64_t>>({{4, 5}, {INT64_MAX}});
    const type set = value_type<std::set<int32_t>>({{}, {4, 5}});
    const type two = value_type<std::array<int32_t, 2>>({{4, 5}});
    const type three = value_type<std::array<int32_t, 3>>({{4, 5, 6}});
    const type by_number = value_type<std::map<int32_t, int32_t>>({{}, {{-1, 4}, {2, 5}}});
    const type by_wide_number = value_type<std::map<int64_t, int32_t>>({{{2, 5}}, {{INT64_MAX, 5}}});
    const type couple = key_type<pair<int32_t, int32_t>>({{4, 5000}, {-4, INT32_MAX}});
    const type wide_tuple = key_type<std::tuple<int64_t, chrono::milliseconds>>({{4, 5s}, {INT64_MIN, 5ms}});
    const type timed_couple = key_type<pair<int32_t, chrono::seconds>>({{4, 5s}});
    const type packed = value_type<point>({{4, -5}});

    const type wallet = value_type<original::wallet>({{INT32_MIN, "ada"}, {500, {}}});
    const type purse = value_type<reordered::purse>({{"ada", 500}});
    const type with_level = value_type<extended::wallet>({{500, "ada", 7}});
    const type gold = value_type<renamed::wallet>({{500, "ada"}});
    const type gold_saved_as = value_type<saved_as::wallet>({{500, "ada"}});
    const type gold_upgraded = value_type<upgraded::wallet>({{500, "ada"}});
    const type coins_dropped = value_type<dropped::wallet>({{"ada"}});
    const type with_rest = value_type<original::score>({{500, {}}});
    const type with_rest_and_level = value_type<extended::score>({{500, 7, {}}});
    const type tree = value_type<original::tree>({{1, {{2, {{3, {}}}}}}});
    const type wide_tree = value_type<extended::tree>({{1, {}}, {1, {{INT64_MAX, {}}}}});
    const type order = value_type<original::order>({{original::status::open}, {original::status::paid}});

    const type status = key_type({original::status::open, original::status::paid});
    const type phase = value_type({reordered::phase::open, reordered::phase::paid});
    const type with_lost = key_type({extended::status::paid, extended::status::lost});
    const type settled = value_type({renamed::status::open, renamed::status::settled});
    const type settled_saved_as = key_type({saved_as::status::open, saved_as::status::settled});

    const type only_charge = value_type<variant<charge>>({charge{500}});
    const type moved_charge = value_type<variant<billing::created>>({billing::created{500}});
    const type renamed_charge = value_type<variant<renamed::charge>>({renamed::charge{500}});
    const type charge_refund = value_type<variant<charge, refund>>({charge{500}, refund{500}});
    const type refund_charge = value_type<variant<refund, charge>>({charge{500}, refund{500}});
    const type pinned = value_type<variant<saved_as::refund, saved_as::charge>>({saved_as::charge{5}, saved_as::refund{5}});
    const type integers = value_type<amount>({int64_t{-500}, int64_t{500}, std::uint64_t{500}});
    const type swapped_integers = value_type<swapped_amount>({int64_t{500}, std::uint64_t{500}});
    const type small_integers = value_type<small_amount>({-500, 500, 500U});
    const type pinned_integers = value_type<pinned_amount>({-500, 500, 500U});
    const type number_flag = value_type<variant<int32_t, bool>>({-500, true});
    const type flag_number = value_type<variant<bool, int32_t>>({-500, true});

    const type pay = method_type<original::till, &original::till::pay>();
    const type pay_with_tip = method_type<extended::till, &extended::till::pay, 7>();
    const type settle = method_type<renamed::till, &renamed::till::settle>();
    const type settle_saved_as = method_type<saved_as::till, &saved_as::till::settle>();

    const vector<change> changes = {
        // Numbers and text
        {"nothing changes",                           wallet, wallet, safe},
        {"int32_t to int64_t",                        int32, int64, one_way},
        {"int64_t to uint64_t",                       int64, uint64, unreadable},
        {"int32_t to double",                         int32, real, one_way},
        {"int64_t to double",                         int64, real, unreadable},
        {"int32_t to float",                          int32, single, unreadable},
        {"float to double",                           single, real, one_way},
        {"bool to int32_t",                           boolean, int32, unreadable},
        {"text to a number",                          text, int64, unreadable},
        {"a number gets a hand-written codec",        int64, hand_coded, converts},

        // Durations and times
        {"int64_t to milliseconds",                   int64, millis, safe},
        {"a count of seconds gets its unit",          plain_seconds, seconds, misreads},
        {"seconds to milliseconds",                   seconds, millis, one_way},
        {"hours to seconds",                          hours, seconds, one_way},
        {"seconds get a wider count",                 short_seconds, long_seconds, one_way},
        {"seconds get a fractional count",            short_seconds, real_seconds, one_way},
        {"mesh::clock to system_clock",               time, time_ns, one_way},
        {"another clock with the same unit",          time, time_ms, safe},
        {"int64_t to a time",                         int64, time, safe},

        // Containers
        {"a number becomes optional",                 int32, maybe, one_way},
        {"a nested optional is flattened",            patch, maybe, orphans},
        {"a number becomes a list",                   int32, list, unreadable},
        {"a list's elements are widened",             list, wide_list, one_way},
        {"a set to a list",                           set, list, one_way},
        {"an array to a list",                        two, list, one_way},
        {"an array is lengthened",                    two, three, one_way},
        {"an array to a pair",                        two, couple, one_way},
        {"a map's keys are widened",                  by_number, by_wide_number, one_way},
        {"a list to a map",                           list, by_number, unreadable},
        {"a number to a pair",                        int32, couple, unreadable},
        {"a pair to a wider tuple",                   couple, wide_tuple, one_way},
        {"an element of a pair gets a finer unit",    timed_couple, wide_tuple, one_way},
        {"a pair to a struct with codec_by",          couple, packed, safe},

        // Structs
        {"a struct is renamed and reordered",         wallet, purse, safe},
        {"a field is added",                          wallet, with_level, one_way},
        {"a field is added beside mesh::rest",        with_rest, with_rest_and_level, safe},
        {"a field is removed beside mesh::rest",      with_rest_and_level, with_rest, orphans},
        {"a field is in MESH_DROPPED_FIELDS",         wallet, coins_dropped, drops},
        {"a field is renamed",                        wallet, gold, unreadable, refused_both_ways},
        {"a field is renamed with MESH_SAVED_AS",     wallet, gold_saved_as, safe},
        {"a field is renamed by upgrade_fields",      wallet, gold_upgraded, converts},
        {"a recursive struct's field is widened",     tree, wide_tree, one_way},
        {"a pair to a struct",                        couple, wallet, unreadable},

        // Enums
        {"an enum is renamed and renumbered",         status, phase, safe},
        {"an enum gets a value",                      status, with_lost, one_way},
        {"a value is renamed",                        status, settled, unreadable},
        {"a value is renamed with MESH_SAVED_AS",     status, settled_saved_as, safe},
        {"an enum to text",                           status, text, unreadable},
        {"an enum to a number",                       status, int32, unreadable},

        // Variants
        {"a number becomes an alternative",           int32, number_flag, one_way},
        {"distinct alternatives are swapped",         number_flag, flag_number, safe},
        {"an alternative's namespace is renamed",     only_charge, moved_charge, renames},
        {"an alternative is renamed",                 only_charge, renamed_charge, unreadable},
        {"a namesake is appended",                    only_charge, charge_refund, one_way},
        {"a namesake is prepended",                   only_charge, refund_charge, misreads},
        {"namesakes are swapped",                     charge_refund, refund_charge, misreads},
        {"namesakes are swapped with MESH_SAVED_AS",  charge_refund, pinned, pins},
        {"integers are swapped",                      integers, swapped_integers, misreads},
        {"integers are swapped with MESH_SAVED_AS",   small_integers, pinned_integers, safe},

        // Methods
        {"a method gets an optional parameter",       pay, pay_with_tip, one_way},
        {"a method is renamed",                       pay, settle, unreadable},
        {"a method is renamed with MESH_SAVED_AS",    pay, settle_saved_as, safe},

        // Field tables in C
        {"C: members are reordered",                  c_wallet, c_reordered, safe},
        {"C: int32_t to int64_t",                     c_wallet, c_wider, one_way},
        {"C: int32_t to uint32_t",                    c_wallet, c_natural, unreadable},
        {"C: int32_t to double",                      c_wallet, c_fractional, one_way},
        {"C: float to double",                        c_single, c_fractional, one_way},
        {"C: char[4] to char[16]",                    c_short_name, c_long_name, one_way},
        {"C: char[16] to char *",                     c_long_name, c_wallet, one_way},
        {"C: a field is added",                       c_wallet, c_with_level, one_way},
        {"C: a field is added beside MESH_REST",      c_with_rest, c_with_rest_and_level, safe},
        {"C: a field is in MESH_DROPPED",             c_wallet, c_dropped, drops},
        {"C: a field is renamed",                     c_wallet, c_gold, unreadable, refused_both_ways},
        {"C: a field is renamed with MESH_RENAMED",   c_wallet, c_gold_renamed, safe},
        {"C: a field is read by MESH_CONVERT",        c_wallet, c_converted, converts},
        {"C: an enum is renumbered",                  c_order, c_order_renumbered, safe},
        {"C: an enum gets a value",                   c_order, c_order_with_lost, one_way},
        {"C: a value is renamed",                     c_order, c_order_settled, unreadable},
        {"C: an array is lengthened",                 c_two_scores, c_three_scores, one_way},

        // From C to C++
        {"C to C++: the same fields",                 c_wallet, wallet, safe},
        {"C to C++: the same enum",                   c_order, order, safe},
        {"C to C++: char[16] to a string",            c_long_name, wallet, one_way},
        {"C to C++: int64_t to int32_t",              c_wider, wallet, unreadable},
        {"C to C++: a field is added",                c_wallet, with_level, one_way},
        {"C to C++: a field is added beside a rest",  c_with_rest, with_rest_and_level, safe},
        {"C to C++: MESH_RENAMED is forgotten",       c_gold_renamed, gold, unreadable, refused_forward},
        {"C to C++: MESH_RENAMED to MESH_SAVED_AS",   c_gold_renamed, gold_saved_as, safe},
    };
};
// clang-format on

int main(int argc, char **argv)
{
    const matrix all;
    int failures = 0;
    for (const change &one : all.changes)
        if (argc < 2 || std::strstr(one.name, argv[1]) != nullptr)
            failures += judge(one);
    return failures == 0 ? 0 : 1;
}
