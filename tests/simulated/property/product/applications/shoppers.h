/* The callers of the shop (shop.h), and what Mesh promises to modules that declare nothing special:
 *
 * - With a store, every answered change survives every fault, and a call that has failed has changed nothing.
 * - Without one, only mesh_crash, mesh_stop, mesh_forget, a kill or a partition loses a state. So does a stop of a node
 *   that runs out of time, but it reports that. The end of a linked process loses nothing.
 * - Neither mesh_crash nor mesh_stop loses what a checkpoint has saved.
 * - A method's error fails its own message and no other.
 * - Every string and number reads as it was written, also in a list that is not saved.
 * - A cart that has checked out stays empty.
 *
 * The model has only the orders that the callers have sent, and their outcomes. Each listing of a cart is compared with
 * them. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_SHOPPERS_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_SHOPPERS_H

#include "simulated/property/product/applications/shop.h"
#include "simulated/property/product/plan.h"

enum { SHOPPERS_TIMEOUT_MS = PLAN_TIMEOUT_MS };

void shoppers_begin(void);

/* Registers the modules on a starting node, and the capability once it has joined. */
void shoppers_deploy(const struct node *node);
void shoppers_serve(const struct node *node);

/* Sends orders and lists carts in the background, for about as long as a hand-off takes. */
void shoppers_start_stream(void);

/* Lists and checks every cart once the load has ended. Returns the first error, and sets *id to its cart. */
int shoppers_probe(uint32_t *id);

/* ---- Reports from the shop's methods to the model ---- */

/* Call it when a method begins. `number` is the number of its order, or 0. */
void shoppers_on_method(mesh_process *self, const struct cart *cart, uint32_t number);
void shoppers_on_return(uint32_t number, int error);
void shoppers_on_checkpoint(const struct cart *cart);
void shoppers_on_crash(const struct cart *cart);
void shoppers_on_leave(const struct cart *cart);
void shoppers_on_check_out(const struct cart *cart);
void shoppers_on_terminate(mesh_process *self, void *state, mesh_term reason);

#endif
