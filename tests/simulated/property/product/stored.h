/* Inspects the store of the product test. It asks no node, and so wakes no process. */
#ifndef TESTS_PROPERTY_PRODUCT_STORED_H
#define TESTS_PROPERTY_PRODUCT_STORED_H

#include "simulated/property/product/history.h"

struct memory_row;

/* These return a table's first row and a tag's row, or NULL if there is none. A row is valid until the next save. */
const struct memory_row *stored_first_row(int process, const char *table);
const struct memory_row *stored_tag(int process, const char *name);

/* Returns the earliest time of the process's reminders and of its fetches that are not in flight, or UINT64_MAX. */
uint64_t stored_due_ms(int process);

/* Describes something that the store must not keep of a forgotten process whose keys have expired; or returns NULL. */
const char *stored_find_leftover(int process);

#endif
