// Tests of cron reminders in C++. The kit's clock begins on 1 January 2026, at 1:00 UTC.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

struct customer {
    std::string bills;

    std::string subscribe(mesh::process &self, const std::string &expression, const std::string &zone) const
    {
        try {
            self.remind("bill", mesh::cron(expression, zone), &customer::bill, 5);
            self.remind("extra", mesh::cron("3 1 1 1 *"), &customer::bill, 7);
            self.remind(mesh::cron("1 1 * * *"), &customer::greet);
            self.remind("untyped", mesh::cron("11 1 * * *"), mesh::atom("greet"));
            return "ok";
        } catch (const mesh::error &e) {
            return e.what();
        }
    }
    void bill(mesh::process &self, int cents)
    {
        bills += std::to_string(cents) + "@" + std::to_string(self.due().time_since_epoch() / 1min % 60) + "+" +
                 std::to_string(self.missed()) + " ";
    }
    void greet()
    {
        bills += "hello ";
    }
    std::string cancel(mesh::process &self) const
    {
        self.cancel_reminder(&customer::bill);
        return bills;
    }
};
MESH_FIELDS(customer, bills);
MESH_METHODS(customer, subscribe, bill, greet, cancel);

void reminders_survive_passivation_and_kills()
{
    mesh::test_options options;
    options.node = quiet(1);
    mesh::test test(options);
    test.add<customer>("Customer", mesh::durable);
    test.add_capability("billing");
    auto ada = test.get<customer>("billing", "ada");
    CHECK(ada.call(&customer::subscribe, "0 9 32 * *", "UTC").find("day of month: ") == 0);
    CHECK(ada.call(&customer::subscribe, "@daily", "Mars/Olympus").find("Mars/Olympus") != std::string::npos);
    CHECK(ada.call(&customer::subscribe, "@daily", std::string("UTC\0x", 5)).find("NUL") != std::string::npos);
    CHECK_TEXT(ada.call(&customer::subscribe, "*/2 * * * *", "UTC"), "ok");
    CHECK(test.passivate("billing") == 1);
    test.advance(3min);
    test.kill();
    test.advance(5min);
    test.start();
    test.advance(2min);
    CHECK_TEXT(ada.call(&customer::cancel), "hello 5@2+0 7@3+0 5@4+2 5@10+0 ");
    test.advance(5min);
    CHECK_TEXT(ada.call(&customer::cancel), "hello 5@2+0 7@3+0 5@4+2 5@10+0 hello ");
}

void the_next_time_needs_no_node()
{
    CHECK(mesh::cron("@hourly").next(mesh::clock::time_point(90min)) == mesh::clock::time_point(2h));
    CHECK(error_of([] { (void)mesh::cron("* *").next(); }) == MESH_EBADCRON);
}

} // namespace

int main()
{
    reminders_survive_passivation_and_kills();
    the_next_time_needs_no_node();
    return failures != 0;
}
