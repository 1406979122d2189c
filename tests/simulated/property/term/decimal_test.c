/* Floats are read as strtod reads them, and printed with the digits that printf and strtod agree on. */
#include "support/check.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>

#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "base/term/text/decimal.h"
#include "base/term/text/number.h"
#include "support/random.h"

static uint64_t bits_of(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    return bits;
}

static void assert_reads(const char *text)
{
    const double wanted = strtod(text, NULL);
    double got = 0;
    LOCAL_BUF(term);
    const int rc = convert_read_plain(mesh_str(text), &term, &(mesh_reason){""});
    assert_int_equal(rc, isinf(wanted) ? MESH_EBADTERM : MESH_OK);
    mesh_reader r = mesh_reader_of(mesh_buf_term(&term));
    if (rc == MESH_OK && (mesh_read_float(&r, &got) != MESH_OK || bits_of(got) != bits_of(wanted)))
        fail_msg("%s is read as %a, not %a", text, got, wanted);
}

/* Checks that a value is printed with the fewest digits that read back exactly. The texts are compared as long doubles,
 * which tell apart any two numbers of 17 digits. */
static void assert_prints(double value)
{
    char got[NUMBER_FLOAT_MAX], wanted[40];
    int precision = isnormal(value) ? DBL_DIG - 1 : 0;
    do
        snprintf(wanted, sizeof wanted, "%.*e", precision++, value);
    while (bits_of(strtod(wanted, NULL)) != bits_of(value));
    const size_t len = number_float_text(value, got);
    if (len != strlen(got) || islessgreater(strtold(got, NULL), strtold(wanted, NULL)))
        fail_msg("%a is printed as %s, not as %s", value, got, wanted);
    assert_reads(got);
}

static void assert_prints_around(double value)
{
    assert_prints(nextafter(value, 0));
    assert_prints(value);
    assert_prints(nextafter(value, DBL_MAX));
}

TEST(every_power_and_its_neighbours_convert)
{
    char text[40];
    for (int i = -1074; i <= 1023; i++)
        assert_prints_around(ldexp(1, i));
    for (int i = -350; i <= 340; i++) {
        snprintf(text, sizeof text, "9999999999999999999e%d", i);
        assert_reads(text);
        snprintf(text, sizeof text, "1e%d", i);
        assert_reads(text);
        assert_prints_around(fmin(strtod(text, NULL), DBL_MAX));
    }
}

TEST(ties_and_long_numbers_are_rounded_once)
{
    static const char *const texts[] = {"9007199254740993.0",         "9007199254740995.0",
                                        "9007199254740993.001",       "9007199254740993.00000000000000000001",
                                        "18446744073709551617.0",     "0.0000000000001234567890123456789",
                                        "0.000000000000000000000000", "-0.0",
                                        "2.2250738585072011e-308",    "1.7976931348623158e308",
                                        "1.7976931348623159e308"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_reads(texts[i]);
}

TEST(random_numbers_convert)
{
    uint64_t seed = 1;
    char text[48];
    for (int i = 0; i < rounds_scaled(10000, 2000000, 2); i++) {
        const uint64_t digits = random_next(&seed) >> random_below(&seed, 64);
        snprintf(text, sizeof text, "%" PRIu64 "e%d", digits, (int)random_below(&seed, 640) - 340);
        assert_reads(text);
        const double any = fmin(strtod(text, NULL), DBL_MAX);
        assert_prints(-any);
        /* Numbers with few bits cause ties in rounding. */
        assert_prints(ldexp((double)digits, (int)random_below(&seed, 80) - 60));
        snprintf(text, sizeof text, "%.18Le", ((long double)any + (long double)nextafter(any, 0)) / 2);
        assert_reads(text);
    }
}

TEST(ordinary_numbers_rarely_need_the_c_library)
{
    uint64_t seed = 2;
    int declined = 0;
    for (int i = 0; i < 10000; i++) {
        struct decimal d;
        double value = ldexp((double)(random_next(&seed) | 1), (int)random_below(&seed, 1800) - 960);
        declined += !decimal_of_double(value, &d) || !decimal_to_double(d, &value);
    }
    assert_in_range(declined, 0, 100);
}
