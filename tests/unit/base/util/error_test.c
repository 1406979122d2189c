/* Tests that every error code has a unique name and text. */

#include <mesh/error.h>

#include "support/check.h"

TEST(every_error_has_a_name_and_a_text)
{
    int n = 0;
    for (int e = 1; strcmp(mesh_error_name(e), "MESH_EUNKNOWN") != 0; e++, n++) {
        assert_string_not_equal(mesh_strerror(e), "unknown error");
        for (int other = 1; other < e; other++)
            assert_string_not_equal(mesh_strerror(e), mesh_strerror(other));
    }
    assert_true(n > 20);
    assert_string_equal(mesh_error_name(MESH_EBUSY), "MESH_EBUSY");
    assert_string_equal(mesh_strerror(MESH_OK), "ok");
}

TEST(unknown_codes_have_a_generic_name_and_text)
{
    assert_string_equal(mesh_strerror(-1), "unknown error");
    assert_string_equal(mesh_error_name(100000), "MESH_EUNKNOWN");
}
