/* Term-to-JSON encoder for the exact mapping, which convert.h defines.
 *
 * A term can have several encodings, but the decoder produces only one. So each scalar and each container's header is
 * encoded again, and compared with the original. A subterm that differs is written as $term if that parses to the same
 * bytes, and otherwise as $etf. Only that subterm becomes unreadable for people. */
#include <math.h>
#include <string.h>

#include "base/json/convert.h"

enum {
    /* Deeper containers are written as $etf. jq parses only 256 levels, and one level of a term takes up to four. The
     * limit also bounds the cost of finding each subterm's end. */
    CONVERT_EXACT_DEPTH = 48,
    CONVERT_EXACT_TERM_BYTES = 4096, /* larger subterms are not tried as $term */
};

#define CONVERT_EXACT_INT_MAX (INT64_C(1) << 53) /* a double holds every integer up to this */

struct convert_exact {
    mesh_buf *out;
    mesh_buf again; /* the current term, re-encoded as the decoder would, for comparison with the original */
    mesh_buf text;
    int max_depth;
    size_t values; /* the number of JSON values written so far in the current attempt to encode the term */
};

static mesh_buf *convert_exact_again(struct convert_exact *w)
{
    mesh_buf_clear(&w->again);
    return &w->again;
}

/* Whether the term begins with the bytes in w->again, its re-encoding. rc is the result of that re-encoding. */
static bool convert_exact_agrees(const struct convert_exact *w, int rc, mesh_term term)
{
    return rc == MESH_OK && w->again.len <= term.len && memcmp(w->again.data, term.data, w->again.len) == 0;
}

/* Prints the term to w->text in Elixir syntax, and returns whether that text parses back to the same bytes. */
static bool convert_exact_inspects(struct convert_exact *w, mesh_term term)
{
    return term.len <= CONVERT_EXACT_TERM_BYTES && mesh_inspect(term, &w->text) == MESH_OK &&
           convert_exact_agrees(w, mesh_parse((const char *)w->text.data, w->text.len, &w->again, NULL), term);
}

static int convert_exact_etf(struct convert_exact *w, mesh_term term)
{
    return convert_put_base64(w->out, "$etf", (mesh_bytes){term.data, term.len});
}

static int convert_exact_other(struct convert_exact *w, mesh_term term)
{
    if (!convert_exact_inspects(w, term))
        return convert_exact_etf(w, term);
    return convert_put_inspected(w->out, mesh_buf_bytes(&w->text));
}

static int convert_exact_integer(struct convert_exact *w, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    int64_t n;
    if (mesh_read_int(&r, &n) != MESH_OK || n > CONVERT_EXACT_INT_MAX || n < -CONVERT_EXACT_INT_MAX ||
        !convert_exact_agrees(w, mesh_put_int(convert_exact_again(w), n), term))
        return convert_exact_other(w, term);
    return convert_write(term, w->out);
}

/* Writes a float. One without a fraction becomes $term, because other JSON tools would turn it into an integer. */
static int convert_exact_float(struct convert_exact *w, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    double x;
    if (mesh_read_float(&r, &x) != MESH_OK || !(fabs(x - trunc(x)) > 0) || !convert_exact_inspects(w, term))
        return convert_exact_other(w, term);
    return mesh_buf_append(w->out, w->text.data, w->text.len);
}

/* Reads an atom's name. Returns false if the term is no atom, or if re-encoding the name gives different bytes. */
static bool convert_exact_read_atom(struct convert_exact *w, mesh_term term, mesh_bytes *name)
{
    mesh_reader r = mesh_reader_of(term);
    return mesh_read_atom(&r, name) == MESH_OK &&
           convert_exact_agrees(w, mesh_put_atom(convert_exact_again(w), *name), term);
}

static int convert_exact_atom(struct convert_exact *w, mesh_term term)
{
    mesh_bytes name;
    if (!convert_exact_read_atom(w, term, &name) || convert_starts(name, ':'))
        return convert_exact_other(w, term);
    return convert_write(term, w->out);
}

/* Whether bytes have no control characters but tabs and line ends. */
static bool convert_exact_is_text(mesh_bytes bytes)
{
    const uint8_t *at = bytes.data;
    for (size_t i = 0; i < bytes.len; i++)
        if ((at[i] < ' ' && at[i] != '\t' && at[i] != '\n' && at[i] != '\r') || at[i] == 0x7f)
            return false;
    return true;
}

/* Writes a binary. The tag check excludes bitstrings, which can be read as binaries but are encoded differently. */
static int convert_exact_binary(struct convert_exact *w, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_bytes bytes;
    if (mesh_read_binary(&r, &bytes) != MESH_OK || mesh_put_binary(convert_exact_again(w), mesh_str("")) != MESH_OK ||
        term.data[0] != w->again.data[0])
        return convert_exact_other(w, term);
    return convert_exact_is_text(bytes) ? convert_write(term, w->out) : convert_put_base64(w->out, "$base64", bytes);
}

static int convert_exact_value(struct convert_exact *w, mesh_term term, int depth);

/* Appends the next count terms as an array. */
static int convert_exact_array(struct convert_exact *w, mesh_reader *r, uint32_t count, int depth)
{
    int rc = convert_put_raw(w->out, "[");
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++) {
        mesh_term element;
        rc = convert_put_raw(w->out, i > 0 ? "," : "");
        rc = rc ? rc : mesh_read_term(r, &element);
        rc = rc ? rc : convert_exact_value(w, element, depth + 1);
    }
    return rc ? rc : convert_put_raw(w->out, "]");
}

static int convert_exact_tuple(struct convert_exact *w, mesh_term term, int depth)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t arity;
    if (mesh_read_tuple(&r, &arity) != MESH_OK ||
        !convert_exact_agrees(w, mesh_put_tuple(convert_exact_again(w), arity), term))
        return convert_exact_other(w, term);
    int rc = convert_put_raw(w->out, "{\"$tuple\":");
    rc = rc ? rc : convert_exact_array(w, &r, arity, depth);
    return rc ? rc : convert_put_raw(w->out, "}");
}

static int convert_exact_list(struct convert_exact *w, mesh_term term, int depth)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t count = 0;
    bool plain =
        mesh_read_list(&r, &count) == MESH_OK &&
        convert_exact_agrees(
            w, (count > 0 ? mesh_put_list(convert_exact_again(w), count) : mesh_put_empty(convert_exact_again(w))),
            term);
    mesh_reader tail = r;
    for (uint32_t i = 0; i < count && plain; i++)
        plain = mesh_read_skip(&tail) == MESH_OK;
    plain = plain && tail.end - tail.at == 1 && mesh_read_empty(&tail) == MESH_OK;
    return plain ? convert_exact_array(w, &r, count, depth) : convert_exact_other(w, term);
}

/* Whether a map can be written as a JSON object: the keys of its next `pairs` pairs are all suitable atoms. */
static bool convert_exact_is_object(struct convert_exact *w, mesh_reader r, uint32_t pairs)
{
    bool ok = true;
    for (uint32_t i = 0; i < pairs && ok; i++) {
        mesh_term key;
        mesh_bytes name;
        ok = mesh_read_term(&r, &key) == MESH_OK && convert_exact_read_atom(w, key, &name) &&
             convert_exact_is_text(name) && mesh_read_skip(&r) == MESH_OK;
    }
    return ok;
}

static int convert_exact_member(struct convert_exact *w, mesh_reader *r, int depth)
{
    mesh_bytes name;
    mesh_term value;
    int rc = mesh_read_atom(r, &name);
    rc = rc ? rc : convert_put_prefixed(w->out, convert_starts(name, '$') ? "$" : "", name);
    rc = rc ? rc : convert_put_raw(w->out, ":");
    rc = rc ? rc : mesh_read_term(r, &value);
    return rc ? rc : convert_exact_value(w, value, depth + 1);
}

static int convert_exact_map(struct convert_exact *w, mesh_term term, int depth)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t pairs;
    if (mesh_read_map(&r, &pairs) != MESH_OK)
        return convert_exact_other(w, term);
    const bool is_object = convert_exact_is_object(w, r, pairs);
    int rc = convert_put_raw(w->out, is_object ? "{" : "{\"$map\":[");
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        rc = convert_put_raw(w->out, i > 0 ? "," : "");
        rc = rc ? rc : is_object ? convert_exact_member(w, &r, depth) : convert_exact_array(w, &r, 2, depth);
    }
    return rc ? rc : convert_put_raw(w->out, is_object ? "}" : "]}");
}

static int convert_exact_value(struct convert_exact *w, mesh_term term, int depth)
{
    const mesh_reader r = mesh_reader_of(term);
    const bool too_deep = depth >= w->max_depth;
    if (++w->values > CONVERT_EXACT_MAX_ELEMENTS)
        return MESH_ETOOBIG; /* stops early, since the decoder would reject this many values */
    switch (mesh_read_type(&r)) {
    case MESH_TYPE_INT:
        return convert_exact_integer(w, term);
    case MESH_TYPE_FLOAT:
        return convert_exact_float(w, term);
    case MESH_TYPE_ATOM:
        return convert_exact_atom(w, term);
    case MESH_TYPE_BINARY:
        return convert_exact_binary(w, term);
    case MESH_TYPE_TUPLE:
        return too_deep ? convert_exact_etf(w, term) : convert_exact_tuple(w, term, depth);
    case MESH_TYPE_LIST:
    case MESH_TYPE_EMPTY:
        return too_deep ? convert_exact_etf(w, term) : convert_exact_list(w, term, depth);
    case MESH_TYPE_MAP:
        return too_deep ? convert_exact_etf(w, term) : convert_exact_map(w, term, depth);
    default:
        return convert_exact_other(w, term);
    }
}

int convert_write_exact(mesh_term term, mesh_buf *out)
{
    static const int depths[] = {CONVERT_EXACT_DEPTH, 1};
    struct convert_exact w = {.out = out};
    const size_t begin = out->len;
    int rc = MESH_ETOOBIG;
    mesh_buf_init(&w.again);
    mesh_buf_init(&w.text);
    for (size_t i = 0; i < sizeof depths / sizeof *depths && rc == MESH_ETOOBIG; i++) {
        out->len = begin;
        w.max_depth = depths[i];
        w.values = 0;
        rc = convert_exact_value(&w, term, 0);
        if (rc == MESH_OK && !convert_fits_exact((mesh_bytes){out->data + begin, out->len - begin}))
            rc = MESH_ETOOBIG;
    }
    mesh_buf_fini(&w.text);
    mesh_buf_fini(&w.again);
    return rc;
}
