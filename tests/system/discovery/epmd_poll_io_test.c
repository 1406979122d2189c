/* System tests of the LocalEpmd and ErlangHosts strategies against an epmd that replies, is silent, sends endlessly or
 * is absent. Also tests how the epmd port and the hosts file are located. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/log/log.h"
#include "support/fixtures/files.h"
#include "support/port.h"
#include "system/discovery/fake_epmd.h"
#include "system/discovery/stage.h"

#define OWN "own@127.0.0.1"

static void refuses(struct stage *s, const struct discovery_strategy *strategy, const void *options, int error,
                    const char *expected)
{
    struct discovery_env env = stage_env(s, OWN);
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    assert_int_equal(stage_start(strategy, env, options, &d, &reason), error);
    assert_string_equal(reason.text, expected);
    assert_null(d);
}

/* How much of an endless reply the kernel may buffer, in addition to the 64 KiB that are read. */
#define MOST_SENT_BYTES (UINT64_C(16) << 20)

static void note_message(void *context, const mesh_log_event *event)
{
    unsigned *messages = context;
    messages[strcmp(event->message, "epmd query failed") == 0 ? 0 : 1]++;
}

enum outcome { VALID, INVALID, FAILED };

/* Polls an epmd in this mode at least three times. `names` is the number of nodes that must be discovered. */
static void expect_outcome(enum fake_epmd_mode mode, const char *answer, enum outcome outcome, size_t names)
{
    struct stage s;
    struct fake_epmd epmd;
    struct logger logger;
    unsigned messages[2] = {0, 0};
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    log_init(&logger, MESH_LOG_INFO, note_message, messages);
    stage_open(&s);
    fake_epmd_open(&epmd, &s.loop, mode, answer);
    mesh_local_epmd_options options = {.timeout_ms = 10, .epmd_port = epmd.port};
    struct discovery_env env = stage_env(&s, OWN);
    env.logger = &logger;
    assert_int_equal(discovery_local_epmd.start(&env, &options, &d, &reason), MESH_OK);
    if (outcome == VALID)
        stage_await_valid_answer(&s, d);
    else
        stage_list_stale(&s, d);
    stage_await_rounds(&s, d, 3);
    assert_int_equal(d->source->roster->count, names + (outcome != VALID));
    assert_int_equal(s.world.gone[STAGE_STALE], 0);
    assert_int_equal(messages[0] - messages[1], outcome == FAILED);
    assert_true(epmd.requests >= 3);
    discovery_stop(d, stage_on_stopped, &s);
    while (s.stopped == 0)
        stage_step(&s);
    fake_epmd_close(&epmd);
    stage_close(&s);
    assert_int_equal(epmd.open, 0);
    assert_true(epmd.sent <= epmd.requests * MOST_SENT_BYTES);
}

TEST(epmd_replies_are_validated)
{
    expect_outcome(FAKE_ANSWERS, "name a at port 1\n", VALID, 1);
    expect_outcome(FAKE_ANSWERS, "", VALID, 0);
    expect_outcome(FAKE_ANSWERS, "name a at po", INVALID, 0);
    expect_outcome(FAKE_DROPS, "", INVALID, 0);
    expect_outcome(FAKE_ENDLESS, "name a at port 1\nname b at port 1\nname c at port 1\n", FAILED, 0);
}

/* The failure is logged once, however many polls fail. */
TEST(absent_epmd_is_retried)
{
    struct stage s;
    struct logger logger;
    unsigned messages[2] = {0, 0};
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    log_init(&logger, MESH_LOG_INFO, note_message, messages);
    mesh_local_epmd_options options = {.timeout_ms = 10, .epmd_port = free_port()};
    stage_open(&s);
    struct discovery_env env = stage_env(&s, OWN);
    env.logger = &logger;
    assert_int_equal(discovery_local_epmd.start(&env, &options, &d, &reason), MESH_OK);
    stage_await_rounds(&s, d, 5);
    assert_int_equal(messages[0], 1);
    assert_int_equal(messages[1], 0);
    discovery_stop(d, NULL, NULL);
    stage_close(&s);
}

TEST(query_to_a_silent_epmd_times_out_and_can_be_cancelled)
{
    struct stage s;
    struct fake_epmd epmd;
    stage_open(&s);
    fake_epmd_open(&epmd, &s.loop, FAKE_SILENT, "");
    mesh_local_epmd_options options = {.timeout_ms = 10, .epmd_port = epmd.port};
    struct discovery *first = stage_start_as(&s, OWN, &discovery_local_epmd, &options);
    struct discovery *second = stage_start_as(&s, OWN, &discovery_local_epmd, &options);
    while (epmd.requests < 2)
        stage_step(&s);
    discovery_stop(second, stage_on_stopped, &s); /* stops it in the middle of its query */
    while (s.stopped == 0)
        stage_step(&s);
    const uint64_t before = epmd.requests;
    stage_await_rounds(&s, first, 1);
    /* Queries do not overlap, so there are at most two: the one that timed out, and the next. */
    assert_in_range(epmd.requests, before, before + 2);
    discovery_stop(first, NULL, NULL);
    fake_epmd_close(&epmd);
    stage_close(&s);
}

struct folder {
    char work[PATH_MAX], home[64], back[PATH_MAX];
    char *old_home;
};

/* Switches to an empty working directory and an empty home directory. */
static void enter(struct folder *f)
{
    const char *home = getenv("HOME");
    f->old_home = home != NULL ? strdup(home) : NULL;
    assert_non_null(getcwd(f->back, sizeof f->back));
    snprintf(f->work, sizeof f->work, "/tmp/mesh-work-XXXXXX");
    snprintf(f->home, sizeof f->home, "/tmp/mesh-home-XXXXXX");
    assert_non_null(mkdtemp(f->work));
    assert_non_null(mkdtemp(f->home));
    assert_int_equal(chdir(f->work), 0);
    assert_int_equal(setenv("HOME", f->home, 1), 0);
}

static void leave(struct folder *f)
{
    char path[128];
    unlink(".hosts.erlang");
    snprintf(path, sizeof path, "%s/.hosts.erlang", f->home);
    unlink(path);
    assert_int_equal(chdir(f->back), 0);
    assert_int_equal(rmdir(f->work), 0);
    assert_int_equal(rmdir(f->home), 0);
    if (f->old_home != NULL)
        assert_int_equal(setenv("HOME", f->old_home, 1), 0);
    free(f->old_home);
}

/* Starts ErlangHosts with the default search for its file, and waits for the node. */
static void expect_node(const char *node)
{
    struct stage s;
    struct fake_epmd epmd;
    stage_open(&s);
    world_watch(&s.world, 0, node);
    fake_epmd_open(&epmd, &s.loop, FAKE_ANSWERS, "name peer at port 4001\n");
    mesh_erlang_hosts_options options = {.timeout_ms = 20, .epmd_port = epmd.port};
    struct discovery *d = stage_start_as(&s, OWN, &discovery_erlang_hosts, &options);
    while (s.world.seen[0] == 0)
        stage_step(&s);
    discovery_stop(d, NULL, NULL);
    fake_epmd_close(&epmd);
    stage_close(&s);
}

TEST(hosts_file_is_read_from_the_working_directory_then_home)
{
    struct folder f;
    struct stage s;
    char home_file[128], expected[256];
    enter(&f);
    stage_open(&s);
    snprintf(home_file, sizeof home_file, "%s/.hosts.erlang", f.home);
    snprintf(expected, sizeof expected, "erlang_hosts: %s: No such file or directory", home_file);
    refuses(&s, &discovery_erlang_hosts, &(mesh_erlang_hosts_options){0}, MESH_ESYSTEM, expected);
    write_text_to(home_file, "localhost.\n");
    expect_node("peer@localhost"); /* the host name is resolved */
    write_text_to(".hosts.erlang", "'127.0.0.1'.\n");
    expect_node("peer@127.0.0.1");
    write_text_to(".hosts.erlang", "'a'.\nb\n");
    refuses(&s, &discovery_erlang_hosts, &(mesh_erlang_hosts_options){0}, MESH_EINVAL,
            "erlang_hosts: .hosts.erlang:3: expected a dot after the host, and whitespace after the dot");
    refuses(&s, &discovery_erlang_hosts, &(mesh_erlang_hosts_options){.file = "other"}, MESH_ESYSTEM,
            "erlang_hosts: other: No such file or directory");
    refuses(&s, &discovery_erlang_hosts, &(mesh_erlang_hosts_options){.file = "."}, MESH_ESYSTEM,
            "erlang_hosts: .: Is a directory");
    stage_close(&s);
    leave(&f);
}

TEST(epmd_port_defaults_to_the_environment)
{
    static const char *const bad[] = {"0", "65536", "-1", "4369x", " 4369", "port", "99999999999999999999"};
    struct stage s;
    struct fake_epmd epmd;
    char text[128];
    stage_open(&s);
    fake_epmd_open(&epmd, &s.loop, FAKE_ANSWERS, "name peer at port 4001\n");
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        setenv("ERL_EPMD_PORT", bad[i], 1);
        snprintf(text, sizeof text, "local_epmd: ERL_EPMD_PORT: expected 1 to 65535, got \"%s\"", bad[i]);
        refuses(&s, &discovery_local_epmd, &(mesh_local_epmd_options){0}, MESH_EINVAL, text);
    }
    mesh_local_epmd_options given = {.timeout_ms = 10, .epmd_port = epmd.port}, zero = {.timeout_ms = 10};
    struct discovery *d = stage_start_as(&s, OWN, &discovery_local_epmd, &given); /* ERL_EPMD_PORT is ignored */
    stage_await_valid_answer(&s, d);
    discovery_stop(d, NULL, NULL);
    snprintf(text, sizeof text, "%u", (unsigned)epmd.port);
    setenv("ERL_EPMD_PORT", text, 1);
    d = stage_start_as(&s, OWN, &discovery_local_epmd, &zero);
    stage_await_valid_answer(&s, d);
    discovery_stop(d, NULL, NULL);
    unsetenv("ERL_EPMD_PORT");
    fake_epmd_close(&epmd);
    stage_close(&s);
}

int main(void)
{
    unsetenv("ERL_EPMD_PORT");
    return cases_run(NULL, NULL);
}
