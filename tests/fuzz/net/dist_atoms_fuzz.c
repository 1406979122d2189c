/* Fuzz target for the atom cache. The first byte selects the direction:
 * - Even: the input is packets for one cache. Reading them at once and byte by byte must give the same messages and the
 *   same refusal.
 * - Odd: the input is message terms, each with a u16 length. The first is fragmented and interleaved with the others.
 *   The receiver must get the same bytes; invalid terms are only encoded. */
#include <stdlib.h>
#include <string.h>

#include "fuzz/fuzz.h"
#include "net/distribution/codec/atoms_out.h"
#include "net/distribution/codec/frame.h"

#include <mesh/term.h>

struct result {
    uint64_t hash;
    unsigned messages;
    enum refusal why;
};

/* Adds bytes to an FNV-1a hash, by which two streams of messages are compared. */
static uint64_t add(uint64_t hash, mesh_bytes bytes)
{
    const uint8_t *p = bytes.data;
    for (size_t i = 0; i < bytes.len; i++)
        hash = (hash ^ p[i]) * UINT64_C(0x100000001B3);
    return (hash ^ bytes.len) * UINT64_C(0x100000001B3);
}

static void check(bool holds)
{
    if (!holds)
        abort();
}

static struct result read_all(const uint8_t *data, size_t size, size_t portion)
{
    const struct frame_limits limits = {
        .max_message = (size_t)3 * FRAME_PIECE_BYTES, .unfinished = 3, .unfinished_bytes = 4096};
    struct result r = {0, 0, REFUSAL_NONE};
    struct frame_reader reader;
    frame_reader_init(&reader, &limits);
    check(frame_reader_enable_atoms(&reader));
    for (size_t at = 0; at < size && !r.why; at += portion) {
        mesh_bytes in = {data + at, size - at < portion ? size - at : portion};
        struct frame f;
        enum frame_event event;
        while ((event = frame_read(&reader, &in, &f, &r.why)) != FRAME_MORE && event != FRAME_REFUSED) {
            if (event != FRAME_MESSAGE)
                continue;
            check(f.body.len > 0 && f.body.len <= limits.max_message);
            check(f.block == NULL || f.body.data == f.block->bytes || f.block->len > f.body.len);
            r.messages++;
            r.hash = add(r.hash, f.body);
        }
        check(reader.unfinished_bytes <= limits.unfinished_bytes);
    }
    frame_reader_fini(&reader);
    return r;
}

/* Returns whether the bytes are valid terms, which must arrive unchanged. Funs (tag 112) are excluded, because the
 * validation of terms does not look inside them. */
static bool are_terms(mesh_bytes terms)
{
    return terms.len > 0 && mesh_term_check(terms.data, terms.len, NULL, NULL) == MESH_OK &&
           memchr(terms.data, 112, terms.len) == NULL;
}

/* Checks that `made`, the received bytes after the header, expands to `terms`. Only invalid terms may be refused
 * instead. refs may be NULL. */
static void check_same(const struct atoms_refs *refs, mesh_bytes made, mesh_bytes terms)
{
    struct block *block = NULL;
    const enum refusal why = refs != NULL ? atoms_expand(refs, made, terms.len, &block) : REFUSAL_NONE;
    if (block != NULL)
        made = (mesh_bytes){block->bytes, block->len};
    if (why == REFUSAL_NONE)
        check(made.len == terms.len && (terms.len == 0 || memcmp(made.data, terms.data, terms.len) == 0));
    else
        check(!are_terms(terms));
    if (block != NULL)
        block_release(block);
}

static struct atoms_refs *read_header(struct atoms_in *in, struct cursor *c)
{
    struct atoms_refs *refs = NULL;
    const uint8_t count = cursor_u8(c);
    check(!c->failed && (count == 0 || atoms_read(in, c, count, &refs) == REFUSAL_NONE));
    return refs;
}

struct sending {
    struct atoms_in *in;
    struct atoms_out *out, *unread;
    uint8_t scratch[FRAME_PIECE_BYTES + 16];
    uint8_t made[ATOMS_ENCODED_BYTES(FRAME_PIECE_BYTES)];

    /* The state of the fragmented message. */
    struct atoms_fragmenter *cut;
    mesh_bytes terms;
    size_t at; /* the number of bytes of `terms` that have been sent */
    struct atoms_refs *refs;
    mesh_buf come;
};

static void send_whole(struct sending *s, mesh_bytes terms)
{
    const bool sound = are_terms(terms);
    const size_t len = atoms_put(sound ? s->out : s->unread, terms, s->made, s->scratch);
    check(len <= ATOMS_ENCODED_BYTES(terms.len));
    if (!sound)
        return;
    struct cursor c = cursor_of((mesh_bytes){s->made, len});
    struct atoms_refs *refs = read_header(s->in, &c);
    check_same(refs, cursor_rest(&c), terms);
    atoms_refs_free(refs);
}

/* Returns the next bytes of the fragmented message. */
static mesh_bytes next_piece(struct sending *s, size_t len)
{
    const size_t left = s->terms.len - s->at;
    const mesh_bytes piece = {(const uint8_t *)s->terms.data + s->at, len < left ? len : left};
    s->at += piece.len;
    return piece;
}

static void send_first(struct sending *s, mesh_bytes terms)
{
    if (!are_terms(terms))
        return;
    s->terms = terms;
    const mesh_bytes piece = next_piece(s, 1 + terms.len % 50);
    const size_t len =
        atoms_put_first_fragment(s->out, s->cut, (mesh_bytes){NULL, 0}, piece, terms.len - s->at, s->made, s->scratch);
    struct cursor c = cursor_of((mesh_bytes){s->made, len});
    s->refs = read_header(s->in, &c);
    const mesh_bytes come = cursor_rest(&c);
    check(mesh_buf_append(&s->come, come.data, come.len) == MESH_OK);
}

static void send_next(struct sending *s, size_t len)
{
    mesh_bytes made;
    if (s->at == s->terms.len) /* there is no fragmented message, or it is complete */
        return;
    const mesh_bytes piece = next_piece(s, len);
    atoms_put_next_fragment(s->cut, piece, s->terms.len - s->at, s->made, &made);
    check(made.len <= piece.len && mesh_buf_append(&s->come, made.data, made.len) == MESH_OK);
}

static mesh_bytes next_terms(struct cursor *c)
{
    const size_t len = cursor_u16(c);
    return cursor_bytes(c, len < cursor_left(c) ? len : cursor_left(c));
}

static void send_all(mesh_bytes messages)
{
    static struct sending s;
    struct cursor c = cursor_of(messages);
    s = (struct sending){.in = atoms_in_create(),
                         .out = atoms_out_create(),
                         .unread = atoms_out_create(),
                         .cut = atoms_fragmenter_create()};
    mesh_buf_init(&s.come);
    check(s.in != NULL && s.out != NULL && s.unread != NULL && s.cut != NULL);
    send_first(&s, next_terms(&c));
    while (cursor_left(&c) > 2) {
        const mesh_bytes terms = next_terms(&c);
        send_whole(&s, terms);
        send_next(&s, 1 + terms.len % 50);
    }
    check_same(s.refs, mesh_buf_bytes(&s.come), (mesh_bytes){s.terms.data, s.at});
    atoms_refs_free(s.refs);
    mesh_buf_fini(&s.come);
    atoms_fragmenter_destroy(s.cut);
    atoms_out_destroy(s.unread);
    atoms_out_destroy(s.out);
    atoms_in_destroy(s.in);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    if (data[0] & 1 && size > 3) {
        send_all((mesh_bytes){data + 1, size - 1});
        return 0;
    }
    struct result whole = read_all(data + 1, size - 1, size);
    struct result drip = read_all(data + 1, size - 1, 1);
    check(whole.hash == drip.hash && whole.messages == drip.messages && whole.why == drip.why);
    return 0;
}
