/* Fuzz target for the check of a store's SQLite -wal file. Corruption may be reported only where the file has data. */
#include "fuzz.h"

#include <stdio.h>
#include <stdlib.h>

#include "store/wal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *file = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "rb") : NULL;
    if (file == NULL)
        return 0;
    uint64_t offset = 0;
    if (wal_is_damaged(file, &offset) && offset >= size)
        abort();
    fclose(file);
    return 0;
}
