/* The limits on the marks and keys that a load delivers, which all engines share. Pure functions. */
#include "store/engine.h"

bool store_admit_row(struct store_loaded *loaded, const struct store_row *row)
{
    if (row->part == STORE_MARK && row->name.len > 0) {
        loaded->more_marks = ++loaded->marks > STORE_MARKS_LOADED;
        return !loaded->more_marks;
    }
    if (row->part != STORE_KEY)
        return true;
    loaded->key_bytes += row->value.len;
    loaded->more_keys = ++loaded->keys > STORE_KEYS_LOADED || loaded->key_bytes > STORE_KEY_BYTES_LOADED;
    return !loaded->more_keys;
}

void store_report_omitted(const struct store_loaded *loaded, store_row_fn row, void *context)
{
    if (loaded->more_marks)
        row(context, &(struct store_row){.part = STORE_MORE_MARKS, .value = {"", 0}});
    if (loaded->more_keys)
        row(context, &(struct store_row){.part = STORE_MORE_KEYS, .value = {"", 0}});
}
