/* Tests of the permanent copies of texts. */
#include "base/util/literals.h"
#include "support/check.h"

TEST(a_kept_text_is_permanent_until_the_room_is_full)
{
    char text[200] = "Cart";
    const char *kept = literals_keep(text);
    assert_false(literals_are_permanent(text));
    assert_true(literals_are_permanent(kept));
    assert_ptr_equal(literals_keep(text), kept);

    int count = 0;
    for (const char *copy = kept; copy != NULL; count++) {
        assert_true(count < 1000);
        snprintf(text, sizeof text, "%0190d", count);
        if ((copy = literals_keep(text)) != NULL)
            assert_string_equal(copy, text);
    }
    strcpy(text, "Cart");
    assert_ptr_equal(literals_keep(text), kept);
    assert_string_equal(kept, "Cart");
}
