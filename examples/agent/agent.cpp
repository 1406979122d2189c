// A chat agent (docs/outside.md). `make demo-agent` runs it.
//
// Each conversation is a durable process. It asks the service "model", which speaks the OpenAI-compatible chat API, and
// streams the answer to all its clients. An answer that a kill or a move interrupts begins again by itself.
#include <cstdlib>

#include <mesh.hpp>

// The parts of the API that the agent uses.
// clang-format off
struct message { std::string role, content; };
struct prompt { std::string model; std::vector<message> messages; bool stream = true; };
struct choice { message delta; std::optional<std::string> finish_reason; };
struct problem { std::string message; };
struct chunk { std::vector<choice> choices; std::optional<problem> error; };
MESH_FIELDS(message, role, content);
MESH_FIELDS(prompt, model, messages, stream);
MESH_FIELDS(choice, delta, finish_reason);
MESH_FIELDS(problem, message);
MESH_FIELDS(chunk, choices, error);

// A client gives each question an id, and sends it again until it gets a reply.
struct question { std::string id, text; };
// An answer is complete only if its ending is "stop". Any other ending says why it is not.
struct turn { std::string id, question, answer, ending; };
// The reply to a join. The events "started", "token" and "ended" keep it up to date.
struct conversation { std::vector<turn> history; turn current; };
MESH_FIELDS(question, id, text);
MESH_FIELDS(turn, id, question, answer, ending);
MESH_FIELDS(conversation, history, current);
// clang-format on

constexpr std::size_t kept_turns = 1000, max_id_bytes = 64;

struct agent {
    mesh::log<turn> history{"history", mesh::keep_last(kept_turns)};
    mesh::table<std::string, bool> ids{"ids"}; // of the history and the current turn
    turn current;                              // empty unless an answer is on its way
    // The tokens of that answer. Each step saves the fields as a whole, but only the new entries of a log.
    mesh::log<std::string> tokens{"tokens"};

    turn so_far() const
    {
        turn whole = current;
        for (const std::string &each : tokens.all().values())
            whole.answer += each;
        return whole;
    }
    conversation join(const mesh::client &) const
    {
        return {history.last(25), so_far()};
    }
    void ask(mesh::process &self, const mesh::client &, const question &asked)
    {
        if (asked.id.empty() || asked.id.size() > max_id_bytes)
            mesh::refuse(422, "The id is empty or too long.");
        if (asked.text.empty())
            mesh::refuse(422, "The question is empty.");
        if (ids.contains(asked.id)) // a repeat
            return;
        if (self.is_fetching("answer"))
            mesh::refuse(409, "Ask one question at a time.");
        const char *model = std::getenv("AGENT_MODEL");
        prompt request{model != nullptr ? model : "default", {}};
        for (const turn &each : history.last(25))
            if (!each.answer.empty())
                request.messages.insert(request.messages.end(), {{"user", each.question}, {"assistant", each.answer}});
        request.messages.push_back({"user", asked.text});
        self.fetch("answer", mesh::http::post("model", "/chat/completions").json(request).attempts(5), &agent::done,
                   mesh::on_start(&agent::reset), mesh::on_event(&agent::token));
        ids.put(asked.id, true);
        current = {asked.id, asked.text, "", ""};
        reset(self);
    }
    void stop(mesh::process &self, const mesh::client &)
    {
        if (self.is_fetching("answer"))
            end(self, "cancelled");
    }

    void reset(mesh::process &self)
    {
        current = {current.id, current.question, "", "incomplete"};
        tokens.clear();
        self.broadcast("started", current);
    }
    void token(mesh::process &self, const chunk &next)
    {
        for (const choice &each : next.choices) {
            tokens.append(each.delta.content);
            current.ending = each.finish_reason.value_or(current.ending);
            self.broadcast("token", each.delta);
        }
        if (next.error)
            end(self, "error: " + next.error->message);
    }
    void done(mesh::process &self, const mesh::http::response &r)
    {
        if (!r.ok())
            return end(self, r.status != 0 ? "status " + std::to_string(r.status) : r.error + ": " + r.detail);
        if (!r.complete()) // an event was skipped, or the last one is named "error"
            return end(self, "error: " + r.detail);
        end(self, so_far().answer.empty() && current.ending == "stop" ? "empty" : current.ending);
    }
    void end(mesh::process &self, const std::string &ending)
    {
        self.cancel_fetch("answer");
        current.ending = ending;
        const turn ended = so_far();
        if (history.last_number() >= kept_turns) // the log is about to drop its oldest turn
            for (const turn &old : history.through(history.last_number() + 1 - kept_turns).values())
                ids.erase(old.id);
        history.append(ended);
        current = {};
        tokens.clear();
        self.broadcast("ended", ended);
    }
};
MESH_FIELDS(agent, current);
MESH_TABLES(agent, history, ids, tokens);
MESH_METHODS(agent, join, ask, stop, reset, token, done);
MESH_ACTOR(agent, "Agent");
