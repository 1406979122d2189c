/* The callers, clients and operators of the product test. */
#ifndef TESTS_PROPERTY_PRODUCT_LOAD_H
#define TESTS_PROPERTY_PRODUCT_LOAD_H

#include "simulated/property/product/history.h"

void load_begin(void);

/* Sends one message or a burst, starts a stream, or acts as an operator. */
void load_add(void);

/* Calls several durable processes at once, each with a script of its own. */
void load_call_durables(void);

/* Starts a caller that repeats one kind of message at intervals, for duration_ms or until the phase changes. */
void load_start_stream(uint64_t duration_ms);

/* Gives work to the shop, and through the node to the team and the exported function. */
void load_give_work(struct node *node);

/* Starts a short and dense load, so that the change that follows finds handlers running and messages in flight. */
void load_surge(void);

/* Call it when a node is paused. The timeout of a BEAM client's push counts from when the node reads it, so one that
 * was sent in this instant has a later deadline. */
void load_on_pause(const struct node *node, uint32_t ms);

/* Returns an op whose caller is alive and has had no outcome, or NULL. */
const struct op *load_find_open_call(void);

/* Repeats a keyed op, and waits for the outcome. */
int load_repeat_key(struct op *op);

/* Makes a process forget itself, and waits for the outcome. */
int load_forget(int process);

#endif
