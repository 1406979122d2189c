/* What the benchmarks of real conditions share: a durable process, a load, a distant database, and a web server.
 *
 * Every function ends the program if it fails. They are for the main thread, unless noted. */
#ifndef BENCH_CONDITIONS_H
#define BENCH_CONDITIONS_H

#include "support/bench.h"

/* ---- The process: ledger.c ---- */

/* What a call asks for, with its arguments a and b. Each replies with an integer. */
enum ledger_op {
    LEDGER_ADD,      /* adds one to the process's count, and replies with it; b: bytes of padding in its state */
    LEDGER_COUNT,    /* replies with the count */
    LEDGER_BALANCE,  /* replies with the balance */
    LEDGER_TRANSFER, /* debits b, and posts the credit to the id a; counts and replies like LEDGER_ADD */
    LEDGER_REMIND,   /* sets a reminders for the time b, each of which adds one to the balance; replies with a */
    LEDGER_FILL,     /* writes the rows 0 to a - 1, of 100 bytes each; replies with the number of rows */
    LEDGER_UPDATE,   /* adds one to the row a, and replies with its value */
    LEDGER_SLIDE,    /* a times: appends a row, deletes the range before the last a, and counts; replies likewise */
    LEDGER_DELETE,   /* deletes the rows 0 to a - 1 by their keys; replies with the number of rows */
};

extern const mesh_module ledger_module;

/* The number of credits and reminders that this program's processes have handled. */
uint64_t ledger_arrivals(void);

/* Waits until that number is reached, and its last step is saved. */
void ledger_await(mesh_node *node, uint64_t arrivals);

/* ---- The load generator: load.c ---- */

struct load_call {
    uint32_t id; /* as for bench_actor_id */
    enum ledger_op op;
    int64_t a, b;
    int64_t expected; /* the reply; a process handles the calls of a load in their order */

    /* Set by load_run. */
    int error;
    int64_t reply;
    uint64_t due_ns, done_ns;
};

/* Calls, in the order in which they leave. Zeroed, it is empty. */
struct load {
    struct load_call *calls;
    size_t count, capacity;
};

/* Set either a window or a rate. */
struct load_options {
    uint32_t window;     /* a closed loop: this many calls are unanswered at a time */
    double rate;         /* an open loop: this many calls a second leave on a fixed schedule, whatever the replies */
    uint32_t timeout_ms; /* 0: a minute */
    bool keyed;          /* each call has its expected reply as an idempotency key */
    bool unchecked;      /* the caller checks errors and replies */
    void (*observe)(void *arg, size_t call); /* called before each call leaves; may be NULL */
    void *arg;
};

void load_add(struct load *load, struct load_call call);
void load_free(struct load *load);

/* Makes the calls, waits for their outcomes, and checks that each has its expected reply. */
void load_run(mesh_node *node, struct load *load, struct load_options options);

/* Makes one call to each of `count` ids, from call.id on, with a window that suits preparations. */
void load_each(mesh_node *node, uint32_t count, struct load_call call);

/* Returns the next number of a fixed sequence, from 0 to below 1. */
double load_random(void);

/* ---- The distance: relay.c ---- */

/* Puts a relay between a store that is not open yet and its PostgreSQL server. Once in a program; it has one thread. */
void relay_insert(struct bench_store_node *b);

/* Sets the time that the relay adds to each round trip, which is 0 at first. */
void relay_delay(uint32_t round_trip_ms);

/* The number of requests that the server has answered through the relay, including commits. */
uint64_t relay_round_trips(void);

/* ---- The server for fetches: provider.c ---- */

/* The body of each response, and the data of each event. */
#define PROVIDER_DOCUMENT                                                                                              \
    "{\"id\":\"0123456789abcdef\",\"state\":\"paid\",\"cents\":1250,\"text\":\"This document has a length of 100 "     \
    "B..\"}"

struct provider {
    char url[32], ca_file[32];
    bool has_tls;
    int pid;
};

/* It forks, so call it before a node starts. */
struct provider provider_start(bool has_tls);
void provider_stop(const struct provider *p);

#endif
