/* Tests of the set of hashes, in memory and in its file. */
#include "support/check.h"

#include "node/dump/fingerprints.h"
#include "support/random.h"

enum { HASHES = 5000 };

static void add_all(struct fingerprints *set, bool are_new)
{
    mesh_reason why;
    uint64_t seed = 1;
    for (int i = 0; i < HASHES; i++) {
        bool is_new;
        assert_int_equal(fingerprints_add(set, i > 0 ? random_next(&seed) : 0, &is_new, &why), MESH_OK);
        assert_int_equal(is_new, are_new);
    }
}

TEST(hashes_are_found_again_after_the_table_has_moved_to_a_file)
{
    struct fingerprints set = {0};
    fingerprints_memory_bytes = 4096;
    add_all(&set, true);
    assert_null(set.memory);
    add_all(&set, false);
    fingerprints_fini(&set);
}

TEST(an_unusable_directory_is_named)
{
    struct fingerprints set = {0};
    mesh_reason why;
    bool is_new;
    fingerprints_memory_bytes = 0;
    setenv("TMPDIR", "/dev/null", 1);
    assert_int_equal(fingerprints_add(&set, 1, &is_new, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "in /dev/null: Not a directory; set TMPDIR"));
    fingerprints_fini(&set);
}
