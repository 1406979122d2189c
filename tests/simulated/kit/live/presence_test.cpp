// Tests of presence and of the data of joins, between a server and a gateway on another node.
#include <map>
#include <random>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

using labels = std::map<std::string, std::string>;

struct seat {
    std::string team;
};
MESH_FIELDS(seat, team);

struct ranked_seat {
    int rank = 7;
    std::string team;
};
MESH_FIELDS(ranked_seat, rank, team);

std::string last_left;
enum class restoring { keeps, migrates, fails } on_restore;

struct room {
    int number = 0;
    mesh::deferred<void> waiting;

    void join(mesh::process &self, mesh::deferred<void> &reply, const mesh::client &who, labels params)
    {
        self.set_data(who, seat{params["team"]});
        if (params.count("mood") != 0)
            self.set_presence(who, labels{{"mood", params["mood"]}});
        if (params.count("refuse") != 0)
            mesh::refuse(403, "no");
        if (params.count("wait") == 0) {
            reply.reply();
            return;
        }
        waiting = std::move(reply);
        self.send_after(params["wait"] == "long" ? 6s : 20ms, &room::admit);
    }
    void admit()
    {
        waiting.reply();
    }
    void left(mesh::process &self, const mesh::client &who) const
    {
        last_left =
            self.data<seat>(who).value_or(seat{"unknown"}).team + self.presence<labels>(who).value_or(labels())["mood"];
    }
    void show(mesh::process &self, const mesh::client &who, const labels &metadata) const
    {
        self.set_presence(who, metadata);
    }
    void quit(mesh::process &self, const mesh::client &who) const
    {
        self.eject(who);
        CHECK(self.data<seat>(who) && !self.set_data(who, 1));
    }
    void fail(mesh::process &self, const mesh::client &who) const
    {
        self.set_presence(who, labels{{"mood", "undone"}});
        throw mesh::crash("on purpose");
    }
    std::string team(mesh::process &self, const mesh::client &who) const
    {
        CHECK(!self.data<int>(who));
        CHECK(mesh_client_set_presence(self.get(), who.id, mesh::value(1).view()) == MESH_EINVAL);
        const ranked_seat read = self.data<ranked_seat>(who).value_or(ranked_seat());
        return read.team + std::to_string(read.rank);
    }
    void after_restore(mesh::process &self) const
    {
        if (on_restore == restoring::keeps)
            return;
        for (const mesh::client &each : self.clients()) {
            self.set_data(each, ranked_seat{1, self.data<seat>(each).value_or(seat()).team});
            self.set_presence(each, labels{{"mood", "new"}});
            CHECK(self.data<seat>(each).has_value());
        }
        if (on_restore == restoring::fails)
            throw mesh::crash("on purpose");
    }
};
MESH_FIELDS(room, number);
MESH_UNSAVED(room, waiting);
MESH_METHODS(room, join, admit, left, show, quit, fail, team);
MESH_ACTOR(room, "Room", mesh::durable, mesh::presence);

struct fixture : mesh::test {
    static mesh::test_options options_with(std::uint32_t max_message)
    {
        mesh::test_options options;
        options.node.log_level = MESH_LOG_ERROR;
        options.node.reloadable = true;
        options.node.max_message = max_message;
        return options;
    }
    explicit fixture(std::uint32_t max_message = 0) : test(options_with(max_message))
    {
        on_restore = restoring::keeps;
        add<room>();
        add_capability("chat");
    }
    mesh::actor<room> den() const
    {
        return get<room>("chat", "den");
    }
    mesh::test_client enter(const char *subject, const labels &params = {})
    {
        mesh::test_client client = connect(subject, labels{{"role", "secret"}});
        CHECK(bool(client.join(den(), params)));
        return client;
    }
    std::vector<mesh::test_client> crowd(std::size_t count)
    {
        std::vector<mesh::test_client> all;
        while (all.size() < count)
            all.push_back(enter(std::to_string(100 + all.size()).c_str()));
        advance(1s);
        return all;
    }
    void reload(bool has_presence, restoring how)
    {
        mesh_module next = mesh::typed_module<room>("Room", mesh::durable, mesh::max_mailbox(++mailbox));
        next.presence = has_presence;
        on_restore = how;
        replace(next);
        await_reload();
    }
    std::uint32_t mailbox = 1000; // Each reload raises this limit, so that the versions differ.
};

std::string seen_by(mesh::test_client &client)
{
    std::string text;
    for (auto &[key, metadata] : client.presence<labels>())
        text += key + "(" + metadata["mood"] + ")";
    return text;
}

std::string events_of(mesh::test_client &client)
{
    std::string text;
    while (const std::optional<mesh::test_event> event = client.next())
        text += event->name + " " + event->payload.view().inspect() + "\n";
    return text;
}

std::size_t count_of(const std::string &text, const char *part)
{
    std::size_t count = 0;
    for (std::size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1))
        count++;
    return count;
}

void clients_see_keys_and_metadata_only()
{
    fixture test;
    mesh::test_client ada = test.enter("ada", {{"team", "secret"}}), tab = test.enter("ada", {{"mood", "calm"}});
    for (const char *subject : {"__proto__", "~__proto__", "constructor"})
        test.enter(subject);
    CHECK_TEXT(seen_by(tab), "ada()ada(calm)~__proto__()~constructor()~~__proto__()");
    CHECK(bool(tab.push("show", labels{{"mood", "glad"}, {"phx_ref", "secret"}})));
    const std::string events = events_of(ada);
    CHECK(events.rfind("presence_state %{}\n", 0) == 0 && count_of(events, "secret") == 0);
    CHECK(count_of(events, "phx_ref_prev") == 1);
    test.enter(nullptr);
    const auto all = test.enter(nullptr).presence();
    CHECK(all.size() == 7 && all[2].first[0] == '~' && all[2].first != all[3].first);
}

void data_is_bounded_and_lasts_until_left()
{
    fixture test;
    mesh::test_client ada = test.enter("ada", {{"team", "red"}, {"mood", "calm"}}), bob = test.connect("bob");
    labels many;
    while (many.size() < MESH_PRESENCE_MAX_ELEMENTS / 2)
        many.emplace(std::to_string(many.size()), "");
    CHECK(bob.join(test.den(), labels{{"team", std::string(MESH_CLIENT_DATA_MAX_BYTES, 'x')}}).status == 413);
    CHECK(ada.push("show", labels{{"mood", std::string(MESH_PRESENCE_MAX_BYTES, 'x')}}).status == 413);
    CHECK(ada.push("show", many).status == 413);
    CHECK_TEXT(seen_by(ada), "ada(calm)");
    ada.leave();
    CHECK_TEXT(last_left, "redcalm");
}

void reloads_keep_data_and_switch_presence()
{
    fixture test;
    mesh::test_client ada = test.enter("ada", {{"team", "red"}, {"mood", "calm"}});
    test.reload(false, restoring::fails);
    CHECK_TEXT(ada.push("team").as<std::string>() + seen_by(ada), "red7ada(calm)");
    test.reload(false, restoring::keeps);
    mesh::test_client bob = test.enter("bob");
    CHECK_TEXT(ada.push("team").as<std::string>() + seen_by(ada) + events_of(bob), "red7");
    test.reload(true, restoring::keeps);
    CHECK_TEXT(seen_by(bob), "ada(calm)bob()");
    test.reload(true, restoring::migrates);
    CHECK_TEXT(ada.push("team").as<std::string>() + seen_by(ada), "red1ada(new)bob(new)");
}

void a_failed_step_shows_nothing()
{
    fixture test;
    mesh::test_client ada = test.enter("ada"), bob = test.enter("bob");
    CHECK(bob.push("fail").error == MESH_ECRASHED);
    CHECK(count_of(events_of(ada), "undone") == 0 && ada.lost());
}

void a_large_room_sends_batches()
{
    fixture test;
    std::vector<mesh::test_client> all = test.crowd(20);
    events_of(all[0]);
    test.enter("lone");
    CHECK(count_of(events_of(all[0]), "lone") == 1);
    test.enter("brief").leave();
    for (const char *subject : {"x", "y", "z"})
        CHECK(test.enter(subject).presence().back().first == subject);
    CHECK_TEXT(events_of(all[0]), "");
    test.advance(60ms);
    const std::string events = events_of(all[0]);
    CHECK(count_of(events, "presence_diff") == 1 && count_of(events, "phx_ref") == 3);
}

void a_full_room_refuses_joins()
{
    fixture test(8192);
    const labels large{{"mood", std::string(900, 'x')}};
    mesh::test_client ada = test.enter("ada", large), late = test.connect("late");
    test.enter("bob", large);
    test.enter("eve", large);
    mesh::test_client small = test.enter("small");
    CHECK(late.join(test.den(), large).error == MESH_ELIMIT && small.presence().size() == 4);
    ada.leave();
    CHECK(late.join(test.den(), large) && late.presence().size() == 4);
}

void views_converge()
{
    fixture test;
    std::vector<mesh::test_client> all = test.crowd(26);
    std::vector<std::optional<std::string>> moods(all.size(), "");
    std::minstd_rand random(1); // NOLINT(cert-msc32-c,cert-msc51-cpp): the test is repeatable
    for (std::size_t step = 1, i = 0; step <= 200; step++) {
        i = random() % 2 == 0 ? i : random() % all.size();
        const std::string mood = std::to_string(step);
        const auto choice = random() % 12;
        labels params{{"mood", mood}};
        if (choice < 5 && moods[i]) {
            CHECK(bool(all[i].push(choice > 0 ? "show" : "quit", params)));
            moods[i] = choice > 0 ? std::optional(mood) : std::nullopt;
        } else {
            params[choice == 5 ? "refuse" : choice < 8 ? "wait" : "team"] = "";
            moods[i] = all[i].join(test.den(), params) ? std::optional(mood) : std::nullopt;
        }
        if (step % 40 != 0)
            continue;
        CHECK(test.connect("late").join(test.den(), labels{{"wait", "long"}}).error == MESH_ETIMEOUT);
        test.advance(2s);
        std::string expected;
        for (std::size_t k = 0; k < all.size(); k++)
            expected += moods[k] ? std::to_string(100 + k) + "(" + moods[k].value_or("") + ")" : "";
        for (std::size_t k = 0; k < all.size(); k++)
            CHECK_TEXT(seen_by(all[k]), moods[k] ? expected.c_str() : "");
    }
}

} // namespace

int main()
{
    clients_see_keys_and_metadata_only();
    data_is_bounded_and_lasts_until_left();
    reloads_keep_data_and_switch_presence();
    a_failed_step_shows_nothing();
    a_large_room_sends_batches();
    a_full_room_refuses_joins();
    views_converge();
    return failures != 0;
}
