// The typed calls of C++ to many processes at once, and through a queue.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct stall {
    int sold = 0;

    std::string name(mesh::process &self, const std::string &title) const
    {
        if (self.id() == "closed")
            mesh::refuse(mesh::atom("closed"));
        if (self.id() == "broken")
            throw mesh::error(MESH_ESYSTEM);
        return title + std::string(self.id());
    }
    void sell(int count)
    {
        sold += count;
    }
    // Waits for calls inside a catch block. The exception that is being handled must survive that wait.
    std::string survey(mesh::process &self) const
    {
        const std::vector others{self.get<stall>("c", "a"), self.get<stall>("c", "b")};
        try {
            throw std::runtime_error("!");
        } catch (const std::exception &e) {
            const auto names = mesh::call_all(others, &stall::name, "Mr ");
            return names[0].value() + names[1].value() + e.what();
        }
    }
};
MESH_FIELDS(stall, sold);
MESH_METHODS(stall, name, sell, survey);

struct market : mesh::node {
    market() : mesh::node(quiet(1))
    {
        add<stall>("Stall");
        add_capability("c");
    }
};

void each_process_has_its_own_result()
{
    market node;
    std::vector<mesh::actor<stall>> stalls;
    CHECK(mesh::call_all(stalls, &stall::sell, 1).empty());
    for (const char *id : {"a", "closed", "broken", "b"})
        stalls.push_back(node.get<stall>("c", id));
    stalls.push_back(node.get<stall>("nowhere", "a"));
    const auto names = mesh::call_all(stalls, &stall::name, "Ms ");
    CHECK(names.size() == 5);
    CHECK_TEXT(names[0].value(), "Ms a");
    CHECK(names[1].refused() && names[1].reason().as<mesh::atom>() == mesh::atom("closed"));
    CHECK(names[2].number() == MESH_ECRASHED);
    CHECK_TEXT(names[3].value(), "Ms b");
    CHECK(names[4].number() == MESH_ENOCAPABILITY);
    CHECK(mesh::call_all(stalls, &stall::sell, 1)[1].number() == MESH_OK);
    CHECK_TEXT(node.get<stall>("c", "boss").call(&stall::survey), "Mr aMr b!");
    stalls.push_back(stalls[0].with_key("k"));
    CHECK(error_of([&] { mesh::call_all(stalls, &stall::sell, 1); }) == MESH_EINVAL);
}

void a_queue_runs_its_callbacks_in_the_loop()
{
    market node;
    const auto held = std::make_shared<int>();
    std::string heard;
    const auto hear = [&heard, held](const mesh::result<std::string> &name) {
        heard += name.refused() ? "refused" : name.value();
    };
    const long holders = held.use_count();
    {
        mesh::queue replies(node);
        for (const char *id : {"a", "broken", "closed"}) {
            node.get<stall>("c", id).call_queued(replies, hear, &stall::name, "Ms ");
            mesh_test_settle();
        }
        CHECK(heard.empty() && replies.waiting() == 3 && replies.fd() >= 0);
        CHECK(error_of([&] { replies.run(); }) == MESH_ECRASHED);
        CHECK(replies.run() == 1 && replies.run() == 0);
        CHECK_TEXT(heard, "Ms arefused");

        const auto lost = node.get<stall>("nowhere", "a");
        CHECK(error_of([&] { lost.call_queued(replies, hear, &stall::name, ""); }) == MESH_ENOCAPABILITY);
        CHECK(held.use_count() == holders);
        node.get<stall>("c", "a").call_queued(replies, hear, &stall::name, "");
        mesh_test_settle();
        node.get<stall>("c", "b").call_queued(replies, hear, &stall::name, "");
    }
    CHECK(held.use_count() == holders);
    mesh_test_settle();
    CHECK_TEXT(heard, "Ms arefused");
}

} // namespace

int main()
{
    for (const auto test : {each_process_has_its_own_result, a_queue_runs_its_callbacks_in_the_loop}) {
        mesh_test_begin(1);
        test();
        mesh_test_end();
    }
    return failures != 0;
}
