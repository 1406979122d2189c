// Tests of the hooks of typed classes, between a server and a gateway on another node.
#include <map>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

struct till {
    int count = 0;

    int seen() const
    {
        return count;
    }
    void hook(const mesh::requester &, const mesh::kept_term &)
    {
        count += 100;
    }
    mesh::http::reply paid(const mesh::http::request &r)
    {
        count++;
        const std::string_view signature = r.header("Signature");
        if (!mesh::hmac_matches("key", signature, {mesh::http::item(signature, "t").value_or(""), ".", r.body}))
            return {401, "bad signature"};
        if (r.query == "refuse")
            mesh::refuse(409, "no");
        return {201, r.method + r.path + r.route + r.body, mesh::http::headers(r.headers).set("Signature", "-")};
    }
};
MESH_FIELDS(till, count);
MESH_METHODS(till, seen, hook, paid);

struct slow {
    mesh::deferred<mesh::http::reply> waiting;

    void take(mesh::process &self, mesh::deferred<mesh::http::reply> &reply, const mesh::http::request &r)
    {
        waiting = std::move(reply);
        self.send_after(20ms, &slow::finish, r.body.empty());
    }
    void finish(bool refuses)
    {
        if (refuses)
            waiting.refuse(422, "empty");
        else
            waiting.reply({202, "later"});
    }
};
MESH_METHODS(slow, take, finish);
MESH_UNSAVED(slow, waiting);

int other_calls;

struct closed {
    int calls = 0;

    void hook(const mesh::kept_term &)
    {
        other_calls += ++calls;
    }
    mesh::value handle_call(mesh::process &, mesh::term)
    {
        return other_calls += ++calls;
    }
};
MESH_METHODS(closed, hook);
MESH_UNSAVED(closed, calls);

mesh::http::request signed_with(std::string_view key, const std::string &body)
{
    mesh::http::request r;
    r.body = body;
    r.headers = {{"Signature", "t=17,v1=" + mesh::hmac_hex(key, {"17.", body})}, {"A", "1"}, {"a", "2"}};
    return r;
}

void a_hook_invokes_its_method_and_a_refusal_saves_nothing(mesh::test &test)
{
    const std::string body("\0\xff", 2);
    const mesh::http::reply paid = test.hook("shop", "Till", "ada", signed_with("key", body));
    CHECK(paid.status == 201 && paid.body == "POST//" + body);
    CHECK(paid.headers.size() == 3 && paid.headers.get("A") == "1" && paid.headers.get("signature") == "-");
    CHECK(!paid.headers.get("b"));
    CHECK(test.hook("shop", "Till", "eve", signed_with("other", body)).status == 401);
    mesh::http::request refused = signed_with("key", "");
    refused.query = "refuse";
    const mesh::http::reply conflict = test.hook("shop", "Till", "eve", refused);
    CHECK(conflict.status == 409 && conflict.body == "\"no\"");
    test.restart();
    CHECK(test.get<till>("shop", "ada").call(&till::seen) == 1);
    CHECK(test.get<till>("shop", "eve").call(&till::seen) == 0);
    CHECK(test.get<till>("shop", "ada").call(&till::paid, signed_with("key", "")).status == 201);
}

void a_reply_may_be_deferred(mesh::test &test)
{
    CHECK(test.hook("shop", "Slow", "a", signed_with("key", "x")).body == "later");
    CHECK(test.hook("shop", "Slow", "a", {}).status == 422);
}

void hooks_and_clients_reach_only_their_own_methods(mesh::test &test)
{
    const std::map<std::string, std::string> forged = {{"method", "POST"}, {"body", ""}};
    CHECK(test.hook("shop", "Closed", "a", {}).status == 404 && other_calls == 0);
    mesh::test_client eve = test.connect("eve");
    CHECK(eve.request(test.get<till>("shop", "bob"), "paid", forged).status == 404);
    CHECK(eve.request(test.get<till>("shop", "bob"), "$hook", forged).status == 404);
    CHECK(test.get<till>("shop", "bob").call(&till::seen) == 0);
}

void an_empty_key_is_refused()
{
    CHECK(mesh::hmac_matches("key", mesh::hmac_base64("key", {"a", "b"}), {"ab"}));
    try {
        CHECK(!mesh::hmac_matches("", "", {}) && false);
    } catch (const mesh::error &e) {
        CHECK(e.code().value() == MESH_EINVAL);
    }
}

void base64_is_decoded()
{
    CHECK(mesh::base64_decoded("").empty());
    CHECK(mesh::base64_decoded("YQBi") == std::string("a\0b", 3));
    CHECK(error_of([] { mesh::base64_decoded("a key"); }) == MESH_EINVAL);
}

} // namespace

int main()
{
    mesh::test test;
    test.add<till>("Till", mesh::durable);
    test.add<slow>("Slow");
    test.add<closed>("Closed");
    test.add_capability("shop");
    a_hook_invokes_its_method_and_a_refusal_saves_nothing(test);
    a_reply_may_be_deferred(test);
    hooks_and_clients_reach_only_their_own_methods(test);
    an_empty_key_is_refused();
    base64_is_decoded();
    return failures != 0;
}
