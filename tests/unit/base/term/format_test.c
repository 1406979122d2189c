/* Tests that format_text gives the results of vsnprintf, for each size of the buffer. */
#include <limits.h>

#include "base/term/text/format.h"
#include "support/check.h"
#include "support/random.h"

__attribute__((format(printf, 1, 2))) static void compare(const char *format, ...)
{
    char expected[160], found[160];
    for (size_t size = 0; size < sizeof found; size += size < 48 ? 1 : 37) {
        va_list args;
        va_start(args, format);
        memset(found, '?', sizeof found);
        const int len = format_text(found, size, format, args);
        assert_int_equal(len, vsnprintf(expected, size, format, args));
        va_end(args);
        assert_memory_equal(found, expected, (size_t)len < size ? (size_t)len + 1 : size);
        assert_int_equal(found[size], '?');
    }
}

TEST(simple_conversions)
{
    compare("%s", "");
    compare("no conversion, 100%%");
    compare("%s-%d%c%i", "sku", INT_MIN, ':', 0);
    compare("%u %lu %llu %zu", UINT_MAX, ULONG_MAX, 0ULL, SIZE_MAX);
    compare("%ld %lld %zd", LONG_MIN, LLONG_MAX, (ssize_t)-1);
    compare("%.*s|%.*s|%.*s", 2, "abc", 9, "abc", 0, "abc");
    compare("a%cb", 0);
    compare("%s", "a text that is longer than the 64 bytes which are copied without a call");
}

TEST(other_conversions)
{
    compare("%s %05d %x", "a", 7, 255u);
    compare("%d %.2f %.*f %hd", 1, 0.5, 1, 0.25, (short)-3);
    compare("%.*s %lc %ls", -1, "whole", 'w', L"wide");
    compare("%2$s %1$d", 1, "second");
}

TEST(random_numbers)
{
    for (uint64_t seed = 1, i = 0; i < 200; i++) {
        const uint64_t n = random_next(&seed) >> i % 64;
        compare("%d %u %ld %lu", (int)n, (unsigned)n, -(long)(n / 2), (unsigned long)n);
    }
}
