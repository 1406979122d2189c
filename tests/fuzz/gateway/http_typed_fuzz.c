/* Fuzz target for descriptions and typed JSON. The first line of the input is a module's types in Elixir syntax, and
 * the rest is the body of a request to each method, and a document of each of its types. A mismatch must have a
 * reason in UTF-8, and all output must be JSON. The fast conversions must agree with the general ones. */
#include <stdlib.h>

#include "base/json/convert.h"
#include "base/json/convert_typed_read.h"
#include "base/term/local_buf.h"
#include "fuzz/fuzz.h"
#include "gateway/routes/catalog.h"
#include "gateway/routes/openapi.h"
#include "unit/base/json/agree_json.h"

/* A term that is marked MESH_TERM_SOUND must be valid, because nothing validates it later. */
static void check_mark(const mesh_buf *term)
{
    if (mesh_buf_term(term).owner == MESH_TERM_SOUND && mesh_term_check(term->data, term->len, NULL, NULL) != MESH_OK)
        abort();
}

/* The lenient reading gives a valid term. If it succeeds for a type that keeps unknown members, it also does for one
 * that skips them. */
static void check_document(const struct catalog_type *type, mesh_term document)
{
    struct catalog_type keeping = *type;
    mesh_reason reason;
    LOCAL_BUF(value);
    LOCAL_BUF(json);
    keeping.flags = MESH_SHAPE_KEEPS_;
    const int kept = convert_typed_document(&keeping, document, false, &value, &reason);
    if (kept == MESH_OK && mesh_term_check(value.data, value.len, NULL, NULL) != MESH_OK)
        abort();
    if (convert_typed_document(type, document, false, &value, &reason) != MESH_OK) {
        if (kept == MESH_OK || reason.text[0] == '\0' || !convert_is_utf8(mesh_str(reason.text)))
            abort();
    } else if (mesh_term_check(value.data, value.len, NULL, NULL) != MESH_OK ||
               convert_write_without_nulls(type, mesh_buf_term(&value), &json) != MESH_OK ||
               !convert_is_utf8(mesh_buf_bytes(&json))) {
        abort();
    }
}

static void check_method(const struct catalog_part *method, mesh_term body)
{
    mesh_buf message, json;
    mesh_reason reason;
    mesh_buf_init(&message);
    mesh_buf_init(&json);
    for (uint32_t i = 0; i < method->type->count; i++)
        check_document(method->type->parts[i].type, body);
    const int of_client = convert_typed_arguments(method->type, body, &message, &reason);
    if (of_client == MESH_ENOMATCH && (reason.text[0] == '\0' || !convert_is_utf8(mesh_str(reason.text))))
        abort();
    check_mark(&message);
    const int rc = convert_typed_message(method, body, &message, &reason);
    check_mark(&message);
    if (rc == MESH_ENOMATCH && (reason.text[0] == '\0' || !convert_is_utf8(mesh_str(reason.text))))
        abort();
    if (rc == MESH_OK && mesh_term_check(message.data, message.len, NULL, NULL) == MESH_OK)
        body = mesh_buf_term(&message);
    if (convert_write_typed(method->type->parts[0].type, body, &json) == MESH_OK &&
        !convert_is_utf8(mesh_buf_bytes(&json)))
        abort();
    mesh_term argument;
    if (method->type->count == 2 && mesh_match(body, "{_, ~t}", &argument) == MESH_OK &&
        !agree_on_json(method->type->parts[1].type, argument, &(size_t){0}))
        abort();
    mesh_buf_fini(&json);
    mesh_buf_fini(&message);
}

static void check_catalog(const struct catalog *catalog, mesh_bytes json)
{
    const struct catalog_module *m = catalog_find_module(catalog->offers, "c", "M");
    mesh_buf body, sorted, document;
    mesh_reason reason;
    mesh_buf_init(&body);
    mesh_buf_init(&sorted);
    mesh_buf_init(&document);
    if (m == NULL || openapi_write(catalog, false, &document) == MESH_ENOMEM)
        abort();
    for (uint32_t i = 0; i < m->method_count; i++)
        if (m->methods[i].type->kind == MESH_SHAPE_METHOD_ && !agree_on_message(&m->methods[i], json, &(size_t){0}))
            abort();
    for (uint32_t i = 0; i < m->type_count; i++)
        if (m->types[i].kind == MESH_SHAPE_STRUCT_ && !agree_on_document(&m->types[i], json, &(size_t){0}))
            abort();
    if (convert_read_plain(json, &body, &reason) == MESH_OK) {
        if (convert_read_plain_sorted(json, &sorted, &reason) != MESH_OK || sorted.len != body.len)
            abort();
        for (uint32_t i = 0; i < m->method_count; i++)
            if (m->methods[i].type->kind == MESH_SHAPE_METHOD_)
                check_method(&m->methods[i], mesh_buf_term(&body));
    }
    mesh_buf_fini(&document);
    mesh_buf_fini(&sorted);
    mesh_buf_fini(&body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    struct catalog *catalog = catalog_create();
    mesh_buf types, reply;
    mesh_buf_init(&types);
    mesh_buf_init(&reply);
    if (end != NULL && mesh_parse((const char *)data, (size_t)(end - data), &types, NULL) == MESH_OK &&
        mesh_build(&reply, "%{capabilities: [\"c\"], modules: [%{name: \"M\", durable: true, types: ~t}]}",
                   mesh_buf_term(&types)) == MESH_OK &&
        catalog_add(catalog, mesh_buf_term(&reply)) == MESH_OK)
        check_catalog(catalog, (mesh_bytes){end + 1, size - (size_t)(end + 1 - data)});
    mesh_buf_fini(&reply);
    mesh_buf_fini(&types);
    catalog_release(catalog);
    return 0;
}
