// See public_room.h. Each method that writes is half done before it uses the client's value.
#include "support/public_room.h"

#include <mesh.hpp>

unsigned public_room_crashes, public_room_charges, public_room_ticks;

namespace
{

using namespace std::chrono_literals;
using text = const std::string &;
using who = const mesh::requester &;

enum class seat { aisle = 1, window };
MESH_VALUES(seat, aisle, window);

struct room {
    int steps = 0, unsaved_steps = 0;
    seat chosen = seat::aisle;
    std::string motto;
    mesh::deferred<int> waiting;
    mesh::table<std::string, std::string> names{"names"};
    mesh::table<std::pair<std::string, int>, int> pairs{"pairs"};
    mesh::log<int> history{"history", mesh::keep_last(3)};

    void init(mesh::process &self)
    {
        if (self.id() == "checkpoint")
            self.checkpoint();
        after_restore(self);
    }
    void after_restore(mesh::process &self)
    {
        unsaved_steps = steps;
        self.send_after(10s, &room::tick);
    }
    void tick(mesh::process &self) const
    {
        public_room_ticks += self.id() == "den";
    }
    int charge() const
    {
        return static_cast<int>(++public_room_charges);
    }
    void store(text name)
    {
        if (name == "refused")
            mesh::refuse("private");
        names.put(name, "");
    }
    std::string dump() const
    {
        return mesh::value(std::tuple(steps, unsaved_steps, chosen, motto.size(), names.size(), history.last(3)))
            .view()
            .inspect();
    }
    void begin()
    {
        unsaved_steps++;
        history.append(++steps);
    }

    void join(const mesh::client &, mesh::term params)
    {
        (void)params.read(motto);
    }
    std::vector<std::size_t> look(mesh::process &self, who, text name) const
    {
        const auto tagged = self.node().find<room>("app", "Room", "name");
        return {names.contains(name),
                names.prefix(name).rows().size(),
                names.through(name).rows().size(),
                names.after(name).reverse().rows().size(),
                pairs.contains({name, 1}),
                pairs.prefix(name).rows().size(),
                pairs.before({name, 1}).rows().size(),
                tagged.equal(name).ids().size(),
                tagged.before(name).ids().size(),
                tagged.from(name).reverse().ids().size()};
    }
    std::vector<int> page(who, std::uint64_t number) const
    {
        return history.after(number).limit(number).values();
    }
    std::string at(who, text name) const
    {
        return names.at(name);
    }
    seat seat_at(who, int number) const
    {
        return static_cast<seat>(number);
    }
    void erase(who, text name)
    {
        names.erase(name);
        names.erase(names.after(name));
        pairs.erase({name, 1});
    }
    void put(mesh::process &self, who, text name)
    {
        begin();
        self.broadcast("put", steps);
        names.put(name, name);
        pairs.put({name, 1}, 1);
        self.tag("name", name);
    }
    void note(mesh::process &self, const mesh::client &from, text name)
    {
        self.set_data(from, 1);
        names.put(name, "");
    }
    void order(mesh::process &self, who, text name)
    {
        const auto bank = self.get<room>("app", "Room", "bank");
        bank.cast(&room::charge);
        bank.post(&room::charge);
        self.remind(1s, &room::charge);
        self.send_after(1s, &room::charge);
        names.put(name, "");
    }
    void buy(mesh::process &self, who, text name)
    {
        self.get<room>("app", "Room", "bank").call(&room::charge);
        begin();
        names.put(name, "");
    }
    void call(mesh::process &self, who, text id)
    {
        begin();
        const auto other = self.get<room>("app", "Room", id);
        other.with_key(id).call(&room::dump);
        other.cast(&room::dump);
        other.post(&room::dump);
    }
    void forward(mesh::process &self, who, text name)
    {
        begin();
        self.get<room>("app", "Room", "bank").call(&room::store, name);
    }
    void name(mesh::process &self, who, text given)
    {
        begin();
        self.remind(given.c_str(), 1h, &room::dump);
        self.broadcast(given.c_str(), given);
        self.node().publish(given, 1);
    }
    void delay(mesh::process &self, who, std::chrono::milliseconds time)
    {
        begin();
        self.remind(time, &room::dump);
        self.send_after(time, &room::dump);
    }
    void take(who, int number)
    {
        begin();
        chosen = static_cast<seat>(number);
    }
    std::vector<mesh::term> echo(who, mesh::term any)
    {
        begin();
        return {any, any, any};
    }
    void deny(mesh::process &self, who, bool counts)
    {
        if (counts)
            unsaved_steps = ++steps;
        if (counts && self.id() == "den")
            self.commit();
        mesh::refuse(403, steps);
    }
    void defer(mesh::process &self, mesh::deferred<int> &reply, who)
    {
        waiting = std::move(reply);
        self.send_after(1ms, &room::decide);
    }
    void wait(mesh::deferred<int> &reply)
    {
        waiting = std::move(reply);
    }
    bool is_awaited() const
    {
        return static_cast<bool>(waiting);
    }
    void count(who, text name)
    {
        unsaved_steps++;
        names.put(name, "");
        unsaved_steps--;
    }
    void claim(mesh::process &self, who, text name)
    {
        self.broadcast("claimed", name);
        names.put(name, "");
    }
    void drop_first(mesh::deferred<int> &reply) const
    {
        mesh::deferred<int> taken = std::move(reply);
        if (charge() > 1)
            taken.reply(0);
    }
    void ask(mesh::process &self, who)
    {
        self.get<room>("app", "Room", "bank").call(&room::drop_first);
    }
    void start_task(mesh::process &self)
    {
        const auto write_later = [](mesh_node *node, void *number) {
            (void)mesh::node_ref(node).get<room>("app", "Room", "bank").try_call(&room::wait); // this call times out
            *static_cast<int *>(number) = 99;
            return 0;
        };
        mesh::check(mesh_spawn(self.node().get(), write_later, &steps, nullptr));
    }
    int invite(mesh::process &self, who, text id)
    {
        self.broadcast("invited", std::tuple(id, id, id));
        self.get<room>("app", "Lobby", id).call(&room::charge);
        return unsaved_steps = ++steps;
    }
    void greet(mesh::process &self, text id)
    {
        self.get<room>("app", "Lobby", id).cast(&room::dump);
    }
    void relay(mesh::process &self, who, text id)
    {
        const auto hall = self.get<room>("app", "Lobby", "hall");
        hall.cast(&room::greet, id);
        self.commit();
        hall.call(&room::greet, id);
    }
    void ignore(mesh::process &self, mesh::deferred<int> &reply, who)
    {
        waiting = std::move(reply);
        self.send_after(100ms, &room::drop);
    }
    void drop()
    {
        const mesh::deferred<int> dropped = std::move(waiting);
    }
    void apply(mesh::process &self, who, text name)
    {
        const auto bank = self.get<room>("app", "Room", "bank");
        begin();
        if (self.id() == "poster")
            bank.post(&room::charge);
        self.commit();
        bank.call(&room::store, name);
    }
    void decide()
    {
        waiting.refuse(403, "later");
    }
};
MESH_FIELDS(room, steps, chosen, motto);
MESH_TABLES(room, names, pairs, history);
MESH_UNSAVED(room, unsaved_steps, waiting);
MESH_METHODS(room, tick, charge, store, dump, join, look, page, at, seat_at, erase, put, note, order, buy, call,
             forward, name, delay, take, echo, deny, defer, wait, is_awaited, count, claim, drop_first, ask, start_task,
             invite, greet, relay, ignore, drop, apply, decide);

} // namespace

mesh_node *public_room_start(const mesh_store *store, bool reloadable)
{
    mesh::node_options options;
    mesh_node *started = nullptr;
    options.store = store;
    options.reloadable = reloadable;
    options.max_state = 4096;
    options.max_message = 16384;
    options.log = [](void *, const mesh_log_event *event) {
        public_room_crashes += std::string_view(event->message) == "process crashed";
    };
    public_room_crashes = public_room_charges = public_room_ticks = 0;
    mesh::check(mesh_node_start(&options, &started));
    const mesh::node_ref node(started);
    node.add<room>("Room", mesh::durable);
    node.add<room>("Lobby", mesh::durable(false));
    mesh_capability_options few{};
    few.shards = 2; // few shards, because the kit checks every shard often
    node.add_capability("app", few);
    return started;
}
