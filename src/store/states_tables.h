/* The generations, tables and tags of processes in the file store's database. file.c describes the stored format.
 * Functions that take `struct states` run on the merge thread, and all but states_sweep within a transaction. */
#ifndef STORE_STATES_TABLES_H
#define STORE_STATES_TABLES_H

#include "store/items.h"
#include "store/states.h"

struct recent_process;

/* These return 0 if the process has no generation, or no such table. */
uint64_t states_find_generation(struct query *q, const struct store_id *of);
uint64_t states_find_table(struct query *q, const struct store_id *of, mesh_bytes name);

/* Decodes the value of a STATES_GENERATION or STATES_TABLE row. */
uint64_t states_number_in(struct query *q, const struct store_row *row);
void states_put_number(struct states *s, const struct store_id *of, uint8_t part, mesh_bytes name, uint64_t number);

/* Adds a tag to the index. */
void states_index_tag(struct states *s, const struct store_id *of, const struct store_row *tag, uint64_t generation);

/* The two steps of a merge for a process with unmerged tables: the first drops the stored generation if it has ended,
 * and the second applies the changes. */
void states_end_generation(struct states *s, const struct recent_process *p);
void states_merge_tables(struct states *s, const struct recent_process *p);

/* The budget of a merge for deleting ranges, and the least one of a sweep, in bytes of rows. Tests lower it; with
 * 0, an open store keeps its holes. */
extern uint64_t states_sweep_bytes;

/* Deletes rows from holes in one transaction, up to a budget. May return MESH_ESYSTEM. */
int states_sweep(struct states *s, uint64_t budget, mesh_reason *why);

/* Deletes the rows of all holes, in as many transactions as that takes. May return MESH_ESYSTEM. */
int states_sweep_all(struct states *s, mesh_reason *why);

#endif
