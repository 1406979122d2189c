// Tests of public methods, and of the C++ test kit's clients.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

struct note {
    std::string text;
    int stars = 0;
};
MESH_FIELDS(note, text, stars);

int internal_calls;

struct room {
    int said = 0;
    mesh::deferred<int> waiting;

    void join(mesh::process &self, mesh::deferred<int> &reply, const mesh::client &who, note params)
    {
        if (who.subject.empty())
            mesh::refuse(401, "sign in");
        self.send(who, "hello", who.claim<int>("age").value_or(-1));
        if (params.text == "wait") {
            waiting = std::move(reply);
            self.send_after(10ms, &room::admit, params.stars);
        } else {
            reply.reply(said);
        }
    }
    void admit(int status)
    {
        status == 0 ? waiting.reply(said) : waiting.refuse(status, "later");
    }
    void left(mesh::process &self, const mesh::client &who)
    {
        self.broadcast("left", who.subject);
    }
    void say(mesh::process &self, const mesh::client &, const note &what)
    {
        said++;
        self.broadcast("said", what);
    }
    int add(const mesh::requester &, int a, int b) const
    {
        if (a < 0)
            mesh::refuse("negative");
        return a + b;
    }
    mesh::binary echo(mesh::client, mesh::binary frame)
    {
        return frame;
    }
    std::vector<mesh::client> kick(mesh::process &self, const mesh::client &who)
    {
        for (const mesh::client &other : self.clients())
            CHECK(other.id == who.id || (self.eject(other) && !self.eject(other) && !self.send(other, "x", 1)));
        CHECK(self.client_count() == 1);
        return self.clients();
    }
    int secret(mesh::term)
    {
        return ++internal_calls;
    }
};
MESH_FIELDS(room, said);
MESH_UNSAVED(room, waiting);
MESH_METHODS(room, join, admit, left, say, add, echo, kick, secret);

// The methods of this actor have the names and arities of a client's messages, but take no mesh::client.
struct vault {
    int join(mesh::term, mesh::term)
    {
        return ++internal_calls;
    }
    int request(mesh::term, mesh::term, mesh::term)
    {
        return ++internal_calls;
    }
};
MESH_METHODS(vault, join, request);

// This actor has a `join` method, but no `left` method.
struct lobby {
    void join(const mesh::client &)
    {
    }
};
MESH_METHODS(lobby, join);

int warnings;

struct fixture : mesh::test {
    fixture() : test(options())
    {
        add<room>("Room", mesh::durable);
        add<vault>("Vault");
        add<lobby>("Lobby");
        add_capability("chat");
    }
    static mesh::test_options options()
    {
        mesh::test_options made;
        made.node.log = [](void *, const mesh_log_event *event) { warnings += event->level <= MESH_LOG_WARN; };
        return made;
    }
};

std::string text_of(const mesh::test_reply &reply)
{
    return reply.error != MESH_OK ? mesh_error_name(reply.error)
           : reply.refused        ? std::to_string(reply.status) + " " + reply.value.view().inspect()
                                  : reply.value.view().inspect();
}

std::string text_of(const std::optional<mesh::test_event> &event)
{
    return event ? event->name + " " + event->payload.view().inspect() : "";
}

using object = std::map<std::string, std::string>; // A map with binary keys, as if decoded from JSON.

void payloads_become_arguments(fixture &test)
{
    const auto r = test.get<room>("chat", "a");
    mesh::test_client ada = test.connect("ada", std::map<std::string, int>{{"age", 36}});
    CHECK_TEXT(text_of(test.connect(nullptr).join(r)), "401 \"sign in\"");
    CHECK(ada.join(r).as<int>() == 0);
    CHECK_TEXT(text_of(ada.next()), "hello 36");
    CHECK_TEXT(text_of(ada.push("say", object{{"text", "hi"}})), "nil");
    CHECK(ada.next()->as<note>().text == "hi" && !ada.next() && !ada.lost());
    CHECK_TEXT(text_of(ada.push("add", std::vector<int>{1, 2})), "3");
    CHECK_TEXT(text_of(ada.push("add", std::vector<int>{-1, 2})), "0 \"negative\"");
    CHECK(ada.push("echo", mesh::binary{"\xff"}).as<mesh::binary>().bytes == "\xff");
    CHECK_TEXT(
        text_of(ada.push("say", object{{"stars", "x"}})),
        R"(400 %{detail: "argument 1.stars: expected an integer from -2147483648 to 2147483647, got \"x\"", reason: "bad_argument"})");
    CHECK(ada.push("add", 1).status == 400 && ada.push("add", std::vector<int>{1, 2, 3}).status == 400);
    CHECK_TEXT(text_of(ada.push("add", std::map<std::string, std::vector<double>>{{"value", {1, 2}}})), "3");
    CHECK(ada.push("echo", "text").status == 400 && !ada.next() && !ada.lost());
}

void only_public_methods_are_reached(fixture &test)
{
    const auto r = test.get<room>("chat", "b");
    const auto v = test.get<vault>("chat", "b");
    mesh::test_client ada = test.connect("ada"), eve = test.connect("eve");
    CHECK(ada.join(r) && ada.next());
    for (const char *name : {"secret", "admit", "join", "left", "nothing"})
        CHECK(ada.push(name).status == 404 && eve.request(r, name).status == 404);
    CHECK(eve.request(r, "say").status == 404); // A request for this method would bypass the join.
    CHECK(eve.request(r, "add", std::vector<int>{1, 2}).as<int>() == 3);
    CHECK(eve.join(v).status == 404 && eve.request(v, "request").status == 404);
    CHECK(internal_calls == 0 && !ada.next());
    CHECK(v.call(&vault::join, mesh::value(object{}).view(), mesh::value("a long enough text").view()) == 1);
    CHECK(r.try_call(&room::add, mesh::requester{}, -1, 0).reason().inspect() == "\"negative\"");
}

void joins_are_deferred_ejected_and_lost(fixture &test)
{
    const auto r = test.get<room>("chat", "c");
    mesh::test_client ada = test.connect("ada", object{{"age", "secret"}}), bob = test.connect("bob");
    CHECK_TEXT(text_of(ada.join(r, note{"wait", 429})), "429 \"later\"");
    CHECK(ada.join(r, note{"wait", 0}).as<int>() == 0 && bob.join(r));
    CHECK_TEXT(text_of(ada.next()), "hello -1");
    const mesh::test_reply rest = ada.push("kick");
    CHECK(rest.as<std::vector<mesh::client>>().at(0).subject == "ada" &&
          text_of(rest).find("secret") == std::string::npos);
    CHECK_TEXT(text_of(ada.next()), "left \"bob\"");
    CHECK(bob.next() && !bob.next() && bob.ejected() && !bob.lost());
    CHECK_TEXT(text_of(bob.join(test.get<lobby>("chat", "c"))), "nil");
    bob.leave();
    CHECK(warnings == 0);
    test.restart();
    CHECK(!ada.next() && ada.lost() && ada.push("kick").error == MESH_ENOPROCESS);
}

} // namespace

int main()
{
    fixture test;
    payloads_become_arguments(test);
    only_public_methods_are_reached(test);
    joins_are_deferred_ejected_and_lost(test);
    return failures != 0;
}
