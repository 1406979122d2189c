/* Decoder of the Erlang distribution atom cache. Cached atoms are stored encoded, so expanding one is a plain copy. */
#include "net/distribution/codec/atoms_in.h"

#include <stdlib.h>

#include "base/term/head.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "net/distribution/codec/token.h"

struct atoms_in_entry {
    uint32_t refs;
    uint32_t len; /* the size of the encoded atom; `bytes` is padded to at least TOKEN_SLACK_BYTES */
    uint8_t bytes[];
};

struct atoms_in {
    struct atoms_in_entry *slots[ATOMS_SLOTS]; /* the cached atoms; NULL where the peer has never defined one */
};

enum { ATOMS_IN_FLAG_NEW = 8, FLAG_SEGMENT = 7, FLAG_LONG = 1, SHORT_TEXT_BYTES = 255 };

static struct atoms_in_entry *atoms_in_atom_create(mesh_bytes text)
{
    const size_t head = text.len > SHORT_TEXT_BYTES ? 3 : 2;
    const size_t len = head + text.len;
    struct atoms_in_entry *atom = calloc(1, sizeof *atom + (len < TOKEN_SLACK_BYTES ? TOKEN_SLACK_BYTES : len));
    if (atom == NULL)
        return NULL;
    atom->refs = 1;
    atom->len = (uint32_t)len;
    if (head == 3) {
        atom->bytes[0] = TAG_ATOM_UTF8;
        store_be16(atom->bytes + 1, (uint16_t)text.len);
    } else {
        atom->bytes[0] = TAG_SMALL_ATOM_UTF8;
        atom->bytes[1] = (uint8_t)text.len;
    }
    bytes_put(atom->bytes + head, text.data, text.len);
    return atom;
}

static void atoms_in_atom_release(struct atoms_in_entry *atom)
{
    if (atom != NULL && --atom->refs == 0)
        free(atom);
}

struct atoms_in *atoms_in_create(void)
{
    return calloc(1, sizeof(struct atoms_in));
}

void atoms_in_destroy(struct atoms_in *in)
{
    if (in == NULL)
        return;
    for (uint32_t i = 0; i < ATOMS_SLOTS; i++)
        atoms_in_atom_release(in->slots[i]);
    free(in);
}

void atoms_refs_free(struct atoms_refs *refs)
{
    if (refs == NULL)
        return;
    for (uint32_t i = 0; i < refs->count; i++)
        atoms_in_atom_release(refs->list[i]);
    free(refs);
}

/* Reads the text of a new atom into its cache slot. */
static enum refusal atoms_in_define(struct atoms_in_entry **slot, struct cursor *c, bool is_long)
{
    const size_t len = is_long ? cursor_u16(c) : cursor_u8(c);
    const mesh_bytes text = cursor_bytes(c, len);
    if (c->failed)
        return REFUSAL_MALFORMED;
    if (!head_is_atom_name(text))
        return REFUSAL_ATOM_TEXT;
    struct atoms_in_entry *atom = atoms_in_atom_create(text);
    if (atom == NULL)
        return REFUSAL_MEMORY;
    atoms_in_atom_release(*slot);
    *slot = atom;
    return REFUSAL_NONE;
}

static enum refusal atoms_in_read_reference(struct atoms_in *in, struct cursor *c, uint8_t flags, bool is_long,
                                            struct atoms_refs *refs)
{
    struct atoms_in_entry **slot = &in->slots[(size_t)(flags & FLAG_SEGMENT) << 8 | cursor_u8(c)];
    enum refusal why = c->failed ? REFUSAL_MALFORMED : REFUSAL_NONE;
    if (why == REFUSAL_NONE && flags & ATOMS_IN_FLAG_NEW)
        why = atoms_in_define(slot, c, is_long);
    if (why == REFUSAL_NONE && *slot == NULL)
        why = REFUSAL_ATOM_UNKNOWN;
    if (why != REFUSAL_NONE)
        return why;
    (*slot)->refs++;
    refs->list[refs->count++] = *slot;
    refs->bytes += (*slot)->len;
    return REFUSAL_NONE;
}

enum refusal atoms_read(struct atoms_in *in, struct cursor *c, uint8_t count, struct atoms_refs **out)
{
    const uint8_t *flags = cursor_take(c, (size_t)count / 2 + 1);
    if (flags == NULL)
        return REFUSAL_MALFORMED;
    const bool is_long = flags[count / 2] >> 4 * (count % 2) & FLAG_LONG;
    struct atoms_refs *refs = malloc(sizeof *refs + count * sizeof *refs->list);
    if (refs == NULL)
        return REFUSAL_MEMORY;
    refs->count = 0;
    refs->bytes = 0;
    enum refusal why = REFUSAL_NONE;
    for (unsigned i = 0; i < count && why == REFUSAL_NONE; i++)
        why = atoms_in_read_reference(in, c, (flags[i / 2] >> 4 * (i % 2)) & 0xF, is_long, refs);
    if (why != REFUSAL_NONE) {
        atoms_refs_free(refs);
        return why;
    }
    *out = refs;
    return REFUSAL_NONE;
}

/* An encoded fun contains its own size, which must be updated when its atoms are expanded. */
struct atoms_in_fun {
    const uint8_t *end; /* where the fun ends in the input */
    size_t size_at;     /* the offset of the fun's size field in the output */
};

struct atoms_in_expansion {
    const struct atoms_refs *refs;
    const uint8_t *at, *end;
    const uint8_t *from; /* the start of the input that is scanned but not yet copied; it ends at `at` */
    size_t max;
    struct block *block;
    size_t len;                /* the bytes of output so far */
    struct atoms_in_fun *funs; /* the funs that enclose `at`, innermost last */
    size_t fun_count, fun_cap;
};

/* Reserves n bytes of output, plus TOKEN_SLACK_BYTES. */
static enum refusal atoms_in_reserve(struct atoms_in_expansion *x, size_t n)
{
    if (n > x->max - x->len)
        return REFUSAL_TOO_BIG;
    const size_t needed = x->len + n + TOKEN_SLACK_BYTES;
    if (needed <= x->block->len)
        return REFUSAL_NONE;
    size_t len = 2 * needed;
    if (len > x->max + TOKEN_SLACK_BYTES)
        len = x->max + TOKEN_SLACK_BYTES;
    struct block *grown = block_resize(x->block, len);
    if (grown == NULL)
        return REFUSAL_MEMORY;
    x->block = grown;
    return REFUSAL_NONE;
}

/* Copies the input scanned so far, and reserves n more bytes. */
static enum refusal atoms_in_copy_pending(struct atoms_in_expansion *x, size_t n)
{
    const size_t pending = (size_t)(x->at - x->from);
    enum refusal why = atoms_in_reserve(x, pending + n);
    if (why != REFUSAL_NONE)
        return why;
    token_copy(x->block->bytes + x->len, x->from, pending, (size_t)(x->end - x->from));
    x->len += pending;
    x->from = x->at;
    return REFUSAL_NONE;
}

/* Expands the cache reference (tag 82 and an index) at x->at. */
static enum refusal atoms_in_put_atom(struct atoms_in_expansion *x)
{
    if (x->end - x->at < 2)
        return REFUSAL_TERM;
    if (x->at[1] >= x->refs->count)
        return REFUSAL_ATOM_UNKNOWN;
    const struct atoms_in_entry *atom = x->refs->list[x->at[1]];
    enum refusal why = atoms_in_copy_pending(x, atom->len);
    if (why != REFUSAL_NONE)
        return why;
    token_copy(x->block->bytes + x->len, atom->bytes, atom->len, TOKEN_SLACK_BYTES);
    x->len += atom->len;
    x->at += 2;
    x->from = x->at;
    return REFUSAL_NONE;
}

/* Advances over the node atom of a pid, port or reference, and the `tail` bytes after it. */
static enum refusal atoms_in_scan_node(struct atoms_in_expansion *x, size_t tail)
{
    struct token atom;
    if (x->at < x->end && *x->at == TAG_CACHED_ATOM) {
        enum refusal why = atoms_in_put_atom(x);
        if (why != REFUSAL_NONE)
            return why;
    } else {
        if (!token_read(x->at, (size_t)(x->end - x->at), &atom) || !token_is_atom(*x->at))
            return REFUSAL_TERM;
        x->at += atom.len;
    }
    if ((size_t)(x->end - x->at) < tail)
        return REFUSAL_TERM;
    x->at += tail;
    return REFUSAL_NONE;
}

/* Records the fun whose tag is at x->at, to update its size later. At least TOKEN_FUN_BYTES must be available. */
static enum refusal atoms_in_begin_fun(struct atoms_in_expansion *x)
{
    const uint8_t *limit = x->fun_count > 0 ? x->funs[x->fun_count - 1].end : x->end;
    const uint32_t size = load_be32(x->at + 1);
    if (size < TOKEN_FUN_BYTES - 1 || size > (size_t)(limit - x->at - 1))
        return REFUSAL_TERM;
    if (x->fun_count == x->fun_cap && !ARRAY_GROW(x->funs, x->fun_cap, 4))
        return REFUSAL_MEMORY;
    enum refusal why = atoms_in_copy_pending(x, 0);
    x->funs[x->fun_count++] = (struct atoms_in_fun){x->at + 1 + size, x->len + 1};
    return why;
}

/* Updates the size of each fun that ends at x->at. */
static enum refusal atoms_in_close_funs(struct atoms_in_expansion *x)
{
    while (x->fun_count > 0 && x->at >= x->funs[x->fun_count - 1].end) {
        const struct atoms_in_fun *fun = &x->funs[--x->fun_count];
        enum refusal why = x->at > fun->end ? REFUSAL_TERM : atoms_in_copy_pending(x, 0);
        if (why != REFUSAL_NONE)
            return why;
        store_be32(x->block->bytes + fun->size_at, (uint32_t)(x->len - fun->size_at));
    }
    return REFUSAL_NONE;
}

static enum refusal atoms_in_scan_token(struct atoms_in_expansion *x)
{
    struct token token;
    enum refusal why = REFUSAL_NONE;
    if (!token_read(x->at, (size_t)(x->end - x->at), &token))
        return REFUSAL_TERM;
    if (*x->at == TAG_NEW_FUN)
        why = atoms_in_begin_fun(x);
    x->at += token.len;
    return why == REFUSAL_NONE && token.tail > 0 ? atoms_in_scan_node(x, token.tail) : why;
}

static enum refusal atoms_in_expand(struct atoms_in_expansion *x)
{
    enum refusal why = REFUSAL_NONE;
    while (x->at < x->end && why == REFUSAL_NONE) {
        why = *x->at == TAG_CACHED_ATOM ? atoms_in_put_atom(x) : atoms_in_scan_token(x);
        if (x->fun_count > 0 && why == REFUSAL_NONE)
            why = atoms_in_close_funs(x);
    }
    return why == REFUSAL_NONE ? atoms_in_copy_pending(x, 0) : why;
}

/* Initializes x, with an output block of the estimated size. */
static bool atoms_in_begin(struct atoms_in_expansion *x, const struct atoms_refs *refs, mesh_bytes terms, size_t max)
{
    const uint8_t *data = terms.data;
    const size_t guess = terms.len + terms.len / 2 + 2 * refs->bytes + TOKEN_SLACK_BYTES;
    const size_t room = guess < max + TOKEN_SLACK_BYTES ? guess : max + TOKEN_SLACK_BYTES;
    *x = (struct atoms_in_expansion){.refs = refs, .at = data, .end = data + terms.len, .from = data, .max = max};
    x->block = block_create(room);
    return x->block != NULL;
}

enum refusal atoms_expand(const struct atoms_refs *refs, mesh_bytes terms, size_t max, struct block **out)
{
    struct atoms_in_expansion x;
    if (!atoms_in_begin(&x, refs, terms, max))
        return REFUSAL_MEMORY;
    enum refusal why = atoms_in_expand(&x);
    free(x.funs);
    if (why != REFUSAL_NONE) {
        block_release(x.block);
        return why;
    }
    *out = block_shorten(x.block, x.len);
    return REFUSAL_NONE;
}

struct block *atoms_expand_truncated(const struct atoms_refs *refs, mesh_bytes terms)
{
    struct atoms_in_expansion x;
    if (!atoms_in_begin(&x, refs, terms, (ATOMS_TEXT_BYTES + 3) * terms.len))
        return NULL;
    (void)atoms_in_expand(&x); /* an error is expected here, because the terms are cut off */
    (void)atoms_in_copy_pending(&x, 0);
    if (x.fun_count > 0) /* drop an incomplete fun, whose size is unknown */
        x.len = x.funs[0].size_at - 1;
    free(x.funs);
    return block_shorten(x.block, x.len);
}
