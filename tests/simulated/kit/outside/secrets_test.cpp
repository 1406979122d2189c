// Tests of secrets and services in C++, without files.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct vault {
    int reads = 0;
    std::string read(mesh::process &self, const std::string &name)
    {
        reads++;
        std::string value;
        const int error = error_of([&] { value = self.secret(name.c_str()); });
        return error == MESH_ENOSECRET ? "unknown" : value;
    }
};
MESH_FIELDS(vault, reads);
MESH_METHODS(vault, read);

void add_vault(mesh::node_ref server)
{
    server.add<vault>("Vault");
    server.add_capability("bank");
}

void servers_keep_secrets_and_services()
{
    mesh::test test;
    mesh::service_options model("https://model.test/v1");
    model.bearer = "key";
    test.on_start(add_vault);
    CHECK(error_of([&] { test.add_service("model", model); }) == MESH_ENOSECRET);
    test.set_secret("key", "first");
    test.add_service("model", model);
    test.add_service("plain", "http://plain.test");
    test.allow_fetch_ranges({"127.0.0.1", "::1"});
    const auto main_vault = test.get<vault>("bank", "main");
    CHECK_TEXT(main_vault.call(&vault::read, "key"), "first");
    CHECK_TEXT(main_vault.call(&vault::read, "other"), "unknown");
    test.set_secret("key", std::string(1000, 'x'));
    test.restart(0, add_vault);
    CHECK(main_vault.call(&vault::read, "key") == std::string(1000, 'x'));
    CHECK(error_of([&] { test.server().add_service("model", model); }) == MESH_EEXISTS);
}

void text_is_percent_encoded()
{
    CHECK_TEXT(mesh::url_encoded(""), "");
    CHECK_TEXT(mesh::url_encoded("aZ9-._~ /?&=+%#\u00e9"), "aZ9-._~%20%2F%3F%26%3D%2B%25%23%C3%A9");
    CHECK_TEXT(mesh::url_encoded(std::string_view("\0", 1)), "%00");
}

} // namespace

int main()
{
    servers_keep_secrets_and_services();
    text_is_percent_encoded();
    return failures != 0;
}
