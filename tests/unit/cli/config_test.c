/* Tests of the configuration file parser: accepted syntax, and the error message for each kind of invalid input. */
#include "support/check.h"

#include <unistd.h>

#include "cli/config/sources.h"
#include "cli/text/text.h"

static const char sound[] = "# all kinds of values\n"
                            "name: game@127.0.0.1\n"
                            "cookie: '0123'\n"
                            "modules: [./game.so, \"./chat.so\"]\n"
                            "capabilities:\n"
                            "  - game\n"
                            "  - name: chat\n"
                            "    strategy: modulo\n"
                            "    shards: 1024\n"
                            "    weight: 2\n"
                            "wait-for: 2\n"
                            "no-epmd: true\n"
                            "gossip:\n"
                            "  port: 45893\n"
                            "  broadcast_only: true\n"
                            "  multicast_addr: 255.255.255.255\n"
                            "local-epmd: false\n"
                            "epmd: {hosts: [a@b], timeout: 100}\n"
                            "log-level: warn\n"
                            "max-message: 104857600\n";

static bool parse(struct settings *s, const char *text, size_t len, mesh_reason *reason)
{
    settings_init(s);
    reason->text[0] = '\0';
    /* The copy has the exact size, so that a sanitizer detects a read beyond it. */
    char *bytes = malloc(len > 0 ? len : 1);
    assert_non_null(bytes);
    memcpy(bytes, text, len);
    bool ok = config_parse(s, "f.yml", (mesh_bytes){bytes, len}, reason);
    free(bytes);
    return ok;
}

static void check_sound(const struct settings *s)
{
    assert_string_equal(settings_text(s, SETTING_NAME), "game@127.0.0.1");
    assert_int_equal(s->values[SETTING_NAME].line, 2);
    assert_string_equal(settings_text(s, SETTING_COOKIE), "0123");
    assert_int_equal(s->values[SETTING_MODULES].count, 2);
    assert_string_equal(s->values[SETTING_MODULES].list[1], "./chat.so");
    assert_int_equal(s->capability_count, 2);
    assert_string_equal(s->capabilities[1].name, "chat");
    assert_int_equal(s->capabilities[1].strategy, MESH_MODULO);
    assert_int_equal(s->capabilities[1].shards, 1024);
    assert_int_equal(s->capabilities[1].weight, 2);
    assert_int_equal(settings_number(s, SETTING_WAIT_FOR), 2);
    assert_true(settings_on(s, SETTING_NO_EPMD));
    assert_true(settings_on(s, SETTING_GOSSIP));
    assert_int_equal(settings_number(s, SETTING_GOSSIP_PORT), 45893);
    assert_true(settings_on(s, SETTING_GOSSIP_BROADCAST_ONLY));
    assert_false(settings_on(s, SETTING_LOCAL_EPMD));
    assert_true(settings_on(s, SETTING_EPMD));
    assert_int_equal(settings_number(s, SETTING_EPMD_TIMEOUT), 100);
    assert_int_equal(settings_number(s, SETTING_LOG_LEVEL), 2);
    assert_int_equal(settings_number(s, SETTING_MAX_MESSAGE), 104857600);
    assert_int_equal(s->values[SETTING_MAX_MESSAGE].line, 20);
    assert_int_equal(s->values[SETTING_DRAIN_MS].origin, FROM_DEFAULT);
}

TEST(every_kind_of_value_is_read)
{
    struct settings s;
    mesh_reason reason;
    assert_true(parse(&s, sound, strlen(sound), &reason));
    check_sound(&s);
    settings_fini(&s);
}

TEST(foreign_line_endings_are_accepted)
{
    char text[2 * sizeof sound];
    size_t len = 0;
    struct settings s;
    mesh_reason reason;
    for (const char *c = sound; *c; c++) {
        if (*c == '\n')
            text[len++] = '\r';
        text[len++] = *c;
    }
    assert_true(parse(&s, text, len, &reason));
    check_sound(&s);
    settings_fini(&s);
}

/* The same settings in the different spellings that people, templates and editors produce. */
TEST(other_spellings_are_read)
{
    static const char text[] = "\xef\xbb\xbfname: 'game@127.0.0.1'\r\n"
                               "PORT: \"9100\"\n"
                               "no_epmd: Yes\n"
                               "gossip: TRUE\n"
                               "module: game.so chat.so\n"
                               "capabilities: {game: , chat: {Weight: '2'}}\n"
                               "connect: a@b, c@d\n"
                               "http: localhost:8080\n"
                               "idle-timeout-ms: never\n"
                               "drain-ms: 30s\n"
                               "max-message: 64 MiB\n"
                               "max-processes: 1e+06\n"
                               "max-snapshot-bytes: infinity\n"
                               "log-level: Warning\n"
                               "listen: '[::1]'\n"
                               "cookie: ~\n"
                               "wait-for: Null\n"
                               "workers:\n";
    struct settings s;
    mesh_reason reason;
    assert_true(parse(&s, text, strlen(text), &reason));
    assert_string_equal(settings_text(&s, SETTING_NAME), "game@127.0.0.1");
    assert_int_equal(settings_number(&s, SETTING_PORT), 9100);
    assert_true(settings_on(&s, SETTING_NO_EPMD));
    assert_true(settings_on(&s, SETTING_GOSSIP));
    assert_int_equal(s.values[SETTING_MODULES].count, 2);
    assert_int_equal(s.capability_count, 2);
    assert_string_equal(s.capabilities[1].name, "chat");
    assert_int_equal(s.capabilities[1].weight, 2);
    assert_string_equal(s.values[SETTING_CONNECT].list[1], "c@d");
    assert_int_equal(settings_number(&s, SETTING_IDLE_TIMEOUT_MS), 0);
    assert_int_equal(settings_number(&s, SETTING_DRAIN_MS), 30000);
    assert_int_equal(settings_number(&s, SETTING_MAX_MESSAGE), 64 << 20);
    assert_int_equal(settings_number(&s, SETTING_MAX_PROCESSES), 1000000);
    assert_int_equal(settings_number(&s, SETTING_MAX_SNAPSHOT_BYTES), 0);
    assert_int_equal(settings_number(&s, SETTING_LOG_LEVEL), 2);
    assert_string_equal(settings_text(&s, SETTING_LISTEN), "::1");
    assert_int_equal(s.values[SETTING_WAIT_FOR].origin, FROM_DEFAULT);
    assert_int_equal(s.values[SETTING_COOKIE].origin, FROM_DEFAULT);
    assert_int_equal(s.values[SETTING_WORKERS].origin, FROM_DEFAULT);
    settings_fini(&s);
}

TEST(an_empty_file_sets_nothing)
{
    static const char *const texts[] = {"", "\n", "# a comment\n", "---\n", "---\n...\n", "~\n", "{}\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct settings s;
        mesh_reason reason;
        assert_true(parse(&s, texts[i], strlen(texts[i]), &reason));
        for (enum setting which = 0; which < SETTING_COUNT; which++)
            assert_int_equal(s.values[which].origin, FROM_DEFAULT);
        settings_fini(&s);
    }
}

struct fault {
    const char *text;
    size_t len; /* The length of the text, or 0 if it ends at its NUL. */
    const char *reason;
};

static const struct fault faults[] = {
    /* Invalid keys. */
    {"prot: 1\n", 0, "f.yml:1: expected a setting, got \"prot\"; did you mean port?"},
    {"\n\nfrobnicate: 1\n", 0, "f.yml:3: expected a setting, got \"frobnicate\""},
    {"gossip:\n  prt: 1\n", 0, "f.yml:2: gossip: expected a setting, got \"prt\"; did you mean port?"},
    {"<<: {port: 1}\n", 0, "f.yml:1: expected a setting, got \"<<\""},
    {"? [a]\n: 1\n", 0, "f.yml:1: expected a setting, got a list"},
    {"port: 1\nworkers: 2\nport: 1\n", 0, "f.yml:3: port: given twice (first on line 1)"},
    {"gossip:\n  port: 1\n  port: 1\n", 0, "f.yml:3: gossip.port: given twice (first on line 2)"},
    {"gossip: true\ngossip: {}\n", 0, "f.yml:2: gossip: given twice (first on line 1)"},
    {"name: a\nsname: b\n", 0, "f.yml:2: sname: cannot be combined with name"},
    {"\"po\\0rt\": 1\n", 0, "f.yml:1: expected a setting, got \"po\\x00rt\""},
    /* Values of the wrong kind. */
    {"port: [80]\n", 0, "f.yml:1: port: expected a number from 1 to 65535, got a list"},
    {"port: ''\n", 0, "f.yml:1: port: expected a number from 1 to 65535, got \"\""},
    {"port: 1.5\n", 0, "f.yml:1: port: expected a number from 1 to 65535, got \"1.5\""},
    {"port: -1\n", 0, "f.yml:1: port: expected a number from 1 to 65535, got \"-1\""},
    {"port: 99999999999999999999\n", 0,
     "f.yml:1: port: expected a number from 1 to 65535, got \"99999999999999999999\""},
    {"no-epmd: 2\n", 0, "f.yml:1: no-epmd: expected true or false, got \"2\""},
    {"max-message: 64M\n", 0,
     "f.yml:1: max-message: expected a size such as 64MiB or 64MB, or bytes from 1024 to 1073741824, got \"64M\""},
    {"gossip: 2\n", 0, "f.yml:1: gossip: expected true, false, or a mapping with its options, got \"2\""},
    {"gossip:\n", 0, "f.yml:1: gossip: expected true, false, or a mapping with its options, got \"\""},
    {"name: {a: b}\n", 0,
     "f.yml:1: name: expected NAME or NAME@HOST, with letters, digits, _ and - in NAME, got a mapping"},
    {"cookie:\n", 0, "f.yml:1: cookie: expected 1 to 255 printable ASCII characters"},
    {"cookie: ${MESH_NO_SUCH}\n", 0, "f.yml:1: cookie: ${MESH_NO_SUCH} is not set in the environment"},
    {"cookie: \"a\\0b\"\n", 0, "f.yml:1: cookie: expected 1 to 255 printable ASCII characters"},
    {"cookie-file: \"a\\0b\"\n", 0, "f.yml:1: cookie-file: expected a string without control characters"},
    {"log-level: loud\n", 0, "f.yml:1: log-level: expected error, warn, info or debug, got \"loud\""},
    {"dns-poll: {query: a..b}\n", 0,
     "f.yml:1: dns-poll.query: expected a DNS name such as game.example.com, got \"a..b\""},
    {"dns-poll: {node_basename: a@b}\n", 0,
     "f.yml:1: dns-poll.node_basename: expected 1 to 63 letters, digits, - and _, got \"a@b\""},
    {"kubernetes-dns:\n  service: game.\n  server: \"[::1]:53\"\n  application_name: a.b\n", 0,
     "f.yml:4: kubernetes-dns.application_name: expected 1 to 63 letters, digits, - and _, got \"a.b\""},
    {"dns-poll:\n  server: 127.0.0.1:53\n  poll_interval: 9\n", 0,
     "f.yml:3: dns-poll.poll_interval: expected a duration such as 30s, or milliseconds from 10 to 3600000, got \"9\""},
    {"dns-poll: {server: \"127.0.0.1:65536\"}\n", 0,
     "f.yml:1: dns-poll.server: expected ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT, got \"127.0.0.1:65536\""},
    {"dns-poll: {server: \"[::1]\"}\n", 0,
     "f.yml:1: dns-poll.server: expected ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT, got \"[::1]\""},
    /* Invalid lists. */
    {"modules: {a: b}\n", 0, "f.yml:1: modules: expected a list, got a mapping"},
    {"modules:\n - a\n - [b]\n", 0, "f.yml:3: modules: expected a list of strings, got a list"},
    {"modules:\n - a\n -\n", 0, "f.yml:3: modules: expected a list of strings, got \"\""},
    {"connect:\n - a@b\n - a@b\n", 0, "f.yml:3: connect: \"a@b\" is given twice"},
    {"capabilities: {game: 2}\n", 0,
     "f.yml:1: capabilities: expected options such as {weight: 2} after game:, got \"2\""},
    {"capabilities:\n - game: {weight: 2}\n   chat:\n", 0,
     "f.yml:3: capabilities: expected a - before the next capability, got \"chat\""},
    {"capabilities:\n - [a]\n", 0,
     "f.yml:2: capabilities: expected a name, or a mapping with name, strategy, shards, weight, got a list"},
    {"capabilities:\n - a\n - a\n", 0, "f.yml:3: capabilities: \"a\" is given twice"},
    {"capabilities:\n - weight: 2\n", 0, "f.yml:2: capabilities: expected a name among the options"},
    {"capabilities:\n - name: a\n   wait: 1\n", 0,
     "f.yml:3: capabilities: expected name, strategy, shards or weight, got \"wait\""},
    {"capabilities:\n - name: a\n   weight:\n", 0, "f.yml:3: capabilities: weight: expected a value, got \"\""},
    {"capabilities:\n - name: a\n   name: b\n", 0, "f.yml:3: capabilities: name: given twice"},
    {"capabilities:\n - name: a\n   weight: 101\n", 0,
     "f.yml:3: capabilities: weight: expected a number from 1 to 100, got \"101\""},
    /* Invalid or unsupported YAML. */
    {"- port\n", 0, "f.yml:1: expected settings, KEY: VALUE, got a list"},
    {"port\n", 0, "f.yml:1: expected settings, KEY: VALUE, got \"port\""},
    {"port: 1\n---\nport: 2\n", 0, "f.yml:2: expected only one YAML document"},
    {"name: &a b\n", 0, "f.yml:1: expected a plain value, got an anchor"},
    {"port: !!int 1\n", 0, "f.yml:1: expected a plain value, got a tag"},
    {"name: *a\n", 0, "f.yml:1: name: expected NAME or NAME@HOST, with letters, digits, _ and - in NAME, got an alias"},
    {"port: 1\n\tname: a\n", 0, "f.yml:2: invalid YAML: found a tab character that violates indentation"},
    {"```yaml\nport: 1\n", 0, "f.yml:1: invalid YAML: found character that cannot start any token: \"`\""},
    {"name:\u00a0a\n", 0,
     "f.yml:1: expected settings, KEY: VALUE, got \"name:\u00a0a\"; YAML does not treat a no-break space as a space"},
    {"name: a\nport:1\nworkers: 1\n", 0,
     "f.yml:2: expected KEY: VALUE or - VALUE, with a space after the : or -, got \"port:1\""},
    {"connect:\n  - a@h\n  -b@h\r\n", 0,
     "f.yml:3: expected KEY: VALUE or - VALUE, with a space after the : or -, got \"-b@h\""},
    {"name: a\nport = 1", 0,
     "f.yml:2: expected KEY: VALUE or - VALUE, with a space after the : or -, got \"port = 1\""},
    {"connect: [a@h:9100]\n", 0, "f.yml:1: connect: expected a full node name, NAME@HOST, got \"a@h:9100\""},
    {"port: 1\nmodules: [a\n", 0, "f.yml:3: invalid YAML: did not find expected ',' or ']'"},
    {"name: \u201da b\u201d\n", 0, "f.yml:1: expected \" or ' around a string, got typographic quotes"},
    {"connect: [\u2018a@b\u2019]\n", 0, "f.yml:1: expected \" or ' around a string, got typographic quotes"},
    {"drain-ms: 5.000\n", 0,
     "f.yml:1: drain-ms: expected a duration such as 30s, or milliseconds from 1 to 2147483647, got \"5.000\""},
    {"p\0o\0r\0t\0:\0 \0001\0", 14, "f.yml:1: the text is not UTF-8"},
    {"port: 1\r\n\1\n", 11, "f.yml:2: invalid YAML: control characters are not allowed"},
    {"port: 1\nname: \xff\n", 0, "f.yml:2: the text is not UTF-8"},
};

TEST(errors_have_a_line_and_a_message)
{
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        struct settings s;
        mesh_reason reason;
        size_t len = faults[i].len > 0 ? faults[i].len : strlen(faults[i].text);
        assert_false(parse(&s, faults[i].text, len, &reason));
        assert_string_equal(reason.text, faults[i].reason);
        settings_fini(&s);
    }
}

/* Checks that a text is either accepted, or refused with a line number that exists. */
static void try(const char *text, size_t len)
{
    struct settings s;
    mesh_reason reason;
    size_t lines = 1, line = 0;
    for (size_t i = 0; i < len; i++)
        lines += text[i] == '\n' || text[i] == '\r';
    if (!parse(&s, text, len, &reason)) {
        assert_int_equal(sscanf(reason.text, "f.yml:%zu: expected", &line), 1);
        assert_true(line >= 1 && line <= lines + 1);
    }
    settings_fini(&s);
}

TEST(truncated_and_mutated_files_are_safe)
{
    static const char bytes[] = "\0\n\r\t :-[]{}\"'#&*!|>%@`\xff\xc3,?~0";
    char text[sizeof sound];
    for (size_t len = 0; len < sizeof sound; len++)
        try(sound, len);
    for (size_t at = 0; at < strlen(sound); at++)
        for (size_t i = 0; i < sizeof bytes - 1; i++) {
            memcpy(text, sound, sizeof sound);
            text[at] = bytes[i];
            try(text, strlen(sound));
        }
}

TEST(size_and_depth_are_bounded)
{
    struct settings s;
    mesh_reason reason;
    char *text = malloc(CONFIG_MAX_BYTES + 1);
    assert_non_null(text);
    memset(text, '#', CONFIG_MAX_BYTES + 1);
    assert_true(parse(&s, text, CONFIG_MAX_BYTES, &reason));
    settings_fini(&s);
    assert_false(parse(&s, text, CONFIG_MAX_BYTES + 1, &reason));
    assert_string_equal(reason.text, "f.yml: expected at most 1048576 bytes, got 1048577");
    settings_fini(&s);
    memset(text, '[', CONFIG_MAX_BYTES);
    for (int i = 0; i < 6; i++)
        text[i] = "port: "[i];
    assert_false(parse(&s, text, CONFIG_MAX_BYTES, &reason));
    assert_string_equal(reason.text, "f.yml:1: port: expected a number from 1 to 65535, got a list");
    settings_fini(&s);
    free(text);
}

TEST(unreadable_files_are_reported)
{
    struct settings s;
    mesh_reason reason;
    settings_init(&s);
    assert_false(config_read(&s, "/nonexistent/mesh.yml", &reason));
    assert_string_equal(reason.text, "/nonexistent/mesh.yml: No such file or directory");
    assert_false(config_read(&s, "/tmp", &reason));
    assert_string_equal(reason.text, "/tmp: Is a directory");
    char path[] = "/tmp/mesh-config-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, sound, strlen(sound)), (ssize_t)strlen(sound));
    close(fd);
    assert_true(config_read(&s, path, &reason));
    check_sound(&s);
    unlink(path);
    settings_fini(&s);
}

TEST(a_variable_switches_a_strategy)
{
    static const char text[] = "gossip: ${MESH_NO_SUCH:-true}\nlocal-epmd: ${MESH_NO_SUCH:-false}\n";
    struct settings s;
    mesh_reason reason;
    assert_true(parse(&s, text, strlen(text), &reason));
    assert_true(settings_on(&s, SETTING_GOSSIP));
    assert_false(settings_on(&s, SETTING_LOCAL_EPMD));
    settings_fini(&s);
}

/* YAML splits a list in brackets at each comma, and the flag's syntax splits at spaces. */
TEST(an_option_without_its_capability_is_refused)
{
    static const char *const texts[] = {"capabilities: [c,weight=2]", "capabilities: [c, shards=8]",
                                        "capabilities: c, strategy=modulo", "capabilities: {c, weight=2}"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct settings s;
        mesh_reason reason;
        assert_false(parse(&s, texts[i], strlen(texts[i]), &reason));
        assert_non_null(strstr(reason.text, ":1: capabilities: expected a name, got the option"));
        settings_fini(&s);
    }
}

TEST(a_listed_capability_has_the_options_of_the_flag)
{
    static const char text[] = "capabilities:\n - game,weight=2\n - name: a,b\n - eu,west\n - eu,tier=1\n";
    struct settings s;
    mesh_reason reason;
    assert_true(parse(&s, text, strlen(text), &reason));
    assert_int_equal(s.capability_count, 4);
    assert_string_equal(s.capabilities[0].name, "game");
    assert_int_equal(s.capabilities[0].weight, 2);
    assert_string_equal(s.capabilities[1].name, "a,b");
    assert_string_equal(s.capabilities[2].name, "eu,west");
    assert_string_equal(s.capabilities[3].name, "eu,tier=1");
    settings_fini(&s);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}
