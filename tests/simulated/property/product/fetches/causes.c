/* The causes of failed attempts: see causes.h. The attempts of a fetch follow each other, so only its last is kept. */
#include "simulated/property/product/fetches/causes.h"

#include "actor/durable/delivery/fetch_record.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard_table.h"
#include "base/placement/phash2.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "node/core/node.h"
#include "simulated/property/product/fetches/provider.h"

#define NEVER UINT64_MAX

enum {
    MOVE_DRAINS = 5, /* how long a move waits for a durable process's request that is no stream, in units of drain_ms */
    RENEWAL_MS = 10000,     /* the longest time after a fault until a lease is renewed */
    UNSAVED_WAIT_MS = 2000, /* how long a move or stop waits at most for the request of a process that is not durable */
};

struct attempt {
    uint32_t number;
    /* The node that has claimed or sent the attempt, or NULL once it is judged or given back. */
    const struct node *node;
    const mesh_test_fetch *request; /* the request, or NULL if it was not sent */
    uint64_t pid;                   /* the pid number of the activation that has sent the request */
    uint64_t began_ms;
    uint64_t leaving_ms; /* when the process's shard began to leave the node, or NEVER */
    bool may_run_twice;  /* The process may be running on two nodes. */
    bool has_failed;     /* The provider or a timeout has failed the attempt. */
    bool is_doubtful;    /* The failure does not tell whether the provider has carried out the request. */
    bool is_orphan;      /* The activation has ended, and no other has started on its node. */
    bool is_revoked;     /* A step has cancelled the fetch, but a kill or a partition may yet leave that unsaved. */
    bool is_abandoned;   /* The node has given up the attempt, so later events do not count as its cause. */
    const char *loss;    /* the cause for which the attempt may be lost, or NULL */
};

static struct causes {
    struct attempt attempts[1 + FETCHES_BUDGET];
    /* Per fetch, whether any step has cancelled it, even one that was undone before the claim's save. */
    bool was_revoked[1 + FETCHES_BUDGET];
    uint64_t split_until_ms;
    uint64_t watched_ns; /* the time of the last call of causes_watch_nodes */
    struct {
        /* The node had no lease at watched_ns. After a renewal, lease_has_lapsed sees only later revocations. */
        bool lacked_lease;
        bool is_held[SHARDS];
        bool left_in_lapse[SHARDS]; /* per shard, whether its last hold ended while the node had no lease */
        uint64_t epochs[SHARDS];    /* per shard, the epoch of its hold */
        uint64_t pids[PROCESSES];   /* per process, the pid number of its last activation */
        /* Per process, when the shard of its last activation began to leave, or NEVER. */
        uint64_t leaving_ms[PROCESSES];
        bool may_be_ending[PROCESSES]; /* per process, whether its last step may end it */
    } nodes[STARTS_MAX];
} causes;

/* Loops over the attempts that are not judged yet, in a variable called `a`. */
#define FOR_EACH_ATTEMPT()                                                                                             \
    for (struct attempt *a = causes.attempts; a <= causes.attempts + FETCHES_BUDGET; a++)                              \
        if (a->node != NULL)

void causes_begin(void)
{
    memset(&causes, 0, sizeof causes);
    for (int node = 0; node < STARTS_MAX; node++)
        for (int process = 0; process < PROCESSES; process++)
            causes.nodes[node].leaving_ms[process] = NEVER;
}

static struct fetch *fetch_of(const struct attempt *a)
{
    return fetch_at((uint32_t)(a - causes.attempts));
}

/* ---- Losses ---- */

static void lose(struct attempt *a, const char *cause)
{
    struct fetch *f = fetch_of(a);
    if (a->is_abandoned || a->loss != NULL)
        return;
    run_trace("[%c] fetch%u may lose attempt %u: %s", letter_of(f->process), f->number, a->number, cause);
    a->loss = cause;
    f->not_before_ms = 0;
}

static bool is_past(uint64_t since_ms, uint64_t wait_ms)
{
    return since_ms != NEVER && mesh_test_now_ms() >= since_ms + wait_ms;
}

static uint64_t stopping_ms(const struct node *node)
{
    return node->life == NODE_STOPPING || node->life == NODE_STOPPED ? node->stopping_ms : NEVER;
}

static bool is_leaving(const struct attempt *a)
{
    return min_u64(a->leaving_ms, stopping_ms(a->node)) != NEVER;
}

static bool is_overdue(const struct attempt *a)
{
    const struct fetch *f = fetch_of(a);
    const bool is_saved = is_durable(f->process);
    const uint64_t half_ms = min_u64(nodes.drain_ms / 2, is_saved ? NEVER : UNSAVED_WAIT_MS);
    const uint64_t move_ms =
        is_saved && f->stream == MESH_FETCH_WHOLE ? (uint64_t)MOVE_DRAINS * nodes.drain_ms : half_ms;
    return is_past(a->leaving_ms, move_ms) || is_past(stopping_ms(a->node), half_ms);
}

static void check_leaving(struct attempt *a)
{
    causes_watch_nodes();
    if (a->request != NULL ? is_overdue(a) : is_past(stopping_ms(a->node), nodes.drain_ms))
        lose(a, "deadline");
    if (a->request != NULL && a->is_orphan && is_leaving(a))
        lose(a, "leaving");
    /* An undo that fails after `terminate` ends the activation without another callback. */
    const struct fetch *f = fetch_of(a);
    if (a->request != NULL && is_durable(f->process) && f->stream != MESH_FETCH_WHOLE &&
        a->node->life < NODE_STOPPING && !route_is_alive(&a->node->handle->runtime, a->pid))
        lose(a, "stream");
}

static void abandon(struct attempt *a)
{
    check_leaving(a);
    a->is_abandoned |= !a->is_revoked;
}

static uint32_t shard_of(int process)
{
    return phash2_range(request_to(process).id, SHARDS);
}

static void note_leaving(const struct node *node, uint32_t shard, bool has_lapsed)
{
    uint64_t *leaving_ms = causes.nodes[node->number].leaving_ms;
    causes.nodes[node->number].left_in_lapse[shard] = has_lapsed;
    run_trace("n%d gives up the shard %u", node->number, shard);
    for (int process = 0; process < PROCESSES; process++)
        if (shard_of(process) == shard)
            leaving_ms[process] = min_u64(leaving_ms[process], mesh_test_now_ms());
    FOR_EACH_ATTEMPT () {
        if (a->node == node && shard_of(fetch_of(a)->process) == shard)
            a->leaving_ms = min_u64(a->leaving_ms, mesh_test_now_ms());
    }
}

/* Records that a node has lost its lease. The processes of a shard that leaves it then run no more handlers. */
static void note_lapse(const struct node *node)
{
    const uint64_t since_ms = mesh_test_now_ms() - min_u64(mesh_test_now_ms(), RENEWAL_MS);
    EXPECT(run_was_active(FAULT_PAUSE, since_ms) || run_was_active(FAULT_SHORTAGE, since_ms), "n%d has lost its lease",
           node->number);
    FOR_EACH_ATTEMPT () {
        if (a->node == node && is_leaving(a))
            lose(a, "lease");
    }
}

/* Stopping nodes are skipped, since they may be freed at any time. Epochs are compared, because in a heal a shard can
 * leave and return between two calls. */
void causes_watch_nodes(void)
{
    if (!run.has[USES_FETCHES] || run.phase == PHASE_OVER)
        return;
    FOR_EACH_NODE (NODE_DRAINING) {
        struct capability *capability = runtime_capability(&node->handle->runtime, CAPABILITY);
        bool *is_held = causes.nodes[node->number].is_held;
        struct lease *lease = &node->handle->runtime.lease;
        const bool has_lapsed =
            causes.nodes[node->number].lacked_lease || lease_has_lapsed(lease, causes.watched_ns, clock_now_ns());
        for (uint32_t shard = 0; capability != NULL && shard < SHARDS; shard++) {
            const struct local_shard *local = shard_at(capability, shard);
            uint64_t *epoch = &causes.nodes[node->number].epochs[shard];
            if (is_held[shard] && (!local->held || local->epoch != *epoch))
                note_leaving(node, shard, has_lapsed);
            is_held[shard] = local->held;
            *epoch = local->epoch;
        }
        if (has_lapsed)
            note_lapse(node);
        causes.nodes[node->number].lacked_lease = lease_has_expired(lease, clock_now_ns());
    }
    causes.watched_ns = clock_now_ns();
}

bool causes_lost_shard_in_lapse(int process, const struct node *node)
{
    const uint32_t shard = shard_of(process);
    return !causes.nodes[node->number].is_held[shard] && causes.nodes[node->number].left_in_lapse[shard];
}

void causes_on_activation(int process, const struct node *node, uint64_t pid)
{
    causes_watch_nodes();
    causes.nodes[node->number].pids[process] = pid;
    uint64_t *leaving_ms = &causes.nodes[node->number].leaving_ms[process];
    const bool is_held = causes.nodes[node->number].is_held[shard_of(process)];
    *leaving_ms = is_held ? NEVER : min_u64(*leaving_ms, mesh_test_now_ms());
    FOR_EACH_ATTEMPT () {
        if (a->node == node && fetch_of(a)->process == process) {
            check_leaving(a);
            a->is_orphan = false;
        }
    }
}

void causes_on_step(int process, const struct node *node, bool may_end)
{
    causes.nodes[node->number].may_be_ending[process] = may_end;
}

void causes_on_exit(int process, const struct node *node, mesh_term reason)
{
    const bool is_moved = reason.data != NULL && mesh_match(reason, ":shutdown") == MESH_OK;
    causes_watch_nodes();
    FOR_EACH_ATTEMPT () {
        if (a->node != node || fetch_of(a)->process != process)
            continue;
        if (a->request != NULL && !is_moved && fetch_of(a)->stream != MESH_FETCH_WHOLE)
            lose(a, "stream");
        a->is_orphan = !is_moved || !is_leaving(a);
        if (is_moved && is_leaving(a))
            abandon(a);
    }
}

void causes_on_revocation(uint32_t fetch)
{
    causes.attempts[fetch].is_revoked = causes.was_revoked[fetch] = true;
}

void causes_on_write(int process, const struct node *node)
{
    FOR_EACH_ATTEMPT () {
        if (a->node != node && fetch_of(a)->process == process && a->may_run_twice)
            lose(a, "partition");
    }
}

void causes_on_permanent_error(int process)
{
    FOR_EACH_ATTEMPT () {
        if (fetch_of(a)->process == process)
            lose(a, "unsavable");
    }
}

void causes_on_split(uint64_t until_ms)
{
    causes.split_until_ms = until_ms;
    FOR_EACH_ATTEMPT () {
        a->may_run_twice = true;
    }
}

/* If the killed node was the next holder of a shard, a process may start elsewhere although it is still busy on its old
 * node. */
void causes_on_node_end(const struct node *node)
{
    causes_watch_nodes();
    FOR_EACH_ATTEMPT () {
        if (a->node != node)
            a->may_run_twice |= node->life == NODE_KILLED && is_leaving(a);
        else if (node->life == NODE_KILLED)
            lose(a, "kill");
        if (a->node == node)
            abandon(a);
    }
}

/* ---- Attempts ---- */

/* Fails the test if the attempt has ended without a cause. is_unknown means that the process has learned no result,
 * which a failure of the provider does not explain. */
static void expect_cause(struct attempt *a, bool is_unknown)
{
    const struct fetch *f = fetch_of(a);
    if (a->node == NULL)
        return;
    check_leaving(a);
    EXPECT(a->loss != NULL || (a->has_failed && !is_unknown),
           "%c has used up attempt %u of fetch%u without a cause: n%d %s", letter_of(f->process), a->number, f->number,
           a->node->number,
           a->request == NULL    ? "has not sent it"
           : a->request->is_open ? "has it still open"
                                 : "has cut it, or lost or repeated its response");
}

/* Judges an attempt that is over, so that another may follow. */
static void use_up(struct attempt *a, bool is_unknown)
{
    struct fetch *f = fetch_of(a);
    if (a->node == NULL)
        return;
    expect_cause(a, is_unknown);
    if (!a->has_failed || a->is_doubtful)
        f->conflicts_at_least_ms = a->began_ms + PROVIDER_TIMEOUT_MS;
    if (a->loss != NULL || a->is_doubtful)
        f->conflicts_at_most_ms = NEVER; /* The next request sets the real bound. */
    a->node = NULL;
}

/* Whether the claim may be given back, as a process that ends or leaves does with its unsent claims. Their transfer
 * slots go to other fetches before that is saved. */
static bool may_be_given_back(const struct attempt *a)
{
    return causes.nodes[a->node->number].may_be_ending[fetch_of(a)->process] || is_leaving(a);
}

/* Checks that a node does not claim far more attempts than it can send. A kill uses up all claims, so fetches without a
 * transfer slot must wait unclaimed. A claim that waits for its process to handle a response gives up its slot. */
static void check_claims(const struct node *node)
{
    uint32_t unsent = 0;
    FOR_EACH_ATTEMPT () {
        const struct fetch *f = fetch_of(a);
        const struct version *stored = version_at(history.processes[f->process].stored);
        unsent += a->node == node && a->request == NULL && !f->is_absolute && !causes.was_revoked[f->number] &&
                  a->loss == NULL && !may_be_given_back(a) && stored->fetches[f->name].number == f->number;
    }
    EXPECT(nodes.max_transfers == 0 || run.has[TINY_FETCH_RESPONSES] || unsent <= 2 * nodes.max_transfers,
           "n%d has %u claims that it cannot send", node->number, unsent);
}

static void begin_attempt(struct attempt *a, const struct node *node)
{
    use_up(a, false);
    causes_watch_nodes();
    *a = (struct attempt){.number = a->number + 1,
                          .node = node,
                          .began_ms = mesh_test_now_ms(),
                          .leaving_ms = causes.nodes[node->number].leaving_ms[fetch_of(a)->process],
                          .may_run_twice = nodes.is_cut || mesh_test_now_ms() < causes.split_until_ms};
    /* A start that was waiting for the store continues without the lease. */
    if (causes_lost_shard_in_lapse(fetch_of(a)->process, node))
        lose(a, "lease");
}

void causes_on_row(struct fetch *f, const struct node *node, const struct fetch_record *record)
{
    struct attempt *a = &causes.attempts[f->number];
    if (record->attempts < a->number) {
        EXPECT(a->request == NULL, "%c has given back attempt %u of fetch%u, which was sent", letter_of(f->process),
               a->number, f->number);
        *a = (struct attempt){.number = (uint32_t)record->attempts};
    }
    while (a->number < record->attempts) {
        begin_attempt(a, node);
        check_claims(node);
    }
    if (fetch_record_has_response(record)) {
        causes_on_outcome(f, record->response);
        a->node = NULL;
    } else if (!record->is_claimed) {
        use_up(a, bytes_have_prefix(record->reason, "unknown"));
    }
}

/* In a partition, a request may belong to an attempt that the other side has used up, and its sender cannot know of the
 * Retry-After that the other side has received. */
void causes_on_request(struct fetch *f, const struct node *node, const mesh_test_fetch *request)
{
    struct attempt *a = &causes.attempts[f->number];
    if (!is_durable(f->process))
        begin_attempt(a, node);
    if (a->node != node && is_durable(f->process) && nodes_were_split(version_at(f->origin)->made_ms))
        f->not_before_ms = 0;
    if (a->node != node)
        return;
    a->request = request;
    a->pid = causes.nodes[node->number].pids[f->process];
    if (f->conflicts_at_most_ms == NEVER)
        f->conflicts_at_most_ms = mesh_test_now_ms() + PROVIDER_TIMEOUT_MS;
}

static bool has_steady_clocks(void)
{
    return !run.occurred[FAULT_CLOCK];
}

void causes_on_end(struct fetch *f, const mesh_test_fetch *request, enum web_error error, unsigned status)
{
    struct attempt *a = &causes.attempts[f->number];
    if (a->node == NULL || a->request != request)
        return;
    if (error == WEB_ERROR_CANCELLED) {
        abandon(a);
        return;
    }
    const bool may_conflict =
        mesh_test_now_ms() <= f->conflicts_at_most_ms || (f->conflicts_at_most_ms != 0 && !has_steady_clocks());
    a->has_failed = error != WEB_OK || status == 429 || status >= 500 || (status == 409 && may_conflict);
    a->is_doubtful = error == WEB_ERROR_TIMEOUT || error == WEB_ERROR_BROKEN;
    if (status == 429 && a->loss == NULL)
        f->not_before_ms = mesh_test_now_ms() + PROVIDER_RETRY_AFTER_MS;
}

void causes_on_outcome(struct fetch *f, mesh_term response)
{
    struct attempt *a = &causes.attempts[f->number];
    uint32_t status = 0, attempts = 0;
    mesh_bytes error = {0};
    EXPECT_OK(mesh_match(response, "%{status: ~u, error: ~a, attempts: ~u}", &status, &error, &attempts));
    if (attempts != a->number || a->node == NULL) /* an outdated activation, or a repeated delivery */
        return;
    EXPECT(status != 409 || attempts == f->attempts || mesh_test_now_ms() >= f->conflicts_at_least_ms ||
               !has_steady_clocks(),
           "%c ends fetch%u with 409 after an attempt of unknown result", letter_of(f->process), f->number);
    if (status != 200 && status != 404 && status != 409)
        expect_cause(a, bytes_equal_text(error, "unknown"));
}
