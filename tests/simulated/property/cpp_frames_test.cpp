// Property test: a typed C++ message means the same whether it is encoded as a frame or as a term. Random values go to
// methods in both forms: locally, across a link, through a move, to other types, and to and from C.
#include <deque>
#include <set>

#include <mesh_test.hpp>

#include "support/rounds.h"
#include "unit/node/api/cpp/check.hpp"

extern "C" mesh_module relay_module;
// This is declared here, because base/term/frame/frame.h is not valid C++.
extern "C" std::uint32_t frame_lookup(mesh_bytes signature);

namespace
{

using namespace std::chrono_literals;

struct item {
    std::string sku;
    std::int32_t qty = 1;
    double price = 0;
};
MESH_FIELDS(item, sku, qty, price);

struct order {
    std::int64_t id = 0;
    bool is_paid = false;
    float weight_in_kilograms = 0;
    std::uint8_t rank = 0;
    std::vector<item> items;
    std::vector<double> samples{1, 2};
    std::int32_t grid[2][3] = {};
    std::array<std::array<std::int16_t[2], 1>, 2> cube = {};
    char names[2][6] = {"first", "other"};
    std::array<char[3], 2> codes = {};
};
MESH_FIELDS(order, id, is_paid, weight_in_kilograms, rank, items, samples, grid, cube, names, codes);

enum class colour { red, nil, blue = 7 };
MESH_VALUES(colour, red, nil, blue);

// A record of the field types that only C++ supports.
struct extras {
    colour shade = colour::red;
    std::optional<item> maybe = item{};
    std::optional<colour> tint;
    std::pair<std::int8_t, std::uint64_t> ends;
    std::array<std::int16_t, 3> triple{};
    std::deque<bool> bits;
    std::map<std::string, int> stock;
    std::chrono::milliseconds wait{};
    std::chrono::system_clock::time_point at;
    int cache = 5;
};
MESH_FIELDS(extras, shade, maybe, tint, ends, triple, bits, stock, wait, at);
MESH_SAVED_AS(extras, shade, hue);
MESH_UNSAVED(extras, cache);

// ---- Random values ----

std::uint64_t state;

std::uint64_t next()
{
    std::uint64_t z = state += 0x9e3779b97f4a7c15u;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

template <class T> T any_integer()
{
    const std::uint64_t shift = next() % 64, magnitude = next() >> shift;
    return static_cast<T>(next() % 2 != 0 ? magnitude : ~magnitude);
}

double any_double()
{
    const double special[] = {0.0, -0.0, HUGE_VAL, -HUGE_VAL, std::nan("")};
    return next() % 4 == 0 ? special[next() % 5] : any_integer<std::int32_t>() / 7.0;
}

std::string any_text()
{
    std::string text(next() % 8 == 0 ? next() % 300 : next() % 5, 'x');
    if (!text.empty() && next() % 8 == 0)
        text[0] = next() % 2 != 0 ? '\0' : '\xff';
    return text;
}

item any_item()
{
    return {any_text(), any_integer<std::int32_t>(), any_double()};
}

order any_order()
{
    order made{any_integer<std::int64_t>(),      next() % 2 != 0,
               static_cast<float>(any_double()), any_integer<std::uint8_t>(),
               std::vector<item>(next() % 4),    std::vector<double>(next() % 20)};
    std::generate(made.items.begin(), made.items.end(), any_item);
    std::generate(made.samples.begin(), made.samples.end(), any_double);
    for (std::size_t i = 0; i < 2; i++) {
        std::generate_n(made.grid[i], 3, any_integer<std::int32_t>);
        std::generate_n(made.cube[i][0], 2, any_integer<std::int16_t>);
        made.names[i][next() % 6] = '\0';
        std::fill_n(made.codes[i], next() % 3, 'c');
    }
    return made;
}

extras any_extras()
{
    const colour colours[] = {colour::red, colour::nil, colour::blue};
    extras made;
    made.shade = colours[next() % 3];
    made.maybe = next() % 2 != 0 ? std::optional(any_item()) : std::nullopt;
    made.tint = next() % 4 != 0 ? std::optional(colours[next() % 3]) : std::nullopt;
    made.ends = {any_integer<std::int8_t>(), any_integer<std::uint64_t>()};
    std::generate(made.triple.begin(), made.triple.end(), any_integer<std::int16_t>);
    for (std::uint64_t n = next() % 4; n > 0; n--) {
        made.bits.push_back(next() % 2 != 0);
        made.stock[any_text()] = static_cast<int>(n);
    }
    made.wait = std::chrono::milliseconds(any_integer<std::int64_t>());
    made.at += std::chrono::system_clock::duration(any_integer<std::int64_t>());
    made.cache = 6;
    return made;
}

// ---- The actors ----

// Unlike inspect, the encoding keeps the order of keys, and tells an inner nil from an outer one.
template <class T> std::string encoding_of(const T &what)
{
    return std::string(mesh::value(what).content());
}

std::vector<std::string> noted;

struct mirror {
    order echo(order given)
    {
        if (given.rank == 0)
            mesh::refuse(given.id);
        return given;
    }
    void later(mesh::deferred<extras> &reply, const extras &given)
    {
        CHECK(given.cache == 5);
        reply.reply(given);
    }
    std::string_view narrow(std::int8_t, std::optional<std::uint16_t>, std::string_view text) const
    {
        return text;
    }
    colour paint(int code)
    {
        return static_cast<colour>(code);
    }
    std::pair<std::set<int>, int> distinct(std::set<int> given)
    {
        return {given, 0};
    }
    void note(const order &given)
    {
        noted.push_back(encoding_of(given));
    }
    void prepare(mesh::process &self, const order &given)
    {
        self.subscribe("orders");
        self.send_after(1min, &mirror::note, given);
    }
};
MESH_FIELDS(mirror);
MESH_METHODS(mirror, echo, later, narrow, paint, distinct, note, prepare);

// A class whose methods have the names of mirror's, but other types. Its `distinct` has the same frame signature.
struct stranger {
    item echo(item);
    std::pair<std::multiset<int>, int> distinct(std::multiset<int> given)
    {
        given.insert(given.begin(), 0);
        return {given, 0};
    }
};
MESH_METHODS(stranger, echo, distinct);

item stranger::echo(item given)
{
    return given;
}

mesh::node_ref start(const char *name, std::uint32_t max_message = 0)
{
    mesh::node_options options = quiet(0);
    mesh_node *started = nullptr;
    options.name = name;
    options.max_message = max_message;
    mesh::check(mesh_node_start(&options, &started));
    mesh_test_join(started);
    const mesh::node_ref node(started);
    node.add<mirror>("Mirror");
    node.add(relay_module);
    node.add_capability("c");
    mesh_test_advance(8000);
    return node;
}

// ---- Properties ----

template <class R> std::string outcome_of(const mesh::result<R> &got)
{
    return got ? encoding_of(got.value()) : mesh_error_name(got.number()) + got.reason().inspect();
}

// Makes a typed call, and the same call with an encoded term. Checks that their outcomes are equal, and returns that.
template <class T, class M, class... A>
std::string call_in_both_forms(mesh::node_ref node, const mesh::address &to, const char *name, M method,
                               const A &...args)
{
    const mesh::value term = std::tuple(mesh::atom(name), args...);
    CHECK(mesh::message_for(method, args...).view() == term.view());
    CHECK(mesh::value(mesh::message_for(method, args...)).content() == term.content());
    const auto typed = node.get<T>(to.capability, to.module, to.id).try_call(method, args...);
    const mesh::answer untyped = node.try_call(to, term);
    const mesh::answer by_message = node.try_call(to, mesh::message_for(method, args...));
    CHECK(by_message.number() == untyped.number() && by_message.view() == untyped.view());
    CHECK(outcome_of(typed) == outcome_of(decltype(typed)(untyped.number(), untyped.raw())));
    return outcome_of(typed);
}

bool begins_with(const std::string &text, const char *beginning)
{
    return text.rfind(beginning, 0) == 0;
}

void calls_agree(mesh::node_ref node, bool has_room)
{
    const std::string id = std::to_string(next() % 16);
    const mesh::address to = {"c", "Mirror", id}, to_c = {"c", "Relay", id};
    const order sent = any_order();
    const bool has_nul = std::any_of(sent.items.begin(), sent.items.end(),
                                     [](const item &each) { return each.sku.find('\0') != std::string::npos; });
    const std::string echoed = call_in_both_forms<mirror>(node, to, "echo", &mirror::echo, sent);
    const std::string relayed = call_in_both_forms<mirror>(node, to_c, "echo", &mirror::echo, sent);
    const extras more = any_extras();
    const std::string deferred = call_in_both_forms<mirror>(node, to, "later", &mirror::later, more);
    const auto small = static_cast<std::int64_t>(next() % 300) - 150, medium = small * 600;
    const std::string text = any_text();
    const std::string narrowed = call_in_both_forms<mirror>(node, to, "narrow", &mirror::narrow, small, medium, text);
    if (!has_room)
        return;
    CHECK(echoed == (sent.rank != 0 ? encoding_of(sent) : "MESH_EINVAL" + std::to_string(sent.id)));
    CHECK(has_nul ? begins_with(relayed, "MESH_EINVAL{:bad_argument, :echo") : sent.rank == 0 || relayed == echoed);
    CHECK(deferred == encoding_of(more));
    CHECK(small >= 0 && medium <= UINT16_MAX ? narrowed == encoding_of(text)
                                             : begins_with(narrowed, "MESH_EINVAL{:bad_argument, :narrow"));
}

void other_types_get_the_errors_of_terms(mesh::node_ref node)
{
    const mesh::address to = {"c", "Mirror", "x"};
    CHECK_TEXT(call_in_both_forms<stranger>(node, to, "echo", &stranger::echo, item{}),
               R"(MESH_EINVAL{:bad_argument, :echo, "argument 1: unknown field :sku"})");
    CHECK_TEXT(call_in_both_forms<stranger>(node, to, "distinct", &stranger::distinct, std::multiset{1, 1}),
               R"(MESH_EINVAL{:bad_argument, :distinct, "argument 1[1]: duplicate element"})");
    CHECK_TEXT(call_in_both_forms<mirror>(node, to, "paint", &mirror::paint, 3),
               R"(MESH_ECRASHED{:bad_result, "MESH_EINVAL"})");
    node.add<stranger>("Stranger");
    CHECK_TEXT(call_in_both_forms<mirror>(node, {"c", "Stranger", "x"}, "distinct", &mirror::distinct, std::set{0}),
               "MESH_ENOMATCH{[0, 0], 0}");
    extras unlisted;
    unlisted.shade = static_cast<colour>(3);
    CHECK(error_of([&] { node.get<mirror>("c", "x").cast(&mirror::later, unlisted); }) == MESH_EINVAL);
    order huge;
    huge.samples.resize(MESH_TERM_MAX_ELEMENTS);
    CHECK(node.get<mirror>("c", "x").try_call(&mirror::echo, huge).number() == MESH_ETOOBIG);
    CHECK(node.try_cast(to, mesh::message_for(&mirror::echo, huge)) == MESH_ETOOBIG);
}

// Every way to send a typed message delivers it. The timer and the last cast are pending while their process moves.
void every_way_delivers(mesh::node_ref leaving, mesh::node_ref staying)
{
    order sent = any_order();
    if (next() % 2 != 0) // Large messages share the sender's memory, which it releases before they arrive.
        sent.samples.resize(1000 + next() % 5000, any_double());
    const mesh::actor<mirror> to = staying.get<mirror>("c", std::to_string(next()));
    const mesh::answer started = staying.call(to.address(), mesh::message_for(&mirror::prepare, sent));
    mesh_test_advance(1000);
    noted.clear();
    to.call_async(&mirror::note, sent).get();
    to.call_then([](mesh::result<order> got) { noted.push_back(encoding_of(got.value())); }, &mirror::echo,
                 order{1, true, 2, 3, {}, {}});
    mesh_test_settle();
    CHECK(noted.back() == encoding_of(order{1, true, 2, 3, {}, {}}));
    noted.pop_back();
    to.cast_wait(&mirror::note, sent);
    staying.send(started.pid(), mesh::message_for(&mirror::note, sent));
    leaving.publish("orders", mesh::message_for(&mirror::note, sent));
    mesh_test_settle();
    to.cast(&mirror::note, sent);
    mesh::check(mesh_node_stop(leaving.get()));
    mesh_test_advance(70000);
    CHECK(noted == std::vector(6, encoding_of(sent)));
}

// ---- Which messages are frames ----

std::vector<std::string> seen;

int spy(mesh_process *, void *, mesh_from from, mesh_term message)
{
    seen.emplace_back(reinterpret_cast<const char *>(message.data), message.len);
    return mesh_from_drop(from);
}

// A frame's first byte is lower than that of any term. A program's own handler gets no frames, unless the test sets
// MESH_MODULE_FRAMES_.
void c_and_cpp_send_the_same_frame(bool takes_frames)
{
    mesh_test_begin(1);
    mesh::node node(quiet(0));
    mesh_module module = mesh::typed_module<mirror>("Mirror");
    module.handle_call = spy;
    module.traits |= takes_frames ? unsigned{MESH_MODULE_FRAMES_} : 0;
    node.add(module);
    node.add(relay_module);
    node.add_capability("c");
    seen.clear();
    const order sent = {1, true, 2, 3, {{"tea", 4, 5}}, {6, 7}};
    (void)node.get<mirror>("c", "x").try_call(&mirror::echo, sent);
    (void)node.get<mirror>("c", "Relay", "x").try_call(&mirror::echo, sent);
    CHECK(seen.size() == 2 && seen[0] == seen[1] && (seen[0][0] < 4) == takes_frames);
    mesh_test_end();
}

// An actor whose method is never called from this program.
struct recluse {
    double halve(double given)
    {
        return given / 2;
    }
};
MESH_METHODS(recluse, halve);

// A node can accept a peer's frames only for signatures that it knows, so adding a module must register them.
void a_node_that_only_serves_has_the_types()
{
    mesh_test_begin(1);
    mesh::node node(quiet(0));
    node.add<recluse>("Recluse");
    CHECK(frame_lookup(mesh_str("'halve'(d)d")) != 0);
    mesh_test_end();
}

// ---- The result of message_for ----

mesh::term view_of(const mesh::value &given)
{
    return given.view();
}

void a_message_is_used_like_a_value()
{
    mesh_test_begin(1);
    const mesh::node_ref node = start("a@test");
    const auto painted = [&](const auto &message) { return node.call({"c", "Mirror", "x"}, message).view().inspect(); };
    const mesh::value expected = std::tuple(mesh::atom("paint"), 7);
    const auto constant = mesh::message_for(&mirror::paint, 7);
    const mesh::value &extended = mesh::message_for(&mirror::paint, 7);
    const mesh::buffer &base = constant;
    CHECK(constant.content() == expected.content() && extended.content() == expected.content());
    CHECK(view_of(constant).data == constant.view().data && base.data == mesh_buf_term(&constant).data);
    CHECK_TEXT(painted(constant), ":blue");

    auto message = mesh::message_for(&mirror::paint, 7);
    CHECK(mesh_build(&message, "{:paint, 0}") == MESH_OK);
    CHECK_TEXT(painted(message), ":red");
    message = mesh::message_for(&mirror::paint, 7);
    CHECK_TEXT(painted(message), ":blue");
    CHECK(message.assign(std::tuple(mesh::atom("paint"), 1)) == MESH_OK);
    CHECK_TEXT(painted(message), "nil");
    message = mesh::value(std::tuple(mesh::atom("paint"), 0));
    CHECK_TEXT(painted(message), ":red");
    mesh::value &alias = message;
    alias = mesh::message_for(&mirror::paint, 7);
    std::vector<mesh::value> values;
    values.push_back(std::move(message));
    values.emplace_back(values.empty() ? mesh::value() : mesh::message_for(&mirror::paint, 7));
    CHECK(values[0].content() == expected.content() && values[1].content() == expected.content());
    mesh_test_end();
}

void run(std::uint64_t seed)
{
    mesh_test_begin(state = seed);
    const std::uint32_t max_message = seed % 3 == 0 ? static_cast<std::uint32_t>(200 + next() % 200) : 0;
    const mesh::node_ref a = start("a@test", max_message);
    for (int i = 0; i < 10; i++)
        calls_agree(a, max_message == 0);
    if (seed == 1)
        other_types_get_the_errors_of_terms(a);
    if (max_message == 0) {
        const mesh::node_ref b = start("b@test");
        for (int i = 0; i < 10; i++)
            calls_agree(b, true);
        every_way_delivers(a, b);
    }
    mesh_test_end();
    if (failures != 0)
        std::fprintf(stderr, "  seed %d\n", static_cast<int>(seed));
}

} // namespace

int main()
{
    c_and_cpp_send_the_same_frame(true);
    c_and_cpp_send_the_same_frame(false);
    a_node_that_only_serves_has_the_types();
    a_message_is_used_like_a_value();
    for (int seed = 1; seed <= rounds_of(9, 2000) && failures == 0; seed++)
        run(static_cast<std::uint64_t>(seed));
    return failures != 0;
}
