/* Tests of the list of local host names and addresses that the client searches for nodes. */
#include "unit/check.h"

#include <string.h>
#include <strings.h>

#include "cli/config/hosts.h"

static void every_address_is_listed_once(void **state)
{
    (void)state;
    char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE];
    const size_t count = hosts_list_local(hosts);
    unsigned loopback = 0;
    assert_true(count >= 2 && count <= HOSTS_LOCAL_MAX);
    for (size_t i = 0; i < count; i++) {
        loopback += strcmp(hosts[i], "127.0.0.1") == 0 || strcmp(hosts[i], "localhost") == 0;
        assert_true(hosts[i][0] != '\0' && strchr(hosts[i], '%') == NULL);
        for (size_t j = 0; j < i; j++)
            assert_int_not_equal(strcasecmp(hosts[i], hosts[j]), 0);
    }
    assert_int_equal(loopback, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_address_is_listed_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
