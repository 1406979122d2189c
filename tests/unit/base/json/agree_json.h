/*
 * Helpers that compare the fast conversions of JSON with the general ones, for a test and for the fuzz targets. Each
 * function adds 1 to *taken if the fast conversion has succeeded.
 */
#ifndef TESTS_UNIT_BASE_JSON_AGREE_JSON_H
#define TESTS_UNIT_BASE_JSON_AGREE_JSON_H

#include <mesh/json.h>

#include "base/json/convert.h"
#include "base/json/convert_quick.h"
#include "base/json/convert_typed_read.h"
#include "base/term/local_buf.h"

static inline bool agree_on_term(const mesh_buf *quick, const mesh_buf *general)
{
    return bytes_equal(mesh_buf_bytes(quick), mesh_buf_bytes(general)) &&
           (quick->sound != quick->len || mesh_term_check(quick->data, quick->len, NULL, NULL) == MESH_OK);
}

static inline bool agree_on_plain(mesh_bytes json, const struct convert_limits *max, size_t *taken)
{
    mesh_reason reason;
    LOCAL_BUF(quick);
    LOCAL_BUF(general);
    if (!convert_quick_read(json, max, &quick))
        return true;
    ++*taken;
    return convert_plain_read_all(json, max, &general, &reason) == MESH_OK && agree_on_term(&quick, &general);
}

static inline bool agree_on_message(const struct catalog_part *method, mesh_bytes json, size_t *taken)
{
    const struct convert_limits max = {CONVERT_MAX_BYTES, CONVERT_MAX_DEPTH, CONVERT_MAX_ELEMENTS, false};
    mesh_reason reason;
    LOCAL_BUF(quick);
    LOCAL_BUF(body);
    LOCAL_BUF(general);
    if (!convert_quick_message(method, json, &quick))
        return true;
    ++*taken;
    return convert_plain_read_all(json, &max, &body, &reason) == MESH_OK &&
           convert_typed_message(method, mesh_buf_term(&body), &general, &reason) == MESH_OK &&
           agree_on_term(&quick, &general);
}

static inline bool agree_on_document(const struct catalog_type *type, mesh_bytes json, size_t *taken)
{
    const struct convert_limits max = {MESH_JSON_MAX_BYTES, MESH_JSON_MAX_DEPTH, MESH_JSON_MAX_ELEMENTS, false};
    mesh_reason reason;
    LOCAL_BUF(quick);
    LOCAL_BUF(document);
    LOCAL_BUF(general);
    if (!convert_quick_document(type, json, &quick))
        return true;
    ++*taken;
    return convert_plain_read_all(json, &max, &document, &reason) == MESH_OK &&
           convert_typed_document(type, mesh_buf_term(&document), false, &general, &reason) == MESH_OK &&
           agree_on_term(&quick, &general);
}

/* Returns whether both conversions write the same JSON for a term, which must be valid. `type` may be NULL. */
static inline bool agree_on_json(const struct catalog_type *type, mesh_term term, size_t *taken)
{
    mesh_reader r = mesh_reader_of(term);
    LOCAL_BUF(quick);
    LOCAL_BUF(general);
    if (!convert_quick_write(type, term, &quick))
        return quick.len == 0;
    ++*taken;
    return convert_write_next(type, &r, &general) == MESH_OK &&
           bytes_equal(mesh_buf_bytes(&quick), mesh_buf_bytes(&general));
}

#endif
