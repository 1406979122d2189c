/* Tests which failures of PostgreSQL and its poolers a starting node waits out. */
#include "support/check.h"

#include "store/postgres/postgres.h"

TEST(a_generic_state_is_judged_by_its_words)
{
    static const struct {
        const char *state, *message;
        bool may_pass;
    } failures[] = {
        {"XX000", "FATAL:  Max client connections reached", true},
        {"XX000", "ERROR:  Unable to check out process from the pool due to timeout", true},
        {"58000", "FATAL:  could not get connection from the pool", true},
        {"08P01", "FATAL:  no more connections allowed (max_client_conn)", true},
        {"53200", "FATAL:  out of memory", true},
        {"XX000", "FATAL:  Tenant or user not found", false},
        {"XX000", "FATAL:  SSL connection is required", false},
        {"XX000", "FATAL:  Wrong password", false},
        {"XX001", "ERROR:  invalid page in block 0", false},
    };
    static const struct postgres server = {.name = "the server"};
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        store_reason why;
        postgres_explain(&server, failures[i].state, failures[i].message, &why);
        if (postgres_is_away(failures[i].state, failures[i].message) != failures[i].may_pass ||
            (why.cause == STORE_CAUSE_AWAY) != failures[i].may_pass)
            fail_msg("wrong cause of: %s", failures[i].message);
    }
}
