// Chat rooms for browsers (docs/live.md), with history, presence and members-only access. `make demo-chat` runs them.
//
// Everybody may join the lobby. Any other room belongs to the first user who joins it, and admits those whom its owner
// has invited. With a store, a client hears a line only after it is saved.
// A client that gets no reply cannot know whether its message has arrived. So it gives each message an id and sends it
// again, and the room adds no second line for an id.
// Payloads are JSON objects, which every client library supports. A single argument arrives as {"value": …}.
#include <map>
#include <set>

#include <mesh.hpp>

constexpr std::size_t page_lines = 50, max_text_bytes = 4000, max_name_bytes = 128, max_members = 200;
constexpr std::size_t kept_lines = 10000, max_id_bytes = 64;

struct message {
    std::string id, text; // the sender chooses the id
};
MESH_FIELDS(message, id, text);

struct line {
    std::uint64_t number = 0;
    mesh::clock::time_point at;
    std::string from, id, text;
};
MESH_FIELDS(line, number, at, from, id, text);

// The reply to a join: the room's current state. Every later change reaches the client as an event.
struct welcome {
    std::string owner;
    std::set<std::string> members;
    std::vector<line> lines;
};
MESH_FIELDS(welcome, owner, members, lines);

template <class T> using object = std::map<std::string, T>;

// One process for each room. A client can invoke only the methods that take a mesh::client or a mesh::requester.
struct room {
    std::string owner; // empty in the lobby
    std::set<std::string> members;
    mesh::log<line> history{"history", mesh::keep_last(kept_lines)};
    mesh::table<std::tuple<std::string, std::string>, std::uint64_t> numbers{"numbers"}; // of lines, by sender and id

    welcome join(mesh::process &self, const mesh::client &who)
    {
        if (owner.empty() && self.id() != "lobby") {
            owner = who.subject;
            members = {owner};
        }
        if (!owner.empty() && members.count(who.subject) == 0)
            mesh::refuse(403, "This room is for members only.");
        return {owner, members, history.last(page_lines)};
    }

    // Returns the message's line, also for a repeat. The line and its id are saved in one step, so no kill parts them.
    line say(mesh::process &self, const mesh::client &who, const message &sent)
    {
        if (sent.id.empty() || sent.id.size() > max_id_bytes)
            mesh::refuse(422, "The id is empty or too long.");
        if (sent.text.empty() || sent.text.size() > max_text_bytes)
            mesh::refuse(422, "The message is empty or too long.");
        if (const auto known = numbers.get({who.subject, sent.id}))
            return history.at(*known);

        line said{history.last_number() + 1, mesh::clock::now(), who.subject, sent.id, sent.text};
        if (said.number > kept_lines) // the log is about to drop its oldest line
            for (const line &old : history.through(said.number - kept_lines).values())
                numbers.erase({old.from, old.id});
        numbers.put({said.from, said.id}, history.append(said));
        self.broadcast("said", said);
        return said;
    }

    // Returns the lines before this one, newest first.
    object<std::vector<line>> earlier(const mesh::client &, std::uint64_t number) const
    {
        return {{"lines", history.before(number).reverse().limit(page_lines).values()}};
    }

    // A requester need not have joined, so this is also POST /request/chat/Room/ID/invite.
    void invite(mesh::process &self, const mesh::requester &who, const std::string &name)
    {
        require_owner(who);
        if (name.empty() || name.size() > max_name_bytes)
            mesh::refuse(422, "The name is empty or too long.");
        members.insert(name);
        if (members.size() > max_members)
            mesh::roll_back(409, "The room is full."); // undoes the insertion
        self.broadcast("members", object<std::set<std::string>>{{"members", members}});
    }

    void expel(mesh::process &self, const mesh::client &who, const std::string &name)
    {
        require_owner(who);
        if (name == owner)
            mesh::refuse(409, "The owner cannot be removed.");
        members.erase(name);
        for (const mesh::client &each : self.clients())
            if (each.subject == name)
                self.eject(each);
        self.broadcast("members", object<std::set<std::string>>{{"members", members}});
    }

    void require_owner(const mesh::client &who) const
    {
        if (owner.empty() || who.subject != owner)
            mesh::refuse(403, "Only the owner may change the members.");
    }
};
MESH_FIELDS(room, owner, members);
MESH_TABLES(room, history, numbers);
MESH_METHODS(room, join, say, earlier, invite, expel);
MESH_ACTOR(room, "Room", mesh::presence);
