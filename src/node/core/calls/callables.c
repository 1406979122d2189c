/* Table of the C functions that a program exports to other nodes' rpc, and the calls to them that are in flight. */
#include "node/core/calls/callables.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/list.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"
#include "net/otp/spawn.h"
#include "node/core/rights.h"

/* The table's entry for a function name that is or was exported. */
struct callables_entry {
    struct callables *callables;
    struct callables_entry *next;
    /* Guarded by callables->lock. */
    char *module, *function;
    uint32_t arity;
    mesh_export_fn fn; /* NULL if currently unexported */
    void *context;
    uint32_t running; /* the number of calls of the function that have not returned */
};

struct callables {
    struct runtime *runtime;
    struct spawn_table table;
    pthread_mutex_t lock;    /* guards the fields below; taken before the table's lock */
    pthread_cond_t returned; /* signalled when the last call of an unexported name returns */
    struct callables_entry *all;
    uint32_t count;
    struct list open; /* the calls that have no reply yet */
    uint32_t open_count;
    bool refuses; /* callables_finish was called, so new calls fail */
};

/* A call from another node. Freed once its function has returned and its reply is sent, in either order. */
struct callables_call {
    struct list in; /* links the call into callables->open until its reply is sent */
    struct callables_entry *export;
    struct spawn_requester *requester; /* gets the reply; cleared under the lock first, as replying may free it */
    uint64_t token;
    bool is_abandoned; /* the caller has gone, so a stop does not wait for the reply; guarded by the lock */
    mesh_export_fn fn;
    void *context;
    mesh_from from;
    _Atomic uint32_t refs; /* one reference until the function returns, and one until the reply is sent */
    size_t args_len;
    uint8_t args[];
};

/* Whether a module's name is reserved for the node's built-in functions. */
static bool callables_is_reserved(const char *module)
{
    static const char *const own[] = {"mesh", "mesh_admin", "global", "erpc", "rpc", "Elixir.Process", "Elixir.Mesh"};
    return bytes_text_is_among(module, own, sizeof own / sizeof *own) ||
           bytes_have_prefix(mesh_str(module), "Elixir.Mesh.");
}

/* Returns the entry with this name and arity, exported or not, or NULL. Requires the lock. */
static struct callables_entry *callables_find(const struct callables *e, const char *module, const char *function,
                                              uint32_t arity)
{
    struct callables_entry *x = e->all;
    while (x != NULL && (x->arity != arity || strcmp(x->function, function) != 0 || strcmp(x->module, module) != 0))
        x = x->next;
    return x;
}

/* ---- calls ---- */

static void callables_release_call(struct callables_call *o)
{
    /* Acquire-release: the other owner's accesses happen before the free. */
    if (atomic_fetch_sub_explicit(&o->refs, 1, memory_order_acq_rel) == 1)
        free(o);
}

static void callables_put_error(mesh_buf *out, int error)
{
    char name[SERVICE_ERROR_SIZE];
    mesh_buf_clear(out);
    (void)mesh_put_atom(out, service_error(error, name)); /* fits the inline buffer, so it cannot fail */
}

/* Marks a call as abandoned if its function has returned and its caller has gone. Requires the lock. */
static void callables_check_caller(struct callables_call *o)
{
    struct spawn_requester *r = o->requester;
    o->is_abandoned = o->is_abandoned || (atomic_load_explicit(&o->refs, memory_order_relaxed) == 1 && r != NULL &&
                                          r->is_awaited != NULL && !r->is_awaited(r, o->token));
}

static void callables_on_reply(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    struct callables_call *o = context;
    struct callables *e = o->export->callables;
    const mesh_bytes no_head = {NULL, 0};
    LOCAL_BUF(reason);
    (void)tags;
    if (error != MESH_OK)
        callables_put_error(&reason, error);
    pthread_mutex_lock(&e->lock);
    struct spawn_requester *requester = o->requester;
    const bool is_owed = !o->is_abandoned;
    o->requester = NULL;
    pthread_mutex_unlock(&e->lock);
    if (error != MESH_OK && is_owed && atomic_load_explicit(&e->runtime->stopping, memory_order_relaxed))
        discard(e->runtime, NULL, DISCARD_REPLY, DISCARD_INTERRUPTED); /* the stop is past its deadline */
    if (error == MESH_OK)
        requester->answer(requester, o->token, SPAWN_RETURN, no_head, result->value);
    else
        requester->answer(requester, o->token, error == MESH_ENOREPLY ? SPAWN_EXIT : SPAWN_ERROR, no_head,
                          mesh_buf_term(&reason));
    pthread_mutex_lock(&e->lock);
    list_remove(&o->in);
    e->open_count--;
    pthread_mutex_unlock(&e->lock);
    callables_release_call(o);
}

static void callables_count_returned(struct callables_entry *x)
{
    struct callables *e = x->callables;
    pthread_mutex_lock(&e->lock);
    if (--x->running == 0 && x->fn == NULL)
        pthread_cond_broadcast(&e->returned);
    pthread_mutex_unlock(&e->lock);
}

static int callables_run_task(mesh_node *node, void *arg)
{
    struct callables_call *o = arg;
    int rc = o->fn(o->context, node, o->from, (mesh_term){o->args, o->args_len, MESH_TERM_SOUND});
    incoming_returned(o->from, rc);
    callables_count_returned(o->export);
    callables_release_call(o);
    return MESH_OK;
}

/* Binds a call to the currently exported function and counts it. Returns SPAWN_LATER, or why the call cannot run. */
static enum spawn_outcome callables_begin(struct callables_entry *x, const struct spawn_call *call,
                                          struct callables_call *o)
{
    struct callables *e = x->callables;
    enum spawn_outcome outcome = SPAWN_LATER;
    pthread_mutex_lock(&e->lock);
    if (x->fn == NULL || x->arity != call->arity || !bytes_equal_text(call->function, x->function) ||
        !bytes_equal_text(call->module, x->module)) {
        outcome = SPAWN_UNDEF; /* the entry may have been reused since it was found */
    } else if (e->refuses) {
        outcome = SPAWN_EXIT;
    } else if (e->open_count >= CALLABLES_OPEN_MAX) {
        outcome = SPAWN_ERROR;
        limit_reached(e->runtime->limits, LIMIT_INCOMING_CALLS);
    }
    if (outcome == SPAWN_LATER) {
        o->fn = x->fn;
        o->context = x->context;
        x->running++;
        list_append(&e->open, &o->in);
        e->open_count++;
    }
    pthread_mutex_unlock(&e->lock);
    return outcome;
}

static struct callables_call *callables_create_call(struct callables_entry *x, const struct spawn_call *call)
{
    struct callables_call *o = malloc(sizeof *o + call->args.len);
    if (o == NULL)
        return NULL;
    *o = (struct callables_call){
        .export = x, .requester = call->requester, .token = call->token, .args_len = call->args.len};
    atomic_init(&o->refs, 2);
    memcpy(o->args, call->args.data, call->args.len);
    if (incoming_open(x->callables->runtime, call->worker, callables_on_reply, o, &o->from) == MESH_OK)
        return o;
    free(o);
    return NULL;
}

static enum spawn_outcome callables_start(struct callables_entry *x, const struct spawn_call *call)
{
    struct callables_call *o = callables_create_call(x, call);
    if (o == NULL)
        return SPAWN_ERROR;
    enum spawn_outcome outcome = callables_begin(x, call, o);
    if (outcome == SPAWN_LATER) {
        task_start_as(x->callables->runtime, call->worker, HELPER_USER, callables_run_task, o);
    } else {
        incoming_cancel(x->callables->runtime, call->worker, o->from);
        free(o);
    }
    return outcome;
}

/* The `run` callback of every export's struct spawn_function. */
static enum spawn_outcome callables_run(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct callables_entry *x = context;
    struct runtime *rt = x->callables->runtime;
    /* Sequentially consistent: either runtime_stop sees this caller and waits, or this thread sees `stopping`. */
    atomic_fetch_add_explicit(&rt->callers, 1, memory_order_seq_cst);
    const bool is_stopping = atomic_load_explicit(&rt->stopping, memory_order_seq_cst);
    const enum spawn_outcome outcome = is_stopping ? SPAWN_EXIT : callables_start(x, call);
    atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release);
    if (outcome == SPAWN_ERROR)
        (void)mesh_put_atom(result, mesh_str("system_limit"));
    else if (outcome == SPAWN_EXIT)
        callables_put_error(result, MESH_ESTOPPING);
    return outcome;
}

bool callables_denies(struct rights *rights, const struct spawn_function *function, mesh_bytes peer, mesh_buf *reason)
{
    if (rights == NULL || function->run != callables_run ||
        access_admits(rights_access_of(rights, peer), peer, SUPERVISED_CAPABILITY, ACCESS_EXPORT))
        return false;
    callables_put_error(reason, MESH_EDENIED);
    return true;
}

/* ---- adding and removing ---- */

/* Returns an entry that is neither exported nor running, or NULL. Requires the lock. */
static struct callables_entry *callables_find_unused(const struct callables *e)
{
    struct callables_entry *x = e->all;
    while (x != NULL && (x->fn != NULL || x->running > 0))
        x = x->next;
    return x;
}

/* Adds an entry for a name, or reuses an unexported one if the table is full. Requires the lock. */
static int callables_insert(struct callables *e, const char *module, const char *function, uint32_t arity,
                            struct callables_entry **export)
{
    const bool reuses = e->count >= CALLABLES_MAX;
    struct callables_entry *x = reuses ? callables_find_unused(e) : must_calloc(1, sizeof *x);
    if (x == NULL) {
        limit_reached(e->runtime->limits, LIMIT_EXPORTS);
        return MESH_ELIMIT;
    }
    if (!reuses)
        x->callables = e; /* set before the table makes the entry visible to other threads */
    char *own_module = must_strdup(module), *own_function = must_strdup(function);
    const int rc =
        spawn_table_add(&e->table, &(struct spawn_function){own_module, own_function, arity, callables_run, x}, 1);
    if (rc != MESH_OK) {
        free(own_module);
        free(own_function);
        free(reuses ? NULL : x);
        return rc;
    }
    if (reuses) {
        spawn_table_remove(&e->table, mesh_str(x->module), mesh_str(x->function), x->arity);
        free(x->module);
        free(x->function);
    } else {
        x->next = e->all;
        e->all = x;
        e->count++;
    }
    x->module = own_module;
    x->function = own_function;
    x->arity = arity;
    *export = x;
    return MESH_OK;
}

int callables_add(struct callables *e, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                  void *context)
{
    if (callables_is_reserved(module))
        return MESH_EEXISTS;
    pthread_mutex_lock(&e->lock);
    struct callables_entry *x = callables_find(e, module, function, arity);
    int rc = MESH_OK;
    if (x == NULL)
        rc = callables_insert(e, module, function, arity, &x);
    else if (x->fn != NULL)
        rc = MESH_EEXISTS;
    if (rc == MESH_OK) {
        x->fn = fn;
        x->context = context;
    }
    pthread_mutex_unlock(&e->lock);
    return rc;
}

int callables_remove(struct callables *e, const char *module, const char *function, uint32_t arity, uint32_t timeout_ms)
{
    uint64_t until_ns = timeout_ms == MESH_NEVER ? UINT64_MAX : clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    pthread_mutex_lock(&e->lock);
    struct callables_entry *x = callables_find(e, module, function, arity);
    int rc = x != NULL && (x->fn != NULL || x->running > 0) ? MESH_OK : MESH_ENOMODULE;
    if (rc == MESH_OK)
        x->fn = NULL;
    /* Stop waiting if the name is exported again meanwhile. */
    while (rc == MESH_OK && x->fn == NULL && x->running > 0)
        if (timeout_ms == 0 || wait_for_change(&e->returned, &e->lock, until_ns) != 0)
            rc = MESH_ETIMEOUT;
    pthread_mutex_unlock(&e->lock);
    return rc;
}

bool callables_has(struct callables *e, mesh_bytes module, mesh_bytes function, uint32_t arity)
{
    pthread_mutex_lock(&e->lock);
    const struct callables_entry *x = e->all;
    while (x != NULL && (x->fn == NULL || !bytes_equal_text(module, x->module) ||
                         (function.len > 0 && (x->arity != arity || !bytes_equal_text(function, x->function)))))
        x = x->next;
    pthread_mutex_unlock(&e->lock);
    return x != NULL;
}

/* ---- set-up and teardown ---- */

struct callables *callables_create(struct runtime *rt)
{
    struct callables *e = must_calloc(1, sizeof *e);
    e->runtime = rt;
    pthread_mutex_init(&e->lock, NULL);
    wait_init_cond(&e->returned);
    list_init(&e->open);
    return e;
}

struct spawn_table *callables_table(struct callables *e)
{
    return &e->table;
}

uint32_t callables_finish(struct callables *e)
{
    pthread_mutex_lock(&e->lock);
    e->refuses = true;
    uint32_t count = 0;
    LIST_FOR_EACH (struct callables_call, o, &e->open, in) {
        callables_check_caller(o);
        count += !o->is_abandoned;
    }
    pthread_mutex_unlock(&e->lock);
    return count;
}

static bool callables_first_open(struct callables *e, mesh_from *from)
{
    pthread_mutex_lock(&e->lock);
    const bool any = !list_is_empty(&e->open);
    if (any)
        *from = ((struct callables_call *)e->open.next)->from;
    pthread_mutex_unlock(&e->lock);
    return any;
}

void callables_close(struct callables *e)
{
    mesh_from from;
    while (callables_first_open(e, &from))
        if (ticket_drop(from) == MESH_EREPLIED) /* another thread is replying, and will unlink the call */
            sched_yield();
}

void callables_destroy(struct callables *e)
{
    if (e == NULL)
        return;
    while (e->all != NULL) {
        struct callables_entry *x = e->all;
        e->all = x->next;
        free(x->module);
        free(x->function);
        free(x);
    }
    spawn_table_fini(&e->table);
    pthread_mutex_destroy(&e->lock);
    pthread_cond_destroy(&e->returned);
    free(e);
}
