/* Starts, drives and stops epmd, erl and elixir for tests. See beam.h. */
#include "support/net/beam.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "support/check.h"

/* An Erlang loop that evaluates each line of standard input. Results begin with BEAM_MARK, unlike log lines. */
static const char program[] =
    "Loop = fun F() -> case io:get_line(\"\") of eof -> halt();"
    " Line -> {ok, Tokens, _} = erl_scan:string(Line), {ok, Exprs} = erl_parse:parse_exprs(Tokens),"
    " Value = try erl_eval:exprs(Exprs, []) of {value, V, _} -> V catch C:R -> {C, R} end,"
    " io:format(\"" BEAM_MARK "~w~n\", [Value]), F() end end, io:format(\"" BEAM_MARK "ready~n\"), Loop().";

uint64_t beam_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static struct sockaddr_in loopback(uint16_t port)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port)};
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return a;
}

void beam_require(void)
{
    if (system("command -v erl >/dev/null 2>&1 && command -v epmd >/dev/null 2>&1") != 0)
        skip_program("erl is not installed");
}

static bool answers(uint16_t port)
{
    struct sockaddr_in a = loopback(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool connected = fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof a) == 0;
    if (fd >= 0)
        close(fd);
    return connected;
}

/* Called in the child, so that it is killed when the test ends for any reason. */
static void follow_parent(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
}

pid_t beam_start_epmd(uint16_t port)
{
    char text[16];
    snprintf(text, sizeof text, "%u", (unsigned)port);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        follow_parent();
        setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1);
        execlp("epmd", "epmd", "-port", text, (char *)NULL);
        _exit(127);
    }
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    while (!answers(port)) {
        if (beam_now_ms() > deadline) {
            beam_kill_program(pid);
            fail_msg("epmd does not answer on port %u", (unsigned)port);
        }
        poll(NULL, 0, 5);
    }
    return pid;
}

void beam_require_elixir(void)
{
    beam_require();
    if (system("command -v elixir >/dev/null 2>&1") != 0)
        skip_program("elixir is not installed");
}

static void run_erl(const char *mode, const char *name, const char *cookie)
{
    execlp("erl", "erl", mode, name, "-setcookie", cookie, "-noshell", "-start_epmd", "false", "-kernel",
           "inet_dist_use_interface", "{127,0,0,1}", "-eval", program, (char *)NULL);
    _exit(127);
}

static void run_elixir(const char *name, const char *cookie)
{
    setenv("LANG", "C.UTF-8", 1);
    setenv("ELIXIR_ERL_OPTIONS", "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}", 1);
    execlp("elixir", "elixir", "--name", name, "--cookie", cookie, MESH_TESTS "/system/beam/elixir/mesh_peer.exs",
           (char *)NULL);
}

/* Called in the child, so that the program that it runs uses the epmd on this port. */
static void set_environment(uint16_t epmd_port)
{
    char port[16];
    snprintf(port, sizeof port, "%u", (unsigned)epmd_port);
    setenv("ERL_EPMD_PORT", port, 1);
    setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1);
    setenv("HOME", "/tmp", 1);
}

/* Launches a BEAM node. `mode` is NULL for Elixir. */
static void begin(struct beam *beam, const char *mode, const char *name, const char *cookie, uint16_t epmd_port)
{
    int in[2], out[2];
    assert_int_equal(pipe2(in, O_CLOEXEC), 0);
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    beam->pid = fork();
    assert_true(beam->pid >= 0);
    if (beam->pid == 0) {
        follow_parent();
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        set_environment(epmd_port);
        if (mode != NULL)
            run_erl(mode, name, cookie);
        else
            run_elixir(name, cookie);
        _exit(127);
    }
    close(in[0]);
    close(out[1]);
    beam->in = in[1];
    beam->out = out[0];
    beam->end = mode != NULL ? ".\n" : "\n";
}

static void await_ready(const struct beam *beam)
{
    char line[64];
    beam_read_result(beam, line, sizeof line);
    assert_string_equal(line, "ready");
}

void beam_start(struct beam *beam, const char *mode, const char *name, const char *cookie, uint16_t epmd_port)
{
    begin(beam, mode, name, cookie, epmd_port);
    await_ready(beam);
}

void beam_start_elixir(struct beam *beams, const char *const *names, size_t count, const char *cookie,
                       uint16_t epmd_port)
{
    for (size_t i = 0; i < count; i++)
        begin(&beams[i], NULL, names[i], cookie, epmd_port);
    for (size_t i = 0; i < count; i++)
        await_ready(&beams[i]);
}

void beam_send_input(const struct beam *beam, const char *expressions)
{
    size_t len = strlen(expressions);
    assert_int_equal(write(beam->in, expressions, len), (ssize_t)len);
    len = strlen(beam->end);
    assert_int_equal(write(beam->in, beam->end, len), (ssize_t)len);
}

static void read_line(const struct beam *beam, char *line, size_t size)
{
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    for (size_t len = 0;;) {
        char c;
        struct pollfd p = {.fd = beam->out, .events = POLLIN};
        uint64_t now = beam_now_ms();
        if (now >= deadline || poll(&p, 1, (int)(deadline - now)) == 0)
            fail_msg("the BEAM prints nothing");
        if (read(beam->out, &c, 1) != 1)
            fail_msg("the BEAM has ended");
        if (c == '\n') {
            line[len] = '\0';
            return;
        }
        if (len + 1 < size)
            line[len++] = c;
    }
}

bool beam_read_line(const struct beam *beam, char *line, size_t size)
{
    const size_t mark = strlen(BEAM_MARK);
    read_line(beam, line, size);
    if (strncmp(line, BEAM_MARK, mark) != 0) {
        print_message("the BEAM: %s\n", line);
        return false;
    }
    memmove(line, line + mark, strlen(line + mark) + 1);
    return true;
}

void beam_read_result(const struct beam *beam, char *line, size_t size)
{
    while (!beam_read_line(beam, line, size))
        ;
}

void beam_expect(const struct beam *beam, const char *expressions, const char *wanted)
{
    beam_send_input(beam, expressions);
    beam_expect_result(beam, expressions, wanted);
}

void beam_expect_result(const struct beam *beam, const char *expressions, const char *wanted)
{
    char line[4096];
    beam_read_result(beam, line, sizeof line);
    if (strcmp(line, wanted) != 0)
        fail_msg("%s\n  is     %s\n  wanted %s", expressions, line, wanted);
}

void beam_await(const struct beam *beam, const char *expressions, const char *wanted)
{
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    char line[4096];
    for (;; poll(NULL, 0, 5)) {
        beam_send_input(beam, expressions);
        beam_read_result(beam, line, sizeof line);
        if (strcmp(line, wanted) == 0)
            return;
        if (beam_now_ms() > deadline)
            fail_msg("%s\n  stays  %s\n  wanted %s", expressions, line, wanted);
    }
}

void beam_module(const struct beam *beam, const char *name, const char *const *forms, size_t count)
{
    char expression[4096];
    beam_send_input(beam, "put(forms, [])");
    beam_read_result(beam, expression, sizeof expression);
    for (size_t i = 0; i < count; i++) {
        snprintf(expression, sizeof expression,
                 "{ok, T, _} = erl_scan:string(\"%s\"), {ok, F} = erl_parse:parse_form(T), "
                 "put(forms, get(forms) ++ [F]), ok",
                 forms[i]);
        beam_expect(beam, expression, "ok");
    }
    snprintf(expression, sizeof expression,
             "{ok, %s, Code} = compile:forms(get(forms)), element(1, code:load_binary(%s, \"%s\", Code))", name, name,
             name);
    beam_expect(beam, expression, "module");
}

void beam_kill_program(pid_t pid)
{
    kill(pid, SIGKILL);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

void beam_stop(struct beam *beam)
{
    close(beam->in);
    close(beam->out);
    beam_kill_program(beam->pid);
}
