/* A temporary directory for one test, removed with its contents afterwards. */
#ifndef TESTS_UNIT_STORE_FOLDER_H
#define TESTS_UNIT_STORE_FOLDER_H

/* The path of a file there, in one of a few buffers. */
const char *folder_path(const char *name);

/* `to` becomes what `from` is; if there is none, neither is there the other. */
void folder_copy(const char *from, const char *to);

/* For cmocka: before and after a test. */
int folder_make(void **state);
int folder_remove(void **state);

#endif
