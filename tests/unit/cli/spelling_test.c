/* Numbers, times, sizes and switches as people write them. */
#include "unit/check.h"

#include <string.h>

#include "cli/text/spelling.h"

struct spelled {
    const char *text;
    enum spelling_unit unit;
    uint64_t number;
};

static void numbers_are_read(void **state)
{
    (void)state;
    static const struct spelled all[] = {{"0", SPELLING_PLAIN, 0},
                                         {"0080", SPELLING_PLAIN, 80},
                                         {"1_000_000", SPELLING_PLAIN, 1000000},
                                         {"1e+06", SPELLING_PLAIN, 1000000},
                                         {"1.5e3", SPELLING_PLAIN, 1500},
                                         {"4096.0", SPELLING_PLAIN, 4096},
                                         {"1.000e+06", SPELLING_PLAIN, 1000000},
                                         {"0.125s", SPELLING_MS, 125},
                                         {"18446744073709551615", SPELLING_PLAIN, UINT64_MAX},
                                         {"30", SPELLING_MS, 30},
                                         {"30s", SPELLING_MS, 30000},
                                         {"1.5 s", SPELLING_MS, 1500},
                                         {"5 Min", SPELLING_SECONDS, 300},
                                         {"2h", SPELLING_SECONDS, 7200},
                                         {"1 day", SPELLING_SECONDS, 86400},
                                         {"250us", SPELLING_US, 250},
                                         {"3000ms", SPELLING_SECONDS, 3},
                                         {"1h30m", SPELLING_SECONDS, 5400},
                                         {"1min 2.5s", SPELLING_MS, 62500},
                                         {"50\xc2\xb5s", SPELLING_US, 50},
                                         {"50 \xce\xbcs", SPELLING_US, 50},
                                         {"64MiB", SPELLING_BYTES, 64u << 20},
                                         {"64 mb", SPELLING_BYTES, 64000000},
                                         {"0.5GiB", SPELLING_BYTES, 1u << 29},
                                         {"16Ki", SPELLING_BYTES, 16384}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        uint64_t number = 7;
        assert_true(spelling_number(all[i].text, strlen(all[i].text), all[i].unit, &number));
        assert_true(number == all[i].number);
    }
}

static void what_is_no_whole_number_is_refused(void **state)
{
    (void)state;
    static const struct spelled all[] = {{"", SPELLING_PLAIN, 0},
                                         {"-1", SPELLING_PLAIN, 0},
                                         {"1.5", SPELLING_PLAIN, 0},
                                         {"1,000", SPELLING_PLAIN, 0},
                                         {"5.000", SPELLING_PLAIN, 0}, /* five, or five thousand */
                                         {"1.500s", SPELLING_MS, 0},
                                         {"100.000 bytes", SPELLING_BYTES, 0},
                                         {"0x10", SPELLING_PLAIN, 0},
                                         {"1 ", SPELLING_PLAIN, 0},
                                         {"30s", SPELLING_PLAIN, 0},
                                         {"_1", SPELLING_PLAIN, 0},
                                         {"1_", SPELLING_PLAIN, 0},
                                         {"1__0", SPELLING_PLAIN, 0},
                                         {"e6", SPELLING_PLAIN, 0},
                                         {"1e99999999999", SPELLING_PLAIN, 0},
                                         {"1e20", SPELLING_PLAIN, 0},
                                         {"18446744073709551616", SPELLING_PLAIN, 0},
                                         {"64M", SPELLING_BYTES, 0},
                                         {"30s", SPELLING_BYTES, 0},
                                         {"1500us", SPELLING_MS, 0},
                                         {"64MiB", SPELLING_MS, 0},
                                         {"9e18 days", SPELLING_MS, 0},
                                         {"1 s s", SPELLING_MS, 0},
                                         {"0.0000001s", SPELLING_US, 0},
                                         {"1e-3", SPELLING_PLAIN, 0},
                                         {"1h30", SPELLING_MS, 0},
                                         {"30 000", SPELLING_MS, 0},
                                         {"1h ", SPELLING_MS, 0},
                                         {"1MB 1KB", SPELLING_BYTES, 0},
                                         {"h", SPELLING_MS, 0},
                                         {"12:30", SPELLING_MS, 0},
                                         {"200000 days 213503000 days", SPELLING_US, 0}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        uint64_t number = 7;
        if (spelling_number(all[i].text, strlen(all[i].text), all[i].unit, &number))
            fail_msg("%s is taken for %llu", all[i].text, (unsigned long long)number);
        assert_true(number == 7);
    }
}

static void switches_are_read(void **state)
{
    (void)state;
    static const char *const words[][2] = {{"false", "true"}, {"False", "TRUE"}, {"no", "Yes"},
                                           {"OFF", "on"},     {"n", "Y"},        {"0", "1"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        for (size_t j = 0; j < 2; j++) {
            bool on = j == 0;
            assert_true(spelling_switch(words[i][j], strlen(words[i][j]), &on));
            assert_int_equal(on, j == 1);
        }
    bool on = true;
    assert_false(spelling_switch("2", 1, &on));
    assert_false(spelling_switch("01", 2, &on));
    assert_false(spelling_switch("tru", 3, &on));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_read),
        cmocka_unit_test(what_is_no_whole_number_is_refused),
        cmocka_unit_test(switches_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
