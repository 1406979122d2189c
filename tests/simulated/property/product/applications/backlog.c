/* The modules and the model of the backlog: see backlog.h. A post is {Payer, Number}. */
#include "simulated/property/product/applications/backlog.h"

#include <inttypes.h>

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/product/plan.h"

#define BACKLOG "backlog"

enum { PAYERS_MAX = 80, BACKLOGS_MAX = 3, HANDLER_MAX_MS = 90, DUE_MAX_MS = 3000, CALLS = 12, RESENDS_EACH = 5 };

struct payer {
    uint32_t requests, posts, returns;
};

struct bank {
    uint32_t last[PAYERS_MAX], count[PAYERS_MAX];
};

static struct backlog {
    uint32_t payers, handler_ms, started, audited;
    bool is_short_lived;
    uint32_t answered[PAYERS_MAX], posted[PAYERS_MAX]; /* the highest counts that a caller or a handler has seen */
} backlog;

static uint32_t payer_of(const mesh_process *self)
{
    return *(const uint8_t *)mesh_id(self).data;
}

static mesh_request request_to_payer(uint32_t payer)
{
    static uint8_t names[PAYERS_MAX];
    names[payer] = (uint8_t)payer;
    return (mesh_request){
        .capability = BACKLOG, .module = "Payer", .id = {&names[payer], 1}, .timeout_ms = PLAN_TIMEOUT_MS};
}

static mesh_request request_to_bank(void)
{
    return (mesh_request){.capability = BACKLOG, .module = "Bank", .id = mesh_str("bank")};
}

/* Whether two nodes have died. A message that was running at both deaths is returned, or becomes a dead letter. */
static bool may_give_up(void)
{
    return nodes_count(NODE_KILLED) - nodes_count(NODE_STOPPED) >= 2;
}

/* ---- Handlers ---- */

static int pay(mesh_process *self, struct payer *p)
{
    const mesh_request bank = request_to_bank();
    uint32_t *posted = &backlog.posted[payer_of(self)];
    run_trace("[$%u] n%d posts %u", payer_of(self), nodes_find(mesh_process_node(self))->number, p->posts + 1);
    *posted = (uint32_t)max_u64(*posted, ++p->posts);
    return mesh_postf(self, &bank, "{~u, ~u}", payer_of(self), p->posts);
}

/* Handles a request to pay. The message is the Unix time at which to post the payment, or 0 for now. */
static int on_payer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct payer *p = state;
    uint64_t at_ms;
    char name[16];
    int rc = MESH_OK;
    if (mesh_match(message, "~u", &at_ms) == MESH_OK) {
        snprintf(name, sizeof name, "%u", ++p->requests);
        rc = at_ms == 0 ? pay(self, p) : mesh_remindf(self, name, at_ms, 0, "nil");
    }
    return rc == MESH_OK ? mesh_replyf(from, "{~u, ~u, ~u}", p->requests, p->posts, p->returns) : rc;
}

static int on_payer_info(mesh_process *self, void *state, mesh_term message)
{
    struct payer *p = state;
    if (mesh_match(message, "{:reminder, _, _, _, _}") == MESH_OK)
        return pay(self, p);
    EXPECT_OK(mesh_match(message, "{:returned, :crashed, _, _}"));
    EXPECT(may_give_up(), "$%u gets a post back", payer_of(self));
    p->returns++;
    return MESH_OK;
}

static int on_bank_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct bank *b = state;
    uint32_t payer = 0;
    (void)self;
    EXPECT_OK(mesh_match(message, "~u", &payer));
    return mesh_replyf(from, "~u", b->count[payer]);
}

static void take_time(void *arg)
{
    (void)arg;
    run_sleep(backlog.handler_ms);
}

static int on_bank_post(mesh_process *self, void *state, mesh_term message)
{
    struct bank *b = state;
    uint32_t payer = 0, number = 0;
    EXPECT_OK(mesh_match(message, "{~u, ~u}", &payer, &number));
    run_trace("[$%u] n%d credits %u", payer, nodes_find(mesh_process_node(self))->number, number);
    EXPECT(number > b->last[payer], "the post %u of $%u arrives after %u", number, payer, b->last[payer]);
    b->last[payer] = number;
    b->count[payer]++;
    if (backlog.handler_ms > 0)
        (void)mesh_blocking(mesh_process_node(self), take_time, NULL);
    return MESH_OK;
}

static int save_bank(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~b", ((mesh_bytes){state, sizeof(struct bank)}));
}

static int restore_bank(mesh_process *self, void *state, mesh_term saved)
{
    mesh_bytes bytes;
    (void)self;
    const int rc = mesh_match(saved, "~b", &bytes);
    if (rc == MESH_OK)
        memcpy(state, bytes.data, sizeof(struct bank));
    return rc;
}

/* ---- Nodes ---- */

void backlog_begin(void)
{
    backlog = (struct backlog){.payers = PAYERS_MAX / (1 + run_below(4)), .is_short_lived = run_one_in(4)};
    backlog.handler_ms = run_one_in(3) ? 0 : HANDLER_MAX_MS / (1 + run_below(3));
}

void backlog_deploy(const struct node *node)
{
    static const mesh_field fields[] = {
        MESH_FIELD(struct payer, requests), MESH_FIELD(struct payer, posts), MESH_FIELD(struct payer, returns), {0}};
    const mesh_module payer = {.size = sizeof payer,
                               .name = "Payer",
                               .fields = fields,
                               .handle_call = on_payer_call,
                               .handle_info = on_payer_info,
                               .idle_timeout_ms = run.has[USES_PASSIVATION] ? 1000 : 0,
                               .durable = true,
                               .short_lived = backlog.is_short_lived};
    const mesh_module bank = {.size = sizeof bank,
                              .name = "Bank",
                              .state_size = sizeof(struct bank),
                              .handle_call = on_bank_call,
                              .handle_cast = on_bank_post,
                              .snapshot = save_bank,
                              .restore = restore_bank,
                              .idle_timeout_ms = payer.idle_timeout_ms,
                              .durable = true};
    if (!run.has[FAULT_BACKLOG])
        return;
    EXPECT_OK(mesh_register_module(node->handle, &payer));
    EXPECT_OK(mesh_register_module(node->handle, &bank));
}

void backlog_serve(const struct node *node)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = SHARDS};
    if (run.has[FAULT_BACKLOG])
        EXPECT_OK(mesh_register_capability(node->handle, BACKLOG, &options));
}

/* ---- Callers ---- */

static void on_request_done(void *answered, int error, const mesh_result *result)
{
    uint32_t requests = 0;
    if (error == MESH_OK)
        EXPECT_OK(mesh_match(result->value, "{~u, _, _}", &requests));
    *(uint32_t *)answered = (uint32_t)max_u64(*(uint32_t *)answered, requests);
}

static void on_bank_done(void *node, int error, const mesh_result *result)
{
    (void)result;
    run_trace("[$] n%d gets %s", ((struct node *)node)->number, mesh_error_name(error));
    EXPECT(plan_allows_error(node, error), "a call to the bank fails with %s", mesh_error_name(error));
}

static void call_bank(void *arg)
{
    const mesh_request bank = request_to_bank();
    (void)arg;
    for (int i = 0; i < CALLS && run.phase != PHASE_OVER; i++, run_sleep(run_duration(1000))) {
        struct node *node = nodes_pick(NODE_DRAINING);
        const int rc = node != NULL ? mesh_call_asyncf(node->handle, &bank, on_bank_done, node, "0") : MESH_OK;
        if (rc != MESH_OK)
            on_bank_done(node, rc, NULL);
    }
}

bool backlog_start(void)
{
    if (!run.has[FAULT_BACKLOG] || backlog.started == BACKLOGS_MAX || nodes_count(NODE_DRAINING) == 0)
        return false;
    const uint64_t at_ms = run_one_in(2) ? 0 : mesh_now_ms() + run_duration(DUE_MAX_MS);
    run_trace("a backlog of %u %s begins", backlog.payers, at_ms == 0 ? "posts" : "reminders");
    run_note(FAULT_BACKLOG);
    backlog.started++;
    for (uint32_t payer = 0; payer < backlog.payers; payer++) {
        const mesh_request to = request_to_payer(payer);
        (void)mesh_call_asyncf(nodes_pick(NODE_DRAINING)->handle, &to, on_request_done, &backlog.answered[payer], "~u",
                               at_ms);
    }
    run_spawn(call_bank, NULL);
    return true;
}

/* ---- Checks ---- */

void backlog_check_resends(const struct node *node)
{
    mesh_stats stats = {.size = sizeof stats};
    if (!plan_is_smooth() || backlog.started == 0 || mesh_stats_read(node->handle, BACKLOG, NULL, &stats) != MESH_OK)
        return;
    EXPECT(stats.post_retries < (uint64_t)RESENDS_EACH * backlog.started * backlog.payers,
           "n%d has resent posts of the backlog %" PRIu64 " times", node->number, stats.post_retries);
}

bool backlog_find_late_payer(uint32_t *payer)
{
    for (*payer = 0; *payer < backlog.payers && !may_give_up(); ++*payer)
        if (backlog.posted[*payer] < backlog.answered[*payer])
            return true;
    return false;
}

static int audit_payer(mesh_node *node, uint32_t payer)
{
    const mesh_request to = request_to_payer(payer), bank = request_to_bank();
    struct payer p = {0};
    uint32_t credited = 0;
    mesh_result result;
    int rc = mesh_callf(node, &to, &result, ":read");
    if (rc == MESH_OK)
        EXPECT_OK(mesh_match(result.value, "{~u, ~u, ~u}", &p.requests, &p.posts, &p.returns));
    mesh_result_release(&result);
    if (rc == MESH_OK && (rc = mesh_callf(node, &bank, &result, "~u", payer)) == MESH_OK)
        EXPECT_OK(mesh_match(result.value, "~u", &credited));
    mesh_result_release(&result);
    if (rc != MESH_OK)
        return rc;
    EXPECT(p.requests >= backlog.answered[payer], "$%u has lost a request", payer);
    EXPECT(p.posts <= p.requests && credited + p.returns <= p.requests, "$%u has paid too often", payer);
    const bool has_reminder = p.posts < p.requests && !may_give_up();
    return !has_reminder && credited + p.returns == p.posts ? MESH_OK : MESH_ENOMATCH;
}

int backlog_audit(uint32_t *payer)
{
    for (; backlog.started > 0 && backlog.audited < backlog.payers; backlog.audited++) {
        const int rc = audit_payer(nodes_pick(NODE_SERVING)->handle, *payer = backlog.audited);
        if (rc != MESH_OK)
            return rc;
    }
    backlog.audited = 0;
    return MESH_OK;
}
