// Tests the chat rooms on the test kit, whose clients stand in for browsers.
#include <mesh_test.hpp>

#include "../support/check.h"
#include "chat.cpp" // NOLINT(bugprone-suspicious-include): the test needs its classes

// Takes the client's next event, apart from those of presence.
static std::optional<mesh::test_event> next_of(mesh::test_client &client)
{
    std::optional<mesh::test_event> event = client.next();
    while (event && event->name.rfind("presence_", 0) == 0)
        event = client.next();
    return event;
}

// Takes that event, which must have this name.
template <class T> static T heard(mesh::test_client &client, const char *name)
{
    const std::optional<mesh::test_event> event = next_of(client);
    CHECK(event && event->name == name);
    return event->as<T>();
}

// Sends a message with a new id.
static mesh::test_reply say(mesh::test_client &client, const std::string &text)
{
    static int count = 0;
    return client.push("say", message{std::to_string(++count), text});
}

static void lobby_shows_who_is_present(mesh::test &test)
{
    const auto lobby = test.get<room>("chat", "lobby");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    CHECK(ada.join(lobby) && bob.join(lobby));
    const auto seen = ada.presence();
    CHECK(seen.size() == 2 && seen[0].first == "ada" && seen[1].first == "bob");

    CHECK(say(bob, "hello") && say(bob, "").status == 422 && bob.push("say", 7).status == 400);
    CHECK(heard<line>(ada, "said").from == "bob" && heard<line>(bob, "said").text == "hello");
    CHECK(ada.push("invite", "eve").status == 403);
    bob.leave();
    CHECK(ada.presence().size() == 1 && !next_of(ada));
}

static void only_members_join(mesh::test &test)
{
    const auto den = test.get<room>("chat", "den");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob"), phone = test.connect("bob");
    CHECK(bob.request(den, "invite", "bob").status == 403);
    CHECK(ada.join(den).as<welcome>().owner == "ada");
    CHECK(bob.join(den).status == 403 && bob.request(den, "invite", "bob").status == 403);
    CHECK(bob.request(den, "earlier", 100).status == 404 && bob.request(den, "say", "hello").status == 404);
    CHECK(!next_of(ada));

    CHECK(ada.request(den, "invite", "bob") && bob.join(den) && phone.join(den));
    CHECK(bob.push("expel", "ada").status == 403 && ada.push("expel", "ada").status == 409);
    CHECK(ada.push("expel", "bob") && say(ada, "a secret"));
    CHECK(heard<object<std::set<std::string>>>(ada, "members").at("members").count("bob") == 1);
    CHECK(!next_of(bob) && bob.ejected() && !next_of(phone) && phone.ejected());
    CHECK(bob.join(den).status == 403);
}

static void a_full_room_admits_nobody(mesh::test &test)
{
    const auto club = test.get<room>("chat", "club");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    CHECK(ada.join(club));
    for (std::size_t count = 1; count < max_members; count++)
        CHECK(ada.push("invite", std::to_string(count)));
    CHECK(ada.push("invite", "bob").status == 409 && bob.join(club).status == 403);
    CHECK(ada.push("invite", "1")); // a member already
}

static void history_survives_a_kill(mesh::test &test)
{
    const auto diary = test.get<room>("chat", "diary");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    CHECK(ada.join(diary));
    for (std::uint64_t number = 1; number <= page_lines + 2; number++)
        CHECK(say(ada, "line " + std::to_string(number)) && heard<line>(ada, "said").number == number);

    test.restart();
    CHECK(!next_of(ada) && ada.lost() && bob.join(diary).status == 403);
    const welcome again = ada.join(diary).as<welcome>();
    CHECK(ada.presence().size() == 1 && again.lines.size() == page_lines && again.lines[0].text == "line 3");
    const auto rest = ada.push("earlier", again.lines[0].number).as<object<std::vector<line>>>().at("lines");
    CHECK(rest.size() == 2 && rest[0].text == "line 2" && rest[1].text == "line 1");
}

static void a_repeat_adds_no_line(mesh::test &test)
{
    const auto pair = test.get<room>("chat", "pair");
    mesh::test_client ada = test.connect("ada"), bob = test.connect("bob");
    const message hello{"a", "hello"};
    CHECK(ada.join(pair) && ada.push("invite", "bob") && ada.push("say", message{"", "hello"}).status == 422);
    CHECK(ada.push("say", hello).as<line>().number == 1);

    test.restart();
    CHECK(ada.join(pair) && bob.join(pair));
    CHECK(ada.push("say", hello).as<line>().number == 1 && !next_of(bob));
    CHECK(bob.push("say", hello).as<line>().number == 2); // each sender has its own ids
}

static void an_id_is_kept_as_long_as_its_line(mesh::test &test)
{
    mesh::test_client ada = test.connect("ada");
    const auto number_of = [&](std::size_t id) {
        const std::uint64_t number = ada.push("say", message{std::to_string(id), "hello"}).as<line>().number;
        while (ada.next()) {
        }
        return number;
    };
    CHECK(ada.join(test.get<room>("chat", "archive")));
    for (std::size_t id = 1; id <= kept_lines + 1; id++)
        CHECK(number_of(id) == id);
    CHECK(number_of(2) == 2);              // the oldest line that remains
    CHECK(number_of(1) == kept_lines + 2); // its id went with its line
}

int main()
{
    mesh::test_options options;
    options.node.log_level = MESH_LOG_ERROR;
    mesh::test test(options);
    test.strict();
    // A client requests methods that are only for members.
    test.add<room>("Room", mesh::presence, mesh::on_purpose("refused_message"));
    test.add_capability("chat");

    lobby_shows_who_is_present(test);
    only_members_join(test);
    a_full_room_admits_nobody(test);
    history_survives_a_kill(test);
    a_repeat_adds_no_line(test);
    an_id_is_kept_as_long_as_its_line(test);
}
