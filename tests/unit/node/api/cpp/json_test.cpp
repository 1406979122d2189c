// Tests of mesh/cpp/json.hpp: documents in the style of outside services, errors, and round trips of random values.
#include <mesh_test.hpp>

#include "support/random.h"
#include "unit/node/api/cpp/check.hpp"

using mesh::from_json, mesh::json_status, mesh::to_json, mesh::try_from_json;
using std::map, std::optional, std::string, std::variant, std::vector;

namespace
{

struct delta {
    string content = "none";
    optional<string> role = "user";
};
MESH_FIELDS(delta, content, role);

enum class finish { stop, length };
MESH_VALUES(finish, stop, length);

struct choice {
    std::uint8_t index = 0;
    struct delta delta;
    optional<finish> finish_reason;
};
MESH_FIELDS(choice, index, delta, finish_reason);

struct chunk {
    vector<choice> choices;
};
MESH_FIELDS(chunk, choices);

struct repository {
    bool is_private = false;
    int likes = 0;
    string full_name;
};
MESH_FIELDS(repository, is_private, likes, full_name);
MESH_SAVED_AS(repository, is_private, private);
MESH_SAVED_AS(repository, likes, +1);
MESH_SAVED_AS(repository, full_name, fullName);

struct keeping {
    optional<repository> known;
    mesh::rest rest;
};
MESH_FIELDS(keeping, known, rest);

struct upgraded {
    int count = 0;
    static void upgrade_fields(mesh::rest &fields)
    {
        fields.rename("qty", "count");
    }
};
MESH_FIELDS(upgraded, count);

struct tree {
    std::int64_t whole = 0;
    std::uint64_t large = 0;
    double real = 0;
    optional<string> text;
    std::chrono::milliseconds wait{};
    variant<std::monostate, string, vector<string>, repository> either;
    map<int, finish> numbered;
    vector<tree> children;
};
MESH_FIELDS(tree, whole, large, real, text, wait, either, numbered, children);

template <class T> string echo(std::string_view json)
{
    try {
        return to_json(from_json<T>(json));
    } catch (const mesh::bad_json &e) {
        CHECK(e.code() == MESH_EBADJSON && string(e.what()).find(e.problem()) == 0);
        return e.problem();
    }
}

void unknown_members_and_nulls_are_skipped()
{
    CHECK_TEXT(echo<chunk>(R"( {"id": "c", "choices": [{"index": 1.0, "logprobs": {"a": [1e99, null]},
                                "delta": {"content": "\u00e9\ud83d\ude00\n", "refusal": null}}], "usage": null} )"),
               R"({"choices":[{"index":1,"delta":{"content":"é😀\n","role":"user"},"finish_reason":null}]})");
    CHECK_TEXT(echo<delta>(R"({"content": null, "role": null})"), R"({"content":"none","role":null})");
    CHECK_TEXT(echo<chunk>("\xef\xbb\xbf{\"choices\": null}\r\n"), R"({"choices":[]})");
    CHECK_TEXT(echo<keeping>(R"({"known": {"x": 1, "private": true, "+1": 2, "fullName": "a/b"}, "y": [null]})"),
               R"({"known":{"private":true,"+1":2,"fullName":"a/b"},"y":[null]})");
    CHECK_TEXT(echo<upgraded>(R"({"qty": 3, "other": 1})"), R"({"count":3})");
    CHECK_TEXT(echo<mesh::kept_term>(R"({"a": [":b", 1.5, null]})"), R"({"a":[":b",1.5,null]})");
}

void numbers_are_exact_or_refused()
{
    CHECK(from_json<std::uint64_t>("18446744073709551615") == UINT64_MAX);
    CHECK(from_json<std::int64_t>("\"-9007199254740993\"") == -9007199254740993);
    CHECK(from_json<int>("1e3") == 1000);
    CHECK(from_json<double>("100000000000000000000000") > 9e22);
    CHECK_TEXT(echo<std::uint8_t>("1.5"), "expected an integer from 0 to 255, got 1.5");
    CHECK(error_of([] { from_json<std::uint64_t>("18446744073709551616"); }) == MESH_EBADJSON);
    CHECK(error_of([] { from_json<float>("1e300"); }) == MESH_EBADJSON);
}

void variants_need_no_tag()
{
    using either = decltype(tree::either);
    CHECK(from_json<either>("null").index() == 0);
    CHECK_TEXT(echo<either>(R"("cus_1")"), R"(["string","cus_1"])");
    CHECK_TEXT(echo<either>(R"(["a", "b"])"), R"(["list",["a","b"]])");
    CHECK_TEXT(echo<either>(R"(["string", "b"])"), R"(["string","b"])");
    CHECK(std::get<repository>(from_json<either>(R"({"id": 1, "+1": 4})")).likes == 4);
    CHECK_TEXT(echo<either>(R"({"private": 1})"), "private: expected true or false, got 1");
    CHECK_TEXT(echo<either>("7"), "expected an alternative, got 7");
}

void errors_name_the_place()
{
    CHECK_TEXT(echo<chunk>(R"({"choices": [{"delta": {"content": 5}}]})"),
               "choices[0].delta.content: expected a string, got 5");
    CHECK_TEXT(echo<choice>(R"({"finish_reason": "new"})"),
               R"(finish_reason: expected one of "stop", "length", got "new")");
    CHECK_TEXT(echo<chunk>("[DONE]"),
               "line 1, column 2: expected a value, got DONE; the only JSON literals are true, false and null");
    CHECK_TEXT(echo<tree>(R"({"numbered": {"1": "stop", "1.0": "stop"}})"),
               "two keys of an object have the same value, or it is too large");
}

void the_status_tells_text_from_a_mismatch()
{
    delta read{"old", "old"};
    mesh_reason why;
    for (const char *text : {"[DONE]", "", "{\"content\": \"a", "{} {}"})
        CHECK(try_from_json(text, read) == json_status::not_json);
    CHECK(try_from_json(string(200, '['), read) == json_status::mismatch);
    CHECK(try_from_json(R"({"content": "a", "role": 1})", read, &why) == json_status::mismatch);
    CHECK_TEXT(why.text, "role: expected a string, got 1");
    CHECK(read.content == "old");
    CHECK(try_from_json(R"({"content": "a"})", read) == json_status::ok && read.content == "a" && read.role == "user");
}

void values_are_written()
{
    CHECK_TEXT(to_json("a\"\x01"), R"("a\"\u0001")");
    CHECK_TEXT(to_json(string("\xff")), R"({"$base64":"/w=="})");
    CHECK_TEXT(to_json(map<string, int>{{"\xff", 1}}), R"({"{\"$base64\":\"/w==\"}":1})");
    CHECK_TEXT(to_json(std::chrono::seconds(2)), "2000");
    CHECK_TEXT(to_json(mesh::value(vector{1, 2})), "[1,2]");
    CHECK_TEXT(to_json(vector<optional<delta>>{delta{"a", {}}, {}}, mesh::json_nulls::omit),
               R"([{"content":"a"},null])");
    CHECK_TEXT(to_json(vector{std::nan(""), HUGE_VAL, -HUGE_VAL}), R"(["nan","infinity","neg_infinity"])");
    CHECK_TEXT(to_json(std::chrono::duration<double>(HUGE_VAL)), R"("infinity")");
    tree deep;
    tree *last = &deep;
    for (int i = 0; i < MESH_JSON_MAX_DEPTH / 2; i++)
        last = &last->children.emplace_back();
    CHECK(error_of([&] { to_json(deep); }) == MESH_ETOOBIG);
    mesh::buffer json;
    CHECK(mesh_jsonf(&json, "%{n: ~i}", 1) == MESH_OK && json.len == 7);
}

string random_text(std::uint64_t *seed)
{
    static const std::string_view pieces[] = {"a", "\"", "\\", "\n", {"\0", 1}, "\x7f", "é", "😀", ":", "$", "string"};
    string text;
    for (std::size_t left = random_below(seed, 5); left > 0; left--)
        text += pieces[random_below(seed, std::size(pieces))];
    return text;
}

tree random_tree(std::uint64_t *seed, std::size_t levels)
{
    tree made;
    made.whole = static_cast<std::int64_t>(random_next(seed)) / (std::int64_t{1} << random_below(seed, 63));
    made.large = random_next(seed);
    made.real = std::ldexp(static_cast<double>(made.whole), static_cast<int>(random_below(seed, 1800)) - 900);
    made.wait = std::chrono::milliseconds(made.whole / 4096);
    if (random_below(seed, 2) == 0)
        made.text = random_text(seed);
    const decltype(made.either) all[] = {
        {}, random_text(seed), vector{random_text(seed), random_text(seed)}, repository{true, 1, random_text(seed)}};
    made.either = all[random_below(seed, std::size(all))];
    for (std::size_t left = random_below(seed, levels + 1); left > 0; left--) {
        made.numbered[static_cast<int>(random_next(seed))] = left % 2 == 0 ? finish::stop : finish::length;
        made.children.push_back(random_tree(seed, levels - 1));
    }
    return made;
}

// Puts an unknown member before the first field of each tree and repository. No random text has these names.
string with_unknown_members(string json)
{
    for (const char *first : {"\"whole\":", "\"private\":"})
        for (std::size_t at = json.size(); at > 0 && (at = json.rfind(first, at - 1)) != string::npos;)
            json.insert(at, R"( "new": {"a": [null, -1e9, "}"]}, )");
    return json;
}

void random_values_survive_a_round_trip()
{
    for (std::uint64_t first = 1, seeds = random_seeds(200); first <= seeds; first++) {
        std::uint64_t seed = first;
        const tree made = random_tree(&seed, 3);
        const mesh::value expected(made);
        for (const string &json : {to_json(made), with_unknown_members(to_json(made, mesh::json_nulls::omit))})
            if (!CHECK(mesh::value(from_json<tree>(json)).view() == expected.view()))
                std::fprintf(stderr, "  seed %llu: %s\n", static_cast<unsigned long long>(first), json.c_str());
    }
}

struct inbox {
    int received = 0;
    int take(const string &json)
    {
        received++;
        return from_json<repository>(json).likes + received;
    }
    int post(const mesh::requester &, const string &json)
    {
        return take(json);
    }
};
MESH_FIELDS(inbox, received);
MESH_METHODS(inbox, take, post);

void an_escaping_exception_undoes_the_step()
{
    mesh::test test;
    test.add<inbox>("Inbox", mesh::durable);
    test.add<inbox>("Plain", mesh::durable(false));
    test.add_capability("c");
    const auto one = test.get<inbox>("c", "Inbox", "one");
    mesh::test_client ada = test.connect("ada");
    CHECK(one.call(&inbox::take, "{}") == 1);
    const mesh::test_reply refusal = ada.request(one, "post", "junk");
    CHECK(refusal.refused && refusal.status == 400);
    CHECK_TEXT(to_json(refusal.value), R"({"reason":"MESH_EBADJSON"})");
    CHECK(error_of([&] { one.call(&inbox::take, "junk"); }) == MESH_ECRASHED);
    CHECK(one.call(&inbox::take, "{}") == 2);
    const auto crashed = test.get<inbox>("c", "Plain", "one").try_call(&inbox::take, "[]");
    CHECK_TEXT(crashed.reason().inspect(), R"({:bad_json, "expected an object, got []"})");
}

} // namespace

int main()
{
    unknown_members_and_nulls_are_skipped();
    numbers_are_exact_or_refused();
    variants_need_no_tag();
    errors_name_the_place();
    the_status_tells_text_from_a_mismatch();
    values_are_written();
    random_values_survive_a_round_trip();
    an_escaping_exception_undoes_the_step();
    return failures != 0;
}
