/* Real BEAM node for tests, with a private epmd. It evaluates the expressions that the test sends and prints each
 * result. The language is Erlang or Elixir; an Elixir node runs tests/system/beam/elixir/mesh_peer.exs, which emulates
 * Mesh 0.1.4. */
#ifndef TESTS_SYSTEM_DISTRIBUTION_BEAM_H
#define TESTS_SYSTEM_DISTRIBUTION_BEAM_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "support/port.h"

#define BEAM_MARK "= "          /* the prefix of each result line; all other lines are the node's log */
#define BEAM_DEADLINE_MS 120000 /* per step; on a busy machine, a BEAM may take 20 s to start */

struct beam {
    pid_t pid;
    int in;          /* the node's standard input */
    int out;         /* the node's standard output */
    const char *end; /* the terminator that is appended to each input */
};

/* Returns the monotonic clock in milliseconds. */
uint64_t beam_now_ms(void);

/* Skips the program unless erl and epmd are installed. */
void beam_require(void);

/* Starts `epmd` on the port and waits until it answers. Returns its pid. */
pid_t beam_start_epmd(uint16_t port);

/* Starts `erl MODE NAME`, where MODE is -name or -sname, and waits until it accepts expressions. Its distribution uses
 * the epmd on that port, and listens on loopback only. */
void beam_start(struct beam *beam, const char *mode, const char *name, const char *cookie, uint16_t epmd_port);

/* Skips the program unless elixir is installed as well. */
void beam_require_elixir(void);

/* Like beam_start, but starts `elixir --name NAMES[i] mesh_peer.exs` for all names at once. To start Mesh on such a
 * node, send it `Mesh.Supervisor.start()`. */
void beam_start_elixir(struct beam *beams, const char *const *names, size_t count, const char *cookie,
                       uint16_t epmd_port);

/* Sends expressions to evaluate, without waiting for the result. For Elixir, they must be on one line. */
void beam_send_input(const struct beam *beam, const char *expressions);

/* Reads the next result without its newline, and prints any log lines before it. The result is truncated to size - 1
 * bytes, counting BEAM_MARK. */
void beam_read_result(const struct beam *beam, char *line, size_t size);

/* Reads the next line. Returns false if it is a log line rather than a result. */
bool beam_read_line(const struct beam *beam, char *line, size_t size);

/* Evaluates expressions once, and fails the test unless the result is `wanted`. Use it for a condition that earlier
 * answers show to hold already. */
void beam_expect(const struct beam *beam, const char *expressions, const char *wanted);

/* The second half of beam_expect, after beam_send_input. */
void beam_expect_result(const struct beam *beam, const char *expressions, const char *wanted);

/* Evaluates expressions repeatedly until the result is `wanted`. Use it for something that the BEAM has yet to notice.
 * For example, each side detects on its own that a link is up or down, and until then connect_node and ping still
 * succeed for a link that has ended. */
void beam_await(const struct beam *beam, const char *expressions, const char *wanted);

/* Compiles and loads an Erlang module from a list of forms, which must not contain quotation marks. */
void beam_module(const struct beam *beam, const char *name, const char *const *forms, size_t count);

/* Kills a program that these helpers have started, and waits for it. */
void beam_kill_program(pid_t pid);
void beam_stop(struct beam *beam);

#endif
