/* Decoder of the replies of mesh_admin:describe, whose format node/admin/describe.c defines. Memory is proportional to
 * a reply's size. A module whose types are malformed gets a `problem`, and a type of an unknown kind is any term. */
#include "gateway/routes/catalog.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/pattern.h>

#include "base/json/convert.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "gateway/routes/gather.h"

enum { CATALOG_MAX_PROBLEM_BYTES = 256 /* short enough for a refusal to quote it */ };

struct catalog_block {
    struct catalog_block *next;
    max_align_t data[];
};

/* Returns zeroed memory that lives as long as the catalog. */
static void *catalog_allocate(struct catalog *c, size_t size)
{
    struct catalog_block *block = must_calloc(1, sizeof *block + size);
    block->next = c->blocks;
    c->blocks = block;
    return block->data;
}

struct catalog *catalog_create(void)
{
    struct catalog *c = must_calloc(1, sizeof *c);
    atomic_init(&c->refs, 1);
    return c;
}

struct catalog *catalog_retain(struct catalog *c)
{
    atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed); /* relaxed: a reference already exists */
    return c;
}

void catalog_release(struct catalog *c)
{
    /* acq_rel: the thread that frees the catalog sees all accesses by the other owners. */
    if (c == NULL || atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) > 1)
        return;
    for (struct catalog_block *next, *block = c->blocks; block != NULL; block = next) {
        next = block->next;
        free(block);
    }
    mesh_names_free(c->capabilities);
    free(c);
}

/* ---- Lookups ---- */

const struct catalog_module *catalog_find_module(const struct catalog_offer *offer, const char *capability,
                                                 const char *name)
{
    if (capability != NULL && bsearch(&capability, offer->capabilities, offer->capability_count, sizeof capability,
                                      bytes_compare_texts) == NULL)
        return NULL;
    return bsearch(&name, offer->modules, offer->module_count, sizeof *offer->modules, bytes_compare_texts);
}

/* ---- Types ---- */

/* Returns a copy of the bytes, or NULL if they are not UTF-8 without NUL. */
static const char *catalog_text(struct catalog *c, mesh_bytes bytes)
{
    if (bytes.len == 0)
        return "";
    if (!convert_is_utf8(bytes) || memchr(bytes.data, '\0', bytes.len) != NULL)
        return NULL;
    return memcpy(catalog_allocate(c, bytes.len + 1), bytes.data, bytes.len);
}

static bool catalog_has_its_parts(const struct catalog_type *t)
{
    switch (t->kind) {
    case MESH_SHAPE_DURATION_:
    case MESH_SHAPE_TIME_:
        return t->count == 1 && t->min > 0 && t->max > 0;
    case MESH_SHAPE_OPTIONAL_:
    case MESH_SHAPE_LIST_:
    case MESH_SHAPE_SET_:
        return t->count == 1;
    case MESH_SHAPE_MAP_:
        return t->count == 2;
    case MESH_SHAPE_VARIANT_:
    case MESH_SHAPE_METHOD_:
    case MESH_SHAPE_CLIENTS_:
    case MESH_SHAPE_MODULE_:
        return t->count > 0;
    default:
        return true;
    }
}

static bool catalog_read_type(struct catalog *c, const struct catalog_module *m, mesh_term term, struct catalog_type *t)
{
    uint32_t kind, index;
    mesh_bytes text;
    mesh_term parts, part;
    if (mesh_match(term, "{~u, ~b, ~i, ~u, ~t}", &kind, &text, &t->min, &t->max, &parts) != MESH_OK)
        return false;
    mesh_reader r = mesh_reader_of(parts);
    if ((t->name = catalog_text(c, text)) == NULL || mesh_read_list(&r, &t->count) != MESH_OK)
        return false;
    t->kind = kind < MESH_SHAPE_KINDS_ ? (enum mesh_shape_kind)kind : MESH_SHAPE_ANY_;
    t->parts = catalog_allocate(c, t->count * sizeof *t->parts);
    for (uint32_t i = 0; i < t->count; i++) {
        if (mesh_read_term(&r, &part) != MESH_OK || mesh_match(part, "{~b, ~u}", &text, &index) != MESH_OK ||
            index >= m->type_count || (t->parts[i].label = catalog_text(c, text)) == NULL)
            return false;
        t->parts[i].type = &m->types[index];
    }
    catalog_find_keys(t);
    return catalog_has_its_parts(t);
}

/* Sets the weight and depth of a type, once. A cycle without a struct exceeds the depth. */
static bool catalog_weigh(struct catalog_type *t, uint32_t level)
{
    const bool is_leaf = t->kind == MESH_SHAPE_STRUCT_ || t->kind == MESH_SHAPE_ENUM_ || t->kind == MESH_SHAPE_MODULE_;
    uint32_t weight = 1;
    if (t->weight != 0)
        return true;
    for (uint32_t i = 0; i < t->count && !is_leaf; i++) {
        struct catalog_type *part = t->parts[i].type;
        if (level == CATALOG_MAX_DEPTH || !catalog_weigh(part, level + 1) ||
            (weight += part->weight) > CATALOG_MAX_WEIGHT)
            return false;
        t->depth = part->depth >= t->depth ? part->depth + 1 : t->depth;
    }
    t->weight = weight;
    return t->depth <= CATALOG_MAX_DEPTH;
}

static bool catalog_read_types(struct catalog *c, struct catalog_module *m, mesh_term list)
{
    mesh_reader r = mesh_reader_of(list);
    mesh_term term;
    if (mesh_read_list(&r, &m->type_count) != MESH_OK || m->type_count == 0 ||
        m->type_count > MESH_DESCRIPTION_MAX_TYPES)
        return false;
    m->types = catalog_allocate(c, m->type_count * sizeof *m->types);
    for (uint32_t i = 0; i < m->type_count; i++)
        if (mesh_read_term(&r, &term) != MESH_OK || !catalog_read_type(c, m, term, &m->types[i]))
            return false;
    for (uint32_t i = 0; i < m->type_count; i++) {
        if (!catalog_weigh(&m->types[i], 0)) {
            m->problem = "a type nests over 32 levels deep, or has over 4096 parts";
            c->reached[CATALOG_LIMIT_NESTING]++;
            return false;
        }
    }
    if (m->types[0].kind != MESH_SHAPE_MODULE_)
        return false;
    m->methods = m->types[0].parts;
    m->method_count = m->types[0].count - 1;
    const struct catalog_type *state = m->methods[m->method_count].type;
    m->state = state->kind == MESH_SHAPE_STRUCT_ ? state : NULL;
    return true;
}

/* ---- Replies ---- */

static bool catalog_read_module(struct catalog *c, struct catalog_module *m)
{
    mesh_bytes text;
    mesh_term types;
    if (mesh_match(m->term, "%{name: ~b, durable: ~o}", &text, &m->durable) != MESH_OK ||
        (m->name = catalog_text(c, text)) == NULL)
        return false;
    if (mesh_match(m->term, "%{types: ~t}", &types) == MESH_OK && catalog_read_types(c, m, types))
        return true;
    m->type_count = 0;
    if (mesh_match(m->term, "%{problem: ~b}", &text) == MESH_OK && text.len <= CATALOG_MAX_PROBLEM_BYTES) {
        m->problem = catalog_text(c, text);
        c->reached[CATALOG_LIMIT_MODULE]++;
    }
    if (m->problem == NULL)
        m->problem = "its description is malformed";
    return true;
}

static void catalog_set_version(const struct catalog *c, struct catalog_module *m)
{
    m->version = 1;
    for (const struct catalog_offer *o = c->offers; o != NULL && !m->is_repeated; o = o->next) {
        const struct catalog_module *other = catalog_find_module(o, NULL, m->name);
        if (other == NULL || other->is_repeated)
            continue;
        m->is_repeated = mesh_term_equal(other->term, m->term);
        m->version = other->version + !m->is_repeated;
    }
}

static bool catalog_read_offer(struct catalog *c, struct catalog_offer *o)
{
    mesh_term capabilities, modules;
    mesh_bytes name;
    if (mesh_match(o->term, "%{capabilities: ~t, modules: ~t}", &capabilities, &modules) != MESH_OK)
        return false;
    mesh_reader names = mesh_reader_of(capabilities), r = mesh_reader_of(modules);
    if (mesh_read_list(&names, &o->capability_count) != MESH_OK || mesh_read_list(&r, &o->module_count) != MESH_OK)
        return false;
    o->capabilities = catalog_allocate(c, o->capability_count * sizeof *o->capabilities);
    o->modules = catalog_allocate(c, o->module_count * sizeof *o->modules);
    for (uint32_t i = 0; i < o->capability_count; i++)
        if (mesh_read_binary(&names, &name) != MESH_OK || (o->capabilities[i] = catalog_text(c, name)) == NULL)
            return false;
    for (struct catalog_module *m = o->modules; m != o->modules + o->module_count; m++) {
        if (mesh_read_term(&r, &m->term) != MESH_OK || !catalog_read_module(c, m))
            return false;
        catalog_set_version(c, m);
    }
    qsort(o->capabilities, o->capability_count, sizeof *o->capabilities, bytes_compare_texts);
    qsort(o->modules, o->module_count, sizeof *o->modules, bytes_compare_texts);
    return true;
}

int catalog_add(struct catalog *c, mesh_term reply)
{
    struct catalog_offer **end = &c->offers;
    for (; *end != NULL; end = &(*end)->next)
        if ((*end)->term.len == reply.len && memcmp((*end)->term.data, reply.data, reply.len) == 0)
            return MESH_OK;
    if (reply.len > CATALOG_MAX_BYTES - c->bytes)
        return MESH_ETOOBIG;
    c->bytes += reply.len;
    struct catalog_offer *o = catalog_allocate(c, sizeof *o);
    o->term = (mesh_term){memcpy(catalog_allocate(c, reply.len), reply.data, reply.len), reply.len, NULL};
    if (!catalog_read_offer(c, o))
        return MESH_ENOMATCH;
    *end = o;
    return MESH_OK;
}

void catalog_on_reply(void *context, const char *node, int error, mesh_term reply)
{
    struct catalog *c = context;
    const int rc = error != MESH_OK ? error : catalog_add(c, reply);
    const bool is_full = error == MESH_OK && rc == MESH_ETOOBIG;
    c->reached[CATALOG_LIMIT_BYTES] += is_full;
    if (error == MESH_EINVAL)
        c->undescribed++;
    else if (rc != MESH_OK)
        reason_fail(&c->missing, "%s %s", node,
                    is_full ? "is left out: the cluster's descriptions of modules are over catalog_bytes, 16 MiB"
                    : error == MESH_OK      ? "has sent a malformed description of its modules"
                    : error == MESH_ETOOBIG ? "has descriptions of modules that are too large for a message"
                                            : "has not described its modules in time");
}

int catalog_gather(struct catalog *c, mesh_node *node, const char *target, struct http_refusal *refusal)
{
    return gather_each(node, target, "describe", catalog_on_reply, c, refusal);
}
