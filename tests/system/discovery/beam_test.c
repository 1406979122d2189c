/* System tests of discovery against a real BEAM: gossip in both directions, a node that leaves and rejoins a real epmd,
 * and Erlang's own parser of .hosts.erlang. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/defs/defaults.h"
#include "net/discovery/epmd_sources.h"
#include "net/discovery/gossip.h"
#include "net/discovery/hosts_file.h"
#include "support/port.h"
#include "system/discovery/stage.h"

#define OURS "ours@127.0.0.1"
#define BEAM "beam@127.0.0.1"

enum { BEAM_DEADLINE_MS = 300000 }; /* one test starts four BEAMs in sequence */

/* A child program, and the output that it has printed. */
struct child {
    uv_process_t process;
    uv_pipe_t out;
    char text[4096];
    size_t len;
    bool running, ended;
};

static void give_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct child *c = handle->data;
    (void)suggested;
    if (c->len > sizeof c->text / 2) { /* keeps only the newer half of the output */
        memmove(c->text, c->text + c->len / 2, c->len - c->len / 2);
        c->len -= c->len / 2;
    }
    *buf = uv_buf_init(c->text + c->len, (unsigned)(sizeof c->text - 1 - c->len));
}

static void on_text(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct child *c = stream->data;
    (void)buf;
    if (n < 0) {
        uv_close((uv_handle_t *)stream, NULL);
        c->ended = true;
        return;
    }
    c->len += (size_t)n;
    c->text[c->len] = 0;
}

static void on_exit_of(uv_process_t *process, int64_t status, int signal)
{
    struct child *c = process->data;
    (void)status;
    (void)signal;
    c->running = false;
    uv_close((uv_handle_t *)process, NULL);
}

/* Starts a command of at most 11 words under `timeout`, which ends it even if this test dies first. */
static void spawn(struct stage *s, struct child *c, const char *const *words)
{
    const char *argv[16] = {"timeout", "-k", "2", "300"};
    for (size_t i = 0; words[i] != NULL; i++) {
        assert_true(i < 11);
        argv[4 + i] = words[i];
    }
    memset(c, 0, sizeof *c);
    c->process.data = c->out.data = c;
    assert_int_equal(uv_pipe_init(&s->loop, &c->out, 0), 0);
    uv_stdio_container_t stdio[2] = {
        {.flags = UV_IGNORE}, {.flags = UV_CREATE_PIPE | UV_WRITABLE_PIPE, .data.stream = (uv_stream_t *)&c->out}};
    uv_process_options_t options = {
        .file = argv[0], .args = (char **)(uintptr_t)argv, .exit_cb = on_exit_of, .stdio = stdio, .stdio_count = 2};
    int error = uv_spawn(&s->loop, &c->process, &options);
    if (error != 0)
        fail_msg("%s: %s", argv[0], uv_strerror(error));
    c->running = true;
    assert_int_equal(uv_read_start((uv_stream_t *)&c->out, give_buffer, on_text), 0);
}

/* Waits until the program has printed text. */
static void await_text(struct stage *s, const struct child *c, const char *text)
{
    while (strstr(c->text, text) == NULL) {
        if (!c->running)
            fail_msg("it ended after \"%s\"", c->text);
        stage_step(s);
    }
}

static void end(struct stage *s, struct child *c)
{
    if (c->running)
        uv_process_kill(&c->process, SIGHUP); /* `timeout` forwards the signal, which ends a BEAM at once */
    while (c->running || !c->ended)
        stage_step(s);
}

/* Asserts that a C node and a BEAM discover each other by gossip with these options. */
static void gossip_both_ways(const mesh_gossip_options *given, const char *minor_version)
{
    struct stage s;
    struct child beam;
    mesh_gossip_options options = *given;
    char port[16];
    stage_open(&s);
    stage_set_deadline(&s, BEAM_DEADLINE_MS);
    world_watch(&s.world, 0, BEAM);
    options.port = 20000 + (uint32_t)getpid() % 10000;
    snprintf(port, sizeof port, "%u", options.port);
    const char *const argv[] = {"escript",
                                MESH_GOSSIP_ESCRIPT,
                                BEAM,
                                port,
                                options.multicast_addr != NULL ? options.multicast_addr : DEFAULT_GOSSIP_MULTICAST_ADDR,
                                options.broadcast_only ? "broadcast" : "multicast",
                                options.secret != NULL ? options.secret : "-",
                                minor_version,
                                NULL};
    spawn(&s, &beam, argv);
    await_text(&s, &beam, "ready");
    struct discovery *d = stage_start_as(&s, OURS, &discovery_gossip, &options);
    while (s.world.seen[0] == 0)
        stage_step(&s);
    await_text(&s, &beam, "connect " OURS);
    assert_int_equal(s.world.all_seen, s.world.seen[0]);
    assert_true(d->source->status.has_listed_own);
    discovery_stop(d, NULL, NULL);
    end(&s, &beam);
    stage_close(&s);
}

TEST(beam_is_discovered_by_plain_gossip)
{
    gossip_both_ways(&(mesh_gossip_options){.multicast_if = "127.0.0.1"}, "1");
    gossip_both_ways(&(mesh_gossip_options){.multicast_if = "127.0.0.1"}, "2");
}

TEST(beam_is_discovered_by_encrypted_gossip)
{
    gossip_both_ways(&(mesh_gossip_options){.multicast_if = "127.0.0.1", .secret = "a secret"}, "1");
    gossip_both_ways(&(mesh_gossip_options){.multicast_if = "127.0.0.1", .secret = "a secret"}, "2");
}

TEST(beam_is_discovered_by_broadcast_gossip)
{
    gossip_both_ways(&(mesh_gossip_options){.broadcast_only = true, .multicast_addr = "127.255.255.255"}, "1");
}

/* Checks that a strategy follows a BEAM node that registers with a private epmd, exits, and registers again. */
static void follow_a_node(const struct discovery_strategy *strategy, struct stage *s, const void *options)
{
    static const char *const erl[] = {"erl",  "-noshell",    "-name", BEAM, "-setcookie",
                                      "mesh", "-start_epmd", "false", NULL};
    struct child beam;
    struct discovery *d = stage_start_as(s, OURS, strategy, options);
    stage_await_valid_answer(s, d);
    assert_int_equal(s->world.all_seen, 0);
    for (int life = 0; life < 2; life++) {
        world_forget(&s->world);
        spawn(s, &beam, erl);
        while (s->world.seen[0] == 0)
            stage_step(s);
        world_connect(&s->world, BEAM);
        stage_await_valid_answer(s, d);
        const unsigned runs = s->world.runs;
        while (s->world.runs < runs + 3)
            stage_step(s);
        assert_int_equal(s->world.all_gone, 0);
        end(s, &beam);
        world_connect(&s->world, NULL);
        while (s->world.gone[0] == 0)
            stage_step(s);
    }
    discovery_stop(d, NULL, NULL);
}

TEST(node_at_a_real_epmd_is_rediscovered_after_a_restart)
{
    struct stage s;
    struct child epmd;
    char port[16], path[64];
    snprintf(port, sizeof port, "%u", free_port());
    stage_open(&s);
    stage_set_deadline(&s, BEAM_DEADLINE_MS);
    world_watch(&s.world, 0, BEAM);
    snprintf(path, sizeof path, "/tmp/mesh-beam-hosts-%d", (int)getpid());
    setenv("ERL_EPMD_PORT", port, 1);
    const char *const argv[] = {"epmd", NULL};
    spawn(&s, &epmd, argv);
    follow_a_node(&discovery_local_epmd, &s, &(mesh_local_epmd_options){.timeout_ms = 50});
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs("'127.0.0.1'.\n", file) >= 0);
    assert_int_equal(fclose(file), 0);
    world_forget(&s.world);
    follow_a_node(&discovery_erlang_hosts, &s, &(mesh_erlang_hosts_options){.file = path, .timeout_ms = 50});
    unlink(path);
    unsetenv("ERL_EPMD_PORT");
    end(&s, &epmd);
    stage_close(&s);
}

/* Sample .hosts.erlang files, some of which Erlang rejects. */
static const char *const hosts_files[] = {
    "'super.eua.ericsson.se'.\n'renat.eua.ericsson.se'.\n",
    "localhost. 'b'.% comment\n\n  \"10.0.0.1\" .\nother_Host1.",
    "'a'.\n'b'\n",
    "a.b.\n",
    "'a'.\n'b",
};
enum { HOSTS_FILES = sizeof hosts_files / sizeof *hosts_files };

/* Writes the hosts that Mesh parses from a text, each followed by a space. Writes "" if it rejects the text. */
static void read_hosts(const char *text, char *out, size_t size)
{
    mesh_bytes hosts[HOSTS_MAX];
    size_t count = 0, line = 0, len = 0;
    const char *expected;
    if (hosts_file_parse(mesh_str(text), hosts, &count, &line, &expected) != MESH_OK)
        count = 0;
    out[0] = '\0';
    for (size_t i = 0; i < count; i++)
        len += (size_t)snprintf(out + len, size - len, "%.*s ", (int)hosts[i].len, (const char *)hosts[i].data);
}

/* A single erl reads all files, each from its own folder, and prints a line for each. */
TEST(hosts_files_are_read_as_erlang_reads_them)
{
    char folder[] = "/tmp/mesh-hosts-XXXXXX", path[128], command[512], theirs[1024], ours[1024];
    assert_non_null(mkdtemp(folder));
    for (int i = 0; i < HOSTS_FILES; i++) {
        snprintf(path, sizeof path, "%s/%d", folder, i);
        assert_int_equal(mkdir(path, 0700), 0);
        snprintf(path, sizeof path, "%s/%d/.hosts.erlang", folder, i);
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        assert_true(fputs(hosts_files[i], file) >= 0);
        assert_int_equal(fclose(file), 0);
    }
    snprintf(command, sizeof command,
             "erl -noshell -eval '[begin ok = file:set_cwd(\"%s/\" ++ integer_to_list(I)), case net_adm:host_file() of"
             " {error, _} -> ok; Hosts -> [io:format(\"~s \", [H]) || H <- Hosts] end, io:nl() end"
             " || I <- lists:seq(0, %d)], halt().'",
             folder, HOSTS_FILES - 1);
    FILE *pipe = popen(command, "r");
    assert_non_null(pipe);
    for (int i = 0; i < HOSTS_FILES; i++) {
        assert_non_null(fgets(theirs, sizeof theirs, pipe));
        theirs[strcspn(theirs, "\n")] = '\0';
        read_hosts(hosts_files[i], ours, sizeof ours);
        assert_string_equal(ours, theirs);
    }
    assert_int_equal(pclose(pipe), 0);
    for (int i = 0; i < HOSTS_FILES; i++) {
        snprintf(path, sizeof path, "%s/%d/.hosts.erlang", folder, i);
        unlink(path);
        snprintf(path, sizeof path, "%s/%d", folder, i);
        assert_int_equal(rmdir(path), 0);
    }
    assert_int_equal(rmdir(folder), 0);
}

int main(void)
{
    if (system("command -v erl escript epmd >/dev/null 2>&1") != 0)
        skip_program("erl is not installed");
    return cases_run(NULL, NULL);
}
