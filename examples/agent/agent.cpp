// A chat agent (docs/outside.md). `make demo-agent` runs it.
//
// Each conversation is a durable process. It asks the service "model", which speaks the OpenAI-compatible chat API, and
// streams the answer to all its clients. An answer that a kill or a move interrupts begins again by itself.
#include <cstdlib>

#include <mesh.hpp>

struct message {
    std::string role, content;
};
MESH_FIELDS(message, role, content);

// The parts of the API that the agent uses.
struct prompt {
    std::string model;
    std::vector<message> messages;
    bool stream = true;
};
MESH_FIELDS(prompt, model, messages, stream);
struct choice {
    message delta;
};
MESH_FIELDS(choice, delta);
struct chunk {
    std::vector<choice> choices;
};
MESH_FIELDS(chunk, choices);

// The reply to a join. The events "said", "reset", "token" and "failed" keep it up to date.
struct conversation {
    std::vector<message> history;
    std::optional<std::string> answer;
};
MESH_FIELDS(conversation, history, answer);

struct agent {
    mesh::log<message> history{"history", mesh::keep_last(1000)};
    std::string answer; // as much of it as has arrived

    conversation join(mesh::process &self, const mesh::client &) const
    {
        return {history.last(50), self.is_fetching("answer") ? std::optional(answer) : std::nullopt};
    }
    void ask(mesh::process &self, const mesh::client &, const std::string &text)
    {
        if (self.is_fetching("answer"))
            mesh::refuse(409, "Wait for the answer, or stop it.");
        say(self, {"user", text});
        const char *model = std::getenv("AGENT_MODEL");
        const prompt request{model != nullptr ? model : "default", history.last(50)};
        self.fetch("answer", mesh::http::post("model", "/chat/completions").json(request).attempts(5), &agent::done,
                   mesh::on_start(&agent::reset), mesh::on_event(&agent::token));
    }
    void stop(mesh::process &self, const mesh::client &)
    {
        if (!self.is_fetching("answer"))
            return;
        self.cancel_fetch("answer");
        say(self, {"assistant", std::exchange(answer, "")});
    }

    void reset(mesh::process &self)
    {
        answer.clear();
        self.broadcast("reset", message{"assistant", ""});
    }
    void token(mesh::process &self, const chunk &next)
    {
        for (const choice &each : next.choices) {
            answer += each.delta.content;
            self.broadcast("token", each.delta);
        }
    }
    void done(mesh::process &self, const mesh::http::response &r)
    {
        const message said{"assistant", std::exchange(answer, "")};
        if (r.ok())
            return say(self, said);
        self.broadcast("failed", message{"error", r.status != 0 ? "status " + std::to_string(r.status) : r.error});
    }
    void say(mesh::process &self, const message &said)
    {
        history.append(said);
        self.broadcast("said", said);
    }
};
MESH_FIELDS(agent, answer);
MESH_TABLES(agent, history);
MESH_METHODS(agent, join, ask, stop, reset, token, done);
MESH_ACTOR(agent, "Agent", mesh::durable);
