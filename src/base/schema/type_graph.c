/* Builds the graph of a module's types: see type_graph.h. The list of nodes is also the queue of the search. */
#include "base/schema/type_graph.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/cpp_support.h>
#include <mesh/module.h>

#include "base/json/convert_typed_read.h"
#include "base/term/fields/method.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/reason.h"

static const mesh_shape type_graph_any = {.kind = MESH_SHAPE_ANY_};
static const mesh_shape type_graph_void = {.kind = MESH_SHAPE_VOID_};
static const mesh_shape type_graph_string = {.kind = MESH_SHAPE_STRING_};
static const mesh_shape type_graph_converted = {
    .kind = MESH_SHAPE_ANY_, .details = {.flags = MESH_SHAPE_HAND_WRITTEN_, .type_name = "MESH_CONVERT"}};

/* Whether the node describes `data`. Outside a schema, two shapes of one C++ class (the same layout) count as equal. */
static bool type_graph_is_node(const struct type_graph *g, const struct type_graph_node *n, enum type_graph_form form,
                               const void *data)
{
    const mesh_shape *a = n->data, *b = data;
    return n->form == form &&
           (a == b || (form == TYPE_GRAPH_SHAPE && !g->is_schema && a->layout != NULL && a->layout == b->layout));
}

/* Adds a part to the current type. If the part's type is new to the graph, it is queued, and gets the name `name`. */
static void type_graph_part(struct type_graph *g, const char *label, enum type_graph_form form, const void *data,
                            const char *name)
{
    struct type_graph_node *n = &g->root, *to = g->current;
    for (; !type_graph_is_node(g, n, form, data); n = n->next) {
        if (n->index + 1 == MESH_DESCRIPTION_MAX_TYPES) {
            g->problem = "it has more than 2048 types and methods";
            return;
        }
        if (n->next == NULL) {
            n->next = must_malloc(sizeof *n);
            *n->next = (struct type_graph_node){.type.name = name, .index = n->index + 1, .form = form, .data = data};
        }
    }
    if (to->type.count == to->capacity)
        ARRAY_MUST_GROW(to->type.parts, to->capacity, 4);
    to->type.parts[to->type.count++] = (struct catalog_part){.label = label, .type = &n->type, .declared = ""};
}

/* Records the source name of the part that was added last. */
static void type_graph_declare(struct type_graph *g, const char *name)
{
    if (g->problem == NULL)
        g->current->type.parts[g->current->type.count - 1].declared = name;
}

/* ---- C++ ---- */

/* Returns the name of a shape's part, or "". A variant's alternative that repeats an earlier tag also gets "", so that
 * its index serves as its tag. */
static const char *type_graph_label(const mesh_shape *shape, uint32_t at)
{
    if (shape->labels == NULL || shape->labels[at] == NULL)
        return "";
    for (uint32_t i = 0; i < at && shape->kind == MESH_SHAPE_VARIANT_; i++)
        if (strcmp(shape->labels[i], shape->labels[at]) == 0)
            return "";
    return shape->labels[at];
}

static mesh_shape type_graph_shape(struct type_graph *g, const mesh_shape *shape)
{
    const mesh_shape_details *details = g->is_schema ? &shape->details : &type_graph_any.details;
    const char *const *declared = details->declared != NULL ? details->declared : details->alternatives;
    size_t fields = 0;
    for (uint32_t i = g->is_schema && shape->kind == MESH_SHAPE_METHOD_; i < shape->count; i++) {
        const mesh_shape *part = shape->parts != NULL ? shape->parts[i] : &type_graph_void;
        if (shape->layout == NULL)
            type_graph_part(g, type_graph_label(shape, i), TYPE_GRAPH_SHAPE, part, NULL);
        else if (part->kind != MESH_SHAPE_VOID_ && fields < shape->layout->count)
            type_graph_part(g, shape->layout->fields[fields++].name, TYPE_GRAPH_SHAPE, part, NULL);
        else
            continue;
        if (declared != NULL)
            type_graph_declare(g, declared[i]);
    }
    for (size_t i = 0; g->is_schema && shape->layout != NULL && shape->layout->dropped[i] != NULL; i++)
        type_graph_part(g, shape->layout->dropped[i], TYPE_GRAPH_SHAPE, &type_graph_void, NULL);
    mesh_shape named = *shape;
    named.name = details->type_name != NULL ? details->type_name : shape->name;
    g->current->type.flags = details->flags & ~(uint32_t)MESH_SHAPE_UNSAVED_;
    return named;
}

/* ---- C ---- */

static void type_graph_table_part(struct type_graph *g, const mesh_field *fields, const char *name,
                                  const mesh_shape *otherwise)
{
    struct fields_fault fault;
    if (fields == NULL)
        type_graph_part(g, "", TYPE_GRAPH_SHAPE, otherwise, NULL);
    else if (fields_check(fields, fields_size(fields), false, &fault) == MESH_OK)
        type_graph_part(g, "", TYPE_GRAPH_TABLE, fields, name);
    else
        g->problem = "a field table of its methods is invalid";
}

static mesh_shape type_graph_module(struct type_graph *g, const mesh_module *module)
{
    for (const mesh_method *m = module->methods; m != NULL && m->name != NULL && g->problem == NULL; m++)
        type_graph_part(g, m->name, TYPE_GRAPH_METHOD, m, NULL);
    type_graph_table_part(g, module->fields, "state", &type_graph_void);
    return (mesh_shape){.kind = MESH_SHAPE_MODULE_};
}

static void type_graph_member(struct type_graph *g, const char *label, const mesh_field *row)
{
    if (row->kind == MESH_FIELD_STRUCT_)
        type_graph_part(g, label, TYPE_GRAPH_TABLE, row->details, row->name);
    else
        type_graph_part(g, label, TYPE_GRAPH_ELEMENT, row, NULL);
}

static void type_graph_field(struct type_graph *g, const char *label, const mesh_field *row)
{
    if (fields_is_array(row))
        type_graph_part(g, label, TYPE_GRAPH_ARRAY, row, NULL);
    else
        type_graph_member(g, label, row);
}

/* Describes a typed C method by the shape that it would have in C++. Registration has validated its field tables. */
static mesh_shape type_graph_typed_method(struct type_graph *g, const mesh_typed_method_ *type)
{
    const bool is_public = method_is_client(type->parameters);
    if (!g->is_schema)
        type_graph_member(g, "", &type->result);
    for (const mesh_field *row = type->parameters + is_public; row->kind != MESH_FIELD_END_; row++)
        type_graph_member(g, "", row);
    return (mesh_shape){
        .kind = is_public ? MESH_SHAPE_CLIENTS_ : MESH_SHAPE_METHOD_, .min = type->is_const, .max = !is_public};
}

static mesh_shape type_graph_method(struct type_graph *g, const mesh_method *method)
{
    if (method_type_of(method) != NULL)
        return type_graph_typed_method(g, method_type_of(method));
    if (!g->is_schema)
        type_graph_table_part(g, method->result, method->name, &type_graph_any);
    if (method->argument != NULL)
        type_graph_table_part(g, method->argument, method->name, NULL);
    return (mesh_shape){.kind = MESH_SHAPE_METHOD_};
}

static mesh_shape type_graph_array(struct type_graph *g, const mesh_field *row)
{
    type_graph_member(g, "", row);
    return (mesh_shape){
        .kind = MESH_SHAPE_LIST_, .min = row->count_size == 0 ? row->capacity : 0, .max = row->capacity};
}

static void type_graph_version_row(struct type_graph *g, const mesh_field *row)
{
    if (row->kind == MESH_FIELD_REST_)
        g->current->type.flags |= MESH_SHAPE_KEEPS_;
    else if (row->kind == MESH_FIELD_DROPPED_)
        type_graph_part(g, row->name, TYPE_GRAPH_SHAPE, &type_graph_void, NULL);
    else if (row->kind == MESH_FIELD_CONVERT_ && row->name != NULL)
        type_graph_part(g, row->name, TYPE_GRAPH_SHAPE, &type_graph_converted, NULL);
    else if (row->kind == MESH_FIELD_CONVERT_)
        g->current->type.flags |= TYPE_GRAPH_CONVERTS_WHOLE;
}

/* Describes a C field table. A renamed field is listed under its oldest name, because it is saved under that name. */
static mesh_shape type_graph_table(struct type_graph *g, const mesh_field *fields, const char *name)
{
    bool is_open = false;
    if (fields_is_bare(fields))
        return type_graph_array(g, fields);
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (!fields_is_member(row)) {
            is_open = is_open || (row->kind != MESH_FIELD_DEFAULT_ && row->kind != MESH_FIELD_UNSAVED_);
            if (g->is_schema)
                type_graph_version_row(g, row);
            continue;
        }
        const mesh_field *oldest = row;
        for (; oldest[1].kind == MESH_FIELD_RENAMED_; oldest++)
            if (g->is_schema)
                type_graph_field(g, oldest->name, row);
        type_graph_field(g, oldest->name, row);
        type_graph_declare(g, row->name);
    }
    return (mesh_shape){
        .kind = MESH_SHAPE_STRUCT_, .name = fields_tag(fields) != NULL ? fields_tag(fields) : name, .min = is_open};
}

static mesh_shape type_graph_element(struct type_graph *g, const mesh_field *row)
{
    const uint64_t max = row->size >= 8 ? UINT64_MAX : (UINT64_C(1) << 8 * row->size) - 1;
    const char *const *names = row->details;
    switch (row->kind) {
    case MESH_FIELD_INT_:
        return (mesh_shape){.kind = MESH_SHAPE_INTEGER_, .min = -(int64_t)(max / 2) - 1, .max = max / 2};
    case MESH_FIELD_UINT_:
        return (mesh_shape){.kind = MESH_SHAPE_INTEGER_, .max = max};
    case MESH_FIELD_FLOAT_:
        g->current->type.flags = row->size == sizeof(float) ? MESH_SHAPE_SINGLE_ : 0;
        return (mesh_shape){.kind = MESH_SHAPE_FLOAT_};
    case MESH_FIELD_BOOL_:
        return (mesh_shape){.kind = MESH_SHAPE_BOOL_};
    case MESH_FIELD_CHARS_:
        return (mesh_shape){.kind = MESH_SHAPE_STRING_, .max = row->size - 1};
    case MESH_FIELD_TEXT_:
    case MESH_FIELD_BYTES_:
        g->current->type.flags = row->kind == MESH_FIELD_BYTES_ ? TYPE_GRAPH_BYTES : 0;
        return type_graph_string;
    case MESH_FIELD_END_:
        return type_graph_void;
    case MESH_FIELD_STRING_:
        type_graph_part(g, "", TYPE_GRAPH_SHAPE, &type_graph_string, NULL);
        return (mesh_shape){.kind = MESH_SHAPE_OPTIONAL_};
    case MESH_FIELD_ENUM_:
        for (uint32_t i = 0; i < row->name_count; i++) {
            if (names[i] != NULL) {
                type_graph_part(g, names[i], TYPE_GRAPH_SHAPE, &type_graph_void, NULL);
                type_graph_declare(g, names[i]);
            }
        }
        return (mesh_shape){.kind = MESH_SHAPE_ENUM_, .name = row->name};
    default:
        return type_graph_any;
    }
}

/* ---- The graph ---- */

/* Adds the parts of a type to the current node, and returns its kind, name and bounds. */
static mesh_shape type_graph_type(struct type_graph *g, const struct type_graph_node *source)
{
    switch (source->form) {
    case TYPE_GRAPH_MODULE:
        return type_graph_module(g, source->data);
    case TYPE_GRAPH_METHOD:
        return type_graph_method(g, source->data);
    case TYPE_GRAPH_TABLE:
        return type_graph_table(g, source->data, source->type.name);
    case TYPE_GRAPH_ARRAY:
        return type_graph_array(g, source->data);
    case TYPE_GRAPH_ELEMENT:
        return type_graph_element(g, source->data);
    case TYPE_GRAPH_ROW:
        for (size_t i = 0; i < 2; i++)
            type_graph_part(g, "", TYPE_GRAPH_SHAPE, ((const mesh_shape *const *)source->data)[i], NULL);
        return (mesh_shape){.kind = MESH_SHAPE_MAP_};
    default:
        return type_graph_shape(g, source->data);
    }
}

static void type_graph_build(struct type_graph *g)
{
    for (g->current = &g->root; g->current != NULL && g->problem == NULL; g->current = g->current->next) {
        const mesh_shape shape = type_graph_type(g, g->current);
        struct catalog_type *type = &g->current->type;
        type->kind = (enum mesh_shape_kind)shape.kind;
        type->name = shape.name != NULL ? shape.name : "";
        type->min = shape.min;
        type->max = shape.max;
    }
}

void type_graph_init(struct type_graph *g, enum type_graph_form form, const void *data)
{
    *g = (struct type_graph){.root = {.form = form, .data = data}};
    type_graph_build(g);
}

void type_graph_init_schema(struct type_graph *g, enum type_graph_form form, const void *data)
{
    *g = (struct type_graph){.root = {.form = form, .data = data}, .is_schema = true};
    type_graph_build(g);
}

void type_graph_fini(struct type_graph *g)
{
    free(g->root.type.parts);
    for (struct type_graph_node *next, *n = g->root.next; n != NULL; n = next) {
        next = n->next;
        free(n->type.parts);
        free(n);
    }
}

int type_graph_convert_payload(enum type_graph_form form, const void *method, mesh_term payload, mesh_buf *out,
                               mesh_reason *why)
{
    struct type_graph graph;
    type_graph_init(&graph, form, method);
    int rc = graph.problem != NULL ? reason_set(why, MESH_ENOMATCH, "the method cannot be described: %s", graph.problem)
                                   : convert_typed_arguments(&graph.root.type, payload, out, why);
    type_graph_fini(&graph);
    if (rc == MESH_OK && out->sound != out->len)
        rc = mesh_term_check(out->data, out->len, NULL, NULL); /* "1" and "1.0" may now be duplicate keys */
    if (rc == MESH_OK || rc == MESH_ENOMATCH)
        return rc;
    return rc == MESH_ENOMEM ? reason_set(why, rc, "%s", mesh_strerror(rc))
                             : reason_set(why, MESH_ENOMATCH, "the arguments have a duplicate key, or are too large");
}
