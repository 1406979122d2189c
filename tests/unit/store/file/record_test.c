/* Tests of the numbers in the journal's records, against the definition of LEB128. */
#include "store/file/record.h"

#include "support/check.h"
#include "support/random.h"

static size_t leb128(uint64_t n, uint8_t bytes[10])
{
    size_t len = 0;
    do
        bytes[len++] = (uint8_t)(n % 128 + (n >= 128 ? 128 : 0));
    while ((n /= 128) > 0);
    return len;
}

/*
 * Checks the encoding of a version's count, which follows three empty names and the activation in a record. `has_row`
 * decides whether more bytes follow the count.
 */
static void check_count(uint64_t count, bool has_row)
{
    enum { COUNT_AT = RECORD_HEAD_BYTES + 3 + 8 };
    const struct store_row row = {.value = mesh_str("a state")};
    const struct store_save save = {.version.count = count, .rows = &row, .row_count = has_row};
    const size_t len = RECORD_HEAD_BYTES + record_size(&save);
    uint8_t *commit = calloc(len, 1), wanted[10];
    assert_ptr_equal(record_write(commit + RECORD_HEAD_BYTES, &save), commit + len);
    assert_memory_equal(commit + COUNT_AT, wanted, leb128(count, wanted));
    struct record_reader r = record_begin((mesh_bytes){commit, len});
    struct record_save found;
    assert_true(record_next(&r, &found));
    assert_true(found.version.count == count && found.row_count == has_row);
    free(commit);
}

TEST(numbers_of_every_length_have_the_bytes_of_leb128)
{
    uint64_t seed = 1;
    for (unsigned i = 0; i < 2 * 64; i++) {
        const uint64_t top = UINT64_C(1) << i / 2;
        check_count(top, i % 2 == 0);
        check_count(top - 1, i % 2 == 0);
        check_count(top | random_next(&seed) % top, i % 2 == 0);
    }
}
