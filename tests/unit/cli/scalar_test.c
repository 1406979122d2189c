/* Tests of the parsers for numbers, durations, sizes and booleans. */
#include "support/check.h"

#include "cli/text/scalar.h"

struct spelled {
    const char *text;
    enum scalar_unit unit;
    uint64_t number;
};

TEST(numbers_are_read)
{
    static const struct spelled all[] = {{"0", SCALAR_PLAIN, 0},
                                         {"0080", SCALAR_PLAIN, 80},
                                         {"1_000_000", SCALAR_PLAIN, 1000000},
                                         {"1e+06", SCALAR_PLAIN, 1000000},
                                         {"1.5e3", SCALAR_PLAIN, 1500},
                                         {"4096.0", SCALAR_PLAIN, 4096},
                                         {"1.000e+06", SCALAR_PLAIN, 1000000},
                                         {"0.125s", SCALAR_MS, 125},
                                         {"18446744073709551615", SCALAR_PLAIN, UINT64_MAX},
                                         {"30", SCALAR_MS, 30},
                                         {"30s", SCALAR_MS, 30000},
                                         {"1.5 s", SCALAR_MS, 1500},
                                         {"5 Min", SCALAR_SECONDS, 300},
                                         {"2h", SCALAR_SECONDS, 7200},
                                         {"1 day", SCALAR_SECONDS, 86400},
                                         {"250us", SCALAR_US, 250},
                                         {"3000ms", SCALAR_SECONDS, 3},
                                         {"1h30m", SCALAR_SECONDS, 5400},
                                         {"1min 2.5s", SCALAR_MS, 62500},
                                         {"50\xc2\xb5s", SCALAR_US, 50},
                                         {"50 \xce\xbcs", SCALAR_US, 50},
                                         {"64MiB", SCALAR_BYTES, 64u << 20},
                                         {"64 mb", SCALAR_BYTES, 64000000},
                                         {"0.5GiB", SCALAR_BYTES, 1u << 29},
                                         {"16Ki", SCALAR_BYTES, 16384}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        uint64_t number = 7;
        assert_true(scalar_parse_number(all[i].text, strlen(all[i].text), all[i].unit, &number));
        assert_true(number == all[i].number);
    }
}

TEST(non_integers_are_rejected)
{
    static const struct spelled all[] = {{"", SCALAR_PLAIN, 0},
                                         {"-1", SCALAR_PLAIN, 0},
                                         {"1.5", SCALAR_PLAIN, 0},
                                         {"1,000", SCALAR_PLAIN, 0},
                                         {"5.000", SCALAR_PLAIN, 0}, /* This could mean five or five thousand. */
                                         {"1.500s", SCALAR_MS, 0},
                                         {"100.000 bytes", SCALAR_BYTES, 0},
                                         {"0x10", SCALAR_PLAIN, 0},
                                         {"1 ", SCALAR_PLAIN, 0},
                                         {"30s", SCALAR_PLAIN, 0},
                                         {"_1", SCALAR_PLAIN, 0},
                                         {"1_", SCALAR_PLAIN, 0},
                                         {"1__0", SCALAR_PLAIN, 0},
                                         {"e6", SCALAR_PLAIN, 0},
                                         {"1e99999999999", SCALAR_PLAIN, 0},
                                         {"1e20", SCALAR_PLAIN, 0},
                                         {"18446744073709551616", SCALAR_PLAIN, 0},
                                         {"64M", SCALAR_BYTES, 0},
                                         {"30s", SCALAR_BYTES, 0},
                                         {"1500us", SCALAR_MS, 0},
                                         {"64MiB", SCALAR_MS, 0},
                                         {"9e18 days", SCALAR_MS, 0},
                                         {"1 s s", SCALAR_MS, 0},
                                         {"0.0000001s", SCALAR_US, 0},
                                         {"1e-3", SCALAR_PLAIN, 0},
                                         {"1h30", SCALAR_MS, 0},
                                         {"30 000", SCALAR_MS, 0},
                                         {"1h ", SCALAR_MS, 0},
                                         {"1MB 1KB", SCALAR_BYTES, 0},
                                         {"h", SCALAR_MS, 0},
                                         {"12:30", SCALAR_MS, 0},
                                         {"200000 days 213503000 days", SCALAR_US, 0}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        uint64_t number = 7;
        if (scalar_parse_number(all[i].text, strlen(all[i].text), all[i].unit, &number))
            fail_msg("%s is taken for %llu", all[i].text, (unsigned long long)number);
        assert_true(number == 7);
    }
}

TEST(booleans_are_read)
{
    static const char *const words[][2] = {{"false", "true"}, {"False", "TRUE"}, {"no", "Yes"},
                                           {"OFF", "on"},     {"n", "Y"},        {"0", "1"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        for (size_t j = 0; j < 2; j++) {
            bool on = j == 0;
            assert_true(scalar_parse_bool(words[i][j], strlen(words[i][j]), &on));
            assert_int_equal(on, j == 1);
        }
    bool on = true;
    assert_false(scalar_parse_bool("2", 1, &on));
    assert_false(scalar_parse_bool("01", 2, &on));
    assert_false(scalar_parse_bool("tru", 3, &on));
}
