/* The choice between two PostgreSQL servers that both answer. */
#include "store/postgres/postgres_primary.h"

#include "store/postgres/postgres_probe.h"
#include "store/postgres/postgres_search.h"
#include "support/check.h"

#define HERE .address = {.host = "a", .hostaddr = "127.0.0.1", .port = "1"}
#define THERE .address = {.host = "b", .hostaddr = "127.0.0.1", .port = "2"}
#define PRIMARY .system = 1, .writable = true

static const struct {
    const char *rule;
    enum postgres_target target;
    struct postgres_server better, worse;
} choices[] = {
    {"a writable server", POSTGRES_ANY, {THERE, PRIMARY, .behind = true}, {HERE, .system = 1, .timeline = 9}},
    {"a standby on request", POSTGRES_PREFER_STANDBY, {THERE, .system = 1}, {HERE, PRIMARY, .started_us = 5}},
    {"the one with all confirmed commits, even on an earlier timeline",
     POSTGRES_WRITABLE,
     {THERE, PRIMARY, .timeline = 1},
     {HERE, PRIMARY, .timeline = 2, .behind = true}},
    {"a promoted standby",
     POSTGRES_WRITABLE,
     {THERE, PRIMARY, .timeline = 2},
     {HERE, PRIMARY, .timeline = 1, .started_us = 5}},
    {"the server in use, whatever the timeline of an unrelated one",
     POSTGRES_WRITABLE,
     {THERE, PRIMARY, .timeline = 1, .started_us = 5},
     {HERE, .system = 2, .writable = true, .timeline = 9}},
    {"the address in use", POSTGRES_WRITABLE, {HERE, PRIMARY, .started_us = 5}, {THERE, PRIMARY, .started_us = 5}},
};

TEST(each_rule_outweighs_the_later_ones)
{
    for (size_t i = 0; i < sizeof choices / sizeof *choices; i++) {
        const struct postgres_server *better = &choices[i].better, *worse = &choices[i].worse;
        const struct postgres_expected expected = {{HERE, PRIMARY, .timeline = 1, .started_us = 5},
                                                   .target = choices[i].target};
        if (!postgres_is_better(better, worse, &expected) || postgres_is_better(worse, better, &expected) ||
            postgres_is_better(better, better, &expected))
            fail_msg("it does not prefer %s", choices[i].rule);
    }
}

TEST(what_cannot_be_recognized_counts_as_replaced)
{
    static const struct {
        struct postgres_server before, now;
        bool is_replaced;
    } moves[] = {
        {{HERE, PRIMARY, .timeline = 1}, {THERE, PRIMARY, .timeline = 2, .started_us = 5}, false},
        {{HERE, PRIMARY}, {HERE, PRIMARY, .started_us = 5}, false},
        {{HERE, PRIMARY}, {THERE, PRIMARY}, false},
        {{HERE, PRIMARY}, {THERE, PRIMARY, .started_us = 5}, true},
        {{HERE, PRIMARY}, {HERE, PRIMARY, .database = 2}, true},
        {{HERE, PRIMARY}, {HERE, .system = 2, .started_us = 5}, true},
        {{HERE}, {HERE, .started_us = 5}, true},
    };
    for (size_t i = 0; i < sizeof moves / sizeof *moves; i++)
        if (postgres_is_replaced(&moves[i].before, &moves[i].now) != moves[i].is_replaced)
            fail_msg("move %zu", i);
}
