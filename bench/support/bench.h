/* Shared code of the benchmarks: the counter process, the calling tasks, clocks, and result reporting.
 *
 * A benchmark is a function that does all its work, checks every reply and reports a value. Any error ends the program
 * with exit code 1 and a message on stderr, so a result is never printed for incomplete work. */
#ifndef MESH_BENCH_H
#define MESH_BENCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    BENCH_CALLERS = 500, /* tasks that call at the same time, as in the contenders */
    BENCH_ID_BYTES = 24, /* room for any id made by bench_actor_id, NUL included */
};

struct bench_options {
    bool quick;   /* a fifth of the time, for trying things out: not a result */
    bool verbose; /* what else there is to know, on stderr */
};

struct bench {
    const char *name;
    const char *what; /* one line for --help */
    void (*run)(const struct bench_options *options);
};

/* ---- the local benchmarks, by file: calls.c, idle.c, asleep.c, latency.c, crash.c ---- */

void bench_call_spread(const struct bench_options *options);
void bench_call_spread_2(const struct bench_options *options);
void bench_call_hot(const struct bench_options *options);
void bench_activate(const struct bench_options *options);
void bench_idle_bytes(const struct bench_options *options);
void bench_idle_10m(const struct bench_options *options);
void bench_idle_cpu(const struct bench_options *options);
void bench_reload(const struct bench_options *options);
void bench_asleep_1m(const struct bench_options *options);
void bench_ended_1m(const struct bench_options *options);
void bench_thread_call(const struct bench_options *options);
void bench_thread_call_busy(const struct bench_options *options);
void bench_neighbour(const struct bench_options *options);
void bench_neighbour_spin(const struct bench_options *options);
void bench_crash_survivors(const struct bench_options *options);

/* ---- of two programs, by file: remote_tcp.c, join_1m.c; and ring_1000.c, many.c ---- */

void bench_remote_call(const struct bench_options *options);
void bench_remote_cast(const struct bench_options *options);
void bench_remote_activate(const struct bench_options *options);
void bench_remote_handshake(const struct bench_options *options);
void bench_remote_sequential(const struct bench_options *options);
void bench_join_1m(const struct bench_options *options);
void bench_ring_1000(const struct bench_options *options);
void bench_many(const struct bench_options *options);

/* ---- with a BEAM: beam.c ---- */

void bench_beam_to_c(const struct bench_options *options);
void bench_beam_limit(const struct bench_options *options);
void bench_c_to_beam(const struct bench_options *options);
void bench_echo_100b(const struct bench_options *options);
void bench_echo_10kb(const struct bench_options *options);
void bench_echo_1mb(const struct bench_options *options);

/* ---- with a store: durable.c ---- */

void bench_durable_call(const struct bench_options *options);
void bench_durable_lone(const struct bench_options *options);
void bench_durable_pg(const struct bench_options *options);
void bench_read_only(const struct bench_options *options); /* read_only.c */
void bench_read_only_pg(const struct bench_options *options);
void bench_restart(const struct bench_options *options);
void bench_remind(const struct bench_options *options); /* remind.c */
void bench_table_put_many(const struct bench_options *options);
void bench_table_put_many_pg(const struct bench_options *options);
void bench_heartbeat(const struct bench_options *options); /* heartbeat.c */
void bench_heartbeat_any(const struct bench_options *options);
void bench_heartbeat_1g(const struct bench_options *options);
void bench_tables(const struct bench_options *options); /* tables.c */
void bench_tables_pg(const struct bench_options *options);
void bench_tag_find(const struct bench_options *options); /* tag_find.c */
void bench_tag_find_pg(const struct bench_options *options);
void bench_durable_memory(const struct bench_options *options); /* store_memory.c */
void bench_durable_memory_pg(const struct bench_options *options);
void bench_table_memory(const struct bench_options *options);
void bench_table_memory_pg(const struct bench_options *options);
void bench_durable_bytes(const struct bench_options *options);

/* The durable counter of durable_call, with 100 bytes of state. */
extern const mesh_module bench_account;

/* ---- under real conditions, in the file of each name ---- */

void bench_overload(const struct bench_options *options);
void bench_round_trips(const struct bench_options *options);
void bench_sequential_far(const struct bench_options *options); /* round_trips.c */
void bench_busy_casts(const struct bench_options *options);     /* links.c */
void bench_flooded_link(const struct bench_options *options);
void bench_full_link(const struct bench_options *options);
void bench_herd(const struct bench_options *options);
void bench_refusal(const struct bench_options *options);
void bench_tick(const struct bench_options *options);
void bench_flooded_room(const struct bench_options *options);
void bench_streams(const struct bench_options *options); /* fetches.c */
void bench_streams_tls(const struct bench_options *options);
void bench_fetch(const struct bench_options *options);
void bench_fetch_lone(const struct bench_options *options);
void bench_merge(const struct bench_options *options);
void bench_merge_large(const struct bench_options *options);
void bench_growth(const struct bench_options *options);
void bench_growth_pg(const struct bench_options *options);
void bench_transfers(const struct bench_options *options);
void bench_transfers_pg(const struct bench_options *options);

/* ---- contenders in this program, which return their value; main.c describes them ---- */

double bench_beside_one_core(const struct bench_options *options);    /* calls.c */
double bench_beside_remote_call(const struct bench_options *options); /* remote_tcp.c */
double bench_beside_remote_500k(const struct bench_options *options);
double bench_beside_rendezvous(const struct bench_options *options);   /* ring_1000.c */
double bench_beside_durable_call(const struct bench_options *options); /* durable.c */
double bench_beside_durable_100k(const struct bench_options *options);
double bench_beside_durable_pg(const struct bench_options *options);
double bench_beside_preempt(const struct bench_options *options); /* yardsticks.c */
double bench_beside_ticker(const struct bench_options *options);

/* ---- results ---- */

/* Prints one value as a line of JSON on stdout. */
void bench_report(const char *name, double value, const char *unit);
void bench_report_as(const char *who, const char *name, double value, const char *unit);

/* Says on stderr what is wrong and ends the program with exit code 1. Any thread, also inside handlers. */
void bench_die(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));

/* Says on stderr why this machine cannot run the benchmark, and ends the program with exit code 77. */
void bench_skip(const char *reason) __attribute__((noreturn));

/* Dies, naming what was done, unless error is MESH_OK. */
void bench_must(int error, const char *doing);

/* ---- the node, its counters and their callers ---- */

/* Starts a node with default options but for its log, which is thrown away (crashes and stuck handlers
 * are what some benchmarks are about), and with the capability and module that bench_request names. */
mesh_node *bench_start(void);

/* The same with another module of that name. */
mesh_node *bench_start_with(const mesh_module *module);

/* The module of the counters: they add one for each call or cast that says so. */
mesh_module bench_module(void);

/* The same, and they keep their count when they move to another node. */
mesh_module bench_moving_module(void);

/* Stops it. */
void bench_stop(mesh_node *node);

/* A request to the counter with this id, without a payload; everything else is default. */
mesh_request bench_request(mesh_bytes id);

/* Calls a counter once, as a program does: builds the payload, calls, matches the reply. Dies unless it is answered.
 * Any thread, handler or task. increment gives the count with this call in it, read the count as it is. */
int64_t bench_increment(mesh_node *node, mesh_bytes id);
int64_t bench_read(mesh_node *node, mesh_bytes id);

/* Makes the counter with this id crash; dies unless the call ends with MESH_ECRASHED. */
void bench_crash(mesh_node *node, mesh_bytes id);

/* Writes "actor_<number>" into text and returns it as an id, which points into text. */
mesh_bytes bench_actor_id(uint32_t number, char text[BENCH_ID_BYTES]);

/* What one of the BENCH_CALLERS tasks does; index counts from 0. */
typedef void (*bench_caller_fn)(mesh_node *node, uint32_t index, void *arg);

/* Runs all callers at once and returns after how many ns the last of them was done. */
uint64_t bench_run_callers(mesh_node *node, bench_caller_fn fn, void *arg);

/* Makes counters actor_0 to actor_<count - 1> by one call to each, from all callers; dies unless each answers 1.
 * count is a multiple of BENCH_CALLERS. Returns how long it took in ns. */
uint64_t bench_populate(mesh_node *node, uint32_t count);

/* Reads one set of numbers of the node. */
mesh_stats bench_stats(mesh_node *node);

/* ---- a node with a store: store_node.c ---- */

struct bench_store_node {
    char folder[4096], file[4160];
    const mesh_module *module; /* its durable module, the caller's */
    bool in_database, no_spin;
    uint64_t max_store_memory; /* 0: the default */
    const char *provider_url;  /* of the service "provider", or NULL */
    mesh_store *store;
    mesh_node *node;
};

/* Makes a folder for the file; or a PostgreSQL server, whose address is then in `file`. */
void bench_store_node_make(struct bench_store_node *b, const mesh_module *module);
void bench_store_node_make_database(struct bench_store_node *b, const mesh_module *module);

/* Opens the store, and starts a node with the module and the capability "bench"; ends both; deletes the store; does
 * the last two. */
void bench_store_node_open(struct bench_store_node *b);
void bench_store_node_stop(struct bench_store_node *b);
void bench_store_node_remove(struct bench_store_node *b);
void bench_store_node_close(struct bench_store_node *b);

/* Stops and opens, which leaves nothing of the processes in memory, as when they have moved to another node. */
void bench_store_node_reopen(struct bench_store_node *b);

/* The number of commits since the node's store was opened. */
uint64_t bench_commits(mesh_node *node);

/* Restores a state of `size` bytes from a snapshot that has them as a binary. */
int bench_restore_bytes(void *state, size_t size, mesh_term saved);

/* ---- a server of PostgreSQL for this program: database.c ---- */

/* Makes it, on the disk, and returns its address for a store. */
const char *bench_start_database(void);
void bench_stop_database(void);

/* The folder of its Unix socket. */
const char *bench_database_folder(void);

/* Runs a statement, and returns its first value. */
const char *bench_database_run(const char *statement);

/* The CPU time of the server's running processes, and the bytes that it has written to its log. */
uint64_t bench_database_cpu_ns(void);
uint64_t bench_database_log_bytes(void);

/* ---- the machine ---- */

uint64_t bench_now_ns(void);
void bench_sleep_until_ns(uint64_t when_ns);
void bench_sleep_ms(uint32_t ms);
uint64_t bench_resident_bytes(void);
uint64_t bench_peak_bytes(void);
uint64_t bench_written_bytes(void);
uint64_t bench_cpu_ns(void); /* of this program's threads */
uint64_t bench_threads(void);
unsigned bench_usable_cores(void);

/* Returns zeroed memory, for free, or dies. */
void *bench_calloc(size_t count, size_t size);

/* Confines the calling thread, and those that it starts, to the first `count` usable cores. Skips if it has fewer. */
void bench_use_cores(unsigned count);

/* Sorts samples and returns the one below which a share of them lies, 0 to 1. count is at least 1. */
uint64_t bench_percentile(uint64_t *samples, size_t count, double share);

#ifdef __cplusplus
}
#endif

#endif
