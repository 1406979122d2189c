/* Pattern compiler for mesh_build and mesh_match, with a cache at each call site.
 *
 * A site's cache goes from EMPTY through FILLING to READY or TOO_LONG. A malformed pattern returns it to EMPTY, so
 * every call reports the error. A thread that finds the site FILLING compiles a private copy instead of waiting. */
#include "base/term/pattern.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/term/head.h"
#include "base/term/local_buf.h"
#include "base/util/threads/simulation.h"

_Static_assert(sizeof(struct mesh_pattern) == 360 && offsetof(struct mesh_pattern, code) == 148, "the ABI has changed");

int pattern_reject(size_t *column, uint32_t at)
{
    if (column)
        *column = at;
    return MESH_EINVAL;
}

static _Atomic(pattern_error_fn) pattern_callback;
static _Atomic uintptr_t pattern_reported[PATTERN_ERRORS_MAX]; /* call sites already reported */

void pattern_set_error_callback(pattern_error_fn fn)
{
    atomic_store_explicit(&pattern_callback, fn, memory_order_release);
}

void pattern_report_error(const struct mesh_pattern *site, const char *literal, size_t column)
{
    /* A call is identified by its site and its literal together. Neither suffices: compilers merge equal literals, and
     * after inlining one site can see several literals. */
    const uintptr_t key = (uintptr_t)site + (uintptr_t)literal;
    /* Acquire: pairs with the release in pattern_set_error_callback. */
    const pattern_error_fn callback = atomic_load_explicit(&pattern_callback, memory_order_acquire);
    const struct simulation *test = simulation_here();
    if (callback != NULL && test != NULL && test->is_strict) { /* a strict test also gets repeated reports */
        callback(literal, column);
        return;
    }
    for (uint32_t i = 0; callback != NULL && i < PATTERN_ERRORS_MAX; i++) {
        uintptr_t none = 0;
        if (atomic_compare_exchange_strong_explicit(&pattern_reported[i], &none, key, memory_order_relaxed,
                                                    memory_order_relaxed)) {
            callback(literal, column);
            return;
        }
        if (none == key)
            return;
    }
}

int pattern_reject_argument(const struct mesh_pattern *p, size_t *column, uint32_t hole)
{
    if (p->state == PATTERN_READY)
        pattern_report_error(p, p->text, p->hole[hole].column);
    return pattern_reject(column, p->hole[hole].column);
}

/* Compiles text into code, and describes its placeholders ("holes") in *p. */
static int pattern_compile(struct mesh_pattern *p, mesh_buf *code, const char *text, size_t *column)
{
    struct holes holes = {.count = 0};
    size_t fault = 1;
    int error = parse_text(text, strlen(text), PATTERN_MAX_DEPTH, &holes, code, &fault);
    if (!error)
        error = mesh_buf_reserve(code, 16);
    if (error == MESH_EINVAL)
        return pattern_reject(column, (uint32_t)fault);
    if (error)
        return error;
    p->text = text;
    p->count = (uint8_t)holes.count;
    p->flags = (uint8_t)((holes.any_column ? PATTERN_HAS_ANY : 0) | (holes.in_key ? PATTERN_HAS_KEY_HOLE : 0));
    if (strchr(text, '|') != NULL)
        p->flags |= PATTERN_HAS_TAIL;
    p->flag_column = holes.in_key ? holes.in_key : holes.any_column;
    for (uint32_t i = 0; i < holes.count; i++) {
        p->hole[i].at = holes.at[i];
        p->hole[i].column = holes.column[i];
        if (code->data[holes.at[i]] == HOLE_STRUCT)
            p->flags |= PATTERN_HAS_STRUCT;
    }
    return MESH_OK;
}

/* Returns a mask with one bit for each byte of the compiled pattern before `at`, up to MESH_SHORT_BYTES_ bytes. */
static uint32_t pattern_bits_before(const struct mesh_pattern *site, const uint8_t *at)
{
    return at - site->code < MESH_SHORT_BYTES_ ? (UINT32_C(1) << (at - site->code)) - 1 : UINT32_MAX;
}

/* Finds the bytes of a pattern that let mesh_match reject a term early: if the term first differs at such a byte, it
 * cannot match. Sets their bits in site->decisive and site->tags, for the subterm at *at, and advances *at. A map's
 * size and keys, and numbers with several encodings, never qualify. Returns false to stop at a placeholder or list. */
static bool pattern_mark(struct mesh_pattern *site, const uint8_t **at)
{
    const uint8_t *end = site->code + site->len;
    struct head h;
    if (head_read(*at, end, &h) != MESH_OK)
        return false;
    const bool is_plain = h.tag == TAG_SMALL_ATOM_UTF8 || h.tag == TAG_SMALL_TUPLE || h.tag == TAG_BINARY;
    if (is_plain || h.tag == TAG_MAP || h.tag == TAG_LIST || h.tag == TAG_NIL)
        site->tags |= (uint16_t)(pattern_bits_before(site, *at + 1) & ~pattern_bits_before(site, *at));
    if (is_plain || h.tag == TAG_SMALL_INTEGER || h.tag == TAG_INTEGER)
        site->decisive |= pattern_bits_before(site, h.next) & ~pattern_bits_before(site, *at + 1);
    *at = h.next;
    bool goes_on = h.tag != TAG_LIST;
    for (uint64_t i = 0; goes_on && i < head_children(&h); i++)
        goes_on = h.tag == TAG_MAP && i % 2 == 0 ? head_skip(at, end) == MESH_OK : pattern_mark(site, at);
    return goes_on;
}

/* Fills the fields of a call site's cache that the fast paths read. Returns the signature (the expected argument
 * types), which the caller stores last, because it enables the inline fast path. */
static uint32_t pattern_prepare(struct mesh_pattern *site)
{
    mesh_arg targets[MESH_PATTERN_MAX_HOLES] = {0};
    const uint8_t *at = site->code;
    const uint32_t first = (uint32_t)site->len - site->count;
    bool is_valid = site->count <= MESH_SHORT_ARGS_ && !(site->flags & PATTERN_HAS_KEY_HOLE);
    bool is_flat = site->flags == 0;
    for (uint32_t i = 0; i < site->count; i++) {
        const uint8_t hole = site->code[site->hole[i].at];
        targets[i] = (mesh_arg){.type = pattern_target_of(hole), .as.to = site};
        is_valid = is_valid && targets[i].type != MESH_ARG_NONE;
        is_flat = is_flat && site->hole[i].at == first + i;
    }
    site->holes_at = is_flat ? (uint16_t)first : UINT16_MAX;
    site->compared = site->code[0] == TAG_MAP ? ~((uint64_t)UINT8_MAX << 32) : UINT64_MAX;
    pattern_mark(site, &at);
    return is_valid ? mesh_signature_(targets, site->count) : 0;
}

/* Tries to take the right to fill a call site's empty cache. Returns true if this thread got it. */
static bool pattern_claim(struct mesh_pattern *site)
{
    uint32_t empty = PATTERN_EMPTY;
    /* Relaxed: the thread that succeeds reads nothing that another thread wrote. */
    return site && __atomic_compare_exchange_n(&site->state, &empty, PATTERN_FILLING, false, __ATOMIC_RELAXED,
                                               __ATOMIC_RELAXED);
}

static void pattern_publish(struct mesh_pattern *site, uint32_t state)
{
    /* Release: pairs with the acquire in pattern_is_ready. */
    __atomic_store_n(&site->state, state, __ATOMIC_RELEASE);
}

int pattern_open(struct program *program, struct mesh_pattern *site, const char *text, size_t *column)
{
    mesh_buf_init(&program->long_code);
    if (pattern_is_ready(site, text)) {
        program->pattern = site;
        program->code = site->code;
        program->len = site->len;
        return MESH_OK;
    }
    bool claimed = pattern_claim(site);
    struct mesh_pattern *p = claimed ? site : &program->local;
    program->local.state = PATTERN_EMPTY;
    int error = pattern_compile(p, &program->long_code, text, column);
    program->pattern = p;
    program->code = program->long_code.data;
    program->len = program->long_code.len;
    if (!claimed)
        return error;
    if (error) {
        pattern_publish(site, PATTERN_EMPTY);
    } else if (program->len > sizeof site->code) {
        program->local = *site;
        program->pattern = &program->local;
        pattern_publish(site, PATTERN_TOO_LONG);
    } else {
        memcpy(site->code, program->code, program->len);
        site->len = (uint16_t)program->len;
        const uint32_t signature = pattern_prepare(site);
        pattern_publish(site, PATTERN_READY);
        __atomic_store_n(&site->signature, signature, __ATOMIC_RELEASE); /* mesh_match_short_ acquires it */
    }
    return error;
}

void pattern_close(struct program *program)
{
    mesh_buf_fini(&program->long_code);
}

/* The encoded term that one mesh_constant("...") call site returns. It is never freed. */
struct pattern_constant {
    const struct pattern_constant *older;
    size_t len;
    uint8_t bytes[];
};

/* The list of all constants. The release of a push pairs with the acquire in pattern_is_constant. */
static _Atomic(const struct pattern_constant *) pattern_constants;

static struct pattern_constant *pattern_parse_constant(const char *literal)
{
    size_t column = 1;
    LOCAL_BUF(buf);
    const int error = mesh_parse(literal, strlen(literal), &buf, &column);
    if (error == MESH_EINVAL)
        pattern_report_error(NULL, literal, column);
    struct pattern_constant *constant = error == MESH_OK ? malloc(sizeof *constant + buf.len) : NULL;
    if (constant == NULL)
        return NULL;
    constant->len = buf.len;
    memcpy(constant->bytes, buf.data, buf.len);
    constant->older = atomic_load_explicit(&pattern_constants, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&pattern_constants, &constant->older, constant, memory_order_release,
                                                  memory_order_relaxed))
        ;
    return constant;
}

/* If several threads reach a new call site at once, each parses the term, and the cache keeps the last result. */
mesh_term mesh_constant_at(void **cache, const char *literal)
{
    static const uint8_t malformed[] = {0};
    /* Acquire: pairs with the release below, and makes the bytes visible. */
    struct pattern_constant *constant = __atomic_load_n(cache, __ATOMIC_ACQUIRE);
    if (constant == NULL) {
        if ((constant = pattern_parse_constant(literal)) == NULL)
            return (mesh_term){malformed, sizeof malformed, NULL};
        __atomic_store_n(cache, constant, __ATOMIC_RELEASE);
    }
    return (mesh_term){constant->bytes, constant->len, MESH_TERM_SOUND};
}

bool pattern_is_constant(const void *address)
{
    const struct pattern_constant *constant = atomic_load_explicit(&pattern_constants, memory_order_acquire);
    while (constant != NULL && (uintptr_t)address - (uintptr_t)constant->bytes >= constant->len)
        constant = constant->older;
    return constant != NULL;
}
