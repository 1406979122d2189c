/* The steps of the product test that change only a table or only a tag.
 *
 * Any other change makes a version, and is saved for the sake of that new state. These steps keep their version, and
 * write a *stamp*: a serial number, in a row or tag that nothing else uses. Some delete the stamp instead. */
#ifndef TESTS_PROPERTY_PRODUCT_STAMPS_H
#define TESTS_PROPERTY_PRODUCT_STAMPS_H

#include "simulated/property/product/actions.h"

void stamps_begin(void);

/* Makes the change that the script names, if any, and records it in the step's op. */
void stamps_update(struct script_step *s);

/* Records that the process is deleted, with its tables and tags. */
void stamps_on_deletion(int process);

/* Whether the store has the op's change or a later one, or the op has made none. */
bool stamps_are_saved(const struct op *op);

#endif
