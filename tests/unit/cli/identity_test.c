/* Tests that node names and cookies follow the rules of erl, and the list of local hosts. */
#include "support/check.h"

#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/config/identity.h"
#include "cli/text/text.h"

static const struct host with_domain = {"box.example.org", "box"}, bare = {"", "box"}, nameless = {"", ""};

/* Returns the full node name that results from a setting, or NULL with *reason if it is refused. */
static const char *name_of(enum setting which, const char *text, const struct host *host, mesh_reason *reason)
{
    static char name[MESH_NAME_SIZE];
    struct settings s;
    enum setting blamed = SETTING_COUNT;
    settings_init(&s);
    assert_true(settings_begin(&s, which, FROM_FLAG, 0, reason));
    assert_true(settings_put(&s, which, text, strlen(text), reason));
    bool ok = identity_name(&s, host, name, &blamed, reason);
    assert_int_equal(blamed, which);
    settings_fini(&s);
    return ok ? name : NULL;
}

TEST(node_names_get_a_host)
{
    mesh_reason reason;
    assert_string_equal(name_of(SETTING_SNAME, "game", &with_domain, &reason), "game@box");
    assert_string_equal(name_of(SETTING_SNAME, "game", &bare, &reason), "game@box");
    assert_string_equal(name_of(SETTING_SNAME, "game@other", &bare, &reason), "game@other");
    assert_string_equal(name_of(SETTING_NAME, "game", &with_domain, &reason), "game@box.example.org");
    assert_string_equal(name_of(SETTING_NAME, "game@127.0.0.1", &nameless, &reason), "game@127.0.0.1");
    assert_string_equal(name_of(SETTING_NAME, "game@localhost", &nameless, &reason), "game@localhost");
    assert_null(name_of(SETTING_SNAME, "game@127.0.0.1", &bare, &reason));
    assert_string_equal(reason.text, "expected a host without dots, got \"127.0.0.1\" (use name instead of sname)");
    assert_null(name_of(SETTING_NAME, "game", &bare, &reason));
    assert_string_equal(reason.text, "expected game@HOST, because this machine has no domain name");
    assert_null(name_of(SETTING_SNAME, "game", &nameless, &reason));
    char longest[256];
    memset(longest, 'a', 255);
    longest[255] = '\0';
    assert_null(name_of(SETTING_SNAME, longest, &bare, &reason));
    struct settings s;
    char name[MESH_NAME_SIZE];
    enum setting which;
    settings_init(&s);
    assert_true(identity_name(&s, &bare, name, &which, &reason)); /* A node may have no name. */
    assert_string_equal(name, "");
}

TEST(the_host_name_is_read)
{
    struct host host;
    host_read(&host, false);
    assert_null(strchr(host.short_name, '.'));
    assert_true(host.full[0] == '\0' || strncmp(host.full, host.short_name, strlen(host.short_name)) == 0);
}

TEST(every_address_is_listed_once)
{
    char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE];
    const size_t count = hosts_list_local(hosts);
    unsigned loopback = 0;
    assert_true(count >= 2 && count <= HOSTS_LOCAL_MAX);
    for (size_t i = 0; i < count; i++) {
        loopback += strcmp(hosts[i], "127.0.0.1") == 0 || strcmp(hosts[i], "localhost") == 0;
        assert_true(hosts[i][0] != '\0' && strchr(hosts[i], '%') == NULL);
        for (size_t j = 0; j < i; j++)
            assert_int_not_equal(strcasecmp(hosts[i], hosts[j]), 0);
    }
    assert_int_equal(loopback, 2);
}

static void cookie(const char *text, size_t len, const char *wanted)
{
    char out[COOKIE_SIZE];
    mesh_reason reason;
    bool ok = cookie_parse(text, len, out, &reason);
    assert_int_equal(ok, wanted != NULL);
    if (ok)
        assert_string_equal(out, wanted);
}

TEST(cookies_are_read_as_erl_does)
{
    char text[300];
    cookie("mesh", 4, "mesh");
    cookie("mesh\n", 5, "mesh");
    cookie("mesh\r\n", 6, "mesh");
    cookie("mesh \n\n \r\n", 10, "mesh "); /* A space before the end of the line is part of the cookie. */
    cookie("a b", 3, "a b");
    cookie("", 0, NULL);
    cookie("\n", 1, NULL);
    cookie("a\nb", 3, NULL);
    cookie("a\tb", 3, NULL);
    cookie("a\0", 2, NULL);
    cookie("gr\303\274n", 5, NULL);
    memset(text, 'a', sizeof text);
    cookie(text, 256, NULL);
    text[255] = '\n';
    char longest[256];
    memset(longest, 'a', 255);
    longest[255] = '\0';
    cookie(text, 256, longest);
}

TEST(a_cookie_file_must_be_private)
{
    char path[] = "/tmp/mesh-cookie-XXXXXX", out[COOKIE_SIZE], wanted[256];
    mesh_reason reason;
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "mesh\n", 5), 5);
    static const mode_t open_modes[] = {0640, 0604, 0620, 0602, 0610, 0601};
    for (size_t i = 0; i < sizeof open_modes / sizeof open_modes[0]; i++) {
        assert_int_equal(fchmod(fd, open_modes[i]), 0);
        assert_false(cookie_read(path, out, &reason));
        snprintf(wanted, sizeof wanted, "%s: must be accessible only by its owner, but has mode %04o; run chmod 400 %s",
                 path, (unsigned)open_modes[i], path);
        assert_string_equal(reason.text, wanted);
    }
    assert_int_equal(fchmod(fd, 0400), 0);
    assert_true(cookie_read(path, out, &reason));
    assert_string_equal(out, "mesh");
    assert_int_equal(write(fd, "x", 1), 1);
    assert_false(cookie_read(path, out, &reason));
    snprintf(wanted, sizeof wanted,
             "%s:1: expected one line of printable ASCII as the cookie, got an invalid character at byte 6", path);
    assert_string_equal(reason.text, wanted);
    close(fd);
    unlink(path);
    assert_false(cookie_read(path, out, &reason));
    snprintf(wanted, sizeof wanted, "%s: No such file or directory", path);
    assert_string_equal(reason.text, wanted);
    assert_false(cookie_read("/tmp", out, &reason));
    assert_string_equal(reason.text, "/tmp: expected a regular file");
}

TEST(the_cookie_has_one_source)
{
    struct settings s;
    char path[64];
    mesh_reason reason;
    settings_init(&s);
    assert_true(identity_cookie_file(&s, "/home/ada", path, sizeof path, &reason));
    assert_string_equal(path, "/home/ada/.erlang.cookie");
    assert_false(identity_cookie_file(&s, NULL, path, sizeof path, &reason));
    assert_false(identity_cookie_file(&s, "", path, sizeof path, &reason));
    assert_false(identity_cookie_file(&s, "/home/ada", path, 12, &reason));
    assert_true(settings_begin(&s, SETTING_COOKIE_FILE, FROM_FLAG, 0, &reason));
    assert_true(settings_put(&s, SETTING_COOKIE_FILE, "f", 1, &reason));
    assert_true(identity_cookie_file(&s, NULL, path, sizeof path, &reason));
    assert_string_equal(path, "f");
    settings_fini(&s);
    assert_true(settings_begin(&s, SETTING_COOKIE, FROM_FLAG, 0, &reason));
    assert_true(settings_put(&s, SETTING_COOKIE, "mesh", 4, &reason));
    assert_true(identity_cookie_file(&s, NULL, path, sizeof path, &reason));
    assert_string_equal(path, "");
    settings_fini(&s);
}

static void put_cookie(const char *path)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fclose(f), 0);
}

TEST(the_cookie_is_found_in_the_xdg_directory)
{
    char home[] = "/tmp/mesh-home-XXXXXX", config[64], cookie[96], path[96], at_home[64];
    struct settings s;
    mesh_reason reason;
    settings_init(&s);
    assert_non_null(mkdtemp(home));
    snprintf(config, sizeof config, "%s/erlang", home);
    snprintf(cookie, sizeof cookie, "%s/.erlang.cookie", config);
    snprintf(at_home, sizeof at_home, "%s/.erlang.cookie", home);
    assert_int_equal(mkdir(config, 0700), 0);
    assert_int_equal(setenv("XDG_CONFIG_HOME", home, 1), 0);
    put_cookie(cookie);
    assert_true(identity_cookie_file(&s, home, path, sizeof path, &reason));
    assert_string_equal(path, cookie);
    put_cookie(at_home); /* The file in the home directory takes precedence. */
    assert_true(identity_cookie_file(&s, home, path, sizeof path, &reason));
    assert_string_equal(path, at_home);
    unsetenv("XDG_CONFIG_HOME");
    unlink(at_home);
    unlink(cookie);
    rmdir(config);
    rmdir(home);
    settings_fini(&s);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}
