// Tests the agent on the test kit, which plays the model and the browsers.
#include <mesh_test.hpp>

#include "../support/check.h"
#include "agent.cpp" // NOLINT(bugprone-suspicious-include): the test needs its classes

using namespace std::chrono_literals;

static void send_token(const mesh::test_fetch &model, const std::string &text)
{
    model.event(R"({"id": "c1", "choices": [{"index": 0, "delta": {"content": ")" + text +
                R"("}, "logprobs": null}]})");
}

static void send_end(const mesh::test_fetch &model, const std::string &reason = "stop")
{
    model.event(R"({"choices": [{"index": 0, "delta": {}, "finish_reason": ")" + reason + R"("}], "usage": null})");
    model.event(R"({"choices": [], "usage": {"total_tokens": 9}})");
    model.event("[DONE]");
    model.end();
}

// Takes all events of a client, as "name:text ".
static std::string heard(mesh::test_client &client)
{
    std::string all;
    while (const auto event = client.next())
        all += event->name + ":" + (event->name == "token" ? event->as<message>().content : event->as<turn>().answer) +
               " ";
    return all;
}

static void every_tab_hears_the_answer(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "tabs");
    mesh::test_client first = test.connect("ada"), second = test.connect("ada");
    CHECK(first.join(chat) && first.push("ask", question{"1", ""}).status == 422);
    CHECK(first.push("ask", question{std::string(MESH_TABLE_KEY_MAX + 1, 'x'), "Hi"}).status == 422);
    CHECK(first.push("ask", question{"1", "Hi"}) && first.push("ask", question{"1", "Hi"})); // a repeat starts nothing
    const mesh::test_fetch model = test.next_fetch();
    CHECK(model.url() == "https://model.test/v1/chat/completions" && model.header("authorization") == "Bearer sk-1");
    CHECK(model.json<prompt>().messages.at(0).content == "Hi" &&
          first.push("ask", question{"2", "Again"}).status == 409);
    model.event(R"({"choices": [{"delta": {"role": "assistant", "content": null}, "finish_reason": null}]})");
    send_token(model, "Hel");
    CHECK(second.join(chat).as<conversation>().current.answer == "Hel");
    send_token(model, "lo");
    send_end(model);
    CHECK(heard(first) == "started: started: token: token:Hel token:lo token: ended:Hello ");
    CHECK(heard(second) == "token:lo token: ended:Hello ");
}

static void an_answer_finishes_after_a_kill(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "kill");
    mesh::test_client tab = test.connect("ada");
    CHECK(tab.join(chat) && tab.push("ask", question{"1", "Hi"}));
    send_token(test.next_fetch(), "Lost");
    test.restart();
    const mesh::test_fetch again = test.next_fetch(5s);
    send_token(again, "Hello");
    send_end(again);
    const conversation seen = tab.join(chat).as<conversation>();
    CHECK(seen.history.size() == 1 && seen.history[0].answer == "Hello" && seen.history[0].ending == "stop");
    CHECK(seen.current.question.empty());
    heard(tab);
    CHECK(tab.push("ask", question{"1", "Hi"}) && heard(tab).empty()); // the id was saved too
}

static void the_history_says_how_each_answer_ended(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "endings");
    mesh::test_client tab = test.connect("ada"), later = test.connect("ada");
    const auto ask = [&](const char *text, const std::string &answer) {
        CHECK(tab.push("ask", question{text, text}));
        const mesh::test_fetch model = test.next_fetch();
        if (!answer.empty())
            send_token(model, answer);
        return model;
    };
    CHECK(tab.join(chat));
    const mesh::test_fetch stopped = ask("1", "a");
    CHECK(tab.push("stop") && tab.push("stop") && !stopped.is_open());
    ask("2", "").respond(401);
    send_end(ask("3", ""));
    ask("4", "b").event(R"({"error": {"message": "overloaded", "type": "server_error", "code": null}})");
    ask("5", "c").end();
    send_end(ask("6", "d"), "length");

    std::string endings, sent;
    const conversation seen = later.join(chat).as<conversation>();
    for (const turn &each : seen.history)
        endings += each.ending + ",";
    CHECK(endings == "cancelled,status 401,empty,error: overloaded,incomplete,length,");
    const prompt next = ask("7", "").json<prompt>();
    for (const message &each : next.messages)
        sent += each.role.substr(0, 1) + ":" + each.content + " ";
    CHECK(sent == "u:1 a:a u:4 a:b u:5 a:c u:6 a:d u:7 "); // many models require that the roles alternate
}

static void an_answer_with_a_gap_is_not_complete(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "gaps");
    mesh::test_client tab = test.connect("ada"), later = test.connect("ada");
    CHECK(tab.join(chat) && tab.push("ask", question{"1", "12 * 12?"}));
    const mesh::test_fetch model = test.next_fetch();
    model.event(R"({"choices": [{"delta": {"content": [{"type": "text", "text": "1"}]}}]})");
    send_token(model, "44");
    send_end(model);
    const turn saved = later.join(chat).as<conversation>().history.at(0);
    CHECK(saved.answer == "44" && saved.ending.rfind("error: ", 0) == 0);
}

static void an_id_is_kept_as_long_as_its_turn(mesh::test &test)
{
    mesh::test_client tab = test.connect("ada");
    const auto is_new = [&](std::size_t id) {
        CHECK(tab.push("ask", question{std::to_string(id), "Hi"}) && tab.push("stop"));
        return !heard(tab).empty();
    };
    CHECK(tab.join(test.get<agent>("agents", "long")));
    for (std::size_t id = 1; id <= kept_turns + 1; id++)
        CHECK(is_new(id));
    CHECK(!is_new(2) && is_new(1));
}

int main()
{
    mesh::test test;
    test.strict();
    mesh::service_options model("https://model.test/v1");
    model.bearer = "model-key";
    test.set_secret("model-key", "sk-1");
    test.add_service("model", model);
    test.add<agent>("Agent", mesh::on_purpose("refused_message")); // the model sends a malformed token
    test.add_capability("agents");
    every_tab_hears_the_answer(test);
    an_answer_finishes_after_a_kill(test);
    the_history_says_how_each_answer_ended(test);
    an_answer_with_a_gap_is_not_complete(test);
    an_id_is_kept_as_long_as_its_turn(test);
}
