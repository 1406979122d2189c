/* Encoder of the Erlang distribution atom cache. A packet's header lists its atoms, which are known only after its
 * terms are encoded. The terms are therefore encoded into a scratch buffer, then copied after the header. */
#include "net/distribution/codec/atoms_out.h"

#include <stdlib.h>

#include "net/distribution/codec/atoms_in.h"
#include "net/distribution/codec/token.h"

/* The atoms chosen for a packet's header, as pointers into its terms. */
struct atoms_out_picks {
    uint32_t count;
    uint8_t number[ATOMS_SLOTS]; /* each cache slot's 1-based index in `atoms`; 0 if this packet does not use it */
    uint16_t slots[ATOMS_REFERENCES];
    const uint8_t *atoms[ATOMS_REFERENCES];
};

struct atoms_out {
    uint8_t *texts[ATOMS_SLOTS];  /* mirrors the peer's cache: an atom's length byte and text, or NULL */
    struct atoms_out_picks picks; /* the atoms of the packet that is being encoded; otherwise empty */
};

/* The state of the scan for atoms, which continues from one fragment to the next. */
struct atoms_out_walk {
    size_t raw;    /* the bytes to copy unchanged before the next token */
    uint32_t tail; /* the bytes of a pid, port or reference that follow its node's atom */
};

struct atoms_fragmenter {
    struct atoms_out_picks picks;
    struct atoms_out_walk walk;
};

enum { ATOMS_OUT_FLAG_NEW = 8, ATOMS_OUT_HEAD = 2 }; /* ATOMS_OUT_HEAD: the size of an atom's tag and length */

struct atoms_out *atoms_out_create(void)
{
    return calloc(1, sizeof(struct atoms_out));
}

void atoms_out_destroy(struct atoms_out *out)
{
    if (out == NULL)
        return;
    for (uint32_t i = 0; i < ATOMS_SLOTS; i++)
        free(out->texts[i]);
    free(out);
}

struct atoms_fragmenter *atoms_fragmenter_create(void)
{
    return calloc(1, sizeof(struct atoms_fragmenter));
}

void atoms_fragmenter_destroy(struct atoms_fragmenter *fragmenter)
{
    free(fragmenter);
}

/* Hashes an atom to its cache slot. Collisions only cost time, so the hash needs no secret key. */
static uint32_t atoms_out_slot_of(const uint8_t *atom)
{
    const uint64_t odd = UINT64_C(0x9E3779B97F4A7C15);
    const uint8_t *text = atom + ATOMS_OUT_HEAD;
    size_t left = atom[1];
    uint64_t h = left;
    for (; left >= 8; left -= 8, text += 8)
        h = (h ^ load_le64(text)) * odd ^ h >> 32;
    h = (h ^ load_le_part(text, left)) * odd;
    return (uint32_t)(h >> 40) % ATOMS_SLOTS;
}

/* Compares two length-prefixed texts. Most are short, so this avoids a call to memcmp. */
static bool atoms_out_same_text(const uint8_t *a, const uint8_t *b)
{
    size_t left = a[0];
    if (left != b[0])
        return false;
    for (a++, b++; left >= 8; left -= 8, a += 8, b += 8)
        if (load_le64(a) != load_le64(b))
            return false;
    return load_le_part(a, left) == load_le_part(b, left);
}

static bool atoms_out_is_cached(const struct atoms_out *out, uint32_t slot, const uint8_t *atom)
{
    return out->texts[slot] != NULL && atoms_out_same_text(out->texts[slot], atom + 1);
}

/* Returns the atom's 1-based index in the packet's header, or 0. */
static unsigned atoms_out_find_pick(const struct atoms_out_picks *p, uint32_t slot, const uint8_t *atom)
{
    const unsigned number = p->number[slot];
    return number != 0 && atoms_out_same_text(p->atoms[number - 1] + 1, atom + 1) ? number : 0;
}

/* Chooses one of the atom's two cache slots: one that already has it, or else an empty one. Returns ATOMS_SLOTS if the
 * packet uses both for other atoms. */
static uint32_t atoms_out_choose(const struct atoms_out *out, const struct atoms_out_picks *p, uint32_t slot,
                                 const uint8_t *atom)
{
    const uint32_t other = slot ^ 1;
    if (p->number[slot] != 0)
        return p->number[other] != 0 ? ATOMS_SLOTS : other;
    if (p->number[other] != 0 || atoms_out_is_cached(out, slot, atom))
        return slot;
    return atoms_out_is_cached(out, other, atom) || (out->texts[other] == NULL && out->texts[slot] != NULL) ? other
                                                                                                            : slot;
}

/* Returns the atom's 1-based index in the packet's header, or 0 if the atom must be sent in full. An atom that the
 * header lacks is added to it, unless out is NULL. */
static unsigned atoms_out_pick(const struct atoms_out *out, struct atoms_out_picks *p, const uint8_t *atom)
{
    uint32_t slot = atoms_out_slot_of(atom);
    unsigned number = atoms_out_find_pick(p, slot, atom);
    if (number == 0)
        number = atoms_out_find_pick(p, slot ^ 1, atom);
    if (number != 0 || out == NULL || p->count == ATOMS_REFERENCES)
        return number;
    slot = atoms_out_choose(out, p, slot, atom);
    if (slot == ATOMS_SLOTS)
        return 0;
    p->slots[p->count] = (uint16_t)slot;
    p->atoms[p->count] = atom;
    p->number[slot] = (uint8_t)++p->count;
    return p->count;
}

static bool atoms_out_is_short_atom(const uint8_t *at, size_t left)
{
    return left > ATOMS_OUT_HEAD && at[0] == TAG_SMALL_ATOM_UTF8 && at[1] > 0 && at[1] <= left - ATOMS_OUT_HEAD;
}

/* Marks a token to be copied unchanged. After an invalid token, all remaining bytes are copied. */
static void atoms_out_skip_token(struct atoms_out_walk *w, const uint8_t *at, size_t left)
{
    struct token token = {left, 0};
    if (token_read(at, left, &token) && *at == TAG_NEW_FUN)
        token.len = 1 + (size_t)load_be32(at + 1);
    w->raw = token.len + w->tail;
    w->tail = token.tail;
}

/* Encodes one piece of the terms, and returns the end of the output. `following` is the number of input bytes after the
 * piece. The output is no longer than the piece, but up to TOKEN_SLACK_BYTES more may be overwritten. */
static uint8_t *atoms_out_put_terms(const struct atoms_out *out, struct atoms_out_picks *p, struct atoms_out_walk *w,
                                    mesh_bytes piece, size_t following, uint8_t *to)
{
    if (piece.len == 0) /* an empty piece may have NULL data */
        return to;
    const uint8_t *at = piece.data, *from = at, *stop = at + piece.len, *end = stop + following;
    while (at < stop) {
        unsigned number = 0;
        if (w->raw > 0) {
            const size_t step = w->raw < (size_t)(stop - at) ? w->raw : (size_t)(stop - at);
            at += step;
            w->raw -= step;
        } else if (atoms_out_is_short_atom(at, (size_t)(stop - at)) && (number = atoms_out_pick(out, p, at)) != 0) {
            to = token_copy(to, from, (size_t)(at - from), (size_t)(end - from));
            *to++ = TAG_CACHED_ATOM;
            *to++ = (uint8_t)(number - 1);
            at += ATOMS_OUT_HEAD + at[1];
            from = at;
            w->raw = w->tail;
            w->tail = 0;
        } else {
            atoms_out_skip_token(w, at, (size_t)(end - at));
        }
    }
    return token_copy(to, from, (size_t)(at - from), (size_t)(end - from));
}

/* Writes one header reference, with the text if the peer lacks it, and returns its flags. */
static uint8_t atoms_out_put_reference(struct atoms_out *out, uint32_t slot, const uint8_t *atom, uint8_t **to)
{
    const size_t len = (size_t)1 + atom[1];
    *(*to)++ = (uint8_t)slot;
    if (atoms_out_is_cached(out, slot, atom))
        return (uint8_t)(slot >> 8);
    free(out->texts[slot]);
    out->texts[slot] = malloc(len); /* if this fails, the next packet resends the text */
    if (out->texts[slot] != NULL)
        memcpy(out->texts[slot], atom + 1, len);
    memcpy(*to, atom + 1, len);
    *to += len;
    return (uint8_t)(slot >> 8 | ATOMS_OUT_FLAG_NEW);
}

static uint8_t *atoms_out_put_header(struct atoms_out *out, const struct atoms_out_picks *p, uint8_t *to)
{
    *to++ = (uint8_t)p->count;
    if (p->count == 0)
        return to;
    uint8_t *flags = to;
    memset(flags, 0, p->count / 2 + 1);
    to += p->count / 2 + 1;
    for (uint32_t i = 0; i < p->count; i++)
        flags[i / 2] |= (uint8_t)(atoms_out_put_reference(out, p->slots[i], p->atoms[i], &to) << 4 * (i % 2));
    return to;
}

static size_t atoms_out_put_packet(struct atoms_out *out, const struct atoms_out_picks *p, uint8_t *to,
                                   const uint8_t *terms, size_t len)
{
    uint8_t *at = atoms_out_put_header(out, p, to);
    memcpy(at, terms, len);
    return (size_t)(at - to) + len;
}

size_t atoms_put(struct atoms_out *out, mesh_bytes terms, uint8_t *to, uint8_t *scratch)
{
    struct atoms_out_picks *p = &out->picks;
    struct atoms_out_walk walk = {0, 0};
    const size_t len = (size_t)(atoms_out_put_terms(out, p, &walk, terms, 0, scratch) - scratch);
    const size_t encoded = atoms_out_put_packet(out, p, to, scratch, len);
    for (uint32_t i = 0; i < p->count; i++)
        p->number[p->slots[i]] = 0;
    p->count = 0;
    return encoded;
}

size_t atoms_put_first_fragment(struct atoms_out *out, struct atoms_fragmenter *fragmenter, mesh_bytes control,
                                mesh_bytes piece, size_t following, uint8_t *to, uint8_t *scratch)
{
    struct atoms_out_walk walk = {0, 0};
    uint8_t *end = atoms_out_put_terms(out, &fragmenter->picks, &walk, control, 0, scratch);
    end = atoms_out_put_terms(out, &fragmenter->picks, &fragmenter->walk, piece, following, end);
    return atoms_out_put_packet(out, &fragmenter->picks, to, scratch, (size_t)(end - scratch));
}

void atoms_put_next_fragment(struct atoms_fragmenter *fragmenter, mesh_bytes piece, size_t following, uint8_t *to,
                             mesh_bytes *encoded)
{
    *encoded = piece;
    if (fragmenter->walk.raw >= piece.len) {
        fragmenter->walk.raw -= piece.len;
        return;
    }
    *encoded = (mesh_bytes){
        to, (size_t)(atoms_out_put_terms(NULL, &fragmenter->picks, &fragmenter->walk, piece, following, to) - to)};
}
