// Fetches in C++: the request, the methods that receive the results, undone steps and reloads.
#include <mesh_test.hpp>

extern "C" {
#include "support/check.h"
#include "support/logged.h"

// This declaration is copied from node/admin/functions.h, which is not valid C++.
int functions_call_standalone(mesh_node *node, const char *function, mesh_term args, mesh_buf *result);
}

using namespace std::chrono_literals;
namespace http = mesh::http;

namespace
{

struct tick {
    int n = 0;
    std::optional<std::string> note;
};
MESH_FIELDS(tick, n, note);

bool is_broken; // whether the method `fetched` throws

template <int Version> struct reader {
    std::string seen;

    void whole(mesh::process &self, const std::string &url)
    {
        self.fetch("a", http::put("api", url).json(tick{7, {}}).header("X-A", "1").attempts(2, 10s).timeout(1s),
                   &reader::fetched, url, 42);
    }
    void stream(mesh::process &self, const std::string &kind)
    {
        const http::outgoing request = http::get("api", "/ticks").replace();
        if (kind == "json")
            self.fetch("a", request, &reader::ended, mesh::on_start(&reader::note, "start"),
                       mesh::on_event(&reader::json, "j"));
        else if (kind == "event")
            self.fetch("a", request, &reader::ended, mesh::on_event(&reader::event));
        else if (kind == "line")
            self.fetch("a", request, &reader::ended, mesh::on_line(&reader::text));
        else if (kind == "both")
            self.fetch("a", request, &reader::ended, mesh::on_event(&reader::event), mesh::on_line(&reader::text));
        else
            self.fetch("a", request, &reader::ended, mesh::on_chunk(&reader::text));
    }
    void hook(mesh::process &self)
    {
        self.fetch("a", http::post("api", "/hook").json(7), &reader::ended, mesh::on_attempt(&reader::sign, "v"));
    }
    void sign(http::attempt &next, const std::string &prefix) const
    {
        next.header("x-key", next.key)
            .header("x-signature", prefix + std::to_string(Version) + " " + std::to_string(next.number) + next.method +
                                       next.url + next.body);
    }
    // This method has the same name and arity as the library's own message for the outcome of a fetch.
    void fetched(const http::response &r, const std::string &url, int number)
    {
        if (is_broken)
            throw std::runtime_error("broken");
        note(url + " " + std::to_string(number) + " " + r.error + std::string(r.header("X-B")) +
             (r.ok() ? std::to_string(r.json<tick>().n) : ""));
    }
    void ended(const http::response &r)
    {
        note(std::to_string(r.status) + (r.complete() ? "" : " " + r.detail));
    }
    void json(const tick &t, const std::string &label)
    {
        if (t.n < 0)
            mesh::refuse(422, "negative");
        note(label + std::to_string(t.n * Version));
    }
    void event(const http::event &e)
    {
        note(e.name + "/" + e.id + "/" + e.data);
    }
    void text(std::string_view data)
    {
        note(std::string(data));
    }
    void note(const std::string &more)
    {
        seen += more + ";";
    }
    std::string take()
    {
        return std::exchange(seen, "");
    }

    void join(const mesh::client &)
    {
    }
    // Cancels the fetch, starts another, and then fails over the client's value.
    void redirect(mesh::process &self, const mesh::client &, const std::string &path)
    {
        self.cancel_fetch(std::string("a"));
        self.fetch(std::string("b"), http::get("api", "/b"), &reader::ended);
        self.fetch("c", http::get("api", path), &reader::ended);
    }
    void again(mesh::process &self, const mesh::client &)
    {
        whole(self, "/again");
    }
};
using first = reader<1>;
using second = reader<10>;
MESH_FIELDS(first, seen);
MESH_METHODS(first, whole, stream, hook, sign, fetched, ended, json, event, text, note, take, join, redirect, again);
MESH_FIELDS(second, seen);
MESH_METHODS(second, whole, stream, hook, sign, fetched, ended, json, event, text, note, take, join, redirect, again);

// A version that lacks the method `json`.
struct deaf {
    std::string seen;

    void ended(const http::response &)
    {
    }
    void note(const std::string &)
    {
    }
};
MESH_FIELDS(deaf, seen);
MESH_METHODS(deaf, ended, note);

// A version whose Span is seconds would read the 3000 that a version with milliseconds has saved as 3 seconds.
template <class Span> struct timed {
    std::int64_t sum = 0;

    void stream(mesh::process &self, bool at_start)
    {
        const http::outgoing request = http::get("api", "/");
        if (at_start)
            self.fetch("a", request, &timed::ended, mesh::on_start(&timed::add, Span(3000)),
                       mesh::on_line(&timed::ignore));
        else
            self.fetch("a", request, &timed::ended, mesh::on_line(&timed::line, Span(3000)));
    }
    void add(Span span)
    {
        sum += std::chrono::seconds(span).count();
    }
    void line(const std::string &, Span span)
    {
        add(span);
    }
    void ignore(const std::string &)
    {
    }
    void ended(const http::response &)
    {
    }
    std::int64_t read() const
    {
        return sum;
    }
};
using in_numbers = timed<std::int64_t>;
using in_seconds = timed<std::chrono::seconds>;
MESH_FIELDS(in_numbers, sum);
MESH_METHODS(in_numbers, stream, add, line, ignore, ended, read);
MESH_FIELDS(in_seconds, sum);
MESH_METHODS(in_seconds, stream, add, line, ignore, ended, read);

struct untyped {
    int status = 0;

    int handle_call(mesh::process &self, mesh::term)
    {
        if (status == 0)
            self.fetch("a", http::del("https://other.test/x"), mesh::atom("tag"));
        return status;
    }
    void handle_info(mesh::process &, mesh::term info)
    {
        assert_int_equal(mesh_match(info, "{:fetched, \"a\", %{status: ~i}, :tag}", &status), MESH_OK);
    }
};

mesh::test_options options()
{
    mesh::test_options made;
    made.node.reloadable = true;
    made.node.log = logged_sink;
    logged_clear();
    return made;
}

mesh::actor<first> prepare(mesh::test &test, bool is_durable)
{
    test.add_service("api", "https://api.test");
    test.add<first>("Reader", [=](mesh_module &module) {
        module.durable = is_durable;
        module.reminder_attempts = 2;
    });
    test.add_capability("c");
    return test.get<first>("c", "ada");
}

TEST(an_outcome_invokes_its_method_with_the_further_arguments)
{
    for (const bool is_durable : {false, true}) {
        mesh::test test(options());
        const auto ada = prepare(test, is_durable);
        ada.call(&first::whole, "/x?y=1");
        const mesh::test_fetch request = test.next_fetch();
        assert_true(request.method() == "PUT" && request.url() == "https://api.test/x?y=1");
        assert_true(request.body() == R"({"n":7})" && request.header("content-type") == "application/json");
        assert_true(request.header("x-a") == "1");
        request.respond(200, R"({"n": 8, "other": 1})", {{"X-B", "b"}});
        assert_string_equal(ada.call(&first::take).c_str(), "/x?y=1 42 b8;");
        ada.call(&first::whole, "/slow");
        test.advance(5s);
        assert_true(test.next_fetch() && !test.next_fetch() && test.next_fetch(6s));
        test.advance(1s);
        assert_string_equal(ada.call(&first::take).c_str(), "/slow 42 timeout;");
    }
}

TEST(an_event_has_the_form_of_its_parameter)
{
    const std::pair<const char *, const char *> cases[] = {
        {"json", "start;j1;j2;200;"},
        {"event", "message//{\"n\":1};e/4/{\"n\":2};message/4/[DONE];200;"},
        {"line", "data: {\"n\":1};event: e;id: 4;data: {\"n\":2};data: [DONE];200;"}};
    for (const auto &[kind, expected] : cases) {
        mesh::test test(options());
        const auto ada = prepare(test, true);
        ada.call(&first::stream, kind);
        test.next_fetch().respond(200, "data: {\"n\":1}\n\nevent: e\nid: 4\ndata: {\"n\":2}\n\ndata: [DONE]\n\n");
        assert_string_equal(ada.call(&first::take).c_str(), expected);
        assert_int_equal(logged_count("WARN *"), 0);
    }
}

TEST(an_event_that_does_not_fit_is_logged_and_skipped)
{
    mesh::test test(options());
    const auto ada = prepare(test, true);
    ada.call(&first::stream, "json");
    test.next_fetch().respond(200, "data: {\"n\":\"one\"}\n\ndata: ping\n\ndata: {\"n\":2}\n\n");
    assert_string_equal(ada.call(&first::take).c_str(), "start;j2;200 an event was skipped;");
    assert_logged("WARN typed actor refused a message *:json*n: expected*");
    assert_int_equal(logged_count("WARN typed actor refused a message *"), 1);
}

TEST(a_stream_says_whether_it_is_complete)
{
    const std::string one = "data: {\"n\":1}\n\n", error = "event: error\ndata: {\"n\":0}\n\n";
    const std::pair<std::string, const char *> cases[] = {
        {one + error, "start;j1;j0;200 the last event is an error;"},
        {one + error + "data:\n\ndata: [DONE]\n\n", "start;j1;j0;200 the last event is an error;"},
        {error + one, "start;j0;j1;200;"},
        {"data: {\"n\":-1}\n\n" + one, "start;j1;200 an event was skipped;"}};
    for (const bool is_durable : {false, true}) {
        mesh::test test(options());
        const auto ada = prepare(test, is_durable);
        for (const auto &[body, expected] : cases) {
            ada.call(&first::stream, "json");
            test.next_fetch().respond(200, body);
            assert_string_equal(ada.call(&first::take).c_str(), expected);
        }
    }
}

TEST(a_retry_of_a_stream_forgets_a_skipped_event)
{
    mesh::test test(options());
    const auto ada = prepare(test, true);
    ada.call(&first::stream, "json");
    const mesh::test_fetch request = test.next_fetch();
    request.event("ping");
    request.end(MESH_TEST_CUT);
    test.next_fetch(2s).respond(200, "data: {\"n\":1}\n\n");
    assert_string_equal(ada.call(&first::take).c_str(), "start;start;j1;200;");
}

TEST(a_second_method_for_events_is_refused)
{
    mesh::test test(options());
    prepare(test, true);
    assert_string_equal(mesh_test_call(test.node_ref::get(), "c", "Reader", "ada", "{:stream, \"both\"}"),
                        "MESH_ECRASHED");
    assert_logged("WARN message failed * reason=*MESH_EINVAL*");
    assert_true(!test.next_fetch());
}

TEST(a_reload_leaves_a_stream_open)
{
    for (const bool is_durable : {false, true}) {
        mesh::test test(options());
        const auto ada = prepare(test, is_durable);
        ada.call(&first::stream, "json");
        const mesh::test_fetch request = test.next_fetch();
        request.event(R"({"n":1})");
        test.replace<second>("Reader", [=](mesh_module &module) { module.durable = is_durable; });
        request.event(R"({"n":2})");
        request.end();
        assert_string_equal(ada.call(&first::take).c_str(), "start;j1;j20;200;");
    }
}

TEST(each_attempt_invokes_its_method_in_the_current_version)
{
    mesh::test test(options());
    const auto durable = [](mesh_module &module) { module.durable = true; };
    prepare(test, true).call(&first::hook);
    const mesh::test_fetch request = test.next_fetch();
    assert_true(request.header("x-signature") == "v1 1POST/hook7");
    assert_true(request.header("x-key") == request.header("idempotency-key"));
    test.replace<second>("Reader", durable);
    request.respond(503);
    test.next_fetch(2s).respond(503);
    assert_true(test.next_fetch(3s).header("x-signature") == "v10 3POST/hook7");

    const mesh_module next = mesh::typed_module<deaf>("Reader", durable);
    const mesh_module *const list[] = {&next};
    mesh_reload_options strict = {};
    strict.size = sizeof strict;
    strict.strict = true;
    mesh_reason why;
    assert_int_equal(mesh_replace_modules_with(test.server(0).get(), list, 1, &strict, &why), MESH_ENOMATCH);
    assert_non_null(std::strstr(why.text, "methods.sign"));
}

TEST(a_request_is_not_sent_without_its_method)
{
    mesh::test test(options());
    prepare(test, true).call(&first::hook);
    test.next_fetch().respond(503);
    test.restart(0, [](mesh::node_ref server) {
        server.add<deaf>("Reader", mesh::durable);
        server.add_capability("c");
    });
    assert_true(!test.next_fetch(1min));
    test.restart(0, [](mesh::node_ref server) {
        server.add<first>("Reader", mesh::durable);
        server.add_capability("c");
    });
    assert_true(test.next_fetch(5min).header("x-signature") == "v1 2POST/hook7");
}

TEST(a_strict_reload_keeps_the_method_of_a_saved_stream)
{
    mesh::test test(options());
    const auto durable = [](mesh_module &module) { module.durable = true; };
    prepare(test, true).call(&first::stream, "json");
    const mesh::test_fetch request = test.next_fetch();
    const mesh_module next = mesh::typed_module<deaf>("Reader", durable);
    const mesh_module *const list[] = {&next};
    mesh_reload_options strict = {};
    strict.size = sizeof strict;
    strict.strict = true;
    mesh_reason why;
    assert_int_equal(mesh_replace_modules_with(test.server(0).get(), list, 1, &strict, &why), MESH_ENOMATCH);
    assert_non_null(std::strstr(why.text, "methods.json"));
    request.respond(200);
    test.advance(1s);
    assert_int_equal(mesh_replace_modules_with(test.server(0).get(), list, 1, &strict, &why), MESH_OK);
}

// Returns whether the class can read a message, given in the form in which `mesh check` passes those of a saved fetch.
bool is_readable(const std::string &message)
{
    mesh::buffer parsed;
    assert_int_equal(mesh_parse(message.data(), message.size(), &parsed, nullptr), MESH_OK);
    try {
        mesh::detail::dispatch_table<first, false>::value.try_message(parsed.view(), false);
        return true;
    } catch (const mesh::unreadable &) {
        return false;
    }
}

TEST(a_check_reads_the_arguments_beside_a_result)
{
    assert_true(is_readable(R"({:fetched, nil, "/x", 42})") && !is_readable(R"({:fetched, nil, "/x", "y"})"));
    assert_true(is_readable(R"({:sign, nil, "v"})") && !is_readable("{:sign, nil, 5}"));
    for (const std::string method : {R"({:json, nil, "j"})", "{:event, nil}", "{:text, nil}"})
        assert_true(is_readable("{:fetch_event, nil, nil, " + method + "}") && !is_readable(method));
    assert_true(!is_readable("{:fetch_event, nil, nil, {:json, nil, 5}}"));
    assert_true(!is_readable("{:fetch_event, nil, nil, {:removed, nil}}"));
}

TEST(a_stream_waits_for_a_build_that_reads_its_arguments)
{
    for (const bool at_start : {false, true}) {
        mesh::test test(options());
        test.add_service("api", "https://api.test");
        test.add<in_numbers>("Timed", mesh::durable);
        test.add_capability("c");
        test.get<in_numbers>("c", "ada").call(&in_numbers::stream, at_start);
        test.next_fetch().respond(503);
        test.restart(0, [](mesh::node_ref server) {
            server.add<in_seconds>("Timed", mesh::durable);
            server.add_capability("c");
        });
        assert_true(!test.next_fetch(10s));
        assert_logged("WARN cannot send a saved fetch; it waits*methods.*");
        test.restart();
        test.next_fetch(1min).respond(200, "x\n");
        assert_int_equal(test.get<in_numbers>("c", "ada").call(&in_numbers::read), at_start ? 6000 : 3000);
    }
}

TEST(a_dead_outcome_reaches_its_method_again)
{
    mesh::test test(options());
    const auto ada = prepare(test, true);
    ada.call(&first::whole, "/x");
    is_broken = true;
    test.next_fetch().respond(200, R"({"n":5})");
    test.advance(1min);
    assert_logged("ERROR message given up*");
    is_broken = false;
    mesh::buffer args, reply;
    mesh::term ref;
    mesh_build(&args, "[%{capability: nil, module: nil, id: nil, kind: :dead, in_transit: false}, nil]");
    assert_int_equal(functions_call_standalone(test.server(0).get(), "letters", args.view(), &reply), MESH_OK);
    assert_int_equal(mesh_match(reply.view(), "{:ok, %{letters: [%{ref: ~t}]}}", &ref), MESH_OK);
    mesh::buffer edit, outcomes;
    mesh_build(&edit, "[\"c\", \"Reader\", \"ada\", {:retry, [~t]}, false, 5000]", ref);
    assert_int_equal(functions_call_standalone(test.server(0).get(), "edit", edit.view(), &outcomes), MESH_OK);
    test.advance(1s);
    assert_string_equal(ada.call(&first::take).c_str(), "/x 42 5;");
    assert_true(!test.next_fetch());
}

TEST(an_undone_step_neither_sends_nor_cancels)
{
    mesh::test test(options());
    const auto ada = prepare(test, true);
    mesh::test_client tab = test.connect("ada");
    ada.call(&first::stream, "chunk");
    assert_true(static_cast<bool>(tab.join(ada)));
    const mesh::test_fetch request = test.next_fetch();
    assert_int_equal(tab.push("redirect", "/../x").status, 400);
    assert_int_equal(tab.push("again").status, 409);
    test.advance(10s);
    assert_true(!test.next_fetch());
    request.respond(200, "still here");
    assert_string_equal(ada.call(&first::take).c_str(), "still here;200;");
}

// The cancel gives the fetch's claim back, but is then undone. The fetch's next claim has the same key and number.
TEST(an_undone_cancel_of_an_unsent_request_keeps_its_claim)
{
    mesh::test test(options());
    mesh_service_options narrow = {};
    narrow.size = sizeof narrow;
    narrow.url = "https://api.test";
    narrow.max_transfers = 1;
    assert_int_equal(mesh_add_service(test.server(0).get(), "api", &narrow, nullptr), MESH_OK);
    test.add<first>("Reader", mesh::durable);
    test.add_capability("c");
    const auto ada = test.get<first>("c", "ada");
    test.get<first>("c", "bob").call(&first::stream, "line");
    const mesh::test_fetch other = test.next_fetch();
    ada.call(&first::whole, "/pay");
    mesh::test_client tab = test.connect("ada");
    assert_true(static_cast<bool>(tab.join(ada)));
    assert_int_equal(tab.push("redirect", "/../x").status, 400);
    other.respond(200);
    test.next_fetch().respond(200, R"({"n": 1})");
    assert_string_equal(ada.call(&first::take).c_str(), "/pay 42 1;");
    assert_true(!test.next_fetch(1min));
}

TEST(a_refused_fetch_of_any_caller_leaves_the_open_one_alone)
{
    mesh::test test(options());
    const auto ada = prepare(test, true);
    ada.call(&first::whole, "/pay");
    const mesh::test_fetch request = test.next_fetch();
    assert_true(!ada.try_call(&first::whole, "/pay") && !ada.try_call(&first::whole, "no path"));
    request.respond(200, R"({"n": 1})");
    assert_string_equal(ada.call(&first::take).c_str(), "/pay 42 1;");
}

TEST(an_event_without_its_method_fails_only_itself)
{
    mesh::test test(options());
    prepare(test, false).call(&first::stream, "json");
    const mesh::test_fetch request = test.next_fetch();
    test.replace<deaf>("Reader", mesh::durable(false));
    request.event(R"({"n":1})");
    assert_logged("WARN message failed *{:unknown_method, :json}*");
    assert_true(request.is_open());
}

TEST(a_nul_is_refused)
{
    mesh::test test(options());
    assert_true(!prepare(test, false).try_call(&first::whole, std::string("/a\0/b", 5)));
    assert_logged("WARN message failed *MESH_EBADURL*");
    assert_true(!test.next_fetch());
}

TEST(an_untyped_class_gets_the_message)
{
    mesh::test test(options());
    test.add(mesh::module<untyped>("Untyped"));
    test.add_capability("c");
    assert_string_equal(mesh_test_call(test.node_ref::get(), "c", "Untyped", "u", "nil"), "0");
    const mesh::test_fetch request = test.next_fetch();
    assert_true(request.method() == "DELETE");
    request.respond(204);
    assert_string_equal(mesh_test_call(test.node_ref::get(), "c", "Untyped", "u", "nil"), "204");
}

} // namespace
