/* Tests of the rules that derive addresses from claims. */
#include "support/check.h"

#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "gateway/ports/address_rule.h"

static bool admits(const char *rule, const char *json, const char *id)
{
    mesh_reason reason;
    LOCAL_BUF(claims);
    assert_null(address_rule_check(rule + strlen("a:B:")));
    assert_int_equal(convert_read_plain(mesh_str(json), &claims, &reason), MESH_OK);
    return address_rule_admits((struct jwt_texts){&rule, 1}, mesh_buf_term(&claims), "a:B", mesh_str(id));
}

TEST(ambiguous_rules_are_refused)
{
    static const char *const patterns[] = {"",  "{sub}*", "{a}{b}", "{sub}-*", "{}",
                                           "{", "{sub",   "}",      "{{a}}",   "*/{sub}"};
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++)
        assert_non_null(address_rule_check(patterns[i]));
}

TEST(rules_conflict_if_different_claims_guard_one_id)
{
    static const struct {
        const char *a, *b;
        bool conflict;
    } cases[] = {{"{sub}/*", "team/{g}", true},
                 {"{sub}", "{sid}", true},
                 {"{sub}", "team-{g}", true},
                 {"{sub}:*", "team:{g}", true},
                 {"{o}/{sub}/*", "{o}/team/{g}", true},
                 {"{sub}/in", "to/{sub}", true},
                 {"{a/b}/x*", "t/{c:d}/y", true},
                 {"{sub}", "team/{g}", false},
                 {"u-{sub}/*", "t-{g}/*", false},
                 {"{sub}/a", "{g}/b", false},
                 {"{sub}/*", "{sub}", false},
                 {"{sub}", "{sub}", false},
                 {"{sub}", "lobby", false},
                 {"{o}/{sub}", "{o}/all", false}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (address_rule_conflicts(cases[i].a, cases[i].b) != cases[i].conflict ||
            address_rule_conflicts(cases[i].b, cases[i].a) != cases[i].conflict)
            fail_msg("%s and %s", cases[i].a, cases[i].b);
}

TEST(a_dot_selects_a_member_also_below_a_name_with_dots)
{
    static const char clients[] = "{\"r\":{\"api\":{\"roles\":\"x\"},\"api.example\":{\"roles\":\"y\"}}}";
    static const char both[] = "{\"a.b\":{\"c\":\"y\"},\"a\":{\"b\":{\"c\":\"x\"}}}";
    assert_true(admits("a:B:{https://a.example/app.org}", "{\"https://a.example/app\":{\"org\":\"x\"}}", "x"));
    assert_true(admits("a:B:{r.api.example.roles}", clients, "y"));
    assert_false(admits("a:B:{r.api.example.roles}", clients, "x"));
    assert_true(admits("a:B:{a.b.c}", both, "x"));
    assert_false(admits("a:B:{a.b.c}", both, "y"));
    assert_false(admits("a:B:{a.b}", "{\"a\":[\"b\",\"x\"]}", "x"));
}

TEST(only_strings_and_lists_of_them_match)
{
    assert_true(admits("a:B:lobby", "{}", "lobby"));
    assert_false(admits("a:C:*", "{}", "lobby"));
    assert_true(admits("a:B:user-{sub}/*", "{\"sub\":\"auth0|f:1-2\"}", "user-auth0|f:1-2/x/y"));
    assert_true(admits("a:B:{o.id}:{c:groups}", "{\"o\":{\"id\":\"7\"},\"c:groups\":[\"x\",\"y\"]}", "7:y"));
    assert_true(admits("a:B:{https://a.example/org}", "{\"https://a.example/org\":\"x:y\"}", "x:y"));
    assert_false(admits("a:B:{c}", "{}", "{c}"));
    assert_false(admits("a:B:{c}", "{\"c\":\"{d}\",\"d\":\"x\"}", "x"));
    assert_false(admits("a:B:{c}", "{\"c\":7}", "7"));
    assert_false(admits("a:B:{c}", "{\"c\":true}", "true"));
    assert_false(admits("a:B:{c}", "{\"c\":null}", "nil"));
    assert_false(admits("a:B:{c}", "{\"c\":[120]}", "x"));
    assert_false(admits("a:B:{c}", "{\"c\":[[\"x\"]]}", "x"));
    assert_false(admits("a:B:{c}", "{\"c\":{\"x\":\"x\"}}", "x"));
}

enum { LETTERS = 6, UP_TO_3 = 1 + 6 + 36 + 216, UP_TO_4 = UP_TO_3 + 1296 };

/* Returns the text with this number, in an enumeration of all texts by length. The alphabet's last letter is NUL. */
static mesh_bytes text_of(unsigned number, char *out)
{
    size_t len = 0;
    for (; number > 0; number = (number - 1) / LETTERS)
        out[len++] = "ab*/:"[(number - 1) % LETTERS];
    out[len] = '\0';
    return (mesh_bytes){out, len};
}

/* For all short values and ids: an id has at most one owner, whose value is its first segment. */
TEST(no_value_reaches_the_ids_of_another)
{
    const struct jwt_texts rules = {(const char *[]){"a:B:{c}:*", "a:B:{c}/*", "a:B:{c}"}, 3};
    char value_text[8], id_text[8];
    LOCAL_BUF(claims);
    for (unsigned v = 0; v < UP_TO_3; v++) {
        const mesh_bytes value = text_of(v, value_text);
        assert_int_equal(mesh_build(&claims, "%{\"c\" => ~b}", value), MESH_OK);
        for (unsigned i = 0; i < UP_TO_4; i++) {
            const mesh_bytes id = text_of(i, id_text), owner = {id_text, strspn(id_text, "ab")};
            const bool has_owner =
                owner.len > 0 && (owner.len == id.len || id_text[owner.len] == '/' || id_text[owner.len] == ':');
            if (address_rule_admits(rules, mesh_buf_term(&claims), "a:B", id) !=
                (has_owner && bytes_equal(owner, value)))
                fail_msg("value %u, id %u", v, i);
        }
    }
}
