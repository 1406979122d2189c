/* The store of schemas_test.cpp, and its records of the module Till. */
#ifndef TESTS_SIMULATED_KIT_SCHEMAS_STORE_H
#define TESTS_SIMULATED_KIT_SCHEMAS_STORE_H

#include <mesh.h>

/* Opens another connection to the same data. The connection fails the test if a state is saved before any record of its
 * types. */
const mesh_store *lab_open_store(bool is_database);
void lab_close_stores(void);

/* The following functions use the connection that was opened last. */
uint32_t *lab_failing_loads(void);
uint32_t lab_count_loads(void);
void lab_fail_read(void); /* makes the next read of a table fail */
uint32_t lab_count_commits(void);
uint32_t lab_count_records(void); /* counts the records of the state and the tables */
bool lab_has_state(const char *id);
void lab_delay_commits(void); /* makes commits fail for about eight seconds */
void lab_accept_state(const mesh_module *module);
void lab_retire_table(const char *name);
void lab_damage_record(void);

/* Asserts that the node has reached the limit of records, from which it has recovered. */
void lab_note_recovery(mesh_node *node);

#endif
