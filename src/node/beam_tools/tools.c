/* Table and dispatch of the tool functions, which BEAM monitoring tools call by rpc (tools.h). A function that runs on
 * a helper thread receives its call as bytes: struct tools_job_header, the peer's name and the arguments. */
#include "node/beam_tools/tools_internal.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/message/signals.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "net/distribution/codec/names.h"
#include "node/core/calls/callables.h"

struct tools_entry {
    struct tools *tools;
    const struct tool *tool;
};

enum { FEED_POLL_MS = 100 /* interval of the check for shutdown */ };

struct feed {
    uint64_t number; /* 0 if the slot is free */
    bool ended;
    char peer[NAME_MAX_BYTES + 1];
};

struct tools {
    struct functions *functions;
    struct tools_sources sources;
    uint64_t last[TOOL_TOTAL_COUNT]; /* the previous totals of tool_since; guarded by the services' lock */
    size_t count;
    struct tools_entry *entries; /* `count` entries */
    struct spawn_function *rows; /* `count` rows, one for each entry */

    pthread_mutex_t lock; /* a leaf lock; protects the fields below */
    pthread_cond_t ended;
    struct feed feeds[FEEDS_MAX];
};

static const struct tool *const tools_tables[] = {tools_fixed,     tools_code,   tools_statistics, tools_names,
                                                  tools_processes, tools_states, tools_dashboard,  tools_observer};

enum { TOOLS_TABLES = sizeof tools_tables / sizeof *tools_tables };

/* ---- feeds ------------------------------------------------------------------------------------------------------- */

/* Returns the slot with this number, which is a free one for 0, or NULL. Requires the lock. */
static struct feed *tools_find_feed(struct tools *t, uint64_t number)
{
    for (size_t i = 0; i < FEEDS_MAX; i++)
        if (t->feeds[i].number == number)
            return &t->feeds[i];
    return NULL;
}

bool tool_open_feed(const struct tool_call *q)
{
    struct tools *t = q->tools;
    pthread_mutex_lock(&t->lock);
    struct feed *f = tools_find_feed(t, 0);
    if (f != NULL) {
        *f = (struct feed){.number = q->self};
        bytes_to_text(f->peer, q->peer);
    }
    pthread_mutex_unlock(&t->lock);
    return f != NULL;
}

bool tool_wait_feed(const struct tool_call *q, uint32_t ms)
{
    struct tools *t = q->tools;
    const uint64_t until = clock_now_ns() + (uint64_t)ms * 1000000;
    bool running;
    pthread_mutex_lock(&t->lock);
    for (;;) {
        const struct feed *f = tools_find_feed(t, q->self);
        const uint64_t now = clock_now_ns(), next = now + (uint64_t)FEED_POLL_MS * 1000000;
        running = f != NULL && !f->ended && !atomic_load_explicit(&q->node->runtime.stopping, memory_order_relaxed);
        if (!running || now >= until)
            break;
        (void)wait_for_change(&t->ended, &t->lock, next < until ? next : until);
    }
    pthread_mutex_unlock(&t->lock);
    return running;
}

void tool_close_feed(const struct tool_call *q)
{
    struct tools *t = q->tools;
    pthread_mutex_lock(&t->lock);
    struct feed *f = tools_find_feed(t, q->self);
    if (f != NULL)
        f->number = 0;
    pthread_mutex_unlock(&t->lock);
}

/* Requests the end of one feed, or of all the peer's feeds if number is 0. */
static void tools_end_feeds(struct tools *t, uint64_t number, mesh_bytes peer)
{
    pthread_mutex_lock(&t->lock);
    for (struct feed *f = t->feeds; f < t->feeds + FEEDS_MAX; f++)
        if (number != 0 ? f->number == number : bytes_equal_text(peer, f->peer))
            f->ended = true;
    pthread_cond_broadcast(&t->ended);
    pthread_mutex_unlock(&t->lock);
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

struct tools_job_header {
    const struct tools_entry *entry;
    uint64_t self;
    size_t peer_len;
};

static struct tool_call tools_make_call(struct tools *t, mesh_bytes peer, uint64_t self, mesh_term args)
{
    struct tool_call q = {
        .tools = t, .node = t->functions->node, .sources = &t->sources, .peer = peer, .self = self, .args = args};
    (void)mesh_match(args, "[~t | _]", &q.first); /* unlike a cursor, this also reads an Erlang string */
    return q;
}

static enum spawn_outcome tools_unpack(struct functions *f, mesh_term bytes, mesh_buf *result)
{
    struct tools_job_header p;
    (void)f;
    memcpy(&p, bytes.data, sizeof p);
    const uint8_t *peer = bytes.data + sizeof p, *args = peer + p.peer_len;
    const struct tool_call q = tools_make_call(p.entry->tools, (mesh_bytes){peer, p.peer_len}, p.self,
                                               (mesh_term){args, bytes.len - (size_t)(args - bytes.data), NULL});
    return p.entry->tool->blocks(&q, result);
}

static enum spawn_outcome tools_run_as_job(const struct tools_entry *e, uint64_t self, const struct spawn_call *call,
                                           mesh_buf *result)
{
    const struct tools_job_header p = {e, self, call->peer.len};
    struct spawn_call packed = *call;
    LOCAL_BUF(bytes);
    int rc = mesh_buf_append(&bytes, &p, sizeof p);
    rc = rc ? rc : mesh_buf_append(&bytes, call->peer.data, call->peer.len);
    rc = rc ? rc : mesh_buf_append(&bytes, call->args.data, call->args.len);
    packed.args = mesh_buf_term(&bytes);
    return rc == MESH_OK ? job_start(e->tools->functions, &packed, ADMIN_BLOCKS, tools_unpack, result)
                         : outcome_of(rc, result);
}

static enum spawn_outcome tools_return_constant(const char *text, enum spawn_outcome outcome, mesh_buf *result)
{
    const int rc = mesh_parse(text, strlen(text), result, NULL);
    return rc == MESH_OK ? outcome : outcome_of(rc, result);
}

static enum spawn_outcome tools_run(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct tools_entry *e = context;
    const struct tool *tool = e->tool;
    if (tool->constant != NULL)
        return tools_return_constant(tool->constant, SPAWN_RETURN, result);
    if (tool->fails != NULL)
        return tools_return_constant(tool->fails, SPAWN_ERROR, result);
    const uint64_t self = e->tools->sources.self(e->tools->sources.context);
    const struct tool_call q = tools_make_call(e->tools, call->peer, self, call->args);
    enum spawn_outcome outcome = tool->quick != NULL ? tool->quick(&q, result) : SPAWN_LATER;
    if (outcome != SPAWN_LATER)
        return outcome;
    outcome = tools_run_as_job(e, self, call, result);
    if (outcome != SPAWN_LATER && tool->quick != NULL)
        tool_close_feed(&q);
    return outcome;
}

void tools_on_message(struct tools *t, mesh_bytes peer, uint64_t number, mesh_term message)
{
    const struct tool_call q = tools_make_call(t, peer, number, mesh_constant("[]"));
    tools_end_feeds(t, number, peer);
    if (message.len > 0)
        tool_handle_appmon(&q, message);
}

void tools_peer_down(struct tools *t, mesh_bytes peer)
{
    tools_end_feeds(t, 0, peer);
}

enum spawn_outcome tools_whereis(struct tools *t, const struct spawn_call *call, mesh_buf *result)
{
    const struct tool_call q = tools_make_call(t, call->peer, 0, call->args);
    return tool_whereis(&q, "nil", result);
}

/* ---- shared helpers ---------------------------------------------------------------------------------------------- */

bool tool_exists(const struct tool_call *q, mesh_bytes module, mesh_bytes function, uint32_t arity)
{
    for (size_t i = 0; i < q->tools->count; i++) {
        const struct tool *t = q->tools->entries[i].tool;
        if (bytes_equal(module, mesh_str(t->module)) &&
            (function.len == 0 || (t->arity == arity && bytes_equal(function, mesh_str(t->function)))))
            return true;
    }
    return callables_has(q->node->callables, module, function, arity);
}

enum spawn_outcome tool_outcome(int built, mesh_buf *result)
{
    return built == MESH_ENOMATCH ? outcome_badarg(result) : outcome_of(built, result);
}

int tool_send(const struct tool_call *q, const mesh_pid *to, const mesh_buf *message, int built)
{
    const struct signal signal = {.kind = MESSAGE_INFO, .term = mesh_buf_term(message)};
    if (built == MESH_OK)
        (void)signal_push_to_pid(&q->node->runtime, NULL, to, &signal);
    return built;
}

mesh_pid tool_pid(const struct tool_call *q, uint64_t number)
{
    mesh_pid pid;
    runtime_pid(&q->node->runtime, number, &pid);
    return pid;
}

uint64_t tool_since(const struct tool_call *q, enum tool_total which, uint64_t total)
{
    const uint64_t last = q->tools->last[which];
    q->tools->last[which] = total;
    return total > last ? total - last : 0;
}

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

struct tools *tools_create(struct functions *f, const struct tools_sources *sources)
{
    struct tools *t = must_calloc(1, sizeof *t);
    t->functions = f;
    t->sources = *sources;
    wait_init_cond(&t->ended);
    pthread_mutex_init(&t->lock, NULL);
    size_t count = 0;
    for (size_t i = 0; i < TOOLS_TABLES; i++)
        for (const struct tool *entry = tools_tables[i]; entry->module != NULL; entry++)
            count++;
    t->entries = must_calloc(count, sizeof *t->entries);
    t->rows = must_calloc(count, sizeof *t->rows);
    for (size_t i = 0; i < TOOLS_TABLES; i++)
        for (const struct tool *entry = tools_tables[i]; entry->module != NULL; entry++) {
            t->entries[t->count] = (struct tools_entry){t, entry};
            t->rows[t->count] =
                (struct spawn_function){entry->module, entry->function, entry->arity, tools_run, &t->entries[t->count]};
            t->count++;
        }
    return t;
}

const struct spawn_function *tools_table(const struct tools *t, size_t *count)
{
    *count = t->count;
    return t->rows;
}

void tools_destroy(struct tools *t)
{
    if (t == NULL)
        return;
    pthread_cond_destroy(&t->ended);
    pthread_mutex_destroy(&t->lock);
    free(t->rows);
    free(t->entries);
    free(t);
}
