/* The Account of examples/bank as release 0.6 had it: a plain module that sets .durable. Unlike the typed example, it
 * needs a store, keeps BEAM nodes out of its capability, and leaves a mark for each sender of posts.
 *
 *    {:deposit, Cents}         the new balance
 *    {:withdraw, Cents}        the new balance, or {:error, :balance, Balance}
 *    {:transfer, To, Cents}    like :withdraw; a post delivers the money to the other account exactly once
 *    :balance */
#include <mesh.h>

struct ledger {
    int version; /* the example's account saves a version too */
    int64_t balance;
};

static const mesh_field ledger_fields[] = {MESH_FIELD(struct ledger, version),
                                           MESH_DEFAULT(struct ledger, version, 1),
                                           MESH_FIELD(struct ledger, balance),
                                           {0}};

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct ledger *l = state;
    mesh_request to = {.capability = "accounts", .module = "Account"};
    int64_t cents;
    if (mesh_match(message, "{:deposit, ~u}", &cents) == MESH_OK) {
        if (__builtin_add_overflow(l->balance, cents, &l->balance))
            return MESH_EINVAL;
    } else if (mesh_match(message, "{:withdraw, ~u}", &cents) == MESH_OK ||
               mesh_match(message, "{:transfer, ~b, ~u}", &to.id, &cents) == MESH_OK) {
        if (cents > l->balance)
            return mesh_replyf(from, "{:error, :balance, ~i}", l->balance);
        const int error = to.id.data != NULL ? mesh_postf(self, &to, "{:credit, ~i}", cents) : MESH_OK;
        if (error != MESH_OK)
            return mesh_replyf(from, "{:error, ~a}", mesh_error_name(error));
        l->balance -= cents;
    } else if (mesh_match(message, ":balance") != MESH_OK) {
        return mesh_replyf(from, "{:error, :unknown}");
    }
    return mesh_replyf(from, "~i", l->balance);
}

/* Receives the money that other accounts have posted. */
static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    struct ledger *l = state;
    int64_t cents;
    (void)self;
    if (mesh_match(message, "{:credit, ~i}", &cents) != MESH_OK ||
        __builtin_add_overflow(l->balance, cents, &l->balance))
        return MESH_EINVAL; /* the post is retried, and returned to its sender after eight attempts */
    return MESH_OK;
}

/* Refunds a transfer whose post was returned as undeliverable. */
static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term credit;
    return mesh_match(message, "{:returned, _, _, ~t}", &credit) == MESH_OK ? handle_cast(self, state, credit)
                                                                            : MESH_OK;
}

static const mesh_module account = {.size = sizeof account,
                                    .name = "Account",
                                    .fields = ledger_fields,
                                    .handle_call = handle_call,
                                    .handle_cast = handle_cast,
                                    .handle_info = handle_info,
                                    .durable = true};

MESH_PLUGIN(&account);
