/* A part of tables_test.c, with cmocka's signature. */
#ifndef TESTS_UNIT_STORE_TABLES_MODEL_H
#define TESTS_UNIT_STORE_TABLES_MODEL_H

void layers_follow_a_model(void **state);

#endif
