/* Property test: all paths of mesh_match and mesh_build agree with a model, and with each other on malformed terms.
 *
 * The model is a tree. It is printed as a pattern with random holes. A copy, often changed a little, is encoded as the
 * term, in any of the encodings that a peer may choose. */

#include <mesh.h>

#include "support/check.h"
#include "support/random.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
#define PICK(array) (array)[random_below(&seed, COUNT_OF(array))]

enum kind { ATOM, INTEGER, FLOAT, BINARY, TUPLE, LIST, MAP };
enum { CHILDREN_MAX = 5, NODES_MAX = 1024, TERMS_PER_PATTERN = 20, UNTOUCHED = 0x55 };

struct node {
    enum kind kind;
    int64_t number; /* the value of an integer, or twice that of a float */
    size_t name;    /* the text of an atom or binary, as an index into `names` */
    size_t key;     /* the node's key in a map, as an index into `names`: a binary if odd, otherwise an atom */
    size_t count;
    struct node *child[CHILDREN_MAX + 1];
    char hole;       /* in a pattern, the letter of a hole, '_' for a wildcard, or 0 */
    size_t argument; /* the index of a hole's argument */
    bool is_latin1;  /* The atom was last encoded as Latin-1 that is not ASCII. */
    uint64_t digest; /* a hash of the node's last encoding */
};

/* The texts of atoms and binaries. They differ near the start or the end, in each machine word that the fast path
 * compares, and in letters whose codes are also tags of the term format. */
static const char *const names[] = {
    "ping",
    "pong",
    "a",
    "d",
    "",
    "ok",
    "true",
    "false",
    "é",
    "wi",
    "ws",
    "action",
    "increment",
    "decrement",
    "incrementa",
    "get_name_a",
    "get_name_b",
    "a_name_of_twenty_two_a",
    "a_name_of_twenty_two_b",
    "a_name_that_is_longer_than_the_fast_path_a",
    "a_name_that_is_longer_than_the_fast_path_b",
    "a_name_that_fills_most_of_a_buffer_so_that_the_next_argument_moves_its_content_to_the_heap_or_just_fits"};
static const int64_t numbers[] = {0,
                                  1,
                                  2,
                                  100,
                                  119,
                                  127,
                                  128,
                                  255,
                                  256,
                                  -1,
                                  -128,
                                  -129,
                                  32767,
                                  32768,
                                  65536,
                                  INT32_MAX,
                                  INT32_MIN,
                                  INT32_MAX + INT64_C(1),
                                  UINT32_MAX,
                                  UINT32_MAX + INT64_C(1),
                                  1700000000000,
                                  -1700000000000,
                                  INT64_C(1) << 55,
                                  INT64_C(1) << 56,
                                  INT64_MAX,
                                  INT64_MIN};

static uint64_t seed = 1;
static struct node nodes[NODES_MAX];
static size_t node_count;

/* The pattern of this round. */
static struct node *pattern, *holes[MESH_PATTERN_MAX_HOLES];
static size_t hole_count;
static bool has_wildcard;
static char text[32768];

static bool one_in(size_t n)
{
    return random_below(&seed, n) == 0;
}

static uint64_t digest_of(const void *data, size_t len)
{
    uint64_t digest = len;
    for (size_t i = 0; i < len; i++)
        digest = digest * 1099511628211U + ((const uint8_t *)data)[i];
    return digest;
}

/* ---- Trees ---- */

static struct node *node_from(struct node value)
{
    assert_true(node_count < NODES_MAX);
    nodes[node_count] = value;
    return &nodes[node_count++];
}

static struct node *find_key(const struct node *map, size_t key)
{
    for (size_t i = 0; i < map->count; i++)
        if (map->child[i]->key == key)
            return map->child[i];
    return NULL;
}

static void add_child(struct node *parent, struct node *child)
{
    do
        child->key = random_below(&seed, COUNT_OF(names));
    while (find_key(parent, child->key) != NULL);
    parent->child[parent->count++] = child;
}

static struct node *random_scalar(enum kind kind)
{
    const int64_t number = one_in(2) ? PICK(numbers) : (int64_t)random_below(&seed, 3);
    const size_t name = random_below(&seed, COUNT_OF(names));
    return node_from((struct node){.kind = kind, .number = kind == FLOAT ? number % 1000 : number, .name = name});
}

/* Returns a random tree. It favours the shapes of messages: tuples that begin with an atom, and flat maps. */
static struct node *random_tree(int depth)
{
    static const enum kind scalars[] = {ATOM, ATOM, INTEGER, INTEGER, INTEGER, FLOAT, BINARY};
    static const enum kind containers[] = {TUPLE, TUPLE, TUPLE, MAP, MAP, LIST};
    if (depth == 2 || one_in(6) == (depth == 0))
        return random_scalar(PICK(scalars));
    struct node *n = node_from((struct node){.kind = PICK(containers)});
    for (size_t left = random_below(&seed, CHILDREN_MAX + 1); left > 0; left--)
        add_child(n, n->kind == TUPLE && n->count == 0 && !one_in(5) ? random_scalar(ATOM) : random_tree(depth + 1));
    return n;
}

/* Copies a tree, and changes each node with a probability of 1 / rarity, or more often if it is a hole. */
static struct node *near_copy(const struct node *original, size_t rarity)
{
    struct node *n = node_from(*original);
    for (size_t i = 0; i < n->count; i++)
        n->child[i] = near_copy(n->child[i], rarity);
    if (!one_in(n->hole ? 3 : rarity))
        return n;
    if (one_in(4))
        n = random_tree(1);
    else if (n->kind < TUPLE)
        n = random_scalar(n->kind);
    else if (n->count > 0 && one_in(2))
        n->count--;
    else
        add_child(n, random_tree(2));
    n->key = original->key;
    return n;
}

/* ---- Patterns ---- */

#define PRINT(...) (void)snprintf(text + strlen(text), sizeof text - strlen(text), __VA_ARGS__)

static char random_hole(const struct node *n)
{
    if (one_in(12) || (n->kind >= TUPLE && one_in(12)))
        return one_in(3) ? '_' : 't';
    if (n->kind == ATOM && one_in(4))
        return strcmp(names[n->name], "true") == 0 || strcmp(names[n->name], "false") == 0 ? 'o' : 'a';
    if (n->kind == INTEGER && !one_in(4))
        return n->number >= 0 && one_in(3) ? 'u' : 'i';
    if ((n->kind == FLOAT || n->kind == BINARY) && !one_in(3))
        return n->kind == FLOAT ? 'f' : 'b';
    return 0;
}

static void print_pattern(struct node *n)
{
    if (hole_count < MESH_PATTERN_MAX_HOLES)
        n->hole = random_hole(n);
    if (n->hole == '_') {
        has_wildcard = true;
        PRINT("_");
    } else if (n->hole) {
        n->argument = hole_count;
        holes[hole_count++] = n;
        PRINT("~%c", n->hole);
    } else if (n->kind == ATOM || n->kind == BINARY) {
        PRINT("%s\"%s\"", n->kind == ATOM ? ":" : "", names[n->name]);
    } else if (n->kind == INTEGER) {
        PRINT("%lld", (long long)n->number);
    } else if (n->kind == FLOAT) {
        PRINT("%.1f", (double)n->number / 2);
    } else {
        PRINT("%s", n->kind == TUPLE ? "{" : n->kind == LIST ? "[" : "%{");
        for (size_t i = 0; i < n->count; i++) {
            PRINT("%s", i > 0 ? ", " : "");
            if (n->kind == MAP)
                PRINT("%s\"%s\" => ", n->child[i]->key % 2 ? "" : ":", names[n->child[i]->key]);
            print_pattern(n->child[i]);
        }
        PRINT("%s", n->kind == LIST ? "]" : "}");
    }
}

static void next_pattern(void)
{
    node_count = hole_count = 0;
    has_wildcard = false;
    text[0] = '\0';
    pattern = random_tree(0);
    print_pattern(pattern);
}

/* ---- Encodings ---- */

static size_t oddity; /* One choice in this many uses an unusual encoding. With 0, none does. */

static bool is_odd(void)
{
    return oddity > 0 && one_in(oddity);
}

/* Appends a tag, unless it is 0, and a big-endian number. */
static void put(mesh_buf *out, uint8_t tag, uint64_t number, size_t width)
{
    uint8_t bytes[9] = {tag};
    for (size_t i = 0; i < width; i++)
        bytes[width - i] = (uint8_t)(number >> 8 * i);
    assert_int_equal(mesh_buf_append(out, bytes + (tag == 0), width + (tag != 0)), MESH_OK);
}

/* Appends an atom. Returns whether it was encoded as Latin-1 with a character beyond ASCII. */
static bool put_atom(mesh_buf *out, const char *name)
{
    const bool is_latin1 = is_odd(), is_long = is_odd(), is_changed = is_latin1 && strcmp(name, "é") == 0;
    name = is_changed ? "\xe9" : name;
    put(out, is_latin1 ? (is_long ? 100 : 115) : (is_long ? 118 : 119), strlen(name), is_long ? 2 : 1);
    assert_int_equal(mesh_buf_append(out, name, strlen(name)), MESH_OK);
    return is_changed;
}

static void put_binary(mesh_buf *out, const char *name)
{
    const bool as_bits = name[0] != '\0' && is_odd();
    put(out, as_bits ? 77 : 109, strlen(name), 4);
    put(out, 0, 8, as_bits);
    assert_int_equal(mesh_buf_append(out, name, strlen(name)), MESH_OK);
}

static void put_integer(mesh_buf *out, int64_t number)
{
    if (number >= 0 && number <= 255 && !is_odd()) {
        put(out, 97, (uint64_t)number, 1);
    } else if (number == (int32_t)number && !is_odd()) {
        put(out, 98, (uint64_t)number, 4);
    } else {
        uint64_t magnitude = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
        size_t len = is_odd();
        for (uint64_t rest = magnitude; rest != 0; rest >>= 8)
            len++;
        const bool is_large = is_odd();
        put(out, is_large ? 111 : 110, len, is_large ? 4 : 1);
        put(out, 0, number < 0, 1);
        for (; len > 0; len--, magnitude >>= 8)
            put(out, 0, magnitude, 1);
    }
}

static void put_float(mesh_buf *out, double value)
{
    char old[32] = {99};
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    if (is_odd()) {
        (void)snprintf(old + 1, sizeof old - 1, "%.20e", value);
        assert_int_equal(mesh_buf_append(out, old, sizeof old), MESH_OK);
    } else {
        put(out, 70, bits, 8);
    }
}

static void encode(mesh_buf *out, struct node *n);

/* Encodes the elements from `first` on: as a string, or in several segments. */
static void put_list(mesh_buf *out, struct node *n, size_t first)
{
    const size_t left = n->count - first;
    bool is_string = oddity > 0 && one_in(2);
    for (size_t i = first; i < n->count; i++)
        is_string = is_string && n->child[i]->kind == INTEGER && (uint64_t)n->child[i]->number <= 255;
    if (is_string) {
        put(out, 107, left, 2);
        for (size_t i = first; i < n->count; i++) {
            put(out, 0, (uint64_t)n->child[i]->number, 1);
            n->child[i]->digest = digest_of((uint8_t[]){97, (uint8_t)n->child[i]->number}, 2);
        }
    } else if (left == 0) {
        put(out, 106, 0, 0);
    } else {
        const size_t count = is_odd() ? 1 : left;
        put(out, 108, count, 4);
        for (size_t i = first; i < first + count; i++)
            encode(out, n->child[i]);
        put_list(out, n, first + count);
    }
}

static void put_map(mesh_buf *out, struct node *n)
{
    const size_t rotation = is_odd() ? random_below(&seed, CHILDREN_MAX) : 0;
    put(out, 116, n->count, 4);
    for (size_t i = 0; i < n->count; i++) {
        struct node *value = n->child[(i + rotation) % n->count];
        if (value->key % 2)
            put_binary(out, names[value->key]);
        else
            put_atom(out, names[value->key]);
        encode(out, value);
    }
}

static void encode(mesh_buf *out, struct node *n)
{
    const size_t start = out->len;
    if (n->kind == ATOM) {
        n->is_latin1 = put_atom(out, names[n->name]);
    } else if (n->kind == BINARY) {
        put_binary(out, names[n->name]);
    } else if (n->kind == INTEGER) {
        put_integer(out, n->number);
    } else if (n->kind == FLOAT) {
        put_float(out, (double)n->number / 2);
    } else if (n->kind == LIST) {
        put_list(out, n, 0);
    } else if (n->kind == MAP) {
        put_map(out, n);
    } else {
        const bool is_large = is_odd();
        put(out, is_large ? 105 : 104, n->count, is_large ? 4 : 1);
        for (size_t i = 0; i < n->count; i++)
            encode(out, n->child[i]);
    }
    n->digest = digest_of(out->data + start, out->len - start);
}

/* ---- Matching ---- */

/* The result and the output variables of a match. Afterwards, bytes and terms are replaced by a hash of their
 * content. */
struct outcome {
    union slot {
        uint64_t word;
        double real;
        bool flag;
        mesh_bytes bytes;
        mesh_term term;
    } slot[MESH_PATTERN_MAX_HOLES];
    int result;
};

static enum mesh_arg_type types[MESH_PATTERN_MAX_HOLES];

static enum mesh_arg_type random_target(char hole)
{
    if (hole == 'i' || hole == 'u')
        return one_in(2) ? MESH_ARG_TO_INT64 : (enum mesh_arg_type)(MESH_ARG_TO_INT8 + random_below(&seed, 8));
    if (hole == 'a' || hole == 'b')
        return MESH_ARG_TO_BYTES;
    return hole == 'f' ? MESH_ARG_TO_DOUBLE : hole == 'o' ? MESH_ARG_TO_BOOL : MESH_ARG_TO_TERM;
}

static bool expect_integer(char hole, enum mesh_arg_type type, int64_t number, union slot *slot)
{
    static const int64_t least[] = {INT8_MIN, INT16_MIN, INT32_MIN, INT64_MIN, 0, 0, 0, 0};
    static const int64_t most[] = {INT8_MAX,  INT16_MAX,  INT32_MAX,  INT64_MAX,
                                   UINT8_MAX, UINT16_MAX, UINT32_MAX, INT64_MAX};
    const size_t index = (size_t)type - MESH_ARG_TO_INT8;
    memcpy(slot, &number, (size_t)1 << index % 4);
    return number >= least[index] && number <= most[index] && (hole == 'i' || number >= 0);
}

static bool expect_hole(const struct node *p, const struct node *t, union slot *slot)
{
    const char *name = names[t->name];
    switch (p->hole) {
    case 't':
        slot->word = t->digest;
        return true;
    case 'a':
    case 'b':
        slot->word = digest_of(name, strlen(name));
        return p->hole == 'a' ? t->kind == ATOM && !t->is_latin1 : t->kind == BINARY;
    case 'o':
        slot->flag = strcmp(name, "true") == 0;
        return t->kind == ATOM && (slot->flag || strcmp(name, "false") == 0);
    case 'f':
        slot->real = (double)t->number / (t->kind == FLOAT ? 2 : 1);
        return t->kind == FLOAT ||
               (t->kind == INTEGER && t->number >= -(INT64_C(1) << 53) && t->number <= INT64_C(1) << 53);
    default:
        return t->kind == INTEGER && expect_integer(p->hole, types[p->argument], t->number, slot);
    }
}

static bool expect(const struct node *p, const struct node *t, struct outcome *o)
{
    if (p->hole)
        return p->hole == '_' || expect_hole(p, t, &o->slot[p->argument]);
    if (p->kind != t->kind)
        return false;
    if (p->kind < TUPLE)
        return p->kind == ATOM || p->kind == BINARY ? p->name == t->name : p->number == t->number;
    if (p->kind != MAP && p->count != t->count)
        return false;
    for (size_t i = 0; i < p->count; i++) {
        const struct node *child = p->kind == MAP ? find_key(t, p->child[i]->key) : t->child[i];
        if (child == NULL || !expect(p->child[i], child, o))
            return false;
    }
    return true;
}

static struct outcome untouched(int result)
{
    struct outcome o;
    memset(&o, UNTOUCHED, sizeof o);
    o.result = result;
    return o;
}

enum mistake { NO_MISTAKE, WRONG_TYPE, NULL_POINTER, WRONG_COUNT };

/* Matches by the inline path, which optimized builds use. Unoptimized ones call mesh_match_compiled. */
static int match_inline(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *literal,
                        const mesh_arg *args, size_t count)
{
    return mesh_match_here_(site, column, *term, literal, args, count);
}

static struct outcome run(__typeof__(mesh_match_compiled) *match, struct mesh_pattern *site, mesh_term term,
                          const char *literal, enum mistake mistake)
{
    struct outcome o = untouched(0);
    mesh_arg args[MESH_PATTERN_MAX_HOLES] = {0};
    for (size_t i = 0; i < hole_count; i++)
        args[i] = (mesh_arg){.type = types[i], .as.to = &o.slot[i]};
    mesh_arg *victim = &args[hole_count > 0 ? random_below(&seed, hole_count) : 0];
    if (mistake == WRONG_TYPE)
        victim->type = one_in(2)                           ? MESH_ARG_INT
                       : victim->type == MESH_ARG_TO_BYTES ? MESH_ARG_TO_INT64
                                                           : MESH_ARG_TO_BYTES;
    if (mistake == NULL_POINTER)
        victim->as.to = NULL;
    o.result = match(site, NULL, &term, literal, args, hole_count - (mistake == WRONG_COUNT));
    for (size_t i = 0; o.result == MESH_OK && i < hole_count; i++) {
        if (types[i] == MESH_ARG_TO_BYTES || types[i] == MESH_ARG_TO_TERM) {
            const uint64_t digest = digest_of(o.slot[i].bytes.data, o.slot[i].bytes.len);
            memset(&o.slot[i], UNTOUCHED, sizeof o.slot[i]);
            o.slot[i].word = digest;
        }
    }
    return o;
}

static void assert_outcome(const char *path, struct outcome actual, const struct outcome *expected, mesh_term term)
{
    if (actual.result == expected->result &&
        memcmp((const uint8_t *)actual.slot, (const uint8_t *)expected->slot, sizeof actual.slot) == 0)
        return;
    for (size_t i = 0; i < term.len; i++)
        print_error("%d ", term.data[i]);
    fail_msg("%s: %s gives %d or wrong values, not %d", path, text, actual.result, expected->result);
}

/* Truncates a term, extends it, or changes a byte, often to a tag or the marker of a hole. */
static void damage(mesh_buf *b, size_t start)
{
    const size_t at = start + random_below(&seed, b->len - start);
    if (one_in(2))
        b->len = at;
    else if (one_in(5))
        put(b, 0, one_in(2) ? 0 : 106, 1);
    else
        b->data[at] = (uint8_t)(one_in(2) ? 97 + random_below(&seed, 23) : random_below(&seed, one_in(2) ? 13 : 256));
}

/* Matches one random term T on all paths, and compares the outcomes. A pattern {_, P} never takes a fast path, so
 * matching it against {[], T} gives the outcome of the general matcher. */
static int check_term(struct mesh_pattern sites[2], const char *wrapped)
{
    static const size_t oddities[] = {0, 0, 12, 2}, rarities[] = {1000, 8, 3};
    struct node *tree = near_copy(pattern, PICK(rarities));
    const enum mistake mistake = hole_count > 0 && one_in(20) ? (enum mistake)(1 + random_below(&seed, 3)) : NO_MISTAKE;
    const bool is_damaged = one_in(4);
    mesh_buf b;
    mesh_buf_init(&b);
    put(&b, 104, 2 << 8 | 106, 2);
    oddity = PICK(oddities);
    encode(&b, tree);
    if (is_damaged)
        damage(&b, 3);
    uint8_t *exact = malloc(b.len); /* so that AddressSanitizer sees a read past the end */
    assert_non_null(exact);
    memcpy(exact, b.data, b.len);
    const mesh_term term = {exact + 3, b.len - 3, NULL};
    for (size_t i = 0; i < hole_count; i++)
        types[i] = random_target(holes[i]->hole);

    const struct outcome general =
        run(mesh_match_compiled, &sites[1], (mesh_term){exact, b.len, NULL}, wrapped, mistake);
    struct outcome expected = untouched(MESH_OK);
    if (mistake != NO_MISTAKE)
        expected = untouched(MESH_EINVAL);
    else if (is_damaged)
        expected = general;
    else if (!expect(pattern, tree, &expected))
        expected = untouched(MESH_ENOMATCH);
    assert_outcome("general", general, &expected, term);
    assert_outcome("cached", run(mesh_match_compiled, &sites[0], term, text, mistake), &expected, term);
    assert_outcome("inline", run(match_inline, &sites[0], term, text, mistake), &expected, term);
    assert_outcome("uncached", run(mesh_match_compiled, NULL, term, text, mistake), &expected, term);
    free(exact);
    mesh_buf_fini(&b);
    return expected.result;
}

TEST(all_matchers_agree_with_the_model)
{
    static char wrapped[sizeof text + 8];
    const int terms = rounds_of(50000, 1000000);
    int matches = 0;
    for (int round = 0; round < terms / TERMS_PER_PATTERN; round++) {
        struct mesh_pattern sites[2] = {0};
        next_pattern();
        (void)snprintf(wrapped, sizeof wrapped, "{_, %s}", text);
        const size_t pattern_nodes = node_count;
        for (int i = 0; i < TERMS_PER_PATTERN; i++) {
            node_count = pattern_nodes;
            matches += check_term(sites, wrapped) == MESH_OK;
        }
    }
    assert_in_range(matches, terms / 5, terms - terms / 5);
}

/* ---- Building ---- */

static mesh_arg argument_of(struct node *n, mesh_buf *storage)
{
    switch (n->hole) {
    case 't':
        encode(storage, n);
        return mesh_arg_term(mesh_buf_term(storage));
    case 'a':
    case 'b':
        return mesh_arg_bytes(mesh_str(names[n->name]));
    case 'o':
        return mesh_arg_bool(strcmp(names[n->name], "true") == 0);
    case 'f':
        return mesh_arg_double((double)n->number / 2);
    default:
        n->number = one_in(2) ? PICK(numbers) : n->number;
        return n->number >= 0 && one_in(2) ? mesh_arg_uint((uint64_t)n->number) : mesh_arg_int(n->number);
    }
}

static void check_build(struct mesh_pattern *site, mesh_buf *built)
{
    mesh_buf expected, storage[MESH_PATTERN_MAX_HOLES];
    mesh_arg args[MESH_PATTERN_MAX_HOLES] = {0};
    bool is_valid = !has_wildcard, is_sound = true;
    for (size_t i = 0; i < hole_count; i++) {
        mesh_buf_init(&storage[i]);
        args[i] = argument_of(holes[i], &storage[i]);
        if (one_in(50))
            args[i].type = MESH_ARG_TO_INT64;
        is_valid = is_valid && args[i].type != MESH_ARG_TO_INT64 && (holes[i]->hole != 'u' || holes[i]->number >= 0);
        is_sound = is_sound && holes[i]->hole != 't';
    }
    mesh_buf_init(&expected);
    if (is_valid)
        encode(&expected, pattern);
    assert_int_equal(mesh_build_here_(site, NULL, built, text, args, hole_count), is_valid ? MESH_OK : MESH_EINVAL);
    assert_int_equal(built->len, expected.len);
    assert_memory_equal(built->data, expected.data, expected.len);
    assert_int_equal(mesh_buf_term(built).owner != NULL, is_valid && is_sound);
    mesh_buf_fini(&expected);
    for (size_t i = 0; i < hole_count; i++)
        mesh_buf_fini(&storage[i]);
}

TEST(all_builders_agree_with_the_model)
{
    const int terms = rounds_of(20000, 1000000);
    mesh_buf built;
    mesh_buf_init(&built);
    oddity = 0;
    for (int round = 0; round < terms / TERMS_PER_PATTERN; round++) {
        struct mesh_pattern site = {0};
        next_pattern();
        for (int i = 0; i < TERMS_PER_PATTERN; i++) {
            check_build(one_in(5) ? NULL : &site, &built);
            if (one_in(2)) /* otherwise the next build finds content, and perhaps more room */
                mesh_buf_fini(&built);
        }
    }
    mesh_buf_fini(&built);
}
