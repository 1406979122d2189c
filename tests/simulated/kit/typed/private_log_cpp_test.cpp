// Tests that the log shows only the types of a C++ actor's wrong values, and that only the caller gets the values
// themselves.
#include <map>
#include <mesh_test.hpp>

extern "C" {
#include "support/check.h"
#include "support/logged.h"
}

namespace
{

struct vault {
    int sum = 0;

    void add(const std::map<std::string, int> &amounts)
    {
        sum += static_cast<int>(amounts.size());
    }
    void parse(const std::string &json)
    {
        add(mesh::from_json<std::map<std::string, int>>(json));
    }
    void parse_later(mesh::process &self, const std::string &json)
    {
        self.node().spawn([json] { return mesh::from_json<int>(json); }).get();
    }
};
MESH_FIELDS(vault, sum);
MESH_METHODS(vault, add, parse, parse_later);

mesh::test_options options()
{
    mesh::test_options made;
    made.node.log = logged_sink;
    logged_clear();
    return made;
}

void assert_private(const char *line)
{
    mesh_test_settle();
    assert_int_equal(logged_count("*hunter2*"), 0);
    assert_logged("%s", line);
}

TEST(a_cast_is_logged_with_types_and_a_caller_gets_the_values)
{
    mesh::test test(options());
    test.add<vault>("Vault");
    test.add_capability("c");
    mesh_request ada{};
    ada.capability = "c";
    ada.module = "Vault";
    ada.id = mesh_str("ada");
    const char *const message = R"({:add, %{"hunter2" => :hunter2}})";
    assert_non_null(strstr(mesh_test_call(test.get(), "c", "Vault", "ada", message), "got :hunter2"));
    ada.payload = mesh_constant(R"({:add, %{"hunter2" => :hunter2}})");
    assert_int_equal(mesh_cast(test.get(), &ada), MESH_OK);
    assert_private("WARN typed actor refused a message *<string>]: expected integer, got <atom>*");
}

TEST(a_document_that_a_call_or_its_task_cannot_read_is_logged_with_types)
{
    static const char *const cases[][2] = {{R"({:parse, "hunter2"})", "WARN *:bad_json*column 1*"},
                                           {R"({:parse, "{\"pin\": \"hunter2\"}"})", "WARN *:bad_json*got <string>*"},
                                           {R"({:parse_later, "\"hunter2\""})", "WARN *:bad_json*got <string>*"}};
    mesh::test test(options());
    test.add<vault>("Vault");
    test.add_capability("c");
    for (const auto &one : cases) {
        logged_clear();
        assert_string_equal(mesh_test_call(test.get(), "c", "Vault", "ada", one[0]), "MESH_ECRASHED");
        assert_private(one[1]);
    }
}

} // namespace
