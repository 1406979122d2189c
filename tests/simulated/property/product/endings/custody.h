/* Follows the ids of all the test's applications from node to node, and checks the promises about their endings:
 *
 * - An id runs on one node at a time, unless a fault has separated the nodes or a stop fails.
 * - A passivated process was idle.
 * - A process crashes only if its handler's error allows that (verdict.h).
 * - An ending keeps the state, or the node counts its loss (discards.h).
 *
 * A fault excuses only the ids that it has touched, and only their changes until it ends. A kill touches those that
 * run on no other node. A partition touches those that start before it has healed. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_CUSTODY_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_CUSTODY_H

#include "simulated/property/product/endings/verdict.h"
#include "simulated/property/product/nodes.h"

/* The ranges of the parameter `who`, which numbers all ids: the processes of history.h, the counters, the processes of
 * the shop and the members of the team. */
enum { FIRST_COUNTER = PROCESSES, COUNTERS_MAX = 200, FIRST_CART = FIRST_COUNTER + COUNTERS_MAX, SHOP_IDS = 5 };
enum { FIRST_MEMBER = FIRST_CART + SHOP_IDS, MEMBERS = 8, IDENTITIES = FIRST_MEMBER + MEMBERS };

void custody_begin(void);

/* Returns the id's name in the trace, such as "c", "#3", "cart 1" or "&3". */
const char *custody_name(int who);

/* ---- Callbacks ---- */

void custody_on_start(int who, const mesh_process *self);
void custody_on_failed_start(int who, const mesh_process *self);

/* Records that a handler begins, so the process is not idle. */
void custody_on_message(int who, const mesh_process *self);

/* Records that a handler is about to return an error. */
void custody_on_error(int who, const mesh_process *self, int error, enum verdict verdict);

void custody_on_terminate(int who, const mesh_process *self, mesh_term reason);

/* Returns when the process's last handler began on this node. */
uint64_t custody_used_ms(int who, const mesh_process *self);

/* Whether no handler of the process has begun on this node for idle_ms. Returns false if idle_ms is 0. */
bool custody_was_idle(int who, const mesh_process *self, uint32_t idle_ms);

/* Reports that the process runs with a state that lacks a change made at changed_ms. A fault or a counted discard must
 * explain that. */
void custody_on_loss(int who, uint64_t changed_ms);

/* ---- Faults ---- */

/* Allows the loss of the changes that the process makes up to until_ms. */
void custody_excuse(int who, uint64_t until_ms);

/* Whether a fault has allowed the loss of a change that was made at changed_ms. */
bool custody_excuses(int who, uint64_t changed_ms);

void custody_on_death(const struct node *dead);

/* Call it when nodes.is_cut or nodes.merged_ms has changed. */
void custody_on_split(void);

/* Whether the process may have had two states at any time since since_ms. */
bool custody_was_split(int who, uint64_t since_ms);

/* Whether a fault or a counted loss since since_ms may have kept an awake process from restarting. */
bool custody_was_disturbed(int who, uint64_t since_ms);

bool custody_runs_on(int who, const struct node *node);

/* Returns an id that runs on the node, or -1. */
int custody_find_running(const struct node *node);

#endif
