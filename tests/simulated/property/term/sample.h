/* A struct with a member of every type that field tables support, for their tests and their fuzz target. */
#ifndef TESTS_PROPERTY_TERM_SAMPLE_H
#define TESTS_PROPERTY_TERM_SAMPLE_H

#include <mesh.h>

enum color { RED, GREEN, BLUE = 3 };
static const char *const color_names[] = {[RED] = "red", [GREEN] = "green", [BLUE] = "blue"};

struct part {
    int16_t size;
    char *label;
};

static const mesh_field part_fields[] = {MESH_FIELD(struct part, size),
                                         MESH_DEFAULT(struct part, size, 7),
                                         MESH_FIELD(struct part, label),
                                         MESH_DEFAULT(struct part, label, "none"),
                                         {0}};

struct extra {
    int known;
    mesh_term rest;
};

/* These convert the formats of two earlier versions: one saved only the number, and the other saved it in tens. */
static int extra_from_number(void *object, mesh_term value)
{
    return mesh_match(value, "~i", &((struct extra *)object)->known);
}

static int extra_from_tens(void *object, mesh_term value)
{
    int16_t tens = 0;
    const int error = mesh_match(value, "~i", &tens);
    ((struct extra *)object)->known = ((struct extra *)object)->known % 10 + 10 * tens;
    return error;
}

static const mesh_field extra_fields[] = {MESH_FIELD(struct extra, known),
                                          MESH_REST(struct extra, rest),
                                          MESH_CONVERT(NULL, extra_from_number),
                                          MESH_CONVERT("tens", extra_from_tens),
                                          {0}};

struct sample {
    int8_t i8;
    int16_t i16;
    int32_t i32;
    int64_t i64;
    uint8_t u8;
    uint16_t u16;
    uint32_t u32;
    uint64_t u64;
    float single;
    double real;
    bool flag;
    char name[8];
    char *text;
    mesh_term any;
    enum color color;
    struct part part, parts[3];
    struct extra extra;
    uint8_t bytes[4];
    char *texts[2];
    char names[2][4];
    enum color colors[2];
    int32_t grid[2][3];
    char codes[2][4];
    size_t part_count;
    int byte_count;
    uint8_t text_count, name_count, color_count;
    int unlisted;
};

// clang-format off
static const mesh_field sample_fields[] = {
    MESH_FIELD(struct sample, i8), MESH_FIELD(struct sample, i16), MESH_FIELD(struct sample, i32),
    MESH_FIELD(struct sample, i64), MESH_FIELD(struct sample, u8), MESH_FIELD(struct sample, u16),
    MESH_FIELD(struct sample, u32), MESH_FIELD(struct sample, u64), MESH_FIELD(struct sample, single),
    MESH_FIELD(struct sample, real), MESH_RENAMED("double"),
    MESH_FIELD(struct sample, flag), MESH_FIELD(struct sample, name), MESH_FIELD(struct sample, text),
    MESH_FIELD(struct sample, any),
    MESH_ENUM(struct sample, color, color_names), MESH_DEFAULT(struct sample, color, GREEN),
    MESH_STRUCT(struct sample, part, part_fields), MESH_DEFAULT(struct sample, part.label, "outer"),
    MESH_STRUCT(struct sample, extra, extra_fields),
    MESH_ARRAY(struct sample, parts, part_count, part_fields), MESH_ARRAY(struct sample, bytes, byte_count),
    MESH_ARRAY(struct sample, texts, text_count), MESH_ARRAY(struct sample, names, name_count),
    MESH_ENUM_ARRAY(struct sample, colors, color_count, color_names),
    MESH_FIELD(struct sample, grid), MESH_FIELD(struct sample, codes),
    MESH_DROPPED("obsolete"), {0}};
// clang-format on

#define SAMPLE(pointer) mesh_struct(sample_fields, pointer)

#endif
