/* The node table (net/discovery/node_table.h) in a database's system rows. Its rounds are a background job.
 *
 * The rows have the part STORE_NODE, and a reserved process to themselves, so that their writes never conflict with
 * those of other system rows. A row's name is its key, as 8 big-endian bytes. Its value is the term
 * {Renewal, Name, Address, Port, IsPassive}, with binaries for the texts. Other rows are ignored and kept. */
#ifndef NODE_STORAGE_NODE_ROWS_H
#define NODE_STORAGE_NODE_ROWS_H

struct node_table_access;
struct runtime;
struct store;

/* Returns the access to a store's node table, or NULL unless the store is a database. store may be NULL. */
struct node_table_access *node_rows_create(struct runtime *rt, struct store *store);

/* Call it after runtime_fini. Accepts NULL. */
void node_rows_destroy(struct node_table_access *access);

#endif
