/* A balance that a durable process keeps in two tables and a tag, so that a partly saved step is detected.
 *
 *    table "totals"    "balance" => {Balance, Steps}
 *    table "entries"   step => the balance after it; every LEDGER_ENTRIES steps, the earlier ones are deleted
 *    tag "balance"     {Id, Balance} */
#ifndef CHAOS_LEDGER_H
#define CHAOS_LEDGER_H

#include <mesh.h>

#define LEDGER_TAG "balance"

enum { LEDGER_ENTRIES = 8, LEDGER_TORN = -1000000000 };

struct ledger_totals {
    int64_t balance; /* LEDGER_TORN if the rows contradict each other, which no check of a history accepts */
    int64_t steps;
};

/* Whether the chaos account with this id has a ledger. Half of them do. */
static inline bool ledger_is_kept(mesh_bytes id)
{
    unsigned sum = 0;
    for (size_t i = 0; i < id.len; i++)
        sum += ((const uint8_t *)id.data)[i];
    return sum % 2 == 0;
}

/* Reads the balance of a tag's value, or returns LEDGER_TORN. */
static inline int64_t ledger_tagged_balance(mesh_bytes value)
{
    int64_t balance = 0;
    mesh_buf term;
    mesh_buf_init(&term);
    if (mesh_key_to_term(value, &term) != MESH_OK || mesh_match(mesh_buf_term(&term), "{_, ~i}", &balance) != MESH_OK)
        balance = LEDGER_TORN;
    mesh_buf_fini(&term);
    return balance;
}

/* These return the errors of mesh/table.h. ledger_add needs the totals from ledger_read, and updates them. */
int ledger_read(mesh_process *self, struct ledger_totals *totals);
int ledger_add(mesh_process *self, struct ledger_totals *totals, int64_t amount);

#endif
