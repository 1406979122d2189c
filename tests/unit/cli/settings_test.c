/* Tests of the setting definitions, flag parsing, precedence and cross-validation. */
#include "support/check.h"

#include "base/term/local_buf.h"
#include "cli/config/options.h"
#include "cli/config/resolve.h"
#include "cli/config/shown.h"
#include "cli/config/sources.h"
#include "cli/text/text.h"

/* Parses all words as flags. Returns the reason for the first that is refused, or NULL if all are accepted. */
static const char *take(struct settings *s, int count, char **words)
{
    static mesh_reason reason;
    struct args args;
    struct arg arg;
    args_init(&args, count, words);
    while (args_next(&args, &arg)) {
        const enum setting which = setting_by_flag(arg.flag);
        assert_int_not_equal(which, SETTING_COUNT);
        if (!flags_parse(s, which, &args, &arg, &reason))
            return reason.text;
    }
    return NULL;
}

#define TAKE(s, ...) take((s), (int)(sizeof(char *[]){__VA_ARGS__} / sizeof(char *)), (char *[]){__VA_ARGS__})

#define REFUSED(wanted, ...)                                                                                           \
    do {                                                                                                               \
        struct settings refused_;                                                                                      \
        settings_init(&refused_);                                                                                      \
        const char *why_ = TAKE(&refused_, __VA_ARGS__);                                                               \
        assert_non_null(why_);                                                                                         \
        assert_string_equal(why_, wanted);                                                                             \
        settings_fini(&refused_);                                                                                      \
    } while (0)

static void put_setting(struct settings *s, enum setting which, const char *text)
{
    mesh_reason reason;
    assert_true(settings_begin(s, which, FROM_FLAG, 0, &reason) && settings_put(s, which, text, strlen(text), &reason));
}

TEST(the_report_of_shared_settings_has_no_secret)
{
    struct settings s;
    char text[4096];
    LOCAL_BUF(report);
    settings_init(&s);
    put_setting(&s, SETTING_PUBLIC, "127.0.0.1:4000");
    put_setting(&s, SETTING_PUBLIC_HOOKS, "/s3cret=a:B:c");
    put_setting(&s, SETTING_SERVICES, "bank,url=https://s3cret.test");
    put_setting(&s, SETTING_STORE, "postgresql://me:s3cret@db/");
    put_setting(&s, SETTING_COOKIE, "s3cret");
    assert_int_equal(shown_report_shared(&s, &report), MESH_OK);
    mesh_inspect_text(mesh_buf_term(&report), text, sizeof text);
    assert_non_null(strstr(text, "\"bank\""));
    assert_non_null(strstr(text, "\"a value with the digest "));
    assert_null(memmem(report.data, report.len, "s3cret", 6));
    settings_fini(&s);
}

static bool reports_majority(char *flag)
{
    struct settings s;
    LOCAL_BUF(report);
    settings_init(&s);
    assert_null(take(&s, 1, &flag));
    assert_int_equal(shown_report_shared(&s, &report), MESH_OK);
    settings_fini(&s);
    return memmem(report.data, report.len, "majority-of", strlen("majority-of")) != NULL;
}

TEST(only_a_client_may_omit_majority_of)
{
    assert_true(reports_majority((char[]){"--capability=game"}));
    assert_true(reports_majority((char[]){"--majority-of=3"}));
    assert_false(reports_majority((char[]){"--name=client@host"}));
}

TEST(the_definitions_are_consistent)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const struct setting_def *def = &setting_defs[i];
        assert_non_null(def->flag);
        assert_int_equal(setting_by_flag(def->flag), i);
        assert_int_equal(setting_by_key(def->section, def->key), i);
        assert_true((def->value == NULL) == (def->kind == SETTING_KIND_SWITCH));
        assert_true(def->required_by == NULL || setting_by_flag(def->required_by) != SETTING_COUNT);
        if (def->section) /* Each section must have a switch. */
            assert_int_equal(setting_defs[setting_by_key(NULL, def->section)].kind, SETTING_KIND_SWITCH);
        if (def->kind == SETTING_KIND_NUMBER && !def->default_text)
            assert_true(def->default_value >= def->min && def->default_value <= def->max);
    }
    assert_int_equal(setting_by_flag("nonsense"), SETTING_COUNT);
    assert_int_equal(setting_by_flag(""), SETTING_COUNT);
    assert_int_equal(setting_by_key("gossip", "hosts"), SETTING_COUNT);
    assert_int_equal(setting_by_key("port", "port"), SETTING_COUNT);
}

TEST(each_destination_fits_its_setting)
{
    for (const struct setting_def *def = setting_defs; def < setting_defs + SETTING_COUNT; def++) {
        if (def->to.size == 0)
            continue;
        if (def->kind == SETTING_KIND_NUMBER || def->kind == SETTING_KIND_WORD)
            assert_true(def->to.size == 8 || (def->to.size > 1 && def->max >> (8 * def->to.size) == 0));
        else
            assert_int_equal(def->to.size, def->kind == SETTING_KIND_SWITCH ? sizeof(bool) : sizeof(char *));
        assert_true((def->to.count_offset > 0) == (def->kind == SETTING_KIND_LIST));
        for (const struct setting_def *other = setting_defs; other < def; other++)
            assert_int_not_equal(other->to.offset, def->to.offset);
    }
}

TEST(settings_become_options)
{
    struct settings s;
    struct settings_options o;
    settings_init(&s);
    assert_null(TAKE(&s, "--epmd-port=65535", "--max-processes=5000000000", "--spin-us=0", "--check-handlers",
                     "--connect=a@h", "--gossip-old-secret=old", "--jwt-key-file=keys", "--otlp-one-in=0"));
    options_init(&o, &s);
    assert_true(o.node.max_processes == 5000000000 && o.node.max_mailbox == 4096 && o.node.no_spin);
    assert_true(o.node.guard_states && o.node.check_read_only && o.node.crash_reports);
    assert_true(o.local_epmd.epmd_port == 65535 && o.cluster.net_ticktime_ms == 60000);
    assert_true(o.cluster.discovery_count == 3 && o.cluster.discovery[2].options == &o.old_gossip);
    assert_string_equal(o.old_gossip.secret, "old");
    assert_string_equal(o.connect.hosts[0], "a@h");
    assert_true(o.gateway.jwt_key_file == NULL && o.gateway.starting && o.gateway.socket_rate == 100);
    assert_true(o.trace.one_in == MESH_NEVER && o.trace.timeout_ms == 0 && o.trace.protocol == 0);
    settings_fini(&s);
}

TEST(the_help_begins_with_the_common_settings)
{
    char *text = NULL;
    size_t len = 0, common = 0, all = 0;
    FILE *to = open_memstream(&text, &len);
    flags_help(to, true);
    fclose(to);
    const char *heading = strstr(text, "\n\nCluster:\n");
    assert_non_null(heading);
    for (const char *at = text; (at = strstr(at, "  --")) != NULL; at++, all++)
        common += at < heading;
    assert_in_range(common, 10, 12);
    assert_int_equal(all, SETTING_COUNT);
    free(text);
}

TEST(unset_settings_have_defaults)
{
    struct settings s;
    enum setting which;
    mesh_reason reason;
    settings_init(&s);
    assert_null(settings_text(&s, SETTING_NAME));
    assert_int_equal(settings_number(&s, SETTING_MAX_MESSAGE), 16 << 20);
    assert_false(settings_on(&s, SETTING_GOSSIP));
    assert_true(settings_on(&s, SETTING_CRASH_REPORTS));
    assert_true(settings_check(&s, &which, &reason));
    settings_fini(&s);
}

TEST(flags_are_parsed)
{
    struct settings s;
    settings_init(&s);
    assert_null(TAKE(&s, "--name", "game@127.0.0.1", "--cookie=a=b", "--module", "a.so", "--module", "b.so", "--gossip",
                     "--no-epmd=false", "--port", "65535", "--log-level", "debug", "--capability",
                     "chat,strategy=modulo,shards=1024,weight=2", "--capability", "game", "--max-processes",
                     "9223372036854775807"));
    assert_string_equal(settings_text(&s, SETTING_NAME), "game@127.0.0.1");
    assert_string_equal(settings_text(&s, SETTING_COOKIE), "a=b");
    assert_int_equal(s.values[SETTING_MODULES].count, 2);
    assert_string_equal(s.values[SETTING_MODULES].list[1], "b.so");
    assert_true(settings_on(&s, SETTING_GOSSIP));
    assert_false(settings_on(&s, SETTING_NO_EPMD));
    assert_int_equal(settings_number(&s, SETTING_PORT), 65535);
    assert_int_equal(settings_number(&s, SETTING_LOG_LEVEL), 4);
    assert_true(settings_number(&s, SETTING_MAX_PROCESSES) == INT64_MAX);
    assert_int_equal(s.capability_count, 2);
    assert_string_equal(s.capabilities[0].name, "chat");
    assert_int_equal(s.capabilities[0].strategy, MESH_MODULO);
    assert_int_equal(s.capabilities[0].shards, 1024);
    assert_int_equal(s.capabilities[0].weight, 2);
    assert_int_equal(s.capabilities[1].strategy, MESH_CAPPED);
    assert_int_equal(s.capabilities[1].shards, 0);
    settings_fini(&s);
}

TEST(the_collector_url_is_validated)
{
    static const char *const good[] = {"http://127.0.0.1:4318", "https://otel.example/v1/traces?a=b", "http://[::1]",
                                       "http://[::1]:4318/"};
    static const char *const bad[] = {"http://",  "http://:1",          "http://a:",     "http://a:65536",
                                      "http://[", "http://me:secret@a", "grpc://a:4317", "http://a/b c"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        assert_true(syntax_is_valid(SYNTAX_URL, good[i], strlen(good[i])));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(syntax_is_valid(SYNTAX_URL, bad[i], strlen(bad[i])));
    REFUSED("--otlp: expected a URL without credentials, such as http://127.0.0.1:4318, got \"a:4318\"", "--otlp",
            "a:4318");
    assert_false(syntax_is_valid(SYNTAX_HEADER, "key=value", 9));
}

TEST(an_option_enables_its_section)
{
    struct settings s;
    settings_init(&s);
    assert_null(TAKE(&s, "--gossip-secret", "x", "--local-epmd-timeout", "10", "--local-epmd=false"));
    assert_true(settings_on(&s, SETTING_GOSSIP));
    assert_false(settings_on(&s, SETTING_LOCAL_EPMD));
    assert_false(settings_on(&s, SETTING_ERLANG_HOSTS));
    settings_fini(&s);
}

TEST(bad_values_are_refused)
{
    REFUSED("--port: expected a number from 1 to 65535, got \"-1\"", "--port", "-1");
    REFUSED("--port: expected a number from 1 to 65535, got \"\"", "--port=");
    REFUSED("--port: expected a number from 1 to 65535, got \"1 \"", "--port", "1 ");
    REFUSED("--port: expected a number from 1 to 65535, got \"0x10\"", "--port", "0x10");
    REFUSED("--port: expected a number from 1 to 65535, got \"18446744073709551617\"", "--port",
            "18446744073709551617");
    REFUSED("--port: expected a value, PORT", "--port");
    REFUSED("--port: given twice", "--port", "1", "--port", "1");
    REFUSED("--gossip: expected true or false, got \"2\"", "--gossip=2");
    REFUSED("--log-level: expected error, warn, info or debug, got \"loud\"", "--log-level", "loud");
    REFUSED("--sname: cannot be combined with name", "--name", "a", "--sname", "a");
    REFUSED("--cookie-file: cannot be combined with cookie", "--cookie", "a", "--cookie-file", "f");
    REFUSED("--gossip-if-addr: expected an IPv4 address, got \"::1\"", "--gossip-if-addr", "::1");
    REFUSED("--gossip-if-addr: expected an IPv4 address, got \"1.2.3\"", "--gossip-if-addr", "1.2.3");
    REFUSED("--connect: expected a full node name, NAME@HOST, got \"a\"", "--connect", "a");
    REFUSED("--connect: \"a@b\" is given twice", "--connect", "a@b", "--connect", "a@b");
    REFUSED("--module: expected a string without control characters, got \"\"", "--module", "");
    REFUSED("--module: expected a string without control characters, got \"a\\x0ab\"", "--module", "a\nb");
    /* The cookie is not shown. */
    REFUSED("--cookie: expected 1 to 255 printable ASCII characters", "--cookie", "gr\303\274n");
}

TEST(bad_names_are_refused)
{
    static char *const names[] = {"",     "@h",   "a b",   "a@",     "a@b@c", "a.b@h",      "gr\303\274n@h",
                                  "a@\n", "a@ b", "a/b@c", "\377@h", "a@b c", "a@b\302\233"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct settings s;
        settings_init(&s);
        const char *why = TAKE(&s, "--name", names[i]);
        assert_non_null(why);
        assert_non_null(strstr(why, "expected NAME or NAME@HOST"));
        settings_fini(&s);
    }
    char text[258];
    memset(text, 'a', 257);
    text[257] = '\0';
    struct settings s;
    settings_init(&s);
    assert_non_null(TAKE(&s, "--name", text));
    text[255] = '\0';
    settings_fini(&s);
    settings_init(&s);
    assert_null(TAKE(&s, "--name", text));
    settings_fini(&s);
}

TEST(bad_capabilities_are_refused)
{
    REFUSED("--capability: name: expected 1 to 255 bytes without control characters, got \"\"", "--capability", "");
    REFUSED("--capability: strategy: expected capped or modulo, got \"best\"", "--capability", "a,strategy=best");
    REFUSED("--capability: shards: expected a number from 1 to 65536, got \"65537\"", "--capability", "a,shards=65537");
    REFUSED("--capability: weight: expected a number from 1 to 100, got \"\"", "--capability", "a,weight");
    REFUSED("--capability: weight: expected a number from 1 to 100, got \"0\"", "--capability", "a,weight=0");
    REFUSED("--capability: weight: given twice", "--capability", "a,weight=1,weight=1");
    REFUSED("--capability: expected name, strategy, shards or weight, got \"wait\"", "--capability", "a,wait=1");
    REFUSED("--capability: expected name, strategy, shards or weight, got \"\"", "--capability", "a,");
    REFUSED("--capability: expected NAME[,OPTION=VALUE], with strategy, shards or weight as OPTION", "--capability",
            "a,name=b");
    REFUSED("--capability: \"a\" is given twice", "--capability", "a", "--capability", "a,weight=2");
}

/* Sets a setting as if it came from this line of a file. */
static void put(struct settings *s, enum setting which, const char *text, unsigned line)
{
    mesh_reason reason;
    assert_true(settings_begin(s, which, FROM_FILE, line, &reason));
    assert_true(settings_put(s, which, text, strlen(text), &reason));
}

TEST(flags_override_the_file)
{
    struct settings flags, file;
    mesh_reason reason;
    settings_init(&flags);
    settings_init(&file);
    put(&file, SETTING_NAME, "a@b", 1);
    put(&file, SETTING_PORT, "1", 2);
    put(&file, SETTING_WORKERS, "3", 3);
    put(&file, SETTING_MODULES, "file.so", 4);
    put(&file, SETTING_CONNECT, "c@d", 5);
    struct capability_setting c = {.name = NULL};
    assert_true(settings_begin(&file, SETTING_CAPABILITIES, FROM_FILE, 6, &reason));
    assert_true(capability_put(&c, "name", "game", 4, &reason));
    assert_true(settings_add_capability(&file, &c, &reason));
    assert_null(TAKE(&flags, "--sname", "x", "--port", "9", "--module", "flag.so"));
    settings_merge(&flags, &file);
    assert_null(settings_text(&flags, SETTING_NAME)); /* The flag --sname overrides the file's name. */
    assert_string_equal(settings_text(&flags, SETTING_SNAME), "x");
    assert_int_equal(settings_number(&flags, SETTING_PORT), 9);
    assert_int_equal(flags.values[SETTING_PORT].origin, FROM_FLAG);
    assert_int_equal(settings_number(&flags, SETTING_WORKERS), 3);
    assert_int_equal(flags.values[SETTING_WORKERS].origin, FROM_FILE);
    assert_int_equal(flags.values[SETTING_WORKERS].line, 3);
    /* The flag replaces the file's list, and does not add to it. */
    assert_int_equal(flags.values[SETTING_MODULES].count, 1);
    assert_string_equal(flags.values[SETTING_MODULES].list[0], "flag.so");
    assert_string_equal(flags.values[SETTING_CONNECT].list[0], "c@d");
    assert_int_equal(flags.capability_count, 1);
    assert_int_equal(flags.values[SETTING_DRAIN_MS].origin, FROM_DEFAULT);
    settings_fini(&flags);
    settings_fini(&file); /* The merge has emptied these settings, and freeing them is harmless. */
}

TEST(dependencies_are_checked)
{
    struct settings s;
    enum setting which;
    mesh_reason reason;
    settings_init(&s);
    assert_null(TAKE(&s, "--no-epmd"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_NO_EPMD);
    assert_string_equal(reason.text, "requires port");
    assert_null(TAKE(&s, "--port", "9000"));
    assert_true(settings_check(&s, &which, &reason));
    assert_null(TAKE(&s, "--epmd"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_EPMD);
    assert_null(TAKE(&s, "--epmd-host", "a@b"));
    assert_true(settings_check(&s, &which, &reason));
    settings_fini(&s);
}

TEST(cluster_only_settings_are_found)
{
    static char *const flags[][2] = {{"--connect", "a@b"},    {"--wait-for", "1"},     {"--gossip", NULL},
                                     {"--gossip-port", "99"}, {"--majority-of", "3"},  {"--local-epmd", NULL},
                                     {"--dns-poll", NULL},    {"--erlang-hosts", NULL}};
    struct settings s;
    settings_init(&s);
    assert_null(TAKE(&s, "--wait-for", "0", "--port", "9000", "--cookie", "mesh", "--listen", "localhost"));
    assert_string_equal(settings_text(&s, SETTING_LISTEN), "127.0.0.1");
    assert_int_equal(settings_find_cluster_only(&s), SETTING_COUNT);
    settings_fini(&s);
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        settings_init(&s);
        assert_null(flags[i][1] ? TAKE(&s, flags[i][0], flags[i][1]) : TAKE(&s, flags[i][0]));
        assert_int_not_equal(settings_find_cluster_only(&s), SETTING_COUNT);
        settings_fini(&s);
    }
}

/* On an address other than loopback, clients must present a token. */
TEST(http_needs_a_token_except_on_loopback)
{
    static char *const near[] = {"127.0.0.1:8080", "[::1]:8080"}, *const far[] = {"0.0.0.0:8080", "[::]:8080"};
    struct settings s;
    enum setting which;
    mesh_reason reason;
    for (size_t i = 0; i < 2; i++) {
        settings_init(&s);
        assert_null(TAKE(&s, "--http", near[i]));
        assert_true(settings_check(&s, &which, &reason));
        settings_fini(&s);
        settings_init(&s);
        assert_null(TAKE(&s, "--http", far[i]));
        assert_false(settings_check(&s, &which, &reason));
        assert_int_equal(which, SETTING_HTTP);
        assert_null(TAKE(&s, "--http-token-file", "token"));
        assert_true(settings_check(&s, &which, &reason));
        settings_fini(&s);
    }
    settings_init(&s);
    assert_null(TAKE(&s, "--http-token-file", "token"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_HTTP_TOKEN_FILE);
    settings_fini(&s);
}

TEST(tls_needs_three_files)
{
    struct settings s;
    enum setting which;
    mesh_reason reason;
    settings_init(&s);
    assert_null(TAKE(&s, "--tls-ca", "ca.pem", "--tls-cert", "one.pem"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_TLS_CA);
    assert_string_equal(reason.text, "requires tls-key");
    assert_null(TAKE(&s, "--tls-key", "one.key"));
    assert_true(settings_check(&s, &which, &reason));
    settings_fini(&s);
}

TEST(dns_discovery_needs_its_options)
{
    struct settings s;
    enum setting which;
    mesh_reason reason;
    settings_init(&s);
    assert_null(TAKE(&s, "--dns-poll-query", "game.test", "--kubernetes-dns-srv"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_KUBERNETES_DNS_SRV);
    assert_string_equal(reason.text, "requires service");
    assert_null(TAKE(&s, "--kubernetes-dns-srv-service", "game", "--kubernetes-dns-srv-application-name", "game",
                     "--kubernetes-dns-srv-namespace", "prod"));
    assert_false(settings_check(&s, &which, &reason));
    assert_int_equal(which, SETTING_DNS_POLL);
    assert_string_equal(reason.text, "requires node_basename");
    assert_null(TAKE(&s, "--dns-poll-node-basename", "game"));
    assert_true(settings_check(&s, &which, &reason));
    assert_false(settings_on(&s, SETTING_KUBERNETES_DNS));
    settings_fini(&s);
}

TEST(lists_are_bounded)
{
    struct settings s;
    mesh_reason reason = {""};
    char name[32];
    unsigned count = 0;
    settings_init(&s);
    assert_true(settings_begin(&s, SETTING_CONNECT, FROM_FILE, 1, &reason));
    do
        snprintf(name, sizeof name, "n%u@h", count);
    while (settings_put(&s, SETTING_CONNECT, name, strlen(name), &reason) && ++count);
    assert_int_equal(count, SETTING_LIST_MAX);
    assert_string_equal(reason.text, "expected at most 1024");
    settings_fini(&s);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}
