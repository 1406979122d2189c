/* A bank account. On a node with a store it is durable: a reply is sent only after the balance in it is saved.
 *
 *      mesh run --name bank@127.0.0.1 --module ./account.so --capability accounts --store bank.db &
 *      mesh call accounts Account alice '{:deposit, 100}'
 *      mesh call accounts Account alice '{:transfer, "bob", 30}' */
#include "account.h"

#include <mesh/actor.h>

struct account {
    int version; /* the earlier releases of this module require it */
    int64_t balance;
};
MESH_FIELDS(account, version, (MESH_DEFAULT, version, 1), balance);

int account_credit(struct account *a, int64_t cents)
{
    if (cents < 0 || a->balance > INT64_MAX - cents)
        return mesh_refusef(422, ":bad_amount"); /* a refused post is retried, and then returned to its sender */
    a->balance += cents;
    return MESH_OK;
}

int account_deposit(struct account *a, int64_t cents, int64_t *balance)
{
    const int error = account_credit(a, cents);
    *balance = a->balance;
    return error;
}

static int check_funds(const struct account *a, int64_t cents)
{
    if (cents < 0)
        return mesh_refusef(422, ":bad_amount");
    return cents > a->balance ? mesh_refusef(409, "{:balance, ~i}", a->balance) : MESH_OK;
}

int account_withdraw(struct account *a, int64_t cents, int64_t *balance)
{
    const int error = check_funds(a, cents);
    if (error)
        return error;
    *balance = a->balance -= cents;
    return MESH_OK;
}

/* The post is saved together with the new balance, and delivered exactly once. Without a store, it fails. */
int account_transfer(struct account *a, mesh_process *self, const char *to, int64_t cents, int64_t *balance)
{
    const mesh_request receiver = {.capability = mesh_capability(self), .id = mesh_str(to)};
    if (receiver.id.len == 0 || receiver.id.len > MESH_ID_MAX)
        return mesh_refusef(422, ":bad_account");
    int error = check_funds(a, cents);
    error = error ? error : mesh_postf(self, &receiver, mesh_message(account_credit, cents));
    return error ? error : account_withdraw(a, cents, balance);
}

int account_balance(const struct account *a, int64_t *balance)
{
    *balance = a->balance;
    return MESH_OK;
}

/* Refunds a transfer whose post could not be delivered. */
static int refund(mesh_process *self, void *state, mesh_term returned)
{
    (void)self;
    int64_t cents;
    const int error = mesh_match(returned, "{:returned, _, _, {:credit, ~i}}", &cents);
    return error ? error : account_credit(state, cents);
}

MESH_ACTOR(account, .handle_returned = refund);
