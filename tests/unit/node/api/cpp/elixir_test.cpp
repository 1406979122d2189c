// Tests of reading Elixir's own values with the codecs of mesh.hpp. elixir/typed.exs sends them from a real BEAM.
#include <deque>
#include <set>
#include <unordered_set>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono;
using std::map, std::optional, std::set, std::string, std::variant, std::vector;

namespace
{

struct item {
    string sku;
    int qty = 1;
};
MESH_FIELDS(item, sku, qty);

struct order {
    vector<item> items;
    optional<item> gift;
    mesh::rest rest;
};
MESH_FIELDS(order, items, gift, rest);

struct renamed {
    int count = 0;
    static void upgrade_fields(mesh::rest &fields)
    {
        fields.rename("qty", "count");
        if (fields.has("count") && !fields.holds<item>("count") && fields.holds<vector<int>>("count"))
            fields.put("count", fields.take<vector<int>>("count")->size());
    }
};
MESH_FIELDS(renamed, count);

struct matched {
    int number = 0;
};

struct cart {
    int add(const mesh::requester &, item what) const
    {
        return what.qty;
    }
    std::size_t label(const mesh::requester &, set<string> all) const
    {
        return all.size();
    }
};
MESH_METHODS(cart, add, label);

} // namespace

template <> struct mesh::codec<matched> {
    static int put(mesh_buf *buf, matched value) noexcept
    {
        return mesh_put_int(buf, value.number);
    }
    static int get(mesh_reader *r, matched &out) noexcept
    {
        mesh_term whole;
        const int error = mesh_read_term(r, &whole);
        return error != MESH_OK ? error : mesh_match(whole, "~i", &out.number);
    }
};

namespace
{

// Reads the term as a T, and returns the text of that value when it is encoded again. On failure, returns the problem.
template <class T> string read(mesh::term term, mesh::detail::source from = mesh::detail::source::message)
{
    T out{};
    mesh::detail::reading how(from);
    mesh_reader r = mesh_reader_of(term);
    if (mesh::detail::read_as(&r, out, &how) != MESH_OK)
        return how.problem();
    CHECK(r.at == r.end && r.chars == 0 && term.read(out) == MESH_OK);
    return mesh::value(out).view().inspect();
}

template <class T> string read(const string &text, mesh::detail::source from = mesh::detail::source::message)
{
    mesh::buffer parsed;
    mesh::check(mesh_parse(text.data(), text.size(), &parsed, nullptr));
    return read<T>(parsed.view(), from);
}

template <class T> bool is_refused_when_saved(const string &text)
{
    return read<T>(text, mesh::detail::source::saved).rfind("expected ", 0) == 0;
}

void keyword_lists_are_structs()
{
    CHECK_TEXT(read<item>("[qty: 2, sku: \"tea\"]"), "%{qty: 2, sku: \"tea\"}");
    CHECK_TEXT(read<item>("[]"), "%{qty: 1, sku: \"\"}");
    CHECK_TEXT(read<item>("%Item{qty: 2}"), "%{qty: 2, sku: \"\"}");
    CHECK_TEXT(read<order>("[items: [[qty: 2], []], note: [a: 1], gift: [sku: \"x\"]]"),
               "%{gift: %{qty: 1, sku: \"x\"}, items: [%{qty: 2, sku: \"\"}, %{qty: 1, sku: \"\"}], note: [a: 1]}");
    CHECK_TEXT(read<renamed>("[qty: 2]"), "%{count: 2}");
    CHECK_TEXT((read<variant<int, item>>("{:item, [qty: 2]}")), "{:item, %{qty: 2, sku: \"\"}}");

    CHECK_TEXT(read<item>("[qty: 1, qty: 2]"), "qty: duplicate field");
    CHECK_TEXT(read<item>("[size: 1]"), "unknown field :size");
    CHECK_TEXT(read<order>("[items: [[qty: :x]]]"), "items[0].qty: expected integer, got :x");
    CHECK_TEXT(read<order>("[note: 1, note: 2]"), "the keyword list has a key twice");
    CHECK_TEXT(read<renamed>("[qty: 1, qty: 1]"), "the keyword list has a key twice");
    CHECK_TEXT(read<item>("[1, 2]"), "expected item, got [1, 2]");
    CHECK_TEXT(read<item>("[{:qty, 1}, :sku]"), "an element of the keyword list is not {atom, value}");
    CHECK_TEXT(read<item>("[{:qty, 1} | :tail]"), "the keyword list is improper");
}

void keyword_lists_are_maps()
{
    using counts = map<string, int>;
    CHECK_TEXT(read<counts>("[b: 2, a: 1]"), "%{\"a\" => 1, \"b\" => 2}");
    CHECK_TEXT(read<counts>("[]"), "%{}");
    CHECK_TEXT((read<std::unordered_map<std::string_view, mesh::term>>("[a: [b: 1]]")), "%{\"a\" => [b: 1]}");
    CHECK_TEXT(read<counts>("[a: 1, a: 1]"), "[:a]: duplicate key");
    CHECK_TEXT(read<counts>("[{:a, 1}, {:b, 2, 3}]"), "an element of the keyword list is not {atom, value}");
    CHECK_TEXT(read<counts>("[{:a, 1} | 2]"), "the keyword list is improper");
}

void sets_are_read()
{
    CHECK_TEXT(read<set<int>>("%MapSet{map: %{2 => [], 1 => []}, version: 2}"), "[1, 2]");
    CHECK_TEXT(read<set<int>>("%{map: %{1 => true}, __struct__: MapSet}"), "[1]");
    CHECK_TEXT(read<std::unordered_set<string>>("%MapSet{map: %{}}"), "[]");
    CHECK_TEXT(read<set<set<int>>>("%MapSet{map: %{%MapSet{map: %{1 => []}} => [], [] => []}}"), "[[], [1]]");
    CHECK_TEXT((read<std::pair<set<int>, int>>("{%{1 => []}, 2}")), "{[1], 2}");

    CHECK_TEXT(read<set<int>>("%MapSet{map: %{a: []}}"), "[0]: expected integer, got :a");
    CHECK_TEXT(read<set<double>>("%MapSet{map: %{1 => [], 1.0 => []}}"), "[1]: duplicate element");
    CHECK_TEXT(read<set<int>>("%{1 => true}"), "expected list, got %{1 => true}");
    CHECK(read<set<int>>("%MapSet{map: [1]}").rfind("expected list", 0) == 0);
    CHECK(read<vector<int>>("%MapSet{map: %{1 => []}}").rfind("expected list", 0) == 0);
}

string date(const char *kind, const string &members)
{
    return string("%") + kind + "{calendar: Calendar.ISO, " + members + "}";
}

string day(int year, int month, int number)
{
    return date("Date", "year: " + std::to_string(year) + ", month: " + std::to_string(month) +
                            ", day: " + std::to_string(number));
}

string length(const char *members, const char *calendar = "year: 0, month: 0")
{
    return string("%Duration{week: 1, day: -6, hour: -24, minute: 1, ") + members + ", " + calendar + "}";
}

using precise = time_point<system_clock, microseconds>;
using in_days = time_point<system_clock, duration<std::int64_t, std::ratio<86400>>>;

void times_are_read()
{
    const string noon = "year: 2024, month: 2, day: 29, hour: 12, minute: 1, second: 2, microsecond: ";
    const string zone = ", utc_offset: 3600, std_offset: 1800, time_zone: \"Zone\", zone_abbr: \"Z\"";
    CHECK_TEXT(read<precise>(date("NaiveDateTime", noon + "{3, 6}")), "{1709208062000003, :microsecond}");
    CHECK_TEXT(read<precise>(date("DateTime", noon + "{3, 6}" + zone)), "{1709202662000003, :microsecond}");
    CHECK_TEXT(read<mesh::clock::time_point>(date("DateTime", noon + "{3000, 6}" + zone)), "1709202662003");
    CHECK_TEXT(read<in_days>(day(1969, 12, 31)), "{-1, :day}");
    CHECK_TEXT(read<in_days>(day(2000, 2, 29)), "{11016, :day}");
    CHECK_TEXT(read<in_days>(day(-9999, 1, 1)), "{-4371587, :day}");
    CHECK_TEXT((read<time_point<system_clock, duration<double>>>(day(9999, 12, 31))), "{253402214400.0, :second}");
    CHECK_TEXT(read<milliseconds>(date("Time", "hour: 1, minute: 0, second: 1, microsecond: {500000, 1}")), "3601500");
    CHECK_TEXT(read<milliseconds>(length("second: 90, microsecond: {-1000, 3}")), "149999");

    CHECK(read<system_clock::time_point>(day(9999, 1, 1)).find("is out of range") != string::npos);
    CHECK_TEXT(read<precise>(day(1900, 2, 29)), "the day of the Date is missing or out of range");
    CHECK_TEXT(read<precise>(day(2000, 13, 1)), "the month of the Date is missing or out of range");
    CHECK_TEXT(read<precise>(date("DateTime", noon + "{0, 0}")),
               "the utc_offset of the DateTime is missing or out of range");
    CHECK_TEXT(read<precise>(date("NaiveDateTime", noon + "3")),
               "the microsecond of the NaiveDateTime is missing or out of range");
    CHECK_TEXT(read<precise>("%Date{calendar: Julian, year: 1, month: 1, day: 1}"),
               "the calendar of the Date is not Calendar.ISO");
    CHECK_TEXT(read<seconds>(day(2000, 1, 1)), "expected duration, got a Date");
    CHECK_TEXT(read<precise>(length("second: 0, microsecond: {0, 0}")), "expected time, got a Duration");
    CHECK_TEXT(read<seconds>(length("second: 0, microsecond: {0, 0}", "year: 0, month: 1")),
               "a Duration with months or years has no exact length");
    CHECK_TEXT(read<seconds>(length("second: 9223372036854775807, microsecond: {0, 0}")),
               "the second of the Duration is missing or out of range");
    CHECK_TEXT(read<precise>("%{year: 1}"), "expected time, got %{year: 1}");
}

void only_instants_are_rounded_down()
{
    using in_frames = time_point<system_clock, duration<std::int64_t, std::ratio<1, 60>>>;
    using narrow = time_point<system_clock, duration<std::uint16_t>>;
    const auto last_second = [](int year) {
        return date("NaiveDateTime", "year: " + std::to_string(year) +
                                         ", month: 12, day: 31, hour: 23, minute: 59, second: 59, "
                                         "microsecond: {999999, 6}");
    };
    CHECK_TEXT(read<mesh::clock::time_point>(last_second(1970)), "31535999999");
    CHECK_TEXT(read<mesh::clock::time_point>(last_second(1969)), "-1");
    CHECK_TEXT(read<in_days>(last_second(1970)), "{364, :day}");
    CHECK_TEXT(read<in_days>(last_second(1969)), "{-1, :day}");
    CHECK_TEXT(read<in_frames>(last_second(1970)), "{1892159999, {1, 60}}");
    CHECK_TEXT(read<in_frames>(last_second(1969)), "{-1, {1, 60}}");
    CHECK(read<narrow>(last_second(1970)).find("is out of range") != string::npos);
    CHECK(read<narrow>(last_second(1969)).find("is out of range") != string::npos);
    CHECK(read<mesh::clock::time_point>("{1001, :microsecond}").find("would be rounded") != string::npos);
    CHECK_TEXT(read<milliseconds>(date("Time", "hour: 0, minute: 0, second: 0, microsecond: {1001, 6}")),
               "{1001, :microsecond} is out of range or would be rounded (truncate it to the unit of the type)");
}

void elements_of_erlang_strings_are_terms()
{
    const std::uint8_t bytes[] = {107, 0, 2, 1, 255};
    const mesh::term list = mesh_term{bytes, sizeof bytes, nullptr};
    CHECK_TEXT(read<vector<mesh::kept_term>>(list), "[1, 255]");
    CHECK_TEXT(read<std::deque<optional<mesh::term>>>(list), "[1, 255]");
    CHECK_TEXT((read<std::array<std::unique_ptr<mesh::kept_term>, 2>>(list)), "[1, 255]");
    CHECK_TEXT((read<std::tuple<mesh::term, double>>(list)), "{1, 255.0}");
    CHECK_TEXT(read<vector<matched>>(list), "[1, 255]");
    CHECK_TEXT((read<variant<mesh::term, mesh::kept_term>>(list)), "{1, 255}");
    CHECK_TEXT((read<vector<variant<string, mesh::kept_term>>>(list)), "[{1, 1}, {1, 255}]");
    CHECK_TEXT(read<vector<item>>(list), "[0]: expected item, got 1");
    // The variant must choose the same alternatives as in earlier releases.
    CHECK_TEXT((read<vector<variant<mesh::kept_term, int>>>(list)), "[integer: 1, integer: 255]");
}

void saved_data_has_no_values_of_elixir()
{
    CHECK(is_refused_when_saved<item>("[]") && is_refused_when_saved<renamed>("[qty: 1]"));
    CHECK(is_refused_when_saved<map<string, int>>("[]") && is_refused_when_saved<set<int>>("%{}"));
    CHECK(is_refused_when_saved<precise>(day(2000, 1, 1)));
    // The conversion does not take the empty list for an `item`: holds<item> is false.
    CHECK_TEXT(read<renamed>("%{count: []}"), "%{count: 0}");
}

void clients_send_json()
{
    mesh::test test;
    test.add<cart>("Cart");
    test.add_capability("shop");
    const auto one = test.get<cart>("shop", "a");
    mesh::test_client ada = test.connect("ada");
    CHECK(ada.request(one, "add", vector{std::pair(mesh::atom("qty"), 2)}).as<int>() == 2);
    CHECK(ada.request(one, "add", vector<int>()).refused);
    CHECK(ada.request(one, "label", map<string, vector<int>>{{"a", {}}}).refused);
}

} // namespace

int main()
{
    keyword_lists_are_structs();
    keyword_lists_are_maps();
    sets_are_read();
    times_are_read();
    only_instants_are_rounded_down();
    elements_of_erlang_strings_are_terms();
    saved_data_has_no_values_of_elixir();
    clients_send_json();
    return failures != 0;
}
