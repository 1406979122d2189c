/* A durable bank account. With .durable, a reply is sent only after the balance that it reports has been persisted.
 *
 *      mesh run --module ./account.so --capability accounts --store bank.db
 *      mesh call accounts Account alice '{:deposit, 100}'
 *
 *    {:deposit, Cents}         the new balance
 *    {:withdraw, Cents}        the new balance, or {:error, :balance, Balance}
 *    {:transfer, To, Cents}    like :withdraw; a post delivers the money to the other account exactly once
 *    :balance */
#include "account.h"

static int transfer(mesh_process *self, int64_t *balance, mesh_from from, mesh_bytes to, int64_t cents)
{
    const mesh_request account_to = {.module = "Account", .capability = "accounts", .id = to};
    if (cents > *balance)
        return mesh_replyf(from, "{:error, :balance, ~i}", *balance);
    int error = mesh_postf(self, &account_to, "{:credit, ~i}", cents);
    if (error != MESH_OK)
        return mesh_replyf(from, "{:error, ~a}", mesh_error_name(error));
    *balance -= cents;
    return mesh_replyf(from, "~i", *balance);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *balance = state, cents = 0;
    mesh_bytes to;
    if (mesh_match(message, "{:transfer, ~b, ~i}", &to, &cents) == MESH_OK && cents >= 0)
        return transfer(self, balance, from, to, cents);
    if (mesh_match(message, "{:deposit, ~i}", &cents) == MESH_OK && cents >= 0) {
        if (__builtin_add_overflow(*balance, cents, balance))
            return MESH_EINVAL;
    } else if (mesh_match(message, "{:withdraw, ~i}", &cents) == MESH_OK && cents >= 0) {
        if (cents > *balance)
            return mesh_replyf(from, "{:error, :balance, ~i}", *balance);
        *balance -= cents;
    } else if (mesh_match(message, ":balance") != MESH_OK) {
        return mesh_replyf(from, "{:error, :unknown}");
    }
    return mesh_replyf(from, "~i", *balance);
}

/* Receives the money that other accounts have posted. */
static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *balance = state, cents;
    (void)self;
    if (mesh_match(message, "{:credit, ~i}", &cents) != MESH_OK || __builtin_add_overflow(*balance, cents, balance))
        return MESH_EINVAL; /* the post is retried, and returned to its sender after eight attempts */
    return MESH_OK;
}

/* Refunds a transfer whose post was returned as undeliverable. */
static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    int64_t *balance = state, cents;
    (void)self;
    if (mesh_match(message, "{:returned, _, _, {:credit, ~i}}", &cents) == MESH_OK)
        *balance += cents;
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "%{version: 1, balance: ~i}", *(const int64_t *)state);
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "%{version: 1, balance: ~i}", (int64_t *)state);
}

const mesh_module account = {.size = sizeof account,
                             .name = "Account",
                             .state_size = sizeof(int64_t),
                             .handle_call = handle_call,
                             .handle_cast = handle_cast,
                             .handle_info = handle_info,
                             .snapshot = snapshot,
                             .restore = restore,
                             .durable = true};

MESH_PLUGIN(&account);
