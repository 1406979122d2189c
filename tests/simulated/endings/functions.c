/* Turns each row of functions.def into a function, which runs in a subject's handler. */
#include "simulated/endings/endings.h"

#include <mesh/actor.h>
#include <mesh/admin.h>
#include <mesh/cpp_support.h>
#include <mesh/endpoint.h>
#include <mesh/plugin.h>
#include <stdio.h>

MESH_METHODS(target, "Target", (mesh_term, wait, (uint32_t)));

struct scratch {
    /* Arguments. */
    char name[ID_SIZE];      /* a name that is unique to this call */
    char wait_text[ID_SIZE]; /* the text of a message that is answered after hold_ms */
    mesh_buf wait;           /* the same message as a term */
    mesh_request call;       /* a request to the target with that message */
    mesh_request stranger;   /* a request to a process that is not running yet */
    struct target_wait_frame_ invocation;
    mesh_server by_pid, by_name;
    mesh_pid own;
    uint32_t hold_ms;
    mesh_hook_request hook;
    mesh_fetch_request fetch;
    const mesh_module *module;

    /* Results. */
    int rc, value;
    char text[MESH_NAME_SIZE];
    size_t size;
    uint64_t count;
    uint32_t shard;
    mesh_term term;
    mesh_pid pid;
    mesh_ref ref;
    mesh_timer timer;
    mesh_cursor cursor;
    mesh_row row;
    mesh_client client;

    /* Results that must be released. */
    mesh_result result;
    mesh_buf buf;
    mesh_found found;
    mesh_task *task;
    mesh_queue *queue;
    mesh_names *names;
    mesh_waits *waits;
    mesh_busy_processes *busy;
    mesh_module_stats_list *module_stats;
    mesh_quarantined_ids *quarantined;
};

static const mesh_supervisor supervisor = {
    .size = sizeof supervisor, .children = &(const mesh_child){.id = "child", .module = "Helper"}, .count = 1};
static const mesh_query query = {.capability = "ends", .module = "Target", .tag = "t", .timeout_ms = PATIENCE_MS};
static const mesh_capability_options one_shard = {.size = sizeof one_shard, .shards = 1};
static const mesh_service_options service = {.size = sizeof service, .url = "https://service.example"};

static void ignore_result(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    run.failed_calls += error != MESH_OK;
}

static int answer_rpc(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context, (void)node;
    return mesh_reply(from, args);
}

/* The delay is passed by value, because the task may outlive the handler. */
static int wait_in_task(mesh_node *node, void *ms)
{
    return process_wait(node, 0, (uint32_t)(uintptr_t)ms);
}

static int awaited(struct scratch *s, int rc)
{
    if (rc != MESH_OK)
        return rc;
    s->task = NULL;
    return s->value;
}

/* ---- Macros for the rows of functions.def ---- */

#define SELF (u->self)
#define HERE mesh_process_node(u->self)
#define PID (&u->target_pid)
#define KEY mesh_str(s->name)
#define TERM mesh_constant(":ignore")
#define GLOBAL mesh_constant(":global_name")
#define NIL "nil", NULL, 0 /* a pattern and its arguments */
#define SIZED(type) (&(type){.size = sizeof(type)})
#define HOLD_ARG ((void *)(uintptr_t)u->hold_ms)

#define THEN(first, second) ((s->rc = (first)) != MESH_OK ? s->rc : (second))
#define UNLESS(expected, call) ((s->rc = (call)) == (expected) ? MESH_OK : s->rc)
/* A join ends with its process, so the next activation has no client. */
#define IF_CLIENT(call) THEN(mesh_clients(SELF, &s->client, 1, &s->size), s->size == 0 ? MESH_OK : (call))

#define NO_CALL(reason, names)
#define CALL(name, traits, expression)                                                                                 \
    static int use_##name(const struct use *u, void *scratch)                                                          \
    {                                                                                                                  \
        struct scratch *s = scratch;                                                                                   \
        (void)u, (void)s;                                                                                              \
        return expression;                                                                                             \
    }
#include "simulated/endings/functions.def"
#undef CALL

#define CALL(name, traits, expression) {#name, traits, use_##name},
const struct function functions[] = {
#include "simulated/endings/functions.def"
};
const size_t function_count = COUNT_OF(functions);

static void scratch_init(struct scratch *s, const struct use *u)
{
    static _Atomic unsigned uses;
    *s = (struct scratch){
        .call = u->target,
        .stranger = {.capability = "ends", .module = "Helper", .id = u->target.id, .timeout_ms = PATIENCE_MS},
        .invocation = {{.method = &target_wait_method_}, u->hold_ms},
        .by_pid = mesh_server_pid(PID),
        .by_name = mesh_server_named("server", mesh_node_name(HERE)),
        .hold_ms = u->hold_ms,
        .hook = {.method = mesh_str("POST"), .headers = mesh_constant("[]")},
        /* The kit's server never responds. */
        .fetch = {.size = sizeof s->fetch, .url = service.url, .attempts = 1, .timeout_ms = u->hold_ms + 1},
        .module = processes_helper_module()};
    snprintf(s->name, sizeof s->name, "name%u", uses++);
    snprintf(s->wait_text, sizeof s->wait_text, "{:wait, %u}", u->hold_ms);
    mesh_self(SELF, &s->own);
    mesh_buf_init(&s->buf);
    mesh_buf_init(&s->wait);
    MUST(mesh_build(&s->wait, "{:wait, ~i}", u->hold_ms));
    s->call.payload = mesh_buf_term(&s->wait);
}

static void scratch_fini(struct scratch *s)
{
    mesh_buf_fini(&s->wait);
    mesh_result_release(&s->result);
    mesh_buf_fini(&s->buf);
    mesh_found_release(&s->found);
    mesh_detach(s->task);
    mesh_queue_destroy(s->queue);
    mesh_names_free(s->names);
    mesh_waits_free(s->waits);
    mesh_busiest_free(s->busy);
    mesh_module_stats_free(s->module_stats);
    mesh_quarantine_free(s->quarantined);
}

int function_use(const struct function *function, const struct use *use)
{
    struct scratch scratch;
    scratch_init(&scratch, use);
    const int rc = function->call(use, &scratch);
    scratch_fini(&scratch);
    return rc;
}
