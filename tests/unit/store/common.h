/* Conformance tests that every store engine must pass. A test program sets common_open, and adds them to its list. */
#ifndef TESTS_UNIT_STORE_COMMON_H
#define TESTS_UNIT_STORE_COMMON_H

#include "support/check.h"
#include "support/store/steps.h"

/* Opens the running test's store, which is empty the first time. */
extern struct store *(*common_open)(void);

void common_saves_and_loads(void **state);
void common_versions_decide(void **state);
void common_version_checks_write_nothing(void **state);
void common_any_bytes(void **state);
void common_parts_of_a_process(void **state);
void common_deleting_a_process(void **state);
void common_due_rows_are_listed(void **state);
void common_due_rows_survive_a_restart(void **state);
void common_due_listings_are_paginated(void **state);
void common_ids_in_order(void **state);
void common_rows_are_listed(void **state);
void common_row_pages_are_bounded(void **state);
void common_large_states(void **state);
void common_many_in_one_commit(void **state);
void common_loads_limit_only_marks_and_keys(void **state);
void common_few_keys_are_loaded_completely(void **state);
void common_loads_limit_the_bytes_of_keys(void **state);
void common_expired_keys_are_listed_in_batches(void **state);
void common_capabilities_and_their_next_work(void **state);
void common_digests_match_the_keys(void **state); /* only for engines for which store_can_digest is true */
void common_tables_are_read_by_range(void **state);
void common_ranges_are_deleted_first(void **state);
void common_generations_empty_tables_and_tags(void **state);
void common_refused_saves_change_no_table(void **state);
void common_tags_are_found_by_range(void **state);
void common_equal_tags_are_paginated(void **state);
void common_known_times_are_skipped(void **state); /* does not apply to the memory engine */
void common_tags_reveal_a_rare_unit(void **state);
void common_tags_compare_by_value(void **state);
void common_tables_follow_a_model(void **state);

#define COMMON_TABLE_TESTS(setup, teardown)                                                                            \
    cmocka_unit_test_setup_teardown(common_tables_are_read_by_range, setup, teardown),                                 \
        cmocka_unit_test_setup_teardown(common_ranges_are_deleted_first, setup, teardown),                             \
        cmocka_unit_test_setup_teardown(common_generations_empty_tables_and_tags, setup, teardown),                    \
        cmocka_unit_test_setup_teardown(common_refused_saves_change_no_table, setup, teardown),                        \
        cmocka_unit_test_setup_teardown(common_tags_are_found_by_range, setup, teardown),                              \
        cmocka_unit_test_setup_teardown(common_equal_tags_are_paginated, setup, teardown),                             \
        cmocka_unit_test_setup_teardown(common_tags_reveal_a_rare_unit, setup, teardown),                              \
        cmocka_unit_test_setup_teardown(common_tags_compare_by_value, setup, teardown),                                \
        cmocka_unit_test_setup_teardown(common_tables_follow_a_model, setup, teardown)

#define COMMON_KEY_TESTS(setup, teardown)                                                                              \
    cmocka_unit_test_setup_teardown(common_loads_limit_only_marks_and_keys, setup, teardown),                          \
        cmocka_unit_test_setup_teardown(common_few_keys_are_loaded_completely, setup, teardown),                       \
        cmocka_unit_test_setup_teardown(common_loads_limit_the_bytes_of_keys, setup, teardown),                        \
        cmocka_unit_test_setup_teardown(common_expired_keys_are_listed_in_batches, setup, teardown),                   \
        cmocka_unit_test_setup_teardown(common_capabilities_and_their_next_work, setup, teardown)

#define COMMON_TESTS(setup, teardown)                                                                                  \
    cmocka_unit_test_setup_teardown(common_saves_and_loads, setup, teardown),                                          \
        cmocka_unit_test_setup_teardown(common_versions_decide, setup, teardown),                                      \
        cmocka_unit_test_setup_teardown(common_version_checks_write_nothing, setup, teardown),                         \
        cmocka_unit_test_setup_teardown(common_any_bytes, setup, teardown),                                            \
        cmocka_unit_test_setup_teardown(common_parts_of_a_process, setup, teardown),                                   \
        cmocka_unit_test_setup_teardown(common_deleting_a_process, setup, teardown),                                   \
        cmocka_unit_test_setup_teardown(common_large_states, setup, teardown),                                         \
        cmocka_unit_test_setup_teardown(common_many_in_one_commit, setup, teardown)

#define COMMON_LIST_TESTS(setup, teardown)                                                                             \
    cmocka_unit_test_setup_teardown(common_due_rows_are_listed, setup, teardown),                                      \
        cmocka_unit_test_setup_teardown(common_due_rows_survive_a_restart, setup, teardown),                           \
        cmocka_unit_test_setup_teardown(common_due_listings_are_paginated, setup, teardown),                           \
        cmocka_unit_test_setup_teardown(common_ids_in_order, setup, teardown)

#define COMMON_ROW_TESTS(setup, teardown)                                                                              \
    cmocka_unit_test_setup_teardown(common_rows_are_listed, setup, teardown),                                          \
        cmocka_unit_test_setup_teardown(common_row_pages_are_bounded, setup, teardown)

#endif
