/* A described type, which directs the typed mapping of JSON. A gateway decodes types from its peers' descriptions
 * (gateway/routes/catalog.h), and a node derives them from its own modules (base/schema/type_graph.h). */
#ifndef BASE_JSON_CATALOG_TYPE_H
#define BASE_JSON_CATALOG_TYPE_H

#include <stdlib.h>

#include <mesh/describe.h>

#include "base/util/bytes.h"

/* Describes one type, like a mesh_shape. Its parts are its fields, elements or alternatives, as its kind requires. Its
 * texts are UTF-8, and a type can contain itself only through a struct. */
struct catalog_type {
    enum mesh_shape_kind kind;
    uint32_t count;
    struct catalog_part {
        const char *label;
        struct catalog_type *type;
        const char *declared; /* in a schema: the name in the source code; "" if the part is only read, never saved */
        char key[15]; /* if key_len is set, the first bytes of the JSON key: the label, its closing quote and a colon */
        /* The label's length, set by catalog_find_keys; 0 is allowed, but slows down convert_quick.h. */
        uint8_t key_len;
    } * parts;
    const char *name;
    int64_t min;
    uint64_t max;
    uint32_t weight, depth; /* the type's size and nesting depth; set only in a gateway's catalog */
    uint32_t flags;         /* the flags of its mesh_shape_details; set only in a schema */
};

/* Returns the part with this name (label), or NULL. The search begins at the index `at`, and wraps around. */
static inline const struct catalog_part *catalog_find_from(const struct catalog_type *type, mesh_bytes label, size_t at)
{
    for (uint32_t left = label.len > 0 ? type->count : 0; left > 0; left--, at++) {
        at = at < type->count ? at : 0;
        const char *own = type->parts[at].label;
        size_t i = 0;
        while (i < label.len && own[i] == ((const char *)label.data)[i] && own[i] != '\0')
            i++;
        if (i == label.len && own[i] == '\0')
            return &type->parts[at];
    }
    return NULL;
}

static inline const struct catalog_part *catalog_find_part(const struct catalog_type *type, mesh_bytes label)
{
    return catalog_find_from(type, label, 0);
}

enum { CATALOG_MAX_KEYS = 64 };

/* Sets key_len to the length of the label for each of a struct's first CATALOG_MAX_KEYS fields whose label is unique,
 * and has the same bytes in JSON as in a short atom. A reader can then compare those labels without decoding them. */
static inline void catalog_find_keys(struct catalog_type *type)
{
    for (uint32_t i = 0; type->kind == MESH_SHAPE_STRUCT_ && i < type->count && i < CATALOG_MAX_KEYS; i++) {
        struct catalog_part *part = &type->parts[i];
        const char *end = part->label;
        while ((signed char)*end >= ' ' && *end != '"' && *end != '\\')
            end++;
        const mesh_bytes label = {part->label, (size_t)(end - part->label)};
        const bool is_key = *end == '\0' && label.len <= UINT8_MAX && catalog_find_from(type, label, i + 1) == part;
        part->key_len = is_key ? (uint8_t)label.len : 0;
        for (size_t at = 0; at < sizeof part->key && at < label.len + 2; at++)
            part->key[at] = at < label.len ? part->label[at] : "\":"[at - label.len];
    }
}

/* Whether a value is within the range of an integer type. */
static inline bool catalog_holds(const struct catalog_type *type, int64_t whole)
{
    return whole >= type->min && (whole < 0 || (uint64_t)whole <= type->max);
}

/* Returns the number that is the tag of a variant's alternative, or -1 if its tag is a name. */
static inline int64_t catalog_tag_number(const struct catalog_type *type, uint32_t at)
{
    const char *label = type->parts[at].label;
    if (type->kind != MESH_SHAPE_VARIANT_ || label[strspn(label, "0123456789")] != '\0')
        return -1;
    return label[0] != '\0' ? strtoll(label, NULL, 10) : at;
}

/* Returns the alternative whose tag is this number, or NULL. */
static inline const struct catalog_part *catalog_find_numbered(const struct catalog_type *type, int64_t number)
{
    for (uint32_t i = 0; i < type->count && number >= 0; i++)
        if (catalog_tag_number(type, i) == number)
            return &type->parts[i];
    return NULL;
}

/* Returns the type without its std::optional wrappers. */
static inline const struct catalog_type *catalog_unwrap(const struct catalog_type *type)
{
    while (type->kind == MESH_SHAPE_OPTIONAL_)
        type = type->parts[0].type;
    return type;
}

/* Returns the number of a method's parameters, without the optional ones at the end. */
static inline uint32_t catalog_required(const struct catalog_type *method)
{
    uint32_t count = method->count - 1;
    while (count > 0 && method->parts[count].type->kind == MESH_SHAPE_OPTIONAL_)
        count--;
    return count;
}

#endif
