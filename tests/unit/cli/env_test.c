/* Tests of settings from environment variables, and of ${NAME} expansion. */
#include "support/check.h"

#include "cli/config/sources.h"
#include "cli/text/text.h"

static void set(const char *name, const char *value)
{
    assert_int_equal(setenv(name, value, 1), 0);
}

static int unset_all(void **state)
{
    (void)state;
    char name[64];
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        unsetenv(env_name(i, name, sizeof name));
    return 0;
}

FIXTURE(unset_all, unset_all)

TEST(every_kind_is_read)
{
    struct settings s;
    mesh_reason reason;
    set("MESH_NAME", "a@b");
    set("MESH_PORT", "tcp://10.0.0.1:4369"); /* Kubernetes sets this for a service named mesh. */
    set("MESH_IDLE_TIMEOUT_MS", "30s");
    set("MESH_GOSSIP_PORT", "45893");
    set("MESH_NO_EPMD", "1");
    set("MESH_WORKERS", " 4\r"); /* A file with Windows line endings leaves the \r. */
    set("MESH_GOSSIP_SECRET", " a b \r");
    set("MESH_CONNECT", "c@d,e@f");
    set("MESH_CAPABILITIES", "game,weight=2 chat,hall");
    set("MESH_COOKIE", ""); /* An empty variable counts as not set. */
    settings_init(&s);
    assert_true(env_read(&s, &reason));
    assert_string_equal(settings_text(&s, SETTING_NAME), "a@b");
    assert_int_equal(s.values[SETTING_NAME].origin, FROM_VARIABLE);
    assert_int_equal(s.values[SETTING_PORT].origin, FROM_DEFAULT);
    assert_int_equal(s.values[SETTING_COOKIE].origin, FROM_DEFAULT);
    assert_int_equal(settings_number(&s, SETTING_IDLE_TIMEOUT_MS), 30000);
    assert_int_equal(settings_number(&s, SETTING_GOSSIP_PORT), 45893);
    assert_true(settings_on(&s, SETTING_NO_EPMD));
    assert_int_equal(settings_number(&s, SETTING_WORKERS), 4);
    assert_string_equal(settings_text(&s, SETTING_GOSSIP_SECRET), " a b ");
    assert_int_equal(s.values[SETTING_CONNECT].count, 2);
    assert_string_equal(s.values[SETTING_CONNECT].list[1], "e@f");
    assert_int_equal(s.capability_count, 3);
    assert_int_equal(s.capabilities[0].weight, 2);
    assert_string_equal(s.capabilities[2].name, "hall");
    settings_fini(&s);
}

TEST(a_bad_value_names_its_variable)
{
    struct settings s;
    mesh_reason reason;
    set("MESH_PORT", "many");
    settings_init(&s);
    assert_false(env_read(&s, &reason));
    assert_string_equal(reason.text, "MESH_PORT: expected a number from 1 to 65535, got \"many\"");
    settings_fini(&s);
}

TEST(misspelled_variables_are_reported)
{
    static const char *const others[] = {"MESH_COOKEI", "MESH_TESTS", "MESH_HOME", "MESH_PORT_4369_TCP",
                                         "MESH_SERVICE_HOST"};
    char said[256] = "";
    FILE *to = fmemopen(said, sizeof said, "w");
    set("MESH_COOKIE", "c"); /* This name is spelled correctly. */
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        set(others[i], "x");
    env_warn_typos("run", to);
    fclose(to);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        unsetenv(others[i]);
    assert_string_equal(said, "mesh run: ignoring unknown variable MESH_COOKEI; did you mean MESH_COOKIE?\n");
}

TEST(variables_are_expanded)
{
    static const char *const all[][2] = {
        {"", ""},
        {"plain $NAME", "plain $NAME"},
        {"${MESH_NAME}@${MESH_NAME}", "a@a"},
        {"${MESH_COOKIE:-x y}", "x y"},
        {"${MESH_COOKIE:-x${y}", "x${y"},
        {"${MESH_NAME:-${MESH_COOKIE}}", "a}"}, /* As a cookie, this result must match that of release 0.4. */
        {"$${MESH_NAME}", "${MESH_NAME}"},
        {"${MESH_SNAME}", "${MESH_NAME}"}}; /* The value of a variable is not expanded again. */
    set("MESH_NAME", "a");
    set("MESH_SNAME", "${MESH_NAME}");
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        size_t len;
        mesh_reason reason;
        char *text = env_expand(all[i][0], strlen(all[i][0]), &len, &reason);
        assert_non_null(text);
        assert_string_equal(text, all[i][1]);
        assert_int_equal(len, strlen(all[i][1]));
        free(text);
    }
}

TEST(expansion_errors_are_reported)
{
    static const char *const all[][2] = {
        {"a${MESH_COOKIE}", "${MESH_COOKIE} is not set in the environment"},
        {"${", "expected } after ${; write $${ for a literal ${"},
        {"${MESH_COOKIE:-${MESH_NAME}}", "expected } before the next ${; variables cannot be nested"},
        {"${}", "expected a variable name in ${...}, got \"\"; write $${ for a literal ${"},
        {"${a b}", "expected a variable name in ${...}, got \"a b\"; write $${ for a literal ${"}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        size_t len;
        mesh_reason reason;
        assert_null(env_expand(all[i][0], strlen(all[i][0]), &len, &reason));
        assert_string_equal(reason.text, all[i][1]);
    }
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}
