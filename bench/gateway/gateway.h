/* The gateway benchmarks. A row is a client that loads a server in another program, and reports that server's CPU time.
 * It checks every response. */
#ifndef BENCH_GATEWAY_H
#define BENCH_GATEWAY_H

#include <sys/types.h>

#include "support/bench.h"

struct gateway_run {
    const char *who;    /* the contender: "mesh", "bare", "node", "bun", "workerd" or "in_memory" */
    const char *folder; /* of this program */
    const char *module; /* of the rooms that WebSockets join */
    const char *data;   /* a temporary folder for the server's files */
    bool quick;
    pid_t server;
    uint16_t port; /* free until the server starts */
};

bool gateway_is(const struct gateway_run *run, const char *who);

/* Returns how many of a row's operations to measure: a fifth in a quick run, and a fifth of that with workerd. */
unsigned gateway_share(const struct gateway_run *run, unsigned operations);

/* Starts the server, and waits until it prints a line. argv[0] is relative to the folder. */
void gateway_start(struct gateway_run *run, const char *const argv[]);

void gateway_start_workerd(struct gateway_run *run);

/* Kills the server, if it runs. */
void gateway_kill(struct gateway_run *run);

/* Returns a blocking socket that is connected to the server. */
int gateway_connect(const struct gateway_run *run);

/* Makes a connected socket a WebSocket that has joined this room of the run's module. Returns fd. */
int gateway_join(const struct gateway_run *run, int fd, unsigned room);

/* Returns the CPU time of all threads of the server. */
uint64_t gateway_cpu_ns(const struct gateway_run *run);

/* ---- The rows ---- */

void gateway_http_call(struct gateway_run *run);
void gateway_http_paced(struct gateway_run *run);
void gateway_json_echo(struct gateway_run *run);
void gateway_ws_call(struct gateway_run *run);
void gateway_ws_fanout(struct gateway_run *run);
void gateway_ws_pushes(struct gateway_run *run);
void gateway_ws_idle(struct gateway_run *run);
void gateway_ws_idle_100k(struct gateway_run *run);
void gateway_chat(struct gateway_run *run);
void gateway_presence(struct gateway_run *run);
void gateway_presence_burst(struct gateway_run *run);

#endif
