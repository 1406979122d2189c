/* Encoding-independent hash of a term. Map entries may come in any order, and lists in segments or as strings, so the
 * hash is the sum of the hashes of all scalars and of tuple and map sizes. Nesting does not affect it. */
#include "base/term/hash.h"

#include "base/term/head.h"

static uint64_t hash_number(struct siphash_key key, enum mesh_type type, uint64_t number)
{
    const uint64_t pair[2] = {(uint64_t)type, number};
    return siphash13(key, pair, sizeof pair);
}

static uint64_t hash_bytes(struct siphash_key key, enum mesh_type type, const void *data, size_t len)
{
    key.k0 ^= (uint64_t)type;
    return siphash13(key, data, len);
}

/* Hashes a STRING_EXT like the equivalent list of integers. */
static uint64_t hash_string(struct siphash_key key, const struct head *h)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < h->count; i++)
        sum += hash_bytes(key, MESH_TYPE_INT, &h->data[i], h->data[i] != 0);
    return sum;
}

static uint64_t hash_head(struct siphash_key key, const struct head *h)
{
    switch (h->type) {
    case MESH_TYPE_INT: {
        struct integer i;
        head_integer(h, &i);
        key.k1 ^= i.negative;
        return hash_bytes(key, MESH_TYPE_INT, i.magnitude, i.len);
    }
    case MESH_TYPE_FLOAT: {
        double value = 0;
        head_double(h, &value);
        return hash_bytes(key, MESH_TYPE_FLOAT, &value, sizeof value);
    }
    case MESH_TYPE_ATOM: {
        char scratch[HEAD_ATOM_SCRATCH];
        const mesh_bytes name = head_atom(h, scratch);
        return hash_bytes(key, MESH_TYPE_ATOM, name.data, name.len);
    }
    case MESH_TYPE_BINARY:
        return hash_bytes(key, MESH_TYPE_BINARY, h->data, h->count);
    case MESH_TYPE_BITS: /* the last byte's padding bits are arbitrary */
        return hash_bytes(key, MESH_TYPE_BITS, h->data, h->count - 1);
    case MESH_TYPE_PID:
    case MESH_TYPE_PORT: { /* without the node name, because the number alone rarely collides */
        mesh_pid pid;
        return hash_number(key, h->type, head_pid(h, &pid) == MESH_OK ? pid.number : 0);
    }
    case MESH_TYPE_REF: {
        mesh_ref ref;
        return hash_number(key, MESH_TYPE_REF, head_ref(h, &ref) == MESH_OK ? ref.words[0] : 0);
    }
    case MESH_TYPE_TUPLE:
    case MESH_TYPE_MAP:
        return hash_number(key, h->type, h->count);
    case MESH_TYPE_LIST:
        return head_is_string(h) ? hash_string(key, h) : 0;
    default:
        return 0;
    }
}

uint64_t term_hash(struct siphash_key key, mesh_term term)
{
    const uint8_t *at = term.data, *end = term.len > 0 ? at + term.len : at;
    struct head h;
    uint64_t sum = 0;
    for (; at < end && head_read(at, end, &h) == MESH_OK; at = h.next)
        sum += hash_head(key, &h);
    return sum;
}
