// Tests of the hazards of typed C++ actors, and of the safe alternatives.
#include <vector>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

extern "C" {
#include "support/logged.h"
}

using namespace std::chrono_literals;

namespace
{

struct logged_test : mesh::test {
    static mesh::test_options options()
    {
        mesh::test_options made;
        made.node.log = logged_sink;
        return made;
    }
    logged_test() : test(options())
    {
        logged_clear();
        add_capability("app");
    }
    ~logged_test()
    {
        CHECK(logged_count("* hazard=*") == 0);
    }
};

// ---- Refusals and reminders ----

struct hall {
    std::int64_t held = 0;

    void join(const mesh::client &) const
    {
    }
    void refuse()
    {
        held++;
        mesh::refuse(409, "taken");
    }
    void refuse_too()
    {
        refuse();
    }
    void undo(mesh::process &self)
    {
        held++;
        self.broadcast("held", *this);
        mesh::roll_back(409, "taken");
    }
    void click(mesh::process &self, const mesh::requester &)
    {
        undo(self);
    }
    void undo_later(mesh::deferred<int> &)
    {
        held++;
        mesh::roll_back("later");
    }
    void hold(mesh::process &self, int seat)
    {
        self.remind("release", 5s, &hall::release, seat);
    }
    void hold_as(mesh::process &self, const std::string &name, int seat)
    {
        self.remind(name, 5s, &hall::release, seat);
    }
    void cancel(mesh::process &self, std::string_view name)
    {
        self.cancel_reminder(name);
    }
    void release(int seat)
    {
        held += std::vector<int>{1, 10, 100}.at(static_cast<std::size_t>(seat));
    }
    void sign(mesh::process &self, const mesh::requester &) const
    {
        (void)self.secret("hook-key");
    }
    std::int64_t read() const
    {
        return held;
    }
};
MESH_FIELDS(hall, held);
MESH_METHODS(hall, join, refuse, refuse_too, undo, click, undo_later, hold, hold_as, cancel, release, sign, read);

void a_refusal_that_undoes_a_change_is_logged_and_a_roll_back_is_not()
{
    logged_test test;
    test.add<hall>("Hall", mesh::durable);
    const auto main = test.get<hall>("app", "main");
    mesh::test_client ada = test.connect("ada");
    CHECK(ada.request(main, "click").status == 409);
    CHECK_TEXT(main.try_call(&hall::undo).reason().inspect(), "\"taken\"");
    CHECK(main.try_call(&hall::undo_later).refused());
    CHECK(static_cast<bool>(ada.join(main)));
    CHECK(ada.push("click").status == 409 && main.try_call(&hall::undo).refused());
    CHECK(!ada.next() && !ada.lost());
    CHECK(main.call(&hall::read) == 0 && logged_count("WARN *") == 0);

    CHECK(main.try_call(&hall::refuse).refused());
    main.cast(&hall::refuse_too);
    CHECK(main.call(&hall::read) == 0);
    assert_logged("WARN refusal has undone a change method=refuse hint=*self.commit()*mesh::roll_back* id=\"main\"");
    assert_logged("WARN refusal has undone a change method=refuse_too *");
}

void reminders_with_different_names_coexist()
{
    logged_test test;
    test.add<hall>("Hall", mesh::durable, mesh::on_purpose("committed_refusal"));
    const auto main = test.get<hall>("app", "main");
    for (int seat = 0; seat < 3; seat++)
        main.call(&hall::hold_as, "seat " + std::to_string(seat), seat);
    main.call(&hall::cancel, "seat 1");
    test.advance(6s);
    CHECK(main.call(&hall::read) == 101);
}

void failures_name_their_method_and_cause()
{
    logged_test test;
    test.add<hall>("Plain", mesh::durable(false), mesh::on_purpose("not_durable"));
    CHECK_TEXT(test.get<hall>("app", "a").try_call(&hall::hold, 1).reason().inspect(), ":MESH_EINVAL");
    assert_logged("WARN message failed * method=hold function=mesh_remind why=\"*: give the node a store, *\"");
    CHECK(test.connect("ada").request(test.get<hall>("app", "b"), "click").error == MESH_ECRASHED);
    assert_logged("WARN message failed * method=click function=mesh_roll_back why=\"*: give the node a store, *\"");
    (void)test.connect("ada").request(test.get<hall>("app", "c"), "sign");
    assert_logged("WARN message failed * method=sign function=mesh_secret why=\"this node has no secret hook-key: *\"");
    test.add<hall>("Hall", mesh::durable, mesh::on_purpose("refused_message"));
    test.get<hall>("app", "d").call(&hall::hold, 7);
    test.advance(5500ms);
    assert_logged("WARN message failed * reason=\"{:cpp_exception, *\" method=release hint=\"catch the exception*\"");
    test.strict();
    (void)test.try_call({"app", "Hall", "e"}, mesh::atom("buy"));
    assert_logged("WARN typed actor refused a message * method=buy hint=\"*MESH_METHODS*\"");
    CHECK(test.connect("ada").request(test.get<hall>("app", "e"), "read").status == 404);
    assert_logged("WARN typed actor refused a message * method=read hint=\"*mesh::client*\"");
}

// ---- Restores and passivation ----

struct listener {
    void init(mesh::process &self)
    {
        self.subscribe("news");
    }
};
struct renewing : listener {
    void after_restore(mesh::process &self)
    {
        init(self);
    }
};
struct stateless {
};
struct stateful {
    int count = 0;
};
MESH_FIELDS(listener);
MESH_FIELDS(renewing);
MESH_METHODS(listener);
MESH_METHODS(renewing);
MESH_METHODS(stateless);

void the_library_knows_which_classes_restore_and_have_a_state()
{
    logged_test test;
    test.add<listener>("Listener");
    test.add<renewing>("Renewing");
    test.add<stateless>("Stateless");
    test.add(mesh::module<stateful>("Stateful"));
    test.add(mesh::module<stateless>("Untyped"));
    for (const char *module : {"Listener", "Renewing", "Stateless", "Stateful", "Untyped"})
        (void)test.try_call({"app", module, "x"}, 1);
    assert_logged("WARN * method=handle_call module=Untyped * hazard=no_handler *");
    assert_logged("WARN * method=handle_call module=Stateful * hazard=no_handler *");
    CHECK(test.passivate("app") == 3);
    assert_logged("WARN * module=Stateful hint=\"define both snapshot and restore\" hazard=discarded_state *");
}

} // namespace

int main()
{
    a_refusal_that_undoes_a_change_is_logged_and_a_roll_back_is_not();
    reminders_with_different_names_coexist();
    failures_name_their_method_and_cause();
    the_library_knows_which_classes_restore_and_have_a_state();
    return failures != 0;
}
