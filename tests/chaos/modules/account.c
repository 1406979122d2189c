/* The module that the chaos scenarios call: an account that counts additions and identifies itself in each reply.
 *
 *    {:read, Token}
 *    {:add, Token}            adds 1
 *    {:add_saved, Token}      adds 1 and makes a checkpoint
 *    {:add_deferred, Token}   adds 1 and replies from a timer
 *    {:add_posted, Token}     adds 1 and posts that to its tally (tally.c); durable accounts only
 *
 * The reply is {:ok, Value, Activation, Epoch, Node, Token, Previous}. Previous is the token of the last update before
 * the call. Activation is a unique number, made from the program's pid and a counter. A cast is a sequence number. Each
 * start, stop and cast is logged (lifetimes.h), so duplicate activations are detected even if only one is called. The
 * value migrates with the process. kill -9 loses it, except in a durable account (CHAOS_DURABLE), which never loses an
 * acknowledged update. The module ShortLived is a durable account whose posts use reservations. Half of the durable
 * accounts keep their value in tables (ledger.h), and their state only confirms it. */
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <mesh.h>

#include "chaos/lifetimes.h"
#include "chaos/tally.h"
#include "ledger.h"

enum { DEFERRED_MS = 200 };

struct account {
    int64_t value;
    uint32_t last_token; /* the token of the last update, or 0 */
    uint64_t activation;
};

static pthread_once_t opened = PTHREAD_ONCE_INIT;
static int lifetimes = -1;
static _Atomic uint32_t activations;

static void open_lives(void)
{
    const char *path = getenv(LIFETIMES_VARIABLE);
    lifetimes = path != NULL ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644) : -1;
}

/* Appends an event to the activation log. If that fails, the account must not start, since the checks would miss it. */
static int record(const mesh_process *self, const struct account *a, uint8_t kind, uint32_t number)
{
    struct timespec now;
    const mesh_bytes id = mesh_id(self);
    struct lifetime_event e = {.activation = a->activation, .epoch = mesh_epoch(self), .number = number};
    if (id.len > sizeof e.id)
        return MESH_EBADID;
    e.kind = kind;
    e.id_len = (uint8_t)id.len;
    memcpy(e.id, id.data, id.len);
    clock_gettime(CLOCK_MONOTONIC, &now);
    e.at_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    return write(lifetimes, &e, sizeof e) == (ssize_t)sizeof e ? MESH_OK : MESH_ESYSTEM;
}

static int begin(mesh_process *self, struct account *a)
{
    pthread_once(&opened, open_lives);
    /* Relaxed: the count only has to be unique. */
    const uint32_t count = atomic_fetch_add_explicit(&activations, 1, memory_order_relaxed) + 1;
    a->activation = (uint64_t)getpid() << 32 | count;
    return record(self, a, LIFETIME_START, 0);
}

static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)init_arg;
    return begin(self, state);
}

static int restore(mesh_process *self, void *state, mesh_term snapshot)
{
    struct account *a = state;
    int error = mesh_match(snapshot, "{:account, ~i, ~u}", &a->value, &a->last_token);
    return error ? error : begin(self, a);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct account *a = state;
    (void)self;
    return mesh_build(out, "{:account, ~i, ~u}", a->value, a->last_token);
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)reason;
    (void)record(self, state, LIFETIME_STOP, 0);
}

static bool is(mesh_bytes operation, const char *name)
{
    return operation.len == strlen(name) && memcmp(operation.data, name, operation.len) == 0;
}

/* Replies later, from a timer. The timer's message carries the caller and the reply. */
static int defer(mesh_process *self, mesh_from from, mesh_term reply)
{
    const mesh_bytes caller = {&from, sizeof from};
    mesh_pid me;
    mesh_buf message;
    mesh_self(self, &me);
    mesh_buf_init(&message);
    int error = mesh_build(&message, "{:reply, ~b, ~t}", caller, reply);
    error = error ? error : mesh_send_after(mesh_process_node(self), DEFERRED_MS, &me, mesh_buf_term(&message), NULL);
    mesh_buf_fini(&message);
    return error;
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes caller;
    mesh_from from;
    mesh_term reply;
    (void)state;
    if (mesh_match(message, "{:reply, ~b, ~t}", &caller, &reply) != MESH_OK || caller.len != sizeof from)
        return mesh_crash(self, message);
    memcpy(&from, caller.data, sizeof from);
    const int error = mesh_reply(from, reply);
    return error == MESH_EREPLIED ? MESH_OK : error;
}

static int post_update(mesh_process *self, const struct account *a, uint32_t previous)
{
    char id[TALLY_ID_SIZE];
    mesh_request request = tally_request(mesh_id(self), id);
    mesh_buf message;
    mesh_buf_init(&message);
    int error = mesh_build(&message, "{~i, ~u, ~u}", a->value, a->last_token, previous);
    request.payload = mesh_buf_term(&message);
    error = error ? error : mesh_post(self, &request);
    mesh_buf_fini(&message);
    return error;
}

/* Adds 0 or 1 to the value. */
static int add(mesh_process *self, struct account *a, int64_t amount)
{
#ifdef CHAOS_DURABLE
    if (ledger_is_kept(mesh_id(self))) {
        struct ledger_totals totals;
        int error = ledger_read(self, &totals);
        if (totals.balance != a->value)
            totals.balance = LEDGER_TORN;
        error = error || amount == 0 ? error : ledger_add(self, &totals, amount);
        a->value = error ? a->value : totals.balance;
        return error;
    }
#endif
    (void)self;
    a->value += amount;
    return MESH_OK;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct account *a = state;
    const uint32_t previous = a->last_token;
    mesh_bytes operation;
    uint32_t token;
    if (mesh_match(message, "{~a, ~u}", &operation, &token) != MESH_OK)
        return mesh_crash(self, message);
    int error = add(self, a, !is(operation, "read"));
    if (error)
        return error;
    if (!is(operation, "read"))
        a->last_token = token;
    mesh_buf reply;
    mesh_buf_init(&reply);
    error = mesh_build(&reply, "{:ok, ~i, ~u, ~u, ~s, ~u, ~u}", a->value, a->activation, mesh_epoch(self),
                       mesh_node_name(mesh_process_node(self)), token, previous);
    if (error == MESH_OK && is(operation, "add_saved"))
        error = mesh_checkpoint(self);
    if (error == MESH_OK && is(operation, "add_posted"))
        error = post_update(self, a, previous);
    if (error == MESH_OK)
        error = is(operation, "add_deferred") ? defer(self, from, mesh_buf_term(&reply))
                                              : mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return error;
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t number;
    return mesh_match(message, "~u", &number) == MESH_OK ? record(self, state, LIFETIME_CAST, number)
                                                         : mesh_crash(self, message);
}

#define ACCOUNT_MODULE(...)                                                                                            \
    {                                                                                                                  \
        .size = sizeof(mesh_module), .state_size = sizeof(struct account), .init = init, .restore = restore,           \
        .snapshot = snapshot, .terminate = terminate, .handle_call = handle_call, .handle_cast = handle_cast,          \
        .handle_info = handle_info, __VA_ARGS__                                                                        \
    }

static volatile int *volatile nowhere;

/* A handler with a deliberate bug, for the demo. */
static int segfault(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    *nowhere = 1;
    return mesh_reply(from, message);
}

static const mesh_module faulty = {.size = sizeof faulty, .name = "Faulty", .handle_call = segfault};

#ifdef CHAOS_DURABLE
static const mesh_module account = ACCOUNT_MODULE(.name = "Account", .durable = true);
static const mesh_module short_lived = ACCOUNT_MODULE(.name = "ShortLived", .durable = true, .short_lived = true);
MESH_PLUGIN(&account, &short_lived, &faulty, &tally_module);
#else
static const mesh_module account = ACCOUNT_MODULE(.name = "Account");
MESH_PLUGIN(&account, &faulty);
#endif
