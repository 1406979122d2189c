/* Encodes and decodes the parts of a schema. Stores hold these terms:
 *
 *     part    [Version, Kind, Name, Flags, [type]]; without types if they are unknown
 *     type    [Kind, Name, Min, Max, Flags, [[Label, Index, Declared]]], as in struct catalog_type
 *
 * Types refer to each other by index, in breadth-first order. The root of a table is a map. A later release may add
 * flags, and elements at the end of these lists; it raises the version only if this one must not judge its types. */
#include "base/schema/part.h"

#include <stdlib.h>

#include "base/schema/fit.h"
#include "base/term/fields/method.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/siphash.h"

enum { SCHEMA_VERSION = 1, SCHEMA_MAX_WRAPPERS = 8 /* nesting limit for type hashes and optionals */ };

/* ---- Encoding ---- */

static int schema_encode_type(const struct catalog_type *type, mesh_buf *out)
{
    mesh_term list;
    LOCAL_ITEMS(parts);
    for (uint32_t i = 0; i < type->count; i++)
        ITEMS_ADD(&parts, "[~s, ~u, ~s]", type->parts[i].label,
                  ((const struct type_graph_node *)type->parts[i].type)->index, type->parts[i].declared);
    const int rc = items_list(&parts, &list);
    return rc ? rc
              : mesh_build(out, "[~u, ~s, ~i, ~u, ~u, ~t]", (uint32_t)type->kind, type->name, type->min, type->max,
                           type->flags, list);
}

/* Encodes a part. source is its root type, in the given form, or NULL for a part without types. */
static int schema_encode(uint32_t kind, mesh_bytes name, uint32_t flags, enum type_graph_form form, const void *source,
                         mesh_buf *out)
{
    mesh_term list;
    LOCAL_ITEMS(types);
    if (source != NULL) {
        struct type_graph graph;
        type_graph_init_schema(&graph, form, source);
        if (form == TYPE_GRAPH_TABLE) /* C state keeps unknown fields, even without MESH_REST */
            graph.root.type.flags |= MESH_SHAPE_KEEPS_;
        for (const struct type_graph_node *n = &graph.root; n != NULL && graph.problem == NULL; n = n->next)
            items_add_built(&types, schema_encode_type(&n->type, &types.one));
        type_graph_fini(&graph);
    }
    int rc = items_list(&types, &list);
    rc = rc ? rc : mesh_build(out, "[~i, ~u, ~b, ~u, ~t]", SCHEMA_VERSION, kind, name, flags, list);
    if (rc == MESH_OK && out->len > SCHEMA_MAX_PART_BYTES)
        rc = mesh_build(out, "[~i, ~u, ~b, ~u, []]", SCHEMA_VERSION, kind, name, flags);
    return rc;
}

int schema_of_table(mesh_bytes name, const mesh_shape *key, const mesh_shape *value, bool is_listed, mesh_buf *out)
{
    const mesh_shape *const row[] = {key, value};
    return schema_encode(SCHEMA_TABLE, name, is_listed ? SCHEMA_LISTED : 0, TYPE_GRAPH_ROW, row, out);
}

int schema_of_table_name(mesh_bytes name, mesh_buf *out)
{
    LOCAL_BUF(marked);
    int rc = mesh_buf_append(&marked, "", 1);
    rc = rc ? rc : mesh_buf_append(&marked, name.data, name.len);
    return rc ? rc
              : schema_encode(SCHEMA_TABLE, mesh_buf_bytes(&marked), SCHEMA_LISTED | SCHEMA_DROPPED, TYPE_GRAPH_ROW,
                              NULL, out);
}

static void schema_add(struct item_list *parts, enum schema_kind kind, const char *name, uint32_t flags,
                       enum type_graph_form form, const void *source)
{
    items_add_built(parts, schema_encode(kind, mesh_str(name), flags | SCHEMA_LISTED, form, source, &parts->one));
}

static void schema_add_table(void *parts, const mesh_table_shape *table)
{
    const mesh_shape *const row[] = {table->key, table->value};
    const bool dropped = table->key == NULL;
    schema_add(parts, SCHEMA_TABLE, table->name, dropped ? SCHEMA_DROPPED : 0, TYPE_GRAPH_ROW, dropped ? NULL : row);
}

static int schema_add_class(struct item_list *parts, const mesh_shape *shape, const mesh_module_details *details)
{
    const uint32_t own = shape->details.flags;
    const uint32_t flags = own & (MESH_SHAPE_OWN_HANDLERS_ | MESH_SHAPE_UNTYPED_) ? SCHEMA_OWN_HANDLERS : 0;
    if (details->state != NULL && details->state->kind != MESH_SHAPE_ANY_)
        schema_add(parts, SCHEMA_STATE, "", flags | (own & MESH_SHAPE_OWN_RESTORE_ ? SCHEMA_OWN_RESTORE : 0),
                   TYPE_GRAPH_SHAPE, details->state);
    for (uint32_t i = 0; i + 1 < shape->count; i++)
        if (shape->parts[i]->kind == MESH_SHAPE_METHOD_)
            schema_add(parts, SCHEMA_METHOD, shape->labels[i], flags, TYPE_GRAPH_SHAPE, shape->parts[i]);
    return details->tables != NULL ? details->tables(schema_add_table, parts) : MESH_OK;
}

static void schema_add_c_module(struct item_list *parts, const mesh_module *module)
{
    const bool has_handlers = !module_is_typed_c(module) || module->handle_cast != NULL || module->handle_info != NULL;
    const bool is_listed = module->fields != NULL && fields_tag(module->fields) != NULL;
    const uint32_t flags = SCHEMA_IN_C | (has_handlers ? SCHEMA_OWN_HANDLERS : 0) | (is_listed ? SCHEMA_SHORT_ROWS : 0);
    struct fields_fault fault;
    if (module->fields != NULL && fields_check(module->fields, fields_size(module->fields), false, &fault) == MESH_OK)
        schema_add(parts, SCHEMA_STATE, "", flags, TYPE_GRAPH_TABLE, module->fields);
    for (const mesh_method *m = module->methods; m != NULL && m->name != NULL; m++)
        if (method_type_of(m) == NULL || !method_is_client(method_type_of(m)->parameters))
            schema_add(parts, SCHEMA_METHOD, m->name, flags, TYPE_GRAPH_METHOD, m);
}

int schema_of_module(const mesh_module *module, mesh_buf *out)
{
    const mesh_module_details *details = mesh_module_details_(module->shape);
    mesh_term list;
    int rc = MESH_OK;
    LOCAL_ITEMS(parts);
    if (details != NULL)
        rc = schema_add_class(&parts, module->shape, details);
    else
        schema_add_c_module(&parts, module);
    rc = rc ? rc : items_list(&parts, &list);
    return rc ? rc : mesh_build(out, "~t", list);
}

/* ---- Decoding. The size of a part bounds all allocations ---- */

bool schema_part_open(struct schema_part *part, mesh_term term)
{
    uint32_t kind = 0;
    *part = (struct schema_part){0};
    if (term.len == 0 || term.len > SCHEMA_MAX_PART_BYTES ||
        mesh_match(term, "[~u, ~u, ~b, ~u, ~t | _]", &part->version, &kind, &part->id.name, &part->flags,
                   &part->encoded_types) != MESH_OK ||
        kind > SCHEMA_TABLE)
        return false;
    part->id.kind = (enum schema_kind)kind;
    part->id.is_listed = part->flags & SCHEMA_LISTED;
    part->id.is_dropped = part->flags & SCHEMA_DROPPED;
    return true;
}

/* Copies a text and a NUL to part->texts. That buffer is as large as the encoded types, where each text has a header
 * that is longer than a NUL, so there is always room. */
static const char *schema_keep_text(struct schema_part *part, mesh_bytes bytes)
{
    char *text = part->texts_end;
    bytes_to_text(text, bytes);
    part->texts_end += bytes.len + 1;
    return text;
}

static bool schema_decode_type(struct schema_part *part, mesh_term term, struct catalog_type *type)
{
    static const uint8_t required[MESH_SHAPE_KINDS_] = {
        [MESH_SHAPE_OPTIONAL_] = 1, [MESH_SHAPE_LIST_] = 1,     [MESH_SHAPE_SET_] = 1,
        [MESH_SHAPE_MAP_] = 2,      [MESH_SHAPE_DURATION_] = 1, [MESH_SHAPE_TIME_] = 1};
    uint32_t kind = 0, index = 0;
    mesh_bytes name, declared;
    mesh_term list, item;
    if (mesh_match(term, "[~u, ~b, ~i, ~u, ~u, ~t | _]", &kind, &name, &type->min, &type->max, &type->flags, &list) !=
            MESH_OK ||
        kind > MESH_SHAPE_METHOD_)
        return false;
    struct item_cursor at = items_of(list);
    if (at.left > list.len || (required[kind] != 0 && at.left != required[kind]))
        return false;
    type->kind = (enum mesh_shape_kind)kind;
    type->name = schema_keep_text(part, name);
    type->parts = must_calloc(at.left + 1, sizeof *type->parts);
    while (items_next(&at, &item)) {
        if (mesh_match(item, "[~b, ~u, ~b | _]", &name, &index, &declared) != MESH_OK || index >= part->count)
            return false;
        type->parts[type->count++] = (struct catalog_part){.label = schema_keep_text(part, name),
                                                           .type = &part->types[index].type,
                                                           .declared = schema_keep_text(part, declared)};
    }
    return items_ended(at);
}

/* Computes the hash of each type. Each round includes one more level of nested types. */
static void schema_hash_types(struct schema_part *part)
{
    uint64_t *hashes = must_calloc(part->count, sizeof *hashes);
    for (int round = 0; round < SCHEMA_MAX_WRAPPERS; round++) {
        for (uint32_t i = 0; i < part->count; i++) {
            const struct catalog_type *type = &part->types[i].type;
            const uint64_t facts[] = {type->kind, (uint64_t)type->min, type->max, type->flags};
            const size_t len = strlen(type->name);
            hashes[i] = len > 0 ? siphash24((struct siphash_key){0}, type->name, len)
                                : siphash24((struct siphash_key){0}, facts, sizeof facts);
            for (uint32_t j = 0; j < type->count && len == 0; j++)
                hashes[i] = siphash24((struct siphash_key){hashes[i], schema_hash(type->parts[j].type)}, "", 0);
        }
        for (uint32_t i = 0; i < part->count; i++)
            part->types[i].hash = hashes[i];
    }
    free(hashes);
}

bool schema_part_decode(struct schema_part *part)
{
    mesh_term item;
    struct item_cursor at = items_of(part->encoded_types);
    if (part->version != SCHEMA_VERSION || at.left == 0 || at.left > MESH_DESCRIPTION_MAX_TYPES)
        return false;
    part->count = at.left;
    part->types = must_calloc(part->count, sizeof *part->types);
    part->texts = part->texts_end = must_malloc(part->encoded_types.len);
    for (uint32_t i = 0; i < part->count; i++)
        if (!items_next(&at, &item) || !schema_decode_type(part, item, &part->types[i].type))
            return false;
    for (uint32_t i = 0; i < part->count; i++) {
        const struct catalog_type *type = &part->types[i].type;
        if (FIT_IS(type, DURATION, TIME) && !FIT_IS(type->parts[0].type, INTEGER, FLOAT))
            return false;
        for (int depth = 0; type->kind == MESH_SHAPE_OPTIONAL_; type = type->parts[0].type)
            if (++depth > SCHEMA_MAX_WRAPPERS)
                return false;
    }
    schema_hash_types(part);
    return true;
}

void schema_part_fini(struct schema_part *part)
{
    for (uint32_t i = 0; i < part->count; i++)
        free(part->types[i].type.parts);
    free(part->types);
    free(part->texts);
}
