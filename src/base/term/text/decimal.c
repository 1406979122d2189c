/* Conversion between doubles and decimal digits, in integer arithmetic. Both directions multiply by the leading 128
 * bits of a power of ten. The product is exact for 10^0 to 10^27, and otherwise too small by a few units in the last
 * place. If that error could change the rounding, the conversion returns false. */
#include "base/term/text/decimal.h"

#include <float.h>
#include <string.h>

__extension__ typedef unsigned __int128 decimal_wide;

enum {
    DECIMAL_STEP = 28,                 /* decimal_steps holds every 28th power of ten, as 5^27 still fits 64 bits */
    DECIMAL_RANGE = 12 * DECIMAL_STEP, /* the largest supported exponent of ten, positive or negative */
    DECIMAL_ERROR = 16,                /* a bound on the error of any product, in units of its last bit */
};

#define DECIMAL_HIDDEN_BIT (UINT64_C(1) << 52)

const char decimal_pairs[201] =
    "0001020304050607080910111213141516171819202122232425262728293031323334353637383940414243444546474849"
    "5051525354555657585960616263646566676869707172737475767778798081828384858687888990919293949596979899";

// clang-format off
const uint64_t decimal_tens[20] = {
    1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000, 1000000000, 10000000000, 100000000000,
    1000000000000, 10000000000000, 100000000000000, 1000000000000000, 10000000000000000, 100000000000000000,
    1000000000000000000, 10000000000000000000u};
// clang-format on

/* The leading bits of 10^-336, 10^-308, … 10^308. */
static const uint64_t decimal_steps[2 * DECIMAL_RANGE / DECIMAL_STEP][2] = {
    {0xe3e27a444d8d98b7, 0xfd1b1b2308169b25}, {0xe61acf033d1a45df, 0x6fb92487298e33bd},
    {0xe858ad248f5c22c9, 0xd1b3400f8f9cff68}, {0xea9c227723ee8bcb, 0x465e15a979c1cadc},
    {0xece53cec4a314ebd, 0xa4f8bf5635246428}, {0xef340a98172aace4, 0x86fb897116c87c34},
    {0xf18899b1bc3f8ca1, 0xdc44e6c3cb279ac1}, {0xf3e2f893dec3f126, 0x5a89dba3c3efccfa},
    {0xf64335bcf065d37d, 0x4d4617b5ff4a16d5}, {0xf8a95fcf88747d94, 0x75a44c6397ce912a},
    {0xfb158592be068d2e, 0xeed6e2f0f0d56712}, {0xfd87b5f28300ca0d, 0x8bca9d6e188853fc},
    {0x8000000000000000, 0x0000000000000000}, {0x813f3978f8940984, 0x4000000000000000},
    {0x82818f1281ed449f, 0xbff8f10e7a8921a4}, {0x83c7088e1aab65db, 0x792667c6da79e0fa},
    {0x850fadc09923329e, 0x03e2cf6bc604ddb0}, {0x865b86925b9bc5c2, 0x0b8a2392ba45a9b2},
    {0x87aa9aff79042286, 0x90fb44d2f05d0842}, {0x88fcf317f22241e2, 0x441fece3bdf81f03},
    {0x8a5296ffe33cc92f, 0x82bd6b70d99aaa6f}, {0x8bab8eefb6409c1a, 0x1ad089b6c2f7548e},
    {0x8d07e33455637eb2, 0xdb0b487b6423e1e8}, {0x8e679c2f5e44ff8f, 0x570f09eaa7ea7648}};

static const uint64_t decimal_fives[DECIMAL_STEP] = {0x1,
                                                     0x5,
                                                     0x19,
                                                     0x7d,
                                                     0x271,
                                                     0xc35,
                                                     0x3d09,
                                                     0x1312d,
                                                     0x5f5e1,
                                                     0x1dcd65,
                                                     0x9502f9,
                                                     0x2e90edd,
                                                     0xe8d4a51,
                                                     0x48c27395,
                                                     0x16bcc41e9,
                                                     0x71afd498d,
                                                     0x2386f26fc1,
                                                     0xb1a2bc2ec5,
                                                     0x3782dace9d9,
                                                     0x1158e460913d,
                                                     0x56bc75e2d631,
                                                     0x1b1ae4d6e2ef5,
                                                     0x878678326eac9,
                                                     0x2a5a058fc295ed,
                                                     0xd3c21bcecceda1,
                                                     0x422ca8b0a00a425,
                                                     0x14adf4b7320334b9,
                                                     0x6765c793fa10079d};

/* Returns the high 128 bits of a product. */
static decimal_wide decimal_multiply(decimal_wide a, uint64_t b)
{
    return (a >> 64) * b + ((decimal_wide)(uint64_t)a * b >> 64);
}

/* Returns the leading 128 bits of 10^k, and sets *log2 to the binary exponent of the highest one. They are also the
 * leading bits of 5^k, since the two differ by a power of two. */
static decimal_wide decimal_power(int k, int *log2)
{
    const uint64_t *step = decimal_steps[(unsigned)(k + DECIMAL_RANGE) / DECIMAL_STEP];
    const uint64_t rest = decimal_fives[(unsigned)(k + DECIMAL_RANGE) % DECIMAL_STEP];
    const decimal_wide bits = decimal_multiply((decimal_wide)step[0] << 64 | step[1], rest << __builtin_clzll(rest));
    *log2 = ((k * 217706 + (2048 << 16)) >> 16) - 2048; /* k × log2(10), rounded down */
    return bits >> 127 != 0 ? bits : bits << 1;
}

bool decimal_to_double(struct decimal d, double *out)
{
    if (d.digits == 0) {
        *out = 0;
        return true;
    }
    if (d.exponent < -DECIMAL_RANGE || d.exponent >= DECIMAL_RANGE)
        return false;
    int log2;
    const int zeros = __builtin_clzll(d.digits);
    const decimal_wide product = decimal_multiply(decimal_power((int)d.exponent, &log2), d.digits << zeros);
    const int carry = (int)(product >> 127), biased = 1023 + 63 + log2 - zeros + carry;
    const uint64_t high = (uint64_t)((carry != 0 ? product : product << 1) >> 64), dropped = high & 0x7FF;
    if (dropped == 0x3FF || dropped == 0x400 || biased < 1 || biased > 2045) /* nearly a rounding tie, or range limit */
        return false;
    const uint64_t bits = ((uint64_t)(biased - 1) << 52) + (high >> 11) + (dropped >> 10);
    memcpy(out, &bits, sizeof *out);
    return true;
}

static decimal_wide decimal_distance(decimal_wide a, decimal_wide b)
{
    return a > b ? a - b : b - a;
}

bool decimal_to_millionths(double value, uint64_t *out)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    const uint64_t shift = 1023 + 52 - (bits >> 52); /* value = mantissa / 2^shift */
    if (shift < 24 || shift > 61)
        return false;
    const uint64_t half = UINT64_C(1) << (shift % 64 - 1);
    const decimal_wide scaled = (decimal_wide)(bits % DECIMAL_HIDDEN_BIT + DECIMAL_HIDDEN_BIT) * 1000000 + half;
    const uint64_t dropped = (uint64_t)scaled & (2 * half - 1);
    *out = (uint64_t)(scaled >> shift % 64);
    return (dropped > half ? dropped - half : half - dropped) < 1000000 / 2; /* less than half the gap to a neighbor */
}

bool decimal_of_double(double value, struct decimal *out)
{
    uint64_t bits;
    int log2;
    if (value <= DBL_MIN) /* subnormal doubles are spaced differently */
        return false;
    memcpy(&bits, &value, sizeof bits);
    const uint64_t mantissa = bits % DECIMAL_HIDDEN_BIT + DECIMAL_HIDDEN_BIT;
    const int exponent = (int)(bits >> 52) - 1023;
    const int k = 16 - (((exponent * 78913 + (512 << 18)) >> 18) - 512); /* exponent × log10(2), rounded down */
    const decimal_wide power = decimal_power(k, &log2), error = k >= 0 && k < DECIMAL_STEP ? 0 : DECIMAL_ERROR;
    /* Computes value × 10^k (17 or 18 digits), and half the gap to the next double, each with 64 fraction bits. */
    const int shift = 62 - exponent - log2;
    const decimal_wide scaled = decimal_multiply(power, mantissa << 11) >> shift, half_gap = power >> (54 + shift);
    const uint64_t whole = (uint64_t)(scaled >> 64), finest = whole < UINT64_C(100000000000000000) ? 1 : 10;
    const uint64_t longest = finest == 1 ? whole : whole / 10, truncated[] = {longest / 100, longest / 10, longest};
    for (size_t i = 0;; i++) {
        const uint64_t unit = finest * decimal_tens[2 - i], units = truncated[i];
        const decimal_wide middle = (decimal_wide)(2 * units + 1) * unit << 63;
        const bool rounds_up = scaled > middle || (scaled == middle && units % 2 != 0);
        const uint64_t digits = (units + rounds_up) * unit;
        const decimal_wide off = decimal_distance((decimal_wide)digits << 64, scaled);
        const decimal_wide allowed = mantissa == DECIMAL_HIDDEN_BIT && !rounds_up ? half_gap / 2 : half_gap;
        if (error > 0 && (decimal_distance(scaled, middle) < error || decimal_distance(off, allowed) < error))
            return false;
        if (unit == finest || off < allowed || (off == allowed && mantissa % 2 == 0)) {
            *out = (struct decimal){digits, -k};
            return true;
        }
    }
}
