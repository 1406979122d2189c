/* The memory limit of a file store. file_merge.c describes how it is kept. */
#ifndef STORE_FILE_MERGE_H
#define STORE_FILE_MERGE_H

#include <stdint.h>

struct store;

enum { FILE_DEFAULT_MEMORY = 64 << 20 };

/* Sets the limit on the memory of unmerged changes. Does nothing for another kind of store. Thread-safe. */
void file_limit_memory(struct store *store, uint64_t bytes);

#endif
