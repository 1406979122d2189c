/* The methods of the bank's Account, for its callers. All amounts are in cents. */
#ifndef BANK_ACCOUNT_H
#define BANK_ACCOUNT_H

#include <mesh/actor.h>

/* Each result is the balance afterwards. A method refuses with {:balance, Cents} if the balance is too low, and with
 * :bad_amount or :bad_account if an argument is invalid. */
// clang-format off
MESH_METHODS(account, "Account",
    (int64_t, deposit, (int64_t)),
    (int64_t, withdraw, (int64_t)),
    (int64_t, transfer, (mesh_process *, const char *, int64_t)), /* takes the id of the other account */
    (void, credit, (int64_t)),                                    /* receives a transfer */
    (int64_t, balance, (void), const));
// clang-format on

#endif
