/* Tests of the settings of hooks, and of the paths that they match. */
#include "support/check.h"

#include "gateway/ports/hook_rule.h"

TEST(bad_settings_name_their_cause)
{
    static const char *const cases[][2] = {{"", "expected /PATH="},
                                           {"pay=a:B:c", "expected /PATH="},
                                           {"/pay", "expected /PATH="},
                                           {"/pay=a:B", "expected /PATH="},
                                           {"/pay=a::c", "expected /PATH="},
                                           {"/pay=a:B:c\r", "line breaks"},
                                           {"/pay=a:B:\xff", "UTF-8"},
                                           {"/pay/{m}=a:{m}:c", "only the id"},
                                           {"/pay/*=a:B:c", "without ?"},
                                           {"/pay?x=a:B:c", "without ?"},
                                           {"/pay//x=a:B:c", "without //"},
                                           {"/pay/../x=a:B:c", "without //"},
                                           {"/pay/x{id}=a:B:c", "whole segment"},
                                           {"/pay/{}=a:B:c", "whole segment"},
                                           {"/pay/{id=a:B:c", "whole segment"},
                                           {"/pay/{id}/{id}=a:B:c", "twice"},
                                           {"/pay/{id}=a:B:{name}", "that the path lacks"},
                                           {"/pay/{id}=a:B:{id", "that the path lacks"},
                                           {"/pay/{id}=a:B:id}", "that the path lacks"},
                                           {"/{id}=a:B:{id}", "own routes"},
                                           {"/first/all=a:B:c", "the earlier hook"},
                                           {"/pay/{a{=a:B:c", "whole segment"},
                                           {"/health=a:B:c", "own routes"},
                                           {"/request/{id}=a:B:c", "own routes"},
                                           {"/socket/websocket=a:B:c", "own routes"},
                                           {"/first/{other}=a:B:c", "the earlier hook /first/{id}"}};
    mesh_reason reason;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_false(hook_rule_check_all((const char *[]){"/first/{id}=a:B:c", cases[i][0]}, 2, false, &reason));
        assert_contains(reason.text, cases[i][1]);
    }
    assert_false(hook_rule_check_all(NULL, 1, false, &reason));
    assert_true(hook_rule_check_all((const char *[]){"/=a:B:c", "/stats=a:B:c"}, 2, false, &reason));
    assert_false(hook_rule_check_all((const char *[]){"/stats=a:B:c"}, 1, true, &reason));
}

TEST(the_first_match_gives_the_id)
{
    static const char *const settings[] = {"/h/y/{b}=c:M:first",  "/h/{a}/x=c:M:second", "/h/{a}/{b}=c:M:{b}:{a}/%41",
                                           "/h/{a}=c:M:{a}",      "/h/=c:M:slash",       "/h=c:M:bare",
                                           "/caf\xc3\xa9=c:M:k=v"};
    static const char *const cases[][2] = {
        {"/h/1/2", "2:1/%41"}, {"/h/1/x", "second"}, {"/h/y/x", "first"}, {"/h/a%2Fb+", "a/b+"},
        {"/h/%7Ba%7D", "{a}"}, {"/h/", "slash"},     {"/%68", "bare"},    {"/caf%C3%A9", "k=v"},
        {"/h//x", NULL},       {"/h/1/2/3", NULL},   {"/H", NULL},        {"/hh", NULL},
        {"*", NULL},           {"/", NULL}};
    enum { COUNT = sizeof settings / sizeof *settings };
    struct hook_rule rules[COUNT];
    struct target target;
    mesh_reason reason;
    assert_true(hook_rule_check_all(settings, COUNT, true, &reason));
    for (size_t i = 0; i < COUNT; i++)
        assert_null(hook_rule_parse(settings[i], &rules[i]));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct hook_rule *found = hook_rule_find(rules, COUNT, cases[i][0]);
        assert_int_equal(found != NULL, cases[i][1] != NULL);
        if (found == NULL || cases[i][1] == NULL)
            continue;
        assert_int_equal(hook_rule_resolve(found, cases[i][0], &target), MESH_OK);
        assert_string_equal(target.capability, "c");
        assert_string_equal(target.module, "M");
        assert_int_equal(target.id_len, strlen(cases[i][1]));
        assert_memory_equal(target.id, cases[i][1], target.id_len);
    }
}
