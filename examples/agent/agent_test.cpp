// Tests the agent on the test kit, which plays the model and the browsers.
#undef NDEBUG
#include <cassert>

#include <mesh_test.hpp>

#include "agent.cpp" // NOLINT(bugprone-suspicious-include): the test needs its classes

using namespace std::chrono_literals;

static void send_token(const mesh::test_fetch &model, const std::string &text)
{
    model.event(R"({"id": "c1", "choices": [{"index": 0, "delta": {"content": ")" + text +
                R"("}, "logprobs": null}]})");
}

// Takes all events of a client, as "name:content ".
static std::string heard(mesh::test_client &client)
{
    std::string all;
    while (const auto event = client.next())
        all += event->name + ":" + event->as<message>().content + " ";
    return all;
}

static void every_tab_hears_the_answer(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "tabs");
    mesh::test_client first = test.connect("ada"), second = test.connect("ada");
    assert(first.join(chat) && first.push("ask", "Hi"));
    const mesh::test_fetch model = test.next_fetch();
    assert(model.url() == "https://model.test/v1/chat/completions" && model.header("authorization") == "Bearer sk-1");
    assert(model.json<prompt>().messages.at(0).content == "Hi" && first.push("ask", "Again").status == 409);
    send_token(model, "Hel");
    assert(second.join(chat).as<conversation>().answer == "Hel");
    send_token(model, "lo");
    model.event("[DONE]");
    model.end();
    assert(heard(first) == "said:Hi reset: token:Hel token:lo said:Hello " && heard(second) == "token:lo said:Hello ");
}

static void an_answer_finishes_after_a_kill(mesh::test &test)
{
    const auto chat = test.get<agent>("agents", "kill");
    mesh::test_client tab = test.connect("ada");
    assert(tab.join(chat) && tab.push("ask", "Hi"));
    send_token(test.next_fetch(), "Lost");
    test.restart();
    const mesh::test_fetch again = test.next_fetch(5s);
    send_token(again, "Hello");
    again.end();
    const conversation seen = tab.join(chat).as<conversation>();
    assert(seen.history.size() == 2 && seen.history[1].content == "Hello" && !seen.answer);
}

static void an_answer_can_be_stopped_or_fail(mesh::test &test)
{
    mesh::test_client tab = test.connect("ada");
    assert(tab.join(test.get<agent>("agents", "stop")) && tab.push("ask", "Hi"));
    const mesh::test_fetch model = test.next_fetch();
    send_token(model, "Hel");
    assert(tab.push("stop") && tab.push("ask", "Bye"));
    test.next_fetch().respond(401);
    assert(!model.is_open() && heard(tab) == "said:Hi reset: token:Hel said:Hel said:Bye reset: failed:status 401 ");
}

int main()
{
    mesh::test test;
    mesh::service_options model("https://model.test/v1");
    model.bearer = "model-key";
    test.set_secret("model-key", "sk-1");
    test.add_service("model", model);
    test.add<agent>();
    test.add_capability("agents");
    every_tab_hears_the_answer(test);
    an_answer_finishes_after_a_kill(test);
    an_answer_can_be_stopped_or_fail(test);
}
