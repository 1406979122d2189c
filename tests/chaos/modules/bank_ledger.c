/* The Account of examples/bank with its balance in tables (ledger.h), for that program's main.c. Its state is constant,
 * so its saves have only rows. It answers :balance with LEDGER_TORN unless a query for its tag agrees. The program's
 * audit retries such a reply while transfers are in flight, and otherwise reports missing money. */
#include "../../../examples/bank/account.h"
#include "ledger.h"

static int credit(mesh_process *self, int64_t cents, struct ledger_totals *totals)
{
    const int error = ledger_read(self, totals);
    return error ? error : ledger_add(self, totals, cents);
}

static int transfer(mesh_process *self, mesh_from from, mesh_bytes to, int64_t cents)
{
    const mesh_request receiver = {.module = "Account", .capability = "accounts", .id = to};
    struct ledger_totals totals;
    int error = ledger_read(self, &totals);
    if (error == MESH_OK && cents > totals.balance)
        return mesh_replyf(from, "{:error, :balance, ~i}", totals.balance);
    error = error ? error : mesh_postf(self, &receiver, "{:credit, ~i}", cents);
    error = error ? error : ledger_add(self, &totals, -cents);
    return error ? error : mesh_replyf(from, "~i", totals.balance);
}

static int audit(mesh_process *self, mesh_from from)
{
    struct ledger_totals totals;
    mesh_found found = {0};
    mesh_buf own;
    mesh_buf_init(&own);
    int error = ledger_read(self, &totals);
    error = error ? error : mesh_key_buildf(&own, "{~b}", mesh_id(self));
    const mesh_query query = {
        .capability = "accounts", .module = "Account", .tag = LEDGER_TAG, .prefix = mesh_buf_bytes(&own)};
    error = error ? error : mesh_find(mesh_process_node(self), &query, &found);
    const bool agrees = found.count == (totals.steps > 0 ? 1 : 0) &&
                        (found.count == 0 || ledger_tagged_balance(found.match[0].value) == totals.balance);
    mesh_found_release(&found);
    mesh_buf_fini(&own);
    return error ? error : mesh_replyf(from, "~i", agrees ? totals.balance : (int64_t)LEDGER_TORN);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct ledger_totals totals;
    int64_t cents;
    mesh_bytes to;
    (void)state;
    if (mesh_match(message, "{:transfer, ~b, ~i}", &to, &cents) == MESH_OK)
        return transfer(self, from, to, cents);
    if (mesh_match(message, "{:deposit, ~i}", &cents) != MESH_OK)
        return audit(self, from);
    const int error = credit(self, cents, &totals);
    return error ? error : mesh_replyf(from, "~i", totals.balance);
}

/* Receives a transfer, or refunds one whose post was returned. */
static int handle_post(mesh_process *self, void *state, mesh_term message)
{
    struct ledger_totals totals;
    int64_t cents;
    (void)state;
    if (mesh_match(message, "{:credit, ~i}", &cents) != MESH_OK &&
        mesh_match(message, "{:returned, _, _, {:credit, ~i}}", &cents) != MESH_OK)
        return MESH_ENOMATCH;
    return credit(self, cents, &totals);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state;
    return mesh_build(out, "nil");
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)state;
    return mesh_match(saved, "nil");
}

/* This module is untyped, so that the kills also cover untyped modules. The typed calls of main.c understand its
 * replies. */
mesh_module account_module = {.size = sizeof account_module,
                              .name = "Account",
                              .handle_call = handle_call,
                              .handle_cast = handle_post,
                              .handle_returned = handle_post,
                              .snapshot = snapshot,
                              .restore = restore,
                              .durable = true};
