/* Bob Jenkins' hash, as erlang:phash2 applies it to binaries. Each round mixes twelve bytes into the words a, b and c.
 * The last round is padded with zeros. It adds the length to c, so the input bytes for c are shifted up by one byte. */
#include "base/placement/phash2.h"

#include "base/util/load.h"

/* The initial value (HCONST_13 in OTP), which is also the hash of an empty binary. */
#define BINARY_START 0x08d12e65U
#define GOLDEN_RATIO 0x9e3779b9U

struct phash2_jenkins {
    uint32_t a, b, c;
};

static inline void phash2_mix(struct phash2_jenkins *s)
{
    uint32_t a = s->a, b = s->b, c = s->c;
    a = (a - b - c) ^ c >> 13;
    b = (b - c - a) ^ a << 8;
    c = (c - a - b) ^ b >> 13;
    a = (a - b - c) ^ c >> 12;
    b = (b - c - a) ^ a << 16;
    c = (c - a - b) ^ b >> 5;
    a = (a - b - c) ^ c >> 3;
    b = (b - c - a) ^ a << 10;
    c = (c - a - b) ^ b >> 15;
    s->a = a;
    s->b = b;
    s->c = c;
}

/* Adds the last n bytes of the input, 0 to 11, to the hash state. */
static inline void phash2_add_tail(struct phash2_jenkins *s, const unsigned char *p, size_t n)
{
    if (n >= 8) {
        s->c += (uint32_t)load_le_part(p + 8, n - 8) << 8;
        n = 8;
    }
    uint64_t low = n == 8 ? load_le64(p) : load_le_part(p, n);
    s->a += (uint32_t)low;
    s->b += (uint32_t)(low >> 32);
}

uint32_t phash2_binary(mesh_bytes binary)
{
    if (binary.len == 0)
        return BINARY_START;
    const unsigned char *p = binary.data;
    size_t left = binary.len;
    struct phash2_jenkins s = {GOLDEN_RATIO, GOLDEN_RATIO, BINARY_START};
    for (; left >= 12; left -= 12, p += 12) {
        s.a += load_le32(p);
        s.b += load_le32(p + 4);
        s.c += load_le32(p + 8);
        phash2_mix(&s);
    }
    s.c += (uint32_t)binary.len;
    phash2_add_tail(&s, p, left);
    phash2_mix(&s);
    return s.c;
}

uint32_t phash2_range(mesh_bytes binary, uint32_t range)
{
    uint32_t hash = phash2_binary(binary);
    return range == 0 ? hash : hash % range;
}
