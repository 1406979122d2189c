/*
 * Tests of phash2 against values that Erlang/OTP has printed. The property test compares many more with a running BEAM.
 */

#include <mesh/placement.h>

#include "base/placement/phash2.h"
#include "support/check.h"
#include "support/vectors.h"

/* Decodes a hex string into a block of exactly the decoded size. The caller frees the block. */
static unsigned char *from_hex(const char *hex, size_t *len)
{
    *len = strcmp(hex, "(empty)") == 0 ? 0 : strlen(hex) / 2;
    unsigned char *bytes = malloc(*len + (*len == 0));
    assert_non_null(bytes);
    for (size_t i = 0; i < *len; i++) {
        unsigned byte;
        assert_int_equal(sscanf(hex + 2 * i, "%2x", &byte), 1);
        bytes[i] = (unsigned char)byte;
    }
    return bytes;
}

TEST(the_published_values)
{
    FILE *file = vectors_open("phash2.txt");
    char line[2048], hex[1024];
    size_t lines = 0;
    while (vectors_line(file, line, sizeof line)) {
        unsigned plain, shard, full;
        assert_int_equal(sscanf(line, "%1023s %u %u %u", hex, &plain, &shard, &full), 4);
        mesh_bytes id;
        unsigned char *bytes = from_hex(hex, &id.len);
        id.data = bytes;
        assert_int_equal(phash2_binary(id) & 0x7ffffff, plain);
        assert_int_equal(mesh_phash2(id, 4096), shard);
        assert_int_equal(mesh_phash2(id, 0), full);
        free(bytes);
        lines++;
    }
    fclose(file);
    assert_int_equal(lines, 13);
}

TEST(ranges)
{
    const mesh_bytes id = mesh_str("player_123");
    assert_int_equal(mesh_phash2(id, 1), 0);
    assert_int_equal(mesh_phash2(id, 2), 2630624419U % 2);
    assert_int_equal(mesh_phash2(id, UINT32_MAX), 2630624419U % UINT32_MAX);
    assert_int_equal(mesh_phash2((mesh_bytes){NULL, 0}, 4096), 3685);
}

TEST(the_hash_covers_exactly_the_input_bytes)
{
    unsigned char bytes[40];
    for (size_t len = 1; len <= sizeof bytes; len++) {
        memset(bytes, 0x5a, sizeof bytes);
        const uint32_t before = phash2_binary((mesh_bytes){bytes, len});
        memset(bytes + len, 0xff, sizeof bytes - len);
        assert_int_equal(phash2_binary((mesh_bytes){bytes, len}), before);
        for (size_t i = 0; i < len; i++) {
            bytes[i] ^= 0x80;
            assert_int_not_equal(phash2_binary((mesh_bytes){bytes, len}), before);
            bytes[i] ^= 0x80;
        }
    }
}
