/* Generates the load: see load.h. Every call is checked for exactly one outcome, by its deadline. */
#include "simulated/property/product/load.h"

#include <stdlib.h>

#include <mesh_test.h>

#include "base/util/alloc.h"
#include "simulated/property/product/actions.h"
#include "simulated/property/product/applications/clerks.h"
#include "simulated/property/product/applications/counters.h"
#include "simulated/property/product/applications/shoppers.h"
#include "simulated/property/product/applications/team.h"
#include "simulated/property/product/beam.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/modules.h"
#include "simulated/property/product/plan.h"

enum { LATE_MAX_MS = 100, LONG_TIMEOUT_MS = 30000, BURST_MAX = 24, CROWD = 24 };
enum { SURGE_CALLERS = 4, SURGE_LENGTH = 4, DURABLE_CALLS = 8 };

static struct call {
    struct op *op; /* NULL once the call has had its outcome */
    const struct node *node;
    uint64_t sent_ms, deadline_ms;
    bool is_from_beam;
} calls[OPS_MAX], *calls_end;

void load_begin(void)
{
    calls_end = calls;
}

/* ---- Calls ---- */

static void on_done(void *context, int error, const mesh_result *result)
{
    struct call *call = context;
    if (call->op == NULL)
        run_fail("a call has a second outcome");
    /* A shortage or a pause excuses a late outcome, since the callback needs a stack and a worker. */
    EXPECT(mesh_test_now_ms() <= call->deadline_ms + LATE_MAX_MS || run_was_active(FAULT_SHORTAGE, call->op->made_ms) ||
               call->node->paused_ms >= call->deadline_ms,
           "%c has ended op%u after its deadline", letter_of(call->op->process), call->op->number);
    history_on_outcome(call->op, error, result);
    plan_on_outcome(call->node, call->op, error);
    call->op = NULL;
}

void load_on_pause(const struct node *node, uint32_t ms)
{
    for (struct call *call = calls; call < calls_end; call++)
        if (call->is_from_beam && call->node == node && call->sent_ms == mesh_test_now_ms()) {
            call->sent_ms += ms;
            call->deadline_ms += ms;
        }
}

const struct op *load_find_open_call(void)
{
    for (const struct call *call = calls; call < calls_end; call++)
        if (call->op != NULL && call->node->life != NODE_KILLED)
            return call->op;
    return NULL;
}

static void start_call(const struct node *node, struct op *op, const mesh_request *to, const struct client *client)
{
    const mesh_identity who = {.subject = mesh_str(op->subject != NULL ? op->subject : "ada")};
    const mesh_hook_request hook = {.method = mesh_str("POST"),
                                    .path = mesh_str("/hook"),
                                    .route = mesh_str("/hook"),
                                    .headers = mesh_constant("[]"),
                                    .body = {to->payload.data, to->payload.len}};
    struct call *call = calls_end++;
    int rc = MESH_OK;
    *call = (struct call){op, node, mesh_test_now_ms(), mesh_test_now_ms() + to->timeout_ms,
                          client != NULL && client->is_beam};
    op->calls++;
    if (op->via == VIA_KEY)
        rc = mesh_call_once_async(node->handle, to, mesh_str(op->name), on_done, call);
    else if (op->is_hook)
        rc = mesh_hook_call(node->handle, to, &hook, on_done, call);
    else if (op->via == VIA_REQUEST)
        rc = mesh_public_request(node->handle, to, &who, mesh_str("do"),
                                 op->is_keyed_request ? mesh_str(op->name) : mesh_str(""), on_done, call);
    else if (client != NULL && client->is_beam)
        beam_push(client, to, on_done, call);
    else if (client != NULL)
        rc = mesh_endpoint_push(client->join, mesh_str("do"), to->payload, to->timeout_ms, on_done, call);
    else
        rc = mesh_call_async(node->handle, to, on_done, call);
    if (rc != MESH_OK)
        on_done(call, rc, NULL);
    else if (op->via == VIA_KEY || (op->via == VIA_REQUEST && !op->is_hook))
        run_note(op->via == VIA_KEY ? USES_KEYS : USES_PUBLIC);
}

/* Sends an op from a node. `client` is NULL unless the op is a push. */
static void send_from(struct node *node, struct op *op, const struct client *client)
{
    mesh_request to = request_to(op->process);
    mesh_buf payload;
    if (node == NULL)
        return;
    mesh_buf_init(&payload);
    const int rc = SEND_OP(op, mesh_build, &payload);
    EXPECT_OK(rc);
    to.payload = mesh_buf_term(&payload);
    to.timeout_ms = run_one_in(6) ? run_duration(DELAY_MAX_MS) : run_one_in(4) ? LONG_TIMEOUT_MS : 5000;
    to.timeout_ms = run.has[USES_ONLY_PLANS] ? PLAN_TIMEOUT_MS : to.timeout_ms;
    to.init_arg = op->via <= VIA_CAST ? run_draw_ballast() : to.init_arg;
    run_trace("[%c] n%d sends op%u, with %u ms", letter_of(op->process), node->number, op->number, to.timeout_ms);
    if (op->via == VIA_CAST)
        (void)casts_add(node, op->process, op);
    if (op->via == VIA_CAST)
        plan_on_outcome(node, op, mesh_cast(node->handle, &to));
    else if (op->via == VIA_JOIN)
        browsers_join(node, op, &to);
    else
        start_call(node, op, &to, client);
    mesh_buf_fini(&payload);
}

static void send_op(struct op *op, const struct client *client)
{
    send_from(client != NULL ? client->node : nodes_pick(NODE_DRAINING), op, client);
}

int load_repeat_key(struct op *op)
{
    const mesh_request to = request_to(op->process);
    mesh_result result;
    const int rc = journals_call(nodes_pick(NODE_SERVING)->handle, &to, op, &result);
    mesh_result_release(&result);
    return rc;
}

int load_forget(int process)
{
    struct op *op = op_add(VIA_CALL, process, (struct script){.ending = END_FORGET}, 0);
    const mesh_request to = request_to(process);
    mesh_result result;
    const int rc = journals_call(nodes_pick(NODE_SERVING)->handle, &to, op, &result);
    mesh_result_release(&result);
    return rc;
}

/* ---- Callers ---- */

/* A simulated caller, which sends one kind of message repeatedly. */
struct caller {
    enum via via;
    int process; /* the receiver, or -1 for a random one each time */
    struct script script;
    uint32_t interval_ms;
    uint64_t until_ms;
    enum phase phase;
};

static struct caller draw_caller(void)
{
    static const enum trait needs[] = {[VIA_CAST] = USES_CASTS,
                                       [VIA_KEY] = USES_KEYS,
                                       [VIA_REQUEST] = USES_PUBLIC,
                                       [VIA_JOIN] = USES_CLIENTS,
                                       [VIA_PUSH] = USES_CLIENTS};
    struct caller c = {.via = (enum via)run_below(VIA_PUSH + 1), .phase = run.phase};
    if (!run.has[needs[c.via]] || (c.via == VIA_KEY && !run.has[USES_DURABLE]))
        c.via = VIA_CALL;
    c.process = run_one_in(3) ? -1 : actions_pick_process(c.via == VIA_KEY);
    c.script = actions_draw_script(c.via);
    return c;
}

/* Sends a public request with an idempotency key. Many are refused, with or without an effect. The key is left out if a
 * refusal could erase it together with its process. */
static void send_keyed_request(void)
{
    struct script script = actions_draw_script(VIA_REQUEST);
    script.refuses = run_one_in(2);
    struct op *op = op_add(VIA_REQUEST, actions_pick_process(true), script, 0);
    if (!run.has[USES_FORGETTING] && version_at(history.processes[op->process].stored)->is_confirmed) {
        run_note(USES_PUBLIC_KEYS);
        op->is_keyed_request = true;
        op->script = run_one_in(3) ? (struct script){.only_reads = true, .refuses = true} : script;
    }
    send_op(op, NULL);
}

/* Sends a webhook. A bare refusal, which runs no actions, goes to the last id of its kind, which seldom has a state. */
static void send_hook(void)
{
    const bool is_bare = run_one_in(2);
    struct script script = is_bare ? (struct script){.refuses = true} : actions_draw_script(VIA_REQUEST);
    int process = actions_pick_process(is_bare && run.has[USES_DURABLE]);
    if (is_bare || run_one_in(4))
        process += IDS - 1 - process % IDS;
    if (script.refuses && script.reply == REPLY_FIRST && journals_is_typed(process) && is_durable(process))
        script.reply = REPLY_LAST; /* The model cannot tell whether a later wait has saved the step before its undo. */
    struct op *op = op_add(VIA_REQUEST, process, script, 0);
    op->is_hook = true;
    send_op(op, NULL);
}

/* Sends a crowd of requests from three callers (subjects). The first is slow, so the process falls behind and serves
 * the subjects in turns. */
static void send_crowd(struct node *node)
{
    static const char *const subjects[] = {"ada", "", "bob"};
    const struct script slow = {.actions = {ACT_BLOCK}, .delay_ms = 300};
    const int process = actions_pick_process(false);
    struct op *last = NULL;
    for (uint32_t i = 0; i < CROWD; i++) {
        struct op *op = op_add(VIA_REQUEST, process, i == 0 ? slow : (struct script){.only_reads = run_one_in(2)}, 0);
        op->subject = subjects[run_below(i < CROWD / 2 ? 2 : 3)];
        op->cut_links = node != NULL ? nodes.cut_links[node->number] : 0;
        if (last != NULL)
            last->behind = op;
        send_from(node, op, NULL);
        last = op;
    }
}

static void send_next(const struct caller *c)
{
    const struct client *client = c->via == VIA_PUSH ? browsers_pick() : NULL;
    if (c->via == VIA_PUSH && client == NULL)
        return;
    int process = client != NULL    ? client->op->process
                  : c->process >= 0 ? c->process
                                    : actions_pick_process(c->via == VIA_KEY);
    if ((c->via == VIA_REQUEST || c->via == VIA_JOIN) && run_one_in(2)) /* This often picks an id without a state. */
        process += (int)run_below((uint32_t)(IDS - process % IDS));
    send_op(op_add(c->via, process, c->script, 0), client);
}

void load_call_durables(void)
{
    for (int i = 0; i < DURABLE_CALLS; i++) {
        const int process = actions_pick_process(true);
        send_op(op_add(VIA_CALL, process, actions_draw_script(VIA_CALL), 0), NULL);
    }
}

static void stream(void *arg)
{
    struct caller *c = arg;
    for (; run.phase == c->phase && mesh_test_now_ms() < c->until_ms; run_sleep(c->interval_ms))
        send_next(c);
    free(c);
}

void load_start_stream(uint64_t duration_ms)
{
    struct caller c = draw_caller();
    c.interval_ms = 200 + run_below(800);
    c.until_ms = mesh_test_now_ms() + duration_ms;
    run_spawn(stream, must_copy(&c, sizeof c));
}

void load_give_work(struct node *node)
{
    team_give_work(node);
    clerks_call_export(node);
    shoppers_start_stream();
}

void load_surge(void)
{
    counters_start_stream();
    FOR_EACH_NODE (NODE_DRAINING)
        load_give_work(node);
    for (int i = 0; i < SURGE_CALLERS; i++) {
        struct caller c = draw_caller();
        c.interval_ms = run_duration(40);
        c.until_ms = mesh_test_now_ms() + (uint64_t)SURGE_LENGTH * c.interval_ms;
        run_spawn(stream, must_copy(&c, sizeof c));
    }
    mesh_test_advance(run_below(20));
}

/* Offers one process several times its capacity, for long enough that calls expire and it sheds load. */
static void start_overload(void)
{
    struct caller c = draw_caller();
    c.via = c.via == VIA_CAST ? VIA_CALL : c.via;
    c.process = actions_pick_process(c.via == VIA_KEY);
    c.script = (struct script){.actions = {ACT_BLOCK}, .delay_ms = 800};
    c.interval_ms = 250;
    c.until_ms = mesh_test_now_ms() + 12000;
    run_spawn(stream, must_copy(&c, sizeof c));
}

static void repeat_some_key(void)
{
    for (uint32_t number = history.op_count; number > 0; number--) {
        if ((op_at(number)->via == VIA_KEY || op_at(number)->is_keyed_request) && run_one_in(3)) {
            send_op(op_at(number), NULL);
            return;
        }
    }
}

/* ---- Operators ---- */

/* Sends an operator's command about a random process. It goes to every node, because only the one that serves the
 * process acts. */
static void command_process(void)
{
    static const char *const functions[] = {"show", "look", "sleep", "stop", "activate", "forget"};
    const uint32_t which = run_below(run.has[USES_FORGETTING] ? 6 : 5);
    const int process = actions_pick_process(false);
    const mesh_request to = request_to(process);
    mesh_buf args;
    if (run.has[USES_ONLY_PLANS] && (which == 3 || which == 5)) /* `stop` and `forget` interrupt the process. */
        return;
    mesh_buf_init(&args);
    /* The timeout is below drain_ms: the job of a killed node retries its save until then, within mesh_test_end. */
    EXPECT_OK(which < 4 ? mesh_build(&args, "[~s, ~s, ~b]", to.capability, to.module, to.id)
                        : mesh_build(&args, "[~s, ~s, ~b, 4000]", to.capability, to.module, to.id));
    run_trace("[%c] gets the command %s", letter_of(process), functions[which]);
    if (which == 5) {
        history.processes[process].may_be_deleted = true;
        custody_excuse(process, UINT64_MAX);
    }
    history.processes[process].may_be_signalled |= which == 3;
    /* `activate` ends the process again afterwards. */
    history.processes[process].may_be_put_to_sleep |= which == 2 || which == 4;
    FOR_EACH_NODE (NODE_DRAINING)
        nodes_command(node, functions[which], mesh_buf_term(&args));
    mesh_buf_fini(&args);
}

static void command(struct node *node)
{
    static const char *const functions[] = {"health", "waits",       "stats",  "letter_counts",
                                            "moves",  "quarantined", "vitals", "largest_tables"};
    run_note(USES_ADMIN);
    if (!run_one_in(3)) {
        command_process();
    } else if (node->life == NODE_DRAINING) {
        nodes_undrain(node);
    } else {
        nodes_command(node, functions[run_below(8)], mesh_constant("[]"));
    }
}

void load_add(void)
{
    const uint32_t choice = run_below(40);
    struct node *node = nodes_pick(NODE_DRAINING);
    struct client *client = choice < 2 ? browsers_pick() : NULL;
    if (node == NULL)
        return;
    if (client != NULL) {
        browsers_leave(client);
    } else if (choice == 2) {
        load_start_stream(run_duration(20000));
    } else if (choice == 3 && run.has[USES_RELOADS]) {
        run_trace("n%d reloads", node->number);
        modules_reload(node->handle);
    } else if (choice < 7 && run.has[USES_ADMIN]) {
        command(node);
    } else if (choice < 12 && (run.has[USES_KEYS] || run.has[USES_PUBLIC_KEYS])) {
        repeat_some_key();
    } else if (choice < 17 && run.has[USES_PUBLIC_KEYS] && run.has[USES_DURABLE]) {
        send_keyed_request();
    } else if (choice == 17 && run.has[USES_TURNS]) {
        send_crowd(node);
    } else if (choice == 18 && run.has[USES_OVERLOAD] && run_one_in(4)) {
        start_overload();
    } else if (choice == 19 && run.has[USES_SUPERVISORS]) {
        clerks_crash(node);
    } else if (choice == 20 && run.has[USES_SWEEPS] && node->life == NODE_SERVING) {
        team_link();
        team_passivate(node);
    } else if (choice == 21) {
        load_give_work(node);
    } else if (choice < 25 && choice > 21 && run.has[USES_SHOP]) {
        shoppers_start_stream();
    } else if (choice >= 35 && run.has[USES_HOOKS]) {
        send_hook();
    } else {
        const struct caller c = draw_caller();
        for (uint32_t count = run_one_in(12) ? 1 + run_below(BURST_MAX) : 1; count > 0; count--)
            send_next(&c);
    }
}
