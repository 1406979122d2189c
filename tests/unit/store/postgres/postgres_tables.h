/* The tests of postgres_tables.c, which share the server of postgres_test.c. */
#ifndef TESTS_UNIT_STORE_POSTGRES_TABLES_H
#define TESTS_UNIT_STORE_POSTGRES_TABLES_H

/* Runs these tests, which replace the schema public. Returns the number of failed tests. */
int postgres_tables_run_tests(void);

#endif
