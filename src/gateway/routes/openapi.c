/* Writes a catalog as OpenAPI 3.1, with the mapping of convert_typed_read.h.
 *
 * Each struct and enum is a component named MODULE.TYPE. A result has all its fields, but an argument may omit any, so
 * a struct in an argument is another component, MODULE.TYPE.input. Each module is a tag, which has its state.
 *
 * A jansson function that gets NULL fails and frees its other arguments, so an error need be noted only at the top. */
#include "gateway/routes/openapi.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/version.h>

#include "base/json/convert.h"
#include "gateway/routes/catalog.h"

static const char openapi_frame[] =
    "{\"openapi\": \"3.1.0\", \"info\": {\"title\": \"Mesh modules\", \"version\": \"1\","
    "  \"x-mesh-version\": \"" MESH_VERSION_STRING "\"},"
    " \"servers\": [{\"url\": \"/\"}], \"security\": [{}, {\"token\": []}], \"tags\": [], \"paths\": {},"
    " \"components\": {\"securitySchemes\": {\"token\": {\"type\": \"http\", \"scheme\": \"bearer\"}},"
    "  \"parameters\": {"
    "   \"capability\": {\"name\": \"capability\", \"in\": \"path\", \"required\": true,"
    "    \"schema\": {\"type\": \"string\"}},"
    "   \"id\": {\"name\": \"id\", \"in\": \"path\", \"required\": true, \"schema\": {\"type\": \"string\"}},"
    "   \"timeout\": {\"name\": \"Mesh-Timeout-Ms\", \"in\": \"header\","
    "    \"schema\": {\"type\": \"integer\", \"minimum\": 1, \"maximum\": 3600000}},"
    "   \"key\": {\"name\": \"Idempotency-Key\", \"in\": \"header\", \"schema\": {\"type\": \"string\"}}},"
    "  \"responses\": {"
    "   \"sent\": {\"description\": \"The message was sent.\", \"content\": {\"application/json\": {\"schema\":"
    "    {\"type\": \"object\", \"required\": [\"sent\"], \"properties\": {\"sent\": {\"type\": \"boolean\"}}}}}},"
    "   \"error\": {\"description\": \"The request was refused, or failed.\","
    "    \"content\": {\"application/json\": {\"schema\": {\"$ref\": \"#/components/schemas/MeshError\"}}}}},"
    "  \"schemas\": {\"MeshError\": {\"type\": \"object\", \"required\": [\"error\", \"message\"], \"properties\":"
    "   {\"error\": {\"type\": \"string\"}, \"message\": {\"type\": \"string\"}, \"reason\": {}}}}}}";

enum { OPENAPI_NAME_MAX_BYTES = 255, OPENAPI_NAME_SIZE = 3 * OPENAPI_NAME_MAX_BYTES + 1 };

struct openapi {
    json_t *tags, *paths, *schemas;
    const struct catalog_module *module;
    size_t objects;
    bool failed;

    /* The components of the current module that have been referenced: their names, indexed by type and direction, and a
     * list of those that are not written yet. */
    json_t *names[2 * MESH_DESCRIPTION_MAX_TYPES];
    uint32_t pending[2 * MESH_DESCRIPTION_MAX_TYPES], pending_count;
};

static void openapi_set(struct openapi *o, json_t *object, const char *key, json_t *value)
{
    o->failed |= json_object_set_new(object, key, value) != 0;
}

static void openapi_append(struct openapi *o, json_t *array, json_t *value)
{
    o->failed |= json_array_append_new(array, value) != 0;
}

/* Writes each byte other than letters, digits and those in `keep` as `escape` and two hexadecimal digits. */
static const char *openapi_escape(const char *name, char escape, const char *keep, char out[OPENAPI_NAME_SIZE])
{
    char *at = out;
    for (size_t i = 0; name[i] != '\0' && i < OPENAPI_NAME_MAX_BYTES; i++) {
        const unsigned char c = (unsigned char)name[i];
        if ((c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') || strchr(keep, c) != NULL)
            *at++ = name[i];
        else
            at += snprintf(at, 4, "%c%02X", escape, c);
    }
    *at = '\0';
    return out;
}

/* ---- Schemas ---- */

/* Returns the name of a type's component. If several types have one name, or a module has several versions, all but the
 * first get a number. */
static json_t *openapi_name(const struct openapi *o, const struct catalog_type *type, bool is_input)
{
    char module[OPENAPI_NAME_SIZE], name[OPENAPI_NAME_SIZE], version[16] = "", number[16] = "";
    unsigned same = 1;
    for (const struct catalog_type *t = o->module->types; t != type; t++)
        same += strcmp(t->name, type->name) == 0;
    if (o->module->version > 1)
        snprintf(version, sizeof version, "-v%u", (unsigned)o->module->version);
    if (same > 1)
        snprintf(number, sizeof number, "-n%u", same);
    return json_sprintf("%s%s.%s%s%s", openapi_escape(o->module->name, '-', "_.", module), version,
                        openapi_escape(type->name, '-', "_", name), number, is_input ? ".input" : "");
}

static json_t *openapi_reference(struct openapi *o, const struct catalog_type *type, bool is_input)
{
    const uint32_t slot = 2 * (uint32_t)(type - o->module->types) + is_input;
    if (o->names[slot] == NULL && (o->names[slot] = openapi_name(o, type, is_input)) != NULL)
        o->pending[o->pending_count++] = slot;
    return json_pack("{ss+}", "$ref", "#/components/schemas/", json_string_value(o->names[slot]));
}

static json_t *openapi_schema(struct openapi *o, const struct catalog_type *type, bool is_input);

static json_t *openapi_integer(const struct catalog_type *type, bool is_input)
{
    if (type->max <= UINT32_MAX)
        return json_pack("{ss ss sI sI}", "type", "integer", "format", type->max <= INT32_MAX ? "int32" : "int64",
                         "minimum", (json_int_t)type->min, "maximum", (json_int_t)type->max);
    json_t *number = type->min < 0 ? json_pack("{ss ss}", "type", "integer", "format", "int64")
                                   : json_pack("{ss ss si}", "type", "integer", "format", "uint64", "minimum", 0);
    return is_input ? json_pack("{s[o{ss ss}]}", "anyOf", number, "type", "string", "pattern", "^-?[0-9]+$") : number;
}

static json_t *openapi_duration(struct openapi *o, const struct catalog_type *type)
{
    const bool is_whole = type->parts[0].type->kind == MESH_SHAPE_INTEGER_ && 1000 % type->max == 0;
    json_t *schema =
        json_pack("{ss ss ss}", "type", is_whole ? "integer" : "number", "format", is_whole ? "int64" : "double",
                  "description", type->kind == MESH_SHAPE_TIME_ ? "Milliseconds since 1970." : "Milliseconds.");
    if (is_whole && type->min <= INT32_MAX && (uint64_t)type->min * 1000 > type->max)
        openapi_set(o, schema, "multipleOf", json_integer(type->min * (json_int_t)(1000 / type->max)));
    return schema;
}

static json_t *openapi_fixed_array(json_t *items, size_t min)
{
    if (json_array_size(items) == 0)
        return json_pack("{ss so si}", "type", "array", "items", (json_decref(items), json_object()), "maxItems", 0);
    return json_pack("{ss so sI sI}", "type", "array", "prefixItems", items, "minItems", (json_int_t)min, "maxItems",
                     (json_int_t)json_array_size(items));
}

/* Returns the schemas of the parts from `first` on. Those of a variant have their tag. */
static json_t *openapi_parts(struct openapi *o, const struct catalog_type *type, uint32_t first, bool is_input)
{
    json_t *all = json_array();
    for (uint32_t i = first; i < type->count; i++) {
        const char *label = type->parts[i].label;
        const json_int_t number = catalog_tag_number(type, i);
        json_t *one = openapi_schema(o, type->parts[i].type, is_input);
        if (type->kind == MESH_SHAPE_VARIANT_)
            one = openapi_fixed_array(number < 0 ? json_pack("[{ss ss}o]", "type", "string", "const", label, one)
                                                 : json_pack("[{ss sI}o]", "type", "integer", "const", number, one),
                                      2);
        openapi_append(o, all, one);
    }
    return all;
}

static json_t *openapi_list(struct openapi *o, const struct catalog_type *type, bool is_input)
{
    json_t *schema = json_pack("{ss so}", "type", "array", "items", openapi_schema(o, type->parts[0].type, is_input));
    if (type->kind == MESH_SHAPE_SET_)
        openapi_set(o, schema, "uniqueItems", json_true());
    if (type->min > 0)
        openapi_set(o, schema, "minItems", json_integer(type->min));
    if (type->max > 0)
        openapi_set(o, schema, "maxItems", json_integer((json_int_t)type->max));
    return schema;
}

static json_t *openapi_schema(struct openapi *o, const struct catalog_type *type, bool is_input)
{
    if (++o->objects > OPENAPI_MAX_OBJECTS)
        return NULL;
    switch (type->kind) {
    case MESH_SHAPE_VOID_:
    case MESH_SHAPE_NIL_:
        return json_pack("{ss}", "type", "null");
    case MESH_SHAPE_BOOL_:
        return json_pack("{ss}", "type", "boolean");
    case MESH_SHAPE_INTEGER_:
        return openapi_integer(type, is_input);
    case MESH_SHAPE_FLOAT_:
        return json_pack("{ss ss}", "type", "number", "format", "double");
    case MESH_SHAPE_STRING_:
    case MESH_SHAPE_ATOM_:
        return type->max == 0 ? json_pack("{ss}", "type", "string")
                              : json_pack("{ss sI}", "type", "string", "maxLength", (json_int_t)type->max);
    case MESH_SHAPE_ENUM_:
    case MESH_SHAPE_STRUCT_:
        return openapi_reference(o, type, is_input && type->kind == MESH_SHAPE_STRUCT_);
    case MESH_SHAPE_OPTIONAL_:
        return json_pack("{s[o{ss}]}", "anyOf", openapi_schema(o, catalog_unwrap(type), is_input), "type", "null");
    case MESH_SHAPE_LIST_:
    case MESH_SHAPE_SET_:
        return openapi_list(o, type, is_input);
    case MESH_SHAPE_TUPLE_:
        return openapi_fixed_array(openapi_parts(o, type, 0, is_input), type->count);
    case MESH_SHAPE_MAP_:
        return json_pack("{ss so}", "type", "object", "additionalProperties",
                         openapi_schema(o, type->parts[1].type, is_input));
    case MESH_SHAPE_VARIANT_:
        return json_pack("{so}", "oneOf", openapi_parts(o, type, 0, is_input));
    case MESH_SHAPE_DURATION_:
    case MESH_SHAPE_TIME_:
        return openapi_duration(o, type);
    default:
        return json_object();
    }
}

static json_t *openapi_component(struct openapi *o, const struct catalog_type *type, bool is_input)
{
    json_t *labels = json_array();
    for (uint32_t i = 0; i < type->count && !is_input && ++o->objects <= OPENAPI_MAX_OBJECTS; i++)
        openapi_append(o, labels, json_string(type->parts[i].label));
    if (type->kind == MESH_SHAPE_ENUM_)
        return json_pack("{ss so}", "type", "string", "enum", labels);
    json_t *fields = json_object();
    for (uint32_t i = 0; i < type->count; i++)
        openapi_set(o, fields, type->parts[i].label, openapi_schema(o, type->parts[i].type, is_input));
    json_t *schema = json_pack("{ss so}", "type", "object", "properties", fields);
    if (json_array_size(labels) > 0)
        openapi_set(o, schema, "required", json_incref(labels));
    if (is_input && type->min == 0)
        openapi_set(o, schema, "additionalProperties", json_false());
    json_decref(labels);
    return schema;
}

/* ---- Operations ---- */

/* A method without parameters takes {}, because clients send the required Content-Type only with a body. */
static json_t *openapi_body(struct openapi *o, const struct catalog_type *method)
{
    json_t *schema = method->count == 1 ? json_pack("{ss sb}", "type", "object", "additionalProperties", false)
                     : method->count == 2
                         ? openapi_schema(o, method->parts[1].type, true)
                         : openapi_fixed_array(openapi_parts(o, method, 1, true), catalog_required(method));
    return json_pack("{sb s{s{so}}}", "required", true, "content", "application/json", "schema", schema);
}

static json_t *openapi_parameters(struct openapi *o, const char *capability, bool is_call)
{
    const char *const names[] = {capability == NULL ? "capability" : NULL, "id", is_call ? "timeout" : NULL,
                                 is_call && o->module->durable ? "key" : NULL};
    json_t *all = json_array();
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (names[i] != NULL)
            openapi_append(o, all, json_pack("{ss+}", "$ref", "#/components/parameters/", names[i]));
    return all;
}

static json_t *openapi_responses(struct openapi *o, const struct catalog_type *method, bool is_call)
{
    json_t *done = is_call ? json_pack("{ss s{s{so}}}", "description", "The method's result.", "content",
                                       "application/json", "schema", openapi_schema(o, method->parts[0].type, false))
                           : json_pack("{ss}", "$ref", "#/components/responses/sent");
    return json_pack("{so s{ss}}", is_call ? "200" : "202", done, "default", "$ref", "#/components/responses/error");
}

/* Adds the operation that calls or casts a method. If `capability` is NULL, it is a parameter of the path. */
static void openapi_add_operation(struct openapi *o, const char *capability, const struct catalog_part *method,
                                  bool is_call)
{
    const char *verb = is_call ? "call" : "cast";
    char a[OPENAPI_NAME_SIZE], b[OPENAPI_NAME_SIZE], c[OPENAPI_NAME_SIZE], path[3 * OPENAPI_NAME_SIZE + 16];
    snprintf(path, sizeof path, "/%s/%s/%s/{id}/%s", verb,
             capability != NULL ? openapi_escape(capability, '%', "_.-", a) : "{capability}",
             openapi_escape(o->module->name, '%', "_.-", b), openapi_escape(method->label, '%', "_.-", c));
    if (json_object_get(o->paths, path) != NULL || (o->objects += 10) > OPENAPI_MAX_OBJECTS)
        return;
    json_t *id = json_sprintf("%s.%s%s%s.%s", verb, capability != NULL ? openapi_escape(capability, '-', "_", a) : "",
                              capability != NULL ? "." : "", openapi_escape(o->module->name, '-', "_.", b),
                              openapi_escape(method->label, '-', "_", c));
    openapi_set(o, o->paths, path,
                json_pack("{s{so ss+ s[s] so so so}}", "post", "operationId", id, "summary",
                          is_call ? "Calls " : "Casts ", method->label, "tags", o->module->name, "parameters",
                          openapi_parameters(o, capability, is_call), "requestBody", openapi_body(o, method->type),
                          "responses", openapi_responses(o, method->type, is_call)));
}

static void openapi_add_operations(struct openapi *o, const char *capability)
{
    const struct catalog_part *methods = o->module->methods;
    for (uint32_t i = 0; i < o->module->method_count && o->objects <= OPENAPI_MAX_OBJECTS; i++) {
        if (methods[i].type->kind == MESH_SHAPE_METHOD_) {
            openapi_add_operation(o, capability, &methods[i], true);
            openapi_add_operation(o, capability, &methods[i], false);
        }
    }
}

/* ---- Modules ---- */

static void openapi_add_tag(struct openapi *o)
{
    const struct catalog_module *m = o->module;
    json_t *tag = json_pack("{ss ss+ sb}", "name", m->name, "description",
                            m->problem != NULL    ? "The module cannot be described: "
                            : m->method_count > 0 ? "A typed module."
                                                  : "A module without typed methods.",
                            m->problem != NULL ? m->problem : "", "x-mesh-durable", m->durable);
    if (m->state != NULL)
        openapi_set(o, tag, "x-mesh-state", openapi_schema(o, m->state, false));
    openapi_append(o, o->tags, tag);
}

static void openapi_add_module(struct openapi *o, const struct catalog_offer *offer, bool any_capability)
{
    if (o->module->version == 1 && !o->module->is_repeated)
        openapi_add_tag(o);
    if (any_capability)
        openapi_add_operations(o, NULL);
    for (uint32_t i = 0; i < offer->capability_count && o->module->method_count > 0; i++)
        openapi_add_operations(o, offer->capabilities[i]);
    for (uint32_t i = 0; i < o->pending_count; i++) {
        const uint32_t slot = o->pending[i];
        openapi_set(o, o->schemas, json_string_value(o->names[slot]),
                    openapi_component(o, &o->module->types[slot / 2], slot % 2 != 0));
    }
    while (o->pending_count > 0) {
        json_t **name = &o->names[o->pending[--o->pending_count]];
        json_decref(*name);
        *name = NULL;
    }
}

static int openapi_dump(const char *text, size_t len, void *out)
{
    return mesh_buf_append(out, text, len) == MESH_OK ? 0 : -1;
}

int openapi_write(const struct catalog *catalog, bool any_capability, mesh_buf *out)
{
    struct openapi *o = calloc(1, sizeof *o);
    if (o == NULL)
        return MESH_ENOMEM;
    json_t *document = json_loads(openapi_frame, 0, NULL);
    o->tags = json_object_get(document, "tags");
    o->paths = json_object_get(document, "paths");
    o->schemas = json_object_get(json_object_get(document, "components"), "schemas");
    for (const struct catalog_offer *offer = catalog->offers; offer != NULL; offer = offer->next)
        for (o->module = offer->modules; o->module != offer->modules + offer->module_count; o->module++)
            openapi_add_module(o, offer, any_capability);
    const int rc = o->objects > OPENAPI_MAX_OBJECTS                                                    ? MESH_ETOOBIG
                   : o->failed || json_dump_callback(document, openapi_dump, out, JSON_INDENT(1)) != 0 ? MESH_ENOMEM
                                                                                                       : MESH_OK;
    json_decref(document);
    free(o);
    return rc ? rc : convert_put_raw(out, "\n");
}
