/* Compares the plans of field tables with the general reader and writer, which use no plan, and the fast validation
 * of terms with the full one. For a test and the fuzz targets. */
#ifndef TESTS_PROPERTY_TERM_AGREE_H
#define TESTS_PROPERTY_TERM_AGREE_H

#include <stdlib.h>
#include <string.h>

#include "base/containers/arena.h"
#include "base/json/convert.h"
#include "base/json/convert_struct.h"
#include "base/term/fields/plan.h"
#include "base/term/local_buf.h"
#include "base/term/quick.h"
#include "base/util/bytes.h"

static inline bool agree_on_error(const int error[2], const struct fields_fault fault[2])
{
    return error[0] == error[1] && (error[0] == MESH_OK || (strcmp(fault[0].path, fault[1].path) == 0 &&
                                                            strcmp(fault[0].text, fault[1].text) == 0));
}

/* Checks the direct JSON writer. It must succeed exactly if the struct has a sound plan and can be written as a term,
 * and must give the same text as that term. */
static inline bool agree_on_text(const struct fields_plan *plan, const void *object, int error, const mesh_buf *term)
{
    LOCAL_BUF(direct);
    LOCAL_BUF(general);
    if (!convert_struct_write(plan, object, &direct))
        return error != MESH_OK || !plan->is_sound;
    return error == MESH_OK && convert_write_plain(mesh_buf_term(term), &general) == MESH_OK &&
           bytes_equal(mesh_buf_bytes(&direct), mesh_buf_bytes(&general)) && direct.data[direct.len] == '\0';
}

/* Whether writing `first` with the table's plan gives the same result as writing `second` without a plan. */
static inline bool agree_on_writing(const mesh_field *fields, const void *first, const void *second)
{
    const struct fields_plan *plan = fields_plan_of(fields);
    struct fields_fault fault[2];
    LOCAL_BUF(planned);
    LOCAL_BUF(general);
    const int error[2] = {fields_write_by(plan, fields, first, (mesh_term){0}, &planned, &fault[0]),
                          fields_write_by(NULL, fields, second, (mesh_term){0}, &general, &fault[1])};
    if (plan == NULL || !agree_on_error(error, fault) || !agree_on_text(plan, first, error[1], &general))
        return false;
    return error[0] != MESH_OK || (bytes_equal(mesh_buf_bytes(&planned), mesh_buf_bytes(&general)) &&
                                   (!fields_plan_is_sound(plan, planned.len) ||
                                    mesh_term_check(planned.data, planned.len, NULL, NULL) == MESH_OK));
}

/* Whether the readers with and without a plan agree on arbitrary bytes: they give the same error, or else the same
 * struct and end position. Adds 1 to *accepted if they succeed. */
static inline bool agree_on_reading(const mesh_field *fields, mesh_term term, enum fields_source source,
                                    size_t *accepted)
{
    const size_t size = fields_size(fields);
    const mesh_field row = {.kind = MESH_FIELD_STRUCT_, .size = (uint32_t)size, .details = fields};
    void *object[2] = {calloc(1, size), calloc(1, size)};
    struct arena *memory = NULL;
    struct fields_input in[2] = {{.source = source, .memory = &memory}, {.source = source, .memory = &memory}};
    mesh_reader r[2] = {mesh_reader_of(term), mesh_reader_of(term)};
    struct fields_fault fault[2];
    if (fields_set_defaults(fields, object[0]) != MESH_OK || fields_set_each_default(fields, object[1]) != MESH_OK)
        abort();
    const int error[2] = {fields_read_value(&row, object[0], &r[0], &in[0], &fault[0]),
                          fields_read_by(NULL, &row, object[1], &r[1], &in[1], &fault[1])};
    const bool agrees = agree_on_error(error, fault) && in[0].allocated == in[1].allocated &&
                        (error[0] != MESH_OK || (r[0].at == r[1].at && r[0].chars == r[1].chars)) &&
                        agree_on_writing(fields, object[0], object[1]);
    *accepted += error[0] == MESH_OK;
    for (size_t i = 0; i < 2; i++) {
        fields_clear(fields, object[i], true);
        free(object[i]);
    }
    arena_free(memory);
    return agrees;
}

/* Checks that a term that quick_walk accepts is valid, is within the limits, and has as many elements as it counted.
 * For that, the term is made the key of a map, since keys always get the full validation. */
static inline bool agree_on_validity(mesh_bytes bytes, uint32_t depth, uint32_t elements)
{
    struct quick_extent walk = {.depth = depth < MESH_TERM_MAX_KEY_MAPS ? depth : MESH_TERM_MAX_KEY_MAPS,
                                .elements = elements};
    LOCAL_BUF(map);
    if (!quick_walk(bytes.data, bytes.len, &walk))
        return true;
    if (mesh_put_map(&map, 1) != MESH_OK || mesh_put_tuple(&map, 1) != MESH_OK ||
        mesh_buf_append(&map, bytes.data, walk.scanned) != MESH_OK || mesh_put_nil(&map) != MESH_OK)
        abort();
    const mesh_limits exact = {.depth = walk.depth + 2, .elements = walk.elements + 3};
    return walk.elements <= elements && mesh_term_check(map.data, map.len, &exact, NULL) == MESH_OK &&
           mesh_term_check(map.data, map.len, &(mesh_limits){.elements = walk.elements + 2}, NULL) == MESH_ETOOBIG;
}

#endif
